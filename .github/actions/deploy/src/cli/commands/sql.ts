import { createInterface, type Interface } from 'node:readline';
import { buffer } from 'node:stream/consumers';
import type { Command } from 'commander';
import { encodingOf } from '#compiler/base/decode-text.ts';
import { plural } from '#compiler/base/message-text.ts';
import { DEFAULT_PASSWORD_VARIABLE } from '#compiler/base/password-variables.ts';
import { describeCharacter } from '#compiler/source/file-characters.ts';
import { lineNumberAt } from '#compiler/source/node.ts';
import { DeployError } from '../../base/error.ts';
import { escapeOutputLine } from '../../base/safe-text/visible.ts';
import { ROOT_USER } from '../../planner/world/nodes/placement.ts';
import { readDesiredState } from '../../remote/repository/desired-state.ts';
import { variableInUse } from '../../remote/repository/secrets.ts';
import type { ConnectionPool } from '../../remote/ssh/connection-pool.ts';
import { dialTcp } from '../../remote/ssh/tcp.ts';
import { type SqlValue, StatementError } from '../../remote/starrocks/session/client.ts';
import {
  type FeAddressesAndConnector,
  LeaderSession,
} from '../../remote/starrocks/session/leader-session.ts';
import {
  findBareCharacter,
  findUnclosedQuoteOrComment,
  splitStatements,
  sqlTokens,
  type UserSqlStatement,
} from '../../remote/starrocks/session/split-statements.ts';
import { problemText } from '../../report/note-renderers.ts';
import {
  jsonRowFormatter,
  resultTable,
  tabSeparatedLine,
  verticalTable,
} from '../../report/sql-result.ts';
import {
  type ClusterAccessOptions,
  openSshPoolWithUserKeys,
  parseFeAddress,
  sshTunnelsToFrontends,
  withPasswordPrompt,
} from '../cluster-access.ts';
import type { CommandDefinition } from '../command.ts';
import { printJsonFailure } from '../json-failure.ts';
import { ADDRESS_OPTION_HELP, SHARED_OPTIONS, USER_OPTION_HELP } from '../options.ts';
import { printNotice, writeWithBackpressure } from '../output.ts';

export const SQL_COMMAND: CommandDefinition = {
  name: 'sql',
  summary:
    'open a SQL prompt on the leader, or run statements from the command line or standard input',
  group: 'look',
  npmScriptDocs: [{ description: 'opens a [SQL prompt](#run-sql) on the leader' }],
  declareOptions: command =>
    takingCommentsForStatements(command)
      .argument('[statement...]', 'statements, separated by semicolons')
      .option(
        '--json',
        'rows as JSON: an array for each statement; otherwise tabs separate the values',
      )
      .option(...SHARED_OPTIONS.generated)
      .option(...SHARED_OPTIONS.knownHosts)
      .option(...SHARED_OPTIONS.identity)
      .option('--address <address>', `${ADDRESS_OPTION_HELP}; without SSH`)
      .option('--user <name>', USER_OPTION_HELP),
  run: sql,
};

/** Keeps a statement that begins with a comment from being read as an option, by a space before it. */
function takingCommentsForStatements(command: Command): Command {
  const parseOptions = command.parseOptions.bind(command);
  command.parseOptions = words =>
    parseOptions(words.map(word => (/^--(\s|.*[\r\n])/.test(word) ? ` ${word}` : word)));
  return command;
}

interface SqlOptions extends ClusterAccessOptions {
  readonly json?: boolean;
}

/** How long to wait for an election, in milliseconds. */
const ELECTION_TIMEOUT_MS = 30_000;

/** The connection and login timeout with `--address`, where no cluster.yaml provides one. */
const ADDRESS_TIMEOUT_MS = 10_000;

/**
 * Runs SQL statements on the leader FE. They come from the command line or else from standard input. If that is a
 * terminal, opens an interactive prompt.
 * @returns the exit code: 1 if a statement failed, in which case the remaining ones are skipped
 * @throws DeployError E_SQL_SCRIPT for a malformed script, before anything is sent
 */
