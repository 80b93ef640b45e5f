import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { type DeployError, makeProblem, nullOnDeployError } from '../../base/error.ts';
import { createLogMasker } from '../../base/safe-text/mask-logs.ts';
import { isRunAlive } from '../../planner/verify/unfinished-runs.ts';
import { type RunRequest, requestIncludesHost } from '../../planner/world/cluster-view.ts';
import { newestOpenRuns } from '../../planner/world/runs/succession.ts';
import type { World } from '../../planner/world/world.ts';
import {
  readAuditRecordsCommand,
  splitAuditRecords,
} from '../../remote/machine/records/history.ts';
import { gitOutput } from '../../remote/repository/git-history.ts';
import {
  auditRecord,
  recordOfOpenRun,
  runKey,
  type StoredRecord,
  unwrittenRecordWarnings,
} from '../../report/audit-record.ts';
import type { AuditRecord, RunReport } from '../../report/run-report.ts';
import { CANCELLATION_DEADLINES_MS, GracePeriod } from '../cancellation.ts';
import { requestedHosts } from '../inputs/chosen-hosts.ts';
import { type ClusterMachines, clusterMachinesForHosts } from '../machines/cluster-machines.ts';
import { type RunOptions, type RunState, updateRunState } from '../run-state.ts';
import { unfinishedRemovals } from './unfinished-removals.ts';

/**
 * Returns a report that says that the run was killed. It is saved before the first step, so that a report exists even
 * if GitHub's runner kills the run.
 */
export function fallbackReportForKilledRun(
  report: RunReport,
  { provenance }: RunOptions,
  world: World,
): RunReport {
  const cutOff = makeProblem({
    code: 'E_CUT_OFF',
    message:
      'The run was killed after its first step had started, before it could report its progress.',
    hint: 'Deploy again: the next run checks the cluster and continues.',
  });

  // The assessment is from before the first step.
  const { assessment: _, ...rest } = report;
  const failedReport: RunReport = { ...rest, outcome: 'failed', problems: [cutOff] };
  return { ...failedReport, record: auditRecord(failedReport, provenance.repository, world) };
}

/**
 * Writes the audit record (who changed what, when and why) on each machine that the run touched, and on the FE
 * machines, which outlive most others. If a touched machine is leaving the cluster or still runs a step, writes it on
 * every locked machine. Does nothing if the run changed nothing.
 */
export async function recordRun(
  options: RunOptions,
  machines: ClusterMachines,
  state: RunState,
  report: () => RunReport,
): Promise<{ readonly record?: AuditRecord }> {
  const { provenance, signal } = options;
  const { cluster } = options.desired;
  const { hostsWithFreedLock } = state;
  const removedWhileUnreachable = unfinishedRemovals(cluster, state);
  const begunSteps = state.records.filter(({ outcome }) => outcome !== 'not-begun');
  if (hostsWithFreedLock.length === 0 && begunSteps.length === 0) return {};

  const subject = await subjectOfRun(options);

  // Writing a record needs the machine's lock, so lock the machines whose stale locks `unlock` has just freed.
  const locking = hostsWithFreedLock.map(host =>
    nullOnDeployError(machines.open(host).then(session => session.lock())),
  );
  await GracePeriod.of(signal).within(CANCELLATION_DEADLINES_MS.record, Promise.all(locking));

  const isLockedAndStays = (address: string | null): boolean =>
    address !== null &&
    machines.lockedHosts.has(address) &&
    cluster.hosts.some(host => host.address === address);
  const areChangedHostsKnown = begunSteps.every(
    ({ step, outcome }) => isLockedAndStays(step.host) && outcome !== 'running',
  );
  const changedHosts = new Set([
    ...begunSteps.flatMap(({ step }) => step.host ?? []),
    ...(areChangedHostsKnown ? [] : machines.lockedHosts),
    ...hostsWithFreedLock.map(host => host.address),
  ]);
  const frontendHosts = cluster.hosts.flatMap(({ address, fe }) =>
    fe !== null && isLockedAndStays(address) ? address : [],
  );
  const recordHosts = new Set([...changedHosts, ...frontendHosts]);

  const record: AuditRecord = {
    ...auditRecord(report(), provenance.repository, state.worldBefore),
    ...(subject ? { subject } : {}),
    ...(recordHosts.size > changedHosts.size && { changed_hosts: [...changedHosts] }),
    ...(removedWhileUnreachable.length > 0 && {
      removed_while_unreachable: removedWhileUnreachable,
    }),
  };

  const writing = machines.record(recordHosts, `${JSON.stringify(record)}\n`);
  updateRunState(state, { notes: await awaitRecord(writing, signal) });
  return { record };
}

/** Returns the title of the commit that a deploy brings; '' for every other run. */
export const subjectOfRun = async ({
  mode,
  provenance: { commit },
  generatedFolder,
  secrets,
}: RunOptions): Promise<string> =>
  mode === 'deploy' && commit !== ''
    ? createLogMasker(secrets)(await titleOfCommit(generatedFolder, commit))
    : '';

