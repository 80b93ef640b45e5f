import { setTimeout as sleep } from 'node:timers/promises';
import { type KnownOrUnknown, knownValue } from '#compiler/base/known-or-unknown.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { compareAddresses } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError, type Problem } from '../../base/error.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import {
  feHostsOfLock,
  whyClusterCannotBeLocked,
} from '../../planner/world/machines/lock-majority.ts';
import type { LockOwner, ObservedMachine } from '../../planner/world/machines/observed-machine.ts';
import { majority } from '../../planner/world/nodes/member-rows.ts';
import type { World } from '../../planner/world/world.ts';
import type { MachineSession } from '../../remote/machine/session/session.ts';
import type { ClusterLock } from '../../remote/machine/session/sessions.ts';
import { requestedHosts } from '../inputs/chosen-hosts.ts';
import type { RunOptions, RunState } from '../run-state.ts';
import type { ClusterMachines } from './cluster-machines.ts';
import unlockScript from './unlock.sh';

const PAUSE_MS = 1000;

export interface LockableMachines {
  open(host: CompiledHost): Promise<Pick<MachineSession, 'lock'>>;
  /** Releases the machine's lock, held or not. */
  release(address: string): Promise<void>;
  /** Makes every later change depend on these locks. */
  holdCluster(lock: ClusterLock): void;
}

type LockOptions = Pick<RunOptions, 'onProgress' | 'signal'> & {
  readonly request?: RunOptions['request'];
  readonly desired: Pick<RunOptions['desired'], 'cluster'>;
};

/**
 * Locks the machines that a plan needs, and observes the cluster again under the lock.
 * @throws DeployError as `lockHosts` does
 */
export async function lockAndObserve(
  options: RunOptions,
  machines: ClusterMachines,
  before: World,
  plan: Plan,
): Promise<World> {
  const lockedMachines = await lockHosts(options, machines, before, plan.hosts);
  const hosts = { ...before.hosts, ...lockedMachines };
  const lockedWorld = { ...before, hosts };

  return machines.observe(lockedWorld, {
    machines: [],
    probedHosts: 'all',
    ...(machines.planNeedsReplicas(lockedWorld) && { replicas: 'read' }),
  });
}

/**
 * Locks every FE host that answers, and every host in `touched`. The run may go on while it holds a majority of the FE
 * hosts, so two runs can never both go on, and one broken connection does not end a run.
 *
 * A majority is locked one by one in address order, so that one of two competing runs gets it. The other hosts are
 * locked in parallel, to save round trips. That cannot deadlock, because a run that finds a host locked releases all
 * its locks. Even two runs with different lists of FE hosts exclude each other on the hosts that both change.
 * @returns the state of the locked machines, observed under the lock
 * @throws DeployError E_LOCKED with the owner of the lock after `timeouts.lock`, E_NO_MAJORITY
 */
export async function lockHosts(
  { desired: { cluster }, request, onProgress, signal }: LockOptions,
  machines: LockableMachines,
  world: World,
  touched: readonly string[],
): Promise<World['hosts']> {
  const problem = whyClusterCannotBeLocked(cluster, world, request);
  if (problem !== null) throw new DeployError(problem);

  const frontends = feHostsOfLock(cluster, world, request);
  const lock = {
    feAddresses: frontends.map(({ address }) => address),
    needed: majority(frontends.length),
  };
  const isGone = (address: string) =>
    request?.recovery?.lost.has(address) === true && !world.hosts[address]?.known;
  const targets = hostsToLock(cluster, world, touched).filter(({ host }) => !isGone(host.address));

  const limitSeconds = cluster.timeouts.lock;
  const deadlineMs = performance.now() + limitSeconds * 1000;
  for (;;) {
    const { lockedMachines, conflict } = await tryLocks(machines, targets, lock);
    if (conflict === null) {
      machines.holdCluster(lock);
      return lockedMachines;
    }

    await Promise.all(targets.map(({ host }) => machines.release(host.address)));
    const holder =
      conflict.owner === null ? 'another run' : `${conflict.owner.run} (${conflict.owner.actor})`;
    onProgress({
      host: conflict.host.address,
      service: null,
      activity: `waiting for the lock of ${holder}`,
    });
    if (performance.now() >= deadlineMs || signal.aborted)
      throw lockedError(conflict, limitSeconds);

    // The pause is random, because two runs that gave way to each other must not do so for ever.
    await sleep(PAUSE_MS * (0.5 + Math.random()));
  }
}

