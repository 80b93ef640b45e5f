import { compareAddresses } from '#compiler/contract/address.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { plural } from '#compiler/diagnostics/message-text.ts';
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
} from '#compiler/health/way-out.ts';
import type { ClusterView, FeNode } from '../cluster-view.ts';
import { describeMissingLeader } from '../nodes/frontends-to-ask.ts';
import { adviceToFindMetadata, adviceToRestoreCluster, replaceGoneMachine } from '../nodes/node-advice.ts';
import { hasWholeFolders, isContainerRunning, isStuck, memberClusterIdOf } from '../nodes/node-state.ts';
import { type Quorum, quorumByMachines, quorumOf } from '../nodes/quorum.ts';
import { placeOfNode, planProblem, type Refusal } from '../refusal.ts';
import { frontendsWithCurrentMetadata, NOBODY, survivorsOf, votesByMetadata } from './surviving-metadata.ts';

const addressOf = ({ host }: FeNode): string => host.address;

export const isCalledLost = ({ request }: ClusterView, address: string): boolean =>
  request.recovery?.lost.has(address) === true;

/** Returns the addresses of the voters whose machine does not answer, has left cluster.yaml, or lacks the metadata. */
export function goneVoters(v: ClusterView, calledLost = NOBODY): string[] {
  const left = survivorsOf(v, calledLost).filter(node => node.state.data !== 'older');
  const { voters } = quorumByMachines(v, calledLost);
  return voters.flatMap(({ address, node }) => (node !== null && left.includes(node) ? [] : address));
}

/** Whether too few followers are left to elect a leader. False if nobody can tell. */
export function isMajorityLost(v: ClusterView): boolean {
  if (v.rows !== null || recoveringFrontend(v) !== undefined) return false;
  const quorum = quorumOf(v);
  if (quorum.source !== 'machines' || quorum.voters.length === 0 || quorum.holdsWith('possible')) return false;
  // Without a survivor, the voters are only a guess, and the unseen machines may have a quorum among them.
  const unseen = quorum.voters.filter(({ address }) => !v.machines.has(address));
  return survivorsOf(v).length > 0 || unseen.length < quorum.needed;
}

/**
 * Returns the reached machines whose FE was a member, and does not show the metadata with which it last ran. An observer's
 * counts too: its unmounted disk may have the newest journal. Once a recovery has begun, the choice is made.
 */
function machinesMissingMetadata(v: ClusterView): string[] {
  if (recoveringFrontend(v) !== undefined) return [];
  const current = frontendsWithCurrentMetadata(v).map(addressOf);
  return [...v.machines].flatMap(([address, { fe }]) =>
    fe.state.joined_cluster_id === null || current.includes(address) ? [] : address,
  );
}

/** Returns the machines that a person must call lost for a recovery: each could hold newer metadata or data. */
export const machinesToCallLost = (v: ClusterView, gone: readonly string[]): string[] =>
  [
    ...new Set([
      ...gone,
      ...machinesMissingMetadata(v),
      ...[...v.frontends, ...v.backends].flatMap(({ machine, host }) => (machine === null ? host.address : [])),
    ]),
  ].sort(compareAddresses);

/** Returns the FE on which a recovery has begun and not ended. */
export function recoveringFrontend(v: ClusterView): FeNode | undefined {
  const marked = v.frontends.filter(node => hasWholeFolders(node) && node.machine?.fe.recovery !== undefined);
  // A person gives up an FE that crashes before its reset by calling it lost. The recovery then takes another one.
  const hasFailed = (node: FeNode): boolean => node.machine?.fe.recovery === 'reset' && node.state.keepsExiting;
  return marked.find(node => !hasFailed(node)) ?? marked.find(node => !isCalledLost(v, addressOf(node)));
}

function lostMajorityText(v: ClusterView, { voters }: Quorum, gone: readonly string[]): string {
  const why = (address: string): string => {
    if (!gone.includes(address)) return 'has a new address';
    if (v.frontends.every(node => addressOf(node) !== address)) return 'has no FE in cluster.yaml';
    return v.machines.has(address) ? 'has lost its metadata' : 'does not answer';
  };
  const others = voters.flatMap(({ address, vote }) => (vote === 'none' ? address : [])).sort(compareAddresses);
  return `${describeMissingLeader(v.world)}, and only ${voters.length - others.length} of ${plural(voters.length, 'follower')} can vote: ${others.map(address => `${address} ${why(address)}`).join(', ')}.`;
}

