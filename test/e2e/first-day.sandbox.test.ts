import { execFileSync } from 'node:child_process';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { parseDocument } from 'yaml';
import { Sandbox } from '../sandbox/sandbox.ts';
import { installCommand } from '../unit/cli/installed.ts';
import { dialogue } from './dialogue.ts';
import { epilogue } from './epilogue.ts';
import { readmeCommands } from './published.ts';
import { allNodesRun } from './result-sentences.ts';

/** Three machines with an SSH server and nothing else, and a person who looks up no command. The tests build on one another. */
let sandbox: Sandbox;
let home: string;
let env: Readonly<Record<string, string>>;

beforeAll(async () => {
  const pace = { STANDIN_SPEED: '8', STANDIN_START_MS: '400' };
  sandbox = await Sandbox.start({ hosts: 3, first: 1, network: '127.0.41', bare: true, env: pace });
  home = join(sandbox.folder, 'person');
  env = { ...installCommand(home), SSH_PRIVATE_KEY: sandbox.privateKey };
  // As if ~/.ssh/config named the port, which ssh reads in the home of the real user.
  writeFileSync(
    join(home, 'bin', 'ssh'),
    `#!/bin/sh\necho 'user ada\nport ${sandbox.host(0).sshPort}'\n`,
  );
  chmodSync(join(home, 'bin', 'ssh'), 0o755);
  writeFileSync(join(home, '.gitconfig'), '[user]\nname = ada\nemail = ada@example.org\n');
});
afterAll(() => sandbox?.stop());

const repository = (): string => join(home, 'analytics');
const addresses = () => sandbox.hosts.map(({ address }) => address);
const changesOn = (at: number): string =>
  readFileSync(join(sandbox.host(at).folder, 'machine/done'), 'utf8');

it('`init` asks for addresses, user and folder, and proposes what it has seen on the machines', async () => {
  const { code, text, questions } = await dialogue(
    ['sh', '-c', readmeCommands().init],
    {
      'Addresses of its machines': addresses().join(' '),
      "the machines' own fingerprints": 'yes',
      'SSH user [': '',
      'Folder for the data': '/srv/starrocks',
      'Who loads data?': '',
      'Write them?': '',
    },
    { cwd: home, env },
  );
  expect([code, questions], text).toEqual([
    0,
    [
      'Addresses of its machines',
      "the machines' own fingerprints",
      'SSH user [',
      'Folder for the data',
      'Who loads data?',
      'Write them?',
    ],
  ]);
  expect(text).toMatch(/a deploy copies all of it\. Free on every machine: .*\/ [\d.]+ [GT]iB/);
  expect(text).toContain('  starrocks-ha deploy\r\n');
  const file = join(repository(), 'cluster.yaml');
  const document = parseDocument(readFileSync(file, 'utf8'));
  expect(document.toJS()).toMatchObject({
    cluster: 'analytics',
    master_host: '127.0.41.1',
    hosts: addresses(),
    defaults: { deploy_dir: '/srv/starrocks', ssh: { port: sandbox.host(0).sshPort } },
  });
  // The machines of a sandbox share one disk, and small memory.
  document.deleteIn(['defaults', 'deploy_dir']);
  document.setIn(['defaults', 'resources'], { memory: '2G', fe_heap: '512M' });
  document.set(
    'hosts',
    sandbox.hosts.map(({ address, deployDir }) => ({ address, deploy_dir: deployDir })),
  );
  writeFileSync(file, document.toString());
});

