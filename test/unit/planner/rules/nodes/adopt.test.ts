import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import type { HandMadeContainer } from '#deploy/planner/world/machines/observed-machine.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  everything,
  stopped,
  withMachine,
  withRows,
} from '../../plan/worlds.ts';

const desired = cluster([{}, {}, {}]);
const adopt: RunRequest = { ...everything, intent: 'adopt' };

/** The cluster as a person would have made it: the same containers, without our labels and files. */
function byHand(
  change: (hand: HandMadeContainer) => HandMadeContainer = hand => hand,
  declared = desired,
): World {
  let world = deployed(declared);
  for (const { address } of declared.hosts) {
    world = withMachine(world, address, machine => ({
      ...machine,
      file_hashes: {},
      staged_digests: [],
      last_deploy: null,
      containers: [],
      foreign_starrocks: machine.containers.map(
        one => `the container ${one.service} (${one.image})`,
      ),
      hand_made_containers: machine.containers.map(one =>
        change({
          service: one.service,
          id: `${address}-${one.service}`,
          image: one.image,
          state: one.state,
          started_at: one.started_at,
          mount_sources_by_target: one.mount_sources_by_target,
          network: 'host',
          restart_policy: 'always',
          env: {},
          image_env_names: [],
          conf_text: '',
          conf_differences: [],
        }),
      ),
    }));
  }
  return withRows(world, rows => ({
    ...rows,
    backends: rows.backends.map(row => ({
      ...row,
      be_port: 9060,
      http_port: 8040,
      brpc_port: 8060,
    })),
  }));
}