async function sql(words: readonly string[], options: SqlOptions): Promise<number> {
  const isPrompt = words.length === 0 && process.stdin.isTTY === true;
  const script = isPrompt
    ? []
    : parseSqlScript(words.length > 0 ? words.join(' ') : await buffer(process.stdin));

  const target = await findSqlTarget(options);
  try {
    const session = await withPasswordPrompt(
      { user: options.user ?? target.user, host: target.displayName },
      async account => {
        const opened = new LeaderSession({
          ...account,
          frontends: target.frontends,
          timeoutMs: target.timeoutMs,
          electionWaitMs: ELECTION_TIMEOUT_MS,
          acceptsNonLeader: isPrompt,
          printNotice,
        });
        await opened.connect();
        return opened;
      },
      target.passwordEnvName,
    );

    try {
      if (isPrompt) return await runSqlPrompt(session, target.displayName);
      return await runScript(session, script, options);
    } finally {
      session.close();
    }
  } finally {
    target.connections?.close();
  }
}

async function runScript(
  session: LeaderSession,
  statements: readonly UserSqlStatement[],
  { json }: SqlOptions,
): Promise<number> {
  const plainFormat = process.stdout.isTTY ? 'table' : 'tabs';
  const format = json === true ? 'json' : plainFormat;
  // Stop when the reader closes the pipe (`| head`).
  const pipeClosed = new AbortController();
  process.stdout.once('close', () => pipeClosed.abort());

  for (const [index, statement] of statements.entries()) {
    if (pipeClosed.signal.aborted) break;
    try {
      await runAndPrintStatement(session, statement, format, pipeClosed.signal);
    } catch (error) {
      const text = sqlErrorText(error);
      process.stderr.write(text);
      printJsonFailure(
        error instanceof DeployError
          ? error.problem
          : {
              code: 'E_SQL_REFUSED',
              message: text.trimEnd(),
              hint: `Correct the statement in line ${statement.line}.`,
            },
      );
      if (statements.length > 1 || statement.line > 1)
        printNotice(
          `Stopped at statement ${index + 1} of ${statements.length}, which begins in line ${statement.line} of the script.`,
        );
      return 1;
    }
  }
  return 0;
}

interface SqlTarget {
  readonly displayName: string;
  readonly frontends: FeAddressesAndConnector;
  readonly user: string;
  /** The environment variable that holds the password; undefined means STARROCKS_PASSWORD. */
  readonly passwordEnvName: string | undefined;
  readonly timeoutMs: number;
  readonly connections: ConnectionPool | null;
}

async function findSqlTarget(options: SqlOptions): Promise<SqlTarget> {
  if (options.address !== undefined) {
    const { host, query_port } = parseFeAddress(options.address);
    const routeTo: FeAddressesAndConnector['routeTo'] = async address => ({
      address,
      clock_skew_ms: 0,
      forward: (name, port) => dialTcp(name, port, ADDRESS_TIMEOUT_MS),
    });
    const frontends = { addresses: [host], query_port, routeTo };
    return {
      displayName: host,
      frontends,
      user: ROOT_USER,
      passwordEnvName: undefined,
      timeoutMs: ADDRESS_TIMEOUT_MS,
      connections: null,
    };
  }

  const { cluster } = await readDesiredState(options.generated);
  const { timeouts, user = ROOT_USER, password_env } = cluster;
  const connections = await openSshPoolWithUserKeys(options, cluster);
  return {
    displayName: cluster.cluster,
    frontends: sshTunnelsToFrontends(cluster, connections),
    user,
    passwordEnvName: variableInUse(password_env ?? DEFAULT_PASSWORD_VARIABLE, cluster, process.env),
    timeoutMs: timeouts.query * 1000,
    connections,
  };
}

/** A decoder writes this in place of invalid bytes. */
const REPLACEMENT_CHARACTER = '\ufffd';

