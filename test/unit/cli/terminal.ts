import { PassThrough } from 'node:stream';
import { afterEach, beforeEach, expect, vi } from 'vitest';

interface Terminal {
  keyboard: PassThrough;
  /** Everything that it shows. */
  said: string;
  /** Lines that the person types, each as soon as a question appears. */
  answers: string[];
}

/**
 * Gives each test a terminal with a person at it. Takes back all mocks and stubbed variables after the test.
 * @param question the texts that the person answers
 * @param secret the same, but the terminal must keep to itself what is typed
 */
export function atTerminal({
  question,
  secret,
}: {
  readonly question?: RegExp;
  readonly secret?: RegExp;
} = {}): Terminal {
  const terminal: Terminal = { keyboard: new PassThrough(), said: '', answers: [] };
  const tty = process.stderr.isTTY;
  beforeEach(() => {
    let isHidden = false;
    const setRawMode = (raw: boolean) => {
      isHidden = raw;
    };
    const keyboard = Object.assign(new PassThrough(), { isTTY: true, setRawMode });
    Object.assign(terminal, { keyboard, said: '', answers: [] });
    vi.spyOn(process, 'stdin', 'get').mockReturnValue(keyboard as unknown as typeof process.stdin);
    process.stderr.isTTY = true;
    vi.stubEnv('CI', undefined);
    vi.spyOn(process.stderr, 'write').mockImplementation(text => {
      terminal.said += text;
      const isSecret = secret?.test(String(text)) === true;
      if (isSecret) expect(isHidden).toBe(true);
      if (isSecret || question?.test(String(text)))
        setImmediate(() => keyboard.write(`${terminal.answers.shift()}\n`));
      return true;
    });
  });
  afterEach(() => {
    vi.restoreAllMocks();
    vi.unstubAllEnvs();
    process.stderr.isTTY = tty;
  });
  return terminal;
}
