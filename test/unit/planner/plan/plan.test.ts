import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { withNewLeader } from '#deploy/planner/world/build-world.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import type {
  Container,
  ObservedMachine,
} from '#deploy/planner/world/machines/observed-machine.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  addedAgain,
  cluster,
  deployed,
  emptyMachine,
  emptyWorld,
  everything,
  meets,
  prepared,
  rowsOf,
  silent,
  stopped,
  story,
  uploaded,
  withBackends,
  withContainer,
  withMachine,
  withRows,
  withUnhealthy,
} from './worlds.ts';

const three = [{}, {}, {}];
const container = (service: string, state: Container['state']): Container => ({
  service,
  state,
  digest: 'x',
  image: '',
  image_id: '',
  health: 'starting',
  started_at: '',
  restarts: 0,
  mount_sources_by_target: {},
});

describe('the plan for a new cluster', () => {
  const backends = (...hosts: number[]) => hosts.map(host => `add starrocks-be on 10.0.0.${host}`);

  it('prepares all machines, starts the first FE on master_host, then adds all other FEs and BEs together', () => {
    const desired = cluster([...three, { fe: 'observer', be: 0 }]);
    expect(story(desired, emptyWorld(desired))).toEqual([
      prepared(1, 2, 3, 4),
      ['bootstrap the cluster on 10.0.0.1'],
      [...[2, 3, 4].map(host => `join starrocks-fe on 10.0.0.${host}`), ...backends(1, 2, 3)],
      [1, 2, 3, 4].map(host => `save the list of FEs on 10.0.0.${host}`),
    ]);
  });

  it("sets root's password right after the first FE starts", () => {
    const desired = cluster(three, { password_env: 'STARROCKS_PASSWORD' });
    expect(story(desired, emptyWorld(desired)).slice(1, 4)).toEqual([
      ['bootstrap the cluster on 10.0.0.1'],
      ["set root's password"],
      ['join starrocks-fe on 10.0.0.2', 'join starrocks-fe on 10.0.0.3', ...backends(1, 2, 3)],
    ]);
  });

  it('creates the user for deploys once root has its password, and before any other node starts', () => {
    const desired = cluster(three, { user: 'starrocks_ha', password_env: 'STARROCKS_PASSWORD' });
    const users = [["set root's password"], ['create the StarRocks user for deploys']];
    expect(story(desired, emptyWorld(desired)).slice(2, 4)).toEqual(users);
    const missing = withRows(deployed(desired), rows => ({ ...rows, deploy_user_missing: true }));
    expect(story(desired, missing)).toEqual(users.slice(1));
  });

  it('is refused while any machine does not answer, even one that is not selected', () => {
    const desired = cluster(three);
    const world = emptyWorld(desired);
    const hosts = { ...world.hosts, '10.0.0.3': unknownWithReason('connection refused') };
    const plan = makePlan(
      desired,
      { ...world, hosts },
      { ...everything, hosts: new Set(['10.0.0.1', '10.0.0.2']) },
    );
    expect(plan.problems).toMatchSnapshot([{ code: 'E_FOUNDING_REFUSED' }]);
  });

  const traces: [string, Parameters<typeof withMachine>[2]][] = [
    [
      'metadata',
      machine => ({
        ...machine,
        fe: {
          metadata: 'whole',
          image_journal_id: null,
          cluster_id: '7',
          state: {
            joined_cluster_id: null,
            joining: false,
            founding: false,
            metadata_refused: false,
            peers: [],
            settings_before_upgrade: null,
          },
        },
      }),
    ],
    [
      'a membership in state/',
      machine => ({
        ...machine,
        fe: {
          metadata: 'empty',
          image_journal_id: null,
          cluster_id: null,
          state: {
            joined_cluster_id: '7',
            joining: false,
            founding: false,
            metadata_refused: false,
            peers: [],
            settings_before_upgrade: null,
          },
        },
      }),
    ],
    [
      'a join under way',
      machine => ({
        ...machine,
        fe: {
          metadata: 'empty',
          image_journal_id: null,
          cluster_id: null,
          state: {
            joined_cluster_id: null,
            joining: true,
            founding: false,
            metadata_refused: false,
            peers: [],
            settings_before_upgrade: null,
          },
        },
      }),
    ],
    [
      'FEs that it has met',
      machine => ({
        ...machine,
        fe: {
          metadata: 'empty',
          image_journal_id: null,
          cluster_id: null,
          state: {
            joined_cluster_id: null,
            joining: false,
            founding: false,
            metadata_refused: false,
            peers: ['10.0.0.9'],
            settings_before_upgrade: null,
          },
        },
      }),
    ],
    [
      'BE storage with a cluster id',
      machine => ({
        ...machine,
        be: { 'starrocks-be': { storage: 'whole', cluster_id: '7', joined_cluster_id: null } },
      }),
    ],
    [
      'a member BE whose disk is not mounted',
      machine => ({
        ...machine,
        be: { 'starrocks-be': { storage: 'empty', cluster_id: null, joined_cluster_id: '7' } },
      }),
    ],
  ];
  it.each(traces)('creates no cluster if any machine has %s', (_trace, change) => {
    const desired = cluster(three);
    for (const address of ['10.0.0.1', '10.0.0.2']) {
      const { waves } = makePlan(
        desired,
        withMachine(emptyWorld(desired), address, change),
        everything,
      );
      expect(waves.flatMap(wave => wave.steps).filter(step => step.action === 'found')).toEqual([]);
    }
  });

  it.each<[string, Parameters<typeof withMachine>[2]]>([
    [
      'an FE that runs there',
      machine => ({ ...machine, containers: [container('starrocks-fe', 'running')] }),
    ],
    [
      'StarRocks that somebody else started',
      machine => ({ ...machine, foreign_starrocks: ['the process java (812)'] }),
    ],
    [
      'an FE that a person started',
      machine => ({
        ...machine,
        hand_made_containers: [
          {
            service: 'starrocks-fe',
            id: 'x',
            image: '',
            state: 'running',
            started_at: '',
            mount_sources_by_target: {},
            network: 'host',
            restart_policy: 'no',
            env: {},
            image_env_names: [],
            conf_text: null,
            conf_differences: [],
          },
        ],
      }),
    ],
  ])(
    'is refused if a machine has %s, even one that is not selected and gets no FE',
    (_trace, change) => {
      const desired = cluster([{}, {}, { fe: null }]);
      const world = withMachine(emptyWorld(desired), '10.0.0.3', change);
      const chosen = { ...everything, hosts: new Set(['10.0.0.1', '10.0.0.2']) };
      const { problems } = makePlan(desired, world, chosen);
      expect(problems.map(({ code, message }) => [code, message.includes('10.0.0.3')])).toEqual([
        ['E_FOUNDING_REFUSED', true],
      ]);
    },
  );

  const founding = (
    desired: ClusterJson,
    more: Partial<ObservedMachine>,
    refused: boolean,
  ): World => {
    const state = {
      joined_cluster_id: null,
      joining: false,
      founding: true,
      metadata_refused: refused,
      peers: [],
      settings_before_upgrade: null,
    };
    return withMachine(emptyWorld(desired), '10.0.0.1', machine => ({
      ...machine,
      ...more,
      fe: { metadata: 'partial', image_journal_id: null, cluster_id: null, state },
    }));
  };

  it('waits for a first FE that is already starting, whoever started it', () => {
    const desired = cluster(three);
    const containers = [container('starrocks-fe', 'running')];
    expect(story(desired, founding(desired, { containers }, false)).slice(0, 2)).toEqual([
      prepared(1, 2, 3),
      ['join starrocks-fe on 10.0.0.2', 'join starrocks-fe on 10.0.0.3', ...backends(1, 2, 3)],
    ]);
  });

  it.each([
    ['nothing runs', {}, false],
    ['its script does not start it', { containers: [container('starrocks-fe', 'running')] }, true],
  ])(
    "starts over if the first FE's bootstrap was cut off before anything else existed: %s",
    (_what, more, refused) => {
      const desired = cluster(three);
      const world = founding(desired, more, refused);
      expect(story(desired, world).slice(0, 3)).toEqual([
        prepared(1, 2, 3),
        ['move the metadata on 10.0.0.1 aside'],
        ['bootstrap the cluster on 10.0.0.1'],
      ]);
    },
  );
});

