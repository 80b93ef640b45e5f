import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { sha256 } from '#compiler/emit/sha256.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { BeData, DataFolderCopy } from '#deploy/planner/world/disks/node-data.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import type { BackendRow } from '#deploy/planner/world/nodes/status-rows.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  everything,
  meets,
  plannedSteps,
  rowsOf,
  stopped,
  story,
  tableWith,
  withBackends,
  withMachine,
  withoutFrontend,
  withRows,
  withTables,
  withUnhealthy,
} from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const disk = { data: '/data1' };
const moved = cluster([disk, disk, disk]);
const [FROM, TO] = ['/opt/starrocks-ha/data/be-0/storage', '/data1/be-0/storage'];
const be = 'starrocks-be';

/** A cluster that holds data in deploy_dir, and whose cluster.yaml now names another disk. */
const before = meets(
  moved,
  withRows(deployed(three), rows => ({
    ...rows,
    backends: rows.backends.map(row => ({
      ...row,
      tablet_num: 100,
      raw_columns: { DataUsedCapacity: '40.000 GB' },
    })),
  })),
);

const copy = (state: DataFolderCopy['state']): DataFolderCopy => ({
  path: TO,
  old_folder: FROM,
  old_folder_renamed_to: `${FROM}.moved`,
  state,
  tablet_count: 100,
});
const on = (world: World, host: string, change: Partial<ObservedMachine>): World =>
  withMachine(world, host, machine => ({ ...machine, ...change }));

/** Where the disk of the new folder is mounted. */
const onDisks = (mount: string): Partial<ObservedMachine> => ({
  disks: [
    { path: TO, free_bytes: 2 ** 40, total_bytes: 2 ** 41, access: 'writable', mount_point: mount },
  ],
});

/** The same machines with these folders for the data of each BE. */
const withStorage = (desired: ClusterJson, paths: readonly string[]): ClusterJson => ({
  ...desired,
  hosts: desired.hosts.map(host => ({
    ...host,
    be: host.be.map(one => ({
      ...one,
      digest: sha256(`${one.digest} ${paths.join()}`),
      folders: [
        ...one.folders.filter(({ use }) => use !== 'storage'),
        ...paths.map((path, at) => ({
          use: 'storage' as const,
          host: path,
          container: `/opt/starrocks/be/storage${at === 0 ? '' : `-${at}`}`,
        })),
      ],
    })),
  })),
});

const uploads = ['prepare 10.0.0.1', 'prepare 10.0.0.2', 'prepare 10.0.0.3'];
const ofOne = (host: string): string[][] => [
  [`copy the data of ${be} on ${host}`],
  [`move the data of ${be} on ${host}`],
  [`rename the old data folder of ${be} on ${host}`],
];

