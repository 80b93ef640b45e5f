import { generateKeyPairSync } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { Semaphore } from '#deploy/base/async-limits.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { cluster } from '../planner/plan/worlds.ts';
import { tcpServer } from '../remote/ssh/sshd.ts';

describe('a semaphore', () => {
  it('runs at most its limit of tasks at once, and starts the rest in order, also after a failure', async () => {
    const atOnce = new Semaphore(2);
    const begun: number[] = [];
    const ends: (() => void)[] = [];
    const works = [0, 1, 2, 3].map(at =>
      atOnce.run(async () => {
        begun.push(at);
        await new Promise<void>(resolve => ends.push(resolve));
        if (at === 0) throw new Error('it failed');
      }),
    );
    const failed = expect(works[0]).rejects.toThrow('it failed');
    expect(begun).toEqual([0, 1]);
    ends[0]?.();
    await failed;
    expect(begun).toEqual([0, 1, 2]);
    for (const end of ends) end();
    await expect.poll(() => ends.length).toBe(4);
    ends[3]?.();
    await Promise.all(works.slice(1));
    expect(begun).toEqual([0, 1, 2, 3]);
  });
});

describe('SSH connections to the machines', () => {
  it('are limited by `parallelism`, not all opened at once', async () => {
    let open = 0;
    let most = 0;
    let all = 0;
    const silent = await tcpServer(socket => {
      all += 1;
      open += 1;
      most = Math.max(most, open);
      socket.resume().once('close', () => {
        open -= 1;
      });
    });
    const { privateKey } = generateKeyPairSync('rsa', {
      modulusLength: 2048,
      publicKeyEncoding: { type: 'spki', format: 'pem' },
      privateKeyEncoding: { type: 'pkcs1', format: 'pem' },
    });
    const dozen = cluster(Array.from({ length: 12 }, () => ({})));
    const hosts = dozen.hosts.map(host => ({
      ...host,
      ssh: { ...host.ssh, host: '127.0.0.1', port: silent.port },
    }));
    const machines = new ClusterMachines({
      desired: {
        cluster: { ...dozen, hosts, timeouts: { ...dozen.timeouts, ssh: 0.2 } },
        filesByHost: new Map(),
      },
      provenance: { repository: '', commit: '', run: '', actor: '' },
      sshOptions: {
        credentials: { privateKey, passphrase: null },
        knownHosts: [],
        counters: newSshCounters(),
        signal: new AbortController().signal,
      },
      password: null,
      parallelism: 2,
      secrets: [],
    });
    await machines.observeMachines();
    silent.stop();
    // Each login that stalls is followed by a second one.
    expect([machines.unreached.size, all]).toEqual([12, 24]);
    // Connections that were given up may still be open here when the next ones come.
    expect(most).toBeLessThanOrEqual(8);
  });
});
