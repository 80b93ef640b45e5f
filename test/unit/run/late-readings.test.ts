/** A query to the BEs fails, although the rows, the BEs' ports and the blacklists had shown nothing wrong. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { DeployError } from '#deploy/base/error.ts';
import type { Verb } from '#deploy/base/verbs.ts';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { MachineConnections } from '#deploy/remote/machine/session/connections.ts';
import { ClusterAccess } from '#deploy/remote/starrocks/live/cluster-access.ts';
import { LiveSettings } from '#deploy/remote/starrocks/live/settings.ts';
import { runResultSentence } from '#deploy/report/run-result.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { executeRun } from '#deploy/run/run.ts';
import { cluster, deployed, rowsOf, withBlacklists } from '../planner/plan/worlds.ts';
import { runOptions } from './run-options.ts';

afterEach(() => vi.restoreAllMocks());

const three = cluster([{}, {}, {}]);
const running = withBlacklists(three, deployed(three));

/** @param later what a second observation finds */
async function run(mode: Verb, later: World): Promise<{ exitCode: number; result: string }> {
  const failure = new DeployError({ code: 'E_SSH_TIMEOUT', message: 'No answer.', hint: '' });
  const route = { address: '10.0.0.1', clock_skew_ms: 0, forward: () => Promise.reject(failure) };
  vi.spyOn(ClusterMachines.prototype, 'connect').mockResolvedValue(running);
  vi.spyOn(ClusterMachines.prototype, 'observe').mockResolvedValue(later);
  vi.spyOn(MachineConnections.prototype, 'exec').mockRejectedValue(failure);
  vi.spyOn(ClusterAccess.prototype, 'routeForBackendQuery').mockReturnValue(knownValue(route));

  const noBackups = async () => ({ advice: [], findings: [] });
  const report = await executeRun(runOptions(three, { mode }), noBackups);
  return { exitCode: exitCodeOfReport(report), result: runResultSentence(report) };
}

describe.each(['status', 'drift', 'diagnose', 'plan', 'deploy'] as const)('`%s`', mode => {
  it('neither ends with 0 nor says "as declared" while no BE can be read', async () => {
    const { exitCode, result } = await run(mode, running);
    expect([exitCode, result]).toEqual([
      // Only a failure turns the job of a deploy red.
      mode === 'deploy' ? 1 : 2,
      expect.stringContaining('No BE could be read'),
    ]);
    expect(result).not.toMatch(/as declared|is healthy|No reason/);
  });
});

it('`status` names a BE that its own query has put on a blacklist', async () => {
  const entry = { backend_id: rowsOf(running).backends[2]?.id ?? '', automatic: true };
  const blacklists_by_fe = { ...running.blacklists_by_fe, '10.0.0.1': knownValue([entry]) };

  expect(await run('status', { ...running, blacklists_by_fe })).toEqual({
    exitCode: 2,
    result: expect.stringContaining('the BE on 10.0.0.3 is blacklisted'),
  });
});

it('a query that works at its second attempt is no trouble', async () => {
  const { runningSettings } = LiveSettings.prototype;
  vi.spyOn(LiveSettings.prototype, 'runningSettings')
    .mockResolvedValue({})
    .mockImplementationOnce(runningSettings);

  expect(await run('deploy', running)).toEqual({
    exitCode: 0,
    result: expect.stringContaining('is as declared'),
  });
});
