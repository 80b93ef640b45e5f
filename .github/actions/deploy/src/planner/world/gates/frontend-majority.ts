import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import type { ClusterView, FeNode } from '../cluster-view.ts';
import { allBackends, allFrontends } from '../cluster-view.ts';
import { whyNodeDoesNotCount } from '../health/cluster-health.ts';
import { isDown, isDownOrDead, isServing } from '../nodes/node-state.ts';
import type { Vote, Voter } from '../nodes/quorum.ts';
import { namedRoleOf, quorumOf } from '../nodes/quorum.ts';
import type { FrontendRow } from '../nodes/status-rows.ts';
import type { GateNode, GateNodes } from './gate-subjects.ts';

const frontendWithKey = (v: ClusterView, key: string): FeNode | undefined =>
  allFrontends(v).find(node => node.key === key);

/**
 * Returns the votes that make up for this FE: fit ones. An FE that cannot write its journal has no vote to lose, so any
 * serving voter will do. Otherwise two full disks would block each other's cure.
 */
function voteToStandIn(v: ClusterView, node: FeNode): Vote {
  const failure = whyNodeDoesNotCount(v, node);
  return failure?.level === 'fail' && failure.check.stopsJournal ? 'serving' : 'fit';
}

/** Returns the other voters whose vote is not reliable enough to make up for this FE. */
function unreliableVoters(v: ClusterView, node: FeNode): Voter[] {
  const reliable = quorumOf(v).votersWith(voteToStandIn(v, node));
  return quorumOf(v).voters.filter(voter => voter.address !== node.host.address && !reliable.includes(voter));
}

/** Names the voter, and the health check that it does not pass, if there is one. */
function describeVoter(v: ClusterView, { address, node }: Voter): string {
  const found = node === null ? null : whyNodeDoesNotCount(v, node);
  if (found === null) return address;
  return `${address} ${found.level === 'fail' ? 'fails' : 'lacks the facts for'} the check ${found.check.name}`;
}

/** @param gate.alongside other FEs that stop at the same time */
export function whyMajorityNeedsFrontend(
  v: ClusterView,
  { node: key, alongside = [] }: GateNode & { readonly alongside?: readonly string[] },
): string | null {
  const node = frontendWithKey(v, key);
  if (node === undefined) return `${key} is not an FE of this cluster`;
  if (v.rows === null) return 'no leader answers, so it is unknown whether the other followers have a quorum';
  // An FE without a row may vote under another name.
  if (isDown(node) || (node.row !== null && !quorumOf(v).includes(node))) return null;
  const rest = quorumOf(v).without(node, ...allFrontends(v).filter(one => alongside.includes(one.key)));
  const left = rest.votersWith(voteToStandIn(v, node)).length;
  if (left >= rest.needed) return null;
  const unreliable = unreliableVoters(v, node).map(voter => describeVoter(v, voter));
  const why = unreliable.length === 0 ? '' : ` (not healthy: ${unreliable.join(', ')})`;
  return `without ${node.host.address}, ${left} of ${rest.voters.length} followers remain, but a quorum needs ${rest.needed}${why}`;
}

export function whyMajorityByRolesNeedsFrontend(v: ClusterView, { node: key }: GateNode): string | null {
  // A leader that is cut off still calls itself leader for some seconds.
  const leaderCount = allFrontends(v).filter(node => namedRoleOf(v, node) === 'LEADER').length;
  if (leaderCount !== 1) return `${leaderCount} FEs say that they lead`;
  const rest = quorumOf(v).without(...allFrontends(v).filter(node => node.key === key));
  if (rest.holdsWith('fit')) return null;
  return `${rest.votersWith('fit').length} of ${rest.voters.length} followers would remain, but a quorum needs ${rest.needed}`;
}

export function whyOneOfTwoCannotBeDropped(v: ClusterView, { node: key }: GateNode): string | null {
  const [node, quorum] = [frontendWithKey(v, key), quorumOf(v)];
  if (node === undefined || v.rows === null) return `${key} is not an FE of this cluster, or no leader answers`;
  if (quorum.voters.length !== 2) return `the cluster has ${plural(quorum.voters.length, 'follower')}`;
  const missing = quorum.voters.find(voter => !quorum.votersWith('serving').includes(voter));
  if (missing !== undefined) return `the drop needs the votes of both followers, and ${missing.address} is not healthy`;
  const [unfit] = unreliableVoters(v, node);
  return unfit === undefined ? null : `the other follower would be the only one, and ${describeVoter(v, unfit)}`;
}

export function whyOtherNodesAreUnhealthy(
  v: ClusterView,
  { nodes: keys, only }: GateNodes & { readonly only?: 'fe' | 'be' },
): string | null {
  if (v.rows === null) return 'no leader answers, so it is unknown whether the other nodes are healthy';
  const sick = [...allFrontends(v), ...allBackends(v)].find(
    node =>
      node.row !== null &&
      (only ?? node.service.kind) === node.service.kind &&
      !keys.includes(node.key) &&
      !isServing(node),
  );
  if (sick !== undefined) return `${sick.key} is not healthy`;
  const frontend = allFrontends(v).find(node => keys.includes(node.key));
  const unfit = frontend && unreliableVoters(v, frontend).find(({ vote }) => vote === 'serving');
  return unfit === undefined ? null : describeVoter(v, unfit);
}

export function whyFrontendCannotBeDropped(v: ClusterView, { node: key }: GateNode): string | null {
  const node = frontendWithKey(v, key);
  if (node?.row == null || v.rows === null) return `${key} is not registered, or no leader answers`;
  if (v.rows.leader === node.host.address) return `${node.host.address} is the leader`;
  if (!isDownOrDead(node)) return `${key} runs, or its state is unknown`;
  return whyNoQuorumCanDrop(v, node.row);
}

/** Returns why the other voters could not write the drop of this FE into the journal; null if they could. */
export function whyNoQuorumCanDrop(v: ClusterView, row: FrontendRow): string | null {
  const quorum = quorumOf(v);
  if (row.role === 'OBSERVER' || quorum.holdsWith('serving')) return null;
  const others = quorum.voters.filter(({ address }) => address !== row.host);
  return `${quorum.votersWith('serving').length} of the other ${others.length} followers are up, but a quorum needs ${quorum.needed}`;
}

export function whyIntactFollowersAreNoMajority(v: ClusterView, { node: key }: GateNode): string | null {
  const node = frontendWithKey(v, key);
  if (node?.row == null || !quorumOf(v).includes(node)) return null;
  const rest = quorumOf(v).without(node);
  if (rest.holdsWith('serving')) return null;
  return `${rest.votersWith('serving').length} of ${rest.voters.length} followers have their metadata and answer, but a quorum needs ${rest.needed}`;
}

export function whyMetadataCannotBeGivenUp(v: ClusterView, gate: GateNode): string | null {
  const quorum = quorumOf(v);
  const unfit = quorum.voters.filter(({ vote }) => vote === 'serving').map(voter => describeVoter(v, voter));
  const isFragile = unfit.length > 0 && !quorum.holdsWith('fit');
  return (
    whyIntactFollowersAreNoMajority(v, gate) ??
    (isFragile ? `the other followers have no healthy quorum, because ${abbreviateList(unfit, 3)}` : null)
  );
}
