import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { restoreFlagsSwallowedByNpm } from '#deploy/cli/npm-flags.ts';

/** npm 12 refuses flags that it does not know; older ones keep them for themselves. */
const keepsFlags =
  Number.parseInt(execFileSync('npm', ['--version'], { encoding: 'utf8' }), 10) < 12;

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-npm-'));
  writeFileSync(
    join(folder, 'cluster.yaml'),
    'cluster: analytics\nstarrocks: { version: 3.3.18 }\nmaster_host: 192.0.2.1\nhosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]\n',
  );
});

afterEach(() => rmSync(folder, { recursive: true }));

/** `npm run` as a person types it, whose home is empty but for an .npmrc. */
function npmRun(
  words: readonly string[],
  settings = '',
  env: Readonly<Record<string, string>> = {},
) {
  writeFileSync(join(folder, '.npmrc'), settings);
  const { status, stdout, stderr } = spawnSync('npm', ['run', '--silent', ...words], {
    encoding: 'utf8',
    env: { PATH: process.env['PATH'], HOME: folder, npm_config_update_notifier: 'false', ...env },
  });
  return {
    code: status,
    said: (stdout + stderr).replace(/^npm warn.*\n/gm, '').replaceAll(folder, '~'),
  };
}

const generated = (): string => join(folder, 'generated');
const compiled = (): string[] => [
  `--cluster=${join(folder, 'cluster.yaml')}`,
  `--out=${generated()}`,
];

describe('npm run', () => {
  it('without `--` passes on flags whose value is unambiguous, unless npm itself refuses them', () => {
    expect(npmRun(['compile', '--check', ...compiled()])).toMatchObject({
      code: keepsFlags ? 2 : 1,
    });
    expect(existsSync(generated())).toBe(false);
    expect(npmRun(['compile', ...compiled()])).toMatchObject({ code: keepsFlags ? 0 : 1 });
    expect(existsSync(generated())).toBe(keepsFlags);
  });

  it('without `--` refuses a flag that npm separated from its value, and prints the correct command line', () => {
    const { code, said } = npmRun(['deploy', '--dry-run', '--hosts', '192.0.2.1', '192.0.2.2']);
    expect(code).toBe(1);
    if (!keepsFlags) return;
    expect(said).toMatch(/^error: npm .+ kept --hosts .+ Nothing was done\./);
    expect(said.trim()).toMatch(
      /^ {2}npm run deploy -- --dry-run --hosts 192\.0\.2\.1,192\.0\.2\.2$/m,
    );
  });

  it('refuses a flag that the command does not know', () => {
    const sentence = keepsFlags
      ? 'deploy has no --host. Did you mean --hosts? Nothing was done.'
      : '';
    expect(npmRun(['deploy', '--host=192.0.2.1'])).toEqual({
      code: 1,
      said: expect.stringContaining(sentence),
    });
  });

  it("does not mistake the user's npm settings, in .npmrc or the environment, for flags", () => {
    const settings = 'node-linker=hoisted\njson=true\nout=nowhere\nchekc=true\n';
    const env = {
      npm_config_electron_mirror: 'https://mirror.example',
      NPM_CONFIG_OTHER: 'true',
      npm_config_checks: 'x',
    };
    const { code, said } = npmRun(['compile', '--', ...compiled()], settings, env);
    expect([code, said]).toEqual([0, expect.stringContaining('compiled for 3 machines')]);
  });

  it('does not mistake settings in the file that NPM_CONFIG_USERCONFIG names for flags', () => {
    const file = join(folder, 'npmrc');
    writeFileSync(file, 'electron_mirror=https://mirror.example\ndryrun=true\n');
    const { code, said } = npmRun(['compile', '--', ...compiled()], '', {
      NPM_CONFIG_USERCONFIG: file,
    });
    expect([code, said]).toEqual([0, expect.stringContaining('compiled for 3 machines')]);
  });
});

