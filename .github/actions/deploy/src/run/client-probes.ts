import {
  type ClientInterruption,
  InterruptionMeter,
  type ProbeKind,
  type ProbeStatementKind,
} from '../planner/verify/interruption.ts';
import { isProxyOrMonitoringService } from '../planner/world/nodes/placement.ts';
import { type Operation, serviceStoppedBy } from '../planner/world/operation.ts';
import type { MachineRoute } from '../remote/starrocks/cluster-state.ts';
import type { ClientEndpoint } from '../remote/starrocks/live/probes.ts';
import { BACKEND_PROBE_SQL, FE_PROBE_SQL, LEADER_PROBE_SQL } from '../remote/starrocks/probe-statements.ts';
import { authenticateAtFe, isPasswordError, logInToFe } from '../remote/starrocks/session/login.ts';
import { connectToFirstReachable } from '../remote/starrocks/session/retry.ts';
import { ANSWERED_BY_LEADER } from '../remote/starrocks/session/session-variables.ts';
import { errorHeadline } from '../remote/starrocks/session/sql-failure.ts';
import { SqlSession } from '../remote/starrocks/session/sql-session.ts';
import { ClientSession, type FrontendConnectionSettings, STATEMENT_INTERVAL_MS } from './client-session.ts';
import { type FleetOperations, wrapFleet } from './converge-types.ts';

interface ProbesOptions extends FrontendConnectionSettings {
  /** Address of the FE that leads now. */
  readonly leaderAddress: string;
  /** The proxies in front of the FEs, in the order in which a simulated client tries them. */
  readonly proxies: readonly ClientEndpoint[];
}

/**
 * The interval at which each FE gets each probe. With many FEs it grows, so that probes stay `LEAST_PAUSE_MS` apart.
 */
const PROBE_INTERVAL_MS = 250;
const LEAST_PAUSE_MS = 10;
const ANSWER_MS = 3000;
/**
 * The interval between test connections through a proxy. It is longer than that of the probes: FEs log each connection.
 */
const CONNECT_MS = 500;
/**
 * How long a test connection waits for each answer. A busy FE that has just started needs more than `ANSWER_MS` for its
 * first query (observed). A much longer wait would pile up connections on an FE that hangs.
 */
const NEW_CLIENT_ANSWER_MS = 10_000;

/**
 * Simulates clients while a run changes nodes, and measures the interruptions that they see. Starts with the first
 * operation that stops or starts a node. No step waits for a probe, and no probe keeps the process alive.
 */
export class ClientProbes {
  readonly #leaderAddress: string;
  readonly #clients: readonly ProbeClient[];
  readonly #readSession: ClientSession;
  #pendingRead: Promise<unknown> | null = null;
  #meter: InterruptionMeter | null = null;
  readonly #options: ProbesOptions;
  #timers: readonly NodeJS.Timeout[] = [];
  #result: ClientInterruption | null = null;

  constructor(options: ProbesOptions) {
    this.#leaderAddress = options.leaderAddress;
    this.#options = options;

    const kinds = ['read', 'write'] as const;
    this.#clients = options.frontends.flatMap(fe => kinds.map(kind => new ProbeClient(kind, fe, options)));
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

    for (const client of this.#clients) client.close();
    this.#readSession.close();
    return this.#result;
  }

  async #watchOperation(operation: Operation, work: () => Promise<void>): Promise<void> {
    const stopped = serviceStoppedBy(operation);
    if (stopped === null || isProxyOrMonitoringService(stopped.service)) return work();

    const meter = this.#startMeasuring();
    if (stopped.service !== 'starrocks-fe') return work();

    meter.beginStop(stopped.host);
    try {
      await work();
    } finally {
      meter.endStop(stopped.host);
    }
  }

  #startMeasuring(): InterruptionMeter {
    if (this.#meter !== null) return this.#meter;
    const meter = new InterruptionMeter(performance.now(), this.#leaderAddress);
    this.#meter = meter;

    let turn = 0;
    const pauseMs = Math.max(LEAST_PAUSE_MS, PROBE_INTERVAL_MS / this.#clients.length);
    const probeTimer = setInterval(() => {
      meter.tick(performance.now());
      const client = this.#clients[turn++ % this.#clients.length];
      if (client !== undefined) void this.#probeFrontend(client, meter);
    }, pauseMs).unref();

    const { proxies } = this.#options;
    const connectTimers =
      proxies.length === 0 ? [] : [setInterval(() => void this.#connectThroughProxy(meter), CONNECT_MS).unref()];
    const readTimer = setInterval(() => this.#readFromBackends(), STATEMENT_INTERVAL_MS).unref();
    this.#timers = [probeTimer, readTimer, ...connectTimers];

    this.#readFromBackends();
    return meter;
  }

  #readFromBackends(): void {
    const read = () => this.#readSession.ask(sql => sql.query(BACKEND_PROBE_SQL));
    this.#pendingRead ??= this.measure('be_reads', read).finally(() => {
      this.#pendingRead = null;
    });
  }

  async #connectThroughProxy(meter: InterruptionMeter): Promise<void> {
    const beginMs = performance.now();
    const error = await tryAsNewClient(this.#options);
    if (this.#result === null) meter.connected(error, { beginMs, endMs: performance.now() });
  }

  async #probeFrontend(client: ProbeClient, meter: InterruptionMeter): Promise<void> {
    // Skip a busy client. Also do not reconnect to a stopping FE, because it waits for all clients to disconnect.
    if (client.isBusy || (meter.isStopping(client.fe) && !client.isConnected)) return;

    const beginMs = performance.now();
    const isAnswered = await client.ask();
    const endMs = performance.now();

    if (this.#result !== null) return;
    if (isAnswered) meter.answered(client.kind, client.fe, endMs);
    else meter.failed(client.kind, client.fe, { beginMs, endMs });
  }
}

/**
 * Connects through one proxy after the other, until a query is answered. Like an application, it keeps the cluster's
 * global variables, because their time limits decide whether a slow FE fails the query.
 * @returns the error at the last proxy; null if one has answered
 */
function tryAsNewClient({ proxies, user, password }: ProbesOptions): Promise<string | null> {
  const queryThroughProxy = async ({ connect }: ClientEndpoint): Promise<void> => {
    const { sql } = await authenticateAtFe({ connect, user, password, timeoutMs: NEW_CLIENT_ANSWER_MS });
    await sql.query(FE_PROBE_SQL).finally(() => sql.close());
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

  constructor(kind: ProbeKind, { address, forward }: MachineRoute, { query_port, user, password }: ProbesOptions) {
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
      await this.#session.once(sql => sql.query(this.kind === 'read' ? FE_PROBE_SQL : LEADER_PROBE_SQL));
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
