import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { codeOf, manualPage, shBlock } from '../check/examples.ts';
import { program } from '../program.ts';
import { Sandbox, type SandboxHost } from '../sandbox/sandbox.ts';
import { installCommand } from '../unit/cli/installed.ts';
import { describeWithSshd, Sshds } from '../unit/remote/ssh/sshd.ts';
import { dialogue } from './dialogue.ts';
import { epilogue } from './epilogue.ts';
import { lockedKey } from './locked-key.ts';
import { allNodesRun } from './result-sentences.ts';

/*
 * A person follows ssh.md. Each machine has OpenSSH's server, which does not listen on the machine's own address, so
 * nothing works without ~/.ssh/config.
 */

const NETWORK = '127.0.144';
const PASSPHRASE = 'Enter passphrase for key';
const ANSWERS = {
  [PASSPHRASE]: 'sesame',
  'Addresses of its machines': 'db-1',
  'own fingerprints': 'yes',
  'SSH user [': '',
  'Folder for the data': '/data',
  'Who loads data?': '',
  'Make these changes': 'n',
  '[Y/n]': 'y',
  '[y/N]': 'y',
};

describeWithSshd('machines that only ~/.ssh/config leads to', () => {
  let sandbox: Sandbox;
  let sshds: Sshds;
  let jumpHosts: string;
  let env: Record<string, string>;
  const ports: number[] = [];
  const inHome = (...path: string[]) => join(sshds.folder, ...path);
  const keysFile = ({ folder }: SandboxHost) => join(folder, '.ssh/authorized_keys');
  const logins = () => ['gate', 'inner'].map(name => sshds.log(name, /^Accepted/).length);
  const byJumpHosts = () =>
    codeOf(manualPage('ssh.md'), 'sshconfig')
      .filter(block => block.includes('ProxyJump'))
      .join('')
      .replace('192.168.1', NETWORK);
  const byCommand = () =>
    byJumpHosts().replace(/ProxyJump.*/, 'ProxyCommand ssh -F ~/.ssh/config -W %h:%p gate');
  const configure = (entry: string) =>
    writeFileSync(inHome('.ssh/config'), `${entry}HostName 127.0.0.1\n${jumpHosts}`);

  async function startSshd(host: SandboxHost): Promise<number> {
    const owners = { client: 'ada@laptop', bob: 'bob@laptop', old: 'analytics-deploy' };
    mkdirSync(join(host.folder, '.ssh'));
    writeFileSync(
      keysFile(host),
      Object.entries(owners)
        .map(([key, comment]) => `${sshds.key(key).public} ${comment}`)
        .join('\n'),
    );
    const variables = (await host.run('env')).stdout
      .trim()
      .split('\n')
      .map(line => `"${line}"`);
    const { port } = await sshds.start(
      host.address,
      `AuthorizedKeysFile ${keysFile(host)}`,
      `SetEnv UBUNTU_HOME=${host.folder} ${variables.join(' ')}`,
    );
    return port;
  }

  beforeAll(async () => {
    sandbox = await Sandbox.start({ network: NETWORK, first: 10, hosts: 3 });
    sshds = new Sshds();
    for (const host of sandbox.hosts) ports.push(await startSshd(host));
    jumpHosts =
      (await sshds.startJumpHost('gate', 'client')) +
      (await sshds.startJumpHost('inner', 'signed', ...sshds.certify('signed')));
    // `ssh` asks for this passphrase on the terminal, as it would for a second factor.
    writeFileSync(inHome('signed'), lockedKey(sshds.key('signed').private, ANSWERS[PASSPHRASE]));
    for (const folder of ['.ssh', 'bin', 'tmp']) mkdirSync(inHome(folder));
    writeFileSync(inHome('.ssh/starrocks'), sshds.key('client').private, { mode: 0o600 });
    writeFileSync(inHome('.gitconfig'), '[user]\nname = ada\nemail = ada@example.org\n');
    writeFileSync(inHome('bin/gh'), '#!/bin/sh\n[ "$1 $2" = "secret set" ] && cat >"$HOME/$3"\n', {
      mode: 0o755,
    });
    env = {
      ...installCommand(inHome()),
      TMPDIR: inHome('tmp'),
      SSH_AUTH_SOCK: '',
      SSH_PRIVATE_KEY: '',
      npm_config_update_notifier: 'false',
    };
  });

  afterAll(async () => {
    await sandbox?.stop();
    sshds?.stop();
  });

  async function type(commands: string, exitCode = 0) {
    const said = await dialogue(['sh', '-ec', commands], ANSWERS, {
      cwd: inHome('analytics'),
      env,
    });
    expect(said.code, said.text).toBe(exitCode);
    return said;
  }

  function declare(fe_heap: string, portOf = (at: number) => ports[at]): void {
    const cluster = parse(sandbox.clusterYaml());
    cluster.defaults.resources.fe_heap = fe_heap;
    const hosts = sandbox.hosts.map(({ entry }, at) => ({
      ...entry,
      ssh: { user: sshds.user, port: portOf(at) },
    }));
    writeFileSync(
      inHome('analytics/cluster.yaml'),
      stringify({ ...cluster, cluster: 'analytics', hosts }),
    );
  }

  it('`init` looks at a machine through the jump hosts of its alias, and keeps the alias', async () => {
    configure(byJumpHosts().replace(/Host .*/, `Host db-1\nPort ${ports[0]}`));
    const { code, text } = await dialogue(
      [process.execPath, ...program(), 'init', 'analytics'],
      ANSWERS,
      {
        cwd: inHome(),
        env,
      },
    );
    expect(code, text).toBe(0);
    expect(text).toMatch(/Free\s+on\s+every\s+machine/);
    expect(parse(readFileSync(inHome('analytics/cluster.yaml'), 'utf8')).hosts).toEqual([
      { address: '127.0.0.1', ssh: { ssh_host: 'db-1' } },
    ]);
    expect(readFileSync(inHome('analytics/.github/known_hosts'), 'utf8')).toContain(
      `[db-1]:${ports[0]} `,
    );
    expect(logins()).toEqual([1, 1]);
  });

  it('`trust`, `deploy` and `status` each log in once to two jump hosts, of which one takes only certificates', async () => {
    configure(byJumpHosts());
    declare('512M');
    await type(
      'rm -rf generated .git; git init -qb main; npm run compile; git add -A; git commit -qm "Declare three machines"',
    );
    const { text, questions } = await type(shBlock('ssh.md', 'starrocks-ha status'));
    expect(text).toContain(allNodesRun(3));
    expect(questions.filter(one => one === PASSPHRASE)).toHaveLength(3);
    expect(logins()).toEqual([4, 4]);
    expect(sshds.log('inner', /^Accepted.*-CERT/)).toHaveLength(4);
  });

  it('a change is deployed through a ProxyCommand', async () => {
    configure(byCommand());
    declare('640M');
    expect((await type('npm run deploy')).text).toContain(allNodesRun(3));
    for (const { deployDir } of sandbox.hosts)
      expect(readFileSync(join(deployDir, 'starrocks-fe.env'), 'utf8')).toContain(
        'FE_HEAP_MIB=640',
      );
    expect(logins()[0]).toBeGreaterThanOrEqual(7);
  });

  /** Sends a signal while `exec` runs on all machines, and returns the screen. */
  async function interruptExec(send: (pid: number) => void): Promise<string> {
    const words = [...program(), 'exec', 'while echo running; do sleep 1; done'];
    const child = spawn(process.execPath, words, {
      cwd: inHome('analytics'),
      env: { ...process.env, ...env },
      detached: true,
    });
    let screen = '';
    for (const output of [child.stdout, child.stderr])
      output.on('data', chunk => {
        screen += chunk;
      });
    await expect
      .poll(() => new Set(screen.match(/\S+ +running/g)).size, { timeout: 120_000 })
      .toBe(3);
    send(child.pid ?? expect.unreachable());
    await once(child, 'close');
    return screen;
  }

  const byGate = () => byJumpHosts().replace(',inner', '');

  it.each([
    ['ProxyCommand', byCommand],
    ['ProxyJump', byGate],
  ])(
    'Ctrl-C leaves the connections of a %s open, so that a command can end cleanly',
    async (_, entry) => {
      configure(entry());
      const screen = await interruptExec(pid => process.kill(-pid, 'SIGINT'));
      expect(screen).toContain('Stopping the command');
      expect(screen).not.toContain('E_CONNECTION_LOST');
    },
  );

  it('no login to a jump host outlives a command, not even a killed one', async () => {
    await interruptExec(pid => process.kill(pid, 'SIGKILL'));
    await expect
      .poll(() => readdirSync(inHome('tmp')).filter(name => name.startsWith('starrocks-ha-')))
      .toEqual([]);
    const isSsh = (pid: string) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(inHome('.ssh/config'));
      } catch {
        return false;
      }
    };
    await expect.poll(() => readdirSync('/proc').filter(isSsh)).toEqual([]);
  });

  it('`--identity` chooses a key that the file does not name', async () => {
    configure(byGate().replace(/IdentityFile.*/, ''));
    await type('npm run deploy', 1);
    await type(shBlock('ssh.md', 'deploy --identity'));
    configure(byGate());
  });

  it("after a colleague has left, only the new key and the person's own open the machines", async () => {
    const opens = (key: string, exitCode: number) =>
      type(`npm run exec -- --identity ~/${key} true`, exitCode);
    await opens('bob', 0);
    await type(
      (shBlock('ssh.md', 'ssh-keygen -q') + shBlock('ssh.md', 'gh secret set')).replaceAll(
        '~ubuntu',
        '$UBUNTU_HOME',
      ),
    );
    for (const key of ['bob', 'old'])
      expect((await opens(key, 1)).text).toContain('failed on 3 of 3');
    for (const key of ['client', 'SSH_PRIVATE_KEY']) await opens(key, 0);
  });

  it("the cluster goes back to the sandbox's SSH servers, which lose power with their machines", async () => {
    writeFileSync(inHome('.ssh/config'), `Host ${NETWORK}.*\nProxyJump gate\n${jumpHosts}`);
    env['SSH_PRIVATE_KEY'] = sandbox.privateKey;
    declare('640M', at => sandbox.host(at).sshPort);
    await type('npm run compile; npm run trust; npm run deploy');
  });

  epilogue(() => ({ hosts: sandbox.hosts, project: { folder: inHome('analytics'), env } }));
});
