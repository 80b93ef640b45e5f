import { spawn } from 'node:child_process';
import { shellQuote } from '#compiler/diagnostics/shell-words.ts';

interface Said {
  readonly code: number | null;
  /** Everything that the terminal showed, with the typed answers. */
  readonly text: string;
  /** The beginnings of the questions, in their order. */
  readonly questions: readonly string[];
}

/** A question ends the text, and the cursor stands behind it. */
const QUESTION = /([^\n]+(?:\? \[[yn]\/[yn]\]|:)) $/i;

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
  child.stdout.on('data', chunk => {
    text += chunk;
    const [, question = ''] = QUESTION.exec(text.slice(answered)) ?? [];
    if (question === '') return;
    answered = text.length;
    const known = Object.keys(answers).find(part => question.includes(part));
    questions.push(known ?? question);
    // Ctrl-C ends what nobody knows an answer to.
    child.stdin.write(known === undefined ? '\u0003' : `${answers[known]}\n`);
  });
  return new Promise(done => child.once('close', code => done({ code, text, questions })));
}
