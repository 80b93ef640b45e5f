/** Runs the program's commands at a site, and returns what they print. */
import { LOOK_COMMAND } from '#deploy/cli/commands/look.ts';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import { readClusterHistory } from '#deploy/features/history/cluster-history.ts';
import { historySummary, renderHistory } from '#deploy/features/history/history-screen.ts';
import { LiveStatements } from '#deploy/remote/starrocks/live/statements.ts';
import { driftIssue } from '#deploy/report/drift-issue.ts';
import { jobSummary } from '#deploy/report/job-summary.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { executeRun } from '#deploy/run/run.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { runOptions } from '../../unit/run/run-options.ts';
import { siteAfterStatement } from './operations.ts';
import type { Command, Moment, Screen } from './screen.ts';
import type { Site } from './site.ts';
import { atSite } from './stage.ts';
import { unknownStatements } from './starrocks.ts';
import { play } from './wire.ts';

LiveStatements.prototype.apply = async statement =>
  play(site => [siteAfterStatement(site, statement)]);
LiveStatements.prototype.showNewDisks = async () => ({ known: true, value: undefined });

const optionsOf = ({ desired }: Site, actor: string, more: Partial<RunOptions>): RunOptions =>
  runOptions(desired, {
    provenance: { repository: 'us/here', commit: '', run: `${actor}@laptop`, actor },
    parallelism: 32,
    ...more,
  });

export const runVerb = (site: Site, actor: string, more: Partial<RunOptions>): Promise<RunReport> =>
  executeRun(optionsOf(site, actor, more), async () => ({ advice: [], findings: [] }));

/** Looks at the cluster from another computer than the one that has changed it. */
export const READER = 'bob';

export function screensOfReport(command: Command, report: RunReport): Screen[] {
  const exitCode = exitCodeOfReport(report);
  // While another run holds the cluster, the Action leaves the issue alone.
  const issue =
    command === 'drift' && report.outcome !== 'locked'
      ? driftIssue(report, null, report.ended)
      : undefined;
  return [
    { command, form: 'terminal', text: renderRunSummaryScreen(report, 'never'), exitCode },
    { command, form: 'log', text: renderRunAsPlainText(report, 'never'), exitCode },
    { command, form: 'summary', text: jobSummary(report), exitCode },
    ...(issue === undefined
      ? []
      : [{ command, form: 'issue', text: issue?.body ?? '', exitCode } as const]),
  ];
}

async function history(site: Site): Promise<Screen[]> {
  const { problems, ...found } = await readClusterHistory(
    optionsOf(site, READER, { mode: 'status' }),
  );
  const common = { command: 'history', exitCode: problems.length > 0 ? 1 : 0 } as const;
  return [
    { ...common, form: 'terminal', text: renderHistory(found, 'list', site.nowMs) },
    {
      ...common,
      form: 'summary',
      text: historySummary(site.desired.cluster, found, problems, site.nowMs),
    },
  ];
}

/** Asks the last FE that takes a login. Returns [] if none does, because `look` then prints only an error. */
async function look({ frontends, hidden }: Site): Promise<Screen[]> {
  const host = Object.keys(frontends).findLast(
    address => !hidden.answers.includes(`${address}/starrocks-fe`),
  );
  if (host === undefined) return [];

  const { write } = process.stdout;
  let text = '';
  process.stdout.write = chunk => {
    text += chunk;
    return true;
  };
  try {
    const run = LOOK_COMMAND.run as (address: string, options: object) => Promise<number>;
    const exitCode = await run(host, { user: 'root', ssh: false });
    return [{ command: 'look', form: 'terminal', text, exitCode }];
  } finally {
    process.stdout.write = write;
  }
}

/** Returns the screens of a command, and the site as the command leaves it. */
export async function runCommand(
  site: Site,
  command: Command,
): Promise<Moment & { readonly hasChanged: boolean }> {
  let hasChanged = false;
  const noteChange = () => {
    hasChanged = true;
  };
  const { result, site: after } = await atSite(
    site,
    async () => {
      if (command === 'history') return history(site);
      if (command === 'look') return look(site);
      return screensOfReport(command, await runVerb(site, READER, { mode: command }));
    },
    noteChange,
  );

  const unknown = unknownStatements.splice(0);
  if (unknown.length > 0)
    throw new Error(`teach starrocks.ts these statements: ${[...new Set(unknown)].join('; ')}`);
  return { screens: result, site: after, hasChanged };
}
