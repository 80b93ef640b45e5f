import type { ClusterView, FeNode } from '../cluster-view.ts';
import { allFrontends, wasNodeNeverDeployed } from '../cluster-view.ts';
import { whyNodeDoesNotCount } from '../health/frontend-failures.ts';
import { findOriginal, formerAddress, movedFrom } from '../machines/moved-machines.ts';
import { memoize } from '../memoize.ts';
import {
  frontendsWithCurrentMetadata,
  isOutnumberedByOtherCluster,
  listedFollowers,
  NOBODY,
  survivorsOf,
  votesByMetadata,
} from '../recovery/surviving-metadata.ts';
import { errorAnswerOf } from '../world.ts';
import { isVoter, majority } from './member-rows.ts';
import { hasEmptyFolders, hasMembershipRecord, isDownOrDead, isServing } from './node-state.ts';
import type { FrontendRow } from './status-rows.ts';

/*
 * A leader needs the votes of more than half of the voters, its own included. A voter is a follower that has joined,
 * until its drop is in the journal. The gates and rules take every count of voters from this file.
 */

/**
 * How far a voter can be relied on, from most to least.
 * - `fit`: it serves, and passes the health checks. Only such voters make up for one that stops or gives up its
 *   metadata.
 * - `serving`: it votes now, but could fail at any moment, as by a full disk. That suffices for a join or a drop.
 * - `possible`: it may vote now, or after a start. No step relies on such a vote.
 * - `none`: it is known not to vote.
 */
const VOTES = ['fit', 'serving', 'possible', 'none'] as const;
export type Vote = (typeof VOTES)[number];

export interface Voter {
  readonly address: string;
  /** null if neither cluster.yaml nor its history in git has this FE. */
  readonly node: FeNode | null;
  readonly vote: Vote;
}

export class Quorum {
  /** Who has named the voters: the leader, FEs that have a leader but no free connection, or else the machines. */
  readonly source: 'leader' | 'roles' | 'machines';
  readonly voters: readonly Voter[];
  /** The number of votes that a leader needs. */
  readonly needed: number;

  constructor(source: Quorum['source'], voters: readonly Voter[]) {
    this.source = source;
    this.voters = voters;
    this.needed = majority(voters.length);
  }

  includes(node: FeNode): boolean {
    return this.voters.some(voter => voter.node === node);
  }

  /** Returns the quorum while these FEs are down. They remain voters. */
  without(...nodes: readonly FeNode[]): Quorum {
    const isAway = ({ address }: Voter): boolean =>
      nodes.some(({ host }) => host.address === address);
    return new Quorum(
      this.source,
      this.voters.map(voter => (isAway(voter) ? { ...voter, vote: 'none' } : voter)),
    );
  }

  /** Returns the quorum once the followers at these addresses are no members any more. */
  afterDropOf(addresses: readonly string[]): Quorum {
    return new Quorum(
      this.source,
      this.voters.filter(({ address }) => !addresses.includes(address)),
    );
  }

  /** Returns the voters whose vote is at least so reliable. */
  votersWith(least: Vote): Voter[] {
    return this.voters.filter(({ vote }) => VOTES.indexOf(vote) <= VOTES.indexOf(least));
  }

  /** Whether the votes that are at least so reliable suffice for a leader. */
  holdsWith(least: Vote): boolean {
    return this.votersWith(least).length >= this.needed;
  }
}

/** Whether so many voters keep a leader while one of them is down. */
export const canSpareOneOf = (voters: number): boolean => voters - 1 >= majority(voters);

export const quorumOf = memoize((view: ClusterView): Quorum => {
  if (view.rows !== null) return quorumByLeader(view, view.rows.frontends);

  const hasNamedRoles = allFrontends(view).some(node => namedRoleOf(view, node) !== undefined);
  return hasNamedRoles ? quorumByRoles(view) : quorumByMachines(view);
});

/** Whether the FEs of these rows may stop: they do not vote, or the other voters make up for them. */
export function canSpareFrontends(view: ClusterView, rows: readonly FrontendRow[]): boolean {
  if (!rows.some(isVoter)) return true;

  const nodes = allFrontends(view).filter(({ row }) => row !== null && rows.includes(row));
  const quorumOfOthers = quorumOf(view).without(...nodes);
  return quorumOfOthers.holdsWith('fit');
}

