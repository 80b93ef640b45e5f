import { expect } from 'vitest';
import { shellQuote } from '#compiler/diagnostics/shell-words.ts';
import { program } from '../program.ts';
import { dialogue } from './dialogue.ts';

export const PASSWORD = 'sesame';
export const BUCKET_KEYS = { access_key: 'of-a-test', secret_key: 'of-the-bucket' };

const ANSWERS = {
  'own fingerprints': 'yes',
  'Choose a password': 'n',
  'password of root': PASSWORD,
  'Type it again': PASSWORD,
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

/** Types commands of the manual into a terminal, where npx gets this checkout's program. Returns what the terminal shows. */
export async function typeInTerminal(commands: string, { cwd, env, exitCode }: Terminal): Promise<string> {
  const local = commands.replace(
    /npx \S+ \S+starrocks-ha/g,
    [process.execPath, ...program()].map(shellQuote).join(' '),
  );
  const { code, text } = await dialogue(['bash', '-c', local], ANSWERS, {
    cwd,
    env: { npm_config_update_notifier: 'false', ...env },
  });
  expect(code, text).toBe(exitCode);
  return text;
}
