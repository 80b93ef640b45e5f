import type { SqlFinding } from '../world/by-sql/entry.ts';

export type DeviationKind =
  | 'no-leader'
  | 'unknown'
  | 'second-cluster'
  | 'missing'
  | 'renamed'
  | 'dead'
  | 'silent'
  | 'data-lost'
  | 'not-joined'
  | 'lagging'
  | 'wrong-role'
  | 'wrong-version'
  | 'wrong-image'
  | 'wrong-ports'
  | 'set-by-hand'
  | 'settings-unread'
  | 'decommissioned'
  | 'draining'
  | 'stranger'
  | 'stray-address'
  | 'changed-although-not-named'
  | 'balance-held'
  | 'blacklisted'
  | 'wrong-clock'
  | 'disks-lost-set'
  | 'replicas-differ'
  | SqlFinding['kind']
  | 'no-new-backup'
  | 'no-proven-backup';

/** A difference between the cluster and its declaration. */
export interface Deviation {
  readonly kind: DeviationKind;
  /** `warning`: worth knowing, but the cluster still counts as declared. */
  readonly severity: 'error' | 'warning';
  /** `address/service`; `address:port` for an undeclared node; null for the whole cluster. */
  readonly node: string | null;
  readonly expected: string;
  readonly found: string;
  /** One sentence about the next action. */
  readonly hint: string;
}
