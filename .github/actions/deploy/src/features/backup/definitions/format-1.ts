import { splitStatements } from '../../../remote/starrocks/split-statements.ts';
import { LOCKED_PASSWORD_HASH } from './accounts.ts';
import { passwordResetNeededNotes } from './apply-definitions.ts';
import { executeSqlChanges, type Queryable, rejectedSqlChangeMessage, type SqlChange } from './send-changes.ts';

/**
 * Splits the SQL script of an old backup (manifest format 1) into statements. Such a backup stores its users, grants
 * and views as the SQL that StarRocks displayed.
 */
const statementsIn = (text: string): string[] =>
  // Strip the comments that precede a statement.
  splitStatements(text).statements.map(({ sql }) => sql.replace(/^(--[^\n]*\n|\s)+/, ''));

const firstLine = (statement: string): string => statement.split('\n', 1)[0] ?? '';

/**
 * Whether a saved statement creates a routine load. A restore never runs such a statement: it has no Kafka offsets, and
 * it would wrongly set the CSV escape character to the digit 0.
 */
const isLoad = (statement: string): boolean => /^CREATE ROUTINE LOAD /.test(statement);

/** Whether a statement sets up root. These are skipped: every cluster has root already, and only root may run them. */
const isAboutRoot = (statement: string): boolean =>
  /^(CREATE USER IF NOT EXISTS|GRANT 'root' TO|SET DEFAULT ROLE ALL TO) 'root'@'%'/.test(statement);

const isGrant = ({ what }: SqlChange): boolean => /^GRANT /.test(what);

const named = (statements: readonly string[], form: RegExp): string[] =>
  statements.flatMap(statement => form.exec(statement)?.[1] ?? []);

/**
 * Restores users, grants and views by running the SQL script of an old backup (manifest format 1). Skips routine loads,
 * and leaves existing objects as they are.
 * @returns a sentence about each object that still differs from the backup
 */
export async function replayLegacyBackupSql(sql: Queryable, text: string): Promise<string[]> {
  const all = statementsIn(text).filter(statement => !isAboutRoot(statement));
  const before = new Set((await sql.query('SHOW ALL AUTHENTICATION')).map(({ UserIdentity: user }) => user));
  const changes = all.filter(one => !isLoad(one)).map(one => ({ what: firstLine(one), statements: [one] }));
  const first = await executeSqlChanges(sql, changes);
  // Send refused grants a second time: the saved SQL lists grants before the objects that they refer to.
  const refused = [...first.filter(one => !isGrant(one)), ...(await executeSqlChanges(sql, first.filter(isGrant)))];
  const sent = all.filter(one => !refused.some(({ statements }) => statements.includes(one)));
  const withPassword = sent.filter(one => one.endsWith(` AS '${LOCKED_PASSWORD_HASH}'`));
  const locked = named(withPassword, /^CREATE USER IF NOT EXISTS (.+) IDENTIFIED WITH /s);
  const active = named(sent, /^SET DEFAULT ROLE ALL TO (.+)$/).filter(user => !before.has(user));
  return [
    ...refused.map(rejectedSqlChangeMessage),
    ...passwordResetNeededNotes(locked.filter(user => !before.has(user))),
    ...(active.length === 0 ? [] : [`${ALL_ROLES} ${active.join(', ')}. SET DEFAULT ROLE chooses fewer.`]),
    ...named(all, /^CREATE ROUTINE LOAD (\S+)/).map(
      name => `The routine load ${name} did not come back: this backup does not know its offsets. Create it again.`,
    ),
  ];
}

const ALL_ROLES = 'This backup does not know default roles, so all their roles are in force at each login of';

/**
 * Searches the SQL script of an old backup for the statements about one database or table, and returns the first line
 * of each.
 * @param table null for the whole database
 */
export function findLegacyBackupStatements(text: string, database: string, table: string | null): string[] {
  let used = '';
  const isAbout = (statement: string): boolean => {
    used = /^USE `(.*)`$/.exec(statement)?.[1] ?? used;
    const line = firstLine(statement);
    if (table !== null)
      return (
        line.includes(` ${database}.${table} TO `) ||
        (used === database && isLoad(line) && line.split(/[ ,]/)[5] === table)
      );
    const isGrantOn = line.includes(` ${database}.`) || line.includes(` DATABASE ${database} `);
    return /^GRANT /.test(line)
      ? isGrantOn
      : used === database && /^CREATE (MATERIALIZED|EXTERNAL|ROUTINE) /.test(line);
  };
  return statementsIn(text).filter(isAbout).map(firstLine);
}
