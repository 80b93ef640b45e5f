import { afterEach, describe, expect, it, vi } from 'vitest';
import { runInputFromActionInputs } from '#deploy/action/inputs.ts';
import type { Verb } from '#deploy/base/verbs.ts';
import { offersConsent } from '#deploy/cli/consent-to-harm.ts';
import { findWaitingWork } from '#deploy/planner/due/waiting-work.ts';
import { approvalForPlan, desiredStateDigest } from '#deploy/planner/plan/approval.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { withAdviceToInterruptJobs, withConsents } from '#deploy/planner/world/consent.ts';
import { clusterJsonDigest } from '#deploy/planner/world/deployed-state.ts';
import { jobsRunningProblem } from '#deploy/planner/world/loads/jobs-running.ts';
import { formInputsOf } from '#deploy/report/repair-form.ts';
import { checkPlanIsApproved } from '#deploy/run/plan/planning.ts';
import { checkVerbInputs } from '#deploy/run/prepare-run.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  tableWith,
  withTables,
} from '../../planner/plan/worlds.ts';
import { runOptions } from '../run-options.ts';

const one = cluster([{}], { default_replication_num: 1 });
const restart = {
  hosts: new Set(['10.0.0.1']),
  service: 'starrocks-be',
  intent: 'restart',
} as const;

it('the first way out of an outage is the same command with a consent, and that passes', () => {
  const refused = makePlan(one, deployed(one), restart);
  expect(refused.problems[0]?.ways_out[0]).toEqual([
    { run: 'restart', host: '10.0.0.1', service: 'starrocks-be', options: { 'allow-outage': '' } },
  ]);
  expect([
    offersConsent(refused, 'allow-outage'),
    offersConsent(refused, 'interrupt-jobs'),
  ]).toEqual([true, false]);

  expect(makePlan(withConsents(one, ['allow-outage']), deployed(one), restart).problems).toEqual(
    [],
  );
  expect(
    makePlan(withConsents(one, ['interrupt-jobs']), deployed(one), restart).problems,
  ).not.toEqual([]);
});

it('the way out of running jobs keeps the consent that the run has already', () => {
  const run = { desired: withConsents(one, ['allow-outage']), request: restart };
  const problem = withAdviceToInterruptJobs(run, jobsRunningProblem('1 backup', 900));
  expect(problem.hint).toContain('--allow-outage --interrupt-jobs');
  expect(offersConsent({ problems: [problem] }, 'interrupt-jobs')).toBe(true);
});

it('a consent changes no digest that machines or approvals store', () => {
  const consenting = withConsents(one, ['allow-outage', 'interrupt-jobs']);
  for (const digestOf of [clusterJsonDigest, desiredStateDigest])
    expect(digestOf(consenting)).toBe(digestOf(one));
});

it('an approval covers only the consents of its plan', () => {
  const plan = makePlan(one, deployed(one), everything);
  const consenting = withConsents(one, ['interrupt-jobs']);
  const check = (planned: typeof one, run: typeof one) =>
    checkPlanIsApproved(runOptions(run, { approval: approvalForPlan(planned, plan) }), plan)?.code;

  expect([check(one, consenting), check(consenting, consenting), check(consenting, one)]).toEqual([
    'E_NOT_APPROVED',
    undefined,
    undefined,
  ]);
});

it('a consent approves no outage for the restart window', () => {
  const changed = { ...cluster([{ be_conf: 'x' }, {}, {}]), restart_window: 'Mon 02:00-05:00 UTC' };
  const world = withTables(becomes(changed, cluster([{}, {}, {}])), tableWith('shop.notes', 1));

  const work = findWaitingWork(withConsents(changed, ['allow-outage']), world);

  expect(work?.planForWindow.postponed).toMatchObject([{ code: 'E_OUTAGE' }]);
});

describe('the form on GitHub', () => {
  afterEach(() => void vi.unstubAllEnvs());

  function inputWith(verb: Verb, what: string) {
    vi.stubEnv('INPUT_SSH-KEY', 'key');
    vi.stubEnv('INPUT_WHAT', what);
    const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
    try {
      const input = runInputFromActionInputs(verb);
      checkVerbInputs(input);
      return input;
    } finally {
      write.mockRestore();
    }
  }

  it('takes the options of a printed command in its field `what`', () => {
    const words = ['deploy', '--allow-outage', '--interrupt-jobs', '--ignore-window'];
    expect(inputWith('deploy', formInputsOf(words, '')?.fields['what'] ?? '')).toMatchObject({
      what: '',
      consents: ['allow-outage', 'interrupt-jobs'],
      windowUse: 'ignore',
    });
  });

  it.each([
    ['restart', 'allow-outage, 10.0.0.1'],
    ['backup', 'interrupt-jobs'],
  ] as const)('refuses %s with %s', (verb, what) => {
    expect(() => inputWith(verb, what)).toThrow('does not take');
  });
});
