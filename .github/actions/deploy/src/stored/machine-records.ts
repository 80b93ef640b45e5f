/** Turns what earlier versions have left on machines into today's values. formats.md lists all formats. */

/**
 * Returns the jobs of a load record as format 2 has them. Format 1 has the progress of a backup's pause in `paused_at`,
 * and does not record a shutdown.
 * @param isColdStart the cluster is still down, which is then the only sign of its shutdown
 */
export function jobsOfLoadRecord<Job extends object>(
  { format, jobs }: { readonly format: number; readonly jobs: readonly Job[] },
  { isColdStart }: { readonly isColdStart: boolean },
): readonly Job[] {
  if (format !== 1) return jobs;

  return jobs.map(stored => {
    const { paused_at, ...fields }: { readonly paused_at?: string } = stored;
    const job = fields as Job;
    if (paused_at !== undefined)
      return { ...job, pause: { cause: 'backup', progress: paused_at || undefined } };
    return isColdStart ? { ...job, pause: { cause: 'shutdown' } } : job;
  });
}

/** Whether 0.12.0 has written this record of a packet filter. It has only `allow`, which opens every port there. */
export const isEarlierFilterRecord = (record: object): boolean =>
  !Object.hasOwn(record, 'loader_ports');

export const todaysFilterRecord = <Stored extends object>(record: Stored): Stored =>
  isEarlierFilterRecord(record)
    ? {
        ...record,
        loaders: [],
        trusted: [],
        loader_ports: [],
        reader_ports: [],
        allow_opens_all_ports: true,
      }
    : record;

/** Whether the version that wrote this deployed.json keeps the list of open runs. Up to 0.10.0, the file had no format. */
export const keepsOpenRuns = ({ format }: { readonly format?: number }): boolean =>
  format !== undefined;

/** The lines that state/fe/switches lacks if an earlier version wrote it, with the values that StarRocks had then. */
export const SWITCHES_THAT_CAME_LATER: readonly (readonly [name: string, value: string])[] = [
  ['metadata_ignore_unknown_operation_type', 'false'],
];

/**
 * Describes a machine's systemd units if they are of an earlier version and do harm; else null. Only version 0.10.0 has
 * enabled the stop unit.
 * @param fact the fact `boot_units` of the machine
 */
export const describeEarlierUnits = (fact: string): string | null =>
  fact.split(' ')[2] === 'enabled'
    ? 'the systemd units of version 0.10.0, which can delay a boot and keep nodes down after it'
    : null;
