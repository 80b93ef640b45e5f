import {
  type ClientInterruption,
  InterruptionMeter,
  type ProbeKind,
  type ProbeStatementKind,
} from '../../planner/verify/interruption.ts';
import { isProxyOrMonitoringService } from '../../planner/world/nodes/placement.ts';
import { changesLeader, type Operation, serviceStoppedBy } from '../../planner/world/operation.ts';
import type { MachineRoute } from '../../remote/starrocks/cluster-state.ts';
import type { ClientEndpoint } from '../../remote/starrocks/live/probes.ts';
import {
  BACKEND_PROBE_SQL,
  FE_PROBE_SQL,
  LEADER_PROBE_SQL,
} from '../../remote/starrocks/probe-statements.ts';
import {
  authenticateAtFe,
  isPasswordError,
  logInToFe,
} from '../../remote/starrocks/session/login.ts';
import { connectToFirstReachable } from '../../remote/starrocks/session/retry.ts';
import { ANSWERED_BY_LEADER } from '../../remote/starrocks/session/session-variables.ts';
import { errorHeadline } from '../../remote/starrocks/session/sql-failure.ts';
import { SqlSession } from '../../remote/starrocks/session/sql-session.ts';
import { type FleetOperations, wrapFleet } from '../converge-types.ts';
import { ClientSession, type FrontendConnectionSettings } from './client-session.ts';

interface ProbesOptions extends FrontendConnectionSettings {
  /** Address of the FE that leads now. */
  readonly leaderAddress: string;
  /** The proxies in front of the FEs, in the order in which a simulated client tries them. */
  readonly proxies: readonly ClientEndpoint[];
  /** Replaces `CALM_INTERVAL_MS` and `QUIET_INTERVAL_MS`. */
  readonly calmIntervalMs?: number;
}

/**
 * The interval between the statements of each kind while the run stops a service, and for two more intervals. Each is a line
 * in an audit log.
 */
const CALM_INTERVAL_MS = 2000;
/** The interval while the run only waits, and always that of the queries through a proxy. */
const QUIET_INTERVAL_MS = 8000;
/** The interval while the run stops or replaces the leader. */
const WATCHFUL_INTERVAL_MS = 500;
/** The interval while the leader does not answer. */
const URGENT_INTERVAL_MS = 200;
/** The meter must hear several times a second that this process is awake. */
const TICK_MS = 100;
const ANSWER_MS = 3000;
/** The interval between test connections through a proxy. Most of them send a ping instead of a statement. */
const CONNECT_MS = 500;
/**
 * How long a test connection waits for each answer. A busy FE that has just started needs more than `ANSWER_MS` for its
 * first query (observed). A much longer wait would pile up connections on an FE that hangs.
 */
const NEW_CLIENT_ANSWER_MS = 10_000;

/** The two clients of one FE. A statement that waits for the leader must not hold up the other one. */
type ProbedFrontend = Readonly<Record<ProbeKind, ProbeClient>>;

/**
 * Simulates clients while a run changes nodes, and measures the interruptions that they see. Starts with the first
 * operation that stops or starts a node. No step waits for a probe, and no probe keeps the process alive.
 */
export class ClientProbes {
  #leaderAddress: string;
  readonly #frontends: readonly ProbedFrontend[];
  readonly #calmIntervalMs: number;
  readonly #quietIntervalMs: number;
  #turn = 0;
  #lastProbeAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the leader has answered since the last regular probe began. */
  #hasLeaderAnswered = false;
  #isChangingLeader = false;
  #runningStops = 0;
  #lastStopEndedAtMs = Number.NEGATIVE_INFINITY;
  #lastReadAtMs = Number.NEGATIVE_INFINITY;
  #lastProxyQueryAtMs = Number.NEGATIVE_INFINITY;
  readonly #readSession: ClientSession;
  #pendingRead: Promise<unknown> | null = null;
  #meter: InterruptionMeter | null = null;
  readonly #options: ProbesOptions;
  #timers: readonly NodeJS.Timeout[] = [];
  #result: ClientInterruption | null = null;

