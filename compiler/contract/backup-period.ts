const HOURS_PER_UNIT: Readonly<Record<string, number>> = { h: 1, d: 24, w: 7 * 24 };

/** @param period `12h`, `1d` or `1w` */
export const backupPeriodSeconds = (period: string): number =>
  Number.parseInt(period, 10) * (HOURS_PER_UNIT[period.slice(-1)] ?? 24) * 3600;

/**
 * Returns the age at which a backup is overdue. The margin allows for backups that take hours, and for GitHub, which
 * starts scheduled workflows late.
 */
export const backupOverdueSeconds = (period: string): number => 1.5 * backupPeriodSeconds(period);
