import { sqlName } from '../../../base/sql-name.ts';
import { propertyList } from '../../../remote/starrocks/quoting.ts';
import { sqlTokens } from '../../../remote/starrocks/split-statements.ts';
import type { Attempt, Queryable } from './sql-changes.ts';
import type { TableName } from './tables-and-views.ts';

type Properties = Readonly<Record<string, string>>;

/**
 * A routine load as a backup records it. A restore never recreates a routine load, because the new job would start
 * loading at once, and only the user knows which messages its Kafka topic holds by then.
 */
export interface RoutineLoad extends TableName {
  readonly name: string;
  /** The job's state: `RUNNING`, `PAUSED` or `NEED_SCHEDULE`; '' in a backup of format 1. */
  readonly state: string;
  /** By partition of the topic: the last offset that was loaded, or a word such as `OFFSET_BEGINNING`. */
  readonly progress: Properties;
  /** The job's definition; null if StarRocks does not show it, as for loads from Pulsar. */
  readonly job: RoutineLoadJob | null;
}

interface RoutineLoadJob {
  /** The SQL clauses of CREATE ROUTINE LOAD for the separators, COLUMNS, PARTITION and WHERE. */
  readonly clauses: string;
  readonly properties: Properties;
  readonly kafka: Properties;
}

export async function readRoutineLoads(sql: Queryable, database: string, attempt: Attempt): Promise<RoutineLoad[]> {
  const loads: RoutineLoad[] = [];
  const list = () => sql.query(`SHOW ROUTINE LOAD FROM ${sqlName(database)}`);
  for (const row of await attempt({ what: `routine loads of ${database}`, database }, [], list)) {
    const { Name: name = '', TableName: table = '', State: state = '', Progress: progress = '' } = row;
    const offsets = [...progress.matchAll(/"([^"]+)":"?([^",}]+)/g)].map(match => match.slice(1));
    const load = { database, table, name };
    const about = { what: `definition of the routine load ${database}.${name}`, database };
    const job = row['DataSourceType'] === 'PULSAR' ? null : await attempt(about, null, () => readJob(sql, load));
    loads.push({ ...load, state, progress: Object.fromEntries(offsets), job });
  }
  return loads;
}

async function readJob(
  sql: Queryable,
  { database, table, name }: TableName & { name: string },
): Promise<RoutineLoadJob | null> {
  const rows = await sql.query(`SHOW CREATE ROUTINE LOAD ${sqlName(database, name)}`);
  const [, text = ''] = Object.values(rows[0] ?? {});
  const rest = text.slice(text.indexOf(` on ${table}`) + ` on ${table}`.length);
  const [, clauses, properties = '', kafka = ''] = /^,?(.*)\nPROPERTIES\n(.*)\nFROM KAFKA\n(.*)$/s.exec(rest) ?? [];
  if (clauses === undefined) return null;
  return { clauses: clauses.trim(), properties: pairsIn(properties), kafka: withoutSecrets(pairsIn(kafka)) };
}

/** The properties of FROM KAFKA that are known to hold no secret. Unlike those of the job, they can have any key. */
const HARMLESS =
  /^(kafka_(broker_list|topic|partitions|offsets)|property\.(kafka_default_offsets|(group|client)\.id|security\.protocol|sasl\.mechanisms?|sasl\.kerberos\.(service\.name|principal)|ssl\.\w+\.location|auto\.offset\.reset|isolation\.level|[\w.]+\.(ms|bytes)))$/;

const withoutSecrets = (kafka: Properties): Properties =>
  Object.fromEntries(Object.entries(kafka).map(([key, value]) => [key, HARMLESS.test(key) ? value : '******']));

/** Whether the clauses stay inside their place in a statement. StarRocks does not quote the names of their columns. */
function areContained(clauses: string): boolean {
  // Only a quote that is never closed can swallow the last dot.
  const tokens = sqlTokens(`${clauses}\n.`).map(({ text }) => text);
  return tokens.at(-1) === '.' && !tokens.some(one => /^(--|\/\*|\$\$|[;#\\]|(PROPERTIES|FROM|SELECT)$)/i.test(one));
}

/** Parses a job's properties line by line. Each is on its own line, and its value stays as StarRocks shows it. */
function pairsIn(text: string): Properties {
  const pairs = [...text.matchAll(/^"([^"]+)"="(.*?)"(?=,\n"|\n\))/gms)].map(([, key = '', value = '']) => {
    // Turn a character code back into its character: StarRocks shows `enclose` and `escape` as numbers, and CREATE
    // ROUTINE LOAD would take the first digit for the character.
    const isByte = /^(enclose|escape)$/.test(key) && /^\d+$/.test(value);
    return [key, isByte ? String.fromCharCode(Number(value)).replace('\0', '') : value];
  });
  return Object.fromEntries(pairs.filter(([, value]) => value !== ''));
}

/** Since July 2026, StarRocks escapes `\` and `"` in three properties. A bare `"` marks the text of an older release. */
function unescaped([key, value]: [string, string]): [string, string] {
  const isEscaped = /^(jsonpaths|json_root|merge_condition)$/.test(key) && /^([^"\\]|\\["\\])*$/.test(value);
  return [key, isEscaped ? value.replace(/\\(.)/g, '$1') : value];
}

/** Returns the Kafka offset that follows the last loaded one, at which a new job continues (KafkaProgress.java). */
const nextOffset = (last: string): string =>
  last === 'OFFSET_ZERO' ? '0' : /^\d+$/.test(last) ? String(BigInt(last) + 1n) : last;

/** Returns a note that tells the user how to recreate a routine load at the Kafka offsets that the backup recorded. */
export function recreateRoutineLoadInstructions({ database, table, name, state, progress, job }: RoutineLoad): string {
  const stopped = `The routine load ${database}.${name} did not come back${state === 'PAUSED' ? '; it was paused' : ''}.`;
  if (state === '') return `${stopped} This backup does not know its offsets. Create it again.`;
  if (job === null || !areContained(job.clauses))
    return `${stopped} It wrote into ${table}, and had reached ${JSON.stringify(progress)}.`;
  const offsets = Object.keys(progress).length > 0 && {
    kafka_partitions: Object.keys(progress).join(','),
    kafka_offsets: Object.values(progress).map(nextOffset).join(','),
  };
  const clauses = job.clauses === '' ? '' : ` ${job.clauses.replaceAll(',\n', ', ')}`;
  const properties = Object.fromEntries(Object.entries(job.properties).map(unescaped));
  const statement = `CREATE ROUTINE LOAD ${sqlName(database, name)} ON ${sqlName(table)}${clauses} PROPERTIES (${propertyList(properties)}) FROM KAFKA (${propertyList({ ...withoutSecrets(job.kafka), ...offsets })});`;
  const secrets = /\*{3}/.test(statement) ? ', with its secrets in place of the asterisks' : '';
  const from =
    offsets === false
      ? 'It had no offsets yet. This starts it'
      : 'It may load again what came between the start of the backup and its snapshot. This starts it at the offsets of the backup';
  return `${stopped} ${from}${secrets}: ${statement}`;
}
