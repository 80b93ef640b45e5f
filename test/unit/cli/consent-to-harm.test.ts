import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import * as ask from '#deploy/cli/ask.ts';
import * as askPassword from '#deploy/cli/ask-password.ts';
import * as missingGit from '#deploy/cli/missing-git.ts';
import { confirmAndRun, runWithProgress } from '#deploy/cli/run-in-terminal.ts';
import * as sharedSecrets from '#deploy/cli/shared-secrets.ts';
import * as userKeys from '#deploy/cli/user-keys.ts';
import * as dispatch from '#deploy/features/dispatch.ts';
import { adviceToAllowOutage, withAdviceToInterruptJobs } from '#deploy/planner/world/consent.ts';
import { jobsRunningProblem } from '#deploy/planner/world/loads/jobs-running.ts';
import { planProblem } from '#deploy/planner/world/refusal.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { cluster, everything } from '../planner/plan/worlds.ts';
import { ModelledCluster } from '../report/modelled-cluster.ts';

const YAML = `cluster: shop
starrocks: { version: 4.1.8 }
master_host: 10.0.0.1
hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
`;
const OPTIONS = { generated: 'none', cluster: 'none', knownHosts: 'none', reason: 'a test' };

const { report: plan } = await new ModelledCluster(YAML).run('restart', { dryRun: true });
const run = { desired: cluster([{}]), request: everything };
const outage = planProblem('E_OUTAGE', null, 'An outage.', adviceToAllowOutage(run));
const jobs = withAdviceToInterruptJobs(run, jobsRunningProblem('1 backup', 900));

beforeEach(() => {
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  vi.spyOn(ask, 'canPromptUser').mockReturnValue(true);
  vi.spyOn(askPassword, 'askStarRocksPassword').mockResolvedValue(null);
  vi.spyOn(missingGit, 'warnIfGitIsMissing').mockResolvedValue();
  vi.spyOn(sharedSecrets, 'nameSharedSecrets').mockReturnValue();
  vi.spyOn(sharedSecrets, 'confirmSharedPassword').mockResolvedValue(true);
  vi.spyOn(userKeys, 'loadUserSshKeys').mockResolvedValue({} as never);
});

afterEach(() => void vi.restoreAllMocks());

/** Restarts a cluster that needs both consents. Returns the consents of each run that was no dry run. */
async function restartWith(answers: boolean[], more = {}): Promise<string[]> {
  const runs: string[] = [];
  vi.spyOn(ask, 'askYesNo').mockImplementation(async () => {
    const answer = answers.shift();
    if (answer === undefined) throw new Error('one question too many');
    return answer;
  });
  vi.spyOn(dispatch, 'dispatchClusterCommand').mockImplementation(
    async ({ dryRun, consents = [] }): Promise<RunReport> => {
      if (!dryRun) runs.push(consents.join());
      if (!consents.includes('allow-outage'))
        return { ...plan, outcome: 'refused', waves: [], problems: [outage] };
      const isHeldUp = !dryRun && !consents.includes('interrupt-jobs');
      return isHeldUp ? { ...plan, outcome: 'failed', problems: [jobs] } : plan;
    },
  );

  await confirmAndRun('restart', { ...OPTIONS, ...more });
  expect(answers).toEqual([]);
  return runs;
}

it('a terminal asks about the outage and about the jobs, and confirms the plan after each', async () => {
  expect(await restartWith([true, true, true, true])).toEqual([
    'allow-outage',
    'allow-outage,interrupt-jobs',
  ]);
});

it('a no ends the command', async () => {
  expect(await restartWith([false])).toEqual([]);
  expect(await restartWith([true, true, false])).toEqual(['allow-outage']);
});

it('`--yes` is no consent to either', async () => {
  expect(await restartWith([], { yes: true })).toEqual(['']);
  expect(await restartWith([], { yes: true, allowOutage: true })).toEqual(['allow-outage']);
});

it('a closed terminal cancels the run, and its second SIGHUP does not kill it', async () => {
  const listenersBefore = process.listeners('SIGHUP');
  const ownListeners = () =>
    process.rawListeners('SIGHUP').filter(listener => !listenersBefore.includes(listener as never));
  vi.spyOn(dispatch, 'dispatchClusterCommand').mockImplementation(async (_, { signal }) => {
    for (const listener of ownListeners()) listener('SIGHUP');
    expect([signal.aborted, ownListeners().length]).toEqual([true, 1]);
    return plan;
  });

  await runWithProgress('restart', OPTIONS);

  expect(ownListeners()).toEqual([]);
});
