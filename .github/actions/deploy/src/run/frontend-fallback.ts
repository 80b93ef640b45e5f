import { setTimeout as sleep } from 'node:timers/promises';
import { joinWithAnd } from '#compiler/base/message-text.ts';
import type { Problem } from '../base/error.ts';
import { lastStarRocksError, withoutLogPrefix } from '../diagnose/logs.ts';
import { provenLeader, runningLeader } from '../planner/rules/restarts/leader-first.ts';
import {
  fallbackSteps,
  isSuccessorInDoubt,
  lastLeaderIn,
  lastLeaderOfOpenRuns,
  leaderDigestToKeep,
  REVERT_DEFINITION,
} from '../planner/rules/settings/fallback.ts';
import { waitUntil } from '../planner/rules/wait-limit.ts';
import {
  buildView,
  type ClusterView,
  type FeNode,
  initialRunProgress,
} from '../planner/world/cluster-view.ts';
import { frontendsThatExited } from '../planner/world/nodes/exited-frontends.ts';
import { isServing } from '../planner/world/nodes/node-state.ts';
import { canElectLeaderWithout } from '../planner/world/nodes/quorum.ts';
import type { Operation } from '../planner/world/operation.ts';
import { planProblem } from '../planner/world/refusal.ts';
import type { LastLeader } from '../planner/world/runs/open-runs.ts';
import type { Step } from '../planner/world/step.ts';
import type { World } from '../planner/world/world.ts';
import type { ConvergeResult } from './converge.ts';
import {
  type ConvergeOptions,
  type FleetOperations,
  type StepRecord,
  wrapFleet,
} from './converge-types.ts';
import { runWave } from './wave.ts';

const POLL_MS = 2000;
/** An FE answers as the leader before it compares its settings. On a busy machine, it was seen to exit 7 s later. */
const PROVEN_LEADER_MS = 20_000;
/** An FE may have started again since its exit, and logs much while it waits for a leader. */
const LOG_LINES = 5000;

interface FallbackOptions extends Pick<ConvergeOptions, 'onProgress' | 'signal'> {
  /** Receives the digests of the definitions with which no FE could lead. */
  readonly recordFallback: (digests: readonly string[]) => Promise<void>;
}

/** Brings a leader back if a deploy has given the FEs a definition with which none can lead. */
export class FrontendFallback {
  readonly #fleet: FleetOperations;
  readonly #options: FallbackOptions;
  /** The view before the latest wave. */
  #view: ClusterView;
  /** From this deploy, or from one that has ended halfway. */
  #led: LastLeader | null;

  /** @param start the view before the deploy's first step */
  constructor(fleet: FleetOperations, start: ClusterView, options: FallbackOptions) {
    this.#fleet = fleet;
    this.#options = options;
    this.#view = start;
    this.#led = lastLeaderOfOpenRuns(start);
  }

  /** Call this before each wave. Returns the leader that the record of the run must name before these steps. */
  announce(steps: readonly Step[], view: ClusterView): LastLeader | null {
    this.#view = view;
    const redefinesFrontend = steps.some(({ operations }) => operations.some(activatesFrontend));
    if (redefinesFrontend) this.#led = lastLeaderIn(view, this.#led);
    return this.#led;
  }

