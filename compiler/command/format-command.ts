/** Writes the clean form of each value into the cluster file. */

import { statSync } from 'node:fs';
import { Command } from 'commander';
import { formEdits } from '../forms/format.ts';
import { bothForms } from '../forms/told.ts';
import { readCluster } from '../read.ts';
import { decodeText } from '../source/decode.ts';
import { type Edit, edited } from '../source/edit.ts';
import { lineAt } from '../source/span.ts';
import { finish, readClusterFile, say } from './finish.ts';
import { writeWhole } from './write-whole.ts';

interface FormatOptions {
  readonly cluster: string;
  readonly check?: boolean;
}

/** @returns the exit code: 0, or 2 if `--check` finds something to write */
function runFormat({ cluster, check }: FormatOptions): number {
  const bytes = readClusterFile(cluster);
  const before = decodeText(bytes);
  const { taken } = readCluster({ file: cluster, text: bytes, previous: undefined });
  const edits = formEdits(before, taken);
  const after = edited(before, edits);
  if (Buffer.from(after).equals(bytes)) {
    say(`${cluster} has its clean form`);
    return 0;
  }
  for (const line of shown(before, edits)) say(line);
  if (check === true) return 2;
  writeWhole(cluster, after, statSync(cluster).mode);
  say(`${cluster} written`);
  return 0;
}

const mostLines = 16;

function shown(text: string, edits: readonly Edit[]): string[] {
  const lines = edits.map(
    ({ from, to, text: clean }) =>
      `line ${lineAt(text, from)}: ${bothForms(text.slice(from, to), clean, 64).join(' → ')}`,
  );
  if (lines.length === 0) return ['saved as UTF-8'];
  return lines.length > mostLines
    ? [...lines.slice(0, mostLines - 1), `… and ${lines.length - mostLines + 1} more`]
    : lines;
}

export const formatCommand = (): Command =>
  new Command('format')
    .description('write values of cluster.yaml in their clean form; comments and layout stay')
    .option('--cluster <file>', 'the cluster file', 'cluster.yaml')
    .option('--check', 'write nothing; show what would change, exit 2 when something would')
    .action((options: FormatOptions) => finish(() => runFormat(options)));
