import { parseStarRocksByteSize } from '../../../planner/world/byte-sizes.ts';
import { mayLackDiskReport } from '../../../planner/world/disks/disk-reports.ts';
import type { SqlRow } from '../../../remote/starrocks/session/rows.ts';
import {
  BACKUP_INTERRUPTED_PROBLEM,
  type BackupOrRestoreJobContext,
  waitForNextPoll,
} from './copy-database.ts';

/** So many polls take a minute and a half. */
const POLLS_FOR_REPORTS = 30;

const bytesIn = (row: SqlRow, column: string): number =>
  parseStarRocksByteSize(row[column] ?? '') ?? 0;

/**
 * Returns the free bytes of the fullest living BE. Waits until a new leader has the reports of their disks.
 * A BE that stays without a disk gets no tablet, and does not count.
 */
export async function readFreeBytes(context: BackupOrRestoreJobContext): Promise<number> {
  const { sql, polling, signal, reportActivity } = context;

  for (let poll = 0; ; poll++) {
    const living = (await sql.query('SHOW BACKENDS')).filter(row => row['Alive'] === 'true');
    if (!living.some(mayLackDiskReport) || poll === POLLS_FOR_REPORTS) {
      const withDisks = living.filter(row => bytesIn(row, 'TotalCapacity') > 0);
      const freeBytes = withDisks.map(row => bytesIn(row, 'AvailCapacity'));
      return freeBytes.length === 0 ? 0 : Math.min(...freeBytes);
    }

    reportActivity('waiting until the BEs have reported their disks');
    await waitForNextPoll(polling, signal, BACKUP_INTERRUPTED_PROBLEM);
  }
}