it('`deploy` prepares the machines, commits, and ends with the address to connect to', async () => {
  const { code, text, questions } = await dialogue(
    ['sh', '-c', readmeCommands().deploy],
    {
      'password of root': 'sesame',
      'Confirm the new password': 'sesame',
      'Make these changes on 3 machines, as root?': 'y',
      'with a first commit?': '',
      'Do this?': 'y',
    },
    { cwd: home, env },
  );
  expect([code, questions], text).toEqual([
    0,
    [
      'password of root',
      'Confirm the new password',
      'Make these changes on 3 machines, as root?',
      'with a first commit?',
      'Do this?',
    ],
  ]);
  expect(text).toContain(allNodesRun(3));
  // README.md shows parts of this output. The estimate depends on the release of StarRocks.
  const [, shown] =
    /```text\n(To prepare [\s\S]*?)```/.exec(readFileSync('README.md', 'utf8')) ?? [];
  const words = (screen: string): string =>
    stripVTControlCharacters(screen)
      .replace(/\s+/g, ' ')
      .replace(/about \d+ s/, 'about N s')
      .trim();
  // After an answer, the terminal also gets a live view that is erased again.
  const parts = shown?.split(/\n…\n|(?<=\] y)\n(?!…)/);
  expect(parts?.filter(part => !words(text).includes(words(part)))).toEqual([]);
  expect(text.trimEnd().split('\n').at(-1)).toBe(
    'To connect: mysql -h 127.0.41.1 -P 9030 -u root -p',
  );
  env = { ...env, STARROCKS_PASSWORD: 'sesame' };
  for (const at of [0, 1, 2]) {
    expect(changesOn(at)).toMatch(
      /apt-get .* install -y docker\.io docker-compose docker-cli\nsystemctl enable --now docker\n/,
    );
    expect(changesOn(at)).toContain('swapoff -a');
  }
  const settings = join(sandbox.host(0).folder, 'machine/etc/sysctl.d/90-starrocks.conf');
  expect(readFileSync(settings, 'utf8')).toMatch(
    /^vm\.swappiness = 0\nvm\.overcommit_memory = 1\n/,
  );
  const log = execFileSync('git', ['log', '--format=%an: %s', '--name-only'], {
    cwd: repository(),
    encoding: 'utf8',
  });
  expect(log).toMatch(/^ada: analytics: bootstraps the cluster on 3 machines/);
  for (const file of [
    'cluster.yaml',
    'generated/cluster.json',
    '.github/known_hosts',
    'package.json',
  ])
    expect(log).toContain(`\n${file}\n`);
});

it('for the next change, `deploy` offers to compile, commit and deploy, and prepares no machine again', async () => {
  const file = join(repository(), 'cluster.yaml');
  writeFileSync(file, `${readFileSync(file, 'utf8')}kafka_host: 10.9.9.9\n`);
  const { code, text, questions } = await dialogue(
    ['starrocks-ha', 'deploy'],
    { 'Compile it now?': '', 'Commit it?': 'n', 'Do this?': 'n' },
    { cwd: repository(), env },
  );
  expect([code, questions], text).toEqual([2, ['Compile it now?', 'Commit it?', 'Do this?']]);
  expect(text).toMatch(/This change is uncommitted: the\s+next deploy from main reverts it/);
});

it('a declined deploy leaves no commit', async () => {
  const { code, text } = await dialogue(
    ['starrocks-ha', 'deploy'],
    { 'Commit it?': 'y', 'Do this?': 'n' },
    { cwd: repository(), env },
  );
  const commits = execFileSync('git', ['rev-list', '--count', 'HEAD'], {
    cwd: repository(),
    encoding: 'utf8',
  });
  expect([code, commits], text).toEqual([2, '1\n']);
});

it('`deploy` prepares only the newly added fourth machine, which then joins', async () => {
  const { address, deployDir: deploy_dir } = await sandbox.addHost();
  const file = join(repository(), 'cluster.yaml');
  const document = parseDocument(readFileSync(file, 'utf8'));
  document.addIn(['hosts'], document.createNode({ address, deploy_dir, fe: 'none' }));
  writeFileSync(file, document.toString());
  const { code, text, questions } = await dialogue(
    ['starrocks-ha', 'deploy'],
    {
      'Compile it now?': '',
      "the machines' own fingerprints": 'yes',
      'Make these changes on 1 machine, as root?': 'y',
      'Commit it?': '',
      'Do this?': 'y',
    },
    { cwd: repository(), env },
  );
  expect([code, questions.length], text).toEqual([0, 5]);
  expect(text).toContain(allNodesRun(3, 4));
  expect([0, 3].map(at => changesOn(at).match(/swapoff/g)?.length)).toEqual([1, 1]);
});

epilogue(() => ({ hosts: sandbox.hosts, project: { folder: repository(), env } }));
