/*
 * A new leader knows only the transactions in the journal, which has none before it is prepared
 * (DatabaseTransactionMgr.persistTxnStateInTxnLevelLock). StarRocks cannot keep new writes waiting, and neither an FE nor a BE
 * sends a write again to the next leader. So the proxies delay the writes while the leader changes.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { RUN_AGAIN, way } from '#compiler/base/way-out.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import { loadsText } from '../../planner/world/loads/jobs-running.ts';
import { isVoter, leaderRow, majority } from '../../planner/world/nodes/member-rows.ts';
import type { FrontendRow } from '../../planner/world/nodes/status-rows.ts';
import {
  changesLeader,
  type Operation,
  operationText,
  stopsService,
} from '../../planner/world/operation.ts';
import { planProblem } from '../../planner/world/refusal.ts';
import type { OpenTransaction } from '../../planner/world/replicas/drain-facts.ts';
import type { Step } from '../../planner/world/step.ts';
import { reachedMachines, type World } from '../../planner/world/world.ts';
import type { ProxyWriteDelay } from '../../remote/machine/proxies/write-delay.ts';
import type { LiveLeaderChange } from '../../remote/starrocks/live/leader-change.ts';
import { databasesOf } from '../../remote/starrocks/loads/open-transactions.ts';
import { isAwaitedByClient } from '../../remote/starrocks/loads/running-jobs.ts';
import { runCancelledProblem } from '../cancellation.ts';
import { type FleetOperations, wrapFleet } from '../converge-types.ts';
import { LongLoaders } from './long-loaders.ts';

export interface LeaderTurnOptions {
  /** The machines whose proxies may delay writes, besides those that leave. */
  readonly hosts: readonly CompiledHost[];
  readonly cluster: Pick<LiveLeaderChange, keyof LiveLeaderChange>;
  readonly delay: Pick<ProxyWriteDelay, keyof ProxyWriteDelay>;
  readonly signal: AbortSignal;
}

/** One planned change of the leader. */
interface Change {
  readonly leader: string;
  /** The FEs that must reach the next leader before writes go on. */
  readonly frontends: readonly string[];
  /** A follower, through which the run asks the leader. An exiting FE closes a session after each statement. */
  readonly via: string;
  readonly proxies: readonly CompiledHost[];
}

/** The longest time for which delayed clients wait for the writes that still run. */
const DRAIN_MS = 30_000;
/** Statements get this much more, if Stream Loads have used that time up. */
const STATEMENTS_MS = 10_000;
/** Stream Loads get at most this share of the time until a leader exits in any case. */
const SHARE_OF_LOADS = 2 / 3;
/** The leader must still show the BEs' heartbeats after the wait for the writes. */
const LAST_READ_MS = 2000;
/** The longest time for which delayed clients wait for the next leader. An election takes two or three seconds. */
const ELECTION_MS = 30_000;
/** A write that has just passed a proxy has its transaction after this time, and a new leader has sent its first heartbeats. */
const SETTLE_MS = 500;
const POLL_MS = 500;
/** An INSERT OVERWRITE or a CREATE TABLE AS SELECT begins its transaction late, so the run looks more than once. */
const MOST_LOOKS = 3;
/** The leader takes longer than this to notice that a follower has died, so a shorter wait outdates no gate. */
const GATE_VALID_MS = 10_000;
/** Loaders go on if the run has turned to other work for this long. */
const ABANDONED_MS = 180_000;

/** Keeps the clients of the proxies from failing while a run changes the leader. Does nothing in a cluster without proxies. */
export class LeaderTurn {
  readonly #options: LeaderTurnOptions;
  #world: Pick<World, 'cluster' | 'hosts' | 'leaving_hosts'>;
  /** The leader that has followed the one in `#world`. */
  #newLeader: string | null = null;
  #loaders = new LongLoaders();
  #abandonTimer: NodeJS.Timeout | undefined;
  #runningOperations = 0;
  #hasBegunChange = false;
  readonly #brokenWrites = new Map<string, OpenTransaction>();

