import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import {
  becomes,
  cluster,
  everything,
  plannedSteps,
  stopped,
  story,
  withBackends,
  withBlacklists,
} from '../../plan/worlds.ts';

const shared_data = { location: 's3://lake', properties: {}, secrets: {} };

/** An FE on 10.0.0.1, and compute nodes from 10.0.0.2 on. */
const lake = (nodes: number, version = '4.1.8') =>
  cluster([{ be: 0 }, ...Array.from({ length: nodes }, () => ({ fe: null, be: 0, cn: '' }))], {
    version,
    shared_data,
    default_replication_num: 1,
  });

function scaleIn(from: number, to: number, version?: string) {
  const desired = lake(to, version);
  return { desired, world: withBlacklists(desired, becomes(desired, lake(from, version))) };
}

const kindsOf = ({ desired, world }: ReturnType<typeof scaleIn>): string[] =>
  plannedSteps(desired, world, everything)
    .flatMap(({ operations }) => operations)
    .map(operation => (operation.kind === 'sql' ? operation.statement.kind : operation.kind))
    .filter(kind =>
      /^(?:addToBlacklist|awaitLoads|stop|removeFromBlacklist|dropComputeNode)$/.test(kind),
    );

const removal = (host: number): string => `remove starrocks-cn on 10.0.0.${host}`;

describe('a compute node that leaves', () => {
  it('is blacklisted, and its loads may end before it stops; the proof accepts that plan', () => {
    const { desired, world } = scaleIn(2, 1);
    expect(kindsOf({ desired, world })).toEqual([
      'addToBlacklist',
      'awaitLoads',
      'stop',
      'removeFromBlacklist',
      'dropComputeNode',
    ]);
    expect(
      provePlan(desired, world, everything, makePlan(desired, world, everything)).problem,
    ).toBeNull();
  });

  it('is not blacklisted if it is down, or if the release has no such blacklist', () => {
    const { desired, world } = scaleIn(2, 1);
    expect(kindsOf({ desired, world: stopped(world, '10.0.0.3', 'starrocks-cn') })).not.toContain(
      'addToBlacklist',
    );
    expect(kindsOf(scaleIn(2, 1, '3.5.6'))).toEqual(['stop', 'dropComputeNode']);
  });

  it('stays while no compute node that remains is up', () => {
    const { desired, world } = scaleIn(2, 1);
    const hosts = { ...world.hosts, '10.0.0.2': { known: false, reason: 'off' } as const };
    const alone = withBackends({ ...world, hosts }, '10.0.0.2', { alive: false });
    expect(story(desired, alone)).toEqual([['later: E_GATE 10.0.0.3']]);
  });

  it('stops with at most a third of the compute nodes', () => {
    const { desired, world } = scaleIn(6, 2);
    expect(story(desired, world)).toEqual([[removal(4), removal(5)], [removal(6)], [removal(7)]]);
  });
});