describe('flags that npm swallowed because `--` was missing', () => {
  const program = new Command('starrocks-ha')
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({ writeErr: () => undefined });
  const reason = '--reason <text>';
  program
    .command('deploy')
    .option('--dry-run')
    .option('--yes')
    .option('--hosts <addresses>')
    .option(reason);
  program.command('stop').option('--hosts <addresses>').option(reason).option('--json');
  program.command('reboot').option('--before <command>');
  program.command('look').option('--no-ssh');
  program
    .command('exec')
    .argument('<command...>')
    .passThroughOptions()
    .option('--hosts <addresses>');
  program.command('import').argument('<files...>').option('--out <file>');
  for (const command of program.commands.slice(1))
    command.addOption(new Option('--yes').hideHelp());

  /** What npm answers without flags: its own names with their defaults, and the settings of the person. */
  const OF_NPM = { 'dry-run': false, yes: null, json: false, loglevel: 'notice', before: null };

  const words = (
    env: Record<string, string>,
    { typed = ['deploy'], set = {}, npm = '11.19.1' } = {},
  ) =>
    restoreFlagsSwallowedByNpm(
      program,
      typed,
      { npm_lifecycle_event: 'repair', npm_config_npm_version: npm, ...env },
      () => ({
        ...OF_NPM,
        ...set,
      }),
    );

  it('are not restored if they were also typed after `--` or are switched off', () => {
    const typed = ['deploy', '--hosts', 'b'];
    expect(words({ npm_config_hosts: 'a' }, { typed })).toEqual(typed);
    expect(words({ npm_config_dry_run: '', npm_config_yes: '' })).toEqual(['deploy']);
    expect(words({ npm_config_hosts: '' })).toEqual(['deploy', '--hosts=']);
  });

  it('are restored before the remote command of `exec`, whose own --hosts stays untouched', () => {
    const typed = ['exec', 'docker', 'ps', '--hosts', 'b'];
    expect(words({ npm_config_hosts: 'a' }, { typed })).toEqual([
      'exec',
      '--hosts=a',
      'docker',
      'ps',
      '--hosts',
      'b',
    ]);
  });

  it('include a --yes that the command ignores, unless it may belong to the remote command of `exec`', () => {
    expect(words({ npm_config_yes: 'true' }, { typed: ['look'] })).toEqual(['look', '--yes']);
    expect(() => words({ npm_config_yes: 'true' }, { typed: ['exec', 'apt', 'upgrade'] })).toThrow(
      'Nothing was done',
    );
  });

  it('do not promise a dry run for a command that has none', () => {
    const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    const restored = words(
      { npm_config_dry_run: 'true' },
      { typed: ['exec', 'uptime'], set: { 'dry-run': true } },
    );
    const notices = stderr.mock.calls.flat();
    stderr.mockRestore();
    expect([restored, notices]).toEqual([['exec', 'uptime'], []]);
  });

  it('are ignored for --yes but honoured for --dry-run if they may come from an npm setting', () => {
    const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    const both = { npm_config_yes: 'true', npm_config_dry_run: 'true' };
    expect(words(both, { set: { yes: true, 'dry-run': true } })).toEqual(['deploy', '--dry-run']);
    expect(stderr.mock.calls.flat().join('')).toContain('nothing is changed');
    stderr.mockRestore();
    expect(words({ npm_config_yes: 'true' })).toEqual(['deploy', '--yes']);
  });

  it.each([
    [['stop', 'a new disk'], ['reason'], "npm run repair -- stop --reason 'a new disk'"],
    [['stop', 'x', '--json'], ['reason'], 'npm run repair -- stop --reason x --json'],
    [
      ['stop', 'x', 'a'],
      ['reason', 'hosts'],
      'npm run repair -- stop --reason <text> --hosts <addresses>',
    ],
    [['import', 'app.env', 'x.yaml'], ['out'], 'npm run repair -- import <files> --out <file>'],
  ])(
    'are refused with the correct command line if npm separated them from their value: %j %j',
    (typed, flags, right) => {
      const env = Object.fromEntries(flags.map(flag => [`npm_config_${flag}`, 'true']));
      expect(() => words(env, { typed })).toThrow(right);
    },
  );

  it('do not include the --yes that tells npx to install the package', () => {
    const npx = {
      npm_lifecycle_event: 'npx',
      npm_config_package: 'starrocks-ha.tgz',
      npm_config_yes: 'true',
    };
    expect(words(npx)).toEqual(['deploy']);
    expect(words({ ...npx, npm_config_dry_run: 'true' })).toEqual(['deploy', '--dry-run']);
  });

  it("are refused if the command does not know them, unless they are npm settings or npm's own flags", () => {
    for (const flag of ['check', 'simulate', 'json', 'only'])
      expect(() => words({ [`npm_config_${flag}`]: 'true' })).toThrow(`deploy has no --${flag}.`);
    const settings = {
      npm_config_loglevel: 'silent',
      npm_config_json: 'true',
      npm_config_host: 'x',
    };
    expect(words(settings, { set: { json: true, host: 'x' } })).toEqual(['deploy']);
  });

  it('are refused if they are misspelt, but variables that npm always sets are ignored', () => {
    expect(() => words({ npm_config_dryrun: 'true' })).toThrow('Did you mean --dry-run?');
    const always = {
      npm_config_global_ignore_file: '/etc/npmignore',
      npm_config_local_prefix: '/srv',
    };
    expect(
      words({ ...always, npm_config_tomorrow: 'true', npm_config_hosts_: 'x' }, { npm: '12.2.3' }),
    ).toEqual(['deploy']);
  });

  it("do not include npm's `before` setting, which `reboot` would run as a command on a machine", () => {
    const before = '"2026-12-01T00:00:00.000Z"';
    const set = { before: '2026-12-01T00:00:00.000Z' };
    expect(words({ npm_config_before: before }, { typed: ['reboot'], set })).toEqual(['reboot']);
  });

  it('are restored in their negated form, such as --no-ssh', () => {
    expect(words({ npm_config_ssh: '' }, { typed: ['look'] })).toEqual(['look', '--no-ssh']);
  });
});
