import { sqlName } from '../../../base/sql-name.ts';
import type { SqlRow } from '../../../remote/starrocks/session/rows.ts';
import { isSqlRefusal } from '../../../remote/starrocks/session/sql-refusal.ts';
import type { Attempt, NamedDefinition, Queryable } from './sql-changes.ts';

/** A kind of object in the plural, the statement that lists it, and the name of a row; false for a row to skip. */
type Listing = readonly [kinds: string, statement: string, nameOf: (row: SqlRow) => string | false];

/** The objects that a backup records only by name: StarRocks hides their secrets, or would start them at once. */
const CLUSTER_LISTINGS: readonly Listing[] = [
  [
    'external catalogs',
    'SHOW CATALOGS',
    ({ Catalog, Type }) => Type !== 'Internal' && `external catalog ${Catalog}`,
  ],
  ['global functions', 'SHOW GLOBAL FUNCTIONS', row => `global function ${Object.values(row)[0]}`],
  [
    'scheduled tasks',
    'SELECT TASK_NAME, SCHEDULE, `DATABASE` FROM information_schema.tasks',
    // A materialized view creates its own task.
    ({ TASK_NAME: name = '', SCHEDULE: schedule = '' }) =>
      /^PERIODICAL/.test(schedule) && !/^mv-\d+$/.test(name) && `task ${name} (${schedule})`,
  ],
  [
    'pipes',
    'SELECT DATABASE_NAME, PIPE_NAME FROM information_schema.pipes',
    ({ DATABASE_NAME, PIPE_NAME }) => `pipe ${DATABASE_NAME}.${PIPE_NAME}`,
  ],
  ['resources', 'SHOW RESOURCES', ({ Name }) => `resource ${Name}`],
  ['storage volumes', 'SHOW STORAGE VOLUMES', row => `storage volume ${row['Storage Volume']}`],
  [
    'repositories',
    'SHOW REPOSITORIES',
    ({ RepoName: name = '' }) => !/^backup_/.test(name) && `repository ${name}`,
  ],
  ['dictionaries', 'SHOW DICTIONARY', ({ DictionaryName }) => `dictionary ${DictionaryName}`],
  [
    'security integrations',
    'SHOW SECURITY INTEGRATIONS',
    ({ Name }) => `security integration ${Name}`,
  ],
  [
    'group providers',
    'SHOW GROUP PROVIDERS',
    ({ Name }) => `group provider ${Name} (with its groups' roles)`,
  ],
  ['plugins', 'SHOW PLUGINS', ({ Name, Sources }) => Sources !== 'Builtin' && `plugin ${Name}`],
  ['brokers', 'SHOW BROKER', ({ Name }) => `broker ${Name}`],
  // StarRocks creates the job for all databases by itself.
  [
    'analyze jobs',
    'SHOW ANALYZE JOB',
    ({ Database, Table }) => Database !== 'ALL' && `analyze job of ${Database}.${Table}`,
  ],
  [
    'plan baselines',
    'SHOW BASELINE',
    ({ bindSQLHash, source }) => source === 'USER' && `plan baseline ${bindSQLHash}`,
  ],
  [
    'data cache rules',
    'SHOW DATACACHE RULES',
    ({ Database, Table }) => `data cache rule of ${Database}.${Table}`,
  ],
  [
    'blacklisted digests',
    'SHOW SQL DIGEST BLACKLIST',
    ({ Digests }) => `blacklisted SQL digest ${Digests}`,
  ],
];

export const showFunctionsStatement = (database: string): string =>
  `SHOW FUNCTIONS FROM ${sqlName(database)}`;

/** StarRocks backs up functions only from 3.4 on. */
const databaseListings = (name: string): Listing[] => [
  [
    `the functions of ${name}`,
    showFunctionsStatement(name),
    row => `function ${name}.${Object.values(row)[0]}`,
  ],
  [
    `the files of ${name}`,
    `SHOW FILE FROM ${sqlName(name)}`,
    ({ FileName }) => `file ${FileName} of ${name}`,
  ],
];

/** Lists the objects that a person must create again after a restore. */
export async function listNameOnlyObjects(
  sql: Queryable,
  databases: readonly string[],
  attempt: Attempt,
): Promise<NamedDefinition[]> {
  const objects: NamedDefinition[] = [];

  for (const listedDatabase of [undefined, ...databases]) {
    const listings =
      listedDatabase === undefined ? CLUSTER_LISTINGS : databaseListings(listedDatabase);
    for (const [kinds, statement, nameOf] of listings) {
      const readRows = () => sql.query(statement).catch(noneIfReleaseLacksStatement);
      const rows = await attempt(namedDefinition(`list of ${kinds}`, listedDatabase), [], readRows);

      for (const row of rows) {
        const name = nameOf(row);
        if (name === false) continue;

        const what = `the ${name}`;
        const database = listedDatabase ?? row['DATABASE'] ?? row['DATABASE_NAME'];
        const repeatsLastRow = objects.at(-1)?.what === what;
        if (!repeatsLastRow) objects.push(namedDefinition(what, database));
      }
    }
  }

  return objects;
}

const namedDefinition = (what: string, database = ''): NamedDefinition =>
  database === '' ? { what } : { what, database };

/** A release whose grammar lacks the statement has no such objects. */
function noneIfReleaseLacksStatement(error: unknown): SqlRow[] {
  if (isSqlRefusal(error) && /Getting syntax error/.test(error.message)) return [];
  throw error;
}
