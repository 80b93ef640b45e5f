/*
 * A run is open from its first step until it, or a later run, has finished its work. Each run that changes something
 * keeps the list of open runs on the machines that it has locked. These include a majority of the FE machines, so the
 * next run finds the newest list, and a machine that was away cannot bring an old one back.
 */
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { Verb } from '../../../base/verbs.ts';

/** The content of `<deploy_dir>/state/history/open-runs`. */
export interface OpenRuns {
  readonly format: 1;
  readonly cluster: string;
  /** Rises with each run that writes the list. */
  readonly generation: number;
  /** Rises with each write of one run. */
  readonly revision: number;
  /** A deploy has begun to give the cluster more replicas, and these tables may still lack them, as `database.table`. */
  readonly tables_to_raise?: readonly string[];
  /** Newest first. */
  readonly runs: readonly OpenRun[];
}

/** Who has begun a run, and why. The fields mean the same as in its audit record. */
export interface RunOrigin {
  readonly mode: Verb;
  readonly run: string;
  readonly actor: string;
  readonly commit: string;
  /** ISO 8601. */
  readonly started: string;
  readonly repository?: string;
  readonly plan_digest?: string;
  readonly uncommitted?: boolean;
  readonly authorization?: string;
  readonly why?: string;
  readonly subject?: string;
  readonly headline?: string;
}

/** The part of the cluster for which a run was started. A missing field means all. */
export interface RunScope {
  readonly hosts?: readonly string[];
  readonly service?: ServiceName;
  /** Only for `recover`: the machines that are gone. */
  readonly lost?: readonly string[];
  /** Only for `reboot`: it runs a command first. The command may hold secrets, so it is not stored. */
  readonly has_command?: true;
}

/** The nodes or machines that a rollout has begun last, counted from 1. Before the first, both numbers are 0. */
export interface RolloutPosition {
  readonly noun: 'node' | 'machine';
  readonly first: number;
  readonly last: number;
  readonly total: number;
}

/** The FEs as they were when a deploy last saw a leader, before a step that could cost that leader. */
export interface LastLeader {
  /** The leader's `address/service`. */
  readonly node: string;
  readonly digest: string;
  /** When the leader's container had started. */
  readonly started_at: string;
  /** The containers of all FEs, by `address/service`. */
  readonly containers: Readonly<
    Record<string, { readonly digest: string | null; readonly restarts: number }>
  >;
  /** The only follower gets another conf file. It is back, and the rollout is over, before it would exit. */
  readonly may_exit_after_rollout?: true;
}

export interface OpenRun extends RunOrigin {
  /** The time of its last write, in ISO 8601. */
  readonly updated: string;
  /** It has failed or was cancelled, and has not just been killed. So it has written an audit record. */
  readonly has_ended?: true;
  /** The `clusterJsonDigest` of its checkout. */
  readonly cluster_json: string;
  readonly scope: RunScope;
  /** Absent unless it bootstraps the cluster or changes the release. */
  readonly goal?: {
    readonly kind: 'bootstrap' | 'upgrade' | 'downgrade';
    readonly release: string;
  };
  /** The machines that its plan changes. */
  readonly planned_hosts: readonly string[];
  /** The machines on which it has begun a step. */
  readonly changed_hosts: readonly string[];
  /** It has done more than upload files and pull images. */
  readonly has_changed_cluster: boolean;
  /** Absent if it restarts fewer than two nodes. */
  readonly position?: RolloutPosition;
  /** The titles of the steps that it has begun last. */
  readonly last_steps: readonly string[];
  /** The running nodes that it has begun to stop, by `address/service`: when their containers had started. */
  readonly stopped_nodes: Readonly<Record<string, string>>;
  /** The nodes that its plan brings into the cluster, as `address/service`. */
  readonly joining_nodes: readonly string[];
  /** Set once a deploy replaces the container of an FE, so that the next deploy can bring a leader back. */
  readonly last_leader?: LastLeader;
  /** The FE definitions that it has taken back, because no FE could lead with them. */
  readonly digests_unable_to_lead?: readonly string[];
}
