import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { atTerminal } from './terminal.ts';

const terminal = atTerminal();
let module: typeof import('#deploy/cli/ask.ts');

beforeEach(async () => {
  vi.resetModules();
  module = await import('#deploy/cli/ask.ts');
});
afterEach(() => {
  vi.useRealTimers();
});

describe('a prompt in an unattended terminal', () => {
  it('counts as no after five minutes and suggests --yes, and later prompts do not wait', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const answer = module.askYesNo('Do this?');
    await vi.advanceTimersByTimeAsync(299_000);
    expect(terminal.said).toBe('Do this? [y/N] ');
    await vi.advanceTimersByTimeAsync(1000);
    expect(await answer).toBe(false);
    expect(terminal.said).toBe(
      'Do this? [y/N] \nNobody answered within 5 minutes. Give --yes where nobody can answer.\n',
    );
    expect(await module.promptForSecret('Passphrase: ', 'SSH_PASSPHRASE')).toBeNull();
  });

  it('counts as no at the end of input', async () => {
    terminal.keyboard.end();
    expect(await module.askYesNo('Do this?')).toBe(false);
    expect(terminal.said).toMatchSnapshot();
  });

  it('gives up on a secret at the end of input, which a terminal sends as NUL', async () => {
    terminal.keyboard.write('\0');
    expect(await module.promptForSecret('Passphrase: ', 'SSH_PASSPHRASE')).toBeNull();
    expect(terminal.said).toMatchSnapshot();
  });
});

it('a yes/no prompt asks again after an unclear answer', async () => {
  const answer = module.askYesNo('Do this?');
  for (const line of ['perhaps', ' YES ']) {
    await expect.poll(() => terminal.said.match(/\?/g)).toHaveLength(line === 'perhaps' ? 1 : 2);
    terminal.keyboard.write(`${line}\n`);
  }
  expect(await answer).toBe(true);
});

it.each([
  [undefined, true],
  ['', true],
  ['false', true],
  ['true', false],
  ['1', false],
])('with CI=%s, prompting the user is allowed: %s', (value, asked) => {
  vi.stubEnv('CI', value);
  expect(module.canPromptUser()).toBe(asked);
});

it('a prompt hides the live progress display while it waits for an answer', async () => {
  const seen: string[] = [];
  module.setProgressHiderForPrompts(() => {
    seen.push(`hidden after ${JSON.stringify(terminal.said)}`);
    return () => seen.push(`shown after ${JSON.stringify(terminal.said)}`);
  });
  terminal.keyboard.write('y\n');
  await module.askYesNo('Do this?');
  expect(seen).toEqual(['hidden after ""', 'shown after "Do this? [y/N] "']);
});
