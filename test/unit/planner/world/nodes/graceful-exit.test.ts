import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { stopOperation } from '#deploy/planner/rules/step-builders.ts';
import { buildView, type RunRequest } from '#deploy/planner/world/cluster-view.ts';
import { type Operation, withGracefulExit } from '#deploy/planner/world/operation.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  type HostSketch,
  meets,
  plannedSteps,
  withRows,
} from '../../plan/worlds.ts';

function told(operation: Operation): string {
  if (operation.kind !== 'sql')
    return 'graceful' in operation ? `${operation.kind} gracefully` : operation.kind;
  const { statement } = operation;
  return 'host' in statement ? `${statement.kind} ${statement.host}` : statement.kind;
}

/** What the steps do to FEs, by title. */
const frontends = (
  desired: ReturnType<typeof cluster>,
  world: World,
  request: RunRequest = everything,
) =>
  plannedSteps(desired, world, request)
    .filter(step => step.service === 'starrocks-fe')
    .map(step => [stepTitle(step), ...step.operations.map(told)]);

const three = (fe_conf = ''): HostSketch[] => [{ fe_conf }, { fe_conf }, { fe_conf }];

describe('a rolling restart of the FEs', () => {
  const restarted = (version: string) => {
    const now = cluster(three('changed'), { version });
    return frontends(now, meets(now, deployed(cluster(three(), { version }))));
  };
  const [second, third, leader] = [2, 3, 1].map(
    number => `restart starrocks-fe on 10.0.0.${number}`,
  );

  it.each(['3.3.18', '3.4.1'])(
    'uses no graceful exit on %s, where the signal would kill the FE',
    version => {
      expect(restarted(version)).toEqual([second, third, leader].map(title => [title, 'activate']));
    },
  );

  it.each(['3.4.2', '3.5.20', '4.0.6'])(
    'lets followers finish their queries on %s, and not the leader',
    version => {
      expect(restarted(version)).toEqual([
        [second, 'activate gracefully'],
        [third, 'activate gracefully'],
        [leader, 'activate'],
      ]);
    },
  );

  it.each(['4.0.7', '4.1.8'])(
    'lets all FEs, including the leader, finish their queries on %s',
    version => {
      expect(restarted(version)).toEqual(
        [second, third, leader].map(title => [title, 'activate gracefully']),
      );
    },
  );

  it('transfers the leadership before the leader restarts, on 4.2', () => {
    expect(restarted('4.2.0').at(-1)).toEqual([
      leader,
      'transferLeader 10.0.0.2',
      'activate gracefully',
    ]);
  });
});

describe('whether an FE is stopped gracefully', () => {
  it('depends on the release that it runs, not on the release that it changes to', () => {
    const leader = (from: string, to: string) => {
      const now = cluster(three(), { version: to });
      const steps = frontends(now, meets(now, deployed(cluster(three(), { version: from }))));
      return steps.find(([title]) => /grade starrocks-fe on 10.0.0.1$/.test(title ?? ''))?.slice(1);
    };
    expect(leader('4.0.6', '4.0.7')).toEqual(['copyMetadata', 'activate']);
    expect(leader('4.0.7', '4.0.6')).toEqual(['copyMetadata gracefully', 'activate gracefully']);
  });

  it.each([
    ['3.5.6', 'stop gracefully'],
    [null, 'stop gracefully'],
    ['3.3.18', 'stop'],
    ['main-abc1234', 'stop'],
  ])('depends on both its image and the version in SHOW FRONTENDS: %s', (version, expected) => {
    const now = cluster(three(), { version: '3.5.6' });
    const world = withRows(deployed(now), rows => ({
      ...rows,
      frontends: rows.frontends.map(row => ({ ...row, version })),
    }));
    const v = buildView({
      desired: now,
      world,
      request: everything,
      progress: { started_nodes: {}, unhealthy_tablets_before: 0 },
    });
    const [, follower] = v.frontends;
    if (follower === undefined) throw new Error('no follower');
    expect(withGracefulExit(v, follower, [stopOperation(follower)]).map(told)).toEqual([expected]);
  });
});

describe('an FE that is stopped and not restarted', () => {
  const version = '4.2.0';

  it('finishes its queries when it is removed from cluster.yaml', () => {
    const was = cluster([{}, {}, {}, {}], { version });
    const now = cluster([{}, {}, {}, { fe: null }], { version });
    expect(frontends(now, becomes(now, was))[0]).toEqual([
      'stop starrocks-fe on 10.0.0.4',
      'stop gracefully',
    ]);
  });

  it('finishes its queries when its role changes', () => {
    const now = cluster([{}, {}, {}, { fe: 'observer' }], { version });
    const world = meets(now, deployed(cluster([{}, {}, {}, {}], { version })));
    expect(frontends(now, world)[0]).toEqual(['stop starrocks-fe on 10.0.0.4', 'stop gracefully']);
  });

  it('finishes its queries when its machine is stopped, but not when the whole cluster is stopped', () => {
    const now = cluster(three(), { version });
    const stop = (hosts: RunRequest['hosts']) =>
      frontends(now, deployed(now), { hosts, service: null, intent: 'stop' }).map(
        ([, ...operations]) => operations,
      );
    expect(stop(new Set(['10.0.0.1']))).toEqual([['transferLeader 10.0.0.2', 'stop gracefully']]);
    expect(stop(null)).toEqual([['stop'], ['stop'], ['stop']]);
  });
});

it('no fault in a rollout on 4.2 costs the majority, wherever it strikes', () => {
  const now = cluster(three('changed'), { version: '4.2.0' });
  const world = meets(now, deployed(cluster(three(), { version: '4.2.0' })));
  const { problem } = provePlan(now, world, everything, makePlan(now, world, everything));
  expect(problem).toBeNull();
});
