import { sqlName } from '../../../base/sql-name.ts';
import type { SqlRow } from '../../../remote/starrocks/rows.ts';
import { type Attempt, isSqlRefusal, type NamedDefinition, type Queryable } from './sql-changes.ts';

/** A kind of object in the plural, the statement that lists it, and the name of a row; false for a row to skip. */
type Listing = readonly [kinds: string, statement: string, nameOf: (row: SqlRow) => string | false];

/** The objects that a backup records only by name: StarRocks hides their secrets, or would start them at once. */
const OF_CLUSTER: readonly Listing[] = [
  ['external catalogs', 'SHOW CATALOGS', ({ Catalog, Type }) => Type !== 'Internal' && `external catalog ${Catalog}`],
  ['global functions', 'SHOW GLOBAL FUNCTIONS', row => `global function ${Object.values(row)[0]}`],
  [
    'scheduled tasks',
    'SELECT TASK_NAME, SCHEDULE, `DATABASE` FROM information_schema.tasks',
    // A materialized view creates its own task.
    ({ TASK_NAME: name = '', SCHEDULE: at = '' }) =>
      /^PERIODICAL/.test(at) && !/^mv-\d+$/.test(name) && `task ${name} (${at})`,
  ],
  [
    'pipes',
    'SELECT DATABASE_NAME, PIPE_NAME FROM information_schema.pipes',
    ({ DATABASE_NAME, PIPE_NAME }) => `pipe ${DATABASE_NAME}.${PIPE_NAME}`,
  ],
  ['resources', 'SHOW RESOURCES', ({ Name }) => `resource ${Name}`],
  ['storage volumes', 'SHOW STORAGE VOLUMES', row => `storage volume ${row['Storage Volume']}`],
  ['repositories', 'SHOW REPOSITORIES', ({ RepoName: name = '' }) => !/^backup_/.test(name) && `repository ${name}`],
  ['dictionaries', 'SHOW DICTIONARY', ({ DictionaryName }) => `dictionary ${DictionaryName}`],
  ['security integrations', 'SHOW SECURITY INTEGRATIONS', ({ Name }) => `security integration ${Name}`],
  ['group providers', 'SHOW GROUP PROVIDERS', ({ Name }) => `group provider ${Name} (with its groups' roles)`],
  ['plugins', 'SHOW PLUGINS', ({ Name, Sources }) => Sources !== 'Builtin' && `plugin ${Name}`],
  ['brokers', 'SHOW BROKER', ({ Name }) => `broker ${Name}`],
  // StarRocks creates the job for all databases by itself.
  ['analyze jobs', 'SHOW ANALYZE JOB', ({ Database: of, Table }) => of !== 'ALL' && `analyze job of ${of}.${Table}`],
  ['plan baselines', 'SHOW BASELINE', ({ bindSQLHash, source }) => source === 'USER' && `plan baseline ${bindSQLHash}`],
  ['data cache rules', 'SHOW DATACACHE RULES', ({ Database, Table }) => `data cache rule of ${Database}.${Table}`],
  ['blacklisted digests', 'SHOW SQL DIGEST BLACKLIST', ({ Digests }) => `blacklisted SQL digest ${Digests}`],
];

/** StarRocks restores functions only from 3.4 on, and only with the snapshot of a whole database. */
const ofDatabase = (name: string): Listing[] => [
  [
    `the functions of ${name}`,
    `SHOW FUNCTIONS FROM ${sqlName(name)}`,
    row => `function ${name}.${Object.values(row)[0]}`,
  ],
  [`the files of ${name}`, `SHOW FILE FROM ${sqlName(name)}`, ({ FileName }) => `file ${FileName} of ${name}`],
];

/** Lists the objects that a person must create again after a restore. */
export async function listNameOnlyObjects(
  sql: Queryable,
  databases: readonly string[],
  attempt: Attempt,
): Promise<NamedDefinition[]> {
  const found: NamedDefinition[] = [];
  for (const owner of [undefined, ...databases]) {
    for (const [kinds, statement, nameOf] of owner === undefined ? OF_CLUSTER : ofDatabase(owner)) {
      const list = () => sql.query(statement).catch(noneIfReleaseLacksStatement);
      for (const row of await attempt(subject(`list of ${kinds}`, owner), [], list)) {
        const [name, database] = [nameOf(row), owner ?? row['DATABASE'] ?? row['DATABASE_NAME']];
        if (name !== false && found.at(-1)?.what !== `the ${name}`) found.push(subject(`the ${name}`, database));
      }
    }
  }
  return found;
}

const subject = (what: string, database = ''): NamedDefinition => (database === '' ? { what } : { what, database });

/** A release whose grammar lacks the statement has no such objects. */
function noneIfReleaseLacksStatement(error: unknown): SqlRow[] {
  if (isSqlRefusal(error) && /Getting syntax error/.test(error.message)) return [];
  throw error;
}