describe('moving the data of BEs to another disk', () => {
  it('copies the data, switches to the copy and renames the old folder, one BE at a time', () => {
    expect(story(moved, before)).toEqual([
      uploads,
      ...['10.0.0.1', '10.0.0.2', '10.0.0.3'].flatMap(ofOne),
    ]);
  });

  it('passes the safety check, whatever fails in between', () => {
    expect(
      provePlan(moved, before, everything, makePlan(moved, before, everything)).problem,
    ).toBeNull();
  });

  it('leaves nothing to do for the next run', () => {
    const { worldAfter } = simulateRun(moved, before, everything);
    expect(simulateRun(moved, worldAfter, everything)).toMatchObject({
      waves: [],
      postponed: [],
      problems: [],
    });
    expect(worldAfter.hosts['10.0.0.1']).not.toHaveProperty('value.data_copies');
  });

  it('starts on the next BE only after the moved BE has reported all its tablets to the leader', () => {
    const { waves } = simulateRun(moved, before, everything);
    const arrived = waves.find(wave => wave.steps[0]?.action === 'rename')?.worldBefore ?? before;
    const waits = (change: Partial<BackendRow>): boolean => {
      const world = withUnhealthy(withBackends(arrived, '10.0.0.1', change), 40);
      return decideNext(readOnlyView(moved, world)).kind === 'wait';
    };
    const started = { last_start_time: '2026-01-01 00:00:01' };
    expect([
      waits({ ...started, last_tablet_report: '2026-01-01 00:00:00' }),
      waits({ ...started, last_tablet_report: '2026-01-01 00:00:02', tablet_num: 60 }),
      waits({ ...started, last_tablet_report: '2026-01-01 00:00:02', tablet_num: 100 }),
    ]).toEqual([true, true, false]);
  });

  it('fails the safety check if a BE would start before the final copy', () => {
    const steps = plannedSteps(moved, before);
    const move = steps.find(({ action }) => action === 'move');
    if (move === undefined) throw new Error('nothing moves');
    const careless = { ...move, operations: move.operations.slice(1) };
    const says = (world: World) =>
      invariantViolations(moved, { world, downMachinesByAddress: {} }, [careless]);
    const wrong = [
      `${stepTitle(move)}: a node starts in ${TO}, which lacks data of its old folder`,
    ];
    expect([says(before), says(on(before, '10.0.0.1', { data_copies: [copy('near')] }))]).toEqual([
      wrong,
      wrong,
    ]);
  });

  it('fails the safety check if the target disk is not mounted', () => {
    const steps = plannedSteps(moved, before);
    const absent = on(before, '10.0.0.1', { unmounted_folders: [TO] });
    const wrong = steps
      .filter(({ host, service }) => host === '10.0.0.1' && service === be)
      .map(step =>
        invariantViolations(moved, { world: absent, downMachinesByAddress: {} }, [step]).join(),
      );
    expect(wrong.map(text => text.includes('whose disk is not mounted'))).toEqual([
      true,
      true,
      false,
    ]);
  });

  it('fails the safety check if the old folder is renamed while a BE uses it', () => {
    const steps = plannedSteps(moved, before);
    const rename = steps.filter(({ action }) => action === 'rename').slice(0, 1);
    const early = on(before, '10.0.0.1', { data_copies: [copy('near')] });
    expect(invariantViolations(moved, { world: early, downMachinesByAddress: {} }, rename)).toEqual(
      [expect.stringContaining('a data folder gets another name while its node uses it')],
    );
  });

  it('resumes after a run was killed during the copy, after the copy, or with the BE stopped', () => {
    const rest = story(moved, before).slice(4);
    const [first = [], second = [], third = []] = ofOne('10.0.0.1');
    expect(story(moved, on(before, '10.0.0.1', { data_copies: [copy('begun')] }))).toEqual([
      uploads,
      first,
      second,
      third,
      ...rest,
    ]);
    expect(story(moved, on(before, '10.0.0.1', { data_copies: [copy('near')] }))).toEqual([
      uploads,
      second,
      third,
      ...rest,
    ]);
    const halted = stopped(on(before, '10.0.0.1', { data_copies: [copy('near')] }), '10.0.0.1', be);
    const [start] = makePlan(moved, halted, everything).waves.slice(1);
    expect(start?.steps[0]?.operations.map(({ kind }) => kind)).toEqual(['moveData', 'activate']);
  });

  it('first starts a stopped BE on its old disk if much data is still to be copied', () => {
    const halted = stopped(
      on(before, '10.0.0.1', { data_copies: [copy('begun')] }),
      '10.0.0.1',
      be,
    );
    const [, start] = makePlan(moved, halted, everything).waves;
    expect(start?.steps[0]?.operations.map(({ kind }) => kind)).toEqual(['restart']);
  });

  it('finishes the copy before it starts a BE whose container is gone', () => {
    const gone = on(stopped(before, '10.0.0.1', be), '10.0.0.1', { data_copies: [copy('begun')] });
    const bare = withMachine(gone, '10.0.0.1', machine => ({
      ...machine,
      containers: machine.containers.filter(one => one.service !== be),
    }));
    const [, add] = makePlan(moved, bare, everything).waves;
    expect(add?.steps[0]?.operations.map(({ kind }) => kind)).toEqual(['moveData', 'activate']);
  });

  it('stops no BE while another BE is down', () => {
    const away = stopped(on(before, '10.0.0.1', { data_copies: [copy('near')] }), '10.0.0.2', be);
    const [, first, second] = story(moved, away);
    expect([first, second]).toEqual([
      [`start ${be} on 10.0.0.2`],
      [`move the data of ${be} on 10.0.0.1`],
    ]);
  });

  it.each<[string, Partial<ObservedMachine>, string]>([
    ['the new folder is not empty', { occupied_new_folders: [TO] }, `${TO} is not empty`],
    [
      'the new folder gets other data',
      { data_copies: [{ ...copy('near'), old_folder: '/disk9' }] },
      `${TO} is not empty`,
    ],
    [
      'the disk is too small',
      { disks: [{ path: TO, free_bytes: 30 * 2 ** 30, total_bytes: 2 ** 40, access: 'writable' }] },
      '40 GiB must go there',
    ],
  ])('is postponed on one machine, and continues on the others, when %s', (_, change, reason) => {
    const { waves, postponed } = makePlan(moved, on(before, '10.0.0.3', change), everything);
    const hosts = new Set(waves.flatMap(wave => wave.steps.map(step => step.host)));
    expect([...hosts].filter(host => host !== '10.0.0.3')).toEqual(['10.0.0.1', '10.0.0.2']);
    expect(postponed).toMatchObject([
      { code: 'E_DATA_MOVED', host: '10.0.0.3', message: expect.stringContaining(reason) },
    ]);
  });

  it('is postponed on the one machine whose new folder is on the root disk, unless cluster.yaml sets root_disk', () => {
    const withDisks = on(on(before, '10.0.0.1', onDisks('/data1')), '10.0.0.2', onDisks('/data1'));
    const onRoot = on(withDisks, '10.0.0.3', onDisks('/'));
    const { waves, postponed } = makePlan(moved, onRoot, everything);
    expect([...new Set(waves.flatMap(wave => wave.steps.map(step => step.host)))]).toEqual([
      '10.0.0.1',
      '10.0.0.2',
    ]);
    expect(postponed).toMatchObject([{ code: 'E_NOT_MOUNTED', host: '10.0.0.3' }]);
    const meant = {
      ...moved,
      hosts: moved.hosts.map(host => ({ ...host, root_disk: true as const })),
    };
    expect(story(meant, onRoot)).toEqual(story(moved, before));
  });

  it('moves to the root disk if no other machine has a disk for the new folder', () => {
    const onRoot = moved.hosts.reduce(
      (world, { address }) => on(world, address, onDisks('/')),
      before,
    );
    expect(story(moved, onRoot)).toEqual(story(moved, before));
  });

  it('is postponed on a machine whose target disk is not mounted, and changes nothing there', () => {
    const absent = on(before, '10.0.0.3', { ...onDisks('/'), unmounted_folders: [TO] });
    const { waves, postponed } = makePlan(moved, absent, everything);
    expect(new Set(waves.flatMap(wave => wave.steps.map(step => step.host)))).toEqual(
      new Set(['10.0.0.1', '10.0.0.2']),
    );
    expect(postponed).toMatchObject([
      { code: 'E_NOT_MOUNTED', host: '10.0.0.3', message: expect.stringContaining(TO) },
    ]);
  });

  it.each<[string, readonly string[], string]>([
    ['two folders change their places', ['/data2', '/data1'], 'is in use'],
    [
      'the new folder stands in front of the old one',
      ['/data3', '/data1'],
      'would be used as well',
    ],
  ])(
    'is refused when %s, because a folder is identified by its position in the list',
    (_, folders, reason) => {
      const stored = (paths: readonly string[]) => withStorage(three, paths);
      const world = meets(stored(folders), deployed(stored(['/data1', '/data2'])));
      const { waves, problems, postponed } = makePlan(stored(folders), world, everything);
      expect(waves.flatMap(wave => wave.steps.map(step => step.action))).not.toContain('move');
      expect([...problems, ...postponed].map(({ message }) => message).join()).toContain(reason);
    },
  );

  it('copies only the folder that changes', () => {
    const after = withStorage(three, ['/data1', '/data9']);
    const world = meets(after, deployed(withStorage(three, ['/data1', '/data2'])));
    const copies = makePlan(after, world, everything).waves.flatMap(wave =>
      wave.steps.flatMap(step =>
        step.operations.flatMap(one => (one.kind === 'copyData' ? one.folders : [])),
      ),
    );
    expect(copies).toEqual(
      Array.from({ length: 3 }, () => ({ oldFolder: '/data2', newFolder: '/data9' })),
    );
  });

  it('is refused while a part of the data is missing', () => {
    const lost = [{ path: TO, unmounted: true }];
    const data = {
      storage: 'partial',
      cluster_id: 'new',
      joined_cluster_id: 'new',
      lost_folders: lost,
    } as const;
    const { postponed, hosts } = makePlan(
      moved,
      on(before, '10.0.0.3', { be: { [be]: data } }),
      everything,
    );
    expect(hosts).not.toContain('10.0.0.3');
    expect(postponed.map(({ code }) => code)).toContain('E_DATA_MOVED');
  });

  it('is postponed if tables have one replica, unless cluster.yaml allows the outage', () => {
    const single = { default_replication_num: 1 };
    expect(story({ ...moved, ...single }, before)).toEqual([
      ['later: E_OUTAGE 10.0.0.1', 'later: E_OUTAGE 10.0.0.2', 'later: E_OUTAGE 10.0.0.3'],
    ]);
    expect(story({ ...moved, ...single, allow_outage: true }, before)).toHaveLength(10);
  });

  it('is refused together with a version change', () => {
    const both = cluster([disk, disk, disk], { version: '3.4.10' });
    const codes = makePlan(both, meets(both, before), everything).problems.map(({ code }) => code);
    expect(new Set(codes)).toEqual(new Set(['E_VERSION_AND_MORE']));
  });
});

