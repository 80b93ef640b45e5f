import { describe, expect, it } from 'vitest';
import { VERB_DESCRIPTIONS, type Verb } from '#deploy/base/verbs.ts';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import { planProblem } from '#deploy/planner/world/refusal.ts';
import { type Step, stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { worsenedByAssessment } from '#deploy/report/outcome-by-assessment.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { commandResultSentence, failsWorkflowJob } from '#deploy/report/run-result.ts';
import { buildRunReport } from '#deploy/run/make-report.ts';
import { newRunState, type RunState } from '#deploy/run/run-state.ts';
import { cluster, deployed, everything, stopped } from '../planner/plan/worlds.ts';
import { runOptions } from '../run/run-options.ts';

const desired = cluster([{}, {}, {}]);
const healthy = deployed(desired);
const withoutBackends = (...hosts: string[]): World =>
  hosts.reduce((world, host) => stopped(world, host, 'starrocks-be'), healthy);
const degraded = withoutBackends('10.0.0.1');
const outage = withoutBackends('10.0.0.1', '10.0.0.2', '10.0.0.3');

const step: Step = {
  action: 'start',
  host: '10.0.0.1',
  service: 'starrocks-fe',
  reason: 'it was down',
  operations: [],
  gates: [],
  outage: null,
};
const DID_A_STEP = {
  records: [{ title: stepTitle(step), step, outcome: 'done', startedAtMs: 0, endedAtMs: 1000 }],
} satisfies Partial<RunState>;
const WAITS_FOR_WINDOW = {
  postponed: [
    {
      ...planProblem('E_WINDOW', null, 'It waits.', { hint: 'Wait.', ways_out: [] }),
      blocks: 'stop',
    },
  ],
} satisfies Partial<RunState>;

function reportOf(
  mode: Verb,
  world: World,
  state: Partial<RunState> = {},
  more: Partial<RunRequest> = {},
): RunReport {
  const request = { ...everything, intent: VERB_DESCRIPTIONS[mode].intent, ...more };
  const fullState = { ...newRunState(), worldBefore: world, world, ...state };
  return buildRunReport(
    runOptions(desired, { mode, request }),
    { unreached: new Map() },
    fullState,
  );
}

describe('while clients cannot read or write', () => {
  it.each([
    'deploy',
    'restart',
    'reboot',
    'start',
    'register',
    'drop',
    'rejoin',
    'recover',
    'adopt',
  ] as const)('%s fails in the terminal and on GitHub, with steps or without', mode => {
    for (const state of [{}, DID_A_STEP]) {
      const report = reportOf(mode, outage, state);
      expect([report.outcome, exitCodeOfReport(report), failsWorkflowJob(report)]).toEqual([
        'failed',
        1,
        true,
      ]);
      expect(exitCodeOfReport(reportOf(mode, degraded, state))).toBe(0);
    }
  });

  it.each([
    ['plan', 1],
    ['status', 1],
    ['verify', 1],
    ['drift', 2],
    ['diagnose', 1],
  ] as const)('%s exits with %d', (mode, code) => {
    expect(exitCodeOfReport(reportOf(mode, outage))).toBe(code);
  });

  it('a change that waits for its window makes neither a deploy nor a drift check green', () => {
    expect(failsWorkflowJob(reportOf('deploy', outage, WAITS_FOR_WINDOW))).toBe(true);
    expect(exitCodeOfReport(reportOf('drift', outage, WAITS_FOR_WINDOW))).toBe(2);
    expect(exitCodeOfReport(reportOf('drift', healthy, WAITS_FOR_WINDOW))).toBe(0);
  });

  it.each([
    ['backup', { headline: 'the backup of tonight is whole' }, 'the backup of tonight is whole'],
    [
      'password',
      { todo: 'Now put it into STARROCKS_PASSWORD.' },
      'Now put it into STARROCKS_PASSWORD.',
    ],
  ] as const)('%s fails, and still says what it has done', (mode, own, words) => {
    const { assessment, ...others } = reportOf('deploy', outage, DID_A_STEP);
    const outcome = worsenedByAssessment({ mode, outcome: 'changed', assessment });
    const report = { ...others, ...own, mode, outcome, ...(assessment && { assessment }) };
    expect([exitCodeOfReport(report), failsWorkflowJob(report)]).toEqual([1, true]);
    expect(commandResultSentence(report)).toContain(words);
  });

  it('a stop succeeds only if the person has asked for that outage', () => {
    const someNodes = { hosts: new Set(['10.0.0.1']) };

    expect(reportOf('stop', outage, DID_A_STEP).outcome).toBe('changed');
    expect(
      reportOf('stop', outage, { ...DID_A_STEP, worldBefore: healthy }, someNodes).outcome,
    ).toBe('changed');
    expect(reportOf('stop', outage, DID_A_STEP, someNodes).outcome).toBe('failed');
  });

  it('the result says that the steps are done, and what comes next', () => {
    expect(commandResultSentence(reportOf('recover', outage, DID_A_STEP))).toMatch(
      /recover has done its steps, but the outage goes on\. One FE leads alone\./,
    );
    expect(commandResultSentence(reportOf('deploy', outage))).toMatch(
      /deploy has no step now that ends the outage\.$/,
    );
  });
});
