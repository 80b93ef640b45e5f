/** Reads the clock for the planner, which learns only whether the restart window is closed. */
import { VERB_DESCRIPTIONS } from '../../base/verbs.ts';
import {
  minutesBetweenScheduledRuns,
  type Opening,
  openingForRollout,
  presentOpening,
} from '../../base/window-times.ts';
import {
  expectedPlanSeconds,
  nodesOfScheduledRun,
  planInOpenWindow,
  withClosedWindow,
} from '../../planner/due/waiting-work.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import type { RunRequest } from '../../planner/world/cluster-view.ts';
import type { World } from '../../planner/world/world.ts';
import type { RunOptions } from '../run-state.ts';

/** No scheduler starts on the minute. */
const PUNCTUAL_RUN_MINUTES = 15;

/** The time from a run's start until it plans. */
const JOB_START_MINUTES = 5;

/** Returns the window that holds for this run; undefined for a repair command, and for a person's override. */
const windowOfRun = ({ desired, request, windowUse }: RunOptions): string | undefined =>
  request.intent === 'converge' && windowUse !== 'ignore'
    ? desired.cluster.restart_window
    : undefined;

/** Closes the window for the whole run, unless its rollout may begin now. */
export function withWindowDecided(
  options: RunOptions,
  world: World,
  nowMs = Date.now(),
): RunOptions {
  const window = windowOfRun(options);
  if (window === undefined) return options;

  const { desired, approval, windowUse } = options;
  const isScheduled = windowUse === 'only-waiting' && approval !== null;
  const request = isScheduled
    ? { ...options.request, ...nodesOfScheduledRun(desired.cluster, world, approval) }
    : options.request;
  const mayBegin = mayRolloutBegin({ ...options, request }, window, world, nowMs);
  return { ...options, request: mayBegin ? request : withClosedWindow(request) };
}

function mayRolloutBegin(
  options: RunOptions,
  window: string,
  world: World,
  nowMs: number,
): boolean {
  const { mode, desired, request, windowUse } = options;

  // A change is on time until its window has closed, so a command that checks the cluster always sets it apart.
  const opening = presentOpening(window, nowMs);
  const { kind, watchesDrift } = VERB_DESCRIPTIONS[mode];
  if (opening === null || watchesDrift || kind === 'observe') return false;

  const plan = planInOpenWindow(desired.cluster, world, request);
  const isOnSchedule =
    windowUse === 'only-waiting' && nowMs - opening.opensAtMs <= toleratedDelayMs(opening, plan);
  const rolloutMs = expectedPlanSeconds(plan) * 1000;
  const chosen = openingForRollout(window, isOnSchedule ? opening.opensAtMs : nowMs, rolloutMs);
  return chosen !== null && chosen.opensAtMs <= nowMs;
}

/**
 * A scheduled run that is at most this late counts the whole window, or a rollout that nearly fills the window would
 * never begin. Restarts pause when the window closes, so they accept the first run that a late scheduler delivers. A
 * change of the release does not pause, and would go on outside the window.
 */
function toleratedDelayMs({ opensAtMs, closesAtMs }: Opening, { waves }: Plan): number {
  const changesRelease = waves.some(({ steps }) =>
    steps.some(({ action }) => action === 'upgrade' || action === 'downgrade'),
  );
  const firstRunMinutes =
    minutesBetweenScheduledRuns((closesAtMs - opensAtMs) / 60_000) + JOB_START_MINUTES;
  return (changesRelease ? PUNCTUAL_RUN_MINUTES : firstRunMinutes) * 60_000;
}

/** Returns a function that gives the request for the next wave. The window stays closed once it has closed. */
export function requestAtEachWave(options: RunOptions, readClock = Date.now): () => RunRequest {
  const { request } = options;
  const window = windowOfRun(options);
  if (window === undefined) return () => request;

  const closesAtMs = presentOpening(window, readClock())?.closesAtMs ?? 0;
  const closedRequest = withClosedWindow(request);
  return () => (readClock() < closesAtMs ? request : closedRequest);
}