  constructor(options: LeaderTurnOptions, world: World) {
    this.#options = options;
    this.#world = world;
  }

  /**
   * Delays the loads that would follow the longer ones of these. Call it repeatedly while the steps wait.
   * @returns the open loads that no other will follow; null unless every proxy will delay writes for these steps
   */
  async delayLoaders(
    steps: readonly Step[],
    openLoads: readonly OpenTransaction[],
  ): Promise<readonly OpenTransaction[] | null> {
    const [change] = steps.flatMap(({ operations }) =>
      operations.flatMap(operation => this.#changeBy(operation) ?? []),
    );
    if (change === undefined) return null;

    const { cluster, delay } = this.#options;
    const lastLoads = await this.#loaders.update(openLoads, () =>
      cluster.tablesOfLoads(change.via),
    );
    // Also without a target, this shows whether the proxies can delay writes.
    const doAllObey = await delay.set(change.proxies, this.#loaders.targets);
    clearTimeout(this.#abandonTimer);
    this.#abandonTimer = setTimeout(() => {
      // A step may wait for the loads of a BE before it stops the leader.
      if (this.#runningOperations > 0) this.#abandonTimer?.refresh();
      else void this.endDelay();
    }, ABANDONED_MS).unref();
    return doAllObey ? lastLoads : null;
  }

  /** Lets all writes go on. */
  async endDelay(): Promise<void> {
    clearTimeout(this.#abandonTimer);
    this.#loaders = new LongLoaders();
    await this.#options.delay.end();
  }

  /** Returns a wrapper of `fleet` that delays all writes during each operation that changes the leader. */
  watch(fleet: FleetOperations): FleetOperations {
    return wrapFleet(fleet, {
      observe: async (before, scope) => {
        const world = await fleet.observe(before, scope);
        if (world.cluster !== this.#world.cluster) this.#newLeader = null;
        this.#world = world;
        return world;
      },
      run: async (operation, then, onProgress) => {
        const work = () => fleet.run(operation, then, onProgress);
        const change = this.#changeBy(operation);

        this.#runningOperations += 1;
        try {
          await (change === null ? work() : this.#changeLeader(change, operation, work));
        } finally {
          this.#runningOperations -= 1;
        }
      },
    });
  }

  /** Warnings for the report. */
  get notes(): string[] {
    const broken = [...this.#brokenWrites.values()];
    return [
      ...[...(this.#hasBegunChange ? this.#options.delay.failures : [])].map(
        ([address, reason]) =>
          `Writes through the proxy on ${address} may have failed while the leader changed, because it could not delay them: ${reason}.`,
      ),
      ...(broken.length === 0
        ? []
        : [
            `The leader changed while these still ran, so their clients must retry: ${loadsText(broken)}.`,
          ]),
    ];
  }

  /** Returns null if the operation keeps the leader, if no other FE can lead at once, or if no proxy runs. */
  #changeBy(operation: Operation): Change | null {
    const { cluster, hosts, leaving_hosts } = this.#world;
    const leader = cluster.known ? (this.#newLeader ?? cluster.value.leader) : null;
    if (!cluster.known || leader === null || !changesLeader(operation, leader)) return null;

    const machines = reachedMachines(hosts);
    const others = cluster.value.frontends.filter(({ host, alive }) => alive && host !== leader);
    const reached = others.filter(({ host }) => machines.has(host));
    const via = reached.find(isVoter)?.host;
    const keepsRunning = isTransfer(operation);
    if (via === undefined || !(keepsRunning || hasQuorumWithout(leader, cluster.value.frontends)))
      return null;

    const hostsByAddress = new Map(
      [...leaving_hosts, ...this.#options.hosts].map(host => [host.address, host]),
    );
    const proxies = [...hostsByAddress.values()].filter(({ address }) =>
      machines
        .get(address)
        ?.containers.some(
          ({ service, state }) => service === 'starrocks-haproxy' && state === 'running',
        ),
    );
    const frontends = [...reached.map(({ host }) => host), ...(keepsRunning ? [leader] : [])];
    return proxies.length === 0 ? null : { leader, frontends, via, proxies };
  }

  async #changeLeader(
    change: Change,
    operation: Operation,
    work: () => Promise<void>,
  ): Promise<void> {
    const { cluster, delay, signal } = this.#options;
    const isGraceful = stopsService(operation) && operation.graceful === true;
    const exit = isGraceful ? await cluster.postponeExit(change.leader) : null;

    const running = new RunningOperation(work, signal);
    try {
      if (exit !== null) void running.start();
      const timeLeftMs =
        (await exit?.awaitLastClient(running.endedOrCancelled)) ?? Number.POSITIVE_INFINITY;

      const drainBeganAtMs = performance.now();
      await this.#delayAndDrain(change, timeLeftMs - LAST_READ_MS, running.endedOrCancelled);
      const heartbeats = await cluster.heartbeats(change.via);
      if (exit === null) await this.#confirm(change, operation, performance.now() - drainBeganAtMs);

      this.#hasBegunChange = true;
      exit?.release();
      void running.start();
      await this.#awaitNextLeader(change, running, heartbeats);
    } finally {
      exit?.release();
      // After a transfer that has failed, the stop of the leader is still to come.
      const { targets } = this.#loaders;
      const isStillDue = isTransfer(operation) && this.#newLeader === change.leader;
      await (isStillDue && targets.length > 0
        ? delay.set(change.proxies, targets)
        : this.endDelay());
    }
    await running.start();
  }

  /** The gates of the step were checked before the wait for the writes. @throws DeployError E_CANCELLED, E_GATE */
  async #confirm({ leader, via }: Change, operation: Operation, waitedMs: number): Promise<void> {
    const { cluster, signal } = this.#options;
    if (signal.aborted) throw new DeployError(runCancelledProblem(operationText(operation)));
    if (waitedMs <= GATE_VALID_MS || isTransfer(operation)) return;
    if (hasQuorumWithout(leader, (await cluster.frontends(via)) ?? [])) return;

    throw new DeployError(
      planProblem(
        'E_GATE',
        leader,
        'The leader was not stopped, because the other FEs had no certain quorum after the wait for writes.',
        way`The cluster changed during this run. ${RUN_AGAIN}.`,
      ),
    );
  }

  /** Stream Loads come first: an open transaction needs further requests to end, and statements need not wait for that. */
  async #delayAndDrain(
    { proxies, via }: Change,
    timeLeftMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { cluster, delay } = this.#options;
    const beganAtMs = performance.now();
    const elapsedMs = () => performance.now() - beganAtMs;
    let limitMs = Math.min(DRAIN_MS, SHARE_OF_LOADS * timeLeftMs);
    const mayWait = () => elapsedMs() < limitMs && !signal.aborted;
    let givenUp: readonly OpenTransaction[] = [];

    // The run has waited for older loads before, and has named those that it gave up.
    const isAwaited = (write: OpenTransaction): boolean =>
      isAwaitedByClient(write) && !write.is_prepared && write.age_seconds * 1000 < DRAIN_MS;
    const awaitRunning = async (isChosen: (write: OpenTransaction) => boolean): Promise<number> => {
      await sleep(SETTLE_MS);
      const writes = await cluster.unfinishedTransactions(via, null);
      givenUp = stillOpen(givenUp, writes);
      let pending: readonly OpenTransaction[] = (writes ?? []).filter(isAwaited).filter(isChosen);
      const count = pending.length;

      while (pending.length > 0 && mayWait()) {
        await sleep(POLL_MS);
        const now = await cluster.unfinishedTransactions(
          via,
          databasesOf([...givenUp, ...pending]),
        );
        [givenUp, pending] = [stillOpen(givenUp, now), stillOpen(pending, now)];
      }
      if (!signal.aborted) givenUp = [...givenUp, ...pending];
      return count;
    };

    if (signal.aborted) return;
    await delay.set(proxies, 'loads');
    await awaitRunning(({ is_streamed }) => is_streamed === true);

    if (this.#options.signal.aborted) return;
    await delay.set(proxies, 'writes');
    limitMs = Math.min(timeLeftMs, Math.max(DRAIN_MS, elapsedMs() + STATEMENTS_MS));
    for (let look = 1; look <= MOST_LOOKS; look += 1)
      if ((await awaitRunning(() => true)) === 0 || !mayWait()) break;

    for (const write of givenUp) this.#brokenWrites.set(write.id, write);
  }

  /** Waits until the FEs forward their statements to the next leader, and the BEs have heard of it. */
  async #awaitNextLeader(
    { leader, frontends, via }: Change,
    running: RunningOperation,
    heartbeatsBefore: ReadonlyMap<string, string> | null,
  ): Promise<void> {
    const { cluster } = this.#options;
    const deadlineMs = performance.now() + ELECTION_MS;
    const waitUntil = async (isReached: () => Promise<boolean>): Promise<void> => {
      const mayWait = () => performance.now() < deadlineMs && !running.failedOrCancelled.aborted;
      while (mayWait() && !(await isReached())) await sleep(POLL_MS);
    };

    for (const frontend of frontends)
      await waitUntil(async () => {
        // The same FE may lead again after its restart, or go on leading after a transfer that has failed.
        const hadEnded = running.hasSucceeded;
        const shown = leaderRow((await cluster.frontends(frontend)) ?? [])?.host ?? null;
        this.#newLeader = shown ?? this.#newLeader;
        return shown !== null && (shown !== leader || hadEnded);
      });

    await waitUntil(async () => {
      await sleep(SETTLE_MS);
      const heartbeats = await cluster.heartbeats(via);
      return (
        heartbeats !== null &&
        [...heartbeats].every(([id, time]) => time !== heartbeatsBefore?.get(id))
      );
    });
  }
}

/** Returns those of `writes` that are neither over nor prepared; all of them if the leader has not answered. */
const stillOpen = (
  writes: readonly OpenTransaction[],
  unfinished: readonly OpenTransaction[] | null,
): readonly OpenTransaction[] =>
  writes.filter(({ id }) => (unfinished ?? writes).some(one => one.id === id && !one.is_prepared));

const isTransfer = (operation: Operation): boolean =>
  operation.kind === 'sql' && operation.statement.kind === 'transferLeader';

function hasQuorumWithout(leader: string, frontends: readonly FrontendRow[]): boolean {
  const voters = frontends.filter(isVoter);
  return (
    voters.filter(({ host, alive }) => alive && host !== leader).length >= majority(voters.length)
  );
}

/** An operation that goes on beside the waits, because it may last much longer than the change of the leader. */
class RunningOperation {
  readonly #work: () => Promise<void>;
  readonly #failure = new AbortController();
  readonly #success = new AbortController();
  #result: Promise<void> | null = null;
  readonly failedOrCancelled: AbortSignal;
  readonly endedOrCancelled: AbortSignal;

  constructor(work: () => Promise<void>, cancellation: AbortSignal) {
    this.#work = work;
    this.failedOrCancelled = AbortSignal.any([cancellation, this.#failure.signal]);
    this.endedOrCancelled = AbortSignal.any([this.failedOrCancelled, this.#success.signal]);
  }

  get hasSucceeded(): boolean {
    return this.#success.signal.aborted;
  }

  /** Starts the operation unless it has started, and returns its result. */
  start(): Promise<void> {
    if (this.#result !== null) return this.#result;

    this.#result = this.#work();
    this.#result.then(
      () => this.#success.abort(),
      () => this.#failure.abort(),
    );
    return this.#result;
  }
}
