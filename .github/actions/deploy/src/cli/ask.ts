import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';

/** How long a question waits for an answer. CI systems and cron may give a job a terminal that nobody watches. */
const LIMIT_MINUTES = 5;

/** CI systems set `CI` for their jobs. */
const isCiJob = (): boolean => !/^(0|false|no)?$/i.test(process.env['CI'] ?? '');

/** Is there somebody who sees a question and can answer it? Scripts are not asked. */
export const canAsk = (): boolean =>
  !isCiJob() && process.stdin.isTTY === true && (process.stderr.isTTY === true || process.stdout.isTTY === true);

type Hide = () => () => void;
let hide: Hide = () => () => undefined;

/** Registers how to hide a live view during questions: `of` hides it, and returns a function that shows it again. */
export function hideDuringQuestions(of: Hide): void {
  hide = of;
}

/**
 * Asks for one line.
 * @param option the command-line option to suggest if nobody answers
 * @returns null if the input ended (Ctrl-D), or if nobody answered within the time limit
 */
export async function askLine(question: string, option = '--yes'): Promise<string | null> {
  const output = process.stderr.isTTY ? process.stderr : process.stdout;
  // Leave line editing to the terminal, so that Ctrl-C ends the program and an earlier end of input is noticed.
  const line = await readAnswer(question, { option, output, echo: output, terminal: false });
  return line?.trim() ?? null;
}

/** Asks for a secret, without showing what is typed. @returns null if nobody answers */
export function askHidden(question: string, option: string): Promise<string | null> {
  const echo = new Writable({ write: (_text, _encoding, done) => done() });
  return readAnswer(question, { option, output: process.stderr, echo, terminal: true });
}

/**
 * Asks until the answer is clear. No answer is a no.
 * @param enter what Enter means: `yes` only where that can harm nothing
 */
export async function askYesNo(question: string, enter: 'yes' | 'no' = 'no'): Promise<boolean> {
  for (;;) {
    const answer = await askLine(`${question} ${enter === 'yes' ? '[Y/n]' : '[y/N]'} `);
    if (answer === null || /^no?$/i.test(answer)) return false;
    if (/^y(es)?$/i.test(answer)) return true;
    if (answer === '') return enter === 'yes';
  }
}

/** Asks before files are written, unless `--yes` has agreed. A script is not asked, and goes on. */
export const confirmWriting = async (
  { yes }: { readonly yes?: boolean },
  question: string,
  enter?: 'yes' | 'no',
): Promise<boolean> => yes === true || !canAsk() || askYesNo(question, enter);

interface PromptSettings {
  readonly option: string;
  readonly output: NodeJS.WritableStream;
  /** Where typed text appears. */
  readonly echo: NodeJS.WritableStream;
  /** Whether this program edits the line, and not the terminal. */
  readonly terminal: boolean;
}

/** Set once a question has gone unanswered. Later questions then give up at once. */
let isUnattended = false;

async function readAnswer(
  question: string,
  { option, output, echo, terminal }: PromptSettings,
): Promise<string | null> {
  if (isUnattended || process.stdin.readableEnded) return null;
  const show = hide();
  const reader = createInterface({ input: process.stdin, output: echo, terminal });
  const answered = new Promise<string | null>(resolve => {
    reader.once('line', resolve).once('close', () => resolve(null));
  });
  // Print the question only after echo is off, because a password manager types as soon as it sees the question.
  output.write(question);
  let missing = 'The input ended before an answer.';
  const giveUp = (why: string) => {
    isUnattended = true;
    missing = why;
    reader.close();
  };
  const timer = setTimeout(() => giveUp(`Nobody answered within ${LIMIT_MINUTES} minutes.`), LIMIT_MINUTES * 60_000);
  // Treat NUL as the end of input: a Ctrl-D that was typed before echo was switched off arrives as NUL.
  const watch = (typed: Buffer | string) => void (typed.includes('\0') && giveUp(missing));
  process.stdin.on('data', watch);
  // On Ctrl-C, readline would only close the question, so raise the signal again.
  reader.once('SIGINT', () => {
    missing = '';
    reader.close();
    process.kill(process.pid, 'SIGINT');
  });
  const line = await answered;
  clearTimeout(timer);
  process.stdin.off('data', watch);
  reader.close();
  if (line === null || terminal) output.write('\n');
  if (line === null && missing !== '') output.write(`${missing} Give ${option} where nobody can answer.\n`);
  show();
  return line;
}
