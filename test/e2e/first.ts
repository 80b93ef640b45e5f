import { expect } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { type Cluster, column, type Machine } from './cluster.ts';
import { copyCommand } from './copy-command.ts';

/** Checks that every FE and this many BEs are registered and alive in one cluster. */
export function expectWhole(
  { problems, findings, frontends, backends }: RunReport,
  machines: number,
  bes = machines,
): void {
  expect([problems, findings.filter(finding => finding.severity === 'error')]).toEqual([[], []]);
  const alive = (count: number) => Array.from({ length: count }, () => 'true');
  expect([column(frontends, 'Join'), column(frontends, 'Alive')]).toEqual([
    alive(machines),
    alive(machines),
  ]);
  expect(column(backends, 'Alive')).toEqual(alive(bes));
  expect(new Set(column(frontends, 'ClusterId')).size).toBe(1);
}

/** Copies a host's folder there, as a person would. */
export async function copyByHand({ project }: Cluster, host: Machine): Promise<void> {
  const { code, stderr } = await host.run(copyCommand(project, host));
  expect(code, stderr).toBe(0);
}

/** Starts a host without the tool. */
export async function startByHand(cluster: Cluster, host: Machine): Promise<void> {
  await copyByHand(cluster, host);
  const { code, stderr } = await host.run(`cd ${host.deployDir} && docker compose up -d`);
  expect(code, stderr).toBe(0);
}
