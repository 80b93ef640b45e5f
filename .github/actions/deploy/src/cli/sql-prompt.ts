import { createInterface, type Interface } from 'node:readline';
import { DeployError } from '../error.ts';
import type { LeaderSession } from '../starrocks/leader-session.ts';
import { splitStatements } from '../starrocks/split-statements.ts';
import { runAndPrintStatement, sqlErrorText } from './sql-output.ts';

const HELP = `End statements with ; or, to see each column on a line of its own, with \\G.
Ctrl-C cancels a statement, Ctrl-D leaves, and arrow up brings statements back.
`;

/** How many statements the arrow keys can recall. */
const HISTORY = 1000;

/** Lets a person type statements until Ctrl-D. @returns the exit code */
export function runSqlPrompt(session: LeaderSession, name: string): Promise<number> {
  process.stdout.write(`Connected to ${session.address} as ${session.user}.\n${HELP}`);
  const terminal = { input: process.stdin, output: process.stdout, terminal: true, historySize: HISTORY };
  const reader = createInterface(terminal);
  const memory = new StatementHistory(reader);
  /** Input since the last statement. */
  let typed = '';
  let running: AbortController | null = null;
  let isOver = false;
  let work = Promise.resolve();

  const ready = () => {
    if (isOver) return;
    reader.setPrompt(typed === '' ? `${name}> ` : `${' '.repeat(Math.max(0, name.length - 1))}-> `);
    reader.prompt();
  };
  const take = async (line: string): Promise<void> => {
    if (typed === '' && /^\s*(exit|quit|\\q)\s*;?\s*$/i.test(line)) return reader.close();
    if (typed === '' && /^\s*(help|\\h|\?)\s*;?\s*$/i.test(line)) process.stdout.write(HELP);
    else {
      const { statements, rest } = splitStatements(`${typed}${line}\n`);
      typed = rest;
      if (rest === '') memory.join();
      for (const statement of statements) {
        const cancelled = new AbortController();
        let cancelling: Promise<void> | undefined;
        running = cancelled;
        const done = runAndPrintStatement(session, statement, 'table', cancelled.signal).catch(error => {
          // If StarRocks does not cancel the statement, the session is closed, which throws.
          const isCut = cancelled.signal.aborted && error instanceof DeployError;
          process.stdout.write(isCut ? 'Cancelled.\n' : sqlErrorText(error));
        });
        cancelled.signal.addEventListener('abort', () => {
          cancelling = session.cancel(done);
        });
        await done;
        // Wait for the cancellation, or it could hit the next statement.
        await cancelling;
        running = null;
        if (cancelled.signal.aborted) break;
      }
    }
    ready();
  };
  reader.on('line', line => {
    work = work.then(() => take(line));
  });
  reader.on('SIGINT', () => {
    process.stdout.write('^C\n');
    if (running !== null) return running.abort();
    typed = '';
    memory.join();
    // Reset the input but leave its text on the screen, as a shell does. readline has no call for that.
    Object.assign(reader, { line: '', cursor: 0 });
    ready();
  });
  ready();
  return new Promise((resolve, reject) => {
    reader.once('close', () => {
      isOver = true;
      process.stdout.write('\n');
      running?.abort();
      work.then(() => resolve(0), reject);
    });
  });
}

/** Makes the arrow keys recall whole statements instead of single lines. */
class StatementHistory {
  #lines: string[] = [];
  #statements: string[] = [];
  #list: string[] = [];

  constructor(reader: Interface) {
    // The list belongs to the reader, which lets its listeners change it.
    reader.on('history', list => {
      this.#list = list;
      this.#lines.unshift(list[0] ?? '');
      this.#show();
    });
  }

  /** Joins the lines that were typed since the last call into one entry. */
  join(): void {
    // In one line, a comment would reach to the end of the statement, and a body would lose its lines.
    const isOne = !this.#lines.some(line => /--|#|\$\$/.test(line));
    const fresh = isOne ? [this.#lines.toReversed().join(' ')] : this.#lines;
    this.#statements = [...fresh.filter(text => text !== '' && text !== this.#statements[0]), ...this.#statements];
    this.#lines = [];
    this.#show();
  }

  #show(): void {
    this.#list.splice(0, this.#list.length, ...[...this.#lines, ...this.#statements].slice(0, HISTORY));
  }
}
