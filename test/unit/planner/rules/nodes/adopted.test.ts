import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { type RunRequest, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type {
  Container,
  OverwrittenFile,
} from '#deploy/planner/world/machines/observed-machine.ts';
import { servicePlacementsOf } from '#deploy/planner/world/nodes/placement.ts';
import { isElectionStuck } from '#deploy/planner/world/recovery/lost-majority.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { report } from '../../../report/sample.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  plannedSteps,
  silent,
  stopped,
  withBackends,
  withContainer,
  withMachine,
} from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const conf: OverwrittenFile = {
  path: 'conf/x.conf',
  container_path: '/x.conf',
  sha256: 'a',
  is_read_by_root: true,
  substitute: 'x',
};
const as = (intent: RunRequest['intent']): RunRequest => ({ ...everything, intent });

const adopted = (
  desired: ClusterJson,
  change: Partial<Container> = {},
  before = deployed(desired),
): World =>
  servicePlacementsOf(desired.hosts).nodes.reduce(
    (world, { host, service }) =>
      withContainer(world, host.address, service.name, {
        is_adopted: true,
        health: 'none',
        ...change,
      }),
    before,
  );

/** Returns `kind address/service` of the operations on containers, after the plan has passed its proof. */
function changes(desired: ClusterJson, world: World, request = everything): string[] {
  const plan = makePlan(desired, world, request);
  expect([plan.problems, plan.postponed, provePlan(desired, world, request, plan).problem]).toEqual(
    [[], [], null],
  );
  return plannedSteps(desired, world, request)
    .flatMap(({ operations }) => operations)
    .flatMap(one =>
      'expected_digest' in one && 'service' in one
        ? [`${one.kind} ${one.host}/${one.service}`]
        : [],
    );
}

const forAll = (kind: string, { hosts }: ClusterJson): string[] =>
  servicePlacementsOf(hosts)
    .nodes.map(({ key }) => `${kind} ${key}`)
    .sort();

describe('adopted containers that run over compiled files', () => {
  const overwritten = (desired: ClusterJson) => adopted(desired, { overwritten_files: [conf] });

  it('are errors, unlike those that have their own files', () => {
    const errors = (world: World) =>
      verifyCluster(three, null, world, new Set()).map(one => `${one.severity} ${one.kind}`);
    expect(errors(overwritten(three))).toEqual(Array(6).fill('error cannot-start'));
    expect(errors(adopted(three))).toEqual([]);
  });

  it('share one note for each service on the screen, also on thirty machines', () => {
    const thirty = cluster(Array.from({ length: 30 }, (_, at) => (at < 3 ? {} : { fe: null })));
    const findings = verifyCluster(thirty, null, overwritten(thirty), new Set());
    const screen = renderRunSummaryScreen(
      report({ mode: 'status', outcome: 'failed', findings }),
      'never',
    );
    expect(screen.match(/^✗ .*/gm)).toEqual([
      expect.stringContaining('10.0.0.1–3: starrocks-fe'),
      expect.stringContaining('10.0.0.1–30: starrocks-be'),
    ]);
  });

  it.each([1, 3])(
    'get their files back without a restart, on %i machines without `allow_outage`',
    machines => {
      const desired = cluster(Array(machines).fill({}), {
        default_replication_num: machines,
        allow_outage: false,
      });
      expect(changes(desired, overwritten(desired)).sort()).toEqual(forAll('restoreFile', desired));
    },
  );

  it.each(['restart', 'reboot'] as const)('are not stopped by `%s`', intent => {
    const { waves, problems, postponed } = makePlan(three, overwritten(three), as(intent));
    expect(waves.flatMap(({ steps }) => steps.filter(({ service }) => service !== null))).toEqual(
      [],
    );
    expect([...problems, ...postponed].map(({ code }) => code)).toContain('E_CANNOT_START');
  });

  it('are not asked for their own script while they are silent', () => {
    const { substitute: _, ...script } = conf;
    const world = withContainer(adopted(three), '10.0.0.2', 'starrocks-be', {
      overwritten_files: [script],
    });
    expect(changes(three, world)).toEqual(['restoreFile 10.0.0.2/starrocks-be']);
    expect(decideNext(readOnlyView(three, silent(world, '10.0.0.2/starrocks-be'))).kind).toBe(
      'wait',
    );
  });

  it('are replaced instead if a container of this tool needs the same file', () => {
    const overwritten_files = [{ ...conf, is_shared: true } as const];
    const world = withContainer(adopted(three), '10.0.0.2', 'starrocks-be', { overwritten_files });
    expect(changes(three, world)).toEqual(['activate 10.0.0.2/starrocks-be']);
  });
});