export const recoverCommand = (lost: readonly string[], more: Readonly<Record<string, string>> = {}): RemedyPhrase =>
  command('recover', {}, { ...(lost.length > 0 && { lost: lost.join(',') }), ...more, reason: 'disaster' });

/** Follows each advice to begin a recovery. */
export const RECOVERY_COST = 'That gives up the changes that only those machines have.';

const absentFrontends = (v: ClusterView): string[] =>
  v.frontends.filter(({ machine }) => machine === null).map(addressOf);

function bringBack(v: ClusterView, host: string): RemedyPhrase {
  const reconnect = byHand('reconnect', `bring ${host} back`, { host });
  const declared = v.frontends.find(node => addressOf(node) === host);
  if (declared === undefined)
    return phrase`${reconnect} ${worded({ edit: 'revert', host }, '(also into cluster.yaml)')}`;
  if (declared.host.maintenance) return phrase`${reconnect} with ${yamlLine('maintenance', false, { host })}`;
  return declared.machine === null ? reconnect : byHand('mount', `mount the disk of ${host}`, placeOfNode(declared));
}

export function lostMajorityProblem(v: ClusterView, calledLost = NOBODY): Refusal {
  const [gone, hasSurvivor] = [goneVoters(v, calledLost), survivorsOf(v, calledLost).length > 0];
  // An observer does not vote, but a recovery may need its metadata.
  const away = new Set([...gone, ...(hasSurvivor ? machinesMissingMetadata(v) : absentFrontends(v))]);
  const returns = [...away].sort(compareAddresses).map(host => bringBack(v, host));
  const ifAway: Advice = {
    hint: `If you can, ${returns.map(({ text }) => text).join(' or ')}, and deploy.`,
    ways_out: returns.map(one => [...one.remedies, ...DEPLOY.remedies]),
  };
  const ifGone = hasSurvivor
    ? way`If the loss is for good, run ${recoverCommand(machinesToCallLost(v, gone))}. ${RECOVERY_COST}`
    : anyOf(
        adviceToFindMetadata({ frontends: v.frontends.filter(node => !away.has(addressOf(node))) }),
        adviceToRestoreCluster(v),
      );
  return planProblem(
    'E_MAJORITY_LOST',
    null,
    lostMajorityText(v, quorumByMachines(v, calledLost), gone),
    anyOf(returns.length > 0 ? ifAway : null, ifGone),
  );
}

/** Whether this machine has an FE, and no other FE with metadata was seen. */
export const mayHoldLastMetadata = (v: ClusterView, { fe }: CompiledHost): boolean =>
  fe !== null && v.rows === null && survivorsOf(v).length === 0;

/** Returns what to do if this silent machine never returns. */
export const adviceForGoneMachine = (v: ClusterView, host: CompiledHost): Advice =>
  mayHoldLastMetadata(v, host)
    ? anyOf(adviceToFindMetadata(v), replaceGoneMachine(host.address), adviceToRestoreCluster(v))
    : replaceGoneMachine(host.address);

/**
 * Whether all followers that have metadata have run for longer than a start takes, and have elected nobody. A follower
 * that has joined in an interrupted deploy is on no machine's list, so the count of voters may be too low.
 */
export function isElectionStuck(v: ClusterView, calledLost = NOBODY): boolean {
  const followers = survivorsOf(v, calledLost).filter(
    node => votesByMetadata(node) && (v.frontends.includes(node) || isContainerRunning(node)),
  );
  return v.rows === null && followers.length > 0 && followers.every(isStuck);
}

/** Returns the ways out if the FEs elect nobody although enough of them seem to be left; null if it knows none. */
export function adviceForFailedElection(v: ClusterView): Advice | null {
  if (v.rows !== null || isMajorityLost(v)) return null;

  const mayBeLost =
    survivorsOf(v).length === 0 &&
    v.frontends.some(
      node => node.machine === null || node.machine.fe.state.peers.length > 0 || memberClusterIdOf(node),
    );
  if (!mayBeLost && !isElectionStuck(v)) return null;
  return anyOf(
    ...absentFrontends(v).map(host => way`If you can, ${bringBack(v, host)}, and ${DEPLOY}.`),
    adviceToFindMetadata(v),
    mayBeLost
      ? adviceToRestoreCluster(v)
      : way`If a follower that was joining or leaving is gone for good, run ${recoverCommand(['ADDRESS'])}. ${RECOVERY_COST}`,
  );
}
