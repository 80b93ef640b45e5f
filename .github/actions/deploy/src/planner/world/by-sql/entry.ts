import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { ClusterNode, ClusterView } from '../cluster-view.ts';
import type { MachineOperation } from '../machine-operations.ts';
import type { ClusterRows, World } from '../world.ts';

/**
 * One thing that cluster.yaml declares and SQL applies. The planner, the model, the proof, the review and the check
 * after a run all read this entry. The StarRocks client reads its current value, and sends the statement `S`.
 */
export interface SqlManagedEntry<S extends { readonly kind: string }> {
  readonly kind: S['kind'];
  /** Title of its steps, with SERVICE and HOST for their node. */
  readonly title: string;
  /** A phrase such as `creating the user`, which completes "in the middle of …". */
  readonly text: string;
  /** Returns the entry's clause for the headline of a plan, from the reasons and the machines of its steps. */
  headline?(steps: { readonly reasons: string; readonly hosts: string }): string;
  /** Compares what StarRocks has with what is declared. */
  differences(v: ClusterView): readonly SqlDifference<S>[];
  /** Returns the world after the statement. Called only while the cluster has a leader. */
  after(world: World, statement: S, desired: ClusterJson): World;
  /** Returns the fields of the cluster's rows that this entry expects right after the founding. */
  founded?(desired: ClusterJson): Partial<ClusterRows>;
  /**
   * For the review of a pull request: returns the world that a deploy of `head` finds in a cluster that runs `base`.
   */
  reviewed?(world: World, base: ClusterJson, head: ClusterJson): World;
  /**
   * Returns a different text for each state that `differences` tells apart. The proof visits states with equal texts
   * only once.
   */
  proofKey(world: World, rows: ClusterRows): string;
}

/** A difference between StarRocks and cluster.yaml, and the step that fixes it. */
export interface SqlDifference<S> {
  /** Title of the wave. One wave fixes all differences of an entry. */
  readonly wave: string;
  /** The node that differs, or the address of a machine that the step needs; null for the whole cluster. */
  readonly at: ClusterNode | string | null;
  /** Why the step is needed, as one clause. */
  readonly reason: string;
  readonly statement: S;
  /** Operations on machines before and after the statement. */
  readonly first?: readonly MachineOperation[];
  readonly last?: readonly MachineOperation[];
  /** The finding that a run reports if the difference remains at its end; absent if the step says enough. */
  readonly finding?: SqlFinding;
}

export interface SqlFinding {
  readonly kind: 'root-open' | 'wrong-location';
  readonly expected: string;
  readonly found: string;
  readonly hint: string;
}
