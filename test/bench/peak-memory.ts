import { readFileSync } from 'node:fs';

/** The most memory that a backup may take. */
export const BACKUP_LIMIT_MIB = 512;

/** Returns the peak of this process's resident memory. `maxRSS` of getrusage would begin with that of the parent. */
export const peakMib = (): number =>
  Math.ceil(
    Number(/^VmHWM:\s*(\d+) kB/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]) / 1024,
  );
