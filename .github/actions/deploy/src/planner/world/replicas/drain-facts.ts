import type { TableReplication } from './replica-map.ts';

/** A transaction that is not committed yet. Each INSERT and each load is one. */
export interface OpenTransaction {
  readonly id: string;
  readonly database: { readonly id: string; readonly name: string };
  readonly label: string;
  /** It has all its rows, and waits for its client to commit. Otherwise it still loads. */
  readonly is_prepared: boolean;
  /** A task of a routine load, which StarRocks repeats if it fails. */
  readonly is_repeated?: true;
  /** A Stream Load, with or without the transaction interface. */
  readonly is_streamed?: true;
  /** Since it began. For a committed transaction, since its commit. */
  readonly age_seconds: number;
  /** StarRocks aborts it after this time; null if the release does not tell. */
  readonly seconds_until_timeout: number | null;
}

export type TableInDatabase = Pick<TableReplication, 'database' | 'table'>;

/** A reason why tablets stay on a BE that drains. */
export type DrainHold =
  /** StarRocks deletes a copied replica only after all older transactions of its table. The oldest comes first. */
  | {
      readonly kind: 'transactions';
      readonly transactions: readonly [OpenTransaction, ...OpenTransaction[]];
    }
  | {
      /** Colocation groups still place buckets on the BE. */
      readonly kind: 'colocated';
      /** As `database.table`. */
      readonly tables: readonly string[];
      /** How long no BE may start or stop before StarRocks moves buckets; null if it is set to move none. */
      readonly quiet_seconds: number | null;
    }
  /** The BE is alive, and no table has a replica on it. A time is null if the release has no such setting. */
  | {
      readonly kind: 'expiry';
      readonly kept_seconds: Readonly<Record<keyof typeof RECYCLE_SETTINGS, number | null>>;
    }
  /** The BE is dead, and no BE that is alive or stays has a complete replica of some tablets of these tables. */
  | { readonly kind: 'last-replicas'; readonly tables: readonly TableInDatabase[] }
  /** The BE is dead, and nothing that StarRocks could move is left, except maybe these tablets of no table. */
  | { readonly kind: 'recycle-bin'; readonly tablet_count: number };

/** The leader's progress with the BEs that drain. */
export interface DrainFacts {
  /** Whether any BE copies a tablet right now. */
  readonly is_copying: boolean;
  readonly holds_by_backend_id: Readonly<Record<string, readonly DrainHold[]>>;
  /** Why tablets wait, in the tablet scheduler's own words; null if it says nothing. */
  readonly clone_error: string | null;
}

/** The FE settings that keep StarRocks from moving colocated tables (ColocateTableBalancer.java). */
export const COLOCATE_SETTINGS = {
  quietSeconds: 'tablet_sched_colocate_balance_wait_system_stable_time_s',
  isOff: 'tablet_sched_disable_colocate_balance',
} as const;

/** The FE settings for how long the recycle bin keeps a replaced partition, and all that was dropped (Config.java). */
export const RECYCLE_SETTINGS = {
  replaced: 'partition_recycle_retention_period_secs',
  dropped: 'catalog_trash_expire_second',
} as const;
