/**
 * The clients of a site, and StarRocks' work for them. Each job is a generator that yields the seconds until its next
 * move. The rules for writes are those of OlapTableSink.java and OlapTableTxnStateListener.java.
 */
import { isRunning, type Node, nodesOfKind, type Site } from '../words/site.ts';
import { currentStage } from '../words/stage.ts';
import type { Day, Job } from './day.ts';
import { firstTables, newTable, quorumOf, type StoredTable } from './tables.ts';
import type { Cause, Work } from './trace.ts';

type Moves<Result = void> = Generator<number, Result>;

/** Work that has begun, and has not ended. */
interface OpenWork {
  readonly work: Work;
  /** The keys of the nodes whose end would break it. */
  nodes: readonly string[];
}

export interface Transaction extends OpenWork {
  readonly id: number;
  readonly table: StoredTable;
  /** The BackendIds that get its rows. */
  writers: readonly string[];
  preparedMs: number | null;
}

export interface RoutineLoad {
  readonly name: string;
  readonly table: string;
  offset: number;
  /** null while it runs; '' if only an earlier leader knew the reason. */
  pauseReason: string | null;
}

const REPAIR_MS = 8000;
const LONG_WORK_MS = 120_000;
const LATE_MS = 3000;
const RETRY_SECONDS = 5;
/** A draining BE gives a table away so long after the last transaction that began before the drain. */
const COPY_SECONDS = 20;

const site = (): Site => currentStage().site;

export class Warehouse {
  tables: StoredTable[];
  readonly transactions = new Set<Transaction>();
  /** Backups, schema changes and queries. */
  readonly tasks = new Set<OpenWork>();
  readonly routineLoads: RoutineLoad[] = [];
  readonly draining = new Set<string>();
  readonly history: Work[] = [];
  readonly #day: Day;
  readonly #agenda: { dueMs: number; readonly moves: Moves }[] = [];
  /** By the key of a node, since when it has been blacklisted or stopping. */
  readonly #absences = new Map<string, Cause>();
  /** The nodes that have got their signal, and have not started again. */
  readonly #stopping = new Set<string>();
  #lastLeader: Cause | null = null;
  /** Milliseconds since the change began. */
  #nowMs = 0;
  #lastId = 1000;
  #commits = 0;

  constructor(day: Day) {
    this.#day = day;
    const backendIds = nodesOfKind(site(), 'be').map(({ id }) => id);
    this.tables = firstTables(day, backendIds, site().desired.default_replication_num);
    for (const job of day.jobs)
      this.#agenda.push({ dueMs: job.firstAt * 1000, moves: this.#repeat(job) });
    this.runUntil(0);
  }

