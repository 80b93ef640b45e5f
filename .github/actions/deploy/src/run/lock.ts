import { setTimeout as sleep } from 'node:timers/promises';
import { compareAddresses } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../error.ts';
import type { MachineSession } from '../machine/session.ts';
import type { Plan } from '../plan/plan.ts';
import { majority } from '../world/gates.ts';
import { type Known, known, type LockOwner, type ObservedMachine, type World } from '../world/world.ts';
import type { ClusterMachines } from './fleet.ts';
import type { RunOptions } from './run-state.ts';

const PAUSE_MS = 1000;

export interface LockableMachines {
  open(host: CompiledHost): Promise<Pick<MachineSession, 'lock'>>;
  /** Releases the machine's lock, held or not. */
  release(address: string): Promise<void>;
}

type Locking = Pick<RunOptions, 'onProgress' | 'signal'> & { readonly desired: Pick<RunOptions['desired'], 'cluster'> };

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
  const seen = await lockHosts(options, machines, before, plan.hosts);
  const hosts = { ...before.hosts, ...seen };
  return machines.observe({ ...before, hosts }, { machines: [], answers: 'all' });
}

/**
 * Locks a majority of the FE hosts, so that two runs can never both go on, then every host that the plan touches: all
 * or none. If no FE returns rows, there may be no cluster yet, so it locks every FE host that was reached.
 *
 * Locks FE hosts one by one in the order of their addresses, so that one of two competing runs gets them all. Locks the
 * rest together, because thirty machines would cost thirty round trips. That cannot deadlock: a run that finds a host
 * taken releases everything. Two runs whose FE lists share no majority still share the hosts that they touch.
 * @returns the locked machines, as observed under the lock
 * @throws DeployError E_LOCKED with the owner of the lock after `timeouts.lock`, E_NO_MAJORITY
 */
export async function lockHosts(
  { desired: { cluster }, onProgress, signal }: Locking,
  machines: LockableMachines,
  world: World,
  touched: readonly string[],
): Promise<World['hosts']> {
  const { arbiters, rest } = hostsToLock(cluster, world, touched);
  const limitSeconds = cluster.timeouts.lock;
  const end = performance.now() + limitSeconds * 1000;
  for (;;) {
    const seen: Record<string, Known<ObservedMachine>> = {};
    let busy: Busy | null = null;
    for (const host of arbiters) busy ??= await lockOne(machines, host, seen);
    busy ??= (await Promise.all(rest.map(host => lockOne(machines, host, seen)))).find(one => one !== null) ?? null;
    if (busy === null) return seen;
    await Promise.all([...arbiters, ...rest].map(host => machines.release(host.address)));
    const by = busy.owner === null ? 'another run' : `${busy.owner.run} (${busy.owner.actor})`;
    onProgress({ host: busy.host.address, service: null, doing: `waiting for the lock of ${by}` });
    if (performance.now() >= end || signal.aborted) throw lockedError(busy, limitSeconds);
    // The pause is random, because two runs that gave way to each other must not do so for ever.
    await sleep(PAUSE_MS * (0.5 + Math.random()));
  }
}

interface Busy {
  readonly host: CompiledHost;
  readonly owner: LockOwner | null;
}

const byAddress = (a: CompiledHost, b: CompiledHost): number => compareAddresses(a.address, b.address);

function hostsToLock(
  cluster: ClusterJson,
  world: World,
  touched: readonly string[],
): { arbiters: CompiledHost[]; rest: CompiledHost[] } {
  const frontends = cluster.hosts.filter(host => host.fe !== null).sort(byAddress);
  const reached = frontends.filter(host => world.hosts[host.address]?.known === true);
  const needed = majority(frontends.length);
  if (reached.length < needed) {
    throw new DeployError({
      code: 'E_NO_MAJORITY',
      step: 'lock',
      message: `${reached.length} of ${frontends.length} FE hosts can be reached, but a run that changes anything must lock a majority of them.`,
      hint: 'Start more FE hosts, or check why they do not answer.',
    });
  }
  // Any two majorities share a machine, so it does no harm that another run may choose others.
  const lockable = reached.filter(host => takesLock(host, world));
  const enough = lockable.length >= needed ? lockable : reached;
  const arbiters = world.cluster.known ? enough.slice(0, needed) : reached;
  const leaving = world.leaving.filter(
    ({ address }) => world.hosts[address]?.known === true && !cluster.hosts.some(host => host.address === address),
  );
  const rest = [...cluster.hosts, ...leaving]
    .filter(host => touched.includes(host.address) && !arbiters.includes(host))
    .sort(byAddress);
  return { arbiters, rest };
}

/** The lock is a file, which cannot be written on a disk that is full or read-only. */
function takesLock({ address, deploy_dir }: CompiledHost, { hosts }: World): boolean {
  const machine = hosts[address];
  const disk = machine?.known === true ? machine.value.disks.find(({ path }) => path === deploy_dir) : undefined;
  return disk === undefined || (disk.access === 'writable' && disk.free > 0);
}

async function lockOne(
  machines: LockableMachines,
  host: CompiledHost,
  seen: Record<string, Known<ObservedMachine>>,
): Promise<Busy | null> {
  const session = await machines.open(host);
  const answer = await session.lock();
  if (!answer.locked) return { host, owner: answer.owner };
  seen[host.address] = known(answer.machine);
  return null;
}

function lockedError({ host, owner }: Busy, limitSeconds: number): DeployError {
  const who =
    owner === null
      ? 'another run'
      : `${owner.run} (${owner.actor}, commit ${owner.commit.slice(0, 12) || 'none'}, since ${owner.since})`;
  return new DeployError({
    code: 'E_LOCKED',
    host: host.address,
    step: 'lock',
    message: `${host.address} is locked by ${who}. This run waited ${limitSeconds} s for the lock.`,
    hint: 'Wait until that run ends, or cancel it. Its lock becomes free once the steps that it started have finished.',
  });
}
