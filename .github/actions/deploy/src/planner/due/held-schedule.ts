/** After a run that was cancelled, was killed or has failed, no scheduled run changes a node until a person has gone on. */
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { type UnfinishedRun, unfinishedRunsOf } from '../verify/unfinished-runs.ts';
import type { World } from '../world/world.ts';

/** Returns the newest run that has stopped halfway; undefined if there is none. */
export const runThatHoldsSchedule = (
  desired: ClusterJson,
  world: Pick<World, 'hosts'>,
): UnfinishedRun | undefined =>
  unfinishedRunsOf({ desired, world }).find(({ state }) => state === 'stopped');

export const SCHEDULE_IS_HELD =
  'No scheduled run changes a node until a person has finished or ended that run.';