describe('a deployed cluster', () => {
  it('needs no step when nothing differs', () => {
    const desired = cluster(three);
    expect(story(desired, deployed(desired))).toEqual([]);
  });

  it('restarts only the BE whose conf changed', () => {
    const desired = cluster([{}, { be_conf: 'changed' }, {}]);
    expect(story(desired, deployed(cluster(three)))).toEqual([
      prepared(2),
      ['restart starrocks-be on 10.0.0.2'],
    ]);
  });

  it('gets BEs restarted in waves of one, then followers one by one, and the live leader last', () => {
    const elsewhere = withNewLeader(deployed(cluster(three)), '10.0.0.2');
    const desired = cluster(three.map(() => ({ fe_conf: 'x', be_conf: 'y' })));
    expect(story(desired, elsewhere)).toEqual([
      prepared(1, 2, 3),
      ['restart starrocks-be on 10.0.0.1'],
      ['restart starrocks-be on 10.0.0.2'],
      ['restart starrocks-be on 10.0.0.3'],
      ['restart starrocks-fe on 10.0.0.1'],
      ['restart starrocks-fe on 10.0.0.3'],
      ['restart starrocks-fe on 10.0.0.2'],
    ]);
  });

  it('grows by new FEs one by one, then new BEs together, restarting nobody', () => {
    const desired = cluster([...three, {}, {}]);
    const world = meets(desired, deployed(cluster(three)));
    expect(story(desired, world).slice(0, 4)).toEqual([
      prepared(4, 5),
      ['join starrocks-fe on 10.0.0.4'],
      ['join starrocks-fe on 10.0.0.5'],
      ['add starrocks-be on 10.0.0.4', 'add starrocks-be on 10.0.0.5'],
    ]);
    expect(
      story(desired, world)
        .flat()
        .filter(title => title.startsWith('restart')),
    ).toEqual([]);
  });

  it('writes the list of FEs to a new BE-only machine before its BE starts', () => {
    const desired = cluster([...three, { fe: null }]);
    const { waves } = makePlan(desired, meets(desired, deployed(cluster(three))), everything);
    const [add] = waves.flatMap(wave => wave.steps).filter(step => step.action === 'add');
    expect(
      add?.operations.map(one =>
        one.kind === 'writeState' ? [one.kind, one.host, one.peers] : one.kind,
      ),
    ).toEqual([
      ['writeState', '10.0.0.4', ['10.0.0.1', '10.0.0.2', '10.0.0.3']],
      'activate',
      'sql',
    ]);
  });

  it("removes an FE that has left from every machine's list of FEs", () => {
    const desired = cluster(three);
    const world = withMachine(deployed(desired), '10.0.0.2', machine => ({
      ...machine,
      fe: {
        ...machine.fe,
        state: { ...machine.fe.state, peers: ['10.0.0.1', '10.0.0.3', '10.0.0.9'] },
      },
    }));
    const { waves } = makePlan(desired, world, everything);
    expect(
      waves.flatMap(wave => wave.steps.map(step => [step.host, step.reason, step.operations])),
    ).toEqual([
      [
        '10.0.0.2',
        '10.0.0.9 left the cluster',
        [{ kind: 'writeState', host: '10.0.0.2', peers: ['10.0.0.1', '10.0.0.3'] }],
      ],
    ]);
  });

  it('clears a location label that has left cluster.yaml, and none that a person has set', () => {
    const desired = cluster(three);
    const world = withBackends(deployed(desired), '10.0.0.2', { location: 'rack:r2' });
    expect(makePlan(desired, world, everything).waves).toEqual([]);
    const { waves } = makePlan(
      desired,
      { ...world, old_locations_by_host: { '10.0.0.2': 'rack:r2' } },
      everything,
    );
    expect(
      waves.flatMap(wave => wave.steps.map(step => [step.host, step.reason, step.operations])),
    ).toEqual([
      [
        '10.0.0.2',
        'cluster.yaml no longer names rack:r2',
        [
          {
            kind: 'sql',
            statement: { kind: 'setLocation', host: '10.0.0.2', port: 9050, location: '' },
          },
        ],
      ],
    ]);
  });

  it('updates files that no service uses without restarting anything', () => {
    const desired = cluster([{}, { app: 'kafka moved' }, {}]);
    expect(story(desired, deployed(cluster(three)))).toEqual([
      prepared(2),
      ['refresh files on 10.0.0.2'],
    ]);
  });

  it('restarts two BEs at once with five replicas, but never from two locations', () => {
    const five = Array.from({ length: 5 }, (_, index) => ({ location: `rack:r${index % 2}` }));
    const policy = { default_replication_num: 5 };
    const desired = cluster(
      five.map(host => ({ ...host, be_conf: 'x' })),
      policy,
    );
    const waves = story(desired, deployed(cluster(five, policy))).slice(1);
    expect(waves).toEqual([
      ['restart starrocks-be on 10.0.0.1', 'restart starrocks-be on 10.0.0.3'],
      ['restart starrocks-be on 10.0.0.2', 'restart starrocks-be on 10.0.0.4'],
      ['restart starrocks-be on 10.0.0.5'],
    ]);
  });
});

