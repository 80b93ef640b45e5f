import { describe, expect, it } from 'vitest';
import { DeployError, type Problem } from '#deploy/base/error.ts';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { type Step, stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { jobSummary } from '#deploy/report/job-summary.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { failsWorkflowJob, hasChanges, runResultSentence } from '#deploy/report/run-result.ts';
import type { StepRecord } from '#deploy/run/converge-types.ts';
import { buildRunReport } from '#deploy/run/make-report.ts';
import { newRunState, type RunState } from '#deploy/run/run-state.ts';
import {
  cluster,
  deployed,
  everything,
  meets,
  tableWith,
  withMachine,
  withTables,
} from '../planner/plan/worlds.ts';
import { runOptions } from './run-options.ts';

const changed = { be_conf: 'other' };
const desired = cluster([changed, changed, changed, { maintenance: true }, {}, {}]);
const world = meets(desired, deployed(cluster([{}, {}, {}, {}, {}, {}])));
const plan = makePlan(desired, world, everything);
const [prepare, ...restarts] = plan.waves.map(wave => wave.steps);

const record = (step: Step, outcome: StepRecord['outcome']): StepRecord => ({
  title: stepTitle(step),
  step,
  outcome,
  startedAtMs: 0,
  endedAtMs: 1000,
});
const remembered: Step = {
  action: 'remember',
  host: '10.0.0.5',
  service: null,
  reason: 'an FE is new',
  operations: [],
  gates: [],
  outage: null,
};

const problem = (host: string | null): Problem => ({
  code: 'E_BE_NOT_READY',
  host,
  step: 'restart starrocks-be',
  message: 'It was not back within 300 s.\nIts log says more.',
  hint: 'Look at its log.',
});
const unreached = new DeployError({
  code: 'E_UNREACHABLE',
  host: '10.0.0.6',
  hint: 'Is it up?',
  message: '10.0.0.6 cannot be reached over SSH: EHOSTUNREACH.',
});

function reported(
  state: Partial<RunState>,
  more: readonly (readonly [string, DeployError])[] = [],
): RunReport {
  return buildRunReport(
    runOptions(desired),
    { unreached: new Map(more) },
    { ...newRunState(), started: new Date(0), worldBefore: world, world, plan, ...state },
  );
}

/** The hosts of the summary, as a reader sees the table. */
function hosts(...given: Parameters<typeof reported>): string[] {
  return [...jobSummary(reported(...given)).matchAll(/^\| (10\.0\.0\.\S+) \| \S+ (.*) \|$/gm)].map(
    ([, host, said]) =>
      `${host?.replaceAll('&#8288;', '')} ${said}`
        .replace(/&#(\d+);/g, (_, code) => String.fromCharCode(code))
        .replace(/<!-- -->/g, ''),
  );
}

describe('the report of a plan that restarts BEs', () => {
  const replicated = (replicas: number): World =>
    withTables(world, tableWith('shop.notes', replicas));

  it('names the tables that have one replica', () => {
    expect(reported({ worldBefore: replicated(3) }).dangers).toEqual([]);
    expect(reported({ worldBefore: replicated(1) }).dangers).toMatchSnapshot();
    expect(
      reported({
        worldBefore: replicated(1),
        plan: makePlan(desired, deployed(desired), everything),
      }).dangers,
    ).toEqual([]);
  });
});

describe('the host table of the job summary', () => {
  const [first, second] = restarts.flat();
  if (prepare === undefined || first === undefined || second === undefined)
    throw new Error('nothing to do');

  it('gives the outcome of each host and its reason when a deploy fails midway', () => {
    const records = [
      ...prepare.map(step => record(step, 'done')),
      record(first, 'done'),
      record(second, 'failed'),
      record(remembered, 'done'),
    ];
    const problems = [problem(second.host)];
    expect(hosts({ records, problems }, [['10.0.0.6', unreached]])).toEqual([
      '10.0.0.1 applied | starrocks-be | ',
      '10.0.0.2 failed | starrocks-be | It was not back within 300 s',
      '10.0.0.3 not reached | starrocks-be | because of 10.0.0.2: It was not back within 300 s',
      '10.0.0.4 in maintenance |  | it is in maintenance',
      '10.0.0.5 unchanged |  | ',
      '10.0.0.6 failed |  | 10.0.0.6 cannot be reached over SSH: EHOSTUNREACH',
    ]);
  });

  it('gives the cluster-wide error as the reason for hosts that the run never got to', () => {
    expect(hosts({ problems: [problem(null)] })[0]).toBe(
      '10.0.0.1–3 not reached | starrocks-be | because of the cluster: It was not back within 300 s',
    );
  });

  it('shows the services of each host before any step has run', () => {
    expect(hosts({})).toEqual([
      '10.0.0.1–3 to be changed | starrocks-be | ',
      '10.0.0.4 in maintenance |  | it is in maintenance',
      '10.0.0.5–6 unchanged |  | ',
    ]);
  });
});

it('the report of a successful run omits the steps that were not begun, and that of a failed run lists them', () => {
  const records = [...(prepare ?? []), ...restarts.flat().slice(0, 1)].map(step =>
    record(step, 'done'),
  );
  const open = (state: Partial<RunState>) =>
    reported({ records, ...state }).steps.filter(step => step.outcome === 'not-begun').length;
  expect(open({})).toBe(0);
  expect(open({ problems: [problem(null)] })).toBe(restarts.flat().length - 1);
});

describe('a run that must skip one machine', () => {
  const full = (at: World) =>
    withMachine(at, '10.0.0.2', machine => ({ ...machine, memory_bytes: 2 ** 30 }));
  const moved = (at: World) =>
    withMachine(at, '10.0.0.2', machine => ({
      ...machine,
      occupied_new_folders: ['/opt/starrocks-ha/data/be-0/storage'],
      containers: machine.containers.map(one =>
        one.service === 'starrocks-be'
          ? { ...one, mount_sources_by_target: { '/opt/starrocks/be/storage': '/old' } }
          : one,
      ),
    }));
  const ended = (met: World, does: 'nothing' | 'its steps') => {
    const now = makePlan(desired, met, everything);
    const steps = now.waves.flatMap(wave => wave.steps);
    const records = does === 'nothing' ? [] : steps.map(step => record(step, 'done'));
    const report = reported({
      worldBefore: met,
      world: met,
      plan: now,
      postponed: now.postponed,
      records,
    });
    const codes = [report.problems, report.waiting ?? []].map(all => all.map(({ code }) => code));
    return { report, told: [report.outcome, exitCodeOfReport(report), ...codes] };
  };

  it('changes the other machines and then fails, if the skipped machine has too little memory', () => {
    const { report, told } = ended(full(world), 'its steps');
    expect(told).toEqual(['failed', 1, ['E_MEMORY'], []]);
    expect(report.steps.map(({ host }) => host)).toEqual(
      expect.arrayContaining(['10.0.0.1', '10.0.0.3']),
    );
    expect(report.hosts.map(({ outcome }) => outcome).slice(0, 3)).toEqual([
      'applied',
      'failed',
      'applied',
    ]);
    expect(jobSummary(report).match(/E_MEMORY/g)).toHaveLength(1);
  });

  it('is refused if there was nothing else to do', () => {
    const { report, told } = ended(full(deployed(desired)), 'nothing');
    expect(told).toEqual(['refused', 1, ['E_MEMORY'], []]);
    expect([hasChanges(report), failsWorkflowJob({ ...report, mode: 'plan' })]).toEqual([
      false,
      true,
    ]);
  });

  it('shows in its plan what it would change, and that it would then fail', () => {
    const { report, told } = ended(full(world), 'nothing');
    expect(told).toEqual(['refused', 1, ['E_MEMORY'], []]);
    // The job of a deploy begins only after a plan that has changes.
    expect([
      hasChanges(report),
      failsWorkflowJob({ ...report, mode: 'plan' }),
      failsWorkflowJob(report),
    ]).toEqual([true, false, true]);
    const title =
      'analytics: restarts 2 BEs (starrocks-be.env differs), and then fails on 10.0.0.2';
    expect(runResultSentence(report)).toContain(`${title}: FE heap`);
    expect(jobSummary(report)).toContain(`## ❌ ${title}\n`);
  });

  it('ends with exit code 2 and no error if a person has to decide about that machine', () => {
    expect(ended(moved(world), 'its steps').told).toEqual(['differs', 2, [], ['E_DATA_MOVED']]);
  });
});

describe('the report of a run', () => {
  const chosen = (hosts: readonly string[] | null): readonly string[] | undefined => {
    const request = { ...everything, hosts: hosts === null ? null : new Set(hosts) };
    const state = { ...newRunState(), worldBefore: world, world, plan };
    return buildRunReport(runOptions(desired, { request }), { unreached: new Map() }, state)
      .elsewhere;
  };

  it('names the hosts that still differ only if the run was limited to other hosts', () => {
    expect(chosen(['10.0.0.5'])).toEqual(
      expect.arrayContaining(['10.0.0.1', '10.0.0.2', '10.0.0.3']),
    );
    expect(chosen(null)).toEqual([]);
  });
});

it.each([
  ['deploy', false, null, true],
  ['deploy', false, 'STARROCKS_PASSWORD', false],
  ['deploy', true, null, false],
  ['status', false, null, false],
] as const)(
  '%s (dry run: %s) with the password in %s says that root has none: %s',
  (mode, dryRun, password_env, says) => {
    const options = { ...runOptions({ ...desired, password_env }), mode, dryRun };
    const { advice } = buildRunReport(
      options,
      { unreached: new Map() },
      { ...newRunState(), world },
    );
    expect(advice.some(line => line.startsWith('root has no password'))).toBe(says);
  },
);

it('advice on what to do before an upgrade is in its plan, and not in its result', () => {
  const newer = cluster([{}, {}, {}], { version: '4.2.0' });
  const worldBefore = meets(newer, deployed(cluster([{}, {}, {}], { version: '4.1.8' })));
  const state = { ...newRunState(), worldBefore, plan: makePlan(newer, worldBefore, everything) };
  const [before, after] = [[], [record(remembered, 'done')]].map(
    records =>
      buildRunReport(runOptions(newer), { unreached: new Map() }, { ...state, records }).dangers[0],
  );
  expect(after).toMatch(/4\.1\.9 and later can read the metadata\.$/);
  expect(before).toContain(`${after} `);
});
