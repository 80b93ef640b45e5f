import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { type DeployError, makeProblem, nullOnDeployError } from '../base/error.ts';
import { redactData } from '../base/safe-text/redact.ts';
import type { World } from '../planner/world/world.ts';
import { readAuditRecordsCommand, splitAuditRecords } from '../remote/machine/history.ts';
import { auditRecord } from '../report/audit-record.ts';
import type { AuditRecord, RunReport } from '../report/run-report.ts';
import { CANCELLATION_DEADLINES_MS, GracePeriod } from './cancellation.ts';
import { requestedHosts } from './chosen-hosts.ts';
import { type ClusterMachines, clusterMachinesForHosts } from './cluster-machines.ts';
import { type RunOptions, type RunState, updateRunState } from './run-state.ts';
import { unfinishedRemovals } from './unfinished-removals.ts';

/**
 * Returns a report that says that the run was killed. It is saved before the first step, so that a report exists even
 * if GitHub's runner kills the run.
 */
export function fallbackReportForKilledRun(report: RunReport, { provenance }: RunOptions, world: World): RunReport {
  const cutOff = makeProblem({
    code: 'E_CUT_OFF',
    message: 'The run was killed after its first step had started, before it could report its progress.',
    hint: 'Deploy again: the next run checks the cluster and continues.',
  });
  const begun: RunReport = { ...report, outcome: 'failed', problems: [cutOff] };
  return { ...begun, record: auditRecord(begun, provenance.repository, world) };
}

/**
 * Writes the audit record (who changed what, when and why) on each machine that the run touched. If one of them is
 * leaving the cluster or still runs a step, writes it on every locked machine too. Does nothing if the run changed
 * nothing.
 */
export async function recordRun(
  { desired: { cluster }, provenance, secrets, signal }: RunOptions,
  machines: ClusterMachines,
  state: RunState,
  report: () => RunReport,
): Promise<{ readonly record?: AuditRecord }> {
  const { hostsWithFreedLock } = state;
  const removedWhileUnreachable = unfinishedRemovals(cluster, state);
  const begun = state.records.filter(({ outcome }) => outcome !== 'not-begun');
  if (hostsWithFreedLock.length === 0 && begun.length === 0) return {};
  const record: AuditRecord = {
    ...redactData(auditRecord(report(), provenance.repository, state.worldBefore), secrets),
    ...(removedWhileUnreachable.length > 0 && { removed_while_unreachable: removedWhileUnreachable }),
  };
  // Writing a record needs the machine's lock, so lock the machines whose stale locks `unlock` has just freed.
  const locking = hostsWithFreedLock.map(host =>
    nullOnDeployError(machines.open(host).then(session => session.lock())),
  );
  await GracePeriod.of(signal).within(CANCELLATION_DEADLINES_MS.record, Promise.all(locking));
  const stays = (address: string | null): boolean =>
    address !== null && machines.lockedHosts.has(address) && cluster.hosts.some(host => host.address === address);
  const isCertain = begun.every(({ step, outcome }) => stays(step.host) && outcome !== 'running');
  const keepers = new Set([
    ...begun.flatMap(({ step }) => step.host ?? []),
    ...(isCertain ? [] : machines.lockedHosts),
    ...hostsWithFreedLock.map(host => host.address),
  ]);
  updateRunState(state, { notes: await writeAuditRecord(machines, keepers, record, signal) });
  return { record };
}

/**
 * Writes an audit record on the machines in `keepers`, which must be locked.
 * @returns a warning that names the machines on which the write failed; [] if there are none
 */
export async function writeAuditRecord(
  machines: ClusterMachines,
  keepers: ReadonlySet<string>,
  record: AuditRecord,
  signal: AbortSignal,
): Promise<string[]> {
  const kept = machines.record(keepers, `${JSON.stringify(record)}\n`);
  const unwritten = (await GracePeriod.of(signal).within(CANCELLATION_DEADLINES_MS.record, kept)) ?? [...keepers];
  return unwritten.length === 0 ? [] : [`The record of this run could not be written on ${unwritten.join(', ')}.`];
}

export interface RunHistory {
  /** The audit records, newest first. Each run appears once, with the hosts that store its record. */
  readonly runs: readonly (AuditRecord & { readonly hosts: readonly string[] })[];
  /** Why machines could not be asked, by address. */
  readonly errorsByAddress: ReadonlyMap<string, DeployError>;
}

/** Reads the records that the chosen machines keep of the runs that changed them. */
export async function readRunHistory(options: RunOptions): Promise<RunHistory> {
  const hosts = requestedHosts(options);
  const machines = clusterMachinesForHosts(hosts, options);
  const runs = new Map<string, AuditRecord & { hosts: string[] }>();
  try {
    await machines.observeMachines();
    for (const host of hosts) {
      if (host.maintenance || machines.unreached.has(host.address)) continue;
      for (const record of await readAuditRecords(machines, host)) {
        const key = `${record.started} ${record.run}`;
        const known = runs.get(key);
        if (known === undefined) runs.set(key, { ...record, hosts: [host.address] });
        else known.hosts.push(host.address);
      }
    }
  } finally {
    await machines.close();
  }
  const newestFirst = [...runs.values()].sort((a, b) => (a.started < b.started ? 1 : -1));
  return { runs: newestFirst, errorsByAddress: machines.unreached };
}

/** Returns the records on one machine, newest first. @throws DeployError if it does not answer */
export async function readAuditRecords(machines: ClusterMachines, host: CompiledHost): Promise<AuditRecord[]> {
  const { stdout } = await machines.connections.exec(host, readAuditRecordsCommand(host));
  return splitAuditRecords(stdout).flatMap(parseRecord);
}

/** Parses one audit record. Returns [] for text that is not a record of this program. */
function parseRecord(text: string): AuditRecord[] {
  try {
    const record = JSON.parse(text);
    const whole = record?.format === 1 && typeof record.started === 'string' && Array.isArray(record.steps);
    return whole ? [record] : [];
  } catch {
    return [];
  }
}
