import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import type { FrontendRow } from '../nodes/status-rows.ts';

/** The facts that only `recover` reads. */
export interface RecoveryFacts {
  /**
   * The role that each FE names over HTTP, by address, also on machines that SSH does not reach. An FE names a role only
   * while it has a leader.
   */
  readonly roles_by_host?: Readonly<Record<string, FrontendRow['role']>>;
  /** The nodes outside this run that may belong to this cluster. Read only while the recovered FE does not run. */
  readonly outsiders?: readonly Outsider[];
  /** The number of the last entry in each FE's journal, by address. Read only if several FEs have metadata. */
  readonly journal_ends_by_host?: Readonly<Record<string, KnownOrUnknown<number>>>;
  /** Absent until all BEs have reported to the recovered FE. */
  readonly gap?: KnownOrUnknown<MetadataGap>;
}

/** Where the machines' records place a node of this cluster. `port` is its HTTP port. */
export interface RecordedEndpoint {
  readonly kind: 'fe' | 'be';
  readonly host: string;
  readonly port: number;
}

export interface Outsider extends RecordedEndpoint {
  /** The machine from which it was asked. */
  readonly asked_from: string;
  /** `unasked`: the SSH server of that machine forwards nothing there. */
  readonly state: 'alive' | 'unasked';
}

/** How the recovered metadata differs from the data on the BEs. */
export interface MetadataGap {
  readonly partitions: readonly LaggingPartition[];
  readonly unknown_tablets: readonly UnknownTablets[];
  /** Users' tables, such as `sales.orders`, with a tablet that no compared BE has. */
  readonly tables_without_replica: readonly string[];
  /**
   * Users' tables with a partition that was empty in the metadata, and has rows on the BEs. Raising its version leaves
   * its DataVersion at 1, so queries skip it until its next load (PhysicalPartition.hasStorageData).
   */
  readonly tables_with_hidden_rows: readonly string[];
  /** Read only when no version is left to raise, because the rows of missed writes are invisible until then. */
  readonly counters: readonly IdCounter[];
  /** Tables that have or may have an AUTO_INCREMENT column, whose highest id could not be read. */
  readonly unread_counters: readonly UnreadCounter[];
}

/**
 * The AUTO_INCREMENT counter of a table. Only the journal has it, so an FE that has lagged gives out ids again. In a
 * primary key, each such id replaces a row without an error (seen on real StarRocks).
 */
export interface IdCounter {
  readonly database: string;
  readonly table: string;
  /** The highest id in the table, in decimal digits, because it may exceed 2^53. */
  readonly highest_id: string;
}

export interface UnreadCounter {
  /** Such as `sales.orders`. */
  readonly table: string;
  readonly cause: 'no-privilege' | 'unreadable';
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
