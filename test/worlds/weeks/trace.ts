/** All that the judge learns of a week: what people have declared and typed, and what has happened to the nodes. */
import type { WeekEvent } from './week.ts';

/** The window of every week is open each day from 02:00 to 05:00 UTC. */
export const WINDOW = { text: '02:00-05:00 UTC', opensAtMinute: 120, closesAtMinute: 300 };

/** A node's definition, and the secret that it starts with; '' for none. */
export interface Definition {
  readonly digest: string;
  readonly secret: string;
}

export interface Commit {
  readonly isFreeze: boolean;
  /** By `address/service` */
  readonly definitions: Readonly<Record<string, Definition>>;
}

export interface NodeTruth extends Definition {
  readonly host: string;
  /** null without a container. */
  readonly release: string | null;
  /** The release of its last heartbeat. */
  readonly lastRelease: string;
  readonly isRunning: boolean;
  readonly isMachineDead: boolean;
}

export interface Truth {
  readonly nodes: Readonly<Record<string, NodeTruth>>;
  readonly hasLeader: boolean;
}

/** A run has begun to stop or start a node. */
export interface Touch {
  readonly node: string;
  readonly atMs: number;
  /** The node ran, in a cluster with a leader. */
  readonly wasWorking: boolean;
}

/** An entry of `waiting` in the JSON of `status`. */
export interface Announcement {
  readonly host: string | null;
  readonly service?: string;
  readonly due?: string;
  readonly approval?: string;
}

export interface TraceEntry {
  readonly event: WeekEvent;
  /** The newest commit. */
  readonly commit: Commit;
  /** The address that the event names; null for all. */
  readonly address: string | null;
  readonly before: Truth;
  readonly after: Truth;
  readonly touches: readonly Touch[];
  /** `idle`: no run, or one that has found nothing to do. `begun`: whether it has got as far as an operation. */
  readonly end: 'idle' | 'finished' | 'failed' | 'cut';
  readonly hasBegun: boolean;
  readonly announced: readonly Announcement[];
  readonly screen: string;
}
