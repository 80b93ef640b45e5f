/** The kinds of test statements that a run sends to measure interruptions: queries on BEs, INSERTs and Stream Loads. */
export const PROBE_STATEMENT_KINDS = ['be_reads', 'inserts', 'loads'] as const;
export type ProbeStatementKind = (typeof PROBE_STATEMENT_KINDS)[number];

/**
 * How much a run interrupted clients, as measured with test statements (probes). A kind of statement is absent if none
 * was sent, as in all records of releases before 0.4.0.
 */
export interface ClientInterruption
  extends Readonly<Partial<Record<ProbeStatementKind, StatementStats>>> {
  /** Queries that were sent to FEs which should have answered. */
  readonly probes: number;
  /** Probes that failed, by FE. Probes of an FE that the run itself had stopped are not counted at all. */
  readonly failed: Readonly<Record<string, number>>;
  /** Times in which no FE answered a query. */
  readonly reads: AvailabilityGaps;
  /** Times in which no FE reached the leader, which every load and every DDL statement needs. */
  readonly writes: AvailabilityGaps;
  /** New connections through the proxies of clients; absent if there are none that answered. */
  readonly connections?: ConnectionStats;
  /** The test rows that were written and lost; absent unless the run was asked to check writes. */
  readonly rows?: WriteProbeRowCounts;
  /** Why the last of the failed statements or connections failed, as a clause; absent if none did. */
  readonly last_error?: string;
}

/** Statements of one kind that a client sent one after the other. */
export interface StatementStats {
  readonly tried: number;
  readonly failed: number;
  /** Times from sending a statement until StarRocks acknowledged it or a later one. */
  readonly pauses: AvailabilityGaps;
}

/** Counts of probes that connected, sent one query and disconnected. */
export interface ConnectionStats {
  readonly tried: number;
  readonly failed: number;
}

/** Counts the test rows that StarRocks acknowledged during a run, and how many of them were missing afterwards. */
export interface WriteProbeRowCounts {
  readonly written: number;
  /** Number of acknowledged rows that were missing afterwards; null if the rows could not be read back. */
  readonly lost: number | null;
}

export interface AvailabilityGaps {
  readonly count: number;
  /** Length of the longest gap; 0 if there was no gap. */
  readonly longest_seconds: number;
  /** The change of leader during the longest gap; null if there was none. */
  readonly leader: { readonly from: string; readonly to: string } | null;
}

/** The kind of test statement: any FE answers a `read` by itself, while a `write` needs the leader. */
export type ProbeKind = 'read' | 'write';

/** A period of time, in milliseconds of a monotonic clock. */
interface Span {
  readonly beginMs: number;
  readonly endMs: number;
}

interface LeaderChange extends Span {
  readonly oldLeader: string;
  readonly newLeader: string;
}

/** The shortest time without answers that counts as a gap. A slow network or a busy machine can cause shorter ones. */
const SHORTEST_GAP_MS = 1000;

/** If two calls of `tick` are further apart than this, the runner itself was too busy to notice an answer. */
const BUSY_MS = 250;

/** Number of leader changes to keep. Each explains a gap that has just ended, so old ones are not needed. */
const MAX_LEADER_CHANGES = 10;

/** Sums up the results of test statements into the failures and gaps that clients noticed. Uses constant memory. */
export class InterruptionMeter {
  #nowMs: number;
  #lastBusyAtMs = Number.NEGATIVE_INFINITY;
  #leader: { readonly host: string; readonly lastSeenAtMs: number };
  #leaderChanges: readonly LeaderChange[] = [];
  #probeCount = 0;
  #isPaused = false;
  #connectionStats: ConnectionStats | null = null;
  readonly #gapTrackers: Readonly<Record<ProbeKind, GapTracker>>;
  readonly #statementCounts = new Map<ProbeStatementKind, StatementCount>();
  #lastError: string | null = null;
  readonly #failedProbesByFe = new Map<string, number>();
  /** FEs that have answered and were not stopped since. */
  readonly #fesExpectedToAnswer = new Set<string>();
  readonly #stoppingFes = new Set<string>();
  /** FEs that the run has ever stopped. */
  readonly #everStoppedFes = new Set<string>();

