import { plural } from '#compiler/diagnostics/counted.ts';
import { DeployError } from '../error.ts';
import { problemText } from '../report/problem-text.ts';
import { resultTable, verticalTable } from '../report/result-table.ts';
import { jsonRowFormatter, tabSeparatedLine } from '../report/result-text.ts';
import { visibleLine } from '../safe-text/visible.ts';
import { type SqlValue, StatementError } from '../starrocks/answer.ts';
import type { LeaderSession } from '../starrocks/leader-session.ts';
import type { TypedStatement } from '../starrocks/split-statements.ts';
import { writeWithBackpressure } from './named-lines.ts';

/** `table` for a person, the others for programs. */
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
export async function runAndPrintStatement(
  session: LeaderSession,
  statement: TypedStatement,
  form: SqlOutputFormat,
  signal?: AbortSignal,
): Promise<void> {
  const begun = performance.now();
  const { columns, affected, rows } = await session.run(statement.sql);
  const took = () => `(${((performance.now() - begun) / 1000).toFixed(2)} s)\n`;
  if (columns === null) return form === 'table' ? print(`OK, ${plural(affected, 'row')} changed ${took()}`) : undefined;
  const all = rows[Symbol.asyncIterator]();
  const some = () => nextRows(all, signal);
  if (form === 'tabs') {
    await print(tabSeparatedLine(columns));
    for (let part = await some(); part.length > 0; part = await some())
      await print(part.map(tabSeparatedLine).join(''));
  } else if (form === 'json') {
    const object = jsonRowFormatter(columns);
    let before = '[';
    for (let part = await some(); part.length > 0; part = await some()) {
      await print(`${before}\n${part.map(object).join(',\n')}`);
      before = ',';
    }
    await print(before === '[' ? '[]\n' : '\n]\n');
  } else {
    let part = await some();
    const isAll = part.length < BATCH_ROWS;
    const room = process.stdout.columns || 80;
    const table = statement.vertical ? verticalTable(columns) : resultTable(columns, part, { isAll, room });
    let count = 0;
    await print(part.length === 0 ? '' : table.head);
    for (; part.length > 0; part = part.length < BATCH_ROWS ? [] : await some()) {
      await print(table.rows(part));
      count += part.length;
    }
    await print(`${count === 0 ? '' : table.foot}${plural(count, 'row')} ${took()}`);
  }
}

async function nextRows(rows: Rows, signal: AbortSignal | undefined): Promise<Row[]> {
  const part: Row[] = [];
  while (part.length < BATCH_ROWS) {
    const next = signal?.aborted === true ? await rows.return?.() : await rows.next();
    if (next === undefined || next.done === true) break;
    part.push(next.value);
  }
  return part;
}

const print = async (text: string): Promise<void> => writeWithBackpressure(process.stdout, text);

/** Returns the text of an error of StarRocks or of a DeployError. @throws any other error, because that is a bug */
export function sqlErrorText(error: unknown): string {
  if (error instanceof StatementError) return `${error.message.trimEnd().split('\n').map(visibleLine).join('\n')}\n`;
  if (error instanceof DeployError) return `${problemText(error.problem)}\n`;
  throw error;
}
