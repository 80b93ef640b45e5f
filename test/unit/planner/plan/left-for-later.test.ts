import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { buildView, EMPTY_RUN_PROGRESS } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { desired } from '../../diagnose/sick.ts';
import {
  becomes,
  cluster,
  deployed,
  emptyWorld,
  everything,
  type HostSketch,
  machineOf,
  meets,
  plannedSteps,
  prepared,
  rowsOf,
  stopped,
  story,
  uploaded,
  withMachine,
} from './worlds.ts';

const later = (code: string, ...hosts: number[]) =>
  hosts.map(host => `later: ${code} 10.0.0.${host}`);
const two = { default_replication_num: 2 };

describe('when BE restarts are postponed because two replicas make each one an outage', () => {
  const was = cluster([{}, {}, {}], two);
  const changed = { be_conf: 'x', app: 'y' };
  const desired = cluster([changed, changed, changed], two);

  it('a BE that is down starts with its new definition, and the others are left as they are', () => {
    const world = stopped(meets(desired, deployed(was)), '10.0.0.3', 'starrocks-be');
    expect(story(desired, world)).toEqual([
      prepared(1, 2, 3),
      ['start starrocks-be on 10.0.0.3'],
      ['refresh files on 10.0.0.1', 'refresh files on 10.0.0.2'],
      later('E_OUTAGE', 1, 2),
    ]);
    const { worldAfter, postponed } = simulateRun(desired, world, everything);
    expect(postponed[0]).toMatchSnapshot({ code: 'E_OUTAGE', host: '10.0.0.1', step: 'plan' });
    // Docker may start the old container again, which must find its own files.
    expect(machineOf(worldAfter, '10.0.0.1').file_hashes).toMatchObject({
      'app.env': 'app-y',
      'starrocks-be.env': 'be-0-',
    });
    expect(machineOf(worldAfter, '10.0.0.3').file_hashes).toMatchObject({
      'app.env': 'app-y',
      'starrocks-be.env': 'be-0-x',
    });
    expect(story(desired, worldAfter)).toEqual([later('E_OUTAGE', 1, 2)]);
  });

  it('a new machine still joins, and FEs still restart', () => {
    const fresh = { be_conf: 'x', fe_conf: 'z' };
    const grown = cluster([fresh, fresh, fresh, fresh], two);
    const titles = story(grown, meets(grown, deployed(was)));
    expect(titles.flat()).toEqual(
      expect.arrayContaining([
        'join starrocks-fe on 10.0.0.4',
        'add starrocks-be on 10.0.0.4',
        ...[1, 2, 3].map(host => `restart starrocks-fe on 10.0.0.${host}`),
      ]),
    );
    expect(titles.at(-1)).toEqual(later('E_OUTAGE', 1, 2, 3));
  });

  it('a leaving BE is still drained, and the run reports both the drain and the postponed restarts', () => {
    const four = cluster([{}, {}, {}, {}], two);
    const { waves, postponed, waitsForDrain } = simulateRun(
      desired,
      becomes(desired, four),
      everything,
    );
    expect(waves.flatMap(wave => wave.steps.map(step => step.action))).toContain('drain');
    expect([waitsForDrain, postponed.map(one => one.code)]).toEqual([
      true,
      ['E_OUTAGE', 'E_OUTAGE', 'E_OUTAGE'],
    ]);
  });

  it('a repair command that asks for the restart is refused', () => {
    const { waves, problems, postponed } = makePlan(was, deployed(was), {
      ...everything,
      intent: 'restart',
    });
    expect([waves, postponed, problems.map(one => one.code)]).toEqual([
      [],
      [],
      ['E_OUTAGE', 'E_OUTAGE', 'E_OUTAGE'],
    ]);
  });
});

it('a cluster of one machine starts its BE, and leaves the restart of its FE for later', () => {
  const alone = (sketch: HostSketch) => cluster([sketch], { default_replication_num: 1 });
  const desired = alone({ fe_conf: 'x', be_conf: 'x' });
  const world = stopped(meets(desired, deployed(alone({}))), '10.0.0.1', 'starrocks-be');
  expect(story(desired, world)).toEqual([
    prepared(1),
    ['start starrocks-be on 10.0.0.1'],
    later('E_OUTAGE', 1),
  ]);
});

describe('a release change with a restart that has to wait', () => {
  const at = (version: string) => cluster([{}, {}, {}], { ...two, version });
  const desired = at('3.4.10');

  it('upgrades no node, and starts stopped nodes with their old release', () => {
    const before = meets(desired, deployed(at('3.3.18')));
    const down = stopped(stopped(before, '10.0.0.3', 'starrocks-be'), '10.0.0.2', 'starrocks-fe');
    expect(story(desired, down)).toEqual([
      ['start starrocks-fe on 10.0.0.2'],
      ['start starrocks-be on 10.0.0.3'],
      later('E_OUTAGE', 1, 2, 3, 1, 2, 3),
    ]);
    const { worldAfter } = simulateRun(desired, down, everything);
    const { frontends, backends } = rowsOf(worldAfter);
    expect(new Set([...frontends, ...backends].map(row => row.version))).toEqual(
      new Set(['3.3.18']),
    );
    expect(machineOf(worldAfter, '10.0.0.3').file_hashes).toEqual(
      machineOf(before, '10.0.0.3').file_hashes,
    );
  });
});

