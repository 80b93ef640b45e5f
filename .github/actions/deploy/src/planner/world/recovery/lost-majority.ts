import { plural } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  byHand,
  command,
  DEPLOY,
  phrase,
  type RemedyPhrase,
  way,
  worded,
  yamlLine,
} from '#compiler/base/way-out.ts';
import { compareAddresses } from '#compiler/contract/address.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { ClusterView, FeNode } from '../cluster-view.ts';
import { describeMissingLeader } from '../nodes/frontends-to-ask.ts';
import {
  adviceToFindMetadata,
  adviceToRestoreCluster,
  replaceGoneMachine,
} from '../nodes/node-advice.ts';
import {
  hasWholeFolders,
  isContainerRunning,
  isStuck,
  memberClusterIdOf,
} from '../nodes/node-state.ts';
import { type Quorum, quorumByMachines, quorumOf } from '../nodes/quorum.ts';
import { placeOfNode, planProblem, type Refusal } from '../refusal.ts';
import {
  frontendsWithCurrentMetadata,
  NOBODY,
  survivorsOf,
  votesByMetadata,
} from './surviving-metadata.ts';

const addressOf = ({ host }: FeNode): string => host.address;

export const isCalledLost = ({ request }: ClusterView, address: string): boolean =>
  request.recovery?.lost.has(address) === true;

/** Returns the addresses of the voters whose machine does not answer, has left cluster.yaml, or lacks the metadata. */
export function goneVoters(view: ClusterView, calledLost = NOBODY): string[] {
  const survivors = survivorsOf(view, calledLost).filter(node => node.state.data !== 'older');
  const { voters } = quorumByMachines(view, calledLost);
  return voters.flatMap(({ address, node }) =>
    node !== null && survivors.includes(node) ? [] : address,
  );
}

/** Whether too few followers are left to elect a leader. False if nobody can tell. */
export function isMajorityLost(view: ClusterView): boolean {
  if (view.rows !== null || recoveringFrontend(view) !== undefined) return false;

  const quorum = quorumOf(view);
  if (quorum.source !== 'machines' || quorum.voters.length === 0 || quorum.holdsWith('possible'))
    return false;

  // Without a survivor, the voters are only a guess, and the unseen machines may have a quorum among them.
  const unseen = quorum.voters.filter(({ address }) => !view.machines.has(address));
  return survivorsOf(view).length > 0 || unseen.length < quorum.needed;
}

/**
 * Returns the reached machines whose FE was a member, and does not show the metadata with which it last ran. An observer's
 * counts too: its unmounted disk may have the newest journal. Once a recovery has begun, the choice is made.
 */
function machinesMissingMetadata(view: ClusterView): string[] {
  if (recoveringFrontend(view) !== undefined) return [];

  const current = frontendsWithCurrentMetadata(view).map(addressOf);
  return [...view.machines].flatMap(([address, { fe }]) =>
    fe.state.joined_cluster_id === null || current.includes(address) ? [] : address,
  );
}

/** Returns the machines that a person must call lost for a recovery: each could hold newer metadata or data. */
export function machinesToCallLost(view: ClusterView, lostVoters: readonly string[]): string[] {
  const unreached = [...view.frontends, ...view.backends].flatMap(({ machine, host }) =>
    machine === null ? host.address : [],
  );
  return [...new Set([...lostVoters, ...machinesMissingMetadata(view), ...unreached])].sort(
    compareAddresses,
  );
}

/** Returns the FE on which a recovery has begun and not ended. */
export function recoveringFrontend(view: ClusterView): FeNode | undefined {
  const marked = view.frontends.filter(
    node => hasWholeFolders(node) && node.machine?.fe.recovery !== undefined,
  );
  // A person gives up an FE that crashes before its reset by calling it lost. The recovery then takes another one.
  const hasFailed = (node: FeNode): boolean =>
    node.machine?.fe.recovery === 'reset' && node.state.keepsExiting;
  return (
    marked.find(node => !hasFailed(node)) ??
    marked.find(node => !isCalledLost(view, addressOf(node)))
  );
}

function lostMajorityText(
  view: ClusterView,
  { voters }: Quorum,
  lostVoters: readonly string[],
): string {
  const whyCannotVote = (address: string): string => {
    if (!lostVoters.includes(address)) return 'has a new address';
    if (view.frontends.every(node => addressOf(node) !== address))
      return 'has no FE in cluster.yaml';
    return view.machines.has(address) ? 'has lost its metadata' : 'does not answer';
  };

  const nonVoters = voters
    .flatMap(({ address, vote }) => (vote === 'none' ? address : []))
    .sort(compareAddresses);
  const causes = nonVoters.map(address => `${address} ${whyCannotVote(address)}`).join(', ');
  return `${describeMissingLeader(view.world)}, and only ${voters.length - nonVoters.length} of ${plural(voters.length, 'follower')} can vote: ${causes}.`;
}