/** Returns the quorum by a leader's rows alone, for code that has no view. `isUp` says which voters may vote. */
export const quorumOfRows = (
  rows: readonly FrontendRow[],
  isUp: (row: FrontendRow) => boolean,
): Quorum =>
  new Quorum(
    'leader',
    rows
      .filter(isVoter)
      .map(row => ({ address: row.host, node: null, vote: isUp(row) ? 'possible' : 'none' })),
  );

/** An FE without a free connection shows no rows. It names its role over HTTP, but only while it has a leader. */
export const namedRoleOf = (
  { world }: ClusterView,
  { key }: FeNode,
): FrontendRow['role'] | undefined => errorAnswerOf(world, key)?.role;

const voteOfServing = (view: ClusterView, node: FeNode): Vote =>
  whyNodeDoesNotCount(view, node) === null ? 'fit' : 'serving';

function quorumByLeader(view: ClusterView, rows: readonly FrontendRow[]): Quorum {
  const voters = rows.filter(isVoter).map((row): Voter => {
    const node = allFrontends(view).find(frontend => frontend.row === row) ?? null;
    if (node !== null && isServing(node))
      return { address: row.host, node, vote: voteOfServing(view, node) };

    const isSilent = node === null ? !row.alive : isDownOrDead(node);
    return { address: row.host, node, vote: isSilent ? 'none' : 'possible' };
  });
  return new Quorum('leader', voters);
}

/** Every FE that may be a follower counts as a voter. One too many only makes the quorum larger. */
function quorumByRoles(view: ClusterView): Quorum {
  const followers = allFrontends(view).filter(
    node =>
      (namedRoleOf(view, node) ?? node.machine?.fe.role) !== 'OBSERVER' &&
      !wasNodeNeverDeployed(node),
  );
  const listedPeers = allFrontends(view).flatMap(node => node.machine?.fe.state.peers ?? []);
  const addresses = new Set([...followers.map(({ host }) => host.address), ...listedPeers]);
  const voters = [...addresses].map((address): Voter => {
    const node = followers.find(({ host }) => host.address === address) ?? null;
    const hasLeader = node !== null && namedRoleOf(view, node) !== undefined;
    return { address, node, vote: hasLeader ? voteOfServing(view, node) : 'possible' };
  });
  return new Quorum('roles', voters);
}

/**
 * Returns who could elect a leader after a start. A vote is `possible` if the follower has its current metadata, at the
 * address at which it voted. The saved lists add the voters whose machines were replaced or reinstalled.
 */
export function quorumByMachines(view: ClusterView, calledLost = NOBODY): Quorum {
  const frontends = allFrontends(view);
  const current = frontendsWithCurrentMetadata(view);
  const listed = listedFollowers(view, calledLost);

  const wasMember = (node: FeNode): boolean => {
    if (current.includes(node)) return true;
    if (node.machine === null) return current.length === 0 || listed.has(node.host.address);
    // A clone has the records of its original.
    if (findOriginal(view, node) !== null) return listed.has(node.host.address);
    // An observer that has bootstrapped a second cluster is a follower only there.
    if (node.service.role === 'observer' && isOutnumberedByOtherCluster(view, node)) return false;
    // A deploy has removed this FE, and has yet to update the lists.
    if (view.leavingFrontends.includes(node) && node.container === null) return false;
    // An FE that was removed earlier has kept only its record. If it has joined again, the others list it.
    const seemsRemoved = current.length > 0 && node.container === null && hasEmptyFolders(node);
    return listed.has(node.host.address) || (hasMembershipRecord(node) && !seemsRemoved);
  };

  const hasMovedAway = ({ host }: FeNode): boolean =>
    frontends.some(node => movedFrom(view, node) === host.address);
  const ready = survivorsOf(view, calledLost).filter(
    node => current.includes(node) && formerAddress(node) === null,
  );
  const members = frontends.filter(
    node => votesByMetadata(node) && wasMember(node) && !hasMovedAway(node),
  );
  const undeclared = [...listed].filter(address =>
    frontends.every(({ host }) => host.address !== address),
  );

  return new Quorum('machines', [
    ...members.map(
      (node): Voter => ({
        address: node.host.address,
        node,
        vote: ready.includes(node) ? 'possible' : 'none',
      }),
    ),
    ...undeclared.map((address): Voter => ({ address, node: null, vote: 'none' })),
  ]);
}

/** For a cluster without a leader: whether a start of all other followers could elect one. */
export const canElectLeaderWithout = (view: ClusterView, absent: readonly FeNode[]): boolean =>
  quorumOf(view)
    .without(...absent)
    .holdsWith('possible');
