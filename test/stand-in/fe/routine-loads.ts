/** Routine loads, with the states and texts of transcripts/4.1/routine-load. The broker is that of lab/kafka.ts. */
import { now, ownZone, timeIn } from '../process/clock.ts';
import { httpGet } from '../wire/http-request.ts';
import {
  asks,
  type CatalogRule,
  changes,
  NAME,
  plain,
  propertiesIn,
  TABLE,
  table,
} from './catalog-rule.ts';
import { type ClusterState, majorityOf, serves } from './cluster-state.ts';
import { authorize, onSystem, onTable } from './privileges.ts';
import type { Table } from './rows.ts';
import { needsBackend } from './schema-tables.ts';
import { analyzing, SqlError } from './sql-error.ts';
import { withNextVersion, withTable } from './written-tables.ts';

type Properties = Readonly<Record<string, string>>;

export interface RoutineLoad {
  readonly id: number;
  readonly database: string;
  readonly name: string;
  /** A job stays with its table if that gets another name. */
  readonly table_id: number;
  readonly clauses: string;
  readonly properties: Properties;
  readonly kafka: Properties;
  /** The next offset of each partition. */
  readonly offsets: Readonly<Record<string, number>>;
  readonly state: 'NEED_SCHEDULE' | 'RUNNING' | 'PAUSED' | 'STOPPED' | 'CANCELLED';
  /** The process of the leader whose memory has the state RUNNING, and the two texts. */
  readonly known_to: string | null;
  readonly reason: string;
  /** Only another message, or RESUME, replaces it. */
  readonly message: string;
  /** The end of each partition, as the last task has seen it. */
  readonly ends?: Readonly<Record<string, number>>;
  /** Stands in for the time of the newest loaded message. */
  readonly loaded_at?: number;
}

/** The messages of each partition. */
type Topic = readonly (readonly string[])[];

const reasonText = (code: number, text: string): string =>
  `ErrorReason{errCode = ${code}, msg='${text}'}`;

const NO_BACKEND = reasonText(
  4,
  'Job failed to fetch all current partition with error [Failed to send get kafka partition info request. err: No alive backends]',
);
const LOST_REPLICAS = reasonText(
  3,
  'failed to create task: Tablet lost replicas. Check if any backend is down or not. tablet_id: 10556',
);
const BAD_ROWS = reasonText(
  102,
  "Current error rows: 1 is more than max error num: 0. Check the 'TrackingSQL' field for detailed information.",
);
const BROKER_AWAY =
  'failed to check task ready to execute, err: Local: All broker connections are down';
const NO_NEW_DATA = 'there is no new data in kafka, wait for 10 seconds to schedule again';

const withTime = (message: string): string => `[${timeIn(ownZone, now())}] ${message}`;

const isOpen = ({ state }: RoutineLoad): boolean => state !== 'STOPPED' && state !== 'CANCELLED';

const tableOf = ({ databases }: ClusterState, job: RoutineLoad) =>
  Object.entries(databases?.[job.database] ?? {}).find(([, { id }]) => id === job.table_id);

const withJob = (state: ClusterState, job: RoutineLoad): ClusterState => ({
  ...state,
  routine_loads: (state.routine_loads ?? []).map(one => (one.id === job.id ? job : one)),
});

const groupOf = ({ kafka, name, id }: RoutineLoad): string =>
  kafka['property.group.id'] ?? `${name}_${id}`;

/** Commits each job's offsets to its group. @returns the topics by the id of their job, if the broker answers */
export async function fetchTopics(
  { routine_loads = [] }: ClusterState,
  from: string,
): Promise<Map<number, Topic>> {
  const topics = new Map<number, Topic>();
  for (const job of routine_loads.filter(isOpen)) {
    const { id, kafka, offsets } = job;
    const [host = '', port] = (kafka['kafka_broker_list'] ?? '').split(':');
    const answer = await httpGet(
      { host, port: Number(port), from },
      `/${kafka['kafka_topic']}/${groupOf(job)}/${Object.values(offsets)}`,
      1500,
    ).catch(() => null);
    if (answer !== null) topics.set(id, JSON.parse(answer.body));
  }
  return topics;
}

/**
 * Moves each job by one step.
 * @param leader the process of the leader
 * @param batchSize the most messages that a task takes of a partition. StarRocks counts their bytes.
 */
export const runRoutineLoads = (
  state: ClusterState,
  leader: string,
  topics: ReadonlyMap<number, Topic>,
  batchSize: number,
): ClusterState =>
  (state.routine_loads ?? [])
    .filter(isOpen)
    .reduce((at, job) => advance(at, knownTo(leader, job), topics.get(job.id), batchSize), state);