export const recoverCommand = (
  lost: readonly string[],
  otherFlags: Readonly<Record<string, string>> = {},
): RemedyPhrase =>
  command(
    'recover',
    {},
    { ...(lost.length > 0 && { lost: lost.join(',') }), ...otherFlags, reason: 'disaster' },
  );

/** Follows each advice to begin a recovery. */
export const RECOVERY_COST = 'That gives up the changes that only those machines have.';

const absentFrontends = (view: ClusterView): string[] =>
  view.frontends.filter(({ machine }) => machine === null).map(addressOf);

function bringBack(view: ClusterView, host: string): RemedyPhrase {
  const reconnect = byHand('reconnect', `bring ${host} back`, { host });
  const declared = view.frontends.find(node => addressOf(node) === host);

  if (declared === undefined)
    return phrase`${reconnect} ${worded({ edit: 'revert', host }, '(also into cluster.yaml)')}`;
  if (declared.host.maintenance)
    return phrase`${reconnect} with ${yamlLine('maintenance', false, { host })}`;
  return declared.machine === null
    ? reconnect
    : byHand('mount', `mount the disk of ${host}`, placeOfNode(declared));
}

export function lostMajorityProblem(view: ClusterView, calledLost = NOBODY): Refusal {
  const lostVoters = goneVoters(view, calledLost);
  const hasSurvivor = survivorsOf(view, calledLost).length > 0;

  // An observer does not vote, but a recovery may need its metadata.
  const away = new Set([
    ...lostVoters,
    ...(hasSurvivor ? machinesMissingMetadata(view) : absentFrontends(view)),
  ]);
  const waysBack = [...away].sort(compareAddresses).map(host => bringBack(view, host));
  const ifAway: Advice = {
    hint: `If you can, ${waysBack.map(({ text }) => text).join(' or ')}, and deploy.`,
    ways_out: waysBack.map(wayBack => [...wayBack.remedies, ...DEPLOY.remedies]),
  };

  const ifGone = hasSurvivor
    ? way`If the loss is for good, run ${recoverCommand(machinesToCallLost(view, lostVoters))}. ${RECOVERY_COST}`
    : anyOf(
        adviceToFindMetadata({
          frontends: view.frontends.filter(node => !away.has(addressOf(node))),
        }),
        adviceToRestoreCluster(view),
      );

  return planProblem(
    'E_MAJORITY_LOST',
    null,
    lostMajorityText(view, quorumByMachines(view, calledLost), lostVoters),
    anyOf(waysBack.length > 0 ? ifAway : null, ifGone),
  );
}

/** Whether this machine has an FE, and no other FE with metadata was seen. */
export const mayHoldLastMetadata = (view: ClusterView, { fe }: CompiledHost): boolean =>
  fe !== null && view.rows === null && survivorsOf(view).length === 0;

/** Returns what to do if this silent machine never returns. */
export const adviceForGoneMachine = (view: ClusterView, host: CompiledHost): Advice =>
  mayHoldLastMetadata(view, host)
    ? anyOf(
        adviceToFindMetadata(view),
        replaceGoneMachine(host.address),
        adviceToRestoreCluster(view),
      )
    : replaceGoneMachine(host.address);

/**
 * Whether all followers that have metadata have run for longer than a start takes, and have elected nobody. A follower
 * that has joined in an interrupted deploy is on no machine's list, so the count of voters may be too low.
 */
export function isElectionStuck(view: ClusterView, calledLost = NOBODY): boolean {
  const followers = survivorsOf(view, calledLost).filter(
    node => votesByMetadata(node) && (view.frontends.includes(node) || isContainerRunning(node)),
  );
  return view.rows === null && followers.length > 0 && followers.every(isStuck);
}

/** Returns the ways out if the FEs elect nobody although enough of them seem to be left; null if it knows none. */
export function adviceForFailedElection(view: ClusterView): Advice | null {
  if (view.rows !== null || isMajorityLost(view)) return null;

  const mayBeLost =
    survivorsOf(view).length === 0 &&
    view.frontends.some(
      node =>
        node.machine === null || node.machine.fe.state.peers.length > 0 || memberClusterIdOf(node),
    );
  if (!mayBeLost && !isElectionStuck(view)) return null;

  return anyOf(
    ...absentFrontends(view).map(host => way`If you can, ${bringBack(view, host)}, and ${DEPLOY}.`),
    adviceToFindMetadata(view),
    mayBeLost
      ? adviceToRestoreCluster(view)
      : way`If a follower that was joining or leaving is gone for good, run ${recoverCommand(['ADDRESS'])}. ${RECOVERY_COST}`,
  );
}