describe.each(['converge', 'start'] as const)('a run with the intent %s', intent => {
  const [host, service] = ['10.0.0.2', 'starrocks-fe'];
  const down = stopped(adopted(three), host, service);

  it.each<Partial<Container>>([
    { state: 'exited' },
    { state: 'restarting', restarts: 1 },
    { state: 'running', restarts: 9 },
  ])('replaces an adopted container that is %j', change => {
    expect(changes(three, withContainer(down, host, service, change), as(intent))).toEqual([
      `activate ${host}/${service}`,
    ]);
  });

  it.each(['restarting', 'running'] as const)(
    'replaces all that keep exiting after a power loss, seen %s',
    state => {
      const dark = servicePlacementsOf(three.hosts).nodes.reduce(
        (world, node) => stopped(world, node.host.address, node.service.name),
        deployed(three),
      );
      const exiting = adopted(three, { state, restarts: 9, overwritten_files: [conf] }, dark);
      const world = { ...exiting, cluster: unknownWithReason('no FE answers') };
      expect(changes(three, world, as(intent)).sort()).toEqual(forAll('activate', three));
    },
  );

  describe('with a silent BE that Docker has restarted, and that the leader still calls alive', () => {
    const be = 'starrocks-be';
    const heard = withBackends(silent(adopted(three), `${host}/${be}`), host, {
      last_start_time: '2026-01-01 10:00:00',
    });
    const since = (time: string, restarts = 9) =>
      withContainer(heard, host, be, { restarts, started_at: `2026-01-01T${time}Z` });
    const listening = (world: World) =>
      withMachine(world, host, machine => ({
        ...machine,
        listeners: [{ port: 1, owner_process: 'starrocks_be (7)', service: be }],
      }));

    it('replaces it if the leader has heard only an earlier process', () => {
      const world = withContainer(since('10:05:00'), host, be, { overwritten_files: [conf] });
      expect(changes(three, world, as(intent))).toEqual([`activate ${host}/${be}`]);
    });

    it.each([
      ['the leader has heard this process', since('10:00:00')],
      ['it has an open port', listening(since('10:05:00'))],
      ['its restarts were few', since('10:05:00', 1)],
    ])('leaves it alone if %s', (_, world) => {
      expect(plannedSteps(three, world, as(intent))).toEqual([]);
    });
  });

  it('leaves an adopted FE alone that is silent while the leader hears it', () => {
    const world = silent(
      withContainer(adopted(three), host, service, { restarts: 9 }),
      `${host}/${service}`,
    );
    expect(plannedSteps(three, world, as(intent))).toEqual([]);
  });
});

describe('`restart`', () => {
  it('replaces each adopted container once, in the order and with the checks of any restart', () => {
    const usual = changes(three, deployed(three), as('restart'));
    expect(changes(three, adopted(three), as('restart'))).toEqual(
      usual.map(one => one.replace('restart', 'activate')),
    );
    const gates = (world: World) =>
      plannedSteps(three, world, as('restart')).map(step => step.gates);
    expect(gates(adopted(three))).toEqual(gates(deployed(three)));
  });

  it('applies no change of cluster.yaml to an adopted container', () => {
    const world = withContainer(adopted(three), '10.0.0.2', 'starrocks-be', { digest: 'older' });
    expect(changes(three, world, as('restart'))).toContain('restart 10.0.0.2/starrocks-be');
  });
});

describe('adopted followers without a health check, which elect nobody', () => {
  const leaderless = (change: Partial<Container>, port?: number): World =>
    three.hosts.reduce<World>(
      (world, { address }) =>
        withMachine(silent(world, `${address}/starrocks-fe`), address, machine => ({
          ...machine,
          listeners:
            port === undefined ? [] : [{ port, owner_process: 'java', service: 'starrocks-fe' }],
        })),
      { ...adopted(three, change), cluster: unknownWithReason('no FE answers') },
    );

  it.each([
    ['are stuck after the time of a start', leaderless({ has_outlasted_start: true }), true],
    ['may still be starting before it', leaderless({}), false],
    [
      'may have lost their leader just now if they have come up',
      leaderless({ has_outlasted_start: true }, 9030),
      false,
    ],
    [
      'may have been asked at the wrong port',
      leaderless({ has_outlasted_start: true }, 8030),
      false,
    ],
  ])('%s', (_, world, isStuck) => {
    expect(isElectionStuck(readOnlyView(three, world))).toBe(isStuck);
  });
});

it('`start` applies no change of cluster.yaml to an adopted container, and restores its files first', () => {
  const [host, service] = ['10.0.0.2', 'starrocks-be'];
  const change = { digest: 'older', overwritten_files: [conf] };
  expect(
    changes(
      three,
      withContainer(stopped(adopted(three), host, service), host, service, change),
      as('start'),
    ),
  ).toEqual([`restoreFile ${host}/${service}`, `restart ${host}/${service}`]);
});

it('starts an adopted BE that has left cluster.yaml with the container that it has', () => {
  const four = cluster([{}, {}, {}, { fe: null }]);
  const down = withBackends(stopped(adopted(four), '10.0.0.4', 'starrocks-be'), '10.0.0.4', {
    tablet_num: 5,
  });
  expect(plannedSteps(three, becomes(three, four, down), as('start'))).toMatchObject([
    { host: '10.0.0.4', operations: [{ kind: 'restart' }] },
  ]);
});