const knownTo = (leader: string, job: RoutineLoad): RoutineLoad =>
  (job.known_to ?? leader) === leader
    ? { ...job, known_to: leader }
    : {
        ...job,
        known_to: leader,
        reason: '',
        message: '',
        state: job.state === 'PAUSED' ? 'PAUSED' : 'NEED_SCHEDULE',
      };

function advance(
  state: ClusterState,
  job: RoutineLoad,
  topic: Topic | undefined,
  batchSize: number,
): ClusterState {
  const becomes = (change: Partial<RoutineLoad>) => withJob(state, { ...job, ...change });
  const [name, target] = tableOf(state, job) ?? [];
  if (name === undefined || target === undefined)
    return becomes({ state: 'CANCELLED', reason: reasonText(6, 'table not exist') });
  const serving = state.backends.filter(serves).map(({ id }) => id);
  if (job.state === 'PAUSED')
    return becomes(
      job.reason === LOST_REPLICAS && state.backends.every(serves)
        ? { state: 'NEED_SCHEDULE', reason: '' }
        : {},
    );
  if (job.state === 'NEED_SCHEDULE')
    return becomes(
      serving.length === 0 ? { state: 'PAUSED', reason: NO_BACKEND } : { state: 'RUNNING' },
    );
  if (target.backends.filter(id => serving.includes(id)).length < majorityOf(target.replicas))
    return becomes({ state: 'PAUSED', reason: LOST_REPLICAS });
  if (topic === undefined) return becomes({ message: withTime(BROKER_AWAY) });
  const partitions = [...topic.entries()].filter(
    ([at]) => !('kafka_partitions' in job.kafka) || at in job.offsets,
  );
  const startsAtEnd = job.kafka['property.kafka_default_offsets'] !== 'OFFSET_BEGINNING';
  const batches = partitions.map(([at, all]) => {
    const start = job.offsets[at] ?? (startsAtEnd ? all.length : 0);
    return { at, start, messages: all.slice(start, start + batchSize) };
  });
  const rows = batches.flatMap(({ messages }) => messages).map(message => rowOf(job, message));
  const offsets = Object.fromEntries(
    batches.map(({ at, start, messages }) => [at, start + messages.length]),
  );
  const ends = Object.fromEntries(partitions.map(([at, all]) => [at, all.length]));
  if (rows.length === 0) return becomes({ offsets, ends, message: withTime(NO_NEW_DATA) });
  if (rows.some(Number.isNaN)) return becomes({ offsets, state: 'PAUSED', reason: BAD_ROWS });
  return withTable(
    becomes({ offsets, ends, loaded_at: now() }),
    { database: job.database, table: name },
    one => ({
      ...withNextVersion(one),
      rows: [...one.rows, ...rows],
    }),
  );
}

/** The only expression that the stand-in computes, with or without its parentheses. */
const ARITHMETIC = /id ?= ?(\(?)n \+ (\d+)\)? \* (\d+)/;

/** A message is a number, or JSON with the number `n`. */
function rowOf({ clauses }: RoutineLoad, message: string): number {
  const n = Number(message.replace(/^\{"n":(\d+)\}$/, '$1'));
  const [, bracket, summand = 0, factor = 1] = ARITHMETIC.exec(clauses) ?? [];
  return bracket ? (n + Number(summand)) * Number(factor) : n + Number(summand) * Number(factor);
}

const byPartition = (
  { offsets }: RoutineLoad,
  value: (next: number, at: string) => unknown,
): string =>
  JSON.stringify(
    Object.fromEntries(Object.entries(offsets).map(([at, next]) => [at, String(value(next, at))])),
  );

const rowsOf = (state: ClusterState, jobs: readonly RoutineLoad[]): Table['rows'] =>
  jobs.map(job => [
    String(job.id),
    job.name,
    job.database,
    tableOf(state, job)?.[0] ?? String(job.table_id),
    job.state,
    byPartition(job, next => (next ? next - 1 : 'OFFSET_ZERO')),
    job.reason,
    job.message,
    job.loaded_at === undefined ? '{}' : byPartition(job, () => job.loaded_at),
    JSON.stringify({ 'group.id': groupOf(job) }),
    byPartition(job, (next, at) => Math.max(0, (job.ends?.[at] ?? 0) - next + 1)),
  ]);

