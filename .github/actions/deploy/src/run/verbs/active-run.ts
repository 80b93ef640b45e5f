import type { reportOpenLoads } from '../../planner/verify/loads.ts';
import type { World } from '../../planner/world/world.ts';
import type { RunReport } from '../../report/run-report.ts';
import type { SimulatedClients } from '../clients/simulate-clients.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { OpenRunRecorder } from '../records/open-run-recorder.ts';
import type { RunOptions, RunState } from '../run-state.ts';
import type { RunningJobWaiter } from '../waits/job-waits.ts';

/** Checks whether the cluster's backups are recent and intact. Only commands that change nothing call it. */
export type CheckBackups = (
  options: RunOptions,
  machines: ClusterMachines,
) => Promise<Pick<RunState, 'advice' | 'findings' | 'backups'>>;

/** The state that the steps of one run share. */
export interface ActiveRun {
  /** `planRun` adds whether the restart window is closed. */
  options: RunOptions;
  readonly machines: ClusterMachines;
  readonly clients: SimulatedClients;
  readonly state: RunState;
  readonly report: () => RunReport;
  readonly checkBackups: CheckBackups;
  /** Set from the first step until `reportLoads`, because a run that starts the leader may plan twice. */
  loadsToReport?: { readonly before: World; readonly reporter: typeof reportOpenLoads };
  /** Set while the machines list this run as open. */
  recorder?: OpenRunRecorder;
  /** Keeps the time that a scheduled run has waited for jobs, because it plans again after each wait. */
  jobWaiter?: RunningJobWaiter;
}
