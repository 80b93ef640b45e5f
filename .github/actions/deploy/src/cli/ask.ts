import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';

/** How long a question waits for an answer. CI systems and cron may give a job a terminal that nobody watches. */
const LIMIT_MINUTES = 5;

/** CI systems set `CI` for their jobs. */
export const isCiJob = (): boolean => !/^(0|false|no)?$/i.test(process.env['CI'] ?? '');

/** Whether a person can answer prompts: the program runs in a terminal, and not in a CI job. */
export const canPromptUser = (): boolean =>
  !isCiJob() &&
  process.stdin.isTTY === true &&
  (process.stderr.isTTY === true || process.stdout.isTTY === true);

type ProgressHider = () => () => void;
let hideProgress: ProgressHider = () => () => undefined;

/**
 * Registers the function that hides the progress display during a prompt. It returns a function that shows it again.
 */
export function setProgressHiderForPrompts(hider: ProgressHider): void {
  hideProgress = hider;
}

/** Keeps the progress display away while `work` uses the terminal. */
export function withProgressHidden<T>(work: () => Promise<T>): Promise<T> {
  const showProgress = hideProgress();
  return work().finally(showProgress);
}

/**
 * Asks for one line.
 * @param option the command-line option to suggest if nobody answers
 * @returns null if the input ended (Ctrl-D), or if nobody answered within the time limit
 */
export async function askLine(question: string, option = '--yes'): Promise<string | null> {
  const output = process.stderr.isTTY ? process.stderr : process.stdout;
  // Use `terminal: false`, so that the terminal edits the line and not readline. Ctrl-C then ends the program, and a
  // Ctrl-D that was typed before the question is still noticed.
  const line = await readAnswer(question, {
    suggestedOption: option,
    output,
    echoStream: output,
    readlineHandlesKeys: false,
  });
  return line?.trim() ?? null;
}

/** Asks for a secret, without showing what is typed. @returns null if nobody answers */
export function promptForSecret(question: string, option: string): Promise<string | null> {
  const echoStream = new Writable({ write: (_text, _encoding, done) => done() });
  return readAnswer(question, {
    suggestedOption: option,
    output: process.stderr,
    echoStream,
    readlineHandlesKeys: true,
  });
}

/**
 * Asks a yes/no question, and repeats it until the answer is valid. Returns false if nobody answers.
 * @param enter the answer that Enter alone gives; use `yes` only for harmless actions
 */
export async function askYesNo(question: string, enter: 'yes' | 'no' = 'no'): Promise<boolean> {
  for (;;) {
    const answer = await askLine(`${question} ${enter === 'yes' ? '[Y/n]' : '[y/N]'} `);
    if (answer === null || /^no?$/i.test(answer)) return false;
    if (/^y(es)?$/i.test(answer)) return true;
    if (answer === '') return enter === 'yes';
  }
}

/** Asks for confirmation before files are written. Returns true without asking with `--yes`, or without a terminal. */
export async function confirmFileWrites(
  { yes }: { readonly yes?: boolean },
  question: string,
  enter?: 'yes' | 'no',
): Promise<boolean> {
  if (yes === true || !canPromptUser() || (await askYesNo(question, enter))) return true;

  process.stderr.write('Nothing was written.\n');
  return false;
}

interface PromptSettings {
  readonly suggestedOption: string;
  readonly output: NodeJS.WritableStream;
  /** Where typed text appears. */
  readonly echoStream: NodeJS.WritableStream;
  /** True if readline handles the keystrokes itself; false if the terminal edits the line. */
  readonly readlineHandlesKeys: boolean;
}

/** Set once a question has gone unanswered. Later questions then give up at once. */
let isUnattended = false;

async function readAnswer(
  question: string,
  { suggestedOption, output, echoStream, readlineHandlesKeys }: PromptSettings,
): Promise<string | null> {
  if (isUnattended || process.stdin.readableEnded) return null;

  const showProgress = hideProgress();
  const reader = createInterface({
    input: process.stdin,
    output: echoStream,
    terminal: readlineHandlesKeys,
  });
  const answered = new Promise<string | null>(resolve => {
    reader.once('line', resolve).once('close', () => resolve(null));
  });
  // Print the question only after echo is off, because a password manager types as soon as it sees the question.
  output.write(question);

  let whyUnanswered = 'The input ended before an answer.';
  const giveUp = (reason: string) => {
    isUnattended = true;
    whyUnanswered = reason;
    reader.close();
  };
  const timer = setTimeout(
    () => giveUp(`Nobody answered within ${LIMIT_MINUTES} minutes.`),
    LIMIT_MINUTES * 60_000,
  );
  // Treat NUL as the end of input: a Ctrl-D that was typed before echo was switched off arrives as NUL.
  const watchForNul = (typed: Buffer | string) =>
    void (typed.includes('\0') && giveUp(whyUnanswered));
  process.stdin.on('data', watchForNul);

  // On Ctrl-C, readline would only close the question, so raise the signal again.
  reader.once('SIGINT', () => {
    whyUnanswered = '';
    reader.close();
    process.kill(process.pid, 'SIGINT');
  });

  const line = await answered;
  clearTimeout(timer);
  process.stdin.off('data', watchForNul);
  reader.close();

  if (line === null || readlineHandlesKeys) output.write('\n');
  if (line === null && whyUnanswered !== '')
    output.write(`${whyUnanswered} Give ${suggestedOption} where nobody can answer.\n`);
  showProgress();
  return line;
}