/** StarRocks drops parentheses and quotes, and lists the partitions of every job. */
function shownStatement(state: ClusterState, job: RoutineLoad): string {
  const list = (all: Properties) =>
    `(\n${Object.entries(all)
      .map(([key, value]) => `"${key}"="${value}"`)
      .join(',\n')}\n)`;
  const clauses = job.clauses
    .replace(ARITHMETIC, 'id=n + $2 * $3')
    .replaceAll('`', '')
    .replace(/^(?=COLUMNS TERMINATED)/, '\n ')
    .replace(/(^|, )(?=COLUMNS \()/, ',\n');
  const kafka = { ...job.kafka, kafka_partitions: Object.keys(job.offsets).join() };
  return `CREATE ROUTINE LOAD ${job.database}.${job.name} on ${tableOf(state, job)?.[0]}${clauses}\nPROPERTIES\n${list({ format: 'csv', ...job.properties })}\nFROM KAFKA\n${list(kafka)};`;
}

const openJobs = (
  { routine_loads = [] }: ClusterState,
  database?: string,
  name?: string,
): RoutineLoad[] =>
  routine_loads.filter(
    job => isOpen(job) && job.database === plain(database) && job.name === plain(name ?? job.name),
  );

export const ROUTINE_LOAD_RULES: readonly CatalogRule[] = [
  [
    `CREATE ROUTINE LOAD ${TABLE} ON (${NAME}) ?(COLUMNS.*?)? PROPERTIES (\\(.*\\)) FROM KAFKA (\\(.*\\))`,
    ([database, name, target, clauses = '', properties, source]) =>
      changes(onTable({ database: plain(database), table: plain(target) }, 'INSERT'), state => {
        const table_id = state.databases?.[plain(database)]?.[plain(target)]?.id;
        if (table_id === undefined) throw analyzing(`Unknown table '${plain(target)}'`);
        if (openJobs(state, database, name).length > 0)
          throw new SqlError(`Name ${plain(name)} already used in db ${plain(database)}`);
        const kafka = propertiesIn(source);
        const starts = kafka['kafka_offsets']?.split(',') ?? [];
        const offsets = Object.fromEntries(
          kafka['kafka_partitions']?.split(',').map((one, at) => [one, Number(starts[at])]) ?? [],
        );
        const job: RoutineLoad = {
          id: state.next_id,
          database: plain(database),
          name: plain(name),
          table_id,
          clauses,
          properties: propertiesIn(properties),
          kafka,
          offsets,
          state: 'NEED_SCHEDULE',
          known_to: null,
          reason: '',
          message: '',
        };
        return {
          ...state,
          next_id: state.next_id + 1,
          routine_loads: [...(state.routine_loads ?? []), job],
        };
      }),
  ],
  [
    `(PAUSE|RESUME|STOP) ROUTINE LOAD FOR ${TABLE}`,
    ([verb, database, name]) =>
      changes(onSystem(), (state, { user }) => {
        const [job] = openJobs(state, database, name);
        if (job === undefined)
          throw analyzing(`Routine load job [${plain(name)}] not found when checking privilege`);
        authorize(state, user, {
          kind: 'insertRow',
          database: job.database,
          table: tableOf(state, job)?.[0] ?? '',
          row: 0,
        });
        if (verb !== 'PAUSE')
          return withJob(state, {
            ...job,
            state: verb === 'STOP' ? 'STOPPED' : 'NEED_SCHEDULE',
            reason: '',
            message: '',
          });
        if (job.state === 'PAUSED') throw new SqlError('Could not transform PAUSED to PAUSED');
        return withJob(state, {
          ...job,
          state: 'PAUSED',
          reason: reasonText(100, `User ${user} pauses routine load job`),
        });
      }),
  ],
  [
    `SHOW ROUTINE LOAD FROM (${NAME})`,
    ([database]) =>
      asks(onSystem(), state =>
        table(
          'Id Name DbName TableName State Progress ReasonOfStateChanged OtherMsg TimestampProgress CustomProperties OffsetLag',
          rowsOf(state, openJobs(state, database)),
        ),
      ),
  ],
  [
    'SELECT \\*(, @@system_time_zone AS FE_TIME_ZONE)? FROM information_schema\\.routine_load_jobs',
    ([asksZone]) =>
      asks(onSystem(), state => {
        needsBackend(state);
        return table(
          `ID NAME DB_NAME TABLE_NAME STATE PROGRESS REASONS_OF_STATE_CHANGED OTHER_MSG TIMESTAMP_PROGRESS CUSTOM_PROPERTIES OFFSET_LAG${asksZone ? ' FE_TIME_ZONE' : ''}`,
          rowsOf(state, state.routine_loads ?? []).map(row => (asksZone ? [...row, ownZone] : row)),
        );
      }),
  ],
  [
    `SHOW CREATE ROUTINE LOAD ${TABLE}`,
    ([database, name]) =>
      asks(onSystem(), state => ({
        columns: ['Job', 'Create Job'],
        rows: openJobs(state, database, name).map(job => [job.name, shownStatement(state, job)]),
      })),
  ],
];
