import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import {
  cluster,
  deployed,
  emptyWorld,
  everything,
  tabletOn,
} from '../unit/planner/plan/worlds.ts';
import { seconds, shown } from './median.ts';

/**
 * Planning for 3 FE + 300 BE: the first bootstrap, one changed BE, and a rollout over all of them. As the first plan of a
 * process, the rollout takes 55 ms on Node 24 and 87 ms on Node 20 (medians of five).
 */
export async function planMany(): Promise<string[]> {
  const sketch = (conf: string, index: number) => ({
    fe: index < 3 ? ('follower' as const) : null,
    be_conf: conf,
  });
  const hosts = Array.from({ length: 300 }, (_, index) => index);
  const plain = cluster(hosts.map(index => sketch('', index)));
  const one = cluster(hosts.map(index => sketch(index === 7 ? 'changed' : '', index)));
  const all = cluster(hosts.map(index => sketch('changed', index)));
  const running = deployed(plain);
  const racked = hosts.map(index => ({ ...sketch('', index), location: `rack:r${index % 3}` }));
  // No two of these tablets share all their BEs, which is the most that a map of 300,000 can hold.
  const groups = Array.from({ length: 300_000 }, (_, at) =>
    tabletOn([
      1 + 3 * (at % 100),
      2 + 3 * (Math.floor(at / 100) % 100),
      3 + 3 * ((at + Math.floor(at / 10_000)) % 100),
    ]),
  );
  const replicas = knownValue({
    unhealthy: [],
    healthy: knownValue(groups),
    versions_behind_by_table: {},
  });
  const loaded = { ...deployed(cluster(racked)), replicas };
  const upgrade = async (policy: Partial<ClusterJson>): Promise<string> => {
    const plan = () =>
      makePlan(cluster(racked, { ...policy, version: '3.3.19' }), loaded, everything);
    const waves = plan().waves.filter(
      ({ steps: [step] }) => step?.action === 'upgrade' && step.service === 'starrocks-be',
    );
    return `${waves.length} waves of BEs, planned in ${shown(await seconds(3, plan))}`;
  };
  return [
    `first bootstrap: ${shown(await seconds(5, () => makePlan(plain, emptyWorld(plain), everything)))}`,
    `nothing to do: ${shown(await seconds(5, () => makePlan(plain, running, everything)))}`,
    `one changed BE: ${shown(await seconds(5, () => makePlan(one, running, everything)))}`,
    `a rollout over 300 BEs, one by one: ${shown(await seconds(3, () => makePlan(all, running, everything)))}`,
    `an upgrade of 3 racks with 300,000 tablets: ${await upgrade({})}`,
    `the same with max_unavailable: 100: ${await upgrade({ max_unavailable: 100 })}`,
  ];
}
