import { reportJson } from '../report/json.ts';
import { confirmationQuestion } from '../report/question.ts';
import type { RunReport } from '../report/run-report.ts';
import { runScreen } from '../report/screen.ts';
import { runLog } from '../report/terminal.ts';
import { hasChanges, isUnreachedHostProblem, wouldDeployPartly } from '../report/verdict.ts';
import { wrapText } from '../report/wrapped.ts';
import { encodeApproval } from '../run/approval-text.ts';
import { runReason } from '../run/start.ts';
import { VERBS, type Verb } from '../verbs.ts';
import { askLine, askYesNo, canAsk } from './ask.ts';
import {
  exitCodeOfReport,
  runWithProgress,
  type TerminalOptions,
  terminalColour,
  verbInputFromOptions,
} from './terminal-options.ts';

/** Steps that a command adds to its run. */
interface RunHooks {
  /** Returns the plan that the person is asked about; default: a dry run. */
  readonly plan?: (options: TerminalOptions) => Promise<RunReport>;
  /** Follows the printed report of a run that has exit code 0. Left out with `--json`. */
  readonly afterSuccess?: (options: TerminalOptions) => Promise<void>;
}

/** @returns the exit code: 0 converged, 1 failed, 2 differs */
export const runInTerminal = async (mode: Verb, options: TerminalOptions, hooks: RunHooks = {}): Promise<number> =>
  exitCodeOfReport(await confirmAndRun(mode, options, hooks));

/** Shows what the verb would do, asks, does it, and prints the result. */
export async function confirmAndRun(mode: Verb, given: TerminalOptions, hooks: RunHooks = {}): Promise<RunReport> {
  const options = await withReason(mode, given);
  for (;;) {
    const { shown, given: isGiven } = await consent(mode, options, hooks);
    if (!isGiven) {
      // The plan was already printed as text.
      if (options.json === true) printReport(shown, options);
      return shown;
    }
    const report = await runWithProgress(mode, options, approvalOf(shown));
    // The run needs steps that the plan did not show, so show the new plan and ask again.
    const more = shown !== null && report.problems.some(({ code }) => code === 'E_NOT_APPROVED');
    if (!more || options.json !== true) printReport(report, options);
    if (!more) {
      if (options.json !== true && exitCodeOfReport(report) === 0) await hooks.afterSuccess?.(options);
      return report;
    }
  }
}

export function printReport(report: RunReport, options: TerminalOptions): void {
  process.stdout.write(options.json === true ? reportJson(report) : reportText(report, options));
}

/** Asks for the reason that the record of the run keeps. */
async function withReason(mode: Verb, options: TerminalOptions): Promise<TerminalOptions> {
  const { reason = '', dryRun, yes } = options;
  const isMissing = VERBS[mode].needsReason === true && reason.trim() === '';
  if (!isMissing || dryRun === true || yes === true || !canAsk()) return options;
  const typed = await askLine('Why? The record of the run keeps the reason: ', '--reason TEXT');
  return typed ? { ...options, reason: typed } : options;
}

/** A terminal gets one screen. A file or a pipe gets all details, because it cannot ask for more. */
const reportText = (report: RunReport, { details, wide }: TerminalOptions): string =>
  process.stdout.isTTY && details !== true && wide !== true
    ? runScreen(report, terminalColour())
    : runLog(report, terminalColour(), {
        // A terminal that does not know its size says 0.
        columns: process.stdout.isTTY ? process.stdout.columns || 80 : Number.POSITIVE_INFINITY,
        wide: wide === true,
      });

/** `shown`: the dry run that was shown, null where nobody is asked. */
type Consent =
  | { readonly given: true; readonly shown: RunReport | null }
  | { readonly given: false; readonly shown: RunReport };

/** Without a terminal nobody is asked: scripts go on as they are. */
async function consent(mode: Verb, options: TerminalOptions, { plan }: RunHooks): Promise<Consent> {
  if (VERBS[mode].question === undefined || options.dryRun === true || options.yes === true || !canAsk())
    return { given: true, shown: null };
  // Fail for a missing reason now, and not after the person has agreed.
  runReason(await verbInputFromOptions(mode, options), process.env);
  const shown = await (plan?.(options) ?? runWithProgress(mode, { ...options, dryRun: true }));
  const refused = isPlanRefused(shown);
  // With nothing to do, no question is needed: the run only verifies the cluster.
  if (!refused && shown.waves.length === 0 && !hasChanges(shown)) return { given: true, shown };
  (options.json === true ? process.stderr : process.stdout).write(reportText(shown, options));
  if (refused) return { given: false, shown };
  if (await askYesNo(wrapText(confirmationQuestion(shown), 0).join('\n'))) return { given: true, shown };
  process.stderr.write('Nothing was changed.\n');
  return { given: false, shown };
}

export const isPlanRefused = (shown: RunReport): boolean =>
  !wouldDeployPartly(shown) && !shown.problems.every(isUnreachedHostProblem);

/** A run may do what was shown, and nothing else. */
const approvalOf = (shown: RunReport | null): string =>
  shown === null || shown.approval === null ? '' : encodeApproval(shown.approval);
