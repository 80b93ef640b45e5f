import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { PlannerIntent } from '#deploy/base/verbs.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { withNewLeader } from '#deploy/planner/world/build-world.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import type { BackendRow } from '#deploy/planner/world/nodes/status-rows.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  meets,
  plannedStatements,
  stopped,
  story,
  withBackends,
  withFrontends,
  withoutBackends,
  withoutFrontend,
  withRows,
} from '../../plan/worlds.ts';

const three = [{}, {}, {}];
const desired = cluster(three);

const request = (intent: PlannerIntent, more: Partial<RunRequest> = {}): RunRequest => ({
  hosts: null,
  service: null,
  intent,
  ...more,
});

describe('restart', () => {
  it('restarts every node once: BEs one by one, followers one by one, the current leader last', () => {
    expect(
      story(desired, withNewLeader(deployed(desired), '10.0.0.2'), request('restart')),
    ).toEqual([
      ['restart starrocks-be on 10.0.0.1'],
      ['restart starrocks-be on 10.0.0.2'],
      ['restart starrocks-be on 10.0.0.3'],
      ['restart starrocks-fe on 10.0.0.1'],
      ['restart starrocks-fe on 10.0.0.3'],
      ['restart starrocks-fe on 10.0.0.2'],
    ]);
  });

  it('restarts only the selected service on the selected hosts, and applies no change of cluster.yaml', () => {
    const changed = cluster([{ be_conf: 'new' }, {}, {}]);
    const wanted = request('restart', { hosts: new Set(['10.0.0.1']), service: 'starrocks-be' });
    const { waves } = makePlan(changed, deployed(desired), wanted);
    expect(waves.flatMap(wave => wave.steps.flatMap(step => step.operations))).toEqual([
      { kind: 'restart', host: '10.0.0.1', service: 'starrocks-be', expected_digest: 'be-0-' },
    ]);
  });

  it('refuses a follower while another one is down', () => {
    const world = stopped(deployed(desired), '10.0.0.3', 'starrocks-fe');
    const wanted = request('restart', { hosts: new Set(['10.0.0.2']), service: 'starrocks-fe' });
    expect(story(desired, world, wanted)).toEqual([['E_GATE']]);
  });

  it.each(['restart', 'reboot'] as const)(
    '%s of a follower is refused as an outage if the third follower never joined',
    intent => {
      const never = { alive: false, join: false, last_heartbeat: null };
      const world = withFrontends(
        stopped(deployed(desired), '10.0.0.3', 'starrocks-fe'),
        host => host === '10.0.0.3',
        never,
      );
      const service = intent === 'restart' ? 'starrocks-fe' : null;
      const wanted = request(intent, { hosts: new Set(['10.0.0.2']), service });
      expect(story(desired, world, wanted).at(-1)).toEqual(['E_OUTAGE']);
    },
  );

  it('refuses the only FE without allow_outage', () => {
    const one = cluster([{}], { default_replication_num: 1 });
    expect(story(one, deployed(one), request('restart', { service: 'starrocks-fe' }))).toEqual([
      ['E_OUTAGE'],
    ]);
  });
});

describe('register', () => {
  it('adds a running node that is not registered in StarRocks, and restarts nothing', () => {
    const world = withoutBackends(deployed(desired), '10.0.0.2');
    expect(story(desired, world, request('register'))).toEqual([
      ['register starrocks-be on 10.0.0.2'],
    ]);
  });

  it('adds FEs one by one, each in the role that cluster.yaml gives it, before the BEs', () => {
    const five = cluster([{}, {}, {}, {}, { fe: 'observer' }]);
    const lost = ['10.0.0.4', '10.0.0.5'];
    const world = lost.reduce(
      (at, host) => withoutBackends(withoutFrontend(at, host), host),
      deployed(five),
    );
    expect(story(five, world, request('register'))).toEqual([
      ['register starrocks-fe on 10.0.0.4'],
      ['register starrocks-fe on 10.0.0.5'],
      ['register starrocks-be on 10.0.0.4', 'register starrocks-be on 10.0.0.5'],
    ]);
    const statements = plannedStatements(five, world, request('register')).map(({ kind }) => kind);
    expect(statements).toEqual(['addFollower', 'addObserver', 'addBackend', 'addBackend']);
  });

  it('does nothing if every node is registered, whatever else differs', () => {
    expect(
      story(cluster([{ be_conf: 'new' }, {}, {}]), deployed(desired), request('register')),
    ).toEqual([]);
  });
});

