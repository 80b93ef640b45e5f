/** The two parts of a deploy under a restart window: what it does at once, and what it does while the window is open. */
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../../base/error.ts';
import { type Approval, needsApproval } from '../plan/approval.ts';
import { makePlan, type Plan } from '../plan/plan.ts';
import { planTimeline } from '../plan/timeline.ts';
import {
  FULL_DEPLOY,
  frontendRoleDiffers,
  isContainerUpToDate,
  type RunRequest,
  readOnlyView,
} from '../world/cluster-view.ts';
import { withoutConsents } from '../world/consent.ts';
import { isDownOrDead } from '../world/nodes/node-state.ts';
import type { PostponedChange, Step } from '../world/step.ts';
import { nodeKey, type World } from '../world/world.ts';

export const isWaitForWindow = ({ code }: Problem): boolean => code === 'E_WINDOW';

export const withClosedWindow = (request: RunRequest): RunRequest => ({
  ...request,
  isWindowClosed: true,
});

/** Returns what a deploy would do in this world if the window were open. */
export const planInOpenWindow = (desired: ClusterJson, world: World, request: RunRequest): Plan =>
  makePlan(desired, world, { ...request, isWindowClosed: false });

/** Returns the estimate that a plan shows. */
export const expectedPlanSeconds = ({ waves }: Plan): number =>
  Math.max(0, ...planTimeline(waves).map(({ to }) => to));

/** Returns the steps of a plan that an approver must see. Files are refreshed only as a part of the others. */
export const stepsToApprove = ({ waves, problems }: Plan): Step[] =>
  problems.length > 0
    ? []
    : waves
        .flatMap(wave => wave.steps)
        .filter(step => needsApproval(step) && step.action !== 'refresh');

/** Returns `address/service` for a step or a change of a node. */
export const placeKeyOf = ({
  host,
  service,
}: {
  readonly host: string | null;
  readonly service?: string | null;
}): string => nodeKey(host ?? '', service ?? '');

/** The part of cluster.yaml that only the restart window allows. */
export interface WaitingWork {
  readonly window: string;
  /** One entry for each node that keeps running as it is. */
  readonly nodes: readonly PostponedChange[];
  /** A deploy outside the window. The window's work begins in the world after it. */
  readonly planForNow: Plan;
  readonly planForWindow: Plan;
}

/** Returns null if no node waits for the restart window. */
export function findWaitingWork(desired: ClusterJson, world: World): WaitingWork | null {
  const { restart_window: window } = desired;
  if (window === undefined) return null;

  const planForNow = makePlan(desired, world, withClosedWindow(FULL_DEPLOY));
  const nodes = planForNow.postponed.filter(isWaitForWindow);
  if (nodes.length === 0) return null;

  return {
    window,
    nodes,
    planForNow,
    planForWindow: planInOpenWindow(withoutConsents(desired), planForNow.worldAfter, FULL_DEPLOY),
  };
}

/** A scheduled run leaves a working node alone unless its change is approved. */
export function nodesOfScheduledRun(
  desired: ClusterJson,
  world: World,
  approval: Approval,
): Pick<RunRequest, 'skippedNodes'> {
  const { frontends, backends, leavingFrontends, leavingBackends } = readOnlyView(desired, world);
  const changing = [
    ...frontends.filter(node => !isContainerUpToDate(node) || frontendRoleDiffers(node)),
    ...backends.filter(node => !isContainerUpToDate(node)),
    ...leavingFrontends,
    ...leavingBackends,
  ];

  const approved = new Set(approval.steps.map(placeKeyOf));
  const skippedNodes = changing
    .filter(node => node.row !== null && !isDownOrDead(node) && !approved.has(node.key))
    .map(({ key }) => key);
  return { skippedNodes };
}
