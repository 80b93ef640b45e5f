/** The rating of a canary and its figures, as `--json` shows them. */

import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import type { Canary } from '#compiler/contract/cluster-json.ts';
import type { CanaryFacts } from '#compiler/health/health-check.ts';

export interface FailureCount {
  readonly failed: number;
  /** Includes the failed ones. */
  readonly total: number;
}

/** The work of one process, since its start. */
export interface ProcessFigures {
  readonly up_seconds: number;
  /** Queries and INSERTs with a fragment on this node. They have failed if that fragment has. */
  readonly queries: FailureCount;
  /** Transactions that the node has published, and Stream Loads and routine loads that it has coordinated. */
  readonly loads: FailureCount;
  readonly compactions: FailureCount;
  /** The most versions of one tablet that await compaction. */
  readonly tablet_versions: number;
  /** The share of the memory limit that neither caches nor running work explain, from 0 to 100. */
  readonly memory_percent: number;
  /**
   * Set for a compute node, and for every node of a cluster on object storage. Such a node counts no publications, compactions
   * or versions, so these figures are 0 whatever happens.
   */
  readonly without_local_tablets?: true;
}

export interface NodeFigures {
  /** `address/service` */
  readonly node: string;
  /** Exits after which Docker has restarted the node while the canary ran; null if its machine did not answer. */
  readonly crashes: number | null;
  readonly process: KnownOrUnknown<ProcessFigures>;
}

/** A canary, as the FEs' machines have recorded it. */
export interface CanaryRecord extends Canary {
  /** The reasons of the rating "worse" that it had when a run restarted it, which resets its figures. */
  readonly was_worse?: readonly string[];
}

export interface CanaryComparison extends CanaryRecord, CanaryFacts {
  /** Set if `accept_warnings` overrules the rating. */
  readonly accepted?: true;
  readonly nodes: readonly NodeFigures[];
  readonly others: readonly NodeFigures[];
}