it("removing a BE's disk that holds data is postponed, with a hint to drain the BE first", () => {
  const desired = cluster(three);
  const mounts = { '/opt/starrocks/be/storage-1': '/data/disk2' };
  const world = withContainer(deployed(desired), '10.0.0.3', 'starrocks-be', {
    mount_sources_by_target: mounts,
  });
  const { waves, postponed } = makePlan(desired, world, everything);
  expect([waves, postponed.map(({ code, host }) => [code, host])]).toEqual([
    [],
    [['E_DATA_MOVED', '10.0.0.3']],
  ]);
  expect(postponed[0]?.message).toContain(
    'keeps data in /data/disk2, but cluster.yaml says nothing about that folder',
  );
  expect(postponed[0]?.hint).toContain(
    'take the BE out (`be: none`), deploy until it is drained and gone',
  );
});

it("a BE's disk without tablets is removed with a restart", () => {
  const mounts = { '/opt/starrocks/be/storage-1': '/data/disk2' };
  const world = withMachine(deployed(cluster(three)), '10.0.0.3', machine => ({
    ...machine,
    undeclared_empty_folders: ['/data/disk2'],
    containers: machine.containers.map(one =>
      one.service === 'starrocks-be' ? { ...one, mount_sources_by_target: mounts } : one,
    ),
  }));
  const desired = cluster([{}, {}, { be_conf: 'of one disk' }]);
  expect(story(desired, world)).toEqual([
    ['prepare 10.0.0.3'],
    ['restart starrocks-be on 10.0.0.3'],
  ]);
  const [restart] = makePlan(desired, world, everything).waves[1]?.steps ?? [];
  expect(restart?.reason).toContain('it no longer uses /data/disk2 (no tablets there)');
});

