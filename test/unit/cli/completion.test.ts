/** A person presses the tab key in a real shell, which has read the line of the manual. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { COMMANDS } from '#deploy/cli/command-list.ts';
import { codeOf, manualPage } from '../../check/examples.ts';
import { SHELLS } from '../base/paste.ts';
import { installCommand, runInstalled } from './installed.ts';

type Shell = (typeof SHELLS)[number];

const home = mkdtempSync(join(tmpdir(), 'starrocks-ha-completion-'));
afterAll(() => rmSync(home, { recursive: true }));
const env = { ...installCommand(home), TERM: 'dumb', LANG: 'C.UTF-8' };
writeFileSync(join(home, 'saved plan.json'), '');

const START: Readonly<Record<Shell, string>> = {
  bash: 'bash --norc -i',
  zsh: 'zsh -f -i',
  fish: 'fish --no-config -i',
};

/** Takes the place of the program once the script is read, and notes its arguments. */
const recorder = (shell: Shell): string => {
  const note = (words: string) => `printf '%s|' ${words} >>${shell}.log; echo >>${shell}.log`;
  return shell === 'fish'
    ? `function starrocks-ha; ${note('$argv')}; end`
    : `starrocks-ha() { ${note('"$@"')}; }`;
};

/** Types each line with a tab at its end, and returns the arguments that the program gets. */
async function complete(shell: Shell, lines: readonly string[]): Promise<string[]> {
  const setUp = codeOf(manualPage('commands.md'), 'inline').find(code =>
    code.includes(`starrocks-ha completion ${shell}`),
  );
  const terminal = spawn('script', ['--quiet', '--command', START[shell], '/dev/null'], {
    cwd: home,
    env,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  let screen = '';
  terminal.stdout.on('data', chunk => {
    screen += chunk;
  });

  // Keys that arrive while a command runs bypass the shell's line editor, so each line waits for the prompt.
  const prompt = shell === 'fish' ? "function fish_prompt; echo -n REA''DY; end" : "PS1=REA''DY";
  const enter = async (keys: string): Promise<void> => {
    screen = '';
    terminal.stdin.write(`${keys}\n`);
    while (!/\n[^\n]*READY[^\n]*$/.test(screen)) await once(terminal.stdout, 'data');
  };

  await enter(`${setUp}; ${recorder(shell)}; ${prompt}`);
  for (const line of lines) await enter(`starrocks-ha ${line}\t`);
  terminal.stdin.write('exit\n');
  await once(terminal, 'close');
  return readFileSync(join(home, `${shell}.log`), 'utf8')
    .trimEnd()
    .split('\n');
}

const CASES: readonly (readonly [what: string, typed: string, words: string])[] = [
  ['a command', 'stat', 'status|'],
  ['no hidden command', 'release-f', 'release-f|'],
  ['an option of the command', 'deploy --ign', 'deploy|--ignore-window|'],
  ['no option of another command', 'status --ign', 'status|--ign|'],
  [
    'an option after a value that names a command',
    'restart --reason deploy --ign',
    'restart|--reason|deploy|--ign|',
  ],
  [
    'an option after another',
    'restart --hosts 10.0.0.1 --dry',
    'restart|--hosts|10.0.0.1|--dry-run|',
  ],
  ['an option after an argument', 'restore sales --swa', 'restore|sales|--swap|'],
  ['an option beside files', 'import --fro', 'import|--from|'],
  ['the file of an option', 'deploy --plan sav', 'deploy|--plan|saved plan.json|'],
  ['the file after an equals sign', 'deploy --plan=sav', 'deploy|--plan=saved plan.json|'],
  ['no file for another value', 'deploy --reason sav', 'deploy|--reason|sav|'],
  ['a file as an argument', 'import sav', 'import|saved plan.json|'],
  ['the choice of an argument', 'completion zs', 'completion|zsh|'],
  ['the command after `help`', 'help rebo', 'help|reboot|'],
];

describe.each(SHELLS)('%s', shell => {
  let completed: string[] = [];
  beforeAll(async () => {
    completed = await complete(
      shell,
      CASES.map(([, typed]) => typed),
    );
  }, 120_000);

  it.each(CASES.map(([what, , words], index) => [what, words, index] as const))(
    'completes %s',
    (_what, words, index) => {
      expect(completed[index]).toBe(words);
    },
  );

  it('knows every command of the table', () => {
    const words = new Set(runInstalled(home, env, 'completion', shell).stdout.split(/[^\w-]+/));
    const unknown = COMMANDS.filter(({ name }) => !words.has(name));
    expect(unknown).toEqual(COMMANDS.filter(({ group }) => group === 'hidden'));
  });
});
