import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { isSameLoad, listedLoads } from '../world/loads/load-jobs.ts';
import { loadRecordOf } from '../world/loads/load-record.ts';
import type { Operation } from '../world/operation.ts';
import type { World } from '../world/world.ts';

/** No run may resume a job that cluster.yaml accepts as paused, or whose pause neither StarRocks nor the record explains. */
export function wronglyResumedLoads(
  desired: ClusterJson,
  world: World,
  operations: readonly Operation[],
): string[] {
  const resumedJobs = operations.flatMap(operation =>
    operation.kind === 'sql' && operation.statement.kind === 'resumeLoads'
      ? operation.statement.jobs
      : [],
  );

  return resumedJobs.flatMap(job => {
    const state = listedLoads(world).find(listed => isSameLoad(listed, job))?.state;
    const cause = loadRecordOf(world).jobs.find(recorded => isSameLoad(recorded, job))?.pause
      ?.cause;

    const isExplained =
      state === 'outage' ||
      (state === 'unknown-reason' && cause !== undefined) ||
      (state === 'by-hand' && cause === 'backup');
    const isAcceptedAsPaused =
      desired.accept_warnings?.includes(`routine-load-paused/${job.name}`) === true;
    return isExplained && !isAcceptedAsPaused
      ? []
      : `${job.name} is resumed, although a person may have paused it`;
  });
}
