import { adviceForGitHub, quoteCommand } from '#compiler/base/command-text.ts';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import { VERB_DESCRIPTIONS } from '../../base/verbs.ts';
import {
  describeBackupAge,
  incompleteBackupWarning,
  lateBackupDeviations,
  newestBackups,
  unreadableBucketDeviation,
} from '../../planner/verify/backups.ts';
import type { Deviation } from '../../planner/verify/deviation.ts';
import { RunnerLimitError } from '../../remote/starrocks/object-storage/runner-limits.ts';
import {
  type VolumeSettings,
  volumeSettings,
} from '../../remote/starrocks/object-storage/storage-volume.ts';
import type { ClusterMachines } from '../../run/machines/cluster-machines.ts';
import type { RunOptions, RunState } from '../../run/run-state.ts';
import { BackupBucket } from './bucket/backup-bucket.ts';
import { BucketClient, type BucketClientOptions } from './bucket/bucket-client.ts';
import {
  type Backup,
  type BackupHealth,
  backupHealth,
  backupStartTime,
  clusterIdentity,
  markBackupsOfOtherClusters,
} from './decide/manifest.ts';

/** Opens the bucket of the backups through the reachable machines. */
export function openBackupBucket(
  { connections }: Pick<ClusterMachines, 'connections'>,
  { cluster, timeouts }: Pick<ClusterJson, 'cluster' | 'timeouts'>,
  settings: VolumeSettings,
  retryOptions: Pick<BucketClientOptions, 'retryPausesMs' | 'signal'> = {},
): BackupBucket {
  const machineRoutes = () =>
    connections.addresses.flatMap(address => connections.findRoute(address) ?? []);
  const beforeChange = () => connections.confirmChange();
  const timeoutMs = timeouts.query * 1000;

  const client = new BucketClient(settings, {
    machineRoutes,
    beforeChange,
    timeoutMs,
    ...retryOptions,
  });
  return new BackupBucket(client, cluster);
}

/** Reports late or flawed backups. Reads the bucket, because the machines keep no record of backups. */
export async function checkBackupStatus(
  { desired: { cluster }, mode, service_secrets = {} }: RunOptions,
  machines: ClusterMachines,
): Promise<Pick<RunState, 'advice' | 'findings' | 'backups'>> {
  const { backup } = cluster;
  if (backup === undefined) return { advice: [], findings: [] };

  try {
    const settings = volumeSettings(backup, service_secrets);
    if (settings.secrets === null) throw missingKeysError(Object.values(backup.secrets));

    const backupsInBucket = await openBackupBucket(machines, cluster, settings).backups();
    const markedBackups = await markForeignBackups(backupsInBucket, machines);
    const { goodBackups, flawedNewest } = backupHealth(markedBackups, backup.databases);
    const backupTimes = goodBackups.map(goodBackup => ({
      name: goodBackup.name,
      startedAt: backupStartTime(goodBackup),
      passedTestRestore: goodBackup.proven,
    }));

    const now = new Date();
    // Do not report a missing test restore for a shared-data cluster. StarRocks restores such a cluster only as a
    // whole, so no sample can be tested.
    const appliesToCluster = ({ kind }: Deviation) =>
      cluster.shared_data === undefined || kind !== 'no-proven-backup';
    const findings = [
      ...(flawedNewest === null ? [] : [flawWarning(flawedNewest, goodBackups)]),
      ...lateBackupDeviations(backup, backupTimes, now).filter(appliesToCluster),
    ];

    const backups = newestBackups(backupTimes, now);
    return { backups, advice: [describeBackupAge(backups)], findings };
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;

    const { code, message, hint } = error.problem;
    const backups = { known: false, reason: message } as const;
    // A limit of this computer is no finding. Nor is it that a person at a terminal lacks the keys, but in an unattended
    // check, silence would look like health.
    const mayLackKeys = code === 'E_SECRET_MISSING' && !VERB_DESCRIPTIONS[mode].watchesDrift;
    return !mayLackKeys && !(error instanceof RunnerLimitError)
      ? { backups, advice: [], findings: [unreadableBucketDeviation(backup, message, hint)] }
      : { backups, advice: [describeBackupAge(backups)], findings: [] };
  }
}

function flawWarning(
  { backup, flaw }: NonNullable<BackupHealth['flawedNewest']>,
  goodBackups: readonly Backup[],
): Deviation {
  const warning = incompleteBackupWarning(backup.name, flaw);
  const hint = `The backup is usable, but retention never deletes a complete backup for it. ${quoteCommand('backup')} makes another one.`;
  return goodBackups.includes(backup) ? { ...warning, hint } : warning;
}

async function markForeignBackups(
  backups: readonly Backup[],
  machines: ClusterMachines,
): Promise<Backup[]> {
  if (backups.length === 0) return [];

  const rows = await machines.liveCluster.readRows({
    hosts: {},
    cluster: unknownWithReason('not asked yet'),
  });
  const identity = rows.known
    ? clusterIdentity(rows.value.frontends, {})
    : clusterIdentity(null, await machines.observeMachines());
  return markBackupsOfOtherClusters(backups, identity);
}

const missingKeysError = (names: readonly string[]): DeployError =>
  new DeployError({
    code: 'E_SECRET_MISSING',
    message: `This run does not have the keys of the bucket in ${names.join(' and ')}.`,
    hint: `Set these environment variables.${adviceForGitHub(' In a workflow, write them under `env` of the step that runs the Action.')}`,
  });
