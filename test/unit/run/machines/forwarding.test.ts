import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { cluster } from '../../planner/plan/worlds.ts';
import { describeWithSshd, Sshds } from '../../remote/ssh/sshd.ts';
import { runOptions } from '../run-options.ts';

describeWithSshd('the first connection to a machine with nothing deployed', () => {
  const sshds = new Sshds();
  const folder = mkdtempSync(join(tmpdir(), 'forwarding-'));
  afterAll(() => {
    sshds.stop();
    rmSync(folder, { recursive: true });
  });

  /** What the first look finds of one machine behind such an SSH server. */
  const look = async (name: string, ...config: string[]) => {
    const { port, hostKey } = await sshds.start(name, ...config);
    const desired = cluster([{}]);
    const ssh = {
      host: '127.0.0.1',
      port,
      user: sshds.user,
      sudo: false,
      host_key: hostKey,
      bastion: null,
    };
    const hosts = desired.hosts.map(host => ({
      ...host,
      address: '127.0.0.1',
      ssh,
      deploy_dir: folder,
    }));
    const options = runOptions({ ...desired, hosts });
    const credentials = { privateKey: sshds.key('client').private, passphrase: null };
    const machines = new ClusterMachines({
      ...options,
      sshOptions: { ...options.sshOptions, credentials },
    });
    try {
      const world = await machines.connect();
      return {
        seen: world.hosts['127.0.0.1'],
        problem: machines.unreached.get('127.0.0.1')?.problem,
      };
    } finally {
      await machines.close();
    }
  };

  it('succeeds if its SSH server allows port forwarding, although nothing listens yet', async () => {
    const { seen, problem } = await look('open');
    expect([seen?.known, problem]).toEqual([true, undefined]);
  });

  it('reports a problem with a hint if its SSH server forbids port forwarding', async () => {
    const { seen, problem } = await look('shut', 'AllowTcpForwarding no');
    expect(seen).toEqual({
      known: false,
      cause: 'no-forwarding',
      reason: expect.stringMatching(/forwards no ports/),
    });
    expect(problem).toMatchObject({
      host: '127.0.0.1',
      hint: expect.stringContaining('AllowTcpForwarding local'),
    });
  });
});
