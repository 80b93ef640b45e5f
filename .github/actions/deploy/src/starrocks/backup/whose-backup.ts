import type { FrontendRow, World } from '../../world/world.ts';
import { type Backup, backupStartTime } from './manifest.ts';

/** What tells a cluster from another one of the same name. */
export interface ClusterIdentity {
  /** null if the machines hold no cluster. */
  readonly id: string | null;
  /** null if no FE has answered. */
  readonly frontends: readonly Pick<FrontendRow, 'name' | 'host'>[] | null;
}

/** Takes the cluster id from the FEs' rows, or else from the machines' disks. */
export function clusterIdentity(frontends: readonly FrontendRow[] | null, hosts: World['hosts']): ClusterIdentity {
  const stored = Object.values(hosts).flatMap(machine =>
    machine.known
      ? [machine.value.fe.cluster_id, machine.value.fe.state.member, ...Object.values(machine.value.be).map(idOf)]
      : [],
  );
  return { id: frontends?.[0]?.cluster_id ?? stored.find(id => id) ?? null, frontends };
}

const idOf = (data: { readonly cluster_id: string | null } | undefined): string | null => data?.cluster_id ?? null;

/** Marks the backups that another cluster has made. */
export const markForeignBackups = (all: readonly Backup[], cluster: ClusterIdentity): Backup[] =>
  all.map(one => (isOwn(one, cluster) ? one : { ...one, foreign: true }));

/**
 * A backup of format 1 has no cluster id. It is this cluster's if the FE that supplied its metadata is a member now,
 * and had joined before the backup began.
 */
function isOwn(backup: Backup, { id, frontends }: ClusterIdentity): boolean {
  if (backup.cluster_id !== undefined) return backup.cluster_id === id;
  if (frontends === null) return true;
  const { host: from } = backup.metadata ?? {};
  // The name of a backup is cut to seconds.
  const begun = backupStartTime(backup).getTime() + 1000;
  return frontends.some(({ name, host }) => (from === undefined || host === from) && joinedAt(name) < begun);
}

/** An FE is named `10.0.0.1_9010_1797537215440`, with the time in ms at which it was added. */
const joinedAt = (name: string): number => Number(/_(\d{13})$/.exec(name)?.[1] ?? 0);
