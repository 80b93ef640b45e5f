import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { ClusterNode, ClusterView } from '../cluster-view.ts';
import type { MachineOperation } from '../machine-operations.ts';
import type { ClusterStatusRows } from '../nodes/status-rows.ts';
import type { World } from '../world.ts';

/**
 * Describes how to compare and fix one part of cluster.yaml that is applied with SQL, such as root's password.
 * Planning, simulation, review and verification all use it. `S` is the statement that the StarRocks client sends.
 */
export interface SqlConfigReconciler<S extends { readonly kind: string }> {
  readonly kind: S['kind'];
  /** Title of the plan steps. The placeholders SERVICE and HOST are replaced with those of the step's node. */
  readonly stepTitle: string;
  /** Names the statement in error messages, such as `creating the user` in "in the middle of creating the user". */
  readonly nameInErrors: string;
  /** Returns a clause for the plan's one-line summary, such as `labels 10.0.0.1`, from the steps' reasons and hosts. */
  headline?(steps: { readonly reasonsText: string; readonly hostsText: string }): string;
  /** Compares what StarRocks has with what is declared. */
  differences(view: ClusterView): readonly SqlConfigDifference<S>[];
  /** Returns the world after the statement. Called only while the cluster has a leader. */
  worldAfter(world: World, statement: S, desired: ClusterJson): World;
  /** Returns the state that this part of the configuration has in a newly created cluster, for simulations. */
  founded?(desired: ClusterJson): Partial<ClusterStatusRows>;
  /** For a pull request's review: simulates the state that a deploy of `head` finds in a cluster that runs `base`. */
  reviewed?(world: World, base: ClusterJson, head: ClusterJson): World;
  /**
   * Serializes the state that `differences` depends on. The plan's safety proof visits states with equal keys only
   * once, so states with other differences must get other keys.
   */
  proofKey(world: World, rows: ClusterStatusRows): string;
}

/** A difference between StarRocks and cluster.yaml, and the step that fixes it. */
export interface SqlConfigDifference<S> {
  /** Title of the group of parallel steps (the wave) that fixes all differences of this kind. */
  readonly waveTitle: string;
  /** The node that differs, or the address of a machine that the step needs; null for the whole cluster. */
  readonly nodeOrHost: ClusterNode | string | null;
  /** Why the step is needed, as one clause. */
  readonly reason: string;
  readonly statement: S;
  /** Operations on machines before and after the statement. */
  readonly operationsBefore?: readonly MachineOperation[];
  readonly operationsAfter?: readonly MachineOperation[];
  /** Reported if the difference still exists at the end of the run; absent if the step's own report is enough. */
  readonly deviationIfUnfixed?: SqlConfigDeviation;
}

export interface SqlConfigDeviation {
  readonly kind: 'root-open' | 'wrong-location';
  readonly expected: string;
  readonly found: string;
  /** One sentence that people read in place of `expected` and `found`. */
  readonly message?: string;
  readonly hint: string;
}