interface LockedByOtherRun {
  readonly host: CompiledHost;
  readonly owner: LockOwner | null;
}

const byAddress = (a: CompiledHost, b: CompiledHost): number =>
  compareAddresses(a.address, b.address);

interface WantedLock {
  readonly host: CompiledHost;
  /** False for an FE host that only counts toward the majority. Its lock may fail, as on a full or read-only disk. */
  readonly isRequired: boolean;
}

/** Returns the FE hosts first. If no FE lists the members, there may be no cluster yet, so all of them are required. */
function hostsToLock(cluster: ClusterJson, world: World, touched: readonly string[]): WantedLock[] {
  const isReached = ({ address }: CompiledHost): boolean => world.hosts[address]?.known === true;
  const frontends = cluster.hosts
    .filter(host => host.fe !== null && isReached(host))
    .sort(byAddress);

  const leaving = world.leaving_hosts.filter(
    host => isReached(host) && !cluster.hosts.some(({ address }) => address === host.address),
  );
  const otherHosts = [...cluster.hosts, ...leaving]
    .filter(host => touched.includes(host.address) && !frontends.includes(host))
    .sort(byAddress);

  const isRequired = ({ address }: CompiledHost): boolean =>
    touched.includes(address) || !world.cluster.known;
  return [...frontends, ...otherHosts].map(host => ({ host, isRequired: isRequired(host) }));
}

/** Asks once for each lock. @throws DeployError of a machine whose lock the run cannot do without */
async function tryLocks(
  machines: LockableMachines,
  targets: readonly WantedLock[],
  { feAddresses, needed }: ClusterLock,
): Promise<{
  readonly lockedMachines: World['hosts'];
  readonly conflict: LockedByOtherRun | null;
}> {
  const lockedMachines: Record<string, KnownOrUnknown<ObservedMachine>> = {};
  let spareCount = targets.filter(({ host }) => feAddresses.includes(host.address)).length - needed;

  const tryLock = async ({ host, isRequired }: WantedLock): Promise<LockedByOtherRun | null> => {
    try {
      const session = await machines.open(host);
      const answer = await session.lock();
      if (!answer.locked) return { host, owner: answer.owner };
      lockedMachines[host.address] = knownValue(answer.machine);
    } catch (error) {
      const canDoWithout = error instanceof DeployError && !isRequired && spareCount !== 0;
      if (!canDoWithout) throw error;
      spareCount -= 1;
      await machines.release(host.address);
    }
    return null;
  };

  for (const wantedLock of targets.slice(0, needed)) {
    const conflict = await tryLock(wantedLock);
    if (conflict !== null) return { lockedMachines, conflict };
  }

  const conflicts = await Promise.all(targets.slice(needed).map(tryLock));
  return { lockedMachines, conflict: conflicts.find(conflict => conflict !== null) ?? null };
}

function lockedError({ host, owner }: LockedByOtherRun, limitSeconds: number): DeployError {
  const who =
    owner === null
      ? 'another run'
      : `${owner.run} (${owner.actor}, commit ${owner.commit.slice(0, 12) || 'none'}, since ${owner.since})`;
  return new DeployError({
    code: 'E_LOCKED',
    host: host.address,
    step: 'lock',
    message: `${host.address} is locked by ${who}. This run waited ${limitSeconds} s for the lock.`,
    hint: 'Wait until that run ends, or cancel it. Its lock becomes free once the steps that it started have finished. `timeouts.lock` sets the wait.',
  });
}

/**
 * The state of a machine's deploy lock. `alive`: an active run holds it. `left`: a process that a dead run left behind
 * holds it. `freed`: such processes were just stopped. `stuck`: it could not be freed.
 */
type LockState = 'free' | 'alive' | 'left' | 'freed' | 'stuck';

