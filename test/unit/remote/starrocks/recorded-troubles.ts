import { readFileSync } from 'node:fs';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import {
  classifySqlError,
  SqlFailure,
  STARROCKS_ANSWERS,
} from '#deploy/remote/starrocks/session/sql-failure.ts';

const STATES = readFileSync('test/stand-in/transcripts/4.1/troubles.txt', 'utf8')
  .replace(/^# .*\n/gm, '')
  .split(/^## /m);

/** Returns what real StarRocks answered to a question, in the state whose title begins with these words. */
export function recordedText(state: string, question: string): string {
  const blocks = STATES.find(part => part.startsWith(state))?.split(/^> /m);
  const block = blocks?.find(one => one.startsWith(`${question}\n`));
  if (block === undefined) throw new Error(`"${question}" is not recorded in the state "${state}"`);
  return block.slice(question.length + 1).replace(/\n+$/, '');
}

/** Throws a recorded error as the client does. */
export function recordedRows(state: string, statement: string): SqlRow[] {
  const [head = '', ...lines] = recordedText(state, statement).split('\n');
  const error = /^ERROR [^:]*: (.*)/.exec(head)?.[1];
  if (error !== undefined)
    throw new SqlFailure(classifySqlError(error), `${STARROCKS_ANSWERS}${error}`);
  return lines.map(line =>
    Object.fromEntries(head.split('\t').map((name, at) => [name, line.split('\t')[at] ?? ''])),
  );
}

export const recordedConnection = (state: string): SqlConnection => ({
  query: async statement => recordedRows(state, statement),
  close: () => undefined,
});
