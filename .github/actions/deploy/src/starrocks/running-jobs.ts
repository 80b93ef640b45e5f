import { countRunningBackups } from './backup-jobs.ts';
import { type FeQueryOptions, type MachineRoute, queryFeOrNull, withNodeStreams } from './cluster-state.ts';
import { httpGet } from './http-get.ts';

/** Numbers of running jobs that the restart of a BE or of the leader would set back, by kind. */
export type RunningJobs = ReadonlyMap<string, number>;

/**
 * Samples of the leader's metrics (MetricRepo.java). They count the jobs of all databases, so one request is enough for
 * thousands of them. Stream loads and INSERTs are left out: they are short, and on a busy cluster some always run.
 */
const JOB_METRICS: readonly (readonly [kind: string, sample: RegExp])[] = [
  ['schema change', /^starrocks_fe_job\{(?=.*job="alter")(?=.*type="SCHEMA_CHANGE").*\} (\d+)/],
  ['rollup', /^starrocks_fe_job\{(?=.*job="alter")(?=.*type="ROLLUP").*\} (\d+)/],
  ['load', /^starrocks_fe_job\{(?=.*type="(?:BROKER|SPARK)")(?=.*state="(?:ETL|LOADING)").*\} (\d+)/],
];

const METRICS_BYTES = 16 * 2 ** 20;

/** Counts running jobs. Leaves out a kind that the leader does not report, for example if its metrics need a login. */
export async function observeRunningJobs(
  leader: MachineRoute,
  { http_port, ...options }: FeQueryOptions & { readonly http_port: number },
): Promise<RunningJobs> {
  const place = { host: leader.address, port: http_port, path: '/metrics' };
  const metrics = withNodeStreams(leader, http_port, options, async connect => {
    const { status, body } = await httpGet(await connect(), place, METRICS_BYTES);
    return status === 200 ? body : '';
  });
  const [text, copied] = await Promise.all([
    metrics.catch(() => ''),
    queryFeOrNull(leader, options, countRunningBackups),
  ]);
  return new Map([...countJobsInMetrics(text), ...(copied ?? [])]);
}

export function countJobsInMetrics(metrics: string): RunningJobs {
  const found = new Map<string, number>();
  for (const line of metrics.split('\n')) {
    for (const [kind, sample] of JOB_METRICS) {
      const count = Number(sample.exec(line)?.[1] ?? 0);
      if (count > 0) found.set(kind, (found.get(kind) ?? 0) + count);
    }
  }
  return found;
}
