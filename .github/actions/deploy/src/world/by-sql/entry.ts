import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { MachineOperation } from '../machine-operations.ts';
import type { Node, View } from '../situation.ts';
import type { ClusterRows, World } from '../world.ts';

/**
 * One thing that cluster.yaml declares and that SQL applies. The planner, the model, the proof, the review and the check
 * after a run all read this entry. starrocks/by-sql.ts reads the thing from StarRocks, and sends the statement `S`.
 */
export interface DeclaredBySql<S extends { readonly kind: string }> {
  readonly kind: S['kind'];
  /** Title of its steps, with SERVICE and HOST for their node. */
  readonly title: string;
  /** Names the statement after "in the middle of". */
  readonly text: string;
  /** Returns its clause in the headline of a plan, from the reasons and the machines of its steps. */
  headline?(steps: { readonly reasons: string; readonly hosts: string }): string;
  /** Compares what StarRocks has with what is declared. */
  differences(v: View): readonly SqlDifference<S>[];
  /** Returns the world after the statement. It is asked only while the cluster has a leader. */
  after(world: World, statement: S, desired: ClusterJson): World;
  /** Returns its part of the rows of a cluster that has just been founded. */
  founded?(desired: ClusterJson): Partial<ClusterRows>;
  /** Returns the world of a cluster that runs as `base`, as a deploy of `head` sees it. */
  reviewed?(world: World, base: ClusterJson, head: ClusterJson): World;
  /** Returns another text for each state that `differences` tells apart. The proof visits states with equal texts once. */
  proofKey(world: World, rows: ClusterRows): string;
}

/** A difference, and the step that ends it. */
export interface SqlDifference<S> {
  /** Title of the wave. All differences of an entry are ended together. */
  readonly wave: string;
  /** The node that differs, or the address of a machine that the step needs; null for the whole cluster. */
  readonly at: Node | string | null;
  /** Why the step is needed, as one clause. */
  readonly reason: string;
  readonly statement: S;
  /** Operations on machines before and after the statement. */
  readonly first?: readonly MachineOperation[];
  readonly last?: readonly MachineOperation[];
  /** What a run reports if the difference is still there at its end; absent if the step says enough. */
  readonly finding?: SqlFinding;
}

export interface SqlFinding {
  readonly kind: 'root-open' | 'wrong-location';
  readonly expected: string;
  readonly found: string;
  readonly hint: string;
}
