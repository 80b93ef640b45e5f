import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson, ServiceName } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import {
  buildView,
  EMPTY_RUN_PROGRESS,
  type RunRequest,
} from '#deploy/planner/world/cluster-view.ts';
import type { Disk } from '#deploy/planner/world/machines/observed-machine.ts';
import { operationOutcomes } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  plannedSteps,
  rowsOf,
  stopped,
  story,
  tabletOn,
  withBackends,
  withContainer,
  withLateReplicas,
  withMachine,
  withoutFrontend,
  withTablets,
  withUnhealthy,
} from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const healthy = deployed(three);
const [A, B, C] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const [META, STORAGE] = ['/opt/starrocks-ha/data/fe/meta', '/opt/starrocks-ha/data/be-0/storage'];
const GB = 2 ** 30;

const rejoin = (host: string, service: ServiceName | null): RunRequest => ({
  intent: 'rejoin',
  hosts: new Set([host]),
  service,
});
const [FE, BE] = [rejoin(B, 'starrocks-fe'), rejoin(B, 'starrocks-be')];

const crashing = (world: World, host: string, service: ServiceName): World =>
  withContainer(stopped(world, host, service), host, service, {
    state: 'restarting',
    health: 'starting',
    restarts: 9,
  });

const idOf = (host: string): string =>
  rowsOf(healthy).backends.find(row => row.host === host)?.id ?? '';

/** The BE of the second machine crashes. Its tablets of each table are also on the BEs of these machines. */
function brokenBe(
  tables: Readonly<Record<string, readonly string[]>> = { 'shop.orders': [A, C] },
): World {
  const others = Object.entries(tables).map(([table, hosts]) =>
    tabletOn([], {
      tables: [table],
      wanted_replicas: hosts.length + 1,
      complete_backend_ids: [B, ...hosts].map(idOf),
    }),
  );
  const world = withBackends(crashing(healthy, B, 'starrocks-be'), B, { tablet_num: 30 });
  return withTablets(world, ...others);
}
const brokenFe = crashing(healthy, B, 'starrocks-fe');

const withDisk = (world: World, disk: Omit<Disk, 'access'>): World =>
  withMachine(world, B, machine => ({ ...machine, disks: [{ ...disk, access: 'writable' }] }));

const refusal = (world: World, request: RunRequest, desired: ClusterJson = three) => {
  const { waves, problems } = makePlan(desired, world, request);
  expect(waves).toEqual([]);
  return problems[0];
};
const operationsOf = (world: World, request: RunRequest) =>
  plannedSteps(three, world, request).flatMap(({ operations }) => operations);
const next = (world: World, request: RunRequest) =>
  decideNext(buildView({ desired: three, world, request, progress: EMPTY_RUN_PROGRESS }));

