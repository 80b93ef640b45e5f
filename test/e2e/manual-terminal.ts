import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { expect } from 'vitest';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { program } from '../program.ts';
import { installCommand } from '../unit/cli/installed.ts';
import { dialogue } from './dialogue.ts';

export const PASSWORD = 'sesame';
export const BUCKET_KEYS = { access_key: 'of-a-test', secret_key: 'of-the-bucket' };

const ANSWERS = {
  'own fingerprints': 'yes',
  'password of root': PASSWORD,
  'Confirm the new password': PASSWORD,
  'Make these changes': 'n',
  '[Y/n]': 'y',
  '[y/N]': 'y',
};

export interface Terminal {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /** Of the last command. */
  readonly exitCode: number;
}

/** Types commands of the manual into a terminal, where `starrocks-ha` and npx start this checkout's program. Returns the screen. */
export async function typeInTerminal(
  commands: string,
  { cwd, env, exitCode }: Terminal,
): Promise<string> {
  const local = commands.replace(
    /npx \S+ \S+starrocks-ha/g,
    [process.execPath, ...program()].map(shellQuote).join(' '),
  );
  const prefix = mkdtempSync(join(tmpdir(), 'starrocks-ha-installed-'));
  installCommand(prefix);
  const PATH = join(prefix, 'bin') + delimiter + (env['PATH'] ?? process.env['PATH']);
  // The tests themselves may run under npm, and on GitHub. A person's shell does neither.
  const shell = ['env', '-u', 'npm_lifecycle_event', '-u', 'GITHUB_ACTIONS', 'bash', '-c', local];
  const { code, text } = await dialogue(shell, ANSWERS, {
    cwd,
    env: { npm_config_update_notifier: 'false', ...env, PATH },
  });
  rmSync(prefix, { recursive: true });
  expect(code, text).toBe(exitCode);
  return text;
}
