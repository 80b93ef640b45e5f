import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { isSameLoad, listedLoads } from '../world/loads/load-jobs.ts';
import { loadRecordOf } from '../world/loads/load-record.ts';
import type { Operation } from '../world/operation.ts';
import type { World } from '../world/world.ts';

/** No run may resume a job that cluster.yaml accepts as paused, or whose pause neither StarRocks nor the record explains. */
export const wronglyResumedLoads = (desired: ClusterJson, world: World, operations: readonly Operation[]): string[] =>
  operations
    .flatMap(one => (one.kind === 'sql' && one.statement.kind === 'resumeLoads' ? one.statement.jobs : []))
    .flatMap(job => {
      const state = listedLoads(world).find(one => isSameLoad(one, job))?.state;
      const cause = loadRecordOf(world).jobs.find(one => isSameLoad(one, job))?.pause?.cause;
      const isExplained =
        state === 'outage' ||
        (state === 'unknown-reason' && cause !== undefined) ||
        (state === 'by-hand' && cause === 'backup');
      return isExplained && desired.accept_warnings?.includes(`routine-load-paused/${job.name}`) !== true
        ? []
        : `${job.name} is resumed, although a person may have paused it`;
    });
