import type { Problem } from '../../base/error.ts';
import { startOfAge } from '../../base/input-kinds.ts';
import { readClusterHistory } from '../../features/history/cluster-history.ts';
import {
  type HistoryLayout,
  historySince,
  renderHistory,
} from '../../features/history/history-screen.ts';
import { problemText } from '../../report/note-renderers.ts';
import { prepareRunWithOptionalPassword } from '../../run/inputs/optional-password.ts';
import { prepareRunWithoutSql } from '../../run/prepare-run.ts';
import { readRunHistory } from '../../run/records/audit-records.ts';
import type { CommandDefinition } from '../command.ts';
import { failureReport } from '../json-failure.ts';
import { SHARED_OPTIONS, timeoutsOption, withClusterOptions } from '../options.ts';
import { printNotice } from '../output.ts';
import { runInputFromCliOptions, type TerminalOptions } from '../run-in-terminal.ts';

export const HISTORY_COMMAND: CommandDefinition = {
  name: 'history',
  summary: 'show who has changed what, and also crashes, reboots and manual edits',
  group: 'look',
  onlyReads: () => true,
  npmScriptDocs: [
    {
      description:
        'shows [who has changed what](history.md), and also crashes, reboots and manual edits',
    },
  ],
  clusterSelection: 'each',
  declareOptions: command =>
    withClusterOptions(command)
      .option(...SHARED_OPTIONS.hosts)
      .option('--since <age>', 'everything of this time, such as 12h or 2d, or since a date')
      .option(...timeoutsOption('query=120'))
      .option('--details', 'every run with its steps')
      .option('--json', 'the records of the runs as JSON'),
  run: history,
};

interface HistoryOptions extends TerminalOptions {
  readonly since?: string;
}

/** Prints the runs that have changed the cluster, and other events, newest first. */
async function history(options: HistoryOptions): Promise<number> {
  const sinceMs = startOfAge(options.since, Date.now());
  const { text, problems } = await (options.json === true ? historyAsJson : historyAsText)(
    options,
    sinceMs,
  );

  for (const problem of problems) printNotice(problemText(problem));
  process.stdout.write(text);
  return problems.length > 0 ? 1 : 0;
}

interface HistoryOutput {
  readonly text: string;
  readonly problems: readonly Problem[];
}

async function historyAsJson(options: HistoryOptions, sinceMs: number): Promise<HistoryOutput> {
  const run = await prepareRunWithoutSql(
    await runInputFromCliOptions('status', options),
    process.env,
  );
  const { runs, errorsByAddress } = await readRunHistory(run);
  const problems = [...errorsByAddress.values()].map(({ problem }) => problem);
  const chosenRuns = historySince({ runs, events: [], gaps: [] }, sinceMs).runs;

  const document =
    problems.length === 0 ? chosenRuns : { ...failureReport(problems), runs: chosenRuns };
  return { text: `${JSON.stringify(document, null, 2)}\n`, problems };
}

async function historyAsText(options: HistoryOptions, sinceMs: number): Promise<HistoryOutput> {
  const run = await prepareRunWithOptionalPassword(await runInputFromCliOptions('status', options));
  const { problems, ...history } = await readClusterHistory(run);
  if (history.runs.length + history.events.length > 0)
    return {
      text: renderHistory(historySince(history, sinceMs), layoutOf(options), Date.now()),
      problems,
    };

  const text =
    problems.length === 0
      ? 'No run has changed anything yet.'
      : 'The machines that could be reached have no record of a run.';
  return { text: `${text}\n`, problems };
}

function layoutOf({ details, since }: HistoryOptions): HistoryLayout {
  if (details === true) return 'details';
  return process.stdout.isTTY && since === undefined ? 'screen' : 'list';
}