it('an FE that changes its role and its disk in an upgrade gets the advice for each change', () => {
  const all = cluster([{}, {}, { fe: 'observer', meta: '/data1' }], { version: '3.4.10' });
  expect(makePlan(all, meets(all, deployed(three)), everything).problems).toMatchObject([
    {
      message: expect.stringContaining('change its role'),
      hint: expect.stringContaining('`fe: follower`'),
    },
    {
      message: expect.stringContaining('move its data'),
      hint: expect.stringContaining('revert that edit'),
    },
  ]);
});

it('the metadata of FEs moves to another disk one FE at a time, the leader’s last', () => {
  const meta = { meta: '/data1' };
  const other = cluster([meta, meta, meta]);
  const world = meets(other, deployed(three));
  const fe = 'starrocks-fe';
  expect(rowsOf(world).leader).toBe('10.0.0.1');
  const moves = story(other, world)
    .flat()
    .filter(title => title.startsWith('move'));
  expect(moves).toEqual(
    ['10.0.0.2', '10.0.0.3', '10.0.0.1'].map(host => `move the data of ${fe} on ${host}`),
  );
  expect(
    provePlan(other, world, everything, makePlan(other, world, everything)).problem,
  ).toBeNull();
});

describe('data that somebody has moved by hand', () => {
  const one = cluster([disk, {}, {}]);
  const halted = stopped(meets(one, deployed(three)), '10.0.0.1', be);
  const brought = on(halted, '10.0.0.1', { folders_moved_by_hand: [TO] });

  it('is used in its new folder without another copy', () => {
    const steps = plannedSteps(one, brought).filter(({ service }) => service === be);
    expect(
      steps.map(({ reason, operations }) => [reason, operations.map(({ kind }) => kind)]),
    ).toEqual([[`its data is in ${TO} already`, ['activate']]]);
    expect(
      provePlan(one, brought, everything, makePlan(one, brought, everything)).problem,
    ).toBeNull();
  });

  it('makes `start` refuse, because the old container would start without the data', () => {
    expect(story(one, brought, { ...everything, intent: 'start' })).toEqual([['E_DATA_MISSING']]);
  });

  it('is not reported as lost while the new folder holds unknown files, which may be that data', () => {
    const lost = { storage: 'empty', cluster_id: null, joined_cluster_id: 'new' } as const;
    const { problems, postponed } = makePlan(
      one,
      on(halted, '10.0.0.1', { occupied_new_folders: [TO], be: { [be]: lost } }),
      everything,
    );
    expect([...problems, ...postponed].map(({ code, hint }) => [code, hint])).toEqual([
      ['E_DATA_MOVED', expect.stringContaining('cluster_id')],
    ]);
  });
});

