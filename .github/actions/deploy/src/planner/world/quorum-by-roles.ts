import { allFrontends, type ClusterView, wasNodeNeverDeployed } from './cluster-view.ts';
import { whyNodeDoesNotCount } from './health/cluster-health.ts';
import { errorAnswerOf } from './world.ts';

/** The followers of a cluster whose FEs take no login, as far as cluster.yaml, the machines and the FEs tell. */
export interface FollowersByRole {
  /** Addresses of all FEs that may vote. One too many only makes the majority larger. */
  readonly possibleVoters: ReadonlySet<string>;
  /** Addresses of the FEs that count, and call themselves follower or leader. One without a leader does neither. */
  readonly followersWithLeader: readonly string[];
  /** How many call themselves leader. A leader that is cut off does so too, for some seconds. */
  readonly leaderCount: number;
}

export function followersByRole(v: ClusterView): FollowersByRole {
  const frontends = allFrontends(v).map(node => ({ node, role: errorAnswerOf(v.world, node.key)?.role }));
  const voting = frontends.filter(
    ({ node, role = node.machine?.fe.role }) => role !== 'OBSERVER' && !wasNodeNeverDeployed(node),
  );
  const met = frontends.flatMap(({ node }) => node.machine?.fe.state.peers ?? []);
  return {
    possibleVoters: new Set([...voting.map(({ node }) => node.host.address), ...met]),
    followersWithLeader: voting.flatMap(({ node, role }) =>
      role === undefined || whyNodeDoesNotCount(v, node) !== null ? [] : node.host.address,
    ),
    leaderCount: voting.filter(({ role }) => role === 'LEADER').length,
  };
}
