import { runningBackups } from './backup-jobs.ts';
import { type Ask, askFe, bounded, type FeOptions } from './cluster-state.ts';
import { httpGet } from './http-get.ts';

/** Numbers of running jobs that the restart of a BE or of the leader would set back, by kind. */
export type RunningJobs = ReadonlyMap<string, number>;

/**
 * Samples of the leader's metrics (MetricRepo.java). They count the jobs of all databases, so one request is enough for
 * thousands of them. Stream loads and INSERTs are left out: they are short, and on a busy cluster some always run.
 */
const KINDS: readonly (readonly [kind: string, sample: RegExp])[] = [
  ['schema change', /^starrocks_fe_job\{(?=.*job="alter")(?=.*type="SCHEMA_CHANGE").*\} (\d+)/],
  ['rollup', /^starrocks_fe_job\{(?=.*job="alter")(?=.*type="ROLLUP").*\} (\d+)/],
  ['load', /^starrocks_fe_job\{(?=.*type="(?:BROKER|SPARK)")(?=.*state="(?:ETL|LOADING)").*\} (\d+)/],
];

const METRICS_BYTES = 16 * 2 ** 20;

/** Counts running jobs. Leaves out a kind that the leader does not report, for example if its metrics need a login. */
export async function observeRunningJobs(
  leader: Ask,
  { http_port, ...options }: FeOptions & { readonly http_port: number },
): Promise<RunningJobs> {
  const place = { host: leader.address, port: http_port, path: '/metrics' };
  const metrics = bounded(leader, http_port, options, async connect => {
    const { status, body } = await httpGet(await connect(), place, METRICS_BYTES);
    return status === 200 ? body : '';
  });
  const [text, copied] = await Promise.all([metrics.catch(() => ''), askFe(leader, options, runningBackups)]);
  return new Map([...countJobs(text), ...(copied ?? [])]);
}

export function countJobs(metrics: string): RunningJobs {
  const found = new Map<string, number>();
  for (const line of metrics.split('\n')) {
    for (const [kind, sample] of KINDS) {
      const count = Number(sample.exec(line)?.[1] ?? 0);
      if (count > 0) found.set(kind, (found.get(kind) ?? 0) + count);
    }
  }
  return found;
}
