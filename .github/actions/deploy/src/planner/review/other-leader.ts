import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makeLockablePlan } from '../plan/lockable-plan.ts';
import { FULL_DEPLOY } from '../world/cluster-view.ts';
import { isVoter } from '../world/nodes/member-rows.ts';
import type { FrontendRow } from '../world/nodes/status-rows.ts';
import { type Step, stoppedNodes } from '../world/step.ts';
import { nodeKey, type World } from '../world/world.ts';
import { leaderReplacements } from './headline.ts';

/**
 * A review cannot see which FE leads, and takes the one that has bootstrapped the cluster. That matters only with two
 * followers, which have no quorum while one is down. Warns of a restart that the other one would need as the leader.
 * @param shown the steps of the review
 */
export function otherLeaderWarning(
  head: ClusterJson,
  world: World,
  shown: readonly Step[],
): string[] {
  if (!world.cluster.known) return [];

  const rows = world.cluster.value;
  const [follower, ...moreFollowers] = rows.frontends.filter(({ role }) => role === 'FOLLOWER');
  if (rows.leader === null || follower === undefined || moreFollowers.length > 0) return [];

  const stays = head.hosts.some(
    ({ address, fe }) => address === follower.host && fe?.role === 'follower',
  );
  if (stays && (stopsFrontend(shown, follower.host) || !stopsFrontend(shown, rows.leader)))
    return [];

  const frontends = rows.frontends.map(
    (row): FrontendRow =>
      isVoter(row) ? { ...row, role: row === follower ? 'LEADER' : 'FOLLOWER' } : row,
  );
  const cluster = knownValue({ ...rows, frontends, leader: follower.host });
  const { waves } = makeLockablePlan(
    { ...head, allow_outage: true },
    { ...world, cluster },
    FULL_DEPLOY,
  );
  const ownSteps = waves.flatMap(({ steps }) => steps).filter(({ host }) => host === follower.host);

  const restart = `If the FE on ${follower.host} is the leader, it must restart`;
  if (stays)
    return stopsFrontend(ownSteps, follower.host)
      ? [
          `${restart} too: the deploy stops it first, so that no write is lost while the other follower is down.`,
        ]
      : [];

  if (leaderReplacements(ownSteps).length === 0) return [];
  const consent = head.allow_outage
    ? ''
    : ' The deploy then keeps this FE, unless you give it `--allow-outage`.';
  return [
    `${restart} to hand that role over, and the cluster does not answer meanwhile.${consent}`,
  ];
}

const stopsFrontend = (steps: readonly Step[], address: string): boolean =>
  stoppedNodes(steps.flatMap(({ operations }) => operations)).has(nodeKey(address, 'starrocks-fe'));