it('a deploy that another version of this tool left half done is finished one node at a time', () => {
  const desired = cluster(three);
  const older = (world: World, address: string, services: readonly string[]): World =>
    withMachine(world, address, machine => ({
      ...machine,
      last_deploy: {
        ...machine.last_deploy,
        cluster: desired.cluster,
      } as ObservedMachine['last_deploy'],
      file_hashes: { ...machine.file_hashes, '.env': 'of the older version' },
      staged_digests: ['of the older version'],
      containers: machine.containers.map(one =>
        services.includes(one.service) ? { ...one, digest: 'of the older version' } : one,
      ),
    }));
  const world = older(
    older(deployed(desired), '10.0.0.2', ['starrocks-fe', 'starrocks-be']),
    '10.0.0.3',
    ['starrocks-be'],
  );
  expect(story(desired, world)).toEqual([
    prepared(2, 3),
    ['restart starrocks-be on 10.0.0.2'],
    ['restart starrocks-be on 10.0.0.3'],
    ['restart starrocks-fe on 10.0.0.2'],
  ]);
});

describe('a node that is down', () => {
  it('is repaired first, and does not block its own repair', () => {
    const desired = cluster([{}, {}, { fe_conf: 'x' }]);
    const world = stopped(deployed(cluster(three)), '10.0.0.3', 'starrocks-fe');
    expect(story(desired, world)).toEqual([prepared(3), ['start starrocks-fe on 10.0.0.3']]);
  });

  it('keeps another follower from being restarted', () => {
    const before = deployed(cluster(three));
    const world = stopped(before, '10.0.0.3', 'starrocks-fe');
    const gone = {
      ...world,
      hosts: { ...world.hosts, '10.0.0.3': unknownWithReason('no route to host') },
    };
    const desired = cluster([{}, { fe_conf: 'x' }, {}]);
    expect(story(desired, gone)).toEqual([prepared(2), ['later: E_GATE 10.0.0.2']]);
  });

  it('keeps another BE from being restarted', () => {
    const world = stopped(deployed(cluster(three)), '10.0.0.3', 'starrocks-be');
    const gone = {
      ...world,
      hosts: { ...world.hosts, '10.0.0.3': unknownWithReason('no route to host') },
    };
    expect(story(cluster([{}, { be_conf: 'x' }, {}]), gone)).toEqual([
      prepared(2),
      ['later: E_GATE 10.0.0.2'],
    ]);
  });

  it('makes the next BE restart wait until the tablets are healthy again', () => {
    const desired = cluster([{ be_conf: 'x' }, {}, {}]);
    const world = meets(desired, deployed(cluster(three)));
    const cloning = withUnhealthy(world, 4);
    const progress = { started_nodes: {}, unhealthy_tablets_before: 0 };
    const ready = withMachine(cloning, '10.0.0.1', machine => ({
      ...machine,
      staged_digests: desired.hosts.map(host => host.digest),
    }));
    expect(decideNext(buildView({ desired, world: ready, request: everything, progress }))).toEqual(
      {
        kind: 'wait',
        reason: '10.0.0.1/starrocks-be may be restarted',
        hosts_to_observe: [],
        service: null,
        limit_seconds: desired.timeouts.be_ready,
        limit_key: 'be_ready',
        tablets_left: 4,
        replica_obstacle: '4 tablets are unhealthy, compared with 0 before this run',
      },
    );
    // As many as before this run are nobody's doing.
    const as = decideNext(
      buildView({
        desired,
        world: ready,
        request: everything,
        progress: { ...progress, unhealthy_tablets_before: 4 },
      }),
    );
    expect(as.kind).toBe('wave');
  });

  it('starts with its peers after a full stop: followers, then observers, then BEs', () => {
    const observed = [{}, {}, { fe: 'observer' as const }, {}];
    const desired = cluster([...observed.slice(0, 3), { fe: 'observer' }]);
    // What its metadata says is what it is, whatever it is to become.
    const was = deployed(cluster(observed));
    const all = desired.hosts.reduce(
      (world, { address }) =>
        stopped(stopped(world, address, 'starrocks-fe'), address, 'starrocks-be'),
      was,
    );
    expect(
      story(desired, { ...all, cluster: unknownWithReason('connection refused') }).slice(0, 4),
    ).toEqual([
      ['prepare 10.0.0.4'],
      [1, 2, 4].map(host => `start starrocks-fe on 10.0.0.${host}`),
      ['start starrocks-fe on 10.0.0.3'],
      [1, 2, 3, 4].map(host => `start starrocks-be on 10.0.0.${host}`),
    ]);
  });

  it('rejoins under its name if it is an FE that lost its metadata, and never creates a new cluster', () => {
    const desired = cluster(three);
    const world = withMachine(
      stopped(deployed(desired), '10.0.0.1', 'starrocks-fe'),
      '10.0.0.1',
      machine => ({
        ...machine,
        containers: machine.containers.filter(one => one.service !== 'starrocks-fe'),
        fe: {
          metadata: 'empty',
          image_journal_id: null,
          cluster_id: null,
          state: {
            joined_cluster_id: null,
            joining: false,
            founding: false,
            metadata_refused: false,
            peers: [],
            settings_before_upgrade: null,
          },
        },
      }),
    );
    expect(story(desired, world)[0]).toEqual(['join starrocks-fe on 10.0.0.1']);
  });

  it('keeps its metadata if only its container is gone, and an upgrade reaches it in the usual order', () => {
    const desired = cluster(three, { version: '3.4.10' });
    // As a run leaves it that is killed between the end of the old container and the start of the new one.
    const world = simulateRun(
      desired,
      meets(desired, deployed(cluster(three))),
      everything,
    ).worldAfter;
    const bare = withMachine(stopped(world, '10.0.0.2', 'starrocks-fe'), '10.0.0.2', machine => ({
      ...machine,
      containers: machine.containers.filter(one => one.service !== 'starrocks-fe'),
    }));
    const unheard = withRows(bare, rows => ({
      ...rows,
      frontends: rows.frontends.map(row =>
        row.host === '10.0.0.2'
          ? { ...row, version: '3.3.18' }
          : {
              ...row,
              last_heartbeat:
                row.host === '10.0.0.3' ? '2026-01-01 00:00:00' : '2026-01-01 00:05:00',
            },
      ),
    }));
    expect(story(desired, unheard)).toEqual([['upgrade starrocks-fe on 10.0.0.2']]);
  });

  it('has its old metadata moved aside if somebody dropped the FE and added it again', () => {
    const desired = cluster(three);
    expect(story(desired, addedAgain(deployed(desired), '10.0.0.2'))).toEqual([
      ['move the metadata on 10.0.0.2 aside'],
      ['join starrocks-fe on 10.0.0.2'],
    ]);
  });

  const joining = (world: World, metadata: 'partial' | 'whole', refused: boolean): World =>
    withMachine(silent(world, '10.0.0.2/starrocks-fe'), '10.0.0.2', machine => ({
      ...machine,
      fe: {
        metadata,
        image_journal_id: null,
        cluster_id: 'new',
        state: {
          joined_cluster_id: null,
          joining: true,
          founding: false,
          metadata_refused: refused,
          peers: [],
          settings_before_upgrade: null,
        },
      },
    }));

  it.each([
    [
      'stands still',
      (world: World) => joining(stopped(world, '10.0.0.2', 'starrocks-fe'), 'whole', false),
    ],
    ['is not started by its script', (world: World) => joining(world, 'whole', true)],
    [
      'is incomplete, and not started by its script',
      (world: World) => joining(world, 'partial', true),
    ],
  ])(
    'has the metadata of a cut-off join moved aside before it joins again: it %s',
    (_what, change) => {
      const desired = cluster(three);
      expect(story(desired, change(deployed(desired))).slice(0, 2)).toEqual([
        ['move the metadata on 10.0.0.2 aside'],
        ['join starrocks-fe on 10.0.0.2'],
      ]);
    },
  );

  it.each(['partial', 'whole'] as const)(
    'is waited for while it joins, whoever began it (metadata %s)',
    meta => {
      const desired = cluster(three);
      const other = cluster([{}, { fe_conf: 'x' }, {}]);
      for (const [what, wanted] of [
        ['as declared', desired],
        ['other files', other],
      ] as const) {
        const world = uploaded(wanted, joining(deployed(desired), meta, false));
        const decided = decideNext(
          buildView({
            desired: wanted,
            world,
            request: everything,
            progress: initialRunProgress(world),
          }),
        );
        expect([what, decided]).toMatchObject([
          what,
          { kind: 'wait', hosts_to_observe: ['10.0.0.2'], service: 'starrocks-fe' },
        ]);
      }
    },
  );
});

