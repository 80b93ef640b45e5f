import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { makeProblem } from '#deploy/base/error.ts';
import { causeText } from '#deploy/diagnose/diagnosis.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { adviceForAbsentMachine } from '#deploy/planner/world/nodes/node-advice.ts';
import { diagnoseRun } from '#deploy/run/health/probe-machines.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { newRunState } from '#deploy/run/run-state.ts';
import { cluster } from '../../planner/plan/worlds.ts';
import { describeWithSshd, freePort, proxyTo, Sshds } from '../../remote/ssh/sshd.ts';
import { runOptions } from '../run-options.ts';

type Server = Awaited<ReturnType<Sshds['start']>>;

describeWithSshd('a run whose SSH fails', () => {
  let sshds: Sshds;
  let started = 0;
  beforeAll(() => {
    sshds = new Sshds();
  });
  afterAll(() => sshds.stop());

  const serverWith = (...settings: string[]) => sshds.start(`server-${started++}`, ...settings);

  async function connectTo(servers: readonly Server[], query = 60) {
    const sample = cluster(servers.map(() => ({})));
    const hosts = sample.hosts.map((host, at) => {
      const { port, hostKey } = servers[at] ?? expect.unreachable();
      const ssh = {
        host: '127.0.0.1',
        port,
        user: sshds.user,
        sudo: false,
        host_key: hostKey,
        bastion: null,
      };
      return {
        ...host,
        address: `127.0.96.${at + 1}`,
        ssh,
        deploy_dir: join(sshds.folder, 'deploy'),
      };
    });
    const desired = { ...sample, hosts, timeouts: { ...sample.timeouts, ssh: 60, query } };
    const options = { ...runOptions(desired), mode: 'diagnose' as const };
    const credentials = { privateKey: sshds.key('client').private, passphrase: null };
    const machines = new ClusterMachines({
      ...options,
      sshOptions: { ...options.sshOptions, credentials },
    });
    onTestFinished(() => machines.close());
    return {
      desired,
      options,
      machines,
      state: { ...newRunState(), world: await machines.connect() },
    };
  }

  /** Returns the diagnosis of a machine that answers, which nobody may call down or replace. */
  async function diagnosisOf(server: Server, query?: number): Promise<string> {
    const { desired, options, machines, state } = await connectTo([server], query);
    await diagnoseRun(options, machines, state);
    const ofRefusals = desired.hosts.map(host =>
      adviceForAbsentMachine(host, readOnlyView(desired, state.world)),
    );
    const own = state.diagnoses.filter(({ node }) => node === '127.0.96.1');
    expect(JSON.stringify([state.diagnoses, ofRefusals])).not.toMatch(
      /\bdown\b|replace|gone for good|coreutils/,
    );
    return own.map(one => [one.code, causeText(one), one.todo].join(' ')).join();
  }

  const refusesWith = (words: string) => [`ForceCommand echo '${words}' >&2; exit 1`];

  it.each([
    [
      'wants a second factor',
      ['PasswordAuthentication yes', 'AuthenticationMethods publickey,password'],
      /^D_LOGIN .*second factor \(password\).*AuthenticationMethods/,
    ],
    [
      'takes no keys',
      ['PasswordAuthentication yes', 'PubkeyAuthentication no'],
      /^D_LOGIN .*asks for password.*PubkeyAuthentication/,
    ],
    [
      'wants another key too',
      ['AuthenticationMethods publickey,publickey'],
      /^D_LOGIN .*knows the key, and still refuses/,
    ],
    [
      'refuses on standard output',
      ['ForceCommand echo This account is closed.; exit 1'],
      /^D_LOGIN .*exit 1: This account is closed.*login shell/,
    ],
    [
      'has an expired password, for which sshd also ends forwarding',
      [...refusesWith('WARNING: Your password has expired.'), 'DisableForwarding yes'],
      /^D_LOGIN .*Your password has expired.*chage/,
    ],
    [
      'cannot reach its own LDAP',
      refusesWith('ldap: Connection refused'),
      /^D_LOGIN .*ldap: Connection refused/,
    ],
    [
      'has requiretty',
      refusesWith('sudo: sorry, you must have a tty to run sudo'),
      /^D_SUDO (?!.*NOPASSWD).*!requiretty/,
    ],
    ['has a Chinese sudo', refusesWith('sudo：需要密码'), /^D_SUDO .*需要密码.*NOPASSWD/],
    [
      'lacks the user in sudoers',
      refusesWith('ada is not in the sudoers file.'),
      /^D_SUDO .*not in the sudoers file.*NOPASSWD/,
    ],
    ['opens no session', ['MaxSessions 0'], /^D_LOGIN .*MaxSessions/],
    [
      'has only a weak key exchange',
      ['KexAlgorithms diffie-hellman-group14-sha1'],
      /^D_LOGIN .*no algorithm in common/,
    ],
  ])('names the cause if the machine %s', async (_, settings, expected) => {
    const told = await diagnosisOf(await serverWith(...settings));
    expect(told).toMatch(expected);
    expect(told).not.toContain('public key into');
  });

  it('quotes the banner of a machine that refuses the key', async () => {
    const banner = join(sshds.folder, 'banner');
    writeFileSync(banner, '*****\nAsk the help desk for access.\n*****\n');
    expect(
      await diagnosisOf(await serverWith(`Banner ${banner}`, 'AuthorizedKeysFile none')),
    ).toMatch(/It says "Ask the help desk for access".*public key into/);
  });

  it('does not call a machine down whose command hangs', async () => {
    expect(
      await diagnosisOf(await serverWith('ForceCommand while echo; do sleep 1; done'), 0.2),
    ).toMatch(/^D_LOGIN .*did not answer a command/);
  });

  it('names a ban as well as a stopped server if the connection is refused', async () => {
    expect(
      await diagnosisOf({ port: await freePort(), hostKey: sshds.key('stranger').public }),
    ).toMatch(/^D_SSH_REFUSED .*fail2ban.*start the SSH server/);
  });

  it('advises settings that undo DisableForwarding, and an option that undoes `restrict`', async () => {
    const keys = join(sshds.folder, 'restricted');
    const hardened = ['DisableForwarding yes', `AuthorizedKeysFile ${keys}`];
    writeFileSync(keys, `restrict ${sshds.key('client').public}`);
    const told = await diagnosisOf(await serverWith(...hardened));
    writeFileSync(keys, `restrict,${/add `(.*?)`/.exec(told)?.[1]} ${sshds.key('client').public}`);
    const { machines } = await connectTo([
      await serverWith(...(told.match(/\w+Forwarding \w+/g) ?? []), ...hardened),
    ]);
    expect([...machines.unreached]).toEqual([]);
  });

  it.each([
    [3, 3, 'E_CONNECTION_LOST'],
    [2, 3, 'E_NO_FE'],
    [1, 1, 'E_NO_FE'],
  ])(
    'blames its own network only if several connections have ended, and none is left: %i of %i',
    async (lost, all, code) => {
      const server = await serverWith();
      const network = await proxyTo(server.port);
      onTestFinished(network.stop);
      const { options, machines, state } = await connectTo(
        Array.from({ length: all }, (_, at) =>
          at < lost ? { ...server, port: network.port } : server,
        ),
      );
      network.cut();
      await expect
        .poll(() => machines.connections.reached('127.0.96.1').closedSignal.aborted)
        .toBe(true);
      state.problems = [
        makeProblem({ code: 'E_NO_FE', message: 'No FE answers.', hint: 'Start an FE first.' }),
      ];
      await diagnoseRun({ ...options, mode: 'deploy' }, machines, state);
      expect(state.problems.map(one => one.code)).toEqual([code]);
    },
  );
});
