import { describe, expect, it, vi } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '#deploy/base/error.ts';
import { VERB_DESCRIPTIONS, type Verb } from '#deploy/base/verbs.ts';
import { withClosedWindow } from '#deploy/planner/due/waiting-work.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { parseRecentExits } from '#deploy/remote/machine/nodes/exits.ts';
import * as metrics from '#deploy/remote/starrocks/nodes/read-metrics.ts';
import { canaryRatingLines } from '#deploy/report/canary-text.ts';
import { jobSummary } from '#deploy/report/job-summary.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { keepWorseRating } from '#deploy/run/canary/keep-worse-rating.ts';
import { readCanaryComparison } from '#deploy/run/canary/read-canary.ts';
import type { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { reportOf } from '../../../report/days.ts';
import {
  cluster,
  deployed,
  everything,
  machineOf,
  meets,
  stopped,
  withContainer,
  withMachine,
} from '../../plan/worlds.ts';

const [OTHER, CANARY] = ['10.0.0.1', '10.0.0.3'];
const BE = 'starrocks-be';
const [HOUR, DAY] = [60, 24 * 60];
const GIB = 2 ** 30;
const BUCKET = { location: 's3://analytics/starrocks', properties: {}, secrets: {} };

const declared = (policy: Partial<ClusterJson>) =>
  cluster([{}, {}, {}], { version: '4.1.7', ...policy });
const plain = declared({});
const withCanary = declared({ canary: { version: '4.1.8', hosts: [CANARY] } });
const promoted = declared({ version: '4.1.8' });

const ago = (minutes: number): string => new Date(Date.now() - minutes * 60_000).toISOString();

/** All times are minutes before now. */
interface Past {
  readonly restarts?: number;
  readonly started: number;
  readonly created?: number;
  readonly booted?: number;
}

/** Gives a BE this past, as an observation reads it from Docker and the kernel. */
function withPast(world: World, address: string, past: Past): World {
  const { restarts = 0, started, created = started, booted = 100 * DAY } = past;
  const changed = withContainer(world, address, BE, { restarts, started_at: ago(started) });
  const { containers } = machineOf(changed, address);
  const exits = parseRecentExits(
    containers.map(container => ({ container, createdAt: ago(created) })),
    { bootFiles: `${booted * 60} 9\n1 (init) S${' 0'.repeat(20)}`, kills: '', nowMs: Date.now() },
  );
  return withMachine(changed, address, machine => ({ ...machine, ...exits }));
}

const resting = withCanary.hosts.reduce(
  (world, { address }) =>
    withPast(world, address, { started: address === CANARY ? 3 * HOUR : 41 * DAY }),
  simulateRun(withCanary, meets(withCanary, deployed(plain)), everything).worldAfter,
);
const crashing = withPast(resting, CANARY, { restarts: 2, started: 30, created: 3 * HOUR });

/** In the form of a real BE's `/metrics`. */
const METRICS = `starrocks_be_engine_requests_total{status="failed",type="publish"} 1
starrocks_be_engine_requests_total{status="total",type="publish"} 3000
starrocks_be_engine_requests_total{status="failed",type="base_compaction"} 0
starrocks_be_engine_requests_total{status="total",type="base_compaction"} 10
starrocks_be_engine_requests_total{status="failed",type="update_compaction"} 1
starrocks_be_engine_requests_total{status="total",type="update_compaction"} 240
starrocks_be_engine_requests_total{status="failed",type="report_disk"} 77
starrocks_be_txn_request{type="begin"} 400
starrocks_be_txn_request{type="commit"} 397
starrocks_be_txn_request{type="rollback"} 3
starrocks_be_resource_group_total_queries{name="default_wg"} 11000
starrocks_be_resource_group_total_queries{name="etl"} 1000
starrocks_be_max_tablet_rowset_num 12
starrocks_be_process_mem_bytes ${48 * GIB}
starrocks_be_query_mem_bytes ${20 * GIB}
starrocks_be_storage_page_cache_mem_bytes ${12 * GIB}
`;

interface Answers {
  readonly mode?: Verb;
  /** Of the canary. */
  readonly metrics?: string | Error;
  readonly log?: string;
}

/** Returns the world as a run has it after asking the nodes. */
async function asked(desired: ClusterJson, before: World, answers: Answers = {}): Promise<World> {
  const { mode = 'deploy', metrics: text = METRICS, log = 'failed-queries 2' } = answers;
  const world = meets(desired, before);
  const read = vi.spyOn(metrics, 'readNodeMetrics').mockImplementation(async (route, names) => {
    const answer = route.address === CANARY ? text : METRICS;
    if (answer instanceof Error) throw answer;
    return metrics.parseMetricSamples(answer, names);
  });
  const connections = {
    findRoute: (address: string) => ({ address }),
    exec: async ({ address }: { address: string }) => ({
      stdout: address === CANARY ? log : 'failed-queries 2',
    }),
  };

  const comparison = await readCanaryComparison(
    {
      desired: { cluster: desired, filesByHost: new Map() },
      mode,
      request: { ...everything, intent: VERB_DESCRIPTIONS[mode].intent },
    },
    { connections } as unknown as ClusterMachines,
    world,
  ).finally(() => read.mockRestore());
  return { ...world, ...comparison };
}

const statusOf = async (world: World, desired = withCanary) => ({
  ...reportOf('status', desired, await asked(desired, world, { mode: 'status' })),
  advice: [],
});

const refusalsOf = (desired: ClusterJson, world: World, request = everything): string[] =>
  makePlan(desired, world, request).problems.map(({ code }) => code);

describe('status', () => {
  it('shows the verdict with the figures of the nodes', async () => {
    const report = await statusOf(resting);
    expect(report).toMatchObject({ outcome: 'converged', canary: { verdict: 'no-difference' } });
    expect(report.canary?.nodes[0]?.process).toMatchObject({
      value: {
        queries: { failed: 2, total: 12_000 },
        loads: { failed: 4, total: 3400 },
        compactions: { failed: 1, total: 250 },
        tablet_versions: 12,
        memory_percent: 25,
      },
    });
    expect(renderRunSummaryScreen(report, 'never')).toMatchSnapshot();
    expect(jobSummary(report)).toMatch(/^\| canary \| 3.h \| 0 \| 2\/12K \|/m);
  });

  it.each([
    ['has the metrics of local tablets', METRICS.replace('rowset_num 12', 'rowset_num 900')],
    ['lacks them', METRICS.replaceAll(/^.*(engine_requests|rowset_num).*\n/gm, '')],
  ])('on object storage, says what it has not compared, if a node %s', async (_, metrics) => {
    const desired = { ...withCanary, shared_data: BUCKET };
    const world = await asked(desired, resting, { mode: 'status', metrics });
    const report = { ...reportOf('status', desired, world), advice: [] };

    expect(report.canary?.verdict).toBe('no-difference');
    expect(canaryRatingLines(report).join(' ')).toMatch(
      /Not compared on nodes without local tablets: compactions, versions.* canary .* 2\/12K +3\/400 +- +- +25 %/,
    );
  });

  it.each([
    ['the chores of three FEs', 14, 'too-little-work'],
    ['more than these', 24, 'no-difference'],
  ])('judges a canary that has done %s for three hours', async (_, perMinute, verdict) => {
    const half = (perMinute * 3 * HOUR) / 2;
    const metrics = `starrocks_be_engine_requests_total{status="total",type="publish"} ${half}
starrocks_be_resource_group_total_queries{name="default_wg"} ${half}
starrocks_be_txn_request{type="commit"} 0
starrocks_be_max_tablet_rowset_num 12
starrocks_be_process_mem_bytes ${GIB}
`;
    const world = await asked(withCanary, resting, { mode: 'status', metrics });
    expect(world.canary_comparison?.verdict).toBe(verdict);
  });

  it('fails for a worse canary, until a person accepts that release', async () => {
    const report = await statusOf(crashing);
    expect(report).toMatchObject({ outcome: 'failed', findings: [{ kind: 'canary' }] });
    expect(renderRunSummaryScreen(report, 'never')).toMatchSnapshot();

    const accepting = (entry: string) => ({ ...withCanary, accept_warnings: [entry] });
    expect((await statusOf(crashing, accepting('canary/4.1.6'))).outcome).toBe('failed');
    expect(await statusOf(crashing, accepting('canary/4.1.8'))).toMatchObject({
      outcome: 'converged',
      canary: { verdict: 'worse', accepted: true },
    });
  });

  it('still fails for it while its promotion waits for a restart window', async () => {
    const { findings } = await statusOf(crashing, { ...promoted, restart_window: 'freeze' });
    expect(findings.map(({ kind }) => kind)).toContain('canary');
  });

  it.each<[string, Past, Past | null, number[]]>([
    ['a planned restart', { started: 5, created: 3 * HOUR }, null, [0, 0]],
    ['exits after a boot', { restarts: 4, started: 55, created: DAY, booted: HOUR }, null, [0, 0]],
    ['crashes of last week', { restarts: 4, started: 7 * DAY, created: 9 * DAY }, null, [4, 0]],
    [
      "another BE's crashes before the canary",
      { restarts: 4, started: 5, created: DAY },
      { restarts: 9, started: 2 * DAY, created: 41 * DAY },
      [4, 0],
    ],
    [
      "another BE's crashes beside the canary",
      { restarts: 4, started: 5, created: DAY },
      { restarts: 9, started: HOUR, created: 41 * DAY },
      [4, 9],
    ],
  ])('counts the crashes after %s', async (_, own, other, crashes) => {
    const world = withPast(other === null ? resting : withPast(resting, OTHER, other), CANARY, own);
    const { canary } = await statusOf(world);
    expect([canary?.nodes[0]?.crashes, canary?.others[0]?.crashes]).toEqual(crashes);
  });
});

describe('the promotion', () => {
  it.each([
    ['shows no difference', METRICS],
    ['is idle', METRICS.replace(/ \d{3,5}$/gm, ' 9')],
  ])('goes on if the canary %s', async (_, text) => {
    const world = await asked(promoted, resting, { metrics: text });
    expect(world.canary_comparison).toBeDefined();
    expect(refusalsOf(promoted, world)).toEqual([]);
  });

  it('of a worse canary is refused, and its plan shows the figures', async () => {
    const report = reportOf('plan', promoted, await asked(promoted, crashing, { mode: 'plan' }));
    expect(report).toMatchObject({ steps: [], problems: [{ code: 'E_CANARY_HELD' }] });
    expect(renderRunSummaryScreen({ ...report, advice: [] }, 'never')).toMatchSnapshot();
  });

  it.each<[string, World, Answers]>([
    ['its metrics time out', resting, { metrics: new Error('no answer within 20 s') }],
    ['its metrics are empty', resting, { metrics: '' }],
    ['its log cannot be read', resting, { log: '' }],
    ['it is down', stopped(resting, CANARY, BE), {}],
  ])('is refused if %s', async (_, before, answers) => {
    const world = await asked(promoted, before, answers);
    expect(world.canary_comparison?.verdict).toBe('unknown');
    expect(refusalsOf(promoted, world)).toEqual(['E_CANARY_HELD']);
  });

  it('goes on after the `start` that its refusal advises for a stopped canary', async () => {
    const down = await asked(promoted, stopped(resting, CANARY, BE));
    expect(makePlan(promoted, down, everything).problems[0]?.ways_out?.[0]).toEqual([
      { run: 'start' },
      { run: 'again' },
    ]);

    const { worldAfter } = simulateRun(promoted, down, { ...everything, intent: 'start' });
    const started = withPast(worldAfter, CANARY, { started: 1 });
    expect(refusalsOf(promoted, await asked(promoted, started))).toEqual([]);
  });

  it.each([
    ['accepts the canary', { ...promoted, accept_warnings: ['canary/4.1.8'] }],
    ['sets the version back', withCanary],
    ['takes the canary back', plain],
    ['upgrades to a later release', declared({ version: '4.1.9' })],
  ])('holds no deploy once a person %s', async (_, desired) => {
    const plan = simulateRun(desired, await asked(desired, crashing), everything);
    expect([plan.problems, plan.isStuckWaiting]).toEqual([[], false]);
  });

  it('is held in the restart window, and blocks no repair before it', async () => {
    const desired = { ...promoted, restart_window: 'Sun 23:00-03:00 UTC' };
    const world = await asked(desired, crashing);
    expect(refusalsOf(desired, world)).toEqual(['E_CANARY_HELD']);
    expect(refusalsOf(desired, world, withClosedWindow(everything))).toEqual([]);
  });

  it('that has begun goes on, whatever the canary does', async () => {
    const { waves } = makePlan(promoted, meets(promoted, resting), everything);
    const [, second] = waves.filter(({ steps }) =>
      steps.some(({ action }) => action === 'upgrade'),
    );
    const { canary_comparison } = await asked(promoted, crashing);
    if (second === undefined || canary_comparison === undefined) throw new Error('no promotion');

    expect(refusalsOf(promoted, { ...second.worldBefore, canary_comparison })).toEqual([]);
  });
});

describe('a run that restarts the canary', () => {
  const restart: RunRequest = { ...everything, intent: 'restart' };

  /** Returns the world after the run, in which Docker has forgotten the crashes, and the run's warnings. */
  async function afterRun(
    before: World,
    { desired = withCanary, request = restart, unwritable = [] as string[] } = {},
  ): Promise<{ world: World; notes: string[] }> {
    const notes: string[] = [];
    const machines = {
      connections: { findRoute: () => undefined },
      lockedHosts: new Set(desired.hosts.map(({ address }) => address)),
      notes,
      run: async ({ host }: { host: string }) => {
        if (unwritable.includes(host))
          throw new DeployError({ code: 'E_DISK_FULL', message: 'Full.', hint: '' });
      },
    } as unknown as ClusterMachines;

    const start = meets(desired, before);
    const options = { desired: { cluster: desired, filesByHost: new Map() } };
    // Under the locks, a machine reports no crashes.
    const locked = withMachine(start, CANARY, machine => ({ ...machine, crashing_since: {} }));
    const kept = await keepWorseRating(
      options,
      machines,
      { before: start, world: locked },
      makePlan(desired, start, request),
    );
    const { worldAfter } = simulateRun(desired, kept, request);
    const calm = withMachine(worldAfter, CANARY, machine => ({ ...machine, crashing_since: {} }));
    return { world: withPast(calm, CANARY, { started: 1 }), notes };
  }

  it('leaves the promotion of a worse one to a person, and no longer fails status', async () => {
    const { world } = await afterRun(crashing, { unwritable: [OTHER] });
    const report = await statusOf(world);
    expect(report).toMatchObject({ outcome: 'converged', canary: { verdict: 'no-difference' } });
    expect(renderRunSummaryScreen(report, 'never')).toContain('was worse');

    const { problems } = makePlan(promoted, await asked(promoted, world), everything);
    expect(problems).toMatchObject([
      { code: 'E_CANARY_HELD', message: expect.stringContaining('has crashed 2 times') },
    ]);
    const accepted = { ...promoted, accept_warnings: ['canary/4.1.8'] };
    expect(refusalsOf(accepted, await asked(accepted, world))).toEqual([]);
  });

  it('keeps that verdict although it also gives the canary another machine', async () => {
    const desired = declared({ canary: { version: '4.1.8', hosts: ['10.0.0.2', CANARY] } });
    const wider = simulateRun(
      desired,
      meets(desired, (await afterRun(crashing)).world),
      everything,
    );
    expect(machineOf(wider.worldAfter, OTHER).fe.state.canary).toEqual({
      ...desired.canary,
      was_worse: [expect.stringContaining('crashed')],
    });
  });

  it.each([
    ['is taken back', plain],
    ['gets another release', declared({ canary: { version: '4.1.9', hosts: [CANARY] } })],
  ])('forgets that verdict when the canary %s', async (_, desired) => {
    const { world } = await afterRun(crashing);
    const { worldAfter } = simulateRun(desired, meets(desired, world), everything);
    expect(machineOf(worldAfter, OTHER).fe.state.canary).toEqual(desired.canary);
  });

  it('does not hold the promotion of one that was not worse', async () => {
    const { world } = await afterRun(resting);
    expect(refusalsOf(promoted, await asked(promoted, world))).toEqual([]);
  });

  it('goes on with a warning if no machine can save the verdict', async () => {
    const unwritable = withCanary.hosts.map(({ address }) => address);
    expect((await afterRun(crashing, { unwritable })).notes).toEqual([
      expect.stringContaining('will not hold its promotion'),
    ]);
  });
});

it.each<Verb>(['deploy', 'plan', 'restart'])(
  '%s does not ask about a canary that stays',
  async mode => {
    expect((await asked(withCanary, crashing, { mode })).canary_comparison).toBeUndefined();
  },
);