  constructor(options: ProbesOptions) {
    this.#leaderAddress = options.leaderAddress;
    this.#options = options;
    this.#calmIntervalMs = options.calmIntervalMs ?? CALM_INTERVAL_MS;
    this.#quietIntervalMs = options.calmIntervalMs ?? QUIET_INTERVAL_MS;

    this.#frontends = options.frontends.map(fe => ({
      read: new ProbeClient('read', fe, options),
      write: new ProbeClient('write', fe, options),
    }));
    this.#readSession = new ClientSession(options, fe => this.isAway(fe));
  }

  /**
   * Returns a wrapper of `fleet` that tells the probes which FE is the leader, and which FEs the run stops on purpose.
   */
  watch(fleet: FleetOperations): FleetOperations {
    return wrapFleet(fleet, {
      observe: async (before, scope) => {
        const world = await fleet.observe(before, scope);
        const leader = world.cluster.known ? world.cluster.value.leader : null;
        if (leader !== null) this.#meter?.recordLeader(leader, performance.now());
        this.#leaderAddress = leader ?? this.#leaderAddress;
        return world;
      },
      run: (operation, then, onProgress) =>
        this.#watchOperation(operation, () => fleet.run(operation, then, onProgress)),
    });
  }

  /** Returns true from the moment when the run stops this FE until it has answered a probe again. */
  isAway(fe: string): boolean {
    return this.#result === null && this.#meter?.isAway(fe) === true;
  }

  /**
   * Calls `send` to run one test statement. If measuring has started, records the statement's duration and result.
   * @returns the error message; null if the statement succeeded
   */
  async measure(kind: ProbeStatementKind, send: () => Promise<unknown>): Promise<string | null> {
    const endStatement = this.#meter?.beginStatement(kind, performance.now());
    const error = await send().then(() => null, errorHeadline);
    endStatement?.(error, performance.now());
    return error;
  }

  /**
   * Stops the probes, and returns the interruptions that they measured; null if the run stopped and started no node.
   */
  end(): ClientInterruption | null {
    for (const timer of this.#timers) clearInterval(timer);
    this.#result ??= this.#meter?.result(performance.now()) ?? null;

    for (const client of this.#frontends.flatMap(({ read, write }) => [read, write]))
      client.close();
    this.#readSession.close();
    return this.#result;
  }

  async #watchOperation(operation: Operation, work: () => Promise<void>): Promise<void> {
    if (!changesLeader(operation, this.#leaderAddress)) return this.#watchStop(operation, work);

    this.#isChangingLeader = true;
    try {
      await this.#watchStop(operation, work);
    } finally {
      this.#isChangingLeader = false;
      // The leader may have gone in the last moment of the operation.
      this.#lastProbeAtMs = Number.NEGATIVE_INFINITY;
    }
  }

  async #watchStop(operation: Operation, work: () => Promise<void>): Promise<void> {
    const stopped = serviceStoppedBy(operation);
    if (stopped === null || isProxyOrMonitoringService(stopped.service)) return work();

    const meter = this.#startMeasuring();
    const isFrontend = stopped.service === 'starrocks-fe';
    if (isFrontend) {
      meter.beginStop(stopped.host);
      this.#lastProbeAtMs = Number.NEGATIVE_INFINITY;
    }

    this.#runningStops += 1;
    try {
      await work();
    } finally {
      this.#runningStops -= 1;
      this.#lastStopEndedAtMs = performance.now();
      if (isFrontend) meter.endStop(stopped.host);
    }
  }

  #intervalMs(now: number): number {
    const calmMs = this.#calmIntervalMs;
    const isNearStop = this.#runningStops > 0 || now - this.#lastStopEndedAtMs <= 2 * calmMs;
    return isNearStop ? calmMs : this.#quietIntervalMs;
  }

  #startMeasuring(): InterruptionMeter {
    if (this.#meter !== null) return this.#meter;
    const meter = new InterruptionMeter(performance.now(), this.#leaderAddress);
    this.#meter = meter;

    const probeTimer = setInterval(() => this.#sendDueProbes(meter), TICK_MS).unref();

    const { proxies } = this.#options;
    const connectTimers =
      proxies.length === 0
        ? []
        : [setInterval(() => void this.#connectThroughProxy(meter), CONNECT_MS).unref()];
    this.#timers = [probeTimer, ...connectTimers];

    // Failures of an FE count only after its first answer.
    for (const frontend of this.#frontends) void this.#probeLeaderThrough(frontend, meter);
    this.#lastProbeAtMs = performance.now();

    this.#readFromBackends();
    return meter;
  }

  #readFromBackends(): void {
    this.#lastReadAtMs = performance.now();
    const read = () => this.#readSession.ask(sql => sql.query(BACKEND_PROBE_SQL));
    this.#pendingRead ??= this.measure('be_reads', read).finally(() => {
      this.#pendingRead = null;
    });
  }

  async #connectThroughProxy(meter: InterruptionMeter): Promise<void> {
    const beginMs = performance.now();
    const isQueryDue = beginMs - this.#lastProxyQueryAtMs >= this.#quietIntervalMs;
    if (isQueryDue) this.#lastProxyQueryAtMs = beginMs;

    const error = await tryAsNewClient(this.#options, isQueryDue ? 'query' : 'ping');
    if (this.#result === null) meter.connected(error, { beginMs, endMs: performance.now() });
  }

  /** Asks one FE after the other for the leader. Without an answer, it asks faster, and also whether FEs answer at all. */
  #sendDueProbes(meter: InterruptionMeter): void {
    const now = performance.now();
    meter.tick(now);

    if (now - this.#lastReadAtMs >= this.#intervalMs(now)) this.#readFromBackends();

    const intervalMs = this.#isChangingLeader ? WATCHFUL_INTERVAL_MS : this.#intervalMs(now);
    if (now - this.#lastProbeAtMs < (this.#hasLeaderAnswered ? intervalMs : URGENT_INTERVAL_MS))
      return;

    // These probes end the sessions of a stopping FE, and find out when it is back.
    const away = this.#frontends.filter(({ read }) => meter.isAway(read.fe));
    for (const client of away.flatMap(({ read, write }) => [read, write]))
      void this.#probe(client, meter);

    const present = this.#frontends.filter(frontend => !away.includes(frontend));
    const frontend = present[this.#turn++ % present.length];

    if (frontend !== undefined && !this.#hasLeaderAnswered) void this.#probe(frontend.read, meter);
    this.#lastProbeAtMs = now;
    this.#hasLeaderAnswered = false;
    meter.resume(now);
    if (frontend !== undefined) void this.#probeLeaderThrough(frontend, meter);
  }

  /** If the leader does not answer through this FE, finds out whether the FE itself is to blame. */
  async #probeLeaderThrough(
    { read, write }: ProbedFrontend,
    meter: InterruptionMeter,
  ): Promise<void> {
    if ((await this.#probe(write, meter)) === 'failed') await this.#probe(read, meter);
  }

  async #probe(
    client: ProbeClient,
    meter: InterruptionMeter,
  ): Promise<'answered' | 'failed' | 'skipped'> {
    // Skip a busy client. Also do not reconnect to a stopping FE, because it waits for all clients to disconnect.
    if (client.isBusy || (meter.isStopping(client.fe) && !client.isConnected)) return 'skipped';

    const beginMs = performance.now();
    const isAnswered = await client.ask();
    const endMs = performance.now();
    if (this.#result !== null) return 'skipped';

    if (!isAnswered) {
      meter.failed(client.kind, client.fe, { beginMs, endMs });
      return 'failed';
    }

    // An FE that passes on the leader's answer has answered too.
    meter.answered('read', client.fe, endMs);
    if (client.kind === 'write') {
      meter.answered('write', client.fe, endMs);
      meter.pause(endMs);
      this.#hasLeaderAnswered = true;
    }
    return 'answered';
  }
}

/**
 * Connects through one proxy after the other, until a query or a ping is answered. Like an application, it keeps the cluster's
 * global variables, because their time limits decide whether a slow FE fails the query.
 * @returns the error at the last proxy; null if one has answered
 */
function tryAsNewClient(
  { proxies, user, password }: ProbesOptions,
  request: 'query' | 'ping',
): Promise<string | null> {
  const queryThroughProxy = async ({ connect }: ClientEndpoint): Promise<void> => {
    const { sql } = await authenticateAtFe({
      connect,
      user,
      password,
      timeoutMs: NEW_CLIENT_ANSWER_MS,
    });
    try {
      await (request === 'query' ? sql.query(FE_PROBE_SQL) : sql.ping?.());
    } finally {
      sql.close();
    }
  };

  return connectToFirstReachable(proxies, queryThroughProxy, isPasswordError).then(
    () => null,
    error => (isPasswordError(error) ? null : errorHeadline(error)),
  );
}

/** Sends the same test query to one FE again and again over one connection, and logs in again after a failure. */
class ProbeClient {
  readonly kind: ProbeKind;
  readonly fe: string;
  readonly #session: SqlSession;
  isBusy = false;

  constructor(
    kind: ProbeKind,
    { address, forward }: MachineRoute,
    { query_port, user, password }: ProbesOptions,
  ) {
    this.kind = kind;
    this.fe = address;
    const variables = kind === 'write' ? ANSWERED_BY_LEADER : {};
    const access = {
      connect: () => forward(address, query_port),
      user,
      password,
      timeoutMs: ANSWER_MS,
      session: variables,
    };
    this.#session = new SqlSession({
      logIn: async () => (await logInToFe(access)).sql,
      shouldDisconnectAfter: () => true,
    });
  }

  get isConnected(): boolean {
    return this.#session.connection !== null;
  }

  async ask(): Promise<boolean> {
    this.isBusy = true;
    try {
      await this.#session.once(sql =>
        sql.query(this.kind === 'read' ? FE_PROBE_SQL : LEADER_PROBE_SQL),
      );
      return true;
    } catch (error) {
      // An FE that refuses a password is up.
      return isPasswordError(error);
    } finally {
      this.isBusy = false;
    }
  }

  close(): void {
    this.#session.close();
  }
}