/**
 * Splits a SQL script into statements, and validates all of it before any is sent. The last one needs no semicolon.
 * @param script the bytes of standard input, or the text from the command line
 * @returns the statements before the first `exit`
 * @throws DeployError E_SQL_SCRIPT if the text cannot be decoded, has a character that only looks like a semicolon or a
 *   space, or if a quote, a comment or a `$$` body is not closed
 */
export function parseSqlScript(script: Uint8Array | string): readonly UserSqlStatement[] {
  const text = `${typeof script === 'string' ? checkedWords(script) : decodeScript(script)}\n;`;
  const { statements, unfinishedText } = splitStatements(text);
  const exitIndex = statements.findIndex(isExit);
  if (exitIndex >= 0 || unfinishedText === '')
    return checkedCharacters(exitIndex < 0 ? statements : statements.slice(0, exitIndex), text);

  const { openingDelimiter, index } = findUnclosedQuoteOrComment(unfinishedText);
  const line = lineNumberAt(text, text.length - unfinishedText.length + index);
  throw scriptError(
    `The ${openingDelimiter} in line ${line} is never closed.`,
    'Close it, or look for one too many above it.',
  );
}

const EXIT = /^\s*(exit|quit|\\q)\s*;?\s*$/i;

/** Whether the first line after any comments ends the script. As at the prompt, it needs no semicolon. */
function isExit({ sql }: UserSqlStatement): boolean {
  const first = /exit|quit|\\q/i.test(sql)
    ? sqlTokens(sql).find(({ text }) => !/^(--|\/\*)/.test(text))
    : undefined;
  return first !== undefined && EXIT.test(sql.slice(first.index).replace(/(--|\n).*/s, ''));
}

/** StarRocks reads these as letters of a name, and its error does not show them. It knows the ideographic space. */
const FALSE_SEPARATORS = /[；\u200b\u2060\ufeff]|(?![ \u3000])\p{Zs}/u;

function checkedCharacters(
  statements: readonly UserSqlStatement[],
  text: string,
): readonly UserSqlStatement[] {
  const isSent = statements.some(({ sql }) => findBareCharacter(sql, FALSE_SEPARATORS) !== null);
  const separator = isSent ? findBareCharacter(text, FALSE_SEPARATORS) : null;
  if (separator === null) return statements;

  const { name, asciiReplacement } = describeCharacter(separator.character);
  const column = separator.index - text.lastIndexOf('\n', separator.index);
  const replacementText =
    asciiReplacement === ' ' ? 'an ordinary space' : `\`${asciiReplacement}\``;
  throw scriptError(
    `Line ${lineNumberAt(text, separator.index)} has ${name} in column ${column}.`,
    asciiReplacement === '' ? 'Delete it.' : `Type ${replacementText} in its place.`,
  );
}

/** Rejects a command line that is not UTF-8. Node has already decoded it, so look for the replacement character. */
function checkedWords(words: string): string {
  if (!words.includes(REPLACEMENT_CHARACTER)) return words;
  throw scriptError(
    'The statement on the command line is not UTF-8.',
    'Set the terminal to UTF-8, or give the statement as standard input.',
  );
}

function decodeScript(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const text = new TextDecoder(encoding).decode(bytes);
    throw scriptError(
      `Line ${lineNumberAt(text, text.indexOf(REPLACEMENT_CHARACTER))} of the script is not ${encoding.toUpperCase()}.`,
      'Convert the script to UTF-8, for example with `iconv -f GBK -t UTF-8`.',
    );
  }
}

const scriptError = (message: string, hint: string): DeployError =>
  new DeployError({ code: 'E_SQL_SCRIPT', message: `${message} Nothing was sent.`, hint });

/** How query results are printed: `table` is for people, `tabs` and `json` are for programs. */
export type SqlOutputFormat = 'table' | 'tabs' | 'json';

type Row = readonly SqlValue[];
type Rows = AsyncIterator<Row>;

/** Rows that are held in memory before they are printed. */
const BATCH_ROWS = 1000;