  /** Plays all moves up to this time. The site stays as it is. */
  runUntil(endMs: number): void {
    for (;;) {
      let next = this.#agenda[0];
      for (const entry of this.#agenda) if (entry.dueMs < (next?.dueMs ?? 0)) next = entry;
      if (next === undefined || next.dueMs > endMs) break;

      this.#nowMs = next.dueMs;
      this.#repairReplicas();
      const { done, value: seconds } = next.moves.next();
      if (done) this.#agenda.splice(this.#agenda.indexOf(next), 1);
      else next.dueMs += seconds * 1000;
    }
    this.#nowMs = endMs;
    this.#repairReplicas();
  }

  isLate({ late }: StoredTable, backendId: string): boolean {
    return late?.backendId === backendId && late.untilMs > this.#nowMs;
  }

  /** When the work that runs now will have ended. */
  get busyUntilMs(): number {
    const open = [...this.transactions, ...this.tasks].filter(({ work }) => work.kind !== 'query');
    return Math.max(this.#nowMs, ...open.map(({ work }) => work.dueMs));
  }

  get nextEndOfLongWorkMs(): number {
    const ends = [...this.transactions, ...this.tasks].flatMap(
      ({ work: { kind, beganMs, dueMs } }) =>
        kind !== 'query' && dueMs - beganMs > LONG_WORK_MS && dueMs > this.#nowMs ? dueMs : [],
    );
    return Math.min(...ends);
  }

  noteBlacklisting({ key }: Node): void {
    this.#absences.set(key, { role: 'BE', node: key, atMs: this.#nowMs });
  }

  /** The node gets no new statement. Returns the milliseconds that its running ones still need. */
  beginStop(node: Node): number {
    const { key, kind, host } = node;
    const role = kind === 'be' ? 'BE' : host === site().leader ? 'leader' : 'follower';
    this.#stopping.add(key);
    this.#absences.set(key, { role, node: key, atMs: this.#nowMs });

    const statements = [...this.tasks, ...this.transactions].filter(
      ({ work, nodes }) =>
        nodes.includes(key) && (work.kind === 'query' || (kind !== 'be' && hasSession(work))),
    );
    return Math.max(0, ...statements.map(({ work }) => work.dueMs - this.#nowMs));
  }

  /** Breaks the work that needs this node. A prepared transaction needs none. */
  endProcess({ key, kind, host }: Node): void {
    const wasLeader = kind !== 'be' && host === site().leader;
    const cause = this.#causeOf(key);
    if (wasLeader) {
      this.#lastLeader = cause;
      for (const job of this.routineLoads) if (job.pauseReason !== null) job.pauseReason = '';
    }

    for (const open of [...this.transactions, ...this.tasks]) {
      if (!open.nodes.includes(key)) continue;
      open.work.brokenBy ??= cause;
      this.transactions.delete(open as Transaction);
      if (open.work.kind === 'query') this.tasks.delete(open);
    }
  }

  noteStart({ key }: Node): void {
    this.#stopping.delete(key);
  }

  decommission(backendId: string): void {
    this.draining.add(backendId);
    this.#agenda.push({ dueMs: this.#nowMs, moves: this.#drain(backendId) });
  }

  *#repeat(job: Job): Moves {
    const fallback = job.kind === 'rebuild' ? 'totals' : 'orders';
    const table = this.tables.some(({ name }) => name === job.table) ? job.table : fallback;
    const feed: RoutineLoad = {
      name: `feed${this.#lastId++}`,
      table,
      offset: 0,
      pauseReason: null,
    };
    if (job.kind === 'routine load') this.routineLoads.push(feed);

    for (;;) {
      if (job.kind === 'routine load') yield* this.#runTask(job, feed);
      else if (job.kind === 'rebuild') yield* this.#rebuild(job, table);
      else if (job.kind === 'stream load' || job.kind === 'insert')
        yield* this.#load(job, this.#tableNamed(table), table);
      else yield* this.#runOnAllBackends(job, table);

      if (job.pause === null) return;
      yield job.pause;
    }
  }

  /** Returns whether it has got its rows in. */
  *#load(job: Job, table: StoredTable, name: string): Moves<boolean> {
    const work = this.#begin(job, name);
    const writers = this.#chosenBackends().filter(({ id }) => holds(table, id));
    const nodes = [...writers.map(({ key }) => key), ...this.#frontendsOf(work)];
    const transaction: Transaction = {
      work,
      nodes,
      id: this.#lastId,
      table,
      writers: writers.map(({ id }) => id),
      preparedMs: null,
    };

    this.#failUnless(transaction, id => transaction.writers.includes(id));
    const gone = writers.find(node => !isRunning(site(), node));
    if (gone !== undefined) work.brokenBy ??= this.#causeOf(gone.key);
    if (work.brokenBy !== undefined) {
      yield RETRY_SECONDS;
      return false;
    }

    this.transactions.add(transaction);
    yield job.lasts;
    this.#failUnless(
      transaction,
      id => transaction.writers.includes(id) && !table.outdated.has(id),
    );
    if (work.brokenBy !== undefined) {
      this.transactions.delete(transaction);
      return false;
    }

    Object.assign(transaction, { nodes: [], preparedMs: this.#nowMs });
    const commit = this.#commit(transaction, job.prepared ?? 0);
    if (job.prepared === undefined) yield* commit;
    else this.#agenda.push({ dueMs: this.#nowMs, moves: commit });
    return true;
  }

  /** Marks the load as broken if there is no leader, or if a tablet has too few of such replicas. */
  #failUnless({ work, table }: Transaction, counts: (backendId: string) => boolean): void {
    if (site().leader === null && this.#lastLeader !== null) work.brokenBy ??= this.#lastLeader;

    const short = table.tablets.find(ids => ids.filter(counts).length < quorumOf(table));
    if (short === undefined) return;
    const lacking = nodesOfKind(site(), 'be').filter(({ id }) => short.includes(id) && !counts(id));
    const [latest] = lacking.map(({ key }) => this.#causeOf(key)).sort((a, b) => b.atMs - a.atMs);
    if (latest !== undefined) work.brokenBy ??= latest;
  }

  *#commit(transaction: Transaction, afterSeconds: number): Moves {
    const { table, writers } = transaction;
    const publishes = (id: string): boolean =>
      writers.includes(id) && site().nodes.some(node => node.id === id && isRunning(site(), node));

    if (afterSeconds > 0) yield afterSeconds;
    const hasQuorum = (ids: readonly string[]) => ids.filter(publishes).length >= quorumOf(table);
    while (site().leader === null || !table.tablets.every(hasQuorum)) yield RETRY_SECONDS;

    this.transactions.delete(transaction);
    table.hasRowsSinceMs ??= this.#nowMs;
    const backendIds = [...new Set(table.tablets.flat())];
    for (const id of backendIds) if (!publishes(id)) table.outdated.set(id, null);

    const { lateEvery } = this.#day;
    this.#commits += 1;
    if (lateEvery === null || this.#commits % lateEvery !== 0 || table.replicas < 3) return;
    const backendId = backendIds[(this.#commits / lateEvery) % backendIds.length] ?? '';
    table.late = { backendId, untilMs: this.#nowMs + LATE_MS };
  }

  /** StarRocks pauses the job for good if a task finds too few replicas. */
  *#runTask(job: Job, feed: RoutineLoad): Moves {
    const table = this.#tableNamed(feed.table);
    if (feed.pauseReason !== null || site().leader === null) return yield RETRY_SECONDS;

    const chosen = this.#chosenBackends().map(({ id }) => id);
    const canBegin = table.tablets.every(
      ids => ids.filter(id => chosen.includes(id)).length >= quorumOf(table),
    );
    if (!canBegin) feed.pauseReason = "ErrorReason{errCode = 3, msg='Tablet lost replicas'}";
    else if (yield* this.#load(job, table, feed.table)) feed.offset += 1;
  }

  /** Fills a new table, and swaps it with the old one, as dbt does. It waits while there are too few BEs for a new table. */
  *#rebuild(job: Job, name: string): Moves {
    const old = this.#tableNamed(name);
    const backendIds = this.#chosenBackends().flatMap(node =>
      this.draining.has(node.id) || !isRunning(site(), node) ? [] : node.id,
    );
    if (backendIds.length < old.replicas || site().leader === null) return yield RETRY_SECONDS;

    const built = newTable({ ...old, name: `${name}__dbt_tmp` }, this.#lastId++, backendIds);
    this.tables = [...this.tables, built];
    const isFilled = yield* this.#load(job, built, name);

    this.tables = this.tables.filter(table => table !== built);
    if (!isFilled) return;
    const hasRowsSinceMs = old.hasRowsSinceMs ?? built.hasRowsSinceMs;
    this.tables = this.tables.map(table =>
      table.name === name ? { ...built, name, hasRowsSinceMs } : table,
    );
  }

  *#runOnAllBackends(job: Job, table: string): Moves {
    const work = this.#begin(job, table);
    const isQuery = job.kind === 'query';
    const backends = isQuery
      ? this.#chosenBackends().filter(({ key }) => !this.#stopping.has(key))
      : nodesOfKind(site(), 'be').filter(({ id }) => this.tables.some(one => holds(one, id)));
    const task = { work, nodes: [...backends.map(({ key }) => key), ...this.#frontendsOf(work)] };

    this.tasks.add(task);
    yield job.lasts;
    this.tasks.delete(task);
  }

  /** A replica leaves when the transactions of its table that are older than the drain have ended. */
  *#drain(backendId: string): Moves {
    const watermark = this.#lastId;
    const leaving = site().nodes.find(({ id }) => id === backendId);
    for (;;) {
      yield COPY_SECONDS;
      const staying = nodesOfKind(site(), 'be').flatMap(({ id }) => (id === backendId ? [] : id));
      const open = [...this.transactions].filter(({ id }) => id <= watermark);
      for (const table of this.tables) {
        if (!holds(table, backendId) || open.some(one => one.table === table)) continue;
        table.tablets = table.tablets.map(ids =>
          ids.map(id => (id === backendId && staying.find(other => !ids.includes(other))) || id),
        );
        // The later loads write to the new replicas too.
        for (const transaction of this.transactions) {
          if (transaction.table !== table) continue;
          transaction.writers = staying;
          transaction.nodes = transaction.nodes.filter(key => key !== leaving?.key);
        }
      }
      if (!this.tables.some(table => holds(table, backendId))) break;
    }
    for (const task of this.tasks)
      if (task.work.kind !== 'query') task.nodes = task.nodes.filter(key => key !== leaving?.key);
  }

  #repairReplicas(): void {
    for (const { outdated } of this.tables) {
      for (const [id, sinceMs] of outdated) {
        const { leader, frontends, heartbeats, nodes } = site();
        const node = nodes.find(one => one.id === id);
        const mayRepair =
          leader !== null &&
          frontends[leader]?.settings['tablet_sched_max_scheduling_tablets'] !== '0' &&
          node !== undefined &&
          heartbeats[node.key]?.isAlive === true &&
          isRunning(site(), node);
        if (!mayRepair) outdated.set(id, null);
        else if (sinceMs === null) outdated.set(id, this.#nowMs);
        else if (this.#nowMs - sinceMs >= REPAIR_MS) outdated.delete(id);
      }
    }
  }

  #begin({ kind, lasts }: Job, table: string): Work {
    const label = `${kind.replace(' ', '-')}-${++this.#lastId}`;
    const work = { kind, label, table, beganMs: this.#nowMs, dueMs: this.#nowMs + lasts * 1000 };
    this.history.push(work);
    return work;
  }

  /** The BEs that the leader takes for alive, and has not blacklisted. */
  #chosenBackends(): Node[] {
    const { leader, frontends, heartbeats, nodes } = site();
    const blacklist = frontends[leader ?? Object.keys(frontends)[0] ?? '']?.blacklist ?? [];
    return nodes.filter(
      ({ kind, key, id }) =>
        kind === 'be' && heartbeats[key]?.isAlive === true && !blacklist.includes(id),
    );
  }

  /** Returns the FEs that work needs: the leader for all but queries, and for a statement the FE of its session. */
  #frontendsOf(work: Work): string[] {
    const { leader, frontends } = site();
    const all = nodesOfKind(site(), 'follower', 'observer');
    const open = all.filter(({ key, host }) => host in frontends && !this.#stopping.has(key));
    const session = hasSession(work) ? open[this.#lastId % open.length] : undefined;
    return all.flatMap(node =>
      node === session || (node.host === leader && work.kind !== 'query') ? node.key : [],
    );
  }

  #tableNamed(name: string): StoredTable {
    const table = this.tables.find(one => one.name === name);
    if (table === undefined) throw new Error(`there is no table ${name}`);
    return table;
  }

  #causeOf(key: string): Cause {
    return this.#absences.get(key) ?? { role: 'BE', node: key, atMs: this.#nowMs };
  }
}

const hasSession = ({ kind }: Work): boolean => ['query', 'insert', 'rebuild'].includes(kind);

export const holds = ({ tablets }: StoredTable, backendId: string): boolean =>
  tablets.some(ids => ids.includes(backendId));