describe('a BE without tablets that is no longer in cluster.yaml', () => {
  const four = cluster([{}, {}, {}, { fe: null }]);
  const world = (change: Partial<BackendRow>): World =>
    withBackends(becomes(desired, four), '10.0.0.4', { tablet_num: 0, ...change });

  it('is dropped when it is dead, and the plan passes the safety check', () => {
    const dead = world({ alive: false });
    expect(story(desired, dead, request('drop'))).toEqual([['drop starrocks-be on 10.0.0.4']]);
    const plan = makePlan(desired, dead, request('drop'));
    expect(provePlan(desired, dead, request('drop'), plan).problem).toBeNull();
  });

  it('is not dropped while it runs and is not decommissioned, because it could still get tablets', () => {
    expect(
      story(desired, world({ alive: true, system_decommissioned: false }), request('drop')),
    ).toEqual([['E_STILL_RUNS']]);
  });
});

describe('drop', () => {
  const four = cluster([{}, {}, {}, {}]);
  const dead = (world: World): World =>
    withBackends(
      withFrontends(world, host => host === '10.0.0.4', { alive: false }),
      '10.0.0.4',
      { alive: false },
    );
  const left = (): World => meets(desired, deployed(four));

  const DROPS = [['drop starrocks-fe on 10.0.0.4'], ['drop starrocks-be on 10.0.0.4']];

  it('drops the nodes that a commit has taken out of cluster.yaml, the FE first', () => {
    const { hosts, ...world } = dead(becomes(desired, four));
    const gone = { ...world, hosts: { ...hosts, '10.0.0.4': unknownWithReason('no route') } };
    expect(story(desired, gone, request('drop'))).toEqual(DROPS);
  });

  it('drops a node that no commit has listed only if a person names its machine', () => {
    const { waves, problems } = makePlan(desired, dead(left()), request('drop'));

    const refusal = { code: 'E_UNKNOWN_MEMBER', ways_out: [[{ run: 'drop', host: '10.0.0.4' }]] };
    expect([waves, problems]).toMatchObject([[], [refusal, refusal]]);
    expect(story(desired, dead(left()), request('drop', { hosts: new Set(['10.0.0.4']) }))).toEqual(
      DROPS,
    );
  });

  it('drops no running compute node of somebody else without being asked for it', () => {
    const world = withRows(deployed(desired), rows => ({
      ...rows,
      backends: [
        ...rows.backends,
        ...rows.backends
          .slice(0, 1)
          .map(row => ({ ...row, host: '10.0.0.9', is_compute_node: true as const })),
      ],
    }));
    expect(story(desired, world, request('drop'))).toEqual([['E_UNKNOWN_MEMBER']]);
  });

  it('does not count followers that never joined when it checks the majority', () => {
    const five = cluster([{}, {}, {}, {}, {}]);
    const never = (host: string) => host === '10.0.0.3' || host === '10.0.0.5';
    const world = withFrontends(dead(meets(desired, deployed(five))), never, {
      alive: false,
      join: false,
      last_heartbeat: null,
    });
    expect(story(desired, world, request('drop', { hosts: new Set(['10.0.0.4']) }))[0]).toEqual([
      'drop starrocks-fe on 10.0.0.4',
    ]);
  });

  it('refuses a host that is still in cluster.yaml, and says to remove it there first', () => {
    const { problems, waves } = makePlan(
      desired,
      dead(left()),
      request('drop', { hosts: new Set(['10.0.0.2']) }),
    );
    expect([waves, problems.map(problem => [problem.code, problem.hint])]).toEqual([
      [],
      [['E_DECLARED', 'Remove it from cluster.yaml first.']],
    ]);
  });

  it.each([
    ['10.0.0.4', 'E_LEADER'],
    ['10.0.0.1', 'E_STILL_RUNS'],
  ])(
    'advises to stop a running FE only if the others keep their majority (leader %s)',
    (leader, code) => {
      const hintIn = (world: World) =>
        makePlan(desired, world, request('drop')).problems.find(problem => problem.code === code)
          ?.hint;
      const healthy = withNewLeader(left(), leader);
      const degraded = withFrontends(healthy, host => host === '10.0.0.3', { alive: false });

      expect(hintIn(healthy)).toMatch(/^Stop its process/);
      expect(hintIn(degraded)).toMatch(
        /^The majority needs it now, so keep it running\. Repair or add other followers/,
      );
    },
  );

  describe('of several running FEs', () => {
    const adviceFor = (before: ClusterJson, after: ClusterJson, world = becomes(after, before)) =>
      makePlan(after, world, request('drop', { service: 'starrocks-fe' })).problems.map(
        ({ ways_out }) => ways_out.flat(),
      );
    const STOP = { fix: 'stop-container' };
    const oneFrontend = cluster([{}, { fe: null }, { fe: null }]);

    it('advises a deploy if the majority can spare each of them, but not all', () => {
      expect(adviceFor(desired, oneFrontend)).toEqual([[{ run: 'deploy' }], [{ run: 'deploy' }]]);
    });

    it('advises no stop either if no commit has listed them', () => {
      const advice = adviceFor(desired, oneFrontend, meets(oneFrontend, deployed(desired)));
      expect(advice).toHaveLength(2);
      expect(advice.flat()).not.toContainEqual(STOP);
      expect(advice[0]).toContainEqual({ edit: 'add-host', host: '10.0.0.2' });
    });

    it('advises to stop all if the others keep their majority', () => {
      const advice = adviceFor(
        cluster([{}, {}, {}, {}, {}]),
        cluster([{}, {}, {}, { fe: null }, { fe: null }]),
      );
      expect(advice.map(([first]) => first)).toEqual([STOP, STOP]);
    });
  });

  it('counts no BE as one that remains if it drops that BE too', () => {
    const two = cluster([{}, {}], { default_replication_num: 3 });
    const drained = { tablet_num: 0, system_decommissioned: true };
    const before = meets(two, deployed(cluster([{}, {}, { fe: null }, { fe: null }])));
    const world = withBackends(withBackends(before, '10.0.0.3', drained), '10.0.0.4', drained);

    expect(makePlan(two, world, request('drop')).problems.map(({ code }) => code)).toEqual([
      'E_REPLICAS',
      'E_REPLICAS',
    ]);
  });

  it("drops a dead row beside the leader's own, and then ends without a refusal", () => {
    const world = withRows(deployed(desired), rows => {
      const stray = { role: 'FOLLOWER', edit_log_port: 9011, alive: false } as const;
      return {
        ...rows,
        frontends: [
          ...rows.frontends,
          ...rows.frontends.slice(0, 1).map(row => ({ ...row, ...stray })),
        ],
      };
    });
    const { waves, problems } = makePlan(
      desired,
      world,
      request('drop', { hosts: new Set(['10.0.0.1']) }),
    );

    expect(problems).toEqual([]);
    expect(waves.flatMap(({ steps }) => steps.flatMap(({ operations }) => operations))).toEqual([
      { kind: 'sql', statement: { kind: 'dropFollower', host: '10.0.0.1', port: 9011 } },
    ]);
  });

  it('takes no declared FE for a stranger because cluster.yaml has another port', () => {
    const world = withFrontends(deployed(desired), host => host !== '10.0.0.3', {
      edit_log_port: 9011,
    });
    const { problems } = makePlan(desired, world, request('drop', { service: 'starrocks-fe' }));

    const putBack = ['E_FE_PORT_MOVED', [[{ edit: 'revert', key: 'ports.edit_log_port' }]]];
    expect(problems.map(({ code, ways_out }) => [code, ways_out])).toEqual([putBack, putBack]);
  });

  it.each<[string, string, (world: World) => World]>([
    ['the leader', 'E_LEADER', world => withNewLeader(world, '10.0.0.4')],
    ['an FE that still runs', 'E_STILL_RUNS', world => world],
    [
      'an FE without which no majority is up',
      'E_QUORUM',
      world => withFrontends(dead(world), host => host !== '10.0.0.1', { alive: false }),
    ],
    [
      'an FE while only half of all followers are up, as a deploy does',
      'E_QUORUM',
      world => withFrontends(dead(world), host => host === '10.0.0.3', { alive: false }),
    ],
    [
      'a BE that holds tablets',
      'E_TABLETS',
      world => withBackends(dead(world), '10.0.0.4', { tablet_num: 3 }),
    ],
    [
      'a BE without which too few are alive',
      'E_REPLICAS',
      world => withBackends(dead(world), '10.0.0.3', { alive: false }),
    ],
  ])('refuses %s, and drops nothing else meanwhile', (_what, code, change) => {
    const { problems, waves } = makePlan(desired, change(left()), request('drop'));
    expect([waves, problems.map(problem => problem.code)]).toEqual([
      [],
      expect.arrayContaining([code]),
    ]);
  });
});