/**
 * Runs a statement and prints what it returns.
 * @param signal ends the printing
 * @throws StatementError, DeployError
 */
async function runAndPrintStatement(
  session: LeaderSession,
  statement: UserSqlStatement,
  format: SqlOutputFormat,
  signal?: AbortSignal,
): Promise<void> {
  const startedAtMs = performance.now();
  const { columns, affectedRows, rows } = await session.run(statement.sql);
  const durationText = () => `(${((performance.now() - startedAtMs) / 1000).toFixed(2)} s)\n`;
  if (columns === null) {
    if (format === 'table')
      await print(`OK, ${plural(affectedRows, 'row')} changed ${durationText()}`);
    return;
  }

  const iterator = rows[Symbol.asyncIterator]();
  const result = { columns, nextBatch: () => nextRows(iterator, signal) };
  if (format === 'tabs') return printTabSeparated(result);
  if (format === 'json') return printJsonArray(result);
  return printTable(result, statement, durationText);
}

interface ResultInBatches {
  readonly columns: readonly string[];
  /** Returns up to `BATCH_ROWS` rows; [] at the end. */
  readonly nextBatch: () => Promise<Row[]>;
}

async function printTabSeparated({ columns, nextBatch }: ResultInBatches): Promise<void> {
  await print(tabSeparatedLine(columns));
  for (let batch = await nextBatch(); batch.length > 0; batch = await nextBatch()) {
    await print(batch.map(tabSeparatedLine).join(''));
  }
}

async function printJsonArray({ columns, nextBatch }: ResultInBatches): Promise<void> {
  const formatRow = jsonRowFormatter(columns);

  let hasRows = false;
  for (let batch = await nextBatch(); batch.length > 0; batch = await nextBatch()) {
    await print(`${hasRows ? ',' : '['}\n${batch.map(formatRow).join(',\n')}`);
    hasRows = true;
  }
  await print(hasRows ? '\n]\n' : '[]\n');
}

async function printTable(
  { columns, nextBatch }: ResultInBatches,
  { hasVerticalOutput }: UserSqlStatement,
  durationText: () => string,
): Promise<void> {
  let batch = await nextBatch();
  const layout = {
    hasAllRows: batch.length < BATCH_ROWS,
    terminalWidth: process.stdout.columns || 80,
  };
  const table = hasVerticalOutput ? verticalTable(columns) : resultTable(columns, batch, layout);
  await print(batch.length === 0 ? '' : table.headerText);

  let rowCount = 0;
  while (batch.length > 0) {
    await print(table.formatRows(batch));
    rowCount += batch.length;
    batch = batch.length < BATCH_ROWS ? [] : await nextBatch();
  }
  await print(
    `${rowCount === 0 ? '' : table.footerText}${plural(rowCount, 'row')} ${durationText()}`,
  );
}

async function nextRows(rows: Rows, signal: AbortSignal | undefined): Promise<Row[]> {
  const batch: Row[] = [];
  while (batch.length < BATCH_ROWS) {
    const next = signal?.aborted === true ? await rows.return?.() : await rows.next();
    if (next === undefined || next.done === true) break;
    batch.push(next.value);
  }
  return batch;
}

const print = async (text: string): Promise<void> => writeWithBackpressure(process.stdout, text);

/** Returns the text of an error of StarRocks or of a DeployError. @throws any other error, because that is a bug */
function sqlErrorText(error: unknown): string {
  if (error instanceof StatementError)
    return `${error.message.trimEnd().split('\n').map(escapeOutputLine).join('\n')}\n`;
  if (error instanceof DeployError) return `${problemText(error.problem)}\n`;
  throw error;
}

const HELP = `End statements with ; or, to see each column on a line of its own, with \\G.
Ctrl-C cancels a statement, Ctrl-D leaves, and arrow up brings statements back.
`;

/** How many statements the arrow keys can recall. */
const HISTORY_SIZE = 1000;

const ASKS_FOR_HELP = /^\s*(help|\\h|\?)\s*;?\s*$/i;

