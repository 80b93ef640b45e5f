/** What a snapshot must know of a database's views and functions. People create them at any time, so each try asks anew. */

import { FIRST_RELEASE_BY_FEATURE, isAtLeast } from '#compiler/releases/release-table.ts';
import type { Database } from '../../../remote/starrocks/databases.ts';
import { showTablesStatement } from '../../../remote/starrocks/replicas/replicas.ts';
import { showFunctionsStatement } from '../definitions/name-only-objects.ts';
import {
  createSqlErrorCollector,
  type Queryable,
  type UnreadableDefinition,
} from '../definitions/sql-changes.ts';
import { showCreateTable } from '../definitions/tables-and-views.ts';
import { hasMaskedSecret, viewWithoutSecrets } from '../definitions/views.ts';

/**
 * Whether a snapshot of the whole database could hold a secret: it has the unmasked text of each logical view. A view
 * whose text StarRocks refuses to show may have one.
 */
export async function mayHaveSecretViews(sql: Queryable, { id, name }: Database): Promise<boolean> {
  const unreadable: UnreadableDefinition[] = [];
  const attempt = createSqlErrorCollector(unreadable);

  const rows = await sql.query(showTablesStatement(id));
  for (const { TableName: table = '' } of rows.filter(row => row['Type'] === 'VIEW')) {
    const view = { database: name, table, type: 'VIEW' };
    const text = await attempt({ what: table, database: name }, '', () =>
      showCreateTable(sql, view),
    );
    if (hasMaskedSecret(viewWithoutSecrets({ ...view, text }))) return true;
  }
  return unreadable.length > 0;
}

/**
 * Whether the database has functions that this release can back up. If StarRocks refuses their list, the backup's
 * definitions report that gap.
 */
export async function hasFunctionsToBackUp(
  sql: Queryable,
  { name }: Database,
  release: string,
): Promise<boolean> {
  if (!isAtLeast(release, FIRST_RELEASE_BY_FEATURE.functionsInBackups)) return false;

  const attempt = createSqlErrorCollector([]);
  const rows = await attempt({ what: 'functions' }, [], () =>
    sql.query(showFunctionsStatement(name)),
  );
  return rows.length > 0;
}