describe('an outage that cannot be avoided', () => {
  const one = [{}];
  const policy = { default_replication_num: 1 };

  it('is postponed without allow_outage, and nothing is uploaded for it', () => {
    expect(story(cluster([{ fe_conf: 'x' }], policy), deployed(cluster(one, policy)))).toEqual([
      ['later: E_OUTAGE 10.0.0.1'],
    ]);
  });

  it('is planned, and marked as an outage, with allow_outage', () => {
    const desired = cluster([{ fe_conf: 'x', be_conf: 'y' }], { ...policy, allow_outage: true });
    const { waves } = makePlan(desired, deployed(cluster(one, policy)), everything);
    expect(
      waves.flatMap(wave => wave.steps.map(step => [step.action, step.service, step.outage])),
    ).toEqual([
      ['prepare', null, null],
      [
        'restart',
        'starrocks-be',
        'the data on 10.0.0.1/starrocks-be: each tablet has only 1 replica',
      ],
      [
        'restart',
        'starrocks-fe',
        'the whole cluster: without this FE no quorum of followers remains',
      ],
    ]);
  });
});

/** Everything that a plan does not do, whether it refuses the whole deploy or leaves something for later. */
const undone = (desired: ClusterJson, world: World) => {
  const { problems, postponed } = makePlan(desired, world, everything);
  return [...problems, ...postponed];
};