/** Runs a statement that was typed at the prompt, and prints its result or its error. `signal` cancels it. */
async function runTypedStatement(
  session: LeaderSession,
  statement: UserSqlStatement,
  signal: AbortSignal,
): Promise<void> {
  const done = runAndPrintStatement(session, statement, 'table', signal).catch(error => {
    // After Ctrl-C, a DeployError only means that the session was closed because StarRocks ignored the cancel.
    const isCancelled = signal.aborted && error instanceof DeployError;
    process.stdout.write(isCancelled ? 'Cancelled.\n' : sqlErrorText(error));
  });
  let cancelling: Promise<void> | undefined;
  signal.addEventListener('abort', () => {
    cancelling = session.cancel(done);
  });

  await done;
  // Wait for the cancellation, or it could hit the next statement.
  await cancelling;
}

/** Lets a person type statements until Ctrl-D. @returns the exit code */
function runSqlPrompt(session: LeaderSession, name: string): Promise<number> {
  process.stdout.write(`Connected to ${session.address} as ${session.user}.\n${HELP}`);
  const terminal = {
    input: process.stdin,
    output: process.stdout,
    terminal: true,
    historySize: HISTORY_SIZE,
  };
  const reader = createInterface(terminal);
  const history = new StatementHistory(reader);
  /** Input since the last statement. */
  let typed = '';
  let running: AbortController | null = null;
  let isOver = false;
  let work = Promise.resolve();

  const showPrompt = () => {
    if (isOver) return;
    reader.setPrompt(typed === '' ? `${name}> ` : `${' '.repeat(Math.max(0, name.length - 1))}-> `);
    reader.prompt();
  };
  const takeLine = async (line: string): Promise<void> => {
    if (typed === '' && EXIT.test(line)) return reader.close();
    if (typed === '' && ASKS_FOR_HELP.test(line)) {
      process.stdout.write(HELP);
      return showPrompt();
    }

    const { statements, unfinishedText } = splitStatements(`${typed}${line}\n`);
    typed = unfinishedText;
    if (unfinishedText === '') history.join();

    for (const statement of statements) {
      running = new AbortController();
      const { signal } = running;
      await runTypedStatement(session, statement, signal);
      running = null;
      if (signal.aborted) break;
    }
    showPrompt();
  };

  reader.on('line', line => {
    work = work.then(() => takeLine(line));
  });
  reader.on('SIGINT', () => {
    process.stdout.write('^C\n');
    if (running !== null) return running.abort();
    typed = '';
    history.join();
    // Reset the input but leave its text on the screen, as a shell does. readline has no call for that.
    Object.assign(reader, { line: '', cursor: 0 });
    showPrompt();
  });

  showPrompt();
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
  #pendingLines: string[] = [];
  #statements: string[] = [];
  #readlineHistory: string[] = [];

  constructor(reader: Interface) {
    // Keep a reference to readline's history array, which listeners of this event may edit in place.
    reader.on('history', list => {
      this.#readlineHistory = list;
      this.#pendingLines.unshift(list[0] ?? '');
      this.#updateReadline();
    });
  }

  /** Joins the lines that were typed since the last call into one entry. */
  join(): void {
    // Keep the lines apart if they hold a comment or a `$$` body. Joined into one line, the comment would swallow the
    // rest of the statement, and the body would lose its line breaks.
    const canJoin = !this.#pendingLines.some(line => /--|#|\$\$/.test(line));
    const entries = canJoin ? [this.#pendingLines.toReversed().join(' ')] : this.#pendingLines;
    this.#statements = [
      ...entries.filter(text => text !== '' && text !== this.#statements[0]),
      ...this.#statements,
    ];
    this.#pendingLines = [];
    this.#updateReadline();
  }

  #updateReadline(): void {
    const entries = [...this.#pendingLines, ...this.#statements].slice(0, HISTORY_SIZE);
    this.#readlineHistory.splice(0, this.#readlineHistory.length, ...entries);
  }
}
