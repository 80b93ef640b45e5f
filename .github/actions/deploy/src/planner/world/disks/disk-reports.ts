/**
 * A BE reports its disks once a minute (`report_disk_state_interval_seconds`). Until then, a new leader shows them as
 * empty, with a size of 0 B or of 1 TB (DiskInfo.java).
 */

import { updateClusterRows } from '../build-world.ts';
import { optionalWait } from '../step.ts';
import type { World } from '../world.ts';

/** Whether the sizes in this row of SHOW BACKENDS may be placeholders. A disk that is really empty looks the same. */
export const mayLackDiskReport = (columns: Readonly<Record<string, string>>): boolean =>
  Number.parseFloat(columns['MaxDiskUsedPct'] ?? '') === 0;

export const WAIT_FOR_DISK_REPORTS = optionalWait('the BEs have reported their disks', 90);

/** A plan cannot know the reports. So it treats these BEs like those that it adds, and the run checks their room. */
export const withoutPlaceholders = (world: World): World =>
  updateClusterRows(world, ({ backends }) => ({
    backends: backends.map(row =>
      row.alive && mayLackDiskReport(row.raw_columns) ? { ...row, raw_columns: {} } : row,
    ),
  }));