  constructor(now: number, leader: string) {
    this.#nowMs = now;
    this.#leader = { host: leader, lastSeenAtMs: now };
    this.#gapTrackers = { read: new GapTracker(now), write: new GapTracker(now) };
  }

  /** Notes that the runner is awake. Call it several times a second. */
  tick(now: number): void {
    const sinceLastTickMs = now - this.#nowMs;
    this.#nowMs = now;
    if (sinceLastTickMs <= BUSY_MS) return;

    this.#lastBusyAtMs = now;
    for (const tracker of Object.values(this.#gapTrackers)) tracker.leaveOut(sinceLastTickMs);
    for (const { gaps } of this.#statementCounts.values()) gaps.leaveOut(sinceLastTickMs);
  }

  /** Records that the probes have been answered and rest. The time until `resume` is no gap. */
  pause(now: number): void {
    this.tick(now);
    this.#isPaused = true;
    for (const tracker of Object.values(this.#gapTrackers)) tracker.rest(now);
  }

  /** Records that the probes await an answer again. */
  resume(now: number): void {
    if (!this.#isPaused) return;

    this.tick(now);
    this.#isPaused = false;
    for (const tracker of Object.values(this.#gapTrackers)) tracker.resume(now);
  }

  answered(kind: ProbeKind, fe: string, now: number): void {
    this.tick(now);
    if (!this.#isPaused) this.#gapTrackers[kind].end(now);
    if (kind === 'write') return;

    this.#probeCount += 1;
    if (!this.#stoppingFes.has(fe)) this.#fesExpectedToAnswer.add(fe);
  }

  failed(kind: ProbeKind, fe: string, { beginMs, endMs }: Span): void {
    this.tick(endMs);
    if (!this.#isPaused) this.#gapTrackers[kind].confirm();

    // Do not blame an FE for a failed write: without a leader, writes fail on every FE, which counts as a gap instead.
    if (kind === 'write' || !this.#fesExpectedToAnswer.has(fe) || this.#wasBusySince(beginMs))
      return;

    this.#probeCount += 1;
    this.#failedProbesByFe.set(fe, (this.#failedProbesByFe.get(fe) ?? 0) + 1);
  }

  /** Records that a client sends a statement. Call the returned function when it ends, with its error or null. */
  beginStatement(
    kind: ProbeStatementKind,
    begin: number,
  ): (error: string | null, end: number) => void {
    this.tick(begin);
    const count = this.#statementCounts.get(kind) ?? {
      attemptCount: 0,
      failureCount: 0,
      gaps: new GapTracker(begin),
    };
    this.#statementCounts.set(kind, count);
    count.gaps.resume(begin);

    return (error, end) => {
      this.tick(end);
      count.attemptCount += 1;
      if (error === null) return count.gaps.rest(end);

      count.failureCount += 1;
      this.#lastError = error;
    };
  }

  /** Counts a new connection through the proxies, with its error or null. Ignores failures before the first success. */
  connected(error: string | null, { beginMs, endMs }: Span): void {
    this.tick(endMs);
    const mayIgnoreFailure = this.#connectionStats === null || this.#wasBusySince(beginMs);
    if (error !== null && mayIgnoreFailure) return;

    const { tried, failed } = this.#connectionStats ?? { tried: 0, failed: 0 };
    this.#connectionStats = { tried: tried + 1, failed: failed + (error === null ? 0 : 1) };
    this.#lastError = error ?? this.#lastError;
  }

  /** Records that the run begins to stop this FE. Its failed probes do not count until it has answered again. */
  beginStop(fe: string): void {
    this.#stoppingFes.add(fe);
    this.#everStoppedFes.add(fe);
    this.#fesExpectedToAnswer.delete(fe);
  }

  /** Records that the operation that stopped this FE has ended. The FE may still be starting. */
  endStop(fe: string): void {
    this.#stoppingFes.delete(fe);
  }

  isStopping(fe: string): boolean {
    return this.#stoppingFes.has(fe);
  }

  /** Returns true from the moment when the run stops this FE until it has answered again. */
  isAway(fe: string): boolean {
    return this.#everStoppedFes.has(fe) && !this.#fesExpectedToAnswer.has(fe);
  }

  /** Records the current leader. Call it whenever a probe or an observation shows one. */
  recordLeader(host: string, now: number): void {
    const previous = this.#leader;
    this.#leader = { host, lastSeenAtMs: now };
    if (previous.host === host) return;

    const change = {
      oldLeader: previous.host,
      newLeader: host,
      beginMs: previous.lastSeenAtMs,
      endMs: now,
    };
    this.#leaderChanges = [...this.#leaderChanges, change].slice(-MAX_LEADER_CHANGES);
  }

  result(now: number): ClientInterruption {
    this.tick(now);

    const statements = [...this.#statementCounts].map(
      ([kind, { attemptCount, failureCount, gaps }]): [ProbeStatementKind, StatementStats] => [
        kind,
        { tried: attemptCount, failed: failureCount, pauses: this.#availabilityGaps(gaps, now) },
      ],
    );

    return {
      probes: this.#probeCount,
      failed: Object.fromEntries(this.#failedProbesByFe),
      reads: this.#availabilityGaps(this.#gapTrackers.read, now),
      writes: this.#availabilityGaps(this.#gapTrackers.write, now),
      ...Object.fromEntries(statements),
      ...(this.#lastError !== null && { last_error: this.#lastError }),
      ...(this.#connectionStats !== null && { connections: this.#connectionStats }),
    };
  }

  /** A statement that fails while the runner is too busy says nothing about the cluster. */
  #wasBusySince(timeMs: number): boolean {
    return this.#lastBusyAtMs >= timeMs;
  }

  #availabilityGaps(tracker: GapTracker, now: number): AvailabilityGaps {
    const { count, longest } = tracker.gaps(now);
    if (longest === null) return { count, longest_seconds: 0, leader: null };

    const change = this.#leaderChanges.find(
      ({ beginMs, endMs }) => beginMs < longest.endMs && endMs > longest.beginMs,
    );
    return {
      count,
      longest_seconds: Math.round((longest.endMs - longest.beginMs) / 100) / 10,
      leader: change === undefined ? null : { from: change.oldLeader, to: change.newLeader },
    };
  }
}

interface StatementCount {
  attemptCount: number;
  failureCount: number;
  readonly gaps: GapTracker;
}

interface GapSummary {
  readonly count: number;
  readonly longest: Span | null;
}

/** The time since the last answer, and the gaps before it. */
class GapTracker {
  #gapBeginMs: number;
  /**
   * False while no answer is awaited, and until the first probe has returned: before that, it is unknown whether the
   * FEs or the connections to them are slow.
   */
  #isGapCertain = false;
  #summary: GapSummary = { count: 0, longest: null };

  constructor(now: number) {
    this.#gapBeginMs = now;
  }

  end(now: number): void {
    this.#summary = this.gaps(now);
    this.#gapBeginMs = now;
    this.#isGapCertain = true;
  }

  /** Ends the current silence. The next one begins only with `resume`. */
  rest(now: number): void {
    this.end(now);
    this.#isGapCertain = false;
  }

  /** Begins a silence, unless one is already running. */
  resume(now: number): void {
    if (!this.#isGapCertain) this.end(now);
  }

  confirm(): void {
    this.#isGapCertain = true;
  }

  leaveOut(ms: number): void {
    this.#gapBeginMs += ms;
  }

  /** Returns the gaps so far. A silence that lasts until `now` is one too. */
  gaps(now: number): GapSummary {
    const { count, longest } = this.#summary;
    const length = now - this.#gapBeginMs;
    if (!this.#isGapCertain || length < SHORTEST_GAP_MS) return this.#summary;

    const isLonger = longest === null || length > longest.endMs - longest.beginMs;
    return {
      count: count + 1,
      longest: isLonger ? { beginMs: this.#gapBeginMs, endMs: now } : longest,
    };
  }
}
