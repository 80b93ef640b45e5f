/** The two parts of a deploy under a restart window: what it does at once, and what it does while the window is open. */
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../../base/error.ts';
import type { RunRequest } from '../world/cluster-view.ts';
import type { Step } from '../world/step.ts';
import type { World } from '../world/world.ts';
import { needsApproval } from './approval.ts';
import { makePlan, type Plan } from './plan.ts';
import { planTimeline } from './timeline.ts';

export const isWaitForWindow = ({ code }: Problem): boolean => code === 'E_WINDOW';

export const withClosedWindow = (request: RunRequest): RunRequest => ({ ...request, isWindowClosed: true });

/** Returns what a deploy would do in this world if the window were open. */
export const planInOpenWindow = (desired: ClusterJson, world: World, request: RunRequest): Plan =>
  makePlan(desired, world, { ...request, isWindowClosed: false });

/** Returns the estimate that a plan shows. */
export const expectedPlanSeconds = ({ waves }: Plan): number => Math.max(0, ...planTimeline(waves).map(({ to }) => to));

/** Returns the steps of a plan that an approver must see. Files are refreshed only as a part of the others. */
export const stepsToApprove = ({ waves, problems }: Plan): Step[] =>
  problems.length > 0
    ? []
    : waves.flatMap(wave => wave.steps).filter(step => needsApproval(step) && step.action !== 'refresh');
