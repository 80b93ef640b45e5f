/** Reads a database's views and functions. People can create them at any time, so a backup reads them before each snapshot. */

import { FIRST_RELEASE_BY_FEATURE, isAtLeast } from '#compiler/releases/release-table.ts';
import type { Database } from '../../../remote/starrocks/databases.ts';
import { showTablesStatement } from '../../../remote/starrocks/replicas/replicas.ts';
import { isSqlRefusal } from '../../../remote/starrocks/session/sql-refusal.ts';
import { showFunctionsStatement } from '../definitions/name-only-objects.ts';
import type { Queryable } from '../definitions/sql-changes.ts';
import { showCreateTable } from '../definitions/tables-and-views.ts';
import { hasMaskedSecret, viewWithoutSecrets } from '../definitions/views.ts';

const trueIfRefused = (question: Promise<boolean>): Promise<boolean> =>
  question.catch(error => isSqlRefusal(error) || Promise.reject(error));

/**
 * Whether a snapshot of the whole database could hold a secret: it has the unmasked text of each logical view. A view
 * that StarRocks does not show may have one, also if it is just between its DROP and its CREATE.
 */
export async function mayHaveSecretViews(sql: Queryable, { id, name }: Database): Promise<boolean> {
  const rows = await sql.query(showTablesStatement(id));
  for (const { TableName: table = '' } of rows.filter(row => row['Type'] === 'VIEW')) {
    const view = { database: name, table, type: 'VIEW' };
    const hasSecret = showCreateTable(sql, view).then(text =>
      hasMaskedSecret(viewWithoutSecrets({ ...view, text })),
    );
    if (await trueIfRefused(hasSecret)) return true;
  }
  return false;
}

/** Whether the database may have functions that this release can back up. */
export async function mayHaveFunctions(
  sql: Queryable,
  { name }: Database,
  release: string,
): Promise<boolean> {
  if (!isAtLeast(release, FIRST_RELEASE_BY_FEATURE.functionsInBackups)) return false;
  return trueIfRefused(sql.query(showFunctionsStatement(name)).then(rows => rows.length > 0));
}
