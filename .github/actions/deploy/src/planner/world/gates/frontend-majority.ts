import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import type { ClusterView, FeNode } from '../cluster-view.ts';
import { allBackends, allFrontends } from '../cluster-view.ts';
import { whyNodeDoesNotCount } from '../health/frontend-failures.ts';
import { isDown, isDownOrDead, isServing } from '../nodes/node-state.ts';
import type { Vote, Voter } from '../nodes/quorum.ts';
import { namedRoleOf, quorumOf } from '../nodes/quorum.ts';
import type { FrontendRow } from '../nodes/status-rows.ts';
import type { GateNode, GateNodes } from './gate-subjects.ts';

const frontendWithKey = (view: ClusterView, key: string): FeNode | undefined =>
  allFrontends(view).find(node => node.key === key);

/**
 * Returns the votes that make up for this FE: fit ones. An FE that cannot write its journal has no vote to lose, so any
 * serving voter will do. Otherwise two full disks would block each other's cure.
 */
function voteToStandIn(view: ClusterView, node: FeNode): Vote {
  const failure = whyNodeDoesNotCount(view, node);
  return failure?.level === 'fail' && failure.check.stopsJournal ? 'serving' : 'fit';
}

/** Returns the other voters whose vote is not reliable enough to make up for this FE. */
function unreliableVoters(view: ClusterView, node: FeNode): Voter[] {
  const reliable = quorumOf(view).votersWith(voteToStandIn(view, node));
  return quorumOf(view).voters.filter(
    voter => voter.address !== node.host.address && !reliable.includes(voter),
  );
}

/** Names the voter, and the health check that it does not pass, if there is one. */
function describeVoter(view: ClusterView, { address, node }: Voter): string {
  const failure = node === null ? null : whyNodeDoesNotCount(view, node);
  if (failure === null) return address;
  return `${address} ${failure.level === 'fail' ? 'fails' : 'lacks the facts for'} the check ${failure.check.name}`;
}

/** @param gate.alongside other FEs that stop at the same time */
export function whyMajorityNeedsFrontend(
  view: ClusterView,
  { node: key, alongside = [] }: GateNode & { readonly alongside?: readonly string[] },
): string | null {
  const node = frontendWithKey(view, key);
  if (node === undefined) return `${key} is not an FE of this cluster`;
  if (view.rows === null)
    return 'no leader answers, so it is unknown whether the other followers have a quorum';

  // An FE without a row may vote under another name.
  if (isDown(node) || (node.row !== null && !quorumOf(view).includes(node))) return null;

  const rest = quorumOf(view).without(
    node,
    ...allFrontends(view).filter(frontend => alongside.includes(frontend.key)),
  );
  const left = rest.votersWith(voteToStandIn(view, node)).length;
  if (left >= rest.needed) return null;

  const unreliable = unreliableVoters(view, node).map(voter => describeVoter(view, voter));
  const unhealthyNote = unreliable.length === 0 ? '' : ` (not healthy: ${unreliable.join(', ')})`;
  return `without ${node.host.address}, ${left} of ${rest.voters.length} followers remain, but a quorum needs ${rest.needed}${unhealthyNote}`;
}

export function whyMajorityByRolesNeedsFrontend(
  view: ClusterView,
  { node: key }: GateNode,
): string | null {
  // A leader that is cut off still calls itself leader for some seconds.
  const leaderCount = allFrontends(view).filter(
    node => namedRoleOf(view, node) === 'LEADER',
  ).length;
  if (leaderCount !== 1) return `${leaderCount} FEs say that they lead`;

  const rest = quorumOf(view).without(...allFrontends(view).filter(node => node.key === key));
  if (rest.holdsWith('fit')) return null;
  return `${rest.votersWith('fit').length} of ${rest.voters.length} followers would remain, but a quorum needs ${rest.needed}`;
}

export function whyOneOfTwoCannotBeDropped(
  view: ClusterView,
  { node: key }: GateNode,
): string | null {
  const node = frontendWithKey(view, key);
  const quorum = quorumOf(view);
  if (node === undefined || view.rows === null)
    return `${key} is not an FE of this cluster, or no leader answers`;
  if (quorum.voters.length !== 2)
    return `the cluster has ${plural(quorum.voters.length, 'follower')}`;

  const missing = quorum.voters.find(voter => !quorum.votersWith('serving').includes(voter));
  if (missing !== undefined)
    return `the drop needs the votes of both followers, and ${missing.address} is not healthy`;

  const [unfit] = unreliableVoters(view, node);
  return unfit === undefined
    ? null
    : `the other follower would be the only one, and ${describeVoter(view, unfit)}`;
}

export function whyOtherNodesAreUnhealthy(
  view: ClusterView,
  { nodes: keys, only }: GateNodes & { readonly only?: 'fe' | 'be' },
): string | null {
  if (view.rows === null)
    return 'no leader answers, so it is unknown whether the other nodes are healthy';

  const unhealthyNode = [...allFrontends(view), ...allBackends(view)].find(
    node =>
      node.row !== null &&
      (only ?? node.service.kind) === node.service.kind &&
      !keys.includes(node.key) &&
      !isServing(node),
  );
  if (unhealthyNode !== undefined) return `${unhealthyNode.key} is not healthy`;

  const frontend = allFrontends(view).find(node => keys.includes(node.key));
  const unfit = frontend && unreliableVoters(view, frontend).find(({ vote }) => vote === 'serving');
  return unfit === undefined ? null : describeVoter(view, unfit);
}

export function whyFrontendCannotBeDropped(
  view: ClusterView,
  { node: key }: GateNode,
): string | null {
  const node = frontendWithKey(view, key);
  if (node?.row == null || view.rows === null)
    return `${key} is not registered, or no leader answers`;
  if (view.rows.leader === node.host.address) return `${node.host.address} is the leader`;
  if (!isDownOrDead(node)) return `${key} runs, or its state is unknown`;
  return whyNoQuorumCanDrop(view, node.row);
}

/** Returns why the other voters could not write the drop of this FE into the journal; null if they could. */
export function whyNoQuorumCanDrop(view: ClusterView, row: FrontendRow): string | null {
  const quorum = quorumOf(view);
  if (row.role === 'OBSERVER' || quorum.holdsWith('serving')) return null;

  const otherVoters = quorum.voters.filter(({ address }) => address !== row.host);
  return `${quorum.votersWith('serving').length} of the other ${otherVoters.length} followers are up, but a quorum needs ${quorum.needed}`;
}

export function whyIntactFollowersAreNoMajority(
  view: ClusterView,
  { node: key }: GateNode,
): string | null {
  const node = frontendWithKey(view, key);
  if (node?.row == null || !quorumOf(view).includes(node)) return null;

  const rest = quorumOf(view).without(node);
  if (rest.holdsWith('serving')) return null;
  return `${rest.votersWith('serving').length} of ${rest.voters.length} followers have their metadata and answer, but a quorum needs ${rest.needed}`;
}

export function whyMetadataCannotBeGivenUp(view: ClusterView, gate: GateNode): string | null {
  const quorum = quorumOf(view);
  const unfit = quorum.voters
    .filter(({ vote }) => vote === 'serving')
    .map(voter => describeVoter(view, voter));
  const isFragile = unfit.length > 0 && !quorum.holdsWith('fit');

  return (
    whyIntactFollowersAreNoMajority(view, gate) ??
    (isFragile
      ? `the other followers have no healthy quorum, because ${abbreviateList(unfit, 3)}`
      : null)
  );
}
