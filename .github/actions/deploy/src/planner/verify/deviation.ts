import type { Advice } from '#compiler/base/way-out.ts';
import { bracketIpv6 } from '#compiler/contract/address.ts';
import type { HealthCheck, HealthLevel } from '#compiler/health/health-check.ts';
import type { SqlConfigDeviation } from '../world/by-sql/reconciler-types.ts';

export type DeviationKind =
  | 'no-leader'
  | 'unknown'
  | 'second-cluster'
  | 'missing'
  | 'renamed'
  | 'dead'
  | 'silent'
  | 'data-lost'
  | 'cannot-start'
  | 'not-joined'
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
  | 'disks-lost-set'
  | 'health-unread'
  | SqlConfigDeviation['kind']
  | 'password-undecided'
  | 'ports-undecided'
  | 'http-login'
  | 'backup-roles-missing'
  | 'no-new-backup'
  | 'no-proven-backup';

/** A difference between the cluster and its declaration. */
export interface Deviation {
  /** For a finding of a health check, the name of the check. */
  readonly kind: DeviationKind | HealthCheck['name'];
  /** With only `warning` deviations, the cluster still counts as matching cluster.yaml. */
  readonly severity: 'error' | 'warning';
  /** `address/service`; `address:port` for an undeclared node; null for the whole cluster. */
  readonly node: string | null;
  readonly expected: string;
  readonly found: string;
  /** One sentence that people read in place of `expected` and `found`. */
  readonly message?: string;
  /** One sentence about the next action. */
  readonly hint: string;
  /** The hint as values. Absent where a plan or a diagnosis has the way out. */
  readonly ways_out?: Advice['ways_out'];
  /** Set if this is only a warning because `--hosts` or `--service` has left the node out of the run. */
  readonly left_out?: true;
  /** Set if the cause is a node that is down while cluster.yaml has its host in maintenance. */
  readonly in_maintenance?: true;
  /** Set if an unfinished run has left this, and finishing or reverting that run ends it. */
  readonly leftover?: true;
  /**
   * Set if the cluster has an open door that no run closes, because that could lock clients out. `deploy` and `drift`
   * end with `differs` until cluster.yaml decides. The hint has the lines for both choices.
   */
  readonly needs_decision?: true;
  /** Only for a finding of a health check. `found` is then a whole sentence. */
  readonly health?: HealthLevel;
}

/** Whether a health check has warned or failed, other than for the maintenance that cluster.yaml asks for. */
export const isHealthTrouble = ({ health, in_maintenance }: Deviation): boolean =>
  (health === 'warn' || health === 'fail') && in_maintenance !== true;

export const needsDecision = ({ needs_decision }: Deviation): boolean => needs_decision === true;

/** Whether the deviation only says that something could not be read, and so was not judged. */
export const isUnreadFact = ({ kind }: Deviation): boolean =>
  kind === 'health-unread' || kind === 'settings-unread';

/** Deviations that a pending change would fix. All others mean that a node does not work. */
const FIXED_BY_A_CHANGE: ReadonlySet<Deviation['kind']> = new Set<DeviationKind>([
  'missing',
  'stranger',
  'decommissioned',
  'wrong-role',
  'wrong-version',
  'wrong-image',
  'wrong-ports',
  'wrong-location',
]);

interface Change {
  readonly host: string | null;
  /** Set if a deploy would not make this change now. */
  readonly code?: string;
}

/**
 * Turns errors into warnings where a pending change on the same machine explains them.
 * @param changes postponed, or not deployed yet
 */
export const demoteExpectedDeviationsToWarnings = (
  deviations: readonly Deviation[],
  changes: readonly Change[],
): readonly Deviation[] =>
  deviations.flatMap(deviation => {
    // The postponed change has the reason and the way out. This deviation would only advise another deploy.
    const isHeldBack = (change: Change) =>
      change.code !== undefined && isAboutHostOf(deviation)(change);
    if (deviation.kind === 'wrong-version' && changes.some(isHeldBack)) return [];

    const isExpected =
      FIXED_BY_A_CHANGE.has(deviation.kind) && changes.some(isAboutHostOf(deviation));
    return isExpected ? { ...deviation, severity: 'warning' } : deviation;
  });

/** Returns whether a change is on the machine of this deviation. */
export const isAboutHostOf =
  ({ node }: Deviation) =>
  ({ host }: Change): boolean =>
    host !== null &&
    node !== null &&
    (node.startsWith(`${host}/`) || node.startsWith(`${bracketIpv6(host)}:`));