  /** Returns a fleet whose machines keep the FE definitions that it replaces. That is no part of an approved plan. */
  keepingDefinitions(fleet: FleetOperations): FleetOperations {
    return wrapFleet(fleet, {
      run: (operation, ...rest) => fleet.run(this.#withLeaderDigest(operation), ...rest),
    });
  }

  #withLeaderDigest(operation: Operation): Operation {
    if (!activatesFrontend(operation)) return operation;

    const node = this.#view.frontends.find(({ host }) => host.address === operation.host);
    const leader_digest =
      node === undefined ? null : leaderDigestToKeep(this.#view, node, this.#led);
    return leader_digest === null ? operation : { ...operation, leader_digest };
  }

  /** Puts the earlier definitions back if the FEs exit and leave no leader. Returns the deploy's new result. */
  async afterDeploy(result: ConvergeResult): Promise<ConvergeResult> {
    const led = this.#led;
    if (led === null || this.#options.signal.aborted) return result;

    const lastView = viewOf(this.#view, result.world);
    if (!isSuccessorInDoubt(lastView, led)) return result;

    // A deploy may end while a leader is about to exit, or after a failed handover, before the others have tried to lead.
    const stepsIn = (view: ClusterView): Step[] =>
      fallbackSteps(view, led, this.#fleet.lockedHosts);
    const hasWaited =
      result.problems.some(({ step }) => step === 'wait') && runningLeader(lastView) === null;
    const isSettled =
      hasWaited && canElectLeaderWithout(lastView, frontendsThatExited(lastView, led));
    const view = isSettled
      ? lastView
      : await this.#awaitLeader(lastView, [], polled => stepsIn(polled).length > 0);

    const steps = stepsIn(view);
    if (steps.length === 0 || this.#options.signal.aborted) return { ...result, world: view.world };

    // The logs go with the containers.
    const lastErrors = await Promise.all(
      frontendsThatExited(view, led).map(node => this.#lastErrorOf(node)),
    );
    const { isDone: _, ...unfinished } = result;
    return this.#fallBack(steps, view, unfinished, lastErrors.flat());
  }

  async #lastErrorOf({ key, host, service }: FeNode): Promise<string[]> {
    const error = lastStarRocksError(
      await this.#fleet.logs(host.address, service.name, LOG_LINES).catch(() => ''),
    );
    return error === null ? [] : [`${key}: ${withoutLogPrefix(error)}`];
  }

  async #fallBack(
    steps: readonly Step[],
    before: ClusterView,
    result: ConvergeResult,
    lastErrors: readonly string[],
  ): Promise<ConvergeResult> {
    const { onProgress, signal, recordFallback } = this.#options;
    const attempts: StepRecord[] = [];
    const failures = await runWave({
      steps,
      view: before,
      fleet: this.#fleet,
      progress: initialRunProgress(before.world),
      records: attempts,
      options: { approved: null, onProgress, signal },
    });

    // Only the machines know which of them have kept a definition.
    const started = await this.#observe(before);
    const restored = before.frontends.filter(({ key, container }) =>
      started.frontends.some(
        node => node.key === key && node.container && node.container.digest !== container?.digest,
      ),
    );
    const records = attempts.filter(
      ({ step, outcome }) =>
        outcome !== 'done' || restored.some(({ host }) => host.address === step.host),
    );

    const view = restored.length === 0 ? started : await this.#awaitLeader(started, restored);
    const ended = { ...result, world: view.world, records: [...result.records, ...records] };
    if (restored.length === 0) return { ...ended, problems: [...result.problems, ...failures] };

    const leader = provenLeader(view);
    if (leader === null)
      return {
        ...ended,
        problems: [fallbackProblem(restored, null, lastErrors), ...result.problems, ...failures],
      };

    await recordFallback([...new Set(restored.map(({ service }) => service.digest))]);
    // The wait for a leader is over, and its advice is outdated.
    const others = result.problems.filter(({ step }) => step !== 'wait');
    return {
      ...ended,
      problems: [fallbackProblem(restored, leader, lastErrors), ...others, ...failures],
    };
  }

  /** Polls until an FE has stayed the leader and these FEs serve, or the time is up. */
  async #awaitLeader(
    start: ClusterView,
    awaited: readonly FeNode[],
    isHopeless: (view: ClusterView) => boolean = () => false,
  ): Promise<ClusterView> {
    const { onProgress, signal } = this.#options;
    const deadlineMs =
      performance.now() + waitUntil(start, 'fe_ready', '', start.frontends).limit_seconds * 1000;
    const isBack = (node: FeNode): boolean =>
      isServing(node) || awaited.every(({ key }) => key !== node.key);
    onProgress({ host: null, service: null, activity: 'waiting until a leader answers' });

    let view = start;
    let leadsSinceMs = performance.now();
    while (!isHopeless(view) && performance.now() < deadlineMs && !signal.aborted) {
      const leaderBefore = processOfLeader(view);
      await sleep(POLL_MS, null, { signal }).catch(() => null);
      view = await this.#observe(view);

      if (leaderBefore === null || leaderBefore !== processOfLeader(view))
        leadsSinceMs = performance.now();
      if (performance.now() - leadsSinceMs >= PROVEN_LEADER_MS && view.frontends.every(isBack))
        break;
    }

    onProgress({ host: null, service: null, activity: null });
    return view;
  }

  async #observe(view: ClusterView): Promise<ClusterView> {
    const machines = view.frontends.map(({ host }) => host.address);
    return viewOf(view, await this.#fleet.observe(view.world, { machines, probedHosts: 'all' }));
  }
}

const activatesFrontend = (
  operation: Operation,
): operation is Extract<Operation, { readonly kind: 'activate' }> =>
  operation.kind === 'activate' && operation.service === 'starrocks-fe';

/** Tells one process of a leader from the next; null if no FE leads. */
function processOfLeader(view: ClusterView): string | null {
  const leader = runningLeader(view);
  return leader && `${leader.key} ${leader.container?.started_at}`;
}

const viewOf = ({ desired, request }: ClusterView, world: World): ClusterView =>
  buildView({ desired, request, world, progress: initialRunProgress(world) });

function fallbackProblem(
  restored: readonly FeNode[],
  leader: FeNode | null,
  detail: readonly string[],
): Problem {
  const hosts = joinWithAnd(restored.map(({ host }) => host.address));
  const state =
    leader === null ? 'No FE leads yet.' : `The FE on ${leader.host.address} leads now.`;
  const message = `No FE could lead with the new definition, so this run put the earlier one back on ${hosts}. ${state}`;
  return {
    ...planProblem('E_CANNOT_LEAD', null, message, REVERT_DEFINITION),
    detail,
  };
}
