/** Lets the planner pause routine loads for a snapshot, and resume them. */
import { makePlan } from '../../planner/plan/plan.ts';
import {
  type LoadReport,
  reportHaltedLoads,
  unpausedLoadNotes,
} from '../../planner/verify/loads.ts';
import { ONLY_LOADS, type RunRequest } from '../../planner/world/cluster-view.ts';
import { withLoadListings } from '../../planner/world/loads/load-jobs.ts';
import type { World } from '../../planner/world/world.ts';
import type { StepReport } from '../../report/run-report.ts';
import { converge } from '../../run/converge.ts';
import type { ClusterMachines } from '../../run/machines/cluster-machines.ts';
import { stepReports } from '../../run/make-report.ts';
import { newRunState, type RunOptions } from '../../run/run-state.ts';

export type LoadOutcome = Partial<LoadReport> & { readonly steps: readonly StepReport[] };

interface LoadPause {
  readonly databases: readonly string[];
  readonly work: () => Promise<void>;
  readonly report: (outcome: LoadOutcome) => void;
}

/** Without a database, this only resumes the jobs of an earlier run. A dry run only reports the steps. */
export async function pauseLoadsDuring(
  { desired: { cluster: desired }, onProgress, dryRun }: RunOptions,
  machines: ClusterMachines,
  knownWorld: World,
  { databases, work, report }: LoadPause,
): Promise<void> {
  const observe = (lastWorld: World) =>
    machines.observe(lastWorld, { machines: [...machines.lockedHosts], probedHosts: 'all' });
  // A cancelled run still resumes the jobs, in the seconds that it has left.
  const policy = { approved: null, onProgress, signal: new AbortController().signal };

  let world = await observe(withLoadListings(knownWorld, {}));
  if (dryRun) world = await machines.withLoads(world, ['routine load']);

  async function carryOut(request: RunRequest): Promise<void> {
    if (dryRun) {
      const plan = makePlan(desired, world, request);
      world = plan.worldAfter;
      return report({ steps: stepReports({ ...newRunState(), plan }) });
    }

    const before = world;
    const { world: after, records } = await converge(desired, machines, before, request, policy);
    world = after;

    const isResuming = request.databasesToPause === undefined;
    report({
      steps: stepReports({ ...newRunState(), records }),
      ...(isResuming
        ? reportHaltedLoads({ desired, before, after, steps: records.map(({ step }) => step) })
        : { notes: unpausedLoadNotes(after, databases) }),
    });
  }

  try {
    if (databases.length > 0) await carryOut({ ...ONLY_LOADS, databasesToPause: databases });
    await work();
  } finally {
    if (!dryRun) world = await observe(world);
    await carryOut(ONLY_LOADS);
  }
}
