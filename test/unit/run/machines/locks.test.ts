import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '#deploy/base/error.ts';
import type { LockOwner } from '#deploy/planner/world/machines/observed-machine.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { ProgressCallback } from '#deploy/run/converge-types.ts';
import { type LockableMachines, lockHosts } from '#deploy/run/machines/locks.ts';
import { cluster, deployed, emptyMachine, emptyWorld } from '../../planner/plan/worlds.ts';
import { problemOf } from '../../problem-of.ts';

const owner = (run: string): LockOwner => ({
  run,
  actor: 'ada',
  commit: '0123456789abcdef0123456789abcdef01234567',
  since: '2026-01-02T03:04:05.000Z',
});

/** Who holds which machine, whichever run asks. */
class Locks {
  readonly held = new Map<string, string>();
  /** `take`, `busy` and `give` with their machines, in order. */
  readonly said: string[] = [];
  /** The machines that cannot write their lock file. */
  full: readonly string[] = [];

  /** What one run sees of the machines. */
  of(run: string): LockableMachines {
    return {
      open: async ({ address }) => ({
        lock: async () => {
          if (this.full.includes(address))
            throw new DeployError({
              code: 'E_DISK_FULL',
              host: address,
              message: 'No space.',
              hint: 'Free some.',
            });
          const holder = this.held.get(address);
          if (holder !== undefined && holder !== run) {
            this.said.push(`busy ${address}`);
            return { locked: false, owner: owner(holder) };
          }
          this.held.set(address, run);
          this.said.push(`take ${address}`);
          return { locked: true, machine: emptyMachine() };
        },
      }),
      holdCluster: () => undefined,
      release: async address => {
        if (this.held.get(address) !== run) return;
        this.held.delete(address);
        this.said.push(`give ${address}`);
      },
    };
  }
}

/** The options of a run that waits so many seconds for a lock. */
const patient = (desired: ClusterJson, seconds: number) => ({
  desired: { cluster: { ...desired, timeouts: { ...desired.timeouts, lock: seconds } } },
  onProgress: () => undefined,
  signal: new AbortController().signal,
});

function lock(locks: Locks, desired: ClusterJson, world: World, touched: readonly string[]) {
  return lockHosts(patient(desired, 0), locks.of('mine'), world, touched);
}

const silent = (world: World, ...addresses: readonly string[]): World => ({
  ...world,
  hosts: {
    ...world.hosts,
    ...Object.fromEntries(
      addresses.map(address => [address, unknownWithReason('connection refused')]),
    ),
  },
});

const last = (...parts: readonly number[]): string[] => parts.map(part => `10.0.0.${part}`);

describe('a run that changes something', () => {
  const five = cluster([{}, {}, {}, {}, {}, { fe: null }]);

  it('locks every FE machine in address order, and every machine that it changes', async () => {
    const locks = new Locks();
    const seen = await lock(locks, five, deployed(five), last(5, 6));
    expect([...locks.held.keys()]).toEqual(last(1, 2, 3, 4, 5, 6));
    expect(Object.keys(seen)).toEqual(last(1, 2, 3, 4, 5, 6));
  });

  it('sorts addresses numerically, so that every run takes the locks in the same order', async () => {
    const twelve = cluster(
      Array.from({ length: 12 }, (_, index) => ({ fe: index < 9 ? null : ('follower' as const) })),
    );
    const swapped = { ...twelve, hosts: twelve.hosts.toReversed(), master_host: '10.0.0.10' };
    const locks = new Locks();
    await lock(locks, swapped, deployed(swapped), last(9, 2));
    expect([...locks.held.keys()].slice(0, 2)).toEqual(last(10, 11));
    expect([...locks.held.keys()].slice(2).sort()).toEqual(last(12, 2, 9));
  });

  it('locks every FE machine before the first bootstrap', async () => {
    const locks = new Locks();
    await lock(locks, five, emptyWorld(five), last(1));
    expect([...locks.held.keys()]).toEqual(last(1, 2, 3, 4, 5));
  });

  it('skips FE machines that are down, as long as the others have a quorum', async () => {
    const locks = new Locks();
    await lock(locks, five, silent(deployed(five), ...last(1, 2)), last(3));
    expect([...locks.held.keys()]).toEqual(last(3, 4, 5));
  });

  it('fails and locks nothing if fewer than a majority of the FE machines are reachable', async () => {
    const locks = new Locks();
    expect(
      await problemOf(lock(locks, five, silent(deployed(five), ...last(1, 2, 3)), last(4))),
    ).toMatchSnapshot({
      code: 'E_NO_MAJORITY',
      step: 'lock',
    });
    expect(locks.said).toEqual([]);
  });
});