describe('stop', () => {
  it('stops a whole cluster in order: BEs, spare followers, then the leader and its last follower', () => {
    expect(story(desired, withNewLeader(deployed(desired), '10.0.0.3'), request('stop'))).toEqual([
      [
        'stop starrocks-be on 10.0.0.1',
        'stop starrocks-be on 10.0.0.2',
        'stop starrocks-be on 10.0.0.3',
      ],
      ['stop starrocks-fe on 10.0.0.2'],
      ['stop starrocks-fe on 10.0.0.3', 'stop starrocks-fe on 10.0.0.1'],
    ]);
  });

  it('stops one host, BE before FE', () => {
    expect(
      story(desired, deployed(desired), request('stop', { hosts: new Set(['10.0.0.2']) })),
    ).toEqual([['stop starrocks-be on 10.0.0.2'], ['stop starrocks-fe on 10.0.0.2']]);
  });

  it('refuses a second host when that would cost quorum or replicas', () => {
    const world = stopped(
      stopped(deployed(desired), '10.0.0.3', 'starrocks-be'),
      '10.0.0.3',
      'starrocks-fe',
    );
    const at = (service: 'starrocks-be' | 'starrocks-fe') =>
      story(desired, world, request('stop', { hosts: new Set(['10.0.0.2']), service }));
    expect([at('starrocks-be'), at('starrocks-fe')]).toEqual([[['E_GATE']], [['E_GATE']]]);
  });

  it('refuses to take away the only replica', () => {
    const single = cluster(three, { default_replication_num: 1 });
    const wanted = request('stop', { hosts: new Set(['10.0.0.2']), service: 'starrocks-be' });
    expect(story(single, deployed(single), wanted)).toEqual([['E_OUTAGE']]);
    const drained = withBackends(deployed(single), '10.0.0.2', {
      system_decommissioned: true,
      tablet_num: 0,
    });
    expect(story(single, drained, wanted)).toEqual([['stop starrocks-be on 10.0.0.2']]);
  });
});

