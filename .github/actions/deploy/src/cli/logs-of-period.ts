import { join } from 'node:path';
import { formatBytes } from '#compiler/base/byte-size.ts';
import { plural } from '#compiler/base/message-text.ts';
import { startOfAge } from '../base/input-kinds.ts';
import { escapeControlCharacters, escapeOutputLine } from '../base/safe-text/visible.ts';
import {
  LOG_LIMIT_BYTES,
  type LogSearch,
  type LogSearchResult,
  searchLogs,
} from '../features/logs/search-logs.ts';
import { SupportFolder } from '../features/logs/support-folder.ts';
import { gapLines, USER_DATA_WARNING } from '../features/logs/support-index.ts';
import { problemText } from '../report/note-renderers.ts';
import { prepareRun } from '../run/prepare-run.ts';
import { askStarRocksPassword } from './ask-password.ts';
import { printLine, printNotice, writeWithBackpressure } from './output.ts';
import { runInputFromCliOptions, type TerminalOptions } from './run-in-terminal.ts';

export interface PeriodOptions extends TerminalOptions {
  readonly since?: string;
  readonly grep?: string;
  readonly out?: string;
}

/** The index has all gaps. */
const SHOWN_GAPS = 5;
const PROGRESS_MS = 5000;

/**
 * Prints the lines that `--since` and `--grep` choose, or with `--out` collects them into a folder for support.
 * @returns the exit code: 1 if a machine did not answer to the end
 */
export async function readLogsOfPeriod(options: PeriodOptions): Promise<number> {
  const { out, since, grep: text = '' } = options;
  // The password is needed to mask it.
  const input = {
    ...(await runInputFromCliOptions('logs', options)),
    starrocksPassword: await askStarRocksPassword('logs', options),
  };
  const run = await prepareRun(input, process.env, () => undefined, new AbortController().signal);
  const { cluster } = run.desired.cluster;
  for (const warning of run.warnings ?? []) printNotice(`warning: ${warning}`);

  const search = { sinceMs: startOfAge(since, Date.now()), text, limitBytes: LOG_LIMIT_BYTES };
  const period =
    since === undefined
      ? 'as far back as the machines keep them'
      : `since ${minuteText(search.sinceMs)}`;
  const scope = `the logs of ${cluster} ${period}, up to ${formatBytes(search.limitBytes)} in all`;
  printNotice(`Reading ${scope} …`);

  if (out === undefined) {
    const result = await searchLogs(run, {
      ...search,
      target: 'screen',
      write: logPrinter(),
      onProgress: () => undefined,
    });
    return printConclusion(cluster, result, gapLines(result.files));
  }

  const folder = new SupportFolder(out);
  await folder.begin();
  const write: LogSearch['write'] = (name, lines) => folder.write(name, lines);
  const result = await searchLogs(run, {
    ...search,
    target: 'folder',
    write,
    onProgress: progressPrinter(),
  });

  printNotice('Adding status and history …');
  const files = [...(await folder.addClusterState(input, run, search.sinceMs)), ...result.files];
  const filterSentence = text === '' ? '' : ` Only lines with ${JSON.stringify(text)} were taken.`;
  await folder.finish(
    `These are ${scope}, collected at ${minuteText(Date.now())}.${filterSentence}`,
    files,
  );

  const printsPaths = options.json !== true && !process.stdout.isTTY;
  if (printsPaths) {
    for (const { name, bytes } of files) if (bytes > 0) printLine(join(out, name));
  }

  const gaps = gapLines(files);
  const moreGapsLine = gaps.length > SHOWN_GAPS ? [`… and ${gaps.length - SHOWN_GAPS} more`] : [];
  const exitCode = printConclusion(cluster, result, [
    ...gaps.slice(0, SHOWN_GAPS),
    ...moreGapsLine,
  ]);

  const size = formatBytes(files.reduce((sum, { bytes }) => sum + bytes, 0));
  printNotice(
    `${escapeControlCharacters(folder.indexPath)} lists the files (${size}).\n${USER_DATA_WARNING}`,
  );
  return exitCode;
}

const minuteText = (ms: number): string =>
  `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

function printConclusion(
  cluster: string,
  { files, problems }: LogSearchResult,
  gaps: readonly string[],
): number {
  for (const problem of problems) printNotice(problemText(problem));
  if (gaps.length > 0) printNotice(['Cut or not read:', ...gaps].join('\n  '));

  const logCount = files.filter(({ kind }) => kind === 'log').length;
  printNotice(`${plural(logCount, 'log')} of ${cluster} read.`);
  return problems.length > 0 ? 1 : 0;
}

/** Stops the transfer when standard output is closed, as by `| head`. */
function logPrinter(): LogSearch['write'] {
  let isClosed = false;
  process.stdout.once('close', () => {
    isClosed = true;
  });

  return async (name, blocks) => {
    if (isClosed) return;
    printLine(`==> ${name} <==`);
    for await (const lines of blocks) {
      if (isClosed) return;
      await writeWithBackpressure(
        process.stdout,
        lines.split('\n').map(escapeOutputLine).join('\n'),
      );
    }
  };
}

function progressPrinter(): LogSearch['onProgress'] {
  let lastPrintMs = Number.NEGATIVE_INFINITY;
  return (doneBytes, allBytes) => {
    if (performance.now() - lastPrintMs < PROGRESS_MS) return;
    lastPrintMs = performance.now();
    printNotice(`Copying ${formatBytes(allBytes)}: ${Math.floor((100 * doneBytes) / allBytes)}%`);
  };
}
