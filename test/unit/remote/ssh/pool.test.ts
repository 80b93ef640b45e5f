import { once } from 'node:events';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { ConnectionPool } from '#deploy/remote/ssh/connection-pool.ts';
import { newSshCounters, type SshCounters } from '#deploy/remote/ssh/counters.ts';
import type { SshTarget } from '#deploy/remote/ssh/login-failure.ts';
import { problemOf } from '../../problem-of.ts';
import { describeWithSshd, Sshds } from './sshd.ts';

describeWithSshd('the pool of SSH connections', () => {
  let sshds: Sshds;
  let access: SshTarget;
  let counters: SshCounters;
  let pool: ConnectionPool;

  beforeAll(async () => {
    sshds = new Sshds();
    const { port, hostKey: host_key } = await sshds.start('plain');
    access = {
      address: '10.0.0.1',
      host: '127.0.0.1',
      port,
      user: sshds.user,
      sudo: false,
      host_key,
      bastion: null,
    };
  });
  afterAll(() => sshds.stop());
  beforeEach(() => {
    counters = newSshCounters();
    const credentials = { privateKey: sshds.key('client').private, passphrase: null };
    pool = new ConnectionPool({
      credentials,
      knownHosts: [],
      counters,
      signal: new AbortController().signal,
      limitSeconds: 10,
    });
  });
  afterEach(() => pool.close());

  it('logs in once for all who ask for the same machine', async () => {
    const connections = [
      ...(await Promise.all([pool.connect(access), pool.connect(access)])),
      await pool.connect(access),
    ];
    expect([new Set(connections).size, counters.connections, pool.addresses]).toEqual([
      1,
      1,
      ['10.0.0.1'],
    ]);
  });

  it('replaces a lost connection only when it is asked to connect', async () => {
    const lost = await pool.connect(access);
    lost.close();
    await once(lost.closedSignal, 'abort');
    expect(pool.get(access.address)).toBe(lost);
    expect((await pool.connect(access)).closedSignal.aborted).toBe(false);
    expect(counters.connections).toBe(2);
  });

  it('closes and forgets the connection of a machine that is disconnected', async () => {
    const { closedSignal } = await pool.connect(access);
    pool.disconnect(access.address);
    expect(pool.addresses).toEqual([]);
    await expect.poll(() => closedSignal.aborted).toBe(true);
  });

  it('keeps nothing of a failed login, and lets the next one try again', async () => {
    const refused = problemOf(pool.connect({ ...access, host_key: null }));
    const accepted = pool.connect(access);
    expect((await refused).code).toBe('E_HOST_KEY_UNKNOWN');
    expect(pool.addresses).toEqual([]);
    expect(await accepted).toBe(pool.get(access.address));
  });

  it('closes a connection whose login ends after the pool was closed', async () => {
    const login = pool.connect(access);
    pool.close();
    const { closedSignal } = await login;
    await expect.poll(() => closedSignal.aborted).toBe(true);
  });
});