describe('before touching anything, the planner', () => {
  const desired = cluster(three);
  const base = deployed(desired);
  const rows = rowsOf(base);

  it.each([
    [
      'another cluster’s machine',
      'E_OTHER_CLUSTER',
      withMachine(base, '10.0.0.1', m => ({
        ...m,
        last_deploy: { cluster: 'other', repository: '', commit: '', run: '', time: '' },
      })),
    ],
    [
      'StarRocks of somebody else',
      'E_FOREIGN_STARROCKS',
      withMachine(base, '10.0.0.1', m => ({ ...m, foreign_starrocks: ['starrocks_be (812)'] })),
    ],
    [
      'a taken port',
      'E_PORT_TAKEN',
      withMachine(base, '10.0.0.1', m => ({
        ...m,
        listeners: [{ port: 9010, owner_process: 'nginx (812)', service: null }],
      })),
    ],
    [
      'no docker',
      'E_DOCKER',
      withMachine(base, '10.0.0.1', m => ({
        ...m,
        docker: unknownWithReason('docker: not found'),
      })),
    ],
    [
      'too little memory',
      'E_MEMORY',
      withMachine(base, '10.0.0.1', m => ({ ...m, memory_bytes: 2 ** 30 })),
    ],
    [
      'clocks apart',
      'E_CLOCK',
      withMachine(base, '10.0.0.1', m => ({ ...m, clock_skew_ms: 61_000 })),
    ],
    [
      'moved data',
      'E_DATA_MOVED',
      withMachine(base, '10.0.0.1', m => ({
        ...m,
        containers: m.containers.map(one =>
          one.service === 'starrocks-fe'
            ? { ...one, mount_sources_by_target: { '/opt/starrocks/fe/meta': '/elsewhere' } }
            : one,
        ),
      })),
    ],
    [
      'data of another cluster',
      'E_FOREIGN_CLUSTER_ID',
      withMachine(base, '10.0.0.1', m => ({
        ...m,
        be: { 'starrocks-be': { storage: 'whole', cluster_id: '99', joined_cluster_id: null } },
      })),
    ],
    [
      'storage that is gone where there was some',
      'E_STORAGE_LOST',
      withMachine(stopped(base, '10.0.0.1', 'starrocks-be'), '10.0.0.1', m => ({
        ...m,
        be: {
          'starrocks-be': {
            storage: 'empty',
            cluster_id: null,
            joined_cluster_id: rows.frontends[0]?.cluster_id ?? '',
          },
        },
      })),
    ],
    [
      'a container that nobody ever declared',
      'E_UNDECLARED',
      withMachine(base, '10.0.0.1', m => ({
        ...m,
        containers: m.containers.flatMap(one =>
          one.service === 'starrocks-be' ? [one, { ...one, service: 'starrocks-be-1' }] : [one],
        ),
      })),
    ],
    [
      'an FE that nobody ever declared',
      'E_UNKNOWN_MEMBER',
      {
        ...base,
        cluster: knownValue({
          ...rows,
          frontends: [
            ...rows.frontends,
            ...rows.frontends.slice(1, 2).map(row => ({ ...row, host: '10.0.0.9' })),
          ],
        }),
      },
    ],
    [
      'a BE that nobody ever declared',
      'E_UNKNOWN_MEMBER',
      {
        ...base,
        cluster: knownValue({
          ...rows,
          backends: [
            ...rows.backends,
            ...rows.backends.slice(0, 1).map(row => ({ ...row, host: '10.0.0.9' })),
          ],
        }),
      },
    ],
    [
      'a moved FE port',
      'E_FE_PORT_MOVED',
      {
        ...base,
        cluster: knownValue({
          ...rows,
          frontends: rows.frontends.map(row => ({ ...row, edit_log_port: 9011 })),
        }),
      },
    ],
  ] as const)('refuses to deploy when it finds %s', (_what, code, world: World) => {
    const desired = cluster([{ be_conf: 'x' }, {}, {}]);
    expect(makePlan(desired, world, everything).waves).toEqual([]);
    expect([...new Set(undone(desired, world).map(problem => problem.code))]).toEqual([code]);
  });

  it('refuses a changed FE port in one problem that lists all FEs', () => {
    const moved = rows.frontends.map(row => ({ ...row, edit_log_port: 9011 }));
    const world = { ...base, cluster: knownValue({ ...rows, frontends: moved }) };
    const { problems } = makePlan(cluster([{}, {}, {}]), world, everything);
    expect(problems).toHaveLength(1);
    expect(problems[0]?.detail).toHaveLength(3);
  });

  it('refuses a machine of another cluster once, naming that cluster, although StarRocks runs there', () => {
    const marker = { cluster: 'billing', repository: 'a/b', commit: '', run: '', time: '' };
    const strangers = ['the container starrocks-fe of the cluster billing of this program'];
    const world = withMachine(base, '10.0.0.2', machine => ({
      ...machine,
      last_deploy: marker,
      foreign_starrocks: strangers,
    }));
    const { problems } = makePlan(cluster([{}, {}, {}]), world, everything);
    expect(problems.map(one => [one.code, one.message])).toEqual([
      ['E_OTHER_CLUSTER', expect.stringContaining('belongs to the cluster billing (a/b)')],
    ]);
  });

  describe('refuses a port that another program holds, with a hint that fits', () => {
    const three = cluster([{}, {}, {}]);
    const taken = (world: World, port: number, owner = 'nginx (812)') =>
      undone(
        three,
        withMachine(world, '10.0.0.3', machine => ({
          ...machine,
          listeners: [{ port, owner_process: owner, service: null }],
        })),
      ).map(({ code, hint }) => [code, hint]);
    const whole = deployed(three);
    const last = withMachine(whole, '10.0.0.3', () => emptyMachine());
    const withoutBe = withMachine(whole, '10.0.0.3', machine => ({
      ...machine,
      containers: machine.containers.filter(one => one.service === 'starrocks-fe'),
    }));

    it.each([
      ['while all machines are new', emptyWorld(three), 9010, /, or run `npm run ports`/],
      ['for the BE of a new machine', last, 9050, /, or run `npm run ports`/],
      ['for an FE that joins others', last, 9010, /, or write `fe: none` at this host/],
      [
        'for a new BE beside an FE',
        withoutBe,
        9050,
        /, or write another port into `ports` of this host/,
      ],
      ['for a node that was deployed', whole, 9050, /: this node was deployed with that port/],
    ])('%s', (_when, world, port, way) => {
      expect(taken(world, port)).toEqual([['E_PORT_TAKEN', expect.stringMatching(way)]]);
    });

    it("when the port's owner is not visible without root", () => {
      expect(taken(whole, 9010, '?')).toEqual([
        ['E_PORT_TAKEN', expect.stringMatching(/Log in as root, or set `ssh/)],
      ]);
    });
  });

  it('refuses a non-root SSH user once for all machines, without follow-up errors', () => {
    const hosts = desired.hosts.map(host => ({ ...host, ssh: { ...host.ssh, user: 'deployer' } }));
    const unseen = [9010, 9020, 9030].map(port => ({ port, owner_process: '?', service: null }));
    const world = ['10.0.0.1', '10.0.0.2'].reduce(
      (at, address) =>
        withMachine(at, address, machine => ({
          ...machine,
          is_without_root: true,
          listeners: unseen,
        })),
      base,
    );
    const { problems } = makePlan({ ...desired, hosts }, world, everything);
    expect(problems).toMatchSnapshot([{ code: 'E_NOT_ROOT' }]);
  });

  it('accepts a non-root SSH user if nothing needs root', () => {
    const world = withMachine(base, '10.0.0.1', machine => ({ ...machine, is_without_root: true }));
    expect(makePlan(desired, world, everything).problems).toEqual([]);
  });

  it('refuses a taken port that only `fe_conf` opens, and points to that key', () => {
    const hosts = desired.hosts.map(host => ({
      ...host,
      fe: host.fe === null ? null : { ...host.fe, conf_ports: { arrow_flight_port: 9408 } },
    }));
    const listeners = [{ port: 9408, owner_process: 'nginx (812)', service: null }];
    const world = withMachine(base, '10.0.0.1', machine => ({ ...machine, listeners }));
    expect(
      undone({ ...desired, hosts }, world).map(({ code, message, hint }) => [code, message, hint]),
    ).toEqual([
      [
        'E_PORT_TAKEN',
        expect.stringMatching(
          /^arrow_flight_port 9408 of starrocks-fe on 10\.0\.0\.1 is in use by nginx \(812\)\./,
        ),
        'Stop that program, or write another port into `fe_conf`.',
      ],
    ]);
  });

  it.each([
    ['read-only', 'mounted read-only', 'mount it read-write'],
    ['forbidden', 'The SSH user cannot write', 'Log in as root'],
  ] as const)('refuses a deploy folder that is %s, and says so', (access, message, hint) => {
    const disks = [{ path: '/opt/starrocks-ha', free_bytes: 1e12, total_bytes: 1e12, access }];
    const world = withMachine(base, '10.0.0.1', machine => ({ ...machine, disks }));
    expect(undone(cluster([{ be_conf: 'x' }, {}, {}]), world)).toEqual([
      expect.objectContaining({
        code: 'E_READ_ONLY',
        message: expect.stringContaining(message),
        hint: expect.stringContaining(hint),
      }),
    ]);
  });

  it('still starts nodes if a data disk is read-only, but not if deploy_dir is', () => {
    const down = stopped(stopped(base, '10.0.0.1', 'starrocks-fe'), '10.0.0.1', 'starrocks-be');
    const closed = (path: string) =>
      withMachine(down, '10.0.0.1', one => ({
        ...one,
        disks: [{ path, free_bytes: 1e12, total_bytes: 1e12, access: 'read-only' }],
      }));
    expect(story(desired, closed('/opt/starrocks-ha/data/be-0/storage')).flat()).toEqual([
      'start starrocks-fe on 10.0.0.1',
      'start starrocks-be on 10.0.0.1',
    ]);
    expect(undone(desired, closed('/opt/starrocks-ha')).map(({ code }) => code)).toEqual([
      'E_READ_ONLY',
    ]);
  });

  it('finds no foreign StarRocks on an empty machine', () => {
    expect(emptyMachine().foreign_starrocks).toEqual([]);
  });
});

describe('a plan digest', () => {
  it('changes with the planned steps, but not with which FE leads', () => {
    const desired = cluster([{}, { be_conf: 'x' }, {}]);
    const world = deployed(cluster(three));
    const elsewhere = withRows(world, rows => ({ ...rows, leader: '10.0.0.3' }));
    const digest = makePlan(desired, world, everything).digest;
    expect(makePlan(desired, elsewhere, everything).digest).toBe(digest);
    expect(makePlan(cluster([{}, { be_conf: 'y' }, {}]), world, everything).digest).not.toBe(
      digest,
    );
  });
});
