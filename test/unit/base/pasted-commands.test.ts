import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  localCommand,
  quoteCommand,
  setClusterOfCommands,
  spellCommand,
  withClusterInCommands,
  withoutClusterInCommands,
} from '#compiler/base/command-text.ts';
import { shellLine } from '#compiler/base/shell-words.ts';
import { command } from '#compiler/base/way-out.ts';
import { programOf } from '#deploy/cli/command-line.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';
import { shellOfCall } from '#deploy/cli/program-call.ts';
import { restoreCommand } from '#deploy/features/backup/decide/choose-backup.ts';
import { backupContentsText } from '#deploy/features/backup/list-backups.ts';
import { runCommandChange, shellCommandOfChanges } from '#deploy/planner/conditions/condition.ts';
import { detailedCheckLines, renderDoctorSummary } from '#deploy/report/doctor-report.ts';
import { installCommand } from '../cli/installed.ts';
import { gitIn } from '../remote/repository/git-in.ts';
import { paste, SHELLS } from './paste.ts';

const NAMES = [
  ...[
    'orders',
    'prices_$old',
    'sales 2026',
    'p&l',
    "it's",
    'a"b',
    '$(id)',
    '`id`',
    'a;b',
    'a|b',
    'a>b',
    '#1',
    '!!',
  ],
  ...['*', '[ab]', '{a,b}', '~', '=ls', '%self', '^a', 'a\\\\b\\', '订单', 'a=b,c@d+e'],
];

/** Returns the arguments that each line passes to npm, git or sudo. */
function argumentsOf(shell: (typeof SHELLS)[number], lines: readonly string[]): string[][] {
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-paste-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const name of ['npm', 'git', 'sudo'])
    writeFileSync(join(folder, name), `#!/bin/sh\n{ printf '%s\\0' "$@"; echo; } >>calls\n`, {
      mode: 0o755,
    });
  expect(paste(shell, lines, folder)).toBe('');
  const calls = readFileSync(join(folder, 'calls'), 'utf8').split('\0\n').slice(0, -1);
  return calls.map(call => call.split('\0'));
}

function listedRestore(table: string): string {
  const backup = {
    name: '20260101T000000Z',
    started: '2026-01-01T00:00:00Z',
    missing: [],
    not_copied: [],
  };
  const screen = backupContentsText(
    [{ ...backup, databases: { shop: { tables: [table] } } } as never],
    '',
  );
  return /a table: +(.*)/.exec(screen)?.[1] ?? '';
}

const failedCheck = (name: string) => {
  const fix = {
    todo: 'Create it',
    command: shellCommandOfChanges([runCommandChange('mkdir', name)]),
  };
  return { host: '10.0.0.1', check: 'folder', level: 'fail', seen: 'is missing', fix } as const;
};

const sudoLine = (screen: string): string => /^ *sudo .*/m.exec(screen)?.[0] ?? '';

describe.each(SHELLS)('pasted into %s', shell => {
  it.each<[string, (name: string) => string, string]>([
    ['the restore below a list of backups', listedRestore, 'run restore -- shop.NAME'],
    ['a swap', name => restoreCommand({}, [name, '--swap']), 'run restore -- NAME --swap'],
    [
      'a way out',
      reason => command('stop', {}, { reason }).text.slice(1, -1),
      'run repair -- stop --reason NAME',
    ],
    [
      'a command with a file',
      name => spellCommand('import --out', name),
      'run import -- --out NAME',
    ],
    ['a command of git', name => localCommand('git', 'add', name), 'add NAME'],
    [
      'a fix of `doctor`',
      name => sudoLine(renderDoctorSummary([failedCheck(name)], [], 'never')),
      'mkdir NAME',
    ],
    [
      'a fix of `doctor --details`',
      name => sudoLine(detailedCheckLines([failedCheck(name)]).join('\n')),
      'mkdir NAME',
    ],
  ])('%s passes each name as it is', (_what, print, words) => {
    expect(argumentsOf(shell, NAMES.map(print))).toEqual(
      NAMES.map(name => words.split(' ').map(word => word.replace('NAME', () => name))),
    );
  });
});

it('the zsh of this test takes a remark for arguments, as that of a Mac does', () => {
  expect(argumentsOf('zsh', ['npm test # all'])).toEqual([['test', '#', 'all']]);
});

it.each([
  ['C:\\Users\\ann\\shop', 'C:\\Users\\ann\\shop'],
  ['a test', '"a test"'],
  ['10.0.0.1,10.0.0.2', '"10.0.0.1,10.0.0.2"'],
  ['prices_$old', '"prices_`$old"'],
  ['a"&b', '"a""&b"'],
])('on Windows, %s is spelled %s', (word, spelled) => {
  expect(shellLine([word], 'windows')).toBe(spelled);
});

