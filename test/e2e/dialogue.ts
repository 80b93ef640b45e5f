import { spawn } from 'node:child_process';
import { shellQuote } from '#compiler/base/shell-words.ts';

interface Said {
  readonly code: number | null;
  /** Everything that the terminal showed, with the typed answers. */
  readonly text: string;
  /** The beginnings of the questions, in their order. */
  readonly questions: readonly string[];
}

/** A question ends the text, and the cursor stands behind it. */
const QUESTION = /([^\n]+(?:\? \[[yn]\/[yn]\]|:)) $/i;

/** A terminal cuts long output anywhere, also after a colon. Unlike a question, such output goes on by itself. */
const SILENCE_AFTER_QUESTION_MS = 3000;

/**
 * Runs a command in a terminal, with a person who answers.
 * @param answers by a part of the question; every other question fails the test
 */
export function dialogue(
  words: readonly string[],
  answers: Readonly<Record<string, string>>,
  { cwd, env }: { readonly cwd: string; readonly env: Readonly<Record<string, string>> },
): Promise<Said> {
  const command = words.map(shellQuote).join(' ');
  const child = spawn('script', ['--quiet', '--return', '--command', command, '/dev/null'], {
    cwd,
    stdio: ['pipe', 'pipe', 'inherit'],
    // A job of a CI system is not asked.
    env: { ...process.env, CI: '', TERM_PROGRAM: '', ...env },
  });
  let text = '';
  let answered = 0;
  const questions: string[] = [];
  let silence: NodeJS.Timeout | undefined;
  const reply = (question: string, keys: string): void => {
    answered = text.length;
    questions.push(question);
    child.stdin.write(keys);
  };

  child.stdout.on('data', chunk => {
    text += chunk;
    clearTimeout(silence);
    const [, question = ''] = QUESTION.exec(text.slice(answered)) ?? [];
    if (question === '') return;

    const known = Object.keys(answers).find(part => question.includes(part));
    // Ctrl-C ends what nobody knows an answer to.
    if (known === undefined)
      silence = setTimeout(() => reply(question, '\u0003'), SILENCE_AFTER_QUESTION_MS);
    else reply(known, `${answers[known]}\n`);
  });
  return new Promise(done =>
    child.once('close', code => {
      clearTimeout(silence);
      done({ code, text, questions });
    }),
  );
}
