import type { FrontendRow, World } from '../../../planner/world/world.ts';
import {
  type Backup,
  backupStartTime,
  describeBackupDefect,
  goodBackups,
  type SelectedDatabases,
  selectionIncludesDatabases,
} from './manifest.ts';

/** The facts that distinguish a cluster from another cluster of the same name. */
export interface ClusterIdentity {
  /** StarRocks' cluster id; null if the machines hold no cluster. */
  readonly id: string | null;
  /** The FEs from SHOW FRONTENDS; null if no FE has answered. */
  readonly frontends: readonly Pick<FrontendRow, 'name' | 'host'>[] | null;
}

/** Returns a cluster's identity. The cluster id comes from SHOW FRONTENDS, or else from the machines' disks. */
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
export const markBackupsOfOtherClusters = (all: readonly Backup[], cluster: ClusterIdentity): Backup[] =>
  all.map(one => (isOwn(one, cluster) ? one : { ...one, foreign: true }));

/**
 * Whether this cluster made the backup. A backup of format 1 has no cluster id: it counts as this cluster's if the FE
 * that supplied its metadata is a member now, and had joined before the backup began.
 */
function isOwn(backup: Backup, { id, frontends }: ClusterIdentity): boolean {
  if (backup.cluster_id !== undefined) return backup.cluster_id === id;
  if (frontends === null) return true;
  const { host: from } = backup.metadata ?? {};
  // Add a second, because the start time in a backup's name is rounded down to seconds.
  const begun = backupStartTime(backup).getTime() + 1000;
  return frontends.some(({ name, host }) => (from === undefined || host === from) && joinedAt(name) < begun);
}

/** Returns when an FE was added to the cluster, in ms. That time ends its name, as in `10.0.0.1_9010_1797537215440`. */
const joinedAt = (name: string): number => Number(/_(\d{13})$/.exec(name)?.[1] ?? 0);

/** The state of a cluster's backups, which `status` and the alerts report. */
export interface BackupHealth {
  /** The complete and undamaged backups, the newest first. */
  readonly good: readonly Backup[];
  /** The newest backup, if it is damaged or incomplete. */
  readonly flawed: { readonly backup: Backup; readonly flaw: string } | null;
}

/**
 * Returns this cluster's good backups, and its newest backup if that one is damaged or incomplete.
 * @param all all backups, the newest first
 * @param wanted the databases that cluster.yaml wants backed up; a backup that does not cover them all is ignored
 */
export function backupHealth(all: readonly Backup[], wanted: SelectedDatabases): BackupHealth {
  const own = all.filter(one => one.foreign !== true && selectionIncludesDatabases(one.chosen, wanted));
  const [backup] = own;
  const flaw = backup === undefined ? null : describeBackupDefect(backup);
  return { good: goodBackups(own), flawed: backup === undefined || flaw === null ? null : { backup, flaw } };
}
