import { expect, it, vi } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import * as windowSteps from '#deploy/run/windows/settle-window.ts';
import { ModelledCluster } from '../../report/modelled-cluster.ts';

const YAML = `cluster: shop
starrocks: { version: 4.1.8 }
master_host: 10.0.0.1
hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
`;

/** Returns a cluster whose BEs must restart, and whose backup runs for this long from the first look at it. */
function besideBackup(minutes: number, more = '') {
  const cluster = new ModelledCluster(
    `${YAML}${more}`,
    `${YAML}${more}defaults: { be_env: { ZONE: b } }\n`,
  );
  const seen = { endsAtMs: 0, wasLockedDuringBackup: false };

  cluster.runningJobs = () => {
    seen.endsAtMs ||= Date.now() + minutes * 60_000;
    if (Date.now() >= seen.endsAtMs) return { counts: new Map(), loads: [] };

    seen.wasLockedDuringBackup ||=
      vi.mocked(ClusterMachines.prototype.holdCluster).mock.calls.length > 0;
    return { counts: new Map([['backup', 1]]), loads: [] };
  };
  return { cluster, seen };
}

const restartsOf = ({ steps }: RunReport) =>
  steps.filter(({ title, outcome }) => title.startsWith('restart ') && outcome === 'done');

const codesOf = ({ problems }: RunReport) => problems.map(({ code }) => code);

it('a deploy restarts no BE under a backup that outlasts `timeouts.jobs`', async () => {
  const { report } = await besideBackup(20).cluster.run('deploy');
  expect([codesOf(report), restartsOf(report)]).toEqual([['E_JOBS_RUNNING'], []]);
});

it('a deploy restarts the BEs under that backup with `interrupt_jobs: true`, and says so', async () => {
  const { report } = await besideBackup(20, 'interrupt_jobs: true\n').cluster.run('deploy');
  expect([codesOf(report), restartsOf(report).length]).toEqual([[], 3]);
  expect(report.dangers.join()).toContain('while these still ran: 1 backup');
});

it('a scheduled run outwaits a backup of an hour without the locks, and then restarts the BEs', async () => {
  const { cluster, seen } = besideBackup(60);
  vi.spyOn(windowSteps, 'checkScheduleIsNotHeld').mockResolvedValue(null);

  const { report } = await cluster.run('deploy', { isScheduled: true });

  expect([codesOf(report), restartsOf(report).length, seen.wasLockedDuringBackup]).toEqual([
    [],
    3,
    false,
  ]);
  expect(Date.parse(restartsOf(report)[0]?.started ?? '')).toBeGreaterThanOrEqual(seen.endsAtMs);
});

it('a scheduled run gives up before its job is killed, and has then begun nothing', async () => {
  const { cluster, seen } = besideBackup(600);

  const { report } = await cluster.run('deploy', { isScheduled: true });

  expect([codesOf(report), seen.wasLockedDuringBackup]).toEqual([['E_JOBS_RUNNING'], false]);
  expect(report.steps.filter(({ outcome }) => outcome === 'done')).toEqual([]);
  expect(Math.round((Date.parse(report.ended) - Date.parse(report.started)) / 60_000)).toBe(120);
});