describe('moving data to another disk while a table has one replica', () => {
  const thin = withTables(before, tableWith('sales.orders', 1));

  it('is postponed, and the plan names the table', () => {
    const { waves, postponed } = makePlan(moved, thin, everything);
    expect(waves).toEqual([]);
    expect(postponed).toMatchObject(
      [1, 2, 3].map(() => ({ code: 'E_OUTAGE', message: expect.stringContaining('sales.orders') })),
    );
  });

  it('goes ahead as usual if cluster.yaml allows an outage', () => {
    expect(story({ ...moved, allow_outage: true }, thin)).toEqual(story(moved, before));
  });
});

describe('an FE whose metadata gets another folder', () => {
  const four = cluster([{}, {}, {}, {}]);
  const outcome = (desired: ClusterJson, world: World) => {
    const { waves, problems, postponed, worldAfter } = simulateRun(
      desired,
      meets(desired, world),
      everything,
    );
    const actions = waves.flatMap(({ steps }) =>
      steps.filter(step => step.service !== null).map(step => step.action),
    );
    return {
      actions,
      messages: [...problems, ...postponed].map(({ message }) => message),
      worldAfter,
    };
  };

  it('keeps running if its role changes too, and gets both changes from two commits', () => {
    const both = cluster([{}, {}, {}, { fe: 'observer', meta: '/data1' }]);
    const held = outcome(both, deployed(four));
    expect(held.actions).toEqual([]);
    expect(held.messages).toEqual([
      'The FE on 10.0.0.4 cannot change its role and move its metadata in one deploy.',
    ]);
    const converted = outcome(cluster([{}, {}, {}, { fe: 'observer' }]), held.worldAfter);
    expect([converted.actions, converted.messages]).toEqual([['stop', 'convert', 'join'], []]);
    const { actions, messages } = outcome(both, converted.worldAfter);
    expect([actions, messages]).toEqual([['move', 'rename'], []]);
  });

  it('is left alone if somebody has dropped it', () => {
    const dropped = withoutFrontend(deployed(four), '10.0.0.4');
    const { actions, messages } = outcome(cluster([{}, {}, {}, { meta: '/data1' }]), dropped);
    expect(actions).toEqual([]);
    expect(messages).toEqual([
      'The FE on 10.0.0.4 cannot join again and move its metadata in one deploy.',
    ]);
  });
});

describe('a BE whose data moves while its second folder is empty', () => {
  const desired = cluster([{ ...disk, disks: 2 }, {}, {}]);
  const planWith = (data: Partial<BeData>) => {
    const world = withMachine(meets(desired, deployed(three)), '10.0.0.1', machine => ({
      ...machine,
      be: {
        [be]: {
          cluster_id: null,
          joined_cluster_id: null,
          ...machine.be[be],
          storage: 'partial',
          ...data,
        },
      },
    }));
    const { waves, problems, postponed } = makePlan(desired, world, everything);
    return {
      moves: waves.some(({ steps }) => steps.some(({ action }) => action === 'move')),
      codes: [...problems, ...postponed].map(({ code }) => code),
    };
  };

  it('moves if that folder is new', () => {
    expect(planWith({})).toEqual({ moves: true, codes: [] });
  });

  it.each<[string, Partial<BeData>]>([
    ['has had data', { lost_folders: [{ path: `${TO}-1`, unmounted: false }] }],
    ['may have had data', { joined_cluster_id: null }],
  ])('stays if that folder %s', (_, data) => {
    expect(planWith(data)).toEqual({
      moves: false,
      codes: expect.arrayContaining(['E_DATA_MOVED']),
    });
  });
});
