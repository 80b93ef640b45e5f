import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { updateFeData } from '#deploy/planner/world/build-world.ts';
import { buildView } from '#deploy/planner/world/cluster-view.ts';
import { whyGateFails } from '#deploy/planner/world/gates/gates.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  meets,
  plannedSteps,
  stopped,
  story,
  withMachine,
  withoutBackends,
} from './worlds.ts';

const wiped = (world: World, host: string): World =>
  withMachine(stopped(world, host, 'starrocks-fe'), host, machine =>
    updateFeData(machine, fe => ({ ...fe, metadata: 'empty', cluster_id: null })),
  );

/** Its machine does not answer; what the leader says of it is as before. */
const cut = (world: World, host: string, service: string): World => ({
  ...world,
  hosts: { ...world.hosts, [host]: unknownWithReason('cut off') },
  node_answers: { ...world.node_answers, [`${host}/${service}`]: unknownWithReason('cut off') },
});

const first = (lines: string[][], text: string): number =>
  lines.findIndex(line => line.some(one => one.startsWith(text)));

describe('the planner first handles the node that blocks others', () => {
  it('an FE that lost its metadata rejoins before another FE changes its role', () => {
    const was = cluster([{}, {}, {}, {}]);
    const now = cluster([{}, {}, {}, { fe: 'observer' }]);
    const world = wiped(meets(now, deployed(was)), '10.0.0.2');
    const lines = story(now, world);
    expect(lines.flat().filter(line => line.startsWith('E_'))).toEqual([]);
    expect(first(lines, 'join starrocks-fe on 10.0.0.2')).toBeLessThan(
      first(lines, 'stop starrocks-fe on 10.0.0.4'),
    );
  });

  it('a dead, leaving FE is removed before another FE changes its role', () => {
    const was = cluster([{}, {}, {}, {}]);
    const now = cluster([{}, {}, { fe: 'observer' }]);
    const world = stopped(becomes(now, was), '10.0.0.4', 'starrocks-fe');
    const lines = story(now, world);
    expect(first(lines, 'remove starrocks-fe on 10.0.0.4')).toBe(1);
    expect(first(lines, 'take starrocks-fe on 10.0.0.3 out')).toBeGreaterThan(1);
  });

  it('a dead, leaving BE is removed before other BEs restart', () => {
    const was = cluster([{}, {}, {}, { fe: null }]);
    const now = cluster([{ be_conf: 'x' }, { be_conf: 'x' }, { be_conf: 'x' }]);
    const world = stopped(becomes(now, was), '10.0.0.4', 'starrocks-be');
    const lines = story(now, world);
    expect(lines.flat().filter(line => line.startsWith('E_'))).toEqual([]);
    expect(first(lines, 'remove starrocks-be on 10.0.0.4')).toBeLessThan(
      first(lines, 'restart starrocks-be'),
    );
  });
});

describe('the number of BEs that restart together', () => {
  it('shrinks while another BE is down', () => {
    const five = (conf: string) =>
      cluster(
        [{}, {}, {}, {}, { fe: null }].map((host, at) => ({
          ...host,
          be_conf: at === 4 ? '' : conf,
        })),
        {
          default_replication_num: 5,
        },
      );
    const world = cut(
      stopped(meets(five('x'), deployed(five(''))), '10.0.0.5', 'starrocks-be'),
      '10.0.0.5',
      'starrocks-be',
    );
    const restarts = story(five('x'), world).filter(line =>
      line[0]?.startsWith('restart starrocks-be'),
    );
    expect(restarts.map(line => line.length)).toEqual([1, 1, 1, 1]);
  });
});