describe('rejoin', () => {
  it('refuses a request that does not select exactly one node', () => {
    expect(refusal(brokenFe, rejoin(B, null))).toMatchSnapshot({ code: 'E_INPUT' });
    expect(refusal(brokenFe, { ...FE, hosts: new Set([B, C]) })?.code).toBe('E_INPUT');
    expect(refusal(brokenFe, { ...FE, hosts: null })?.code).toBe('E_INPUT');
  });

  it('does nothing to a healthy node', () => {
    expect([story(three, healthy, FE), story(three, healthy, BE)]).toEqual([[], []]);
  });

  it('refuses a node that timed out, because it may only be slow', () => {
    const answers = {
      ...healthy.node_answers,
      [`${B}/starrocks-fe`]: unknownWithReason('no answer within 20 s'),
    };
    expect(refusal({ ...healthy, node_answers: answers }, FE)).toMatchSnapshot({
      code: 'E_REJOIN',
    });
  });

  it('refuses a node that has no container or is not registered, and advises a deploy', () => {
    const bare = withMachine(brokenFe, B, machine => ({ ...machine, containers: [] }));
    const advised = {
      code: 'E_REJOIN',
      ways_out: [[{ run: 'deploy', host: B, service: 'starrocks-fe' }]],
    };
    expect(refusal(bare, FE)).toMatchObject(advised);
    expect(refusal(withoutFrontend(brokenFe, B), FE)).toMatchObject(advised);
  });

  it('refuses if cluster.yaml names a data folder that the container does not mount', () => {
    const moved = cluster([{}, { data: '/data1' }, {}]);
    expect(refusal(brokenBe(), BE, moved)).toMatchSnapshot({ code: 'E_REJOIN' });
  });

  it('deploys nothing else that cluster.yaml has changed', () => {
    const changed = cluster([{ fe_conf: 'new' }, { fe_conf: 'new' }, {}]);
    expect(story(changed, brokenFe, FE)).toEqual([[`rejoin starrocks-fe on ${B}`]]);
  });

  it.each([
    ['FE', brokenFe, FE, META],
    ['BE', brokenBe(), BE, STORAGE],
  ])(
    'refuses to start the %s if the disk of its data folder is not mounted',
    (_, world, request, folder) => {
      const absent = withMachine(world, B, machine => ({
        ...machine,
        unmounted_folders: [folder],
      }));
      expect(refusal(absent, request)?.code).toBe('E_NOT_MOUNTED');
    },
  );

  describe.each([
    ['FE', brokenFe, FE],
    ['BE', brokenBe(), BE],
  ])('of a broken %s', (_, world, request) => {
    it('passes the safety check, also with a failure between its steps', () => {
      const proof = provePlan(three, world, request, makePlan(three, world, request));
      expect(proof).toEqual({
        coverageText: 'no step can cost data, even after a failure',
        problem: null,
      });
    });

    it('is finished by the next run, wherever a run is killed', () => {
      let at = world;
      for (const operation of operationsOf(world, request)) {
        const { worldIfDone, statesIfCutOff } = operationOutcomes(operation, three, at);
        for (const left of [...statesIfCutOff, worldIfDone]) {
          const { problems, worldAfter } = makePlan(three, left, request);
          expect([problems, next(worldAfter, request)]).toEqual([[], { kind: 'done' }]);
          expect(worldAfter.node_answers[`${B}/${request.service}`]).toEqual(knownValue(true));
        }
        at = worldIfDone;
      }
    });
  });
});

describe('rejoin of an FE', () => {
  it('saves the list of the other FEs, moves its metadata aside, and starts the same container', () => {
    expect(operationsOf(brokenFe, FE)).toMatchObject([
      { kind: 'stop' },
      { kind: 'writeState', peers: [A, C] },
      { kind: 'asideMetadata' },
      { kind: 'restart' },
    ]);
  });

  it('is refused without a leader', () => {
    const alone = { ...brokenFe, cluster: unknownWithReason('no FE answers') };
    expect(refusal(alone, FE)).toMatchSnapshot({ code: 'E_NO_LEADER' });
  });

  it('is refused while the other followers have no quorum', () => {
    expect(refusal(stopped(brokenFe, C, 'starrocks-fe'), FE)).toMatchSnapshot({ code: 'E_QUORUM' });
  });

  it('is refused while the disk of another follower is full', () => {
    const disks = [
      { path: META, free_bytes: 4 * GB, total_bytes: 100 * GB, access: 'writable' as const },
    ];
    const world = withMachine(brokenFe, C, machine => ({ ...machine, disks }));
    expect(refusal(world, FE)).toMatchSnapshot({ code: 'E_QUORUM' });
  });

  it('is refused without disk space for new metadata', () => {
    const full = withDisk(brokenFe, { path: META, free_bytes: 4 * GB, total_bytes: 100 * GB });
    expect(refusal(full, FE)?.code).toBe('E_DISK_FULL');
    expect(refusal(full, FE, cluster([{}, { fe_conf: 'new' }, {}]))).toMatchSnapshot({
      code: 'E_REJOIN',
    });
  });

  it('is refused if its folder cannot be renamed', () => {
    const mounted = withDisk(brokenFe, {
      path: META,
      mount_point: META,
      free_bytes: 50 * GB,
      total_bytes: 100 * GB,
    });
    expect(refusal(mounted, FE)).toMatchSnapshot({ code: 'E_REJOIN' });
  });

  it('waits for a join that a killed run has begun, instead of interrupting it', () => {
    const joining = withMachine(
      withContainer(brokenFe, B, 'starrocks-fe', { state: 'running' }),
      B,
      machine => ({
        ...machine,
        fe: { ...machine.fe, state: { ...machine.fe.state, joining: true } },
      }),
    );
    expect(next(joining, FE).kind).toBe('wait');
  });
});

