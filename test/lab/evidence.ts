/** In a run of `npm run test:real`, a story shows its progress, and leaves what explains its failure in a folder. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createLogMasker } from '#deploy/base/safe-text/mask-logs.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import type { ProgressCallback } from '#deploy/run/converge-types.ts';
import type { LabHost } from './host.ts';

export const EVIDENCE_VARIABLE = 'LAB_EVIDENCE';

/** The causes and the last log lines of the failed nodes, short enough for an issue. */
export const CAUSE_FILE = 'cause.txt';

interface WatchedProject {
  readonly env: Readonly<Record<string, string>>;
  run(mode: 'diagnose'): Promise<RunReport>;
}

const folder = process.env[EVIDENCE_VARIABLE];
/** The newest run. It has no report while it runs, which it still does when a test has timed out. */
let last: { readonly project: WatchedProject; readonly report?: RunReport } | undefined;
let isDiagnosed = false;

function keep(name: string, text: string): void {
  if (folder === undefined) return;
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, name), createLogMasker(Object.values(last?.project.env ?? {}))(text));
}

/** Remembers the newest run, and prints twice a minute what it is waiting for. */
export async function watchRun(
  project: WatchedProject,
  run: (onProgress: ProgressCallback) => Promise<RunReport>,
): Promise<RunReport> {
  if (folder === undefined) return run(() => undefined);

  last = { project };
  let doing = 'connecting';
  const timer = setInterval(() => process.stderr.write(`   … ${doing}\n`), 30_000);
  const report = await run(({ host, service, activity }) => {
    if (activity !== null) doing = [host, service, activity].filter(Boolean).join(' ');
  }).finally(() => clearInterval(timer));
  last = { project, report };
  return report;
}

/** Keeps the last run and a diagnosis. Later failures of a story only follow from its first. */
export async function keepDiagnosis(): Promise<void> {
  if (last === undefined || isDiagnosed) return;
  isDiagnosed = true;

  const textOf = (report: RunReport): string => renderRunAsPlainText(report, 'never');
  const { project, report } = last;
  if (report !== undefined) keep('last-run.txt', textOf(report));
  const diagnosis = await project.run('diagnose').catch(String);
  keep('diagnosis.txt', typeof diagnosis === 'string' ? diagnosis : textOf(diagnosis));

  const diagnoses = (typeof diagnosis === 'string' ? report : diagnosis)?.diagnoses ?? [];
  const causes = diagnoses.slice(0, 3).map(({ node, code, seen }) => `${node} ${code}: ${seen}`);
  const lastLines = report?.problems.flatMap(({ detail = [] }) => detail).slice(0, 30) ?? [];
  keep(CAUSE_FILE, [...causes, ...lastLines].join('\n'));
}

/** Keeps the ends of the nodes' logs, before the lab removes its machines. */
export async function keepNodeLogs(hosts: readonly LabHost[]): Promise<void> {
  for (const host of folder === undefined ? [] : hosts) {
    const command = `for node in $(timeout 20 docker ps -a --format '{{.Names}}'); do
        echo "==> $node <=="; timeout 20 docker logs --tail 2000 "$node" 2>&1
      done
      cd ${host.deployDir}/log && tail -v -n 5000 */fe.log */*.INFO */*.out`;
    keep(`${host.address}.log`, await host.run(command).then(({ stdout }) => stdout, String));
  }
}
