import { abbreviateList } from '#compiler/diagnostics/counted.ts';
import { makeProblem, type Problem } from '../error.ts';
import type { RestoredTables } from '../starrocks/backup/restore-database.ts';

/**
 * Returns a problem for each restored table that lacks rows.
 * @param nameOf returns the name of a table for the message
 */
export const lostRowProblems = (nameOf: (table: string) => string, { tables }: RestoredTables): Problem[] =>
  [...tables].flatMap(([table, { lost }]) =>
    lost.length === 0
      ? []
      : makeProblem({
          code: 'E_ROWS_LOST',
          step: 'restore',
          message: `${nameOf(table)} is not whole: ${abbreviateList(lost, 3)}.`,
          hint: 'Files are missing in the bucket. Try an older backup with `--from`, and look for a lifecycle rule of the bucket.',
        }),
  );