describe('rejoin of a BE', () => {
  const ONLY = 'E_ONLY_REPLICA';

  it('moves its storage aside, and starts the same container', () => {
    expect(operationsOf(brokenBe(), BE)).toMatchObject([
      { kind: 'stop' },
      { kind: 'asideStorage', folders: [STORAGE] },
      { kind: 'restart' },
    ]);
  });

  it('is refused for a table with one replica, also with disks_lost', () => {
    const world = brokenBe({ 'shop.orders': [A, C], 'shop.notes': [] });
    expect(refusal(world, BE)).toMatchSnapshot({ code: ONLY });
    const admitting = {
      ...three,
      hosts: three.hosts.map(host => ({ ...host, disks_lost: true as const })),
    };
    expect(refusal(world, BE, admitting)?.code).toBe(ONLY);
  });

  it('is refused while the other replicas of its tablets are unknown', () => {
    const world = withLateReplicas(brokenBe());
    expect(refusal(world, BE)).toMatchSnapshot({ code: ONLY });
  });

  it('needs at least one other replica of each tablet on a healthy BE', () => {
    const without = (world: World) => stopped(world, C, 'starrocks-be');
    expect(story(three, without(brokenBe()), BE)).toEqual([[`rejoin starrocks-be on ${B}`]]);
    expect(refusal(without(brokenBe({ 'shop.tags': [C] })), BE)?.code).toBe(ONLY);
  });

  const reportedAfter = (seconds: string) => ({
    last_start_time: '2026-12-01 08:00:00',
    last_tablet_report: `2026-12-01 08:${seconds}`,
  });

  it('trusts no replica on a BE that may just have started empty', () => {
    const world = brokenBe({ 'shop.tags': [C] });
    expect(refusal(withBackends(world, C, reportedAfter('00:02')), BE)).toMatchSnapshot({
      code: ONLY,
    });
    expect(story(three, withBackends(world, C, reportedAfter('01:02')), BE)).toHaveLength(1);
  });

  it('needs disk space for its tablets in addition to the old data', () => {
    const sized = withBackends(brokenBe(), B, { raw_columns: { DataUsedCapacity: '40.000 GB' } });
    const free = (gigabytes: number, world = sized) =>
      withDisk(world, { path: STORAGE, free_bytes: gigabytes * GB, total_bytes: 100 * GB });
    expect(refusal(free(44), BE)).toMatchSnapshot({ code: 'E_DISK_FULL' });
    expect(story(three, free(46), BE)).toHaveLength(1);
    const unreported = withBackends(brokenBe(), A, {
      raw_columns: { DataUsedCapacity: '40.000 GB' },
    });
    expect(refusal(free(44, unreported), BE)?.code).toBe('E_DISK_FULL');
  });

  it('does not move aside what a BE has written since a killed run started it', () => {
    const empty = withMachine(
      withContainer(brokenBe(), B, 'starrocks-be', { state: 'running' }),
      B,
      machine => ({
        ...machine,
        be: { 'starrocks-be': { storage: 'empty', cluster_id: null, joined_cluster_id: null } },
      }),
    );
    expect(next(empty, BE).kind).toBe('wait');
  });

  it('ends only when the leader has noticed the missing replicas, and has copied them', () => {
    expect(next(withBackends(healthy, B, reportedAfter('00:02')), BE)).toMatchObject({
      kind: 'wait',
    });
    expect(next(withUnhealthy(healthy, 7), BE)).toMatchObject({ kind: 'wait', tablets_left: 7 });
    expect(next(stopped(withUnhealthy(healthy, 7), C, 'starrocks-be'), BE)).toEqual({
      kind: 'done',
    });
  });

  it('fails the safety check if it would move aside data that no healthy BE has', () => {
    const steps = plannedSteps(three, brokenBe(), BE);
    const wrong = (world: World) =>
      invariantViolations(three, { world, downMachinesByAddress: {} }, steps);
    expect(wrong(brokenBe())).toEqual([]);
    const needed = [
      `rejoin starrocks-be on ${B}: data moves aside that no other BE is known to have`,
    ];
    expect(wrong(brokenBe({ 'shop.notes': [] }))).toEqual(needed);
    expect(wrong(stopped(brokenBe({ 'shop.tags': [C] }), C, 'starrocks-be'))).toEqual(needed);
  });
});
