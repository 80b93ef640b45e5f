import { sqlName } from '../../quoting.ts';
import type { Queryable } from './change.ts';

/** An object of which a backup has only the name, because StarRocks hides its secrets or would start it at once. */
export interface NameOnlyObject {
  /** The name in messages, such as `the pipe sales.from_s3`. */
  readonly what: string;
  /** Absent if the object belongs to the whole cluster. */
  readonly database?: string;
}

/** One reader for each kind of object. */
export const NAME_ONLY_READERS: Readonly<Record<string, (sql: Queryable) => Promise<NameOnlyObject[]>>> = {
  'external catalogs': async sql =>
    (await sql.query('SHOW CATALOGS')).flatMap(({ Catalog: name, Type: type }) =>
      type === 'Internal' ? [] : { what: `the external catalog ${name}` },
    ),
  'global functions': async sql =>
    (await sql.query('SHOW GLOBAL FUNCTIONS')).map(row => ({ what: `the global function ${Object.values(row)[0]}` })),
  'scheduled tasks': async sql =>
    (await sql.query('SELECT TASK_NAME, SCHEDULE, `DATABASE`, DEFINITION FROM information_schema.tasks')).flatMap(
      ({ TASK_NAME: name = '', SCHEDULE: schedule = '', DATABASE: database = '', DEFINITION: text }) =>
        // A materialized view makes its own task.
        !schedule.startsWith('PERIODICAL') || /^mv-\d+$/.test(name)
          ? []
          : { what: `the task ${name} (${schedule}: ${text})`, ...(database !== '' && { database }) },
    ),
  pipes: async sql =>
    (await sql.query('SELECT DATABASE_NAME, PIPE_NAME FROM information_schema.pipes')).map(
      ({ DATABASE_NAME: database = '', PIPE_NAME: name }) => ({ what: `the pipe ${database}.${name}`, database }),
    ),
};

/** Functions can be restored only with the snapshot of a whole database, and only from StarRocks 3.4 on. */
export const readFunctions = async (sql: Queryable, database: string): Promise<NameOnlyObject[]> =>
  (await sql.query(`SHOW FUNCTIONS FROM ${sqlName(database)}`)).map(row => ({
    what: `the function ${database}.${Object.values(row)[0]}`,
    database,
  }));
