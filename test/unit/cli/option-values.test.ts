import { afterEach, describe, expect, it, vi } from 'vitest';
import { booleanInput, stepInput } from '#deploy/action/job.ts';
import { programOf } from '#deploy/cli/command-line.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';

/** Returns the options and the arguments that a command gets. Runs nothing. */
function parsed(...words: readonly string[]): Record<string, unknown> {
  const program = programOf(COMMANDS.map(definition => ({ ...definition, run: () => 0 })));
  const command = program.commands.find(one => one.name() === words[0])?.exitOverride();
  program.parse([...words], { from: 'user' });
  return { ...command?.opts(), args: command?.args };
}

afterEach(() => {
  vi.unstubAllEnvs();
  process.exitCode = undefined;
});

describe('a command-line option', () => {
  it.each([
    [['backup', '--databases', 'sales，hr'], { databases: 'sales,hr' }],
    [['backup', '--databases', '[`销售`, "hr"]'], { databases: '销售,hr' }],
    [['deploy', '--timeouts', 'lock=10m'], { timeouts: 'lock=600' }],
    [['deploy', '--timeouts', '{"lock": 60, "pull": "1h"}'], { timeouts: 'lock=60,pull=3600' }],
    [['deploy', '--timeouts', 'lock: 0, fe_ready = 1h 30m'], { timeouts: 'lock=0,fe_ready=5400' }],
    [
      ['deploy', '--hosts', '192.000.002.001; FD00:0::1 sr_be_1'],
      { hosts: '192.0.2.1,fd00::1,sr_be_1' },
    ],
    [['deploy', '--reason', '', '--timeouts', ''], { reason: '', timeouts: '' }],
    [['restore', '--from', '2026-12-27 05:02 UTC'], { from: '2026-12-27 05:02 UTC' }],
    [['import', '--version', 'v4.1.8', '--ssh-port', '2222'], { version: '4.1.8', sshPort: 2222 }],
    [['logs', '--grep', ' a, "b" '], { grep: ' a, "b" ' }],
    [['sql', '-- count\nSELECT 1', '--json'], { args: [' -- count\nSELECT 1'], json: true }],
  ])('accepts the same value formats as cluster.yaml: %j', (words, options) => {
    expect(parsed(...words)).toMatchObject(options);
  });

  it.each([
    [['backup', '--databases', 'sales.*'], '--databases: "sales.*" is not the name of a database.'],
    [
      ['stop', '--hosts', '192.0.2.1:9050'],
      '--hosts: "192.0.2.1:9050" is not the address of a machine.',
    ],
    [
      ['stop', '--hosts', '192.0.2.1/24'],
      '--hosts: "192.0.2.1/24" is not the address of a machine.',
    ],
    [['stop', '--hosts', ' , '], '--hosts: The value is empty.'],
    [['stop', '--service', ''], '--service: The value is empty.'],
    [
      ['restore', '--from', '2026-12-27 05:02 CET'],
      '--from: "2026-12-27 05:02 CET" is not a backup.',
    ],
    [
      ['password', '--new-password-env', 'hunter 2!'],
      '--new-password-env: The value is not the name of',
    ],
  ])('is refused if its value is invalid: %j', (words, message) => {
    expect(() => parsed(...words)).toThrow(message);
  });

  it.each([
    [['backup', '--databases', 'sales,', 'hr'], "only commas into an option's list"],
    [['deploy', '--reason', 'no', 'space'], 'Put a text with spaces in quotes'],
    [['restore', 'sales', 'hr', '--dry-run'], 'Run `restore` once for each'],
    [['restart', '192.0.2.1'], 'write `restart --hosts 192.0.2.1`'],
    [
      ['stop', '--reason', 'disk', '192.0.2.1,192.0.2.2', '192.0.2.3'],
      '`stop --hosts 192.0.2.1,192.0.2.2,192.0.2.3`',
    ],
    [['logs', 'db1', '--since', '1h'], 'write `logs --hosts ADDRESS`'],
    [['restart', '--hosts', '192.0.2.1', '192.0.2.2'], "only commas into an option's list"],
    [['backup', '—dry-run'], 'An option begins with two hyphens'],
    [['status', '--json', 'true'], 'A switch takes no value'],
    [['backup', '--dry-run=true'], 'A switch takes no value'],
  ])('that the parser refuses gets a hint at the cause: %j', (words, hint) => {
    const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    expect(() => parsed(...words)).toThrow();
    const printed = stderr.mock.calls.join('');
    stderr.mockRestore();
    expect(printed).toContain(hint);
  });

  it('is refused if its value is missing, so that it does not swallow --dry-run', () => {
    expect(() => parsed('deploy', '--reason', '--dry-run')).toThrow(
      '--reason has no value: --dry-run follows it.',
    );
  });
});

