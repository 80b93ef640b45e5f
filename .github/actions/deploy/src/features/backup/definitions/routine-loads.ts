import { sqlName } from '../../../base/sql-name.ts';
import { parseJobColumn } from '../../../remote/starrocks/loads/routine-load-rows.ts';
import type { RoutineLoad, RoutineLoadJob } from '../decide/routine-load.ts';
import type { Attempt, Queryable } from './sql-changes.ts';
import type { TableName } from './tables-and-views.ts';

type Properties = Readonly<Record<string, string>>;

export const showRoutineLoadsStatement = (database: string): string =>
  `SHOW ROUTINE LOAD FROM ${sqlName(database)}`;

export async function readRoutineLoads(
  sql: Queryable,
  database: string,
  attempt: Attempt,
): Promise<RoutineLoad[]> {
  const readRows = () => sql.query(showRoutineLoadsStatement(database));
  const rows = await attempt({ what: `routine loads of ${database}`, database }, [], readRows);

  const loads: RoutineLoad[] = [];
  for (const row of rows) {
    const {
      Name: name = '',
      TableName: table = '',
      State: state = '',
      Progress: progress = '',
    } = row;
    const { rowDelimiter = '\n' } = parseJobColumn(row['JobProperties']);
    const load = { database, table, name };

    const definition = { what: `definition of the routine load ${database}.${name}`, database };
    const job =
      row['DataSourceType'] === 'PULSAR'
        ? null
        : await attempt(definition, null, () => readJob(sql, load));
    loads.push({ ...load, state, progress: parseJobColumn(progress), rowDelimiter, job });
  }
  return loads;
}

async function readJob(
  sql: Queryable,
  { database, table, name }: TableName & { name: string },
): Promise<RoutineLoadJob | null> {
  const rows = await sql.query(`SHOW CREATE ROUTINE LOAD ${sqlName(database, name)}`);
  const [, text = ''] = Object.values(rows[0] ?? {});

  const onClause = ` on ${table}`;
  const body = text.slice(text.indexOf(onClause) + onClause.length);
  const [, clauses, properties = '', kafka = ''] =
    /^,?(.*)\nPROPERTIES\n(.*)\nFROM KAFKA\n(.*)$/s.exec(body) ?? [];
  if (clauses === undefined) return null;

  return {
    clauses: clauses.trim(),
    properties: pairsIn(properties),
    kafka: kafkaWithoutSecrets(pairsIn(kafka)),
  };
}

/** The properties of FROM KAFKA that are known to hold no secret. Unlike those of the job, they can have any key. */
const HARMLESS_KEY =
  /^(kafka_(broker_list|topic|partitions|offsets)|property\.(kafka_(default_offsets|partition_discovery)|(group|client)\.id|security\.protocol|sasl\.mechanisms?|sasl\.kerberos\.(service\.name|principal)|ssl\.\w+\.location|auto\.offset\.reset|isolation\.level|[\w.]+\.(ms|bytes)))$/;

export const kafkaWithoutSecrets = (kafka: Properties): Properties =>
  Object.fromEntries(
    Object.entries(kafka).map(([key, value]) => [key, HARMLESS_KEY.test(key) ? value : '******']),
  );

/** Parses a job's properties line by line. Each is on its own line, and its value stays as StarRocks shows it. */
function pairsIn(text: string): Properties {
  const pairs = [...text.matchAll(/^"([^"]+)"="(.*?)"(?=,\n"|\n\))/gms)].map(
    ([, key = '', value = '']) => {
      // Turn a character code back into its character: StarRocks shows `enclose` and `escape` as numbers, and CREATE
      // ROUTINE LOAD would take the first digit for the character.
      const isByte = /^(enclose|escape)$/.test(key) && /^\d+$/.test(value);
      return [key, isByte ? String.fromCharCode(Number(value)).replace('\0', '') : value];
    },
  );
  return Object.fromEntries(pairs.filter(([, value]) => value !== ''));
}
