import { NO_BACKUP_CONSENT } from '#compiler/rules/backup.ts';
import { isUserDatabase } from '../../remote/starrocks/databases.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions, RunState } from '../run-state.ts';

const BACKUP_LINE =
  'backup: { location: s3://BUCKET/starrocks, properties: { aws.s3.region: REGION }, secrets: { aws.s3.access_key: BACKUP_ACCESS_KEY, aws.s3.secret_key: BACKUP_SECRET_KEY } }';

const NO_BACKUP_WARNING = `The data has no backup. In cluster.yaml, write \`${BACKUP_LINE}\`, or \`backup: false\` to do without one.`;

/** Warns if a user's table has rows, and cluster.yaml says nothing about backups. A failed run has more urgent news. */
export async function missingBackupWarnings(
  { mode, dryRun, signal, desired: { cluster } }: RunOptions,
  machines: Pick<ClusterMachines, 'liveCluster'>,
  { world, problems, explicitOutcome }: RunState,
): Promise<string[]> {
  const isTold = ['status', 'verify', 'drift'].includes(mode) || (mode === 'deploy' && !dryRun);
  const hasDecided =
    cluster.backup !== undefined || cluster.accept_warnings?.includes(NO_BACKUP_CONSENT) === true;
  const hasEndedEarly = problems.length > 0 || explicitOutcome !== null || signal.aborted;
  if (!isTold || hasDecided || hasEndedEarly || world?.cluster.known !== true) return [];

  const rows = world.cluster.value;
  const isOnDisks = cluster.shared_data === undefined;
  if (isOnDisks && world.table_replication.known) {
    const hasData = world.table_replication.value.some(
      ({ database, bytes }) => isUserDatabase(database) && bytes !== undefined,
    );
    return hasData ? [NO_BACKUP_WARNING] : [];
  }

  if (isOnDisks && rows.backends.every(({ tablet_num }) => tablet_num === 0)) return [];
  const hasData = await machines.liveCluster.replicas.hasUserData(rows);
  return hasData.known && hasData.value ? [NO_BACKUP_WARNING] : [];
}