/** Returns what the parser prints about words that it refuses. */
function usageError(...words: readonly string[]): string {
  const program = programOf(COMMANDS);
  let printed = '';
  for (const command of [program, ...program.commands])
    command.exitOverride().configureOutput({ writeErr: text => (printed += text) });
  expect(() => program.parse([...words], { from: 'user' })).toThrow();
  return printed;
}

it('an address after a verb leads to --hosts if, and only if, the help of that verb lists the option', () => {
  const verbs = programOf(COMMANDS).commands.filter(
    command => command.registeredArguments.length === 0,
  );
  const advised = verbs.filter(verb =>
    usageError(verb.name(), '192.0.2.1').includes('--hosts 192.0.2.1'),
  );
  const listing = verbs.filter(verb => /^ {2}--hosts /m.test(verb.helpInformation()));
  expect(advised.map(verb => verb.name())).toEqual(listing.map(verb => verb.name()));
  expect(advised.map(verb => verb.name())).toEqual(
    expect.arrayContaining(['restart', 'drop', 'reboot', 'status']),
  );
});

it.each([['upgrade'], ['upgrade', '4.1.8', '--yes'], ['downgrade', '4.1.7']])(
  '`%s` leads to starrocks.version, and to no command with a similar name',
  (...words) => {
    expect(usageError(...words)).toContain('set `starrocks.version` in cluster.yaml');
    expect(usageError(...words)).not.toMatch(/migrate|update/);
  },
);

it.each(COMMANDS.map(({ name }) => name))('`%s` takes --yes', name => {
  const command = programOf(COMMANDS).commands.find(one => one.name() === name);
  expect(command?.parseOptions(['--yes'])).toEqual({ operands: [], unknown: [] });
});

describe('an option that is given twice', () => {
  it.each([
    [['backup', '--databases', 'sales', '--databases', 'hr,sales'], { databases: 'sales,hr' }],
    [['destroy', '--hosts', '192.0.2.1', '--hosts', '192.0.2.2'], { hosts: '192.0.2.1,192.0.2.2' }],
    [['deploy', '--timeouts', 'lock=1m', '--timeouts', 'pull=5'], { timeouts: 'lock=60,pull=5' }],
    [['deploy', '--generated', 'a', '--generated', 'a'], { generated: 'a' }],
  ])('combines both values: %j', (words, options) => {
    expect(parsed(...words)).toMatchObject(options);
  });

  it.each([
    [['stop', '--service', 'starrocks-fe', '--service', 'starrocks-be']],
    [['deploy', '--cluster-name', 'staging', '--cluster-name', 'production']],
    [['deploy', '--timeouts', 'lock=1', '--timeouts', 'lock=2']],
  ])('is refused if one value would be lost: %j', words => {
    expect(() => parsed(...words)).toThrow('is given twice');
  });
});

it('an input of the GitHub Action is parsed like the command-line option of the same name', () => {
  vi.stubEnv('INPUT_HOSTS', '["192.0.2.1","192.0.2.2"]');
  vi.stubEnv('INPUT_DRY-RUN', 'yes');
  vi.stubEnv('INPUT_CHECK-WRITES', 'ture');
  expect([stepInput('hosts'), booleanInput('dry-run'), stepInput('from')]).toEqual([
    '192.0.2.1,192.0.2.2',
    true,
    '',
  ]);
  expect(() => booleanInput('check-writes')).toThrow(
    'The input check-writes: "ture" is not `true` or `false`.',
  );
});
