/** What has happened on a day, as its operator and its clients have seen it. Times are milliseconds since the change began. */
import type { JobKind } from './day.ts';

/** The moment from which a node was out of service, or on its way there. */
export interface Cause {
  readonly role: 'BE' | 'follower' | 'leader';
  readonly node: string;
  readonly atMs: number;
}

/** One load, query, backup or schema change. */
export interface Work {
  readonly kind: JobKind;
  readonly label: string;
  readonly table: string;
  readonly beganMs: number;
  /** When it ends if nothing disturbs it. */
  readonly dueMs: number;
  /** Absent unless it has failed, or has had to start over. */
  brokenBy?: Cause;
}

export interface TableFacts {
  readonly name: string;
  /** Whether reads or writes fail while any one of its BEs is away. */
  readonly needsEveryReplica: boolean;
  /** null while it is empty. */
  readonly hasRowsSinceMs: number | null;
}

/** The first way out that a run has offered, if the operator can take it. */
export type Way =
  | { readonly kind: 'wait, and run again' }
  | { readonly kind: 'accept tables'; readonly entries: readonly string[] }
  | { readonly kind: 'option'; readonly name: string }
  | { readonly kind: 'other'; readonly remedies: string };

export interface Run {
  readonly beganMs: number;
  readonly endedMs: number;
  /** The options for this run, such as `allow-outage`. */
  readonly options: readonly string[];
  /** `accept_warnings` */
  readonly accepted: readonly string[];
  readonly exitCode: number;
  readonly statementCount: number;
  /** It has said that StarRocks still moves tablets. */
  readonly leavesDrain: boolean;
  /** Its first problem, as code and message; '' without one. */
  readonly complaint: string;
  readonly firstWay: Way | null;
  readonly screen: string;
}

export interface Trace {
  readonly followers: number;
  readonly defaultReplicas: number;
  readonly tables: readonly TableFacts[];
  readonly runs: readonly Run[];
  readonly work: readonly Work[];
  /** When the processes of nodes have ended. */
  readonly stopsMs: readonly number[];
  /** How the cluster still differs from the wanted one after the last run, one phrase each. */
  readonly leftToDo: readonly string[];
}
