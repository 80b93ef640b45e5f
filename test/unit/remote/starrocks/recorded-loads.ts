import { readFileSync } from 'node:fs';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';

/** Returns the rows with which real StarRocks has answered the first statement in a transcript that begins so. */
export function recordedLoadRows(file: string, statement = ''): SqlRow[] {
  const blocks = readFileSync(`test/stand-in/transcripts/4.1/routine-load/${file}.txt`, 'utf8')
    .split(/^> /m)
    .slice(1);
  const block = blocks.find(one => one.startsWith(statement));
  if (block === undefined) throw new Error(`${file} has no ${statement}`);
  return block
    .split(/^\*+ \d+\. row \*+\n/m)
    .slice(1)
    .map(row =>
      Object.fromEntries(
        row
          .split(/\n(?= *[\w ]+: )/)
          .map(line => /^ *([\w ]+): ?(.*)/s.exec(line.trimEnd())?.slice(1) ?? []),
      ),
    );
}

/** The same for SHOW ROUTINE LOAD, under the names that its columns have in information_schema. */
export const recordedJobs = (file: string, statement = ''): SqlRow[] =>
  recordedLoadRows(file, statement).map(row =>
    Object.fromEntries(
      Object.entries(row).map(([name, value]) => [
        name
          .replace('ReasonOf', 'ReasonsOf')
          .replace(/(?<=[a-z])(?=[A-Z])/g, '_')
          .toUpperCase(),
        value,
      ]),
    ),
  );