describe('`adopt`', () => {
  it('takes over manually started containers that match the compiled definition, without a restart', () => {
    const { waves, problems } = makePlan(desired, byHand(), adopt);
    expect(problems).toEqual([]);
    const kinds = waves.flatMap(wave =>
      wave.steps.flatMap(step => step.operations.map(one => one.kind)),
    );
    expect([...new Set(kinds)]).toEqual(['stage', 'adopt']);
    expect(waves.at(-1)?.steps.map(stepTitle)).toEqual([
      'adopt starrocks-fe on 10.0.0.1',
      'adopt starrocks-fe on 10.0.0.2',
      'adopt starrocks-fe on 10.0.0.3',
      'adopt starrocks-be on 10.0.0.1',
      'adopt starrocks-be on 10.0.0.2',
      'adopt starrocks-be on 10.0.0.3',
    ]);
  });

  it.each([1, 2])(
    'takes over a cluster of %i without `allow_outage`, although no node could restart',
    machines => {
      const small = cluster(Array(machines).fill({}), {
        default_replication_num: 1,
        allow_outage: false,
      });
      const { waves, problems } = makePlan(small, byHand(undefined, small), adopt);
      expect(problems).toEqual([]);
      expect(waves.map(wave => wave.steps.map(step => step.action))).toEqual([
        Array(machines).fill('prepare'),
        Array(2 * machines).fill('adopt'),
      ]);
    },
  );

  it('refuses an FE whose role differs, which the next deploy would make join anew', () => {
    const found = byHand(undefined, cluster([{}, {}, {}, { fe: 'observer' }, {}]));

    const { problems } = makePlan(cluster([{}, {}, {}, {}, {}]), found, adopt);

    expect(problems).toMatchObject([{ code: 'E_ADOPT', host: '10.0.0.4' }]);
    expect(JSON.stringify(problems)).toContain('its role is observer instead of follower');
  });

  it('has steps for manually started containers that a plain deploy refuses', () => {
    const before = byHand();
    const { waves } = makePlan(desired, before, adopt);
    expect(waves.length).toBeGreaterThan(0);
    expect(makePlan(desired, before, everything).problems[0]?.code).toBe('E_FOREIGN_STARROCKS');
  });

  it.each<[string, string, (hand: HandMadeContainer) => HandMadeContainer]>([
    ['its image', 'its image is other:1', hand => ({ ...hand, image: 'other:1' })],
    ['its network', 'its network is bridge', hand => ({ ...hand, network: 'bridge' })],
    [
      'where its data lies',
      'instead of /opt/starrocks-ha/data',
      hand => ({ ...hand, mount_sources_by_target: {} }),
    ],
    [
      'a further data folder',
      'its data is in ',
      hand => ({ ...hand, data_folders: [...Object.values(hand.mount_sources_by_target), null] }),
    ],
    ['that it stands still', 'it has exited', hand => ({ ...hand, state: 'exited' })],
    [
      'that it would not come back',
      'its restart policy is no',
      hand => ({ ...hand, restart_policy: 'no' }),
    ],
    [
      'its conf',
      'fe.conf: http_port is 1',
      hand => ({ ...hand, conf_differences: ['fe.conf: http_port is 1'] }),
    ],
  ])(
    'takes over nothing while a container differs in %s, and reports the difference',
    (_what, said, change) => {
      const world = byHand(hand => (hand.id === '10.0.0.2-starrocks-fe' ? change(hand) : hand));
      const { waves, problems } = makePlan(desired, world, adopt);
      expect(waves).toEqual([]);
      expect(problems.map(problem => [problem.code, problem.host])).toEqual([
        ['E_ADOPT', '10.0.0.2'],
      ]);
      expect(problems[0]?.message).toContain(said);
    },
  );

  it('takes over nothing if data belongs to another cluster, or a node is registered under another name', () => {
    const other = withMachine(byHand(), '10.0.0.3', machine => ({
      ...machine,
      be: { 'starrocks-be': { storage: 'whole', cluster_id: '999', joined_cluster_id: null } },
    }));
    expect(makePlan(desired, other, adopt).waves).toEqual([]);
    const world = byHand();
    if (!world.cluster.known) throw new Error('no rows');
    const frontends = world.cluster.value.frontends.map(row =>
      row.host === '10.0.0.3' ? { ...row, host: 'db-3' } : row,
    );
    const named = {
      ...world,
      cluster: { known: true as const, value: { ...world.cluster.value, frontends } },
    };
    expect(makePlan(desired, named, adopt).problems[0]?.message).toContain(
      'registered under a hostname',
    );
  });

  it('takes over nothing while a machine is not reached, and names it', () => {
    const world = byHand();
    const away = {
      ...world,
      hosts: { ...world.hosts, '10.0.0.3': unknownWithReason('no route to host') },
    };
    const { waves, problems } = makePlan(desired, away, adopt);
    expect([waves, problems.map(problem => [problem.code, problem.host])]).toEqual([
      [],
      [['E_ADOPT', '10.0.0.3']],
    ]);
    const resting = {
      ...desired,
      hosts: desired.hosts.map(host => ({ ...host, maintenance: host.address === '10.0.0.3' })),
    };
    expect(makePlan(resting, away, adopt).problems).toEqual([]);
  });

  it('takes over nothing while a container has another name, and says which name it needs', () => {
    const other = withMachine(byHand(), '10.0.0.2', machine => ({
      ...machine,
      foreign_starrocks: ['the container fe1 (starrocks/fe-ubuntu:3.3.18)'],
      hand_made_containers: [],
    }));
    const { waves, problems } = makePlan(desired, other, adopt);
    expect(waves).toEqual([]);
    expect(problems).toMatchSnapshot([{ code: 'E_ADOPT', host: '10.0.0.2' }]);
  });

  it('takes over nothing while no FE answers', () => {
    const { waves, problems } = makePlan(
      desired,
      { ...byHand(), cluster: unknownWithReason('no FE answers') },
      adopt,
    );
    expect([waves, problems.length > 0]).toEqual([[], true]);
  });
});

describe('StarRocks that ran without containers', () => {
  const moved = '10.0.0.3';
  const before = byHand();

  /** Somebody has stopped it on one machine, and its data lies there; it runs on the others. */
  const world = desired.hosts.reduce(
    (at, { address }) =>
      withMachine(at, address, machine => ({
        ...machine,
        hand_made_containers: [],
        foreign_starrocks: address === moved ? [] : ['the process java (7)'],
        fe: { ...machine.fe, state: { ...machine.fe.state, joined_cluster_id: null, peers: [] } },
      })),
    ['starrocks-fe', 'starrocks-be'].reduce((at, service) => stopped(at, moved, service), before),
  );

  it('is started in containers on its data, one machine at a time', () => {
    const { waves, problems } = makePlan(desired, world, {
      ...everything,
      hosts: new Set([moved]),
    });
    expect(problems).toEqual([]);
    expect(waves.flatMap(wave => wave.steps.map(stepTitle)).slice(0, 2)).toEqual([
      `prepare ${moved}`,
      `start starrocks-fe on ${moved}`,
    ]);
  });

  it('blocks a deploy on the machines where it still runs', () => {
    const { waves, problems } = makePlan(desired, world, everything);
    expect([waves, [...new Set(problems.map(({ host }) => host))]]).toEqual([
      [],
      ['10.0.0.1', '10.0.0.2'],
    ]);
  });
});
