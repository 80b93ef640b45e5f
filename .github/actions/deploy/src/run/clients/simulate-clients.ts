import { setTimeout as sleep } from 'node:timers/promises';
import { makeProblem, type Problem } from '../../base/error.ts';
import type { WriteProbeRowCounts } from '../../planner/verify/interruption.ts';
import { isRootPasswordUndecided } from '../../planner/world/by-sql/root-password.ts';
import { type Step, stoppedNodes } from '../../planner/world/step.ts';
import type { World } from '../../planner/world/world.ts';
import { streamLoad } from '../../remote/starrocks/nodes/node-http.ts';
import type { SqlConnection } from '../../remote/starrocks/session/client.ts';
import { FeChoice } from '../../remote/starrocks/session/fe-choice.ts';
import { sqlAccountOf } from '../../remote/starrocks/session/login.ts';
import { errorHeadline } from '../../remote/starrocks/session/sql-failure.ts';
import {
  countWrittenRows,
  hasWriteCheckDatabase,
  sendWriteCheckStatement,
  TEST_WRITE_METHODS,
  type TestTableReplicaAndBeCounts,
  type TestWriteMethod,
  testWriteTableName,
  WRITE_CHECK_DATABASE,
  WRITE_CHECK_TABLES,
} from '../../remote/starrocks/write-check-tables.ts';
import { CANCELLATION_DEADLINES_MS, GracePeriod } from '../cancellation.ts';
import type { FleetOperations } from '../converge-types.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions, RunState } from '../run-state.ts';
import { ClientProbes } from './client-probes.ts';
import {
  CLIENT_STATEMENT_TIMEOUT_MS,
  ClientSession,
  type FrontendConnectionSettings,
  STATEMENT_INTERVAL_MS,
} from './client-session.ts';

export interface SimulatedClients {
  /** The probes that measure what clients notice. Absent if no node is changed, or if no FE leads. */
  probes?: Pick<ClientProbes, 'end'>;
  /** Writes test rows during the run. Absent without `--check-writes`. */
  rowWriter?: Pick<TestRowWriter, 'finish' | 'failure'>;
}

interface FleetWithSimulatedClients {
  /** Runs operations on the machines, and tells the simulated clients about each one. */
  readonly fleet: FleetOperations;
  /**
   * Called before steps start, so that the simulated clients can create their test tables. Returns true if that took
   * time, so that the caller observes the cluster again.
   */
  readonly prepareBeforeSteps: (steps: readonly Step[]) => Promise<boolean>;
}

/**
 * Sets up the simulated clients that measure interruptions during a run. There are none if the cluster has no leader,
 * as when it is new, or if the run is a `stop`.
 */
export function startSimulatedClients(
  options: RunOptions,
  machines: ClusterMachines,
  clients: SimulatedClients,
  world: World,
): FleetWithSimulatedClients {
  const { cluster } = options.desired;
  const leader = world.cluster.known ? world.cluster.value.leader : null;
  if (leader === null || ['stop', 'recover'].includes(options.request.intent))
    return { fleet: machines, prepareBeforeSteps: async () => false };

  const staysOpen = world.cluster.known && isRootPasswordUndecided(cluster, world.cluster.value);
  const access = {
    frontends: machines.liveCluster.frontends(),
    query_port: cluster.fe_ports.query_port,
    ...sqlAccountOf(cluster, staysOpen ? null : options.password),
    secrets: options.secrets,
  };
  const probes = new ClientProbes({
    ...access,
    leaderAddress: leader,
    proxies: machines.liveCluster.probes.proxies(world.hosts),
  });
  clients.probes = probes;

  let isPrepared = false;
  const prepareBeforeSteps = async (steps: readonly Step[]): Promise<boolean> => {
    if (isPrepared || stoppedNodes(steps.flatMap(step => step.operations)).size === 0) return false;
    isPrepared = true;

    if (options.checkWrites !== true) {
      void dropLeftoverTestRows(access);
      return false;
    }

    // Create the tables before the first stop: StarRocks may refuse to while a BE is down.
    const rowWriter = new TestRowWriter({
      ...access,
      http_port: cluster.fe_ports.http_port,
      replicas: cluster.default_replication_num,
      backends: cluster.hosts.flatMap(host => host.be).length,
      probes,
    });
    clients.rowWriter = rowWriter;
    await GracePeriod.of(options.signal).within(
      CANCELLATION_DEADLINES_MS.observe,
      rowWriter.begin(),
    );
    return true;
  };

  return { fleet: probes.watch(machines), prepareBeforeSteps };
}

