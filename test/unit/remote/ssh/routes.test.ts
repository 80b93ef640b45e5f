import { execFileSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import ssh2 from 'ssh2';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import type { SshTarget } from '#deploy/remote/ssh/login-failure.ts';
import { readSshSettings } from '#deploy/remote/ssh/ssh-config.ts';
import { SshSettingsCache } from '#deploy/remote/ssh/ssh-settings-cache.ts';
import { SshAgent } from '../../../sandbox/ssh-agent.ts';
import { describeWithSshd, freePort, Sshds, tcpServer } from './sshd.ts';

/** The servers listen only on 127.0.0.1, so only a route of ~/.ssh/config leads anywhere from this address. */
const HIDDEN = '127.0.95.1';
const RENAMED = 'Host 127.0.95.*\nHostName 127.0.0.1';

describeWithSshd('a login that follows ~/.ssh/config', () => {
  let sshds: Sshds;
  let machine: SshTarget;
  let gate: string;
  let home: string;
  let warnings: string;

  beforeAll(async () => {
    sshds = new Sshds();
    const { port, hostKey } = await sshds.start('machine', 'MaxStartups 100');
    machine = {
      address: HIDDEN,
      host: HIDDEN,
      port,
      user: sshds.user,
      sudo: false,
      host_key: hostKey,
      bastion: null,
    };
    gate = await sshds.startJumpHost('gate', 'client');
  });
  afterAll(() => sshds.stop());
  beforeEach(() => {
    home = mkdtempSync(join(sshds.folder, 'home-'));
    mkdirSync(join(home, '.ssh'));
    vi.stubEnv('HOME', home);
    vi.stubEnv('SSH_AUTH_SOCK', undefined);
    vi.stubEnv('SSH_PRIVATE_KEY', sshds.key('client').private);
    warnings = '';
    vi.spyOn(process.stderr, 'write').mockImplementation(text => {
      warnings += String(text).replace(/\s+/g, ' ');
      return true;
    });
  });
  afterEach(() => {
    vi.unstubAllEnvs();
    vi.restoreAllMocks();
    vi.resetModules();
  });

  /** Starts a command of a person with this file. Its logins return `in`, or the problem. */
  async function commandWith(config: string, limitSeconds = 60) {
    writeFileSync(join(home, '.ssh/config'), `${config}\n${gate}`);
    vi.resetModules();
    const { loadUserSshKeys } = await import('#deploy/cli/user-keys.ts');
    const { execOnce } = await import('#deploy/remote/ssh/connection-pool.ts');
    const credentials = await loadUserSshKeys(undefined);
    const { signal } = new AbortController();
    const options = {
      credentials,
      knownHosts: [],
      counters: newSshCounters(),
      signal,
      limitSeconds,
      timeoutMs: 60_000,
      maxBytes: 1e7,
    };
    return (more: Partial<SshTarget> = {}, command = 'printf in') =>
      execOnce({ ...machine, ...more }, command, options).then(
        ({ stdout }) => stdout,
        error => error.problem ?? error,
      );
  }
  const logIn = async (config: string, more: Partial<SshTarget> = {}) =>
    (await commandWith(config))(more);
  const viaGate = () => `ssh -F ${home}/.ssh/config -W %h:%p gate`;
  const thirty = Array.from({ length: 30 }, (_, at) => ({ host: `127.0.95.${at + 1}` }));

  it('reaches a machine by its HostName, and not without it', async () => {
    expect(await logIn(RENAMED)).toBe('in');
    expect(await logIn('')).toMatchObject({ code: 'E_UNREACHABLE' });
  });

  it('takes the Port of a HostName on every route, and never reaches the gateway itself', async () => {
    const { port, hostKey } = await sshds.start('gateway');
    const forwarded = `Host ${HIDDEN}\nHostName 127.0.0.1\nPort ${machine.port}`;
    for (const proxy of ['', 'ProxyJump gate', `ProxyCommand ${viaGate()}`])
      expect(await logIn(`${forwarded}\n${proxy}`, { port })).toBe('in');
    expect(await logIn(forwarded, { port, bastion: { ...machine, host: '127.0.0.1' } })).toBe('in');
    expect(await logIn(forwarded, { port, host_key: hostKey })).toMatchObject({
      code: 'E_HOST_KEY_CHANGED',
      message: expect.stringContaining(`HostName 127.0.0.1, Port ${machine.port}`),
    });
  });

  it.each([
    ['Port 2201', 2222],
    ['HostName gateway\nHost other\nPort 22', 2222],
    ['HostName gateway\nPort 22', 22],
    ['HostName gateway\nHost *\nPort 2201', 2201],
  ])('with %j and the declared port 2222, dials port %i', async (lines, port) => {
    writeFileSync(join(home, '.ssh/config'), `Host ${HIDDEN}\n${lines}`);
    expect(await readSshSettings({ host: HIDDEN, port: 2222 })).toMatchObject({ port });
  });

  it('names ProxyUseFdpass, and does not advise to try `ssh`', async () => {
    const { message, hint } = await logIn('ProxyCommand false\nProxyUseFdpass yes');
    expect(message).toContain('does not support ProxyUseFdpass');
    expect(hint).toContain('ProxyJump');
  });

  it('keeps the login to a jump host in the foreground despite ForkAfterAuthentication', async () => {
    const config =
      'Host gate\nForkAfterAuthentication yes\nPermitLocalCommand yes\nLocalCommand echo $PPID >pid';
    expect(await logIn(`${RENAMED}\nProxyJump gate\n${config}`)).toBe('in');
    expect(existsSync(`/proc/${Number(readFileSync(join(home, 'pid'), 'utf8'))}`)).toBe(true);
  });

  it('shows the link of a login that waits for a browser, and names it after a timeout', async () => {
    const link = `https://login.example.com/a/${'1'.repeat(400)}`;
    const { private: key, public: host_key } = sshds.key('mesh');
    const mesh = new ssh2.Server(
      { hostKeys: [key], banner: `Open ${link}\nThank you.\n` },
      client => client.on('authentication', () => undefined).on('error', () => undefined),
    );
    const { port, stop } = await tcpServer(socket => mesh.injectSocket(socket));
    onTestFinished(stop);
    const { message } = await (await commandWith('', 4))({ host: '127.0.0.1', port, host_key });
    expect(message).toContain(link);
    expect(warnings.split(link)).toHaveLength(2);
  });

  it.each([
    ['Host github.com\nUser git\nHost *\nIdentityFile ~/%h\nMatch final all', 1],
    ['Host other 127.0.95.2\nProxyJump gate', 2],
    ['  hOST="*.9?.2"\nProxyJump gate', 2],
    ['Host * !127.0.95.2\nIdentityFile ~/key', 2],
    ['Include HOME/more', 2],
    ['Host 127.0.95.1\nIdentityFile ~/key', 3],
    ['Match host 127.0.95.2\nProxyJump gate', 3],
    ['HostName %h.example', 3],
    ['IdentityAgent /agents/%h', 3],
    ['ProxyCommand tunnel %h', 3],
  ])(
    'has the settings of `ssh -G` for three machines with %j, after %i calls',
    async (config, calls) => {
      writeFileSync(join(home, '.ssh/config'), config.replace('HOME', home));
      writeFileSync(join(home, 'more'), 'Host 127.0.95.2\nProxyJump gate');
      const servers = thirty.slice(0, 3).map(one => ({ ...one, port: 22 }));
      const expected = await Promise.all(servers.map(readSshSettings));
      writeFileSync(
        join(home, 'ssh'),
        `#!/bin/sh\necho >>calls\nPATH=\${PATH#*:}\nexec ssh "$@"\n`,
        { mode: 0o755 },
      );
      vi.stubEnv('PATH', `${home}:${process.env['PATH']}`);
      const cache = new SshSettingsCache();
      expect(await Promise.all(servers.map(one => cache.get(one)))).toEqual(expected);
      expect(readFileSync(join(home, 'calls'))).toHaveLength(calls);
    },
  );

  it('logs in to a jump host once for thirty machines', async () => {
    const login = await commandWith(
      `${RENAMED}\nProxyJump busy\n${await sshds.startJumpHost('busy', 'client')}`,
    );
    expect(await Promise.all(thirty.map(one => login(one)))).toEqual(Array(30).fill('in'));
    expect(sshds.log('busy', /^Accepted/)).toHaveLength(1);
  });

  it('takes the user and the port of a jump host from ProxyJump', async () => {
    const port = /Port (\d+)/.exec(gate)?.[1];
    expect(
      await logIn(
        `${RENAMED}\nProxyJump ${sshds.user}@gate:${port}\nHost gate\nUser nobody-here\nPort ${await freePort()}`,
      ),
    ).toBe('in');
  });

  it("uses the person's open ControlMaster", async () => {
    const login = await commandWith(
      `${RENAMED}\nProxyJump own\n${await sshds.startJumpHost('own', 'client')}ControlPath ${home}/s`,
    );
    const ssh = (...words: string[]) =>
      void execFileSync('ssh', ['-F', `${home}/.ssh/config`, ...words, 'own'], { stdio: 'ignore' });
    ssh('-MNf');
    onTestFinished(() => ssh('-O', 'exit'));
    expect(await login()).toBe('in');
    expect(sshds.log('own', /^Accepted/)).toHaveLength(1);
  });

  it('logs in to the jump host again after that login has ended', async () => {
    const login = await commandWith(
      `${RENAMED}\nProxyJump gate\nHost gate\nPermitLocalCommand yes\nLocalCommand echo $PPID >pid`,
    );
    const pid = () => Number(readFileSync(join(home, 'pid'), 'utf8'));
    expect(await login()).toBe('in');
    const first = pid();
    process.kill(first);
    await expect.poll(() => existsSync(`/proc/${first}`)).toBe(false);
    expect(await login()).toBe('in');
  });

  it('logs in to the jump host for each machine on Windows', async () => {
    const login = await commandWith(
      `${RENAMED}\nProxyJump each\n${await sshds.startJumpHost('each', 'client')}`,
    );
    vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
    expect(await Promise.all([login(), login()])).toEqual(['in', 'in']);
    expect(sshds.log('each', /^Accepted/)).toHaveLength(2);
  });

  it('quotes a jump host that refuses the login, and tries it only once', async () => {
    const login = await commandWith(
      `${RENAMED}\nProxyJump shut\n${await sshds.startJumpHost('shut', 'stranger')}`,
    );
    for (const one of thirty.slice(0, 2))
      expect((await login(one)).message).toMatch(/through ProxyJump shut .*Permission denied/);
    await expect.poll(() => sshds.log('shut', /^Connection closed/)).toHaveLength(1);
  });

  it('tells a jump host that forwards nothing from a machine whose port is closed', async () => {
    const deaf = await sshds.startJumpHost('deaf', 'client', 'DisableForwarding yes');
    expect((await logIn(`${RENAMED}\nProxyJump deaf\n${deaf}`)).hint).toMatch(
      /^Let the jump host forward/,
    );
    expect((await logIn(`${RENAMED}\nProxyJump gate`, { port: await freePort() })).message).toMatch(
      /says: connect failed: Connection refused/,
    );
  });

  it('fills in the tokens of a ProxyCommand, skips its own lines, and carries megabytes', async () => {
    const login = await commandWith(
      `${RENAMED}\nProxyCommand sh -c 'echo %n %h %p %r 100%% | tee ${home}/said; exec ${viaGate()}'`,
    );
    expect(await login({}, 'head -c 5000000 /dev/zero')).toHaveLength(5e6);
    expect(readFileSync(join(home, 'said'), 'utf8')).toBe(
      `${HIDDEN} 127.0.0.1 ${machine.port} ${sshds.user} 100%\n`,
    );
  });

  it('quotes a ProxyCommand that fails, without its text', async () => {
    const { message } = await logIn("ProxyCommand sh -c 'echo Your token has expired >&2' sesame");
    expect(message).toBe(
      `Cannot reach [${HIDDEN}]:${machine.port} through the ProxyCommand of ~/.ssh/config: Your token has expired.`,
    );
  });

  it('runs a ProxyCommand outside the repository', async () => {
    expect((await logIn('ProxyCommand pwd')).message).toContain(`: ${home}.`);
  });

  it('does not give a silent jump host the time that a person gets', async () => {
    const { port, stop } = await tcpServer(() => undefined);
    onTestFinished(stop);
    await commandWith('');
    const { JumpHostLogin } = await import('#deploy/remote/ssh/jump-host.ts');
    const wait = { limitSeconds: 3600, signal: new AbortController().signal };
    await expect(JumpHostLogin.open(`gate:${port}`, 1, wait)).rejects.toThrow('timed out');
  });

  it('gives up on a proxy that hangs', async () => {
    const login = await commandWith('ProxyCommand cat', 0.2);
    expect((await login()).message).toContain('no answer within 0.2 s');
  });

  it.each(['ProxyJump gate', 'ProxyCommand'])(
    'checks the host key behind %s, whatever the file allows',
    async line => {
      const config = `${RENAMED}\nStrictHostKeyChecking no\n${line.replace(/Command/, `$& ${viaGate()}`)}`;
      expect(await logIn(config, { host_key: sshds.key('stranger').public })).toMatchObject({
        code: 'E_HOST_KEY_CHANGED',
      });
      expect(await logIn(config, { host_key: null })).toMatchObject({ code: 'E_HOST_KEY_UNKNOWN' });
    },
  );

  it('lets no shell read a user name of the repository', async () => {
    const { message } = await logIn('Match exec "true %r"\nProxyCommand echo %r', {
      user: `$(touch ${home}/ran)`,
    });
    expect(existsSync(join(home, 'ran'))).toBe(false);
    expect(message).toContain('in place of %r');
  });

  it('gives `ssh` no host name that a shell would read', async () => {
    // OpenSSH refuses such names itself only since 9.6, or with a vendor's patch.
    writeFileSync(join(home, 'ssh'), '#!/bin/sh\necho proxyjump asked\n', { mode: 0o755 });
    vi.stubEnv('PATH', home);
    const all = await Promise.all(
      ['db-1', 'a;b', '$(a)', '-oa'].map(host => readSshSettings({ host })),
    );
    expect(all.map(one => one.proxyJump)).toEqual(['asked', null, null, null]);
  });

  it.each([
    'ProxyCommand false',
    `HostName ${HIDDEN}`,
    `ProxyJump gate\nHost gate\nHostName ${HIDDEN}`,
  ])('connects directly, and warns once, despite %j', async line => {
    const login = await commandWith(`Host 127.0.0.1\n${line}`);
    expect([await login({ host: '127.0.0.1' }), await login({ host: '127.0.0.1' })]).toEqual([
      'in',
      'in',
    ]);
    expect(warnings.match(/answers without that setting/g)).toHaveLength(1);
  });

  it('connects directly with a file that `ssh` cannot read, and without `ssh`', async () => {
    expect(await logIn('NoSuchSetting yes', { host: '127.0.0.1' })).toBe('in');
    vi.stubEnv('PATH', home);
    expect(await logIn('ProxyJump gate', { host: '127.0.0.1' })).toBe('in');
    expect(warnings).toMatch(
      /^warning: ~\/.ssh\/config is ignored.* line 1: Bad configuration option: nosuchsetting $/,
    );
  });

  it('prefers the bastion of cluster.yaml to a proxy, and resolves the names of both ends', async () => {
    const bastion = { ...machine, host: '127.0.95.2' };
    expect(await logIn(`${RENAMED}\nHost ${HIDDEN}\nProxyCommand false`, { bastion })).toBe('in');
    expect(warnings).toBe('');
  });

  it('offers the IdentityFile of each machine, unless the person has chosen a key', async () => {
    copyFileSync(join(sshds.folder, 'client'), join(home, `key of ${HIDDEN}`));
    const config = `${RENAMED}\nIdentityFile "~/key of %n"`;
    vi.stubEnv('SSH_PRIVATE_KEY', undefined);
    expect(await logIn(config)).toBe('in');
    expect(await logIn(config, { host: '127.0.95.2' })).toMatchObject({ code: 'E_NO_KEY' });
    vi.stubEnv('SSH_PRIVATE_KEY', sshds.key('stranger').private);
    expect(await logIn(config)).toMatchObject({ code: 'E_AUTH' });
  });

  it('still offers the usual keys after a wrong IdentityFile', async () => {
    vi.stubEnv('SSH_PRIVATE_KEY', undefined);
    copyFileSync(join(sshds.folder, 'client'), join(home, '.ssh/id_ed25519'));
    expect(
      await logIn(`${RENAMED}\nIdentityFile ${sshds.folder}/stranger\nIdentityAgent ${home}/gone`),
    ).toBe('in');
  });

  it('asks the IdentityAgent, first for the key whose public half IdentityFile names', async () => {
    const agent = new SshAgent(...['a', 'b', 'c', 'client'].map(name => sshds.key(name).private));
    onTestFinished(() => agent.stop());
    vi.stubEnv('SSH_PRIVATE_KEY', undefined);
    vi.stubEnv('VAULT', agent.socket);
    expect(await logIn(`${RENAMED}\nIdentityAgent $VAULT`)).toBe('in');
    const { port, hostKey } = await sshds.start('strict', 'MaxAuthTries 1');
    expect(
      await logIn(
        `${RENAMED}\nIdentityAgent ${agent.socket}\nIdentityFile ${sshds.folder}/client.pub`,
        {
          port,
          host_key: hostKey,
        },
      ),
    ).toBe('in');
  });

  it('names the certificate in the agent when a machine takes only certificates', async () => {
    const { port, hostKey } = await sshds.start('certified', ...sshds.certify('signed'));
    const agent = new SshAgent();
    onTestFinished(() => agent.stop());
    vi.stubEnv('SSH_PRIVATE_KEY', undefined);
    vi.stubEnv('SSH_AUTH_SOCK', agent.socket);
    execFileSync('ssh-add', ['-q', join(sshds.folder, 'signed')]);
    expect((await logIn(RENAMED, { port, host_key: hostKey })).hint).toContain(
      'the certificate in ssh-agent, but this program cannot',
    );
  });
});
