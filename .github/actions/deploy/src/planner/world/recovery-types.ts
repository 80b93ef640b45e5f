import type { KnownOrUnknown } from '#compiler/contract/known-or-unknown.ts';

/** The facts that only `recover` reads. */
export interface RecoveryFacts {
  /** The FEs that call themselves the leader over HTTP, also on machines that SSH does not reach. */
  readonly leading_hosts?: readonly string[];
  /** The number of the last entry in each survivor's journal, by address. Read only if there is a choice. */
  readonly journal_ends_by_host?: Readonly<Record<string, KnownOrUnknown<number>>>;
  /** Absent until all BEs have reported to the recovered FE. */
  readonly gap?: KnownOrUnknown<MetadataGap>;
}

/** What the BEs hold, and the recovered metadata lacks. */
export interface MetadataGap {
  readonly partitions: readonly LaggingPartition[];
  readonly unknown_tablets: readonly UnknownTablets[];
}

/** A partition with versions that the FE would give out again. A BE acknowledges such a write, and ignores it. */
export interface LaggingPartition {
  readonly database: string;
  readonly table: string;
  /** The id of the physical partition. */
  readonly id: string;
  readonly fe_version: number;
  /** The highest version of a replica. */
  readonly be_version: number;
  /**
   * `whole`: each tablet on a living BE has `be_version`. `torn`: only some have. `publishing`: the FE still has a
   * committed write for it, which would never end if the version changed now.
   */
  readonly state: 'whole' | 'torn' | 'publishing';
}

/** Tablets of one table that the FE does not know. It would order the BEs to drop them. */
export interface UnknownTablets {
  /** `sales.orders` for a new partition of a known table, or else a phrase such as `the unknown table 10770`. */
  readonly owner: string;
  readonly tablet_ids: readonly string[];
  /** null if no BE has told. */
  readonly row_count: number | null;
}