it('an FE whose role change is postponed is not restarted with the new role either', () => {
  const was = cluster([{}, {}, {}, { fe: 'observer', be: 0 }]);
  const desired = cluster([
    {},
    {},
    { fe: 'observer', fe_conf: 'x' },
    { fe: 'observer', be: 0, fe_conf: 'x' },
  ]);
  const down = stopped(
    uploaded(desired, meets(desired, deployed(was))),
    '10.0.0.2',
    'starrocks-fe',
  );
  const cut = {
    ...down,
    hosts: { ...down.hosts, '10.0.0.2': unknownWithReason('no route to host') },
  };
  expect(story(desired, cut)).toEqual([['restart starrocks-fe on 10.0.0.4'], later('E_GATE', 3)]);
});

it('a missing file is restored on one machine while a BE restart on another is postponed', () => {
  const desired = cluster([{}, { be_conf: 'x' }], { default_replication_num: 1 });
  const world = meets(desired, deployed(cluster([{}, {}], { default_replication_num: 1 })));
  const without = withMachine(world, '10.0.0.1', machine => ({
    ...machine,
    file_hashes: { ...machine.file_hashes, 'app.env': '' },
  }));
  expect(story(desired, without)).toEqual([['refresh files on 10.0.0.1'], later('E_OUTAGE', 2)]);
});

describe('a machine with a local problem, such as too little memory,', () => {
  const four = [{}, {}, {}, {}];
  const changed = { be_conf: 'x' };
  const withoutRoom = (world: World, host: string) =>
    withMachine(world, host, machine => ({ ...machine, memory_bytes: 2 ** 30 }));

  it('is left alone, and the others start, join and restart', () => {
    const desired = cluster([{}, changed, changed, {}, {}]);
    const world = withoutRoom(meets(desired, deployed(cluster(four))), '10.0.0.2');
    const titles = story(desired, stopped(world, '10.0.0.4', 'starrocks-be'));
    expect(titles.flat()).toEqual(
      expect.arrayContaining([
        'start starrocks-be on 10.0.0.4',
        'join starrocks-fe on 10.0.0.5',
        'restart starrocks-be on 10.0.0.3',
      ]),
    );
    expect(titles.flat().filter(title => title.includes('10.0.0.2'))).toEqual(later('E_MEMORY', 2));
  });

  it('does not keep a run from waiting until the FEs have elected a leader', () => {
    const desired = cluster([{}, {}, {}]);
    const world = withoutRoom(deployed(desired), '10.0.0.2');
    const decision = (met: World) =>
      decideNext(
        buildView({
          desired,
          world: { ...met, cluster: unknownWithReason('no FE leads') },
          request: everything,
          progress: EMPTY_RUN_PROGRESS,
        }),
      );
    expect(decision(world)).toMatchObject({ kind: 'wait', reason: 'a leader answers' });
    // Two of three are down. The one that is not on that machine suffices.
    const stands = ['10.0.0.1', '10.0.0.2'].reduce(
      (met, host) => stopped(met, host, 'starrocks-fe'),
      world,
    );
    const steps = plannedSteps(desired, { ...stands, cluster: unknownWithReason('no FE leads') });
    expect(steps.filter(({ action }) => action === 'start').map(({ host }) => host)).toEqual([
      '10.0.0.1',
    ]);
  });

  it('keeps a new cluster from being bootstrapped', () => {
    const world = withMachine(emptyWorld(desired), '10.0.0.3', machine => ({
      ...machine,
      docker: unknownWithReason('no Docker'),
    }));
    expect(story(desired, world)).toEqual([['E_DOCKER']]);
  });

  it('stops the whole deploy if it also runs a StarRocks that this tool did not start', () => {
    const desired = cluster([{}, changed, changed]);
    const world = withoutRoom(meets(desired, deployed(cluster([{}, {}, {}]))), '10.0.0.2');
    const strange = withMachine(world, '10.0.0.2', machine => ({
      ...machine,
      foreign_starrocks: ['a container'],
    }));
    expect(story(desired, strange)).toEqual([['E_FOREIGN_STARROCKS', 'E_MEMORY']]);
  });

  it('stops the whole deploy while another machine leaves, which it may have to replace', () => {
    const desired = cluster([{}, {}, { fe: null, be: 0 }, {}, {}]);
    const world = withoutRoom(becomes(desired, cluster(four)), '10.0.0.5');
    expect(story(desired, world)).toEqual([['E_MEMORY']]);
  });

  it('stops a release change, which needs all machines', () => {
    const desired = cluster(four, { version: '3.4.10' });
    expect(
      story(desired, withoutRoom(meets(desired, deployed(cluster(four))), '10.0.0.2')),
    ).toEqual([['E_MEMORY']]);
  });
});
