import { describe, expect, it, vi } from 'vitest';
import { NOT_READ, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { approvalForPlan } from '#deploy/planner/plan/approval.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import type { Container } from '#deploy/planner/world/machines/observed-machine.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { converge } from '#deploy/run/converge.ts';
import type { FleetOperations, ProgressCallback } from '#deploy/run/converge-types.ts';
import {
  becomes,
  cluster,
  deployed,
  emptyWorld,
  everything,
  type HostSketch,
  meets,
  stopped,
  withBackends,
  withLateReplicas,
  withMachine,
  withTablets,
  withUnhealthy,
} from '../planner/plan/worlds.ts';
import { ModelFleet } from './model-fleet.ts';

const quiet = () => undefined;
const never = new AbortController().signal;
const go = (desired: ClusterJson, fleet: ModelFleet, signal = never) =>
  converge(desired, fleet, fleet.world, everything, { approved: null, onProgress: quiet, signal });

const three = cluster([{}, {}, {}]);

describe('the deploy loop', () => {
  it('builds a cluster on fresh machines, and finds nothing to do when run again', async () => {
    const fleet = new ModelFleet(three, emptyWorld(three));
    const { problems, world } = await go(three, fleet);
    expect(problems).toEqual([]);
    expect(world.cluster.known && world.cluster.value.frontends.map(row => row.role)).toEqual([
      'LEADER',
      'FOLLOWER',
      'FOLLOWER',
    ]);
    const count = fleet.done.length;
    expect((await go(three, fleet)).records).toEqual([]);
    expect(fleet.done.length).toBe(count);
  });

  it('counts the wait for a restarted node into the time of its step, and of no other', async () => {
    const changed = cluster([{ be_conf: 'x' }, { be_conf: 'x' }, {}]);
    const fleet = new ModelFleet(changed, meets(changed, deployed(three)));
    const { observe, run } = fleet;
    let [now, down, looksWhileDown] = [0, '', 0];
    const clock = vi.spyOn(Date, 'now').mockImplementation(() => now);
    fleet.run = operation => {
      if (operation.kind === 'activate') [down, looksWhileDown] = [operation.host, 2];
      return run(operation);
    };
    fleet.observe = async () => {
      if (looksWhileDown === 0) return observe();
      looksWhileDown--;
      now += 10_000;
      return withBackends(fleet.world, down, { alive: false });
    };
    const { records, problems } = await go(changed, fleet).finally(() => clock.mockRestore());
    const times = records.map(({ step, startedAtMs, endedAtMs }) => [
      step.action,
      Number(endedAtMs) - Number(startedAtMs),
    ]);
    expect([problems, times.filter(([, ms]) => ms !== 0)]).toEqual([
      [],
      [
        ['restart', 20_000],
        ['restart', 20_000],
      ],
    ]);
  });

  it('counts that wait also if other steps run while the node starts', async () => {
    const [from, to] = ['4.1.8', '4.1.10'].map(version => cluster([{}, {}, {}], { version })) as [
      ClusterJson,
      ClusterJson,
    ];
    const fleet = new ModelFleet(to, meets(to, deployed(from)));
    const { observe, run } = fleet;
    let [now, down, looksWhileDown] = [0, '', 0];
    const clock = vi.spyOn(Date, 'now').mockImplementation(() => now);
    fleet.run = operation => {
      if (operation.kind === 'activate' && operation.service === 'starrocks-be')
        [down, looksWhileDown] = [operation.host, 8];
      return run(operation);
    };
    fleet.observe = async () => {
      if (looksWhileDown === 0) return observe();
      looksWhileDown--;
      now += 1000;
      return withBackends(fleet.world, down, { alive: false });
    };

    const { records } = await go(to, fleet).finally(() => clock.mockRestore());
    const times = records
      .filter(({ step }) => step.action === 'upgrade' && step.service === 'starrocks-be')
      .map(({ startedAtMs, endedAtMs }) => Number(endedAtMs) - Number(startedAtMs));
    expect(times).toEqual([8000, 8000, 8000]);
  });

  it('starts the FE of a new machine before its BE, because others wait for it', async () => {
    const fleet = new ModelFleet(three, emptyWorld(three));
    await go(three, fleet);
    const starts = fleet.done.flatMap(one =>
      one.kind === 'activate' && one.host === '10.0.0.3' ? [one.service] : [],
    );
    expect(starts).toEqual(['starrocks-fe', 'starrocks-be']);
  });

  it('stops the second of two followers only when the leader has stopped, however long that takes', async () => {
    const two = (fe_conf: string) =>
      cluster([{}, { fe_conf }], { allow_outage: true, default_replication_num: 1 });
    const fleet = new ModelFleet(two('x'), meets(two('x'), deployed(two(''))));
    const { run } = fleet;
    fleet.run = async operation => {
      if (operation.kind === 'stop') await new Promise(resolve => setImmediate(resolve));
      await run(operation);
    };
    fleet.before = ({ kind }) => (kind === 'restart' ? 'fail' : 'do');
    await go(two('x'), fleet);
    expect(fleet.done.map(({ kind }) => kind)).toEqual(['stage', 'stop', 'activate', 'restart']);
  });

  it('converges when run again after any operation has failed, before or in the middle of it', async () => {
    const total = await operationsOf();
    for (let at = 0; at < total; at += 1) {
      for (const how of ['fail', 'cut off'] as const) {
        const fleet = new ModelFleet(three, emptyWorld(three));
        fleet.before = (_operation, count) => (count === at ? how : 'do');
        const first = await go(three, fleet);
        expect(first.problems.map(problem => problem.code)).toEqual(['E_CONNECTION_LOST']);
        const again = await go(three, fleet);
        expect([at, how, again.problems]).toEqual([at, how, []]);
        expect(
          fleet.done.filter(one => one.kind === 'activate' && one.host === '10.0.0.1').length,
        ).toBeLessThan(5);
      }
    }
  });

  it('starts no further step after a step has failed', async () => {
    const fleet = new ModelFleet(three, emptyWorld(three));
    fleet.before = operation => (operation.kind === 'activate' ? 'fail' : 'do');
    const { records } = await go(three, fleet);
    expect(records.map(record => [record.title, record.outcome])).toEqual([
      ['prepare 10.0.0.1', 'done'],
      ['prepare 10.0.0.2', 'done'],
      ['prepare 10.0.0.3', 'done'],
      ['bootstrap the cluster on 10.0.0.1', 'failed'],
    ]);
  });

  it('lets what is in flight on other machines finish after a failure, and begins nothing more there', async () => {
    const fleet = new ModelFleet(three, emptyWorld(three));
    const { run } = fleet;
    const ended: string[] = [];
    fleet.run = async operation => {
      if (operation.kind === 'stage' && operation.host === '10.0.0.2')
        await new Promise(go => setTimeout(go, 20));
      if (operation.kind === 'stage' && operation.host === '10.0.0.1') fleet.before = () => 'fail';
      const failing = run(operation);
      fleet.before = () => 'do';
      await failing;
      ended.push(`${operation.kind} ${'host' in operation ? operation.host : ''}`);
    };
    const { problems } = await go(three, fleet);
    expect(problems.map(problem => problem.host)).toEqual(['10.0.0.1']);
    expect(ended).toContain('stage 10.0.0.2');
    expect(ended.filter(one => /activate|pull 10\.0\.0\.[12]/.test(one))).toEqual([]);
  });

  it('fails at a machine that stops answering before its turn, instead of skipping it', async () => {
    const desired = cluster([{ be_conf: 'x' }, {}, { fe_conf: 'x' }]);
    const fleet = new ModelFleet(desired, meets(desired, deployed(three)));
    const look = fleet.observe;
    let silent = true;
    const deaf = async (): Promise<World> => {
      const world = await look();
      const busy = silent && fleet.done.some(operation => operation.kind === 'activate');
      return busy
        ? {
            ...world,
            hosts: { ...world.hosts, '10.0.0.3': unknownWithReason('no answer within 20 s') },
          }
        : world;
    };
    fleet.observe = deaf;
    const first = await go(desired, fleet);
    expect(first.problems).toMatchObject([
      {
        code: 'E_SSH_TIMEOUT',
        host: '10.0.0.3',
        message: expect.stringContaining('no answer within 20 s'),
      },
    ]);
    silent = false;
    expect((await go(desired, fleet)).records.map(({ title }) => title)).toEqual([
      'restart starrocks-fe on 10.0.0.3',
    ]);
  });

  it('extends the timeout for unhealthy tablets only while StarRocks is repairing them', async () => {
    const limited = { timeouts: { ...three.timeouts, be_ready: 1 } };
    const desired = cluster([{ be_conf: 'x' }, { be_conf: 'x' }, {}], limited);
    const repaired = async (everyMs: number) => {
      const fleet = new ModelFleet(desired, meets(desired, deployed(three)));
      const look = fleet.observe;
      let begun = Number.POSITIVE_INFINITY;
      fleet.observe = async () => {
        const world = await look();
        if (fleet.done.some(({ kind }) => kind === 'activate'))
          begun = Math.min(begun, performance.now());
        const left = Math.max(0, 3 - Math.floor(Math.max(0, performance.now() - begun) / everyMs));
        return withUnhealthy(world, begun === Number.POSITIVE_INFINITY ? 0 : left);
      };
      return (await go(desired, fleet)).problems;
    };
    expect(await repaired(600)).toEqual([]);
    expect(await repaired(60_000)).toMatchObject([
      {
        code: 'E_NOT_READY',
        message: expect.stringMatching(
          / after 1 s .*: 3 tablets are unhealthy, compared with 0 before this run\.$/,
        ),
      },
    ]);
  });

  it('reports that it waits for a BE to drain on a machine that is no longer in cluster.yaml', async () => {
    const desired = cluster([{}, {}, {}], { timeouts: { ...three.timeouts, drain: 1 } });
    const drained = withBackends(
      becomes(desired, cluster([{}, {}, {}, { fe: null }])),
      '10.0.0.4',
      {
        system_decommissioned: true,
        tablet_num: 5,
      },
    );
    const fleet = new ModelFleet(desired, drained);
    const observe = vi.fn(async () => fleet.world);
    fleet.observe = observe;
    const told: [string | null, string | null][] = [];
    const policy = {
      approved: null,
      onProgress: ({ host, activity }: Parameters<ProgressCallback>[0]) =>
        told.push([host, activity]),
      signal: never,
    };
    const { problems } = await converge(desired, fleet, drained, everything, policy);
    expect(problems).toEqual([]);
    expect(told).toContainEqual([null, 'waiting until no tablet is left on 10.0.0.4/starrocks-be']);
    // That machine tells how long the drain has lasted.
    expect(observe).toHaveBeenLastCalledWith(drained, { machines: ['10.0.0.4'], probedHosts: [] });
  });

  it('names the tables that lag while it waits for tablets, and when that wait fails', async () => {
    const declared = (be_conf: string) =>
      cluster([{ be_conf }, { be_conf }, { be_conf }], {
        timeouts: { ...three.timeouts, be_ready: 1 },
      });
    const desired = declared('x');
    const fleet = new ModelFleet(desired, meets(desired, deployed(declared(''))));
    const { observe } = fleet;
    const hasRestarted = () => fleet.done.some(({ kind }) => kind === 'activate');
    fleet.observe = async () => withUnhealthy(await observe(), hasRestarted() ? 4 : 0);
    const told: (string | null)[] = [];
    const { problems } = await converge(desired, fleet, fleet.world, everything, {
      approved: null,
      onProgress: ({ activity }) => void told.push(activity),
      signal: never,
      tabletDetails: {
        describe: () => 'shop.orders lags by 7 versions',
        explain: async problem => ({ ...problem, hint: 'Pause the loads.' }),
      },
    });
    expect(told).toContain(
      'waiting until 10.0.0.2/starrocks-be may be restarted: shop.orders lags by 7 versions',
    );
    expect(problems).toMatchObject([{ code: 'E_NOT_READY', hint: 'Pause the loads.' }]);
  });

  describe('reads the replicas', () => {
    /** Deploys with a leader that shows them as `shown` says. Returns the readings and restarts in their order. */
    async function eventsOf(
      change: HostSketch,
      shown: (world: World, how: string) => World = world => withTablets(world),
    ) {
      const desired = cluster([change, change, change], {
        timeouts: { ...three.timeouts, be_ready: 1 },
      });
      const model = new ModelFleet(desired, {
        ...meets(desired, deployed(three)),
        replicas: NOT_READ,
      });
      const events: string[] = [];
      const fleet: FleetOperations = {
        lockedHosts: model.lockedHosts,
        withLoads: model.withLoads,
        logs: async () => '',
        run(operation) {
          if (operation.kind === 'activate') events.push('restart');
          return model.run(operation);
        },
        async observe(_, { replicas: how }) {
          if (how === 'read') events.push('read');
          const world = await model.observe();
          return how === undefined ? { ...world, replicas: NOT_READ } : shown(world, how);
        },
      };
      const { problems } = await converge(desired, fleet, model.world, everything, {
        approved: null,
        onProgress() {},
        signal: never,
      });
      return { events, problems };
    }

    it('once before each BE stops, and never for an FE', async () => {
      expect((await eventsOf({ be_conf: 'x' })).events.join(' ')).toBe(
        'read restart read restart read restart',
      );
      expect((await eventsOf({ fe_conf: 'x' })).events.join(' ')).toBe('restart restart restart');
    });

    it('until the time limit if the answer is late, and then refuses with the cause', async () => {
      expect(await eventsOf({ be_conf: 'x' }, withLateReplicas)).toMatchObject({
        events: ['read'],
        problems: [{ code: 'E_NOT_READY', message: expect.stringContaining('no answer in time') }],
      });
    });

    it('of all tables again when those that it has waited for are repaired', async () => {
      const { events, problems } = await eventsOf({ be_conf: 'x' }, (world, how) =>
        withUnhealthy(world, Number(how === 'read')),
      );
      expect([new Set(events), problems[0]?.code]).toEqual([new Set(['read']), 'E_NOT_READY']);
    });
  });

  it('begins no step after a cancellation', async () => {
    const cancel = new AbortController();
    const fleet = new ModelFleet(three, emptyWorld(three));
    fleet.before = operation => {
      if (operation.kind === 'stage') cancel.abort();
      return 'do';
    };
    const { problems } = await go(three, fleet, cancel.signal);
    expect(problems.map(problem => problem.code)).toEqual(['E_CANCELLED']);
    expect(fleet.done.some(operation => operation.kind === 'activate')).toBe(false);
  });

  it('begins no further operation of the current step after a cancellation', async () => {
    const cancel = new AbortController();
    const fleet = new ModelFleet(three, emptyWorld(three));
    fleet.before = operation => {
      if (operation.kind === 'writeState') cancel.abort();
      return 'do';
    };
    const { problems } = await go(three, fleet, cancel.signal);
    expect(problems.map(problem => problem.code)).toEqual(['E_CANCELLED']);
    expect(fleet.done.at(-1)?.kind).toBe('writeState');
  });

  it('reports the step that still runs when the time after a cancellation is up, and begins nothing more', async () => {
    const desired = cluster([{ be_conf: 'x', fe_conf: 'y' }, {}, {}]);
    const cancel = new AbortController();
    const fleet = new ModelFleet(desired, meets(desired, deployed(three)));
    const { run } = fleet;
    fleet.run = operation => {
      if (operation.kind !== 'activate') return run(operation);
      cancel.abort();
      return new Promise(() => undefined);
    };
    const { records, problems } = await go(desired, fleet, cancel.signal);
    expect(
      records.map(({ title, outcome, endedAtMs }) => [title, outcome, endedAtMs === null]),
    ).toEqual([
      ['prepare 10.0.0.1', 'done', false],
      ['restart starrocks-be on 10.0.0.1', 'running', true],
    ]);
    expect(problems).toMatchSnapshot([
      { code: 'E_CANCELLED', host: '10.0.0.1', step: 'restart starrocks-be on 10.0.0.1' },
    ]);
  });

  it("ends soon after a cancellation even if reading the cluster's state hangs", async () => {
    const desired = cluster([{ be_conf: 'x' }, {}, {}]);
    const cancel = new AbortController();
    const fleet = new ModelFleet(desired, meets(desired, deployed(three)));
    fleet.showsStarts = false;
    const { observe: look } = fleet;
    let looks = 0;
    fleet.observe = () => {
      looks += 1;
      if (looks < 4) return look();
      cancel.abort();
      return new Promise(() => undefined);
    };
    const { problems } = await go(desired, fleet, cancel.signal);
    expect(problems.map(problem => problem.code)).toEqual(['E_CANCELLED']);
  });

  it('runs the approved steps, stops before an unapproved one, and lists both', async () => {
    const desired = cluster([{ be_conf: 'x' }, { be_conf: 'x' }, {}]);
    const world = meets(desired, deployed(three));
    const whole = approvalForPlan(desired, makePlan(desired, world, everything));
    const approved = { ...whole, steps: whole.steps.filter(step => step.host === '10.0.0.1') };
    const fleet = new ModelFleet(desired, world);
    const policy = { approved, onProgress: quiet, signal: never };
    const { problems, records } = await converge(desired, fleet, world, everything, policy);
    expect(records.map(record => [record.title, record.outcome])).toEqual([
      ['prepare 10.0.0.1', 'done'],
      ['prepare 10.0.0.2', 'done'],
      ['restart starrocks-be on 10.0.0.1', 'done'],
    ]);
    expect(problems.map(problem => [problem.code, problem.detail])).toEqual([
      [
        'E_NOT_APPROVED',
        [
          'approved: restart starrocks-be on 10.0.0.1',
          'not approved: restart starrocks-be on 10.0.0.2',
        ],
      ],
    ]);
    expect(fleet.done.some(one => one.kind === 'activate' && one.host === '10.0.0.2')).toBe(false);
  });

  it('stops before a step that became necessary while it ran and that nobody approved', async () => {
    const desired = cluster([{ be_conf: 'x' }, {}, {}]);
    const world = meets(desired, deployed(three));
    const approved = approvalForPlan(desired, makePlan(desired, world, everything));
    const fleet = new ModelFleet(desired, world);
    fleet.before = operation => {
      if (operation.kind === 'stage')
        fleet.world = stopped(fleet.world, '10.0.0.3', 'starrocks-be');
      return 'do';
    };
    const policy = { approved, onProgress: quiet, signal: never };
    const { problems } = await converge(desired, fleet, world, everything, policy);
    expect(problems.map(problem => [problem.code, problem.detail?.at(-1)])).toEqual([
      ['E_NOT_APPROVED', 'not approved: start starrocks-be on 10.0.0.3'],
    ]);
    expect(fleet.done.filter(one => one.kind === 'activate')).toEqual([]);
  });

  it('upgrades the FEs of a shared-data cluster even if they write no new metadata image', async () => {
    const lake = (version: string) =>
      cluster(
        [1, 2, 3].map(() => ({ be: 0, cn: 'a' })),
        {
          version,
          default_replication_num: 1,
          shared_data: { location: 's3://lake', properties: {}, secrets: {} },
        },
      );
    const fleet = new ModelFleet(lake('3.5.20'), meets(lake('3.5.20'), deployed(lake('3.5.19'))));
    const look = fleet.observe;
    fleet.observe = async () => {
      await look();
      for (const { address } of lake('3.5.20').hosts) {
        fleet.world = withMachine(fleet.world, address, machine => ({
          ...machine,
          fe: { ...machine.fe, storage_image_journal_id: 7 },
        }));
      }
      return fleet.world;
    };
    await fleet.observe();
    const now = performance.now.bind(performance);
    vi.spyOn(performance, 'now').mockImplementation(() => now() * 1000);
    const { problems, records } = await go(lake('3.5.20'), fleet).finally(() =>
      vi.restoreAllMocks(),
    );
    expect(problems).toEqual([]);
    expect(records.filter(({ title }) => title.startsWith('upgrade starrocks-fe'))).toHaveLength(3);
  });

  it('finishes all other steps if a monitoring tool fails, and then reports the failure', async () => {
    const now = cluster([{ tools: '' }, {}, {}]);
    const machines = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4'];
    const fleet = new ModelFleet(now, becomes(now, cluster([{}, {}, {}, { fe: null }])), machines);
    fleet.before = operation =>
      operation.kind === 'pull' && operation.image === 'prometheus:13.3.3' ? 'fail' : 'do';
    const { problems, records, world } = await go(now, fleet);
    expect(problems.map(({ code, step }) => [code, step])).toEqual([
      ['E_CONNECTION_LOST', 'start starrocks-prometheus on 10.0.0.1'],
    ]);
    expect(records.filter(({ outcome }) => outcome === 'done').map(({ title }) => title)).toEqual(
      expect.arrayContaining([
        'start starrocks-grafana on 10.0.0.1',
        'remove starrocks-be on 10.0.0.4',
      ]),
    );
    expect(world.cluster.known && world.cluster.value.backends.length).toBe(3);
  });

  it('reports only the broken connection if a monitoring step loses the only machine', async () => {
    const alone = (host: HostSketch) => cluster([host], { default_replication_num: 1 });
    const now = alone({ tools: '' });
    const fleet = new ModelFleet(now, becomes(now, alone({})));
    const lost = unknownWithReason('the connection was lost');
    fleet.before = ({ kind }) => {
      if (kind !== 'activate') return 'do';
      fleet.observe = async () => ({
        ...fleet.world,
        hosts: { '10.0.0.1': lost },
        cluster: lost,
        node_answers: {},
      });
      return 'cut off';
    };
    expect((await go(now, fleet)).problems.map(({ code }) => code)).toEqual(['E_CONNECTION_LOST']);
  });

  it('fails with E_NO_EFFECT and names the step when its operations change nothing', async () => {
    const fleet = new ModelFleet(three, emptyWorld(three));
    fleet.run = async operation => {
      fleet.done.push(operation);
    };
    const { problems, records } = await go(three, fleet);
    expect(problems).toMatchSnapshot([
      { code: 'E_NO_EFFECT', host: null, step: 'upload the files and pull the images' },
    ]);
    expect(records.length).toBe(5 * 3);
  });

  it('fails with E_NO_EFFECT when two steps keep undoing each other', async () => {
    const desired = cluster([{ location: 'rack:1' }, { location: 'rack:2' }, {}]);
    const fleet = new ModelFleet(
      desired,
      withBackends(deployed(desired), '10.0.0.1', { location: '' }),
    );
    fleet.before = (_, count) => {
      fleet.world = withBackends(fleet.world, count % 2 === 0 ? '10.0.0.2' : '10.0.0.1', {
        location: '',
      });
      return 'do';
    };
    expect((await go(desired, fleet)).problems).toMatchObject([
      { code: 'E_NO_EFFECT', step: 'set location labels' },
    ]);
  });

  describe('changing the StarRocks version while clients write', () => {
    const machines = (version: string, be_ready = 300) =>
      cluster(
        Array.from({ length: 7 }, () => ({})),
        { version, timeouts: { ...three.timeouts, be_ready } },
      );

    /** After each start of a BE, one look after the other finds so many unhealthy tablets. */
    function written(
      desired: ClusterJson,
      was: ClusterJson,
      unhealthy: (look: number) => number,
    ): ModelFleet {
      const fleet = new ModelFleet(desired, meets(desired, deployed(was)));
      const { observe } = fleet;
      let looks: number | null = null;
      fleet.before = operation => {
        if (operation.kind === 'activate' && operation.service === 'starrocks-be') looks = 0;
        return 'do';
      };
      fleet.observe = async (before, scope) => {
        const world = await observe(before, scope);
        if (scope?.replicas === 'keep')
          return { ...world, replicas: before?.replicas ?? world.replicas };
        return looks === null ? world : withUnhealthy(world, unhealthy(looks++));
      };
      return fleet;
    }

    it.each([
      ['upgrade', '3.5.19', '3.5.20'],
      ['downgrade', '3.5.20', '3.5.19'],
    ])(
      'completes the %s of every node, although tablet balancing is switched on and off between BEs',
      async (action, from, to) => {
        const fleet = written(machines(to), machines(from), look => (look === 0 ? 4 : 0));
        const { problems, records } = await go(machines(to), fleet);
        expect(problems).toEqual([]);
        expect(records.filter(({ step }) => step.action === action)).toHaveLength(14);
      },
    );

    /** The tablets are whole for a moment, and lag again as soon as cloning is off. */
    const lagging = (look: number): number => [4, 4, 0][look % 3] ?? 0;

    it('goes on when the tablets of a BE have fallen behind many times', async () => {
      const [was, desired] = [three, cluster([{}, {}, {}], { version: '3.3.19' })];
      const fleet = written(desired, was, look => (look < 28 ? lagging(look) : 0));
      expect((await go(desired, fleet)).problems).toEqual([]);
    });

    it('times out if the tablets never stop falling behind', async () => {
      const fleet = written(machines('3.5.20', 1), machines('3.5.19'), lagging);
      expect((await go(machines('3.5.20', 1), fleet)).problems).toMatchObject([
        { code: 'E_NOT_READY', message: expect.stringContaining('4 tablets are unhealthy') },
      ]);
    });

    it('fails with E_NO_EFFECT if tablet balancing cannot be switched off', async () => {
      const fleet = written(machines('3.5.20'), machines('3.5.19'), () => 0);
      const { run } = fleet;
      fleet.run = async one =>
        one.kind === 'sql' && one.statement.kind === 'setSwitches' ? undefined : run(one);
      expect((await go(machines('3.5.20'), fleet)).problems).toMatchObject([
        { code: 'E_NO_EFFECT', step: 'switch tablet balancing and cloning off' },
      ]);
    });
  });

  it.each(['starrocks-fe', 'starrocks-be'])(
    'waits for a %s in a crash loop, shows its log, and does not start it again',
    async service => {
      const desired = cluster([{}, {}, {}], {
        timeouts: {
          ssh: 1,
          query: 1,
          pull: 1,
          fe_ready: 1,
          be_ready: 1,
          image: 1800,
          jobs: 1,
          drain: 1,
          lock: 1,
        },
      });
      const dead = stopped(deployed(desired), '10.0.0.3', service);
      const ending = withMachine(dead, '10.0.0.3', machine => ({
        ...machine,
        containers: machine.containers.map(one =>
          one.service === service ? { ...one, state: 'restarting' } : one,
        ),
      }));
      const fleet = new ModelFleet(desired, ending);
      fleet.observe = async () => ending;
      const { problems } = await go(desired, fleet);
      expect(
        problems.map(problem => [problem.code, problem.detail?.at(0), problem.detail?.at(-1)]),
      ).toEqual([
        [
          'E_NOT_READY',
          `10.0.0.3/${service}: Alive=false; container restarting, healthy; from its log:`,
          'last line',
        ],
      ]);
      expect(fleet.done).toEqual([]);
    },
  );

  describe('a node that does not come up after its start', () => {
    const limit = 2;
    const desired = cluster([{}, {}, {}], {
      timeouts: {
        ssh: 1,
        query: 1,
        pull: 1,
        fe_ready: limit,
        be_ready: limit,
        image: 1,
        jobs: 1,
        drain: 1,
        lock: 1,
      },
    });

    /** Each look finds it restarted so many times more. */
    const waits = async (log: string, more: number, exit: Partial<Container> = {}) => {
      const ending = (restarts: number) =>
        withMachine(
          stopped(deployed(desired), '10.0.0.3', 'starrocks-be'),
          '10.0.0.3',
          machine => ({
            ...machine,
            containers: machine.containers.map(one =>
              one.service === 'starrocks-be'
                ? { ...one, ...exit, state: 'restarting', restarts }
                : one,
            ),
          }),
        );
      let restarts = 13;
      const fleet = new ModelFleet(desired, ending(restarts));
      fleet.logs = async () => log;
      fleet.observe = async () => {
        restarts += more;
        return ending(restarts);
      };
      const { problems } = await go(desired, fleet);
      return { problem: problems[0] };
    };

    it('is reported after a few crashes, with the cause and the log lines that explain it', async () => {
      const error =
        'F20261201 08:00:03.881520 14035 storage_engine.cpp:73] No space left on device';
      const { problem } = await waits(
        `${error}\nI20261201 08:00:04.000000 14035 daemon.cpp:1] bye`,
        1,
      );
      expect(problem).toMatchObject({
        code: 'E_NOT_READY',
        host: '10.0.0.3',
        message: expect.stringMatching(
          /^10\.0\.0\.3\/starrocks-be stops soon after each start: [3-9] times/,
        ),
        hint: expect.stringMatching(
          /^10\.0\.0\.3\/starrocks-be: A storage disk of the node is full\. .* Then deploy again\.$/,
        ),
        detail: expect.arrayContaining([error]),
      });
    });

    it('is reported as out of memory after an OOM kill, although its log says nothing', async () => {
      const { problem } = await waits('', 1, { exit: { code: 137, oom_killed: true } });
      expect(problem?.message).toMatch(/, the last time with exit code 137\.$/);
      expect(problem?.hint).toContain('ran out of memory');
    });

    it.each([
      ['it only starts slowly', 'F20261201 08:00:03.881520 14035 a.cpp:73] fail', 0],
      [
        'it waits for the FEs and gives up',
        'be-entrypoint: no FE registered this BE within 300 s: none',
        1,
      ],
    ])('is waited for until the timeout if %s', async (_, log, more) => {
      const { problem } = await waits(log, more);
      expect(problem?.message).toMatch(
        /^Timed out after 2 s \(`timeouts\.be_ready`\) waiting until the leader shows 10\.0\.0\.3\/starrocks-be alive/,
      );
    });
  });

  it('touches no machine whose lock it does not hold', async () => {
    const desired = cluster([{}, { be_conf: 'x' }, {}]);
    const fleet = new ModelFleet(desired, meets(desired, deployed(three)), ['10.0.0.1']);
    const { problems } = await go(desired, fleet);
    expect(problems.map(problem => problem.code)).toEqual(['E_PLAN_CHANGED']);
    expect(fleet.done).toEqual([]);
  });

  it('does not count a restarted BE as ready until SHOW BACKENDS has a newer start time, even if Alive is true', async () => {
    const desired = cluster([{ be_conf: 'x' }, { be_conf: 'x' }, {}], {
      timeouts: {
        ssh: 1,
        query: 1,
        pull: 1,
        fe_ready: 1,
        be_ready: 1,
        image: 1800,
        jobs: 1,
        drain: 1,
        lock: 1,
      },
    });
    const fleet = new ModelFleet(desired, deployed(three));
    fleet.showsStarts = false;
    const { problems } = await go(desired, fleet);
    expect(problems.map(problem => [problem.code, problem.detail?.at(-1)])).toEqual([
      ['E_NOT_READY', 'last line'],
    ]);
    expect(fleet.done.filter(operation => operation.kind === 'activate').length).toBe(1);
  });
});

async function operationsOf(): Promise<number> {
  const fleet = new ModelFleet(three, emptyWorld(three));
  await go(three, fleet);
  return fleet.done.length;
}
