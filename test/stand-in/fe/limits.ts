import { asks, type CatalogRule, changes, NAME, plain, TEXT } from './catalog-rule.ts';
import type { ClusterState } from './cluster-state.ts';
import { onSystem } from './privileges.ts';
import { databasesOf } from './replicas.ts';
import { SqlError } from './sql-error.ts';

/** DebugUtil.getByteUint */
function shownSize(number: string, unit: string): string {
  const bytes = Number(number) * 1024 ** 'BKMGT'.indexOf(unit.toUpperCase());
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  return `${(bytes / 1024 ** power).toFixed(3)} ${['B', 'KB', 'MB', 'GB', 'TB'][power]}`;
}

/** Throws SqlError for a query or an INSERT that the SQL blacklist has (StmtExecutor.java, SqlBlackList.java). */
export function refuseIfBlacklisted(
  { sql_blacklist: patterns = [] }: ClusterState,
  sql: string,
): void {
  const text = sql.trim().toLowerCase().replace(/\s+/g, ' ');
  const id = /^(select|insert) /.test(text)
    ? patterns.findIndex(pattern => new RegExp(pattern).test(text))
    : -1;
  if (id >= 0)
    throw new SqlError(
      `Access denied; This sql is in blacklist (id: ${id}), please contact your admin`,
      5202,
      '42000',
    );
}

/** Quotas are kept and shown, and refuse nothing. */
export const LIMIT_RULES: readonly CatalogRule[] = [
  [
    `ALTER DATABASE (${NAME}) SET (?:DATA QUOTA (\\d+)([BKMGT])B?|REPLICA QUOTA (\\d+))`,
    ([name, size = '', unit = '', replicas]) =>
      changes(onSystem('ALTER'), state => {
        const database = plain(name);
        if (!databasesOf(state).includes(database))
          throw new SqlError(`Unknown database '${database}'`, 5501, '3F000');
        const quota =
          replicas === undefined ? { DATA: shownSize(size, unit) } : { REPLICA: replicas };
        return {
          ...state,
          quotas: { ...state.quotas, [database]: { ...state.quotas?.[database], ...quota } },
        };
      }),
  ],
  [
    `ADD SQLBLACKLIST (${TEXT})`,
    ([text]) =>
      changes(onSystem('BLACKLIST'), state => {
        const pattern = plain(text).trim().toLowerCase().replace(/\s+/g, ' ');
        return { ...state, sql_blacklist: [...new Set([...(state.sql_blacklist ?? []), pattern])] };
      }),
  ],
  [
    'SHOW SQLBLACKLIST',
    () =>
      asks(onSystem('BLACKLIST'), ({ sql_blacklist: patterns = [] }) => ({
        columns: ['Id', 'Forbidden SQL'],
        rows: patterns.map((pattern, id) => [String(id), pattern]),
      })),
  ],
];
