import { nodeKindOfService } from '#compiler/emit/kept-digests.ts';
import type { Operation } from '../world/operation.ts';
import { catalogLoadSeconds } from '../world/replicas/catalog-size.ts';
import { RESTART_ACTIONS, type Step, type StepAction } from '../world/step.ts';
import type { World } from '../world/world.ts';
import type { ParallelStepWave } from './plan.ts';

/** The expected time of one step, in seconds after the start of the plan. */
export interface TimelineBar {
  readonly host: string | null;
  readonly service: string | null;
  readonly action: StepAction;
  readonly from: number;
  readonly to: number;
  /** A longer step runs at the same time, so this one does not add to the duration. */
  readonly beside?: true;
}

/**
 * Seconds from the command until the leader's rows show the result, measured on real FEs: a start takes 10 to 16 s, a
 * join 7 to 15 s more, an election 2 to 3 s, and a heartbeat comes every 5 s. BEs with much data take longer. Uploads,
 * pulls and the tablets of a drain are not included, because nobody can predict their time. The same is true for
 * commands before a reboot; a reboot counts as two minutes.
 */
const SECONDS_BY_ACTION: Readonly<Record<StepAction, number>> = {
  prepare: 0,
  filter: 1,
  found: 16,
  join: 20,
  add: 10,
  start: 16,
  set: 1,
  restart: 16,
  fallback: 16,
  readmit: 0,
  copy: 1,
  move: 30,
  rename: 1,
  replace: 5,
  upgrade: 20,
  downgrade: 20,
  note: 0,
  hold: 1,
  resume: 1,
  // The leader checks once a minute whether it has to write an image.
  guard: 0,
  confine: 1,
  unconfine: 1,
  memo: 0,
  image: 35,
  stop: 3,
  halt: 3,
  wake: 16,
  adopt: 1,
  drop: 1,
  drain: 1,
  undrain: 1,
  forget: 10,
  rejoin: 60,
  recover: 5,
  raise: 1,
  record: 0,
  abandon: 1,
  clear: 3,
  reopen: 16,
  discard: 16,
  conclude: 0,
  remove: 3,
  convert: 2,
  register: 6,
  readdress: 1,
  label: 1,
  password: 1,
  user: 1,
  volume: 2,
  grant: 1,
  revoke: 1,
  variables: 1,
  replicate: 1,
  aside: 1,
  refresh: 1,
  remember: 0,
  claim: 0,
  close: 0,
  reserve: 0,
  enrol: 0,
  exempt: 0,
  track: 0,
  watch: 0,
  pause: 1,
  // StarRocks schedules the job, and its first task ends.
  unpause: 35,
  unwatch: 0,
  command: 1,
  reboot: 120,
};

/** Minimum seconds of an FE's graceful exit, so that load balancers notice it (min_graceful_exit_time_second). */
const GRACEFUL_EXIT_SECONDS = 15;

/** The node that gets settings first is watched for three heartbeats. */
const TRIAL_SECONDS = 15;

const isTrial = (operation: Operation): boolean =>
  operation.kind === 'sql' && 'is_first_trial' in operation.statement;

/**
 * Extra seconds of a BE's restart. A real BE takes 1 s to leave, waits 3 s for a heartbeat, and exits in 9 s. It starts
 * faster than an FE, but under writes its replicas then need 4 to 7 s to catch up before the next BE may stop.
 */
const BE_EXIT_SECONDS = 13;

const restartsBackend = ({ action, service }: Pick<Step, 'action' | 'service'>): boolean =>
  RESTART_ACTIONS.has(action) && service !== null && nodeKindOfService(service) === 'be';

/** Bytes that a busy machine copies in a second from one disk to another. */
const COPY_BYTES_PER_SECOND = 100 * 2 ** 20;

/** Returns the expected seconds of one step on a node with little data. Only a copy's time depends on the data size. */
export function expectedSeconds({
  action,
  service,
  operations,
}: Pick<Step, 'action' | 'service' | 'operations'>): number {
  let seconds = SECONDS_BY_ACTION[action];

  if (restartsBackend({ action, service })) seconds += BE_EXIT_SECONDS;
  if (operations.some(operation => 'graceful' in operation)) seconds += GRACEFUL_EXIT_SECONDS;
  if (operations.some(isTrial)) seconds += TRIAL_SECONDS;

  for (const operation of operations)
    if (operation.kind === 'copyData')
      seconds += Math.round((operation.bytes ?? 0) / COPY_BYTES_PER_SECOND);

  return seconds;
}

const startsFrontend = (operation: Operation): boolean =>
  (operation.kind === 'activate' || operation.kind === 'restart') &&
  operation.service === 'starrocks-fe';

/** Returns the expected seconds of one step in this cluster, whose catalog makes the start of an FE longer. */
export const expectedSecondsIn = (world: World, step: Step): number =>
  expectedSeconds(step) + (step.operations.some(startsFrontend) ? catalogLoadSeconds(world) : 0);

/** When each step is expected to run. The steps of a wave start together, after the previous wave. */
export function planTimeline(waves: readonly ParallelStepWave[]): TimelineBar[] {
  const timeline: TimelineBar[] = [];
  let waveStart = 0;

  for (const wave of waves) {
    if (wave.isLeftToLaterRun) continue;

    const bars = barsOfWave(wave, waveStart);
    timeline.push(...bars);
    waveStart = endOfBars(bars, waveStart);
  }

  return timeline;
}

/** Returns a bar for each step of the wave that takes time. */
function barsOfWave({ steps, worldBefore }: ParallelStepWave, waveStart: number): TimelineBar[] {
  const bars: TimelineBar[] = [];
  for (const step of steps.filter(({ action }) => SECONDS_BY_ACTION[action] > 0)) {
    const { host, service, action, waitsForEarlierSteps } = step;
    const from = waitsForEarlierSteps ? endOfBars(bars, waveStart) : waveStart;
    bars.push({ host, service, action, from, to: from + expectedSecondsIn(worldBefore, step) });
  }

  const isBesideLongerBar = (bar: TimelineBar) =>
    bars.some(other => other.from === bar.from && other.to > bar.to);
  return bars.map(bar => (isBesideLongerBar(bar) ? { ...bar, beside: true } : bar));
}

const endOfBars = (bars: readonly TimelineBar[], waveStart: number): number =>
  Math.max(waveStart, ...bars.map(bar => bar.to));
