/** Ends entries of the list of open runs on the machines. */

import { isDeepStrictEqual } from 'node:util';
import { nullOnDeployError } from '../../base/error.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import { newestOpenRuns } from '../../planner/world/runs/succession.ts';
import { failuresAmongPostponedChanges } from '../../planner/world/step.ts';
import type { World } from '../../planner/world/world.ts';
import { lockHosts } from '../machines/locks.ts';
import { OpenRunRecorder, withOpenRuns } from '../records/open-run-recorder.ts';
import { updateRunState } from '../run-state.ts';
import type { ActiveRun } from './active-run.ts';

/** A run may have been killed after its last step, or reverted before its first. Only the list still has it then. */
export async function closeRunsWithoutWorkLeft(
  run: ActiveRun,
  observed: World,
  plan: Plan,
): Promise<void> {
  const { options, machines, report } = run;
  // Without the locks, the entry stays, and the report names it.
  const lockedMachines = await nullOnDeployError(lockHosts(options, machines, observed, []));
  if (lockedMachines === null) return;
  const world = { ...observed, hosts: { ...observed.hosts, ...lockedMachines } };

  // Another run has worked while this one waited for the locks, so the plan is outdated.
  const [listBefore, list] = [observed, world].map(({ hosts }) =>
    newestOpenRuns(options.desired.cluster.cluster, hosts),
  );
  if (!isDeepStrictEqual(listBefore, list)) return;

  run.recorder = await OpenRunRecorder.create(options, machines, { world, plan, report: report() });
  await endOpenRun(run, 'complete');
}

/** Tells the machines how the run has ended, unless it has done so already, or has never begun. */
export async function endOpenRun(run: ActiveRun, how: 'complete' | 'early'): Promise<void> {
  const { recorder, state } = run;
  if (recorder === undefined) return;
  delete run.recorder;

  const faults = [...state.problems, ...failuresAmongPostponedChanges(state.postponed)];
  const { list, notes } = await recorder.end({
    isComplete: how === 'complete',
    faults,
    world: state.world,
  });
  updateRunState(state, { notes, world: state.world && withOpenRuns(state.world, list) });
}