describe('start', () => {
  it('starts all FEs together when no leader answers, then the BEs, with their old settings', () => {
    let world = deployed(desired);
    for (const address of ['10.0.0.1', '10.0.0.2', '10.0.0.3']) {
      for (const service of ['starrocks-be', 'starrocks-fe'])
        world = stopped(world, address, service);
    }
    const dark = { ...world, cluster: unknownWithReason('no FE answers') };
    const changed = cluster(three.map(() => ({ be_conf: 'new' })));
    const plan = makePlan(changed, dark, request('start'));
    expect(plan.waves.map(wave => wave.steps.map(stepTitle))).toEqual([
      [
        'start starrocks-fe on 10.0.0.1',
        'start starrocks-fe on 10.0.0.2',
        'start starrocks-fe on 10.0.0.3',
      ],
      [
        'start starrocks-be on 10.0.0.1',
        'start starrocks-be on 10.0.0.2',
        'start starrocks-be on 10.0.0.3',
      ],
    ]);
    const kinds = plan.waves.flatMap(wave =>
      wave.steps.flatMap(step => step.operations.map(one => one.kind)),
    );
    expect(new Set(kinds)).toEqual(new Set(['restart']));
  });

  it('does nothing to nodes that already run', () => {
    expect(story(desired, deployed(desired), request('start'))).toEqual([]);
  });
});
