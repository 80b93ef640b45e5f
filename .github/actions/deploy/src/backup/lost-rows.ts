import { someNames } from '#compiler/diagnostics/counted.ts';
import { type Problem, problem } from '../error.ts';
import type { Restored } from '../starrocks/backup/restore-database.ts';

/**
 * Returns a problem for each restored table that lacks rows.
 * @param nameOf returns the name of a table for the message
 */
export const lostRows = (nameOf: (table: string) => string, { tables }: Restored): Problem[] =>
  [...tables].flatMap(([table, { lost }]) =>
    lost.length === 0
      ? []
      : problem({
          code: 'E_ROWS_LOST',
          step: 'restore',
          message: `${nameOf(table)} is not whole: ${someNames(lost, 3)}.`,
          hint: 'Files are missing in the bucket. Try an older backup with `--from`, and look for a lifecycle rule of the bucket.',
        }),
  );
