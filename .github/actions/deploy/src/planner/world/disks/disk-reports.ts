/**
 * A BE reports its disks once a minute (`report_disk_state_interval_seconds`). Until then, a new leader shows them as
 * empty, with a size of 0 B or of 1 TB (DiskInfo.java).
 */

import { optionalWait } from '../step.ts';

/** Whether the sizes in this row of SHOW BACKENDS may be placeholders. A disk that is really empty looks the same. */
export const mayLackDiskReport = (columns: Readonly<Record<string, string>>): boolean =>
  Number.parseFloat(columns['MaxDiskUsedPct'] ?? '') === 0;

export const WAIT_FOR_DISK_REPORTS = optionalWait('the BEs have reported their disks', 90);