/** GitHub's merge commit has the title of its pull request in the body. */
async function titleOfCommit(folder: string, commit: string): Promise<string> {
  const message = await gitOutput(
    folder,
    'log',
    '-1',
    '--no-show-signature',
    '--format=%s%n%b',
    commit,
  );
  const [subject = '', title = ''] = (message ?? '').split('\n').map(line => line.trim());

  const [, pullRequest] = /^Merge pull request (#\d+) from /.exec(subject) ?? [];
  return pullRequest === undefined || title === '' ? subject : `${title} (${pullRequest})`;
}

/**
 * Waits until a record is written, but not for long after a cancellation.
 * @param writing returns the machines on which it has failed
 * @returns a warning that names those; [] if there are none
 */
export async function awaitRecord(
  writing: Promise<string[]>,
  signal: AbortSignal,
): Promise<string[]> {
  const unwritten = await GracePeriod.of(signal).within(CANCELLATION_DEADLINES_MS.record, writing);
  return unwrittenRecordWarnings(unwritten ?? ['every machine in time']);
}

export interface RunHistory {
  /** The audit records, newest first. Each run appears once, with its hosts. */
  readonly runs: readonly StoredRecord[];
  /** Why machines could not be asked, by address. */
  readonly errorsByAddress: ReadonlyMap<string, DeployError>;
}

/** Reads the records that the chosen machines keep of the runs that changed them. */
export async function readRunHistory(options: RunOptions): Promise<RunHistory> {
  const hosts = requestedHosts(options);
  await using machines = clusterMachinesForHosts(hosts, options);
  const observed = await machines.observeMachines();
  const records = await readRecordsOfHosts(machines, hosts);
  const runs = runsOfChosenHosts(
    withOpenRunRecords(records, options.desired.cluster, observed),
    options.request,
  );

  return { runs, errorsByAddress: machines.unreached };
}

/** Adds the runs that have no record of their end, because they are still running or were killed. */
export function withOpenRunRecords(
  records: readonly StoredRecord[],
  desired: ClusterJson,
  hosts: World['hosts'],
): StoredRecord[] {
  const recordedKeys = new Set(records.map(runKey));
  const openRecords = (newestOpenRuns(desired.cluster, hosts)?.runs ?? [])
    .map(run =>
      recordOfOpenRun(
        desired.cluster,
        run,
        isRunAlive({ desired, world: { hosts } }, run) ? 'running' : 'stopped',
      ),
    )
    .filter(record => !recordedKeys.has(runKey(record)))
    .map(record => ({
      ...record,
      hosts: record.changed_hosts ?? desired.hosts.map(({ address }) => address),
    }));
  return [...records, ...openRecords].sort(newestFirst);
}

export const runsOfChosenHosts = (
  runs: readonly StoredRecord[],
  request: RunRequest,
): StoredRecord[] =>
  runs
    .map(run => ({
      ...run,
      hosts: run.hosts.filter(address => requestIncludesHost(request, address)),
    }))
    .filter(run => run.hosts.length > 0);

/** Returns each run once, newest first. A machine that does not answer is added to `machines.unreached`. */
export async function readRecordsOfHosts(
  machines: ClusterMachines,
  hosts: readonly CompiledHost[],
): Promise<StoredRecord[]> {
  const runsByKey = new Map<string, StoredRecord>();
  const reachedHosts = hosts.filter(
    ({ address, maintenance }) => !maintenance && !machines.unreached.has(address),
  );
  for (const host of reachedHosts) {
    const records = await readAuditRecords(machines, host).catch(error => {
      machines.connections.failed(host.address, error);
      return [];
    });
    for (const record of records) {
      const key = runKey(record);
      runsByKey.set(key, withCopy(runsByKey.get(key), record, host.address));
    }
  }

  return [...runsByKey.values()].sort(newestFirst);
}

/** The copies of `exec` and `doctor --fix` differ: each has the steps and the outcome of its own machine. */
function withCopy(run: StoredRecord | undefined, copy: AuditRecord, address: string): StoredRecord {
  if (Array.isArray(copy.changed_hosts)) return { ...copy, hosts: copy.changed_hosts };
  if (run === undefined) return { ...copy, hosts: [address] };

  const newSteps = copy.steps.filter(
    step =>
      !run.steps.some(
        knownStep => knownStep.title === step.title && knownStep.outcome === step.outcome,
      ),
  );
  return {
    ...run,
    outcome: copy.outcome === 'failed' || run.outcome === 'done' ? copy.outcome : run.outcome,
    steps: [...run.steps, ...newSteps],
    hosts: [...run.hosts, address],
  };
}

const newestFirst = (a: AuditRecord, b: AuditRecord): number =>
  Date.parse(b.started) - Date.parse(a.started);

/** Returns the records on one machine, newest first. @throws DeployError if it does not answer */
export async function readAuditRecords(
  machines: ClusterMachines,
  host: CompiledHost,
): Promise<AuditRecord[]> {
  const { stdout } = await machines.connections.exec(host, readAuditRecordsCommand(host));
  return splitAuditRecords(stdout).flatMap(parseRecord).sort(newestFirst);
}

/** Parses one audit record. Returns [] for text that is not a record of this program. */
function parseRecord(text: string): AuditRecord[] {
  try {
    const record = JSON.parse(text);
    const isAuditRecord =
      record?.format === 1 && Date.parse(record.started) > 0 && Array.isArray(record.steps);

    if (!isAuditRecord) return [];

    const noRows = { frontends: [], backends: [] };
    return [{ ...record, before: record.before ?? noRows, after: record.after ?? noRows }];
  } catch {
    return [];
  }
}
