/** The last steps of every verb: they add the cluster's deviations and troubles to the run's state. */

import { mapKnown, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { STOPPED_LOAD } from '#compiler/health/load-check.ts';
import { OLDER_METADATA } from '#compiler/health/recovery-checks.ts';
import {
  withoutDeviationsThatWait,
  withUndeployedChangesAsWarnings,
} from '../../planner/due/now/what-runs-now.ts';
import { withClosedWindow } from '../../planner/due/waiting-work.ts';
import { withLimitedAdvice } from '../../planner/rules/least-repair.ts';
import {
  type Deviation,
  demoteExpectedDeviationsToWarnings,
} from '../../planner/verify/deviation.ts';
import { healthDeviations } from '../../planner/verify/health-deviations.ts';
import { demoteDeviationsOfServicesLeftOut } from '../../planner/verify/left-out.ts';
import { verifyCluster } from '../../planner/verify/verify.ts';
import {
  buildView,
  EMPTY_RUN_PROGRESS,
  FULL_DEPLOY,
  readOnlyView,
} from '../../planner/world/cluster-view.ts';
import type { Step } from '../../planner/world/step.ts';
import { nodeKey, type World } from '../../planner/world/world.ts';
import { type RunOptions, updateRunState } from '../run-state.ts';
import type { ActiveRun } from './active-run.ts';

/** Even a command that verifies nothing else must not end well while the BEs ignore writes. */
export function reportOlderMetadata({ options, state }: ActiveRun): void {
  if (state.world?.tables_behind_backends === undefined) return;

  const found = healthOf(options, state.world).filter(({ kind }) => kind === OLDER_METADATA.name);
  updateRunState(state, { findings: [...found, ...state.findings] });
}

/** No health check fails a plan with steps: they may be the cure, and a failed plan would hold back their deploy. */
export const warnOfHealth = ({ options, state }: ActiveRun, world: World): void =>
  updateRunState(state, {
    findings: healthOf(options, world).map(finding => ({ ...finding, severity: 'warning' })),
  });

/** Names the loads that a run leaves halted. The health check names those that have stopped otherwise. */
export function reportLoads(run: ActiveRun): void {
  if (run.loadsToReport === undefined) return;
  const { options, state } = run;
  const { before, reporter } = run.loadsToReport;
  delete run.loadsToReport;

  const after = state.world ?? before;
  const steps = state.records.flatMap(({ step, outcome }) => (outcome === 'not-begun' ? [] : step));
  const { names: reportedNames, ...loadReport } = reporter({
    desired: options.desired.cluster,
    before,
    after,
    steps,
  });

  const leavesNodesStopped = ['stop', 'recover'].includes(options.request.intent);
  const stoppedLoads = leavesNodesStopped ? NOT_READ : (after.stopped_loads ?? NOT_READ);
  const unreportedLoads = mapKnown(stoppedLoads, loads =>
    loads.filter(({ name }) => !reportedNames.includes(name)),
  );
  const world = { ...after, stopped_loads: unreportedLoads };
  const findings = healthOf(options, world).filter(({ kind }) => kind === STOPPED_LOAD.name);
  updateRunState(state, { ...loadReport, world, findings });
}

export function healthOf({ desired }: RunOptions, world: World): Deviation[] {
  const view = readOnlyView(desired.cluster, world);
  return withLimitedAdvice(view, healthDeviations(view));
}

/** @param undeployed the steps that a deploy would take; the differences that they would remove are only warnings */
export async function verifyClusterAndBackups(
  run: ActiveRun,
  undeployed: readonly Step[],
): Promise<void> {
  const deviations = deviationsOf(run, undeployed);
  const { findings, ...otherFacts } = await run.checkBackups(run.options, run.machines);
  updateRunState(run.state, { ...otherFacts, findings: [...deviations, ...findings] });
}

/** Fails only for the services that `--hosts` and `--service` have selected. */
export function verifySelectedServices(run: ActiveRun): void {
  const { options, state } = run;
  if (state.world === null) return;

  const scope = { desired: options.desired.cluster, world: state.world, request: options.request };
  updateRunState(state, {
    findings: demoteDeviationsOfServicesLeftOut(deviationsOf(run, []), scope),
  });
}

function deviationsOf(
  { options, state }: ActiveRun,
  undeployed: readonly Step[],
): readonly Deviation[] {
  const { worldBefore, world, records, postponed, problems } = state;
  if (worldBefore === null || world === null) return [];

  // The verification expects every node that no step has touched to be unchanged.
  const touchedNodes = records.flatMap(({ step: { host, service } }) =>
    host === null || service === null ? [] : [nodeKey(host, service)],
  );

  const { cluster } = options.desired;
  const verified = verifyCluster(cluster, worldBefore, world, new Set(touchedNodes));
  const view = buildView({
    desired: cluster,
    world,
    request: withClosedWindow(FULL_DEPLOY),
    progress: EMPTY_RUN_PROGRESS,
  });
  const due =
    cluster.restart_window === undefined ? verified : withoutDeviationsThatWait(view, verified);
  const own =
    options.request.intent === 'converge' ? due : withUndeployedChangesAsWarnings(view, due);

  const allDeviations = withLimitedAdvice(readOnlyView(cluster, world), own);
  const deviations = demoteExpectedDeviationsToWarnings(allDeviations, [
    ...postponed,
    ...undeployed,
  ]);
  // If the leader cannot be asked, the run's problems say so already.
  return problems.length === 0 ? deviations : deviations.filter(({ kind }) => kind !== 'unknown');
}