it('Git Bash on Windows gets the quotes of Unix', () => {
  const environments = [{ OS: 'Windows_NT' }, { OS: 'Windows_NT', SHELL: '/usr/bin/bash' }, {}];
  expect(environments.map(env => shellOfCall({ env }))).toEqual(['windows', 'unix', 'unix']);
});

it('only commands that take a cluster get one, also in hints from before the choice, and never in a reason', () => {
  const early = `Run ${quoteCommand('deploy')}.`;
  setClusterOfCommands(() => ['--cluster', 'eu']);
  onTestFinished(() => setClusterOfCommands(null));
  const report = { reason: early, problems: [{ hint: early, detail: [early] }] };
  expect(withClusterInCommands(withClusterInCommands(report))).toEqual({
    reason: early,
    problems: [{ hint: 'Run `npm run deploy -- --cluster eu`.', detail: [early] }],
  });
  const without = programOf(COMMANDS).commands.filter(one =>
    one.options.every(({ long }) => long !== '--cluster-name'),
  );
  const shown = COMMANDS.filter(
    ({ name, group }) => group !== 'hidden' && without.some(one => one.name() === name),
  );
  expect(shown.map(({ name }) => spellCommand(name as never)).join()).not.toContain('--cluster');
});

describe.each([
  {
    place: 'at the top',
    root: '.',
    at: '.',
    cluster: 'clusters/staging',
    call: 'starrocks-ha VERB --cluster staging',
  },
  {
    place: 'in clusters/NAME',
    root: '.',
    at: 'clusters/staging',
    cluster: '.',
    call: 'npm run VERB',
  },
  {
    place: 'in a sub-folder',
    root: 'in fra',
    at: 'in fra',
    cluster: '.',
    call: 'starrocks-ha VERB --cluster shop',
  },
])('with two clusters, $place', ({ root, at, cluster, call }) => {
  let top: string;
  let env: Readonly<Record<string, string>>;
  const file = (name: string): string => join(top, at, cluster, name);

  function type(line: string, folder = at): string {
    return spawnSync('sh', ['-c', `exec 2>&1; ${line}`], {
      cwd: join(top, folder),
      env,
      encoding: 'utf8',
    }).stdout;
  }

  /** Runs a command, and pastes the first command that it prints. */
  function follow(verb: string): { readonly said: string; readonly printed: string } {
    const said = type(call.replace('VERB', verb));
    const [, printed = 'false'] = /`((?:npm|starrocks-ha|git) .*?)`/.exec(said) ?? [];
    const lines = [localCommand('export', `PATH=${env['PATH']}`), localCommand('cd', at), printed];
    expect(paste('bash', lines, top), said).toBe('');
    return { said, printed };
  }

  beforeAll(() => {
    top = mkdtempSync(join(tmpdir(), 'starrocks-ha-places-'));
    env = installCommand(top);
    writeFileSync(join(top, '.npmrc'), 'update-notifier=false\n');
    gitIn(top, 'init', '-q');
    const said = type(
      `starrocks-ha init '${root}' --name shop --hosts 192.0.2.1-4 --version 3.5.21`,
      '.',
    );
    expect(said.includes('only in the top folder')).toBe(root !== '.');
    type(
      'starrocks-ha init --cluster staging --hosts 198.51.100.1-4 && starrocks-ha compile',
      root,
    );
    gitIn(top, 'add', '.');
    gitIn(top, 'commit', '-qm', 'two clusters');
  });
  afterAll(() => rmSync(top, { recursive: true }));

  it('the second cluster has the release of the first', () => {
    expect(readFileSync(join(top, root, 'clusters/staging/cluster.yaml'), 'utf8')).toContain(
      'version: 3.5.21',
    );
  });

  it('the printed command of git restores a lost file', () => {
    rmSync(file('generated/cluster.json'));
    writeFileSync(file('generated/README.md'), 'damaged');
    follow('compile');
    expect(gitIn(top, 'diff', '--name-only')).toBe('');
  });

  it('review shows a removal and a changed workflow, and its command compiles that cluster', () => {
    writeFileSync(
      file('cluster.yaml'),
      readFileSync(file('cluster.yaml'), 'utf8').replace(/ +- .*\.4\n/, ''),
    );
    appendFileSync(join(top, root, '.github/workflows/drift.yml'), '# ours\n');
    const { said, printed } = follow('review');
    expect(said).toMatch(/drift\.yml.*removes [\d.]+\.4/s);
    expect(printed).toMatch(/ --cluster \w+$/);
    expect(JSON.parse(readFileSync(file('generated/cluster.json'), 'utf8')).hosts).toHaveLength(3);
  });
});

it('keeps a cluster that is chosen while a module loads, as main.ts does in the bundle', () => {
  onTestFinished(() => setClusterOfCommands(null));
  withoutClusterInCommands(() => setClusterOfCommands(() => ['--cluster', 'eu']));

  expect(withoutClusterInCommands(() => spellCommand('deploy'))).toBe('npm run deploy');
  expect(spellCommand('deploy')).toBe('npm run deploy -- --cluster eu');
});
