import { parseStarRocksByteSize } from '../../../planner/world/byte-sizes.ts';
import type { SqlRow } from '../../../remote/starrocks/session/rows.ts';
import {
  BACKUP_INTERRUPTED_PROBLEM,
  type BackupOrRestoreJobContext,
  waitForNextPoll,
} from './copy-database.ts';

/** A BE reports its disks once a minute (`report_disk_state_interval_seconds`). So many polls take a minute and a half. */
const POLLS_FOR_REPORTS = 30;

const bytesIn = (row: SqlRow, column: string): number =>
  parseStarRocksByteSize(row[column] ?? '') ?? 0;

/**
 * Returns the free bytes of the fullest living BE. A new leader shows no disks of a BE until that reports, so this waits
 * for the reports. A BE that stays without a disk gets no tablet, and does not count.
 */
export async function readFreeBytes(context: BackupOrRestoreJobContext): Promise<number> {
  const { sql, polling, signal, reportActivity } = context;

  for (let poll = 0; ; poll++) {
    const living = (await sql.query('SHOW BACKENDS')).filter(row => row['Alive'] === 'true');
    const reported = living.filter(row => bytesIn(row, 'TotalCapacity') > 0);
    if (reported.length === living.length || poll === POLLS_FOR_REPORTS) {
      const freeBytes = reported.map(row => bytesIn(row, 'AvailCapacity'));
      return freeBytes.length === 0 ? 0 : Math.min(...freeBytes);
    }

    reportActivity('waiting until the BEs have reported their disks');
    await waitForNextPoll(polling, signal, BACKUP_INTERRUPTED_PROBLEM);
  }
}