describe('locking beside an FE machine that cannot take the lock', () => {
  const three = cluster([{}, {}, {}]);
  const withFull = (...parts: number[]) => Object.assign(new Locks(), { full: last(...parts) });

  it('does without that machine, as long as the others are a majority', async () => {
    expect(Object.keys(await lock(withFull(1), three, deployed(three), []))).toEqual(last(2, 3));
    expect(Object.keys(await lock(withFull(3), three, deployed(three), []))).toEqual(last(1, 2));
  });

  it('fails if they are not', async () => {
    await expect(lock(withFull(1, 3), three, deployed(three), [])).rejects.toThrow('No space');
    await expect(lock(withFull(3), three, silent(deployed(three), '10.0.0.1'), [])).rejects.toThrow(
      'No space',
    );
  });

  it('fails if the run changes that machine, or may bootstrap a cluster', async () => {
    await expect(lock(withFull(3), three, deployed(three), last(3))).rejects.toThrow('No space');
    await expect(lock(withFull(3), three, emptyWorld(three), last(1))).rejects.toThrow('No space');
  });
});

describe('when another run holds the lock of a machine', () => {
  const three = cluster([{}, {}, {}, { fe: null }]);

  it('the run releases all its own locks and names the holder', async () => {
    const locks = new Locks();
    locks.held.set('10.0.0.4', 'https://github.com/o/r/actions/runs/7');
    await expect(lock(locks, three, deployed(three), last(4))).rejects.toMatchObject({
      problem: {
        code: 'E_LOCKED',
        host: '10.0.0.4',
        message:
          '10.0.0.4 is locked by https://github.com/o/r/actions/runs/7 (ada, commit 0123456789ab, since 2026-01-02T03:04:05.000Z). This run waited 0 s for the lock.',
      },
    });
    expect(locks.said).toEqual([
      'take 10.0.0.1',
      'take 10.0.0.2',
      'take 10.0.0.3',
      'busy 10.0.0.4',
      'give 10.0.0.1',
      'give 10.0.0.2',
      'give 10.0.0.3',
    ]);
  });

  it('the run tries to lock none of the machines that come later in the order', async () => {
    const locks = new Locks();
    locks.held.set('10.0.0.1', 'other');
    await expect(lock(locks, three, deployed(three), last(4))).rejects.toThrow(
      '10.0.0.1 is locked by other',
    );
    expect(locks.said).toEqual(['busy 10.0.0.1']);
  });

  it('the run waits for the lock and shows who holds it', async () => {
    const locks = new Locks();
    locks.held.set('10.0.0.2', 'other');
    const told: string[] = [];
    const freed: ProgressCallback = ({ host, activity }) => {
      told.push(`${host}: ${activity}`);
      locks.held.delete('10.0.0.2');
    };
    await lockHosts(
      { ...patient(three, 60), onProgress: freed },
      locks.of('mine'),
      deployed(three),
      [],
    );
    expect(told).toEqual(['10.0.0.2: waiting for the lock of other (ada)']);
    expect([...locks.held]).toEqual([
      ['10.0.0.1', 'mine'],
      ['10.0.0.2', 'mine'],
      ['10.0.0.3', 'mine'],
    ]);
  });

  it('a cancelled run does not wait for the lock', async () => {
    const locks = new Locks();
    locks.held.set('10.0.0.2', 'other');
    const cancelled = { ...patient(three, 60), signal: AbortSignal.abort() };
    const waiting = lockHosts(cancelled, locks.of('mine'), deployed(three), []);
    await expect(waiting).rejects.toThrow('10.0.0.2 is locked by other');
    expect([...locks.held]).toEqual([['10.0.0.2', 'other']]);
  });

  it('two competing runs proceed one after the other, even if they reach different sets of machines', async () => {
    const locks = new Locks();
    const inside: string[] = [];
    const most: number[] = [];
    const go = async (run: string, world: World, touched: readonly string[]) => {
      await lockHosts(patient(three, 60), locks.of(run), world, touched);
      inside.push(run);
      most.push(inside.length);
      await new Promise(resolve => setImmediate(resolve));
      inside.pop();
      for (const address of last(1, 2, 3, 4)) await locks.of(run).release(address);
    };
    const world = deployed(three);
    await Promise.all([
      go('one', silent(world, '10.0.0.1'), last(4)),
      go('other', silent(world, '10.0.0.3'), last(1)),
    ]);
    expect(most).toEqual([1, 1]);
    expect([...locks.held]).toEqual([]);
  });
});
