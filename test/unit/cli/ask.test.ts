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

describe('a question in a terminal where nobody is', () => {
  it('is a no after five minutes, names the option that answers, and no later question waits', async () => {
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

  it('is a no when the input has ended', async () => {
    terminal.keyboard.end();
    expect(await module.askYesNo('Do this?')).toBe(false);
    expect(terminal.said).toMatchSnapshot();
  });

  it('for a secret ends too when the input has ended, which a terminal shows as NUL', async () => {
    terminal.keyboard.write('\0');
    expect(await module.promptForSecret('Passphrase: ', 'SSH_PASSPHRASE')).toBeNull();
    expect(terminal.said).toMatchSnapshot();
  });
});

it('waits for a clear answer', async () => {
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
])('with CI=%s, the job of a CI system is a script and not asked: %s', (value, asked) => {
  vi.stubEnv('CI', value);
  expect(module.canPromptUser()).toBe(asked);
});

it('hides what is drawn again and again while it waits', async () => {
  const seen: string[] = [];
  module.setProgressHiderForPrompts(() => {
    seen.push(`hidden after ${JSON.stringify(terminal.said)}`);
    return () => seen.push(`shown after ${JSON.stringify(terminal.said)}`);
  });
  terminal.keyboard.write('y\n');
  await module.askYesNo('Do this?');
  expect(seen).toEqual(['hidden after ""', 'shown after "Do this? [y/N] "']);
});