/**
 * How many seconds to wait for missing test rows to appear. After a failed run the wait is short: they may never do so.
 */
const ROW_WAIT_SECONDS = { changed: 60, failed: 10 } as const;

export async function stopSimulatedClients(
  { signal }: Pick<RunOptions, 'signal'>,
  clients: SimulatedClients,
  hasFailed: boolean,
): Promise<Partial<RunState>> {
  const interruption = clients.probes?.end() ?? null;
  const measured = interruption && { interruption };
  if (clients.rowWriter === undefined) return { ...measured };

  const limitSeconds = hasFailed ? ROW_WAIT_SECONDS.failed : ROW_WAIT_SECONDS.changed;
  const rowCounts = await GracePeriod.of(signal).within(
    CANCELLATION_DEADLINES_MS.run,
    clients.rowWriter.finish(limitSeconds * 1000),
  );
  const rows = rowCounts ?? { written: 0, lost: null };

  const notes = writeCheckNotes(rows, clients.rowWriter.failure);
  const problems =
    rows.lost !== null && rows.lost > 0 ? [rowsLostProblem(rows.lost, rows.written)] : [];
  return { notes, problems, ...(interruption && { interruption: { ...interruption, rows } }) };
}

function writeCheckNotes({ written, lost }: WriteProbeRowCounts, failure: string): string[] {
  if (written === 0) return [`No row could be written to check writes: ${failure}.`];
  if (lost === null) return [`The rows could not be read back: ${failure}.`];
  return [];
}

const rowsLostProblem = (lost: number, written: number): Problem =>
  makeProblem({
    code: 'E_ROWS_LOST',
    message: `${lost} of ${written} rows are gone that StarRocks acknowledged while this run changed nodes.`,
    hint: `Check your own tables for lost rows before you go on. The ids that are left are in ${TEST_WRITE_METHODS.map(testWriteTableName).join(' and ')}, until the next run that changes a node.`,
  });

interface WriterOptions extends FrontendConnectionSettings, TestTableReplicaAndBeCounts {
  readonly http_port: number;
  /** Measures each write, and knows which FEs the run has stopped. */
  readonly probes: Pick<ClientProbes, 'isAway' | 'measure'>;
}

/**
 * Writes numbered rows by INSERT and by Stream Load while a run changes nodes, and reads them back at the end. A failed
 * write is retried with the same number, so no number may be missing at the end.
 */
export class TestRowWriter {
  readonly #options: WriterOptions;
  readonly #session: ClientSession;
  readonly #feForLoads: FeChoice;
  readonly #acknowledgedRows: Record<TestWriteMethod, number> = { inserts: 0, loads: 0 };
  readonly #runningWrites = new Map<TestWriteMethod, Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #hasTestTables = false;
  #lastFailureReason = 'there was no time for it';

