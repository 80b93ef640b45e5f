/** A life is one cluster and its commits. An ordinary day is a life with one commit. */

import {
  type Change,
  type ClusterFile,
  onFormerMachines,
  withChange,
  withCommitReverted,
  withHostAt,
} from './cluster-file.ts';

/** Something harmless that happens before or during the deploy of a commit. `machine` is an index in the lab. */
export type Mishap = { readonly machine: number } & (
  | { readonly kind: 'broken connection'; readonly step: number }
  | {
      readonly kind: 'hand edit' | 'loaded hand edit' | 'pruned container';
      readonly node: 'fe' | 'be';
    }
  /** The commit adds a copy of the machine, as a further BE. */
  | { readonly kind: 'clone' | 'clone of a stopped BE' }
);

export interface Commit {
  readonly changes: readonly Change[];
  /** The number of the commit that this one reverts. The first commit after the bootstrap has the number 1. */
  readonly reverts?: number;
  /** Its new hosts are machines that have left the cluster, with whatever is still on their disks. */
  readonly reusesMachines?: boolean;
  readonly mishap?: Mishap;
}

export interface Life {
  readonly first: ClusterFile;
  /** Chooses the follower that leads at first. */
  readonly leader: number;
  readonly commits: readonly Commit[];
}

/** A commit, with the file that is deployed before it, and its own. */
export interface Transition {
  readonly commit: Commit;
  readonly was: ClusterFile;
  readonly now: ClusterFile;
}

export const isClone = (mishap: Mishap | undefined): boolean =>
  mishap?.kind === 'clone' || mishap?.kind === 'clone of a stopped BE';

/** Returns the keys that the commit changes, although the manual's tables say that such a change "is refused". */
export function impossibleKeysOf({ was, now }: Omit<Transition, 'commit'>): string[] {
  const movesBackendPort = now.hosts.some(
    (host, place) => host?.be && host.be_ports_moved && was.hosts[place]?.be,
  );
  return [
    ...(movesBackendPort ? ['ports.heartbeat_service_port'] : []),
    ...(was.edit_log_port === now.edit_log_port ? [] : ['defaults.ports.edit_log_port']),
    ...(was.query_port === now.query_port ? [] : ['defaults.ports.query_port']),
  ];
}

/** The files do not depend on the program, so each version gets the same ones. An impossible commit is reverted at once. */
export function transitionsOf({ first, commits }: Life): Transition[] {
  const transitions: Transition[] = [];
  let was = first;
  for (const commit of commits) {
    const reverted = commit.reverts === undefined ? undefined : transitions[commit.reverts - 1];
    const begun =
      reverted === undefined ? was : withCommitReverted(was, reverted.was, reverted.now);
    const changed = commit.changes.reduce(withChange, begun);
    const placed = commit.reusesMachines ? onFormerMachines(was, changed) : changed;
    const original =
      commit.mishap && isClone(commit.mishap) ? was.hosts[commit.mishap.machine] : null;
    const now = original
      ? withHostAt(placed, placed.hosts.length, { ...original, fe: null })
      : placed;
    transitions.push({ commit, was, now });
    if (impossibleKeysOf({ was, now }).length === 0) was = now;
  }
  return transitions;
}

export const filesOfLife = (life: Life): ClusterFile[] => [
  life.first,
  ...transitionsOf(life).map(({ now }) => now),
];
