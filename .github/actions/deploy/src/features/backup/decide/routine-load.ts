import type { OffsetBounds } from './manifest.ts';

type Properties = Readonly<Record<string, string>>;

/**
 * A routine load as a backup records it. A restore never recreates a routine load, because the new job would start
 * loading at once, and only the user knows which messages its Kafka topic holds by then.
 */
export interface RoutineLoad {
  readonly database: string;
  readonly table: string;
  readonly name: string;
  /** The job's state: `RUNNING`, `PAUSED` or `NEED_SCHEDULE`; '' in a backup of format 1. */
  readonly state: string;
  /** By partition of the topic: the last offset that was loaded, or a word such as `OFFSET_BEGINNING`. */
  readonly progress: Properties;
  /** A restore adds this from the manifest. Without it, only `progress` is known, from the start of the backup. */
  readonly bounds?: OffsetBounds | undefined;
  /** ROWS TERMINATED BY, which SHOW CREATE leaves out; absent in backups of 0.7.0 and earlier. */
  readonly rowDelimiter?: string;
  /** The job's definition; null if StarRocks does not show it, as for loads from Pulsar. */
  readonly job: RoutineLoadJob | null;
}

export interface RoutineLoadJob {
  /** The SQL clauses of CREATE ROUTINE LOAD for the separators, COLUMNS, PARTITION and WHERE. */
  readonly clauses: string;
  readonly properties: Properties;
  readonly kafka: Properties;
}
