import { plural } from '#compiler/diagnostics/counted.ts';
import { suspendedExpiryNotes } from '../starrocks/backup/definitions/table-settings.ts';
import {
  exchangeTables,
  findRestoredCopy,
  findTable,
  notSwappedError,
  REPLACED_SUFFIX,
  routineLoadWarnings,
  rowCountText,
} from '../starrocks/backup/swap-table.ts';
import { SqlFailure, starrocksMessageClause } from '../starrocks/sql-failure.ts';
import type { BucketRun } from './bucket-run.ts';

/**
 * Replaces a table with its restored copy, which gets the same grants. Deletes nothing.
 * @param what the table, as `sales.orders`
 * @throws DeployError E_RESTORE
 */
export async function swapRestoredTable(run: BucketRun, what: string): Promise<void> {
  const { sql } = run.connected;
  await run.observe();
  const table = await findTable(sql, what);
  const { database, name } = table;
  const restored = await findRestoredCopy(sql, table);
  const kept = `${name}${REPLACED_SUFFIX}`;
  const [now, then] = [await rowCountText(sql, database, name), await rowCountText(sql, database, restored)];
  run.plan([{ title: `swap ${what} with ${database}.${restored}`, reason: `${now} now, ${then} in the backup` }]);
  run.headline = `a swap would put ${database}.${restored} in the place of ${what}`;
  run.question = `${what} has ${now}, and the restored table ${then}. The old one stays as ${kept}. Replace ${what}?`;
  run.notes.push(...(await routineLoadWarnings(sql, table)));
  if (run.options.dryRun) return;
  await run.runSteps([table], 'E_RESTORE', async () => {
    const { grants, expiry, undone } = await run
      .underLock(() => exchangeTables(sql, table, restored))
      .catch(error => {
        throw error instanceof SqlFailure ? notSwappedError(what, starrocksMessageClause(error.message)) : error;
      });
    run.undone.push(...undone);
    run.notes.push(...suspendedExpiryNotes({ database, table: name }, expiry));
    run.notes.push(`${database}.${kept} has the old rows. Drop it when you no longer need them.`);
    return `${plural(grants, 'grant')} given again`;
  });
  run.headline = `${what} has the data of the backup`;
  run.doing(null);
}