/**
 * Reports who holds the locks, and frees those of dead runs. A lock that stays held is a problem, except in a dry run.
 */
export async function freeLocksOfDeadRuns(
  options: RunOptions,
  machines: ClusterMachines,
  { hosts }: World,
): Promise<Pick<RunState, 'hostsWithFreedLock' | 'notes' | 'problems' | 'explicitOutcome'>> {
  const { dryRun } = options;
  const heldLocks = requestedHosts(options).flatMap(host => {
    const answer = hosts[host.address];
    return answer?.known !== true || answer.value.lock === null
      ? []
      : [{ host, owner: answer.value.lock }];
  });

  const answers = await Promise.all(
    heldLocks.map(async heldLock => ({
      ...heldLock,
      ...(await runUnlockScript(machines, heldLock.host, dryRun)),
    })),
  );

  const notes = heldLocks.length === 0 ? ['No machine is locked.'] : [];
  const problems: Problem[] = [];
  for (const { host, owner, state, holderProcesses } of answers) {
    const { address } = host;
    const message = lockStateText(address, state, ownerText(owner), holderProcesses.join(', '));
    if (dryRun || (state !== 'alive' && state !== 'stuck')) notes.push(message);
    else
      problems.push({
        code: 'E_LOCKED',
        host: address,
        step: 'unlock',
        message,
        hint: HINTS[state],
      });
  }

  const unlockedHosts = answers.flatMap(({ host, state }) => (state === 'freed' ? [host] : []));
  return {
    hostsWithFreedLock: unlockedHosts,
    notes,
    problems,
    explicitOutcome: outcomeOfUnlock(answers),
  };
}

function outcomeOfUnlock(answers: readonly LockAnswer[]): RunState['explicitOutcome'] {
  if (answers.some(({ state }) => state === 'freed')) return 'changed';
  return answers.every(({ state }) => state === 'free') ? 'converged' : 'differs';
}

interface LockAnswer {
  readonly state: LockState;
  /** The processes that hold the lock, each as name and PID, such as `docker (812)`. */
  readonly holderProcesses: readonly string[];
}

async function runUnlockScript(
  machines: ClusterMachines,
  host: CompiledHost,
  dryRun: boolean,
): Promise<LockAnswer> {
  const words = [
    'sh',
    '-c',
    shellQuote(unlockScript),
    'sh',
    shellQuote(host.deploy_dir),
    dryRun ? 'look' : 'free',
  ];
  const { stdout } = await machines.connections.exec(host, words.join(' '));

  const lines = (stdout.split('\nstarrocks-ha unlock\n')[1] ?? '').split('\n');
  const stateWord = lines.find(line => line.startsWith('state '))?.slice('state '.length);
  const state = STATES.find(knownState => knownState === stateWord) ?? 'stuck';
  const holderProcesses = lines.flatMap(line => {
    const match = /^process (\d+) (.*)$/.exec(line);
    return match === null ? [] : [`${match[2]} (${match[1]})`];
  });
  return { state, holderProcesses };
}

const STATES: readonly LockState[] = ['free', 'alive', 'left', 'freed', 'stuck'];

const ownerText = (owner: LockOwner): string =>
  owner.run
    ? `${owner.run} (${owner.actor || 'somebody'}, since ${owner.since})`
    : 'an unknown program';

const HINTS = {
  alive: 'Wait until that run ends, or cancel it.',
  stuck: 'Log in to the machine and check what that process waits for.',
};

function lockStateText(
  address: string,
  state: LockState,
  holder: string,
  processes: string,
): string {
  switch (state) {
    case 'free':
      return `The lock of ${address} is free again.`;
    case 'alive':
      return `${address} is locked by ${holder}, which still runs: ${processes}.`;
    case 'left':
      return `${address} is locked by ${holder}. That run is gone, but processes that it started still run: ${processes}. Run unlock with a reason, and not as a dry run, to stop them.`;
    case 'freed':
      return `The lock of ${address}, held by ${holder}, is free. Processes that it left were stopped: ${processes}. Deploy again.`;
    case 'stuck':
      return `The lock of ${address}, held by ${holder}, could not be freed: ${processes || 'its holder belongs to another user'}.`;
  }
}
