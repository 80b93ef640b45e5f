import { backupTimes } from '#compiler/monitoring/backup-times.ts';
import { DeployError } from '../error.ts';
import { type Backup, begunIn } from '../starrocks/backup/manifest.ts';
import type { BucketRun } from './bucket-run.ts';

/**
 * Returns the file that tells a Prometheus when the last backups were made.
 * @param all the newest first
 */
export function rulesOf(cluster: string, all: readonly Backup[]): string {
  const proven = all.find(one => one.proven);
  const [last] = all;
  return backupTimes(cluster, {
    last: last === undefined ? null : begunIn(last),
    proven: proven === undefined ? null : begunIn(proven),
  });
}

/** Tells the Prometheus of the cluster, if cluster.yaml has one. */
export async function tellPrometheus(run: BucketRun): Promise<void> {
  const { connected, options } = run;
  const { cluster } = options.desired;
  const watching = cluster.hosts.filter(({ tools = [] }) => tools.some(({ kind }) => kind === 'prometheus'));
  if (watching.length === 0 || run.onlyReads) return;
  run.doing('telling Prometheus');
  try {
    const text = rulesOf(cluster.cluster, await connected.bucket.backups());
    const write = async () => {
      for (const host of watching) await (await connected.machines.open(host)).writeBackups(text);
    };
    await run.underLock(
      write,
      watching.map(({ address }) => address),
    );
  } catch (error) {
    if (!(error instanceof DeployError) || options.signal.aborted) throw error;
    run.notes.push(`Prometheus does not know of this backup yet. ${error.problem.message}`);
  }
}