describe('a BE that nobody registered', () => {
  const was = cluster([{}, {}, {}]);
  const newer = cluster([{}, {}, {}], { version: '3.4.10' });

  it('is registered with its old release during an upgrade, and is upgraded in its turn', () => {
    const lines = story(newer, withoutBackends(meets(newer, deployed(was)), '10.0.0.2'));
    expect(first(lines, 'register starrocks-be on 10.0.0.2')).toBeLessThan(
      first(lines, 'switch tablet balancing off'),
    );
    expect(lines.flat()).toContain('upgrade starrocks-be on 10.0.0.2');
  });

  it('is started with its existing container before the FEs are downgraded', () => {
    const silent = stopped(meets(was, deployed(newer)), '10.0.0.2', 'starrocks-be');
    const { waves } = makePlan(was, withoutBackends(silent, '10.0.0.2'), everything);
    const added = waves.find(wave => wave.title === 'add BEs')?.steps[0];
    expect(added?.operations.map(one => one.kind)).toEqual(['restart', 'sql']);
  });

  it('and that lost its container gets one in a downgrade only when no FE runs the newer release', () => {
    const bare = withMachine(meets(was, deployed(newer)), '10.0.0.2', machine => ({
      ...machine,
      containers: machine.containers.filter(one => one.service !== 'starrocks-be'),
    }));
    const world = {
      ...bare,
      node_answers: { ...bare.node_answers, '10.0.0.2/starrocks-be': knownValue(false) },
    };
    const steps = plannedSteps(was, world).filter(
      ({ action }) => action === 'downgrade' || action === 'add',
    );
    expect(steps.map(({ action, service }) => `${action} ${service}`).slice(2, 4)).toEqual([
      'downgrade starrocks-fe',
      'add starrocks-be',
    ]);
  });
});

describe('an FE that lost its container while the release changes', () => {
  const was = cluster([{}, {}, {}]);
  const newer = cluster([{}, {}, {}], { version: '3.4.10' });
  const bare = (from: typeof was, to: typeof was) => {
    const world = withMachine(meets(to, deployed(from)), '10.0.0.2', machine => ({
      ...machine,
      containers: machine.containers.filter(one => one.service !== 'starrocks-fe'),
    }));
    return {
      ...world,
      node_answers: { ...world.node_answers, '10.0.0.2/starrocks-fe': knownValue(false) },
    };
  };

  it('stays down in an upgrade until the BEs have the new release', () => {
    const titles = story(newer, bare(was, newer))
      .flat()
      .filter(title => title.startsWith('upgrade'));
    expect(titles.slice(2, 4)).toEqual([
      'upgrade starrocks-be on 10.0.0.3',
      'upgrade starrocks-fe on 10.0.0.2',
    ]);
  });

  it('starts with the target release in a downgrade, after its metadata is copied', () => {
    const { waves, problems } = makePlan(was, bare(newer, was), everything);
    const steps = waves
      .flatMap(wave => wave.steps)
      .filter(step => step.service === 'starrocks-fe' && step.action !== 'note');
    expect(problems).toEqual([]);
    expect(steps[0]).toMatchObject({ action: 'downgrade', host: '10.0.0.2' });
    expect(steps[0]?.operations.map(one => one.kind)).toEqual(['copyMetadata', 'activate']);
  });
});

describe('an FE that leaves', () => {
  it('is removed without a quorum check if it is an observer', () => {
    const was = cluster([{}, { fe: 'observer' }, {}]);
    const now = cluster([{}, { fe: null }, {}]);
    const world = cut(becomes(now, was), '10.0.0.3', 'starrocks-fe');
    expect(story(now, world)).toEqual([
      ['stop starrocks-fe on 10.0.0.2'],
      ['remove starrocks-fe on 10.0.0.2'],
    ]);
  });

  it('is not dropped unless the remaining followers have a quorum of the current voters', () => {
    const was = cluster([{}, {}]);
    const now = cluster([{}, { fe: null }]);
    const world = stopped(becomes(now, was), '10.0.0.2', 'starrocks-fe');
    const v = buildView({
      desired: now,
      world,
      request: everything,
      progress: { started_nodes: {}, unhealthy_tablets_before: 0 },
    });
    expect(whyGateFails({ kind: 'frontend-gone', node: '10.0.0.2/starrocks-fe' }, v)).toBe(
      '1 of the other 1 followers are up, but a quorum needs 2',
    );
  });
});