  constructor(options: WriterOptions) {
    const isAway = (fe: string): boolean => options.probes.isAway(fe);
    this.#options = options;
    this.#session = new ClientSession(options, isAway);
    this.#feForLoads = new FeChoice(() =>
      options.frontends.filter(({ address }) => !isAway(address)),
    );
  }

  /** Why the last attempt failed, as a clause. */
  get failure(): string {
    return this.#lastFailureReason;
  }

  /** Starts writing. Resolves once the first row is written or has failed. */
  begin(): Promise<void> {
    this.#timer = setInterval(() => {
      for (const kind of TEST_WRITE_METHODS) void this.#startWrite(kind);
    }, STATEMENT_INTERVAL_MS).unref();
    return this.#startWrite('inserts');
  }

  #startWrite(kind: TestWriteMethod): Promise<void> {
    const write =
      this.#runningWrites.get(kind) ??
      this.#writeNextRow(kind).finally(() => this.#runningWrites.delete(kind));
    this.#runningWrites.set(kind, write);
    return write;
  }

  async #writeNextRow(kind: TestWriteMethod): Promise<void> {
    if (!this.#hasTestTables && kind === 'inserts')
      await this.#tryOnSession(sql => this.#createTestTables(sql));
    if (!this.#hasTestTables) return;

    const rowNumber = this.#acknowledgedRows[kind] + 1;
    const failure = await this.#options.probes.measure(kind, () =>
      kind === 'inserts' ? this.#insertRow(rowNumber) : this.#streamLoadRow(rowNumber),
    );
    if (failure === null) this.#acknowledgedRows[kind] = rowNumber;
    else this.#lastFailureReason = failure;
  }

  async #createTestTables(sql: SqlConnection): Promise<void> {
    const { user, replicas, backends } = this.#options;
    // A killed run may have left its tables behind.
    await sendWriteCheckStatement(sql, { kind: 'dropRows' }, user);
    await sendWriteCheckStatement(sql, { kind: 'createRows', replicas, backends }, user);
    this.#hasTestTables = true;
  }

  #insertRow(rowNumber: number): Promise<void> {
    return this.#session.ask(sql =>
      sendWriteCheckStatement(sql, { kind: 'writeRow', rowNumber }, this.#options.user),
    );
  }

  /**
   * Writes one row by Stream Load. The FE redirects it to a BE; that connection is tunnelled through the FE's machine,
   * which can reach every BE.
   */
  async #streamLoadRow(rowNumber: number): Promise<void> {
    const { http_port: port, user, password, secrets = [] } = this.#options;
    const { forward, ...fe } = await this.#feForLoads.open(async ({ address: host, forward }) => {
      return { host, port, stream: await forward(host, port), forward };
    });

    const signal = AbortSignal.timeout(CLIENT_STATEMENT_TIMEOUT_MS);
    const load = {
      database: WRITE_CHECK_DATABASE,
      table: WRITE_CHECK_TABLES.loads,
      csv: `${rowNumber}\n`,
      user,
      password,
      secrets,
      signal,
    };
    await streamLoad(fe, forward, load).catch(error => {
      this.#feForLoads.leave();
      throw signal.aborted
        ? new Error(`The load got no answer within ${CLIENT_STATEMENT_TIMEOUT_MS / 1000} s`)
        : error;
    });
  }

  /**
   * Ends the writing, counts the rows and removes them. If some are missing, the tables stay for people to look at.
   * @param limitMs how long to wait for rows that are missing, because StarRocks may show an acknowledged load some
   * seconds later
   */
  async finish(limitMs: number): Promise<WriteProbeRowCounts> {
    clearInterval(this.#timer);
    await Promise.all(this.#runningWrites.values());
    const written = this.#acknowledgedRows.inserts + this.#acknowledgedRows.loads;

    const deadlineMs = performance.now() + limitMs;
    let rowCount: number | null = written === 0 ? 0 : null;
    while (rowCount !== written && performance.now() < deadlineMs) {
      rowCount = (await this.#tryOnSession(sql => this.#countRows(sql))) ?? rowCount;
      if (rowCount !== written) await sleep(STATEMENT_INTERVAL_MS, undefined, { ref: false });
    }

    if (rowCount === written)
      await this.#tryOnSession(sql =>
        sendWriteCheckStatement(sql, { kind: 'dropRows' }, this.#options.user),
      );
    this.#session.close();
    return { written, lost: rowCount === null ? null : written - rowCount };
  }

  async #countRows(sql: SqlConnection): Promise<number> {
    let rowCount = 0;
    for (const kind of TEST_WRITE_METHODS)
      rowCount += await countWrittenRows(sql, kind, this.#acknowledgedRows[kind]);
    return rowCount;
  }

  /** Runs `work` on the SQL session. If it fails, stores the error message in `failure` and returns null. */
  #tryOnSession<T>(work: (sql: SqlConnection) => Promise<T>): Promise<T | null> {
    return this.#session.ask(work).catch(error => {
      this.#lastFailureReason = errorHeadline(error);
      return null;
    });
  }
}

/** Removes the test rows that a killed run has left, if there are any. If this fails, the next run tries again. */
export async function dropLeftoverTestRows(access: FrontendConnectionSettings): Promise<void> {
  const session = new ClientSession(access, () => false);
  await session
    .ask(async sql => {
      if (await hasWriteCheckDatabase(sql))
        await sendWriteCheckStatement(sql, { kind: 'dropRows' }, access.user);
    })
    .catch(() => undefined);
  session.close();
}
