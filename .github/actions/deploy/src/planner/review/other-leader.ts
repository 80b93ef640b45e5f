import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { knownValue } from '#compiler/contract/known-or-unknown.ts';
import { makeLockablePlan } from '../plan/lockable-plan.ts';
import { FULL_DEPLOY } from '../world/cluster-view.ts';
import { isVoter } from '../world/member-rows.ts';
import type { FrontendRow } from '../world/status-rows.ts';
import type { World } from '../world/world.ts';
import { leaderReplacements } from './headline.ts';

/**
 * A review cannot see which FE leads, and takes the one that has bootstrapped the cluster. That matters only with two
 * followers, which have no quorum while a leader restarts to hand its role over. Warns if the other one would have to.
 */
export function otherLeaderWarning(head: ClusterJson, world: World): string[] {
  if (!world.cluster.known) return [];
  const rows = world.cluster.value;
  const [other, ...more] = rows.frontends.filter(({ role }) => role === 'FOLLOWER');
  if (other === undefined || more.length > 0) return [];
  if (head.hosts.some(({ address, fe }) => address === other.host && fe?.role === 'follower')) return [];
  const frontends = rows.frontends.map(
    (row): FrontendRow => (isVoter(row) ? { ...row, role: row === other ? 'LEADER' : 'FOLLOWER' } : row),
  );
  const cluster = knownValue({ ...rows, frontends, leader: other.host });
  const { waves } = makeLockablePlan({ ...head, allow_outage: true }, { ...world, cluster }, FULL_DEPLOY);
  const ownSteps = waves.flatMap(({ steps }) => steps).filter(({ host }) => host === other.host);
  if (leaderReplacements(ownSteps).length === 0) return [];
  const consent = head.allow_outage ? '' : ' The deploy then keeps this FE, unless you set `allow_outage: true`.';
  return [
    `If the FE on ${other.host} is the leader, it must restart to hand that role over, and the cluster does not answer meanwhile.${consent}`,
  ];
}
