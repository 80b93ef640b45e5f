import type { Command } from 'commander';
import type { ColourMode } from '#compiler/base/styled-text.ts';
import { readDeclaredName } from '#compiler/command/find-clusters.ts';
import { makeProblem } from '../base/error.ts';
import { type Consent, inputsOfVerb, VERB_DESCRIPTIONS, type Verb } from '../base/verbs.ts';
import { type ClusterCommandInput, dispatchClusterCommand } from '../features/dispatch.ts';
import { problemText } from '../report/note-renderers.ts';
import {
  createLiveProgressView,
  createLogProgressView,
  type ProgressView,
} from '../report/progress.ts';
import { renderRunAsPlainText } from '../report/run-log.ts';
import { type RunOutcome, type RunReport, reportJson } from '../report/run-report.ts';
import { isFailedOutcome, isPlanRefused } from '../report/run-result.ts';
import {
  confirmationQuestion,
  renderRunSummaryScreen,
  withoutWarningsOfPlan,
} from '../report/run-screen.ts';
import { wrapText } from '../report/terminal-text.ts';
import { hasWorkToApprove, withoutChangesOnTime } from '../report/window-waits.ts';
import { encodeApproval } from '../run/inputs/approval.ts';
import { requireReasonIfManualRun } from '../run/prepare-run.ts';
import { trackProgress } from '../run/waits/track-progress.ts';
import { askLine, askYesNo, canPromptUser, setProgressHiderForPrompts } from './ask.ts';
import { askNewPassword, askStarRocksPassword, passwordOwnerOf } from './ask-password.ts';
import { parseHostsOption } from './cluster-access.ts';
import type { CommandDefinition } from './command.ts';
import { HARM_QUESTIONS, offersConsent } from './consent-to-harm.ts';
import { warnIfGitIsMissing } from './missing-git.ts';
import { SHARED_OPTIONS, withReportOptions } from './options.ts';
import { printNotice } from './output.ts';
import { confirmSharedPassword, nameSharedSecrets } from './shared-secrets.ts';
import { tellTeamOfReport } from './tell-team.ts';
import { loadUserSshKeys } from './user-keys.ts';

/** Callbacks by which a command customises `confirmAndRun`. */
interface RunHooks {
  /** Returns the plan that the person is asked about; default: a dry run. */
  readonly plan?: (options: TerminalOptions) => Promise<RunReport>;
  /** Called when the person has said yes to the plan, or if that has nothing to ask about, before the run. */
  readonly afterConsent?: () => Promise<void>;
  /** Called after the report of a successful run (exit code 0) has been printed. Not called with `--json`. */
  readonly afterSuccess?: (options: TerminalOptions, report: RunReport) => Promise<void>;
}

/** Runs `confirmAndRun`, and returns the exit code: 0 for success, 1 for failure, 2 if differences remain. */
export const runClusterCommandInTerminal = async (
  mode: Verb,
  options: TerminalOptions,
  hooks: RunHooks = {},
): Promise<number> => exitCodeOfReport(await confirmAndRun(mode, options, hooks));

/** Shows the plan of a command, asks for confirmation, runs the command, and prints its report. */
export async function confirmAndRun(
  mode: Verb,
  given: TerminalOptions,
  hooks: RunHooks = {},
): Promise<RunReport> {
  let options = await withReason(mode, given);
  nameSharedSecrets(mode, options);
  if (VERB_DESCRIPTIONS[mode].kind !== 'observe') await warnIfGitIsMissing();

  for (;;) {
    const consent = await askForConsent(mode, options, hooks);
    if (consent === 'plan with outage') {
      options = { ...options, allowOutage: true };
      continue;
    }

    const { shownPlan, isGiven } = consent;
    if (!isGiven) {
      // `askForConsent` has already printed the plan as text, so only `--json` still needs output.
      if (options.json === true) printReport(shownPlan, options);
      if (!canPromptUser()) await tellTeamOfReport(shownPlan, options);
      return shownPlan;
    }

    const report = await runWithProgress(mode, options, approvalOf(shownPlan));
    // The run needs steps that the plan did not show, so show the new plan and ask again.
    const needsNewConsent =
      shownPlan !== null && report.problems.some(({ code }) => code === 'E_NOT_APPROVED');
    if (options.json !== true) printReport(withoutWarningsOfPlan(report, shownPlan), options);
    else if (!needsNewConsent) printReport(report, options);

    const mayAsk = shownPlan !== null && options.json !== true && canPromptUser();
    if (
      mayAsk &&
      lacksConsent(mode, options, report, 'interrupt-jobs') &&
      (await askYesNo(HARM_QUESTIONS['interrupt-jobs']))
    ) {
      options = { ...options, interruptJobs: true };
      continue;
    }

    if (!needsNewConsent) {
      if (options.json !== true && exitCodeOfReport(report) === 0)
        await hooks.afterSuccess?.(options, report);
      return report;
    }
  }
}

/** Runs a deploy that a person has approved earlier. It asks nothing, and takes no other steps. Returns the exit code. */
export async function deployApprovedSteps(
  options: TerminalOptions,
  encodedApproval: string,
): Promise<number> {
  nameSharedSecrets('deploy', options);
  await warnIfGitIsMissing();

  const report = await runWithProgress('deploy', options, encodedApproval);
  printReport(report, options);
  return exitCodeOfReport(report);
}

export function printReport(report: RunReport, options: TerminalOptions): void {
  process.stdout.write(options.json === true ? reportJson(report) : reportText(report, options));
}

/** Prompts for `--reason` if the command needs one and none was given. The run's audit record stores the reason. */
async function withReason(mode: Verb, options: TerminalOptions): Promise<TerminalOptions> {
  const { reason = '', dryRun, yes } = options;
  const isMissing =
    (VERB_DESCRIPTIONS[mode].needsReason === true || options.ignoreWindow === true) &&
    reason.trim() === '';
  if (!isMissing || dryRun === true || yes === true || !canPromptUser()) return options;

  const typed = await askLine('Why? The record of the run keeps the reason: ', '--reason TEXT');
  return typed ? { ...options, reason: typed } : options;
}

/** Renders the report: as one screen for a terminal, and in full for a file, a pipe, `--details` or `--wide`. */
const reportText = (report: RunReport, { details, wide }: TerminalOptions): string =>
  process.stdout.isTTY && details !== true && wide !== true
    ? renderRunSummaryScreen(report, terminalColour(), process.stdout)
    : renderRunAsPlainText(report, terminalColour(), {
        // A terminal that does not know its size says 0.
        terminalWidth: process.stdout.isTTY
          ? process.stdout.columns || 80
          : Number.POSITIVE_INFINITY,
        showsAllColumns: wide === true,
      });

/** Whether the run may go ahead. `shownPlan` is the dry run that the user decided on; null if nobody was asked. */
type Answer =
  | { readonly isGiven: true; readonly shownPlan: RunReport | null }
  | { readonly isGiven: false; readonly shownPlan: RunReport };

/** Shows the plan and asks the user to confirm it. */
async function askForConsent(
  mode: Verb,
  options: TerminalOptions,
  { plan, afterConsent }: RunHooks,
): Promise<Answer | 'plan with outage'> {
  const hasQuestion = VERB_DESCRIPTIONS[mode].confirmationQuestion !== undefined;
  if (!hasQuestion || options.dryRun === true || options.yes === true)
    return { isGiven: true, shownPlan: null };
  if (!canPromptUser()) return consentOfScript(mode, options);

  const shownPlan = await planForConsent(mode, options, plan);
  const offersOutage = lacksConsent(mode, options, shownPlan, 'allow-outage');
  if (offersOutage || !hasNothingToDo(shownPlan)) showPlan(shownPlan, options);
  if (offersOutage && (await askYesNo(HARM_QUESTIONS['allow-outage']))) return 'plan with outage';

  if (hasNothingToDo(shownPlan)) {
    await afterConsent?.();
    return { isGiven: true, shownPlan };
  }
  if (isPlanRefused(shownPlan)) return { isGiven: false, shownPlan };

  const question = wrapText(confirmationQuestion(shownPlan), 0).join('\n');
  if ((await confirmSharedPassword(shownPlan, options)) && (await askYesNo(question))) {
    await afterConsent?.();
    return { isGiven: true, shownPlan };
  }

  process.stderr.write('Nothing was changed.\n');
  return { isGiven: false, shownPlan };
}

/** Nobody can answer, and `--yes` is missing. So a command that stops or replaces something shows its plan, and fails. */
async function consentOfScript(mode: Verb, options: TerminalOptions): Promise<Answer> {
  if (VERB_DESCRIPTIONS[mode].onlyAdds && options.task !== 'swap')
    return { isGiven: true, shownPlan: null };

  const plan = await planForConsent(mode, options);
  // Without an approval, nothing would keep the run from steps that the plan did not see, as on a machine that returns.
  if (hasNothingToDo(plan) && plan.approval !== null) return { isGiven: true, shownPlan: plan };

  showPlan(plan, options);
  if (isPlanRefused(plan) || plan.outcome === 'converged')
    return { isGiven: false, shownPlan: plan };

  const problem = makeProblem({
    code: 'E_NO_CONSENT',
    message: `Nobody can confirm this ${mode} here: there is no terminal, or CI is set. Nothing was changed.`,
    hint: 'Read the plan. To agree to it, run the same command with --yes.',
  });
  printNotice(problemText(problem));
  return {
    isGiven: false,
    shownPlan: { ...plan, outcome: 'refused', problems: [...plan.problems, problem] },
  };
}

async function planForConsent(
  mode: Verb,
  options: TerminalOptions,
  plan?: RunHooks['plan'],
): Promise<RunReport> {
  // This call throws if a required `--reason` is missing. Fail now, and not after the user has confirmed the plan.
  requireReasonIfManualRun(await runInputFromCliOptions(mode, options), process.env);
  return plan?.(options) ?? runWithProgress(mode, { ...options, dryRun: true });
}

const consentsIn = ({ allowOutage, interruptJobs }: TerminalOptions): Consent[] => [
  ...(allowOutage === true ? (['allow-outage'] as const) : []),
  ...(interruptJobs === true ? (['interrupt-jobs'] as const) : []),
];

const lacksConsent = (
  mode: Verb,
  options: TerminalOptions,
  report: RunReport,
  consent: Consent,
): boolean =>
  inputsOfVerb(mode).includes(consent) &&
  !consentsIn(options).includes(consent) &&
  offersConsent(report, consent);

/** Such a plan needs no consent: its run only verifies the cluster. */
const hasNothingToDo = (plan: RunReport): boolean =>
  !isPlanRefused(plan) && plan.waves.length === 0 && !hasWorkToApprove(plan);

function showPlan(plan: RunReport, options: TerminalOptions): void {
  (options.json === true ? process.stderr : process.stdout).write(reportText(plan, options));
}

/** Returns the approval that limits the run to the steps that the user saw; '' (no limit) if there is no such plan. */
const approvalOf = (shown: RunReport | null): string =>
  shown === null || shown.approval === null ? '' : encodeApproval(shown.approval);

/** The parsed command-line options of the commands that act on a cluster, such as `deploy`, `status` and `backup`. */
export interface TerminalOptions {
  readonly generated: string;
  readonly cluster: string;
  readonly knownHosts: string;
  readonly identity?: string;
  readonly hosts?: string;
  readonly json?: boolean;
  readonly dryRun?: boolean;
  readonly checkWrites?: boolean;
  readonly service?: string;
  readonly reason?: string;
  readonly timeouts?: string;
  /** For `reboot`: a shell command to run on each machine before it reboots. */
  readonly before?: string;
  /** For `recover`: the machines that are gone. */
  readonly lost?: string;
  readonly acceptLoss?: boolean;
  readonly revertSecrets?: boolean;
  readonly allowOutage?: boolean;
  readonly interruptJobs?: boolean;
  /** For `deploy`: override the restart window, or take only the steps that wait for it. */
  readonly ignoreWindow?: boolean;
  readonly onlyWaiting?: boolean;
  /** Print the full report, instead of a summary that fits on one screen. */
  readonly details?: boolean;
  /** Like `details`, and also prints every column of SHOW FRONTENDS and SHOW BACKENDS. */
  readonly wide?: boolean;
  /** Skip the confirmation before changes. */
  readonly yes?: boolean;
  /** Name of the environment variable with root's new password. */
  readonly newPasswordEnv?: string;
  /** For `password`: change root's, although deploys log in as another user. */
  readonly root?: boolean;
  /** For `restore`: the table or database to restore. `from` names the backup. */
  readonly what?: string;
  readonly from?: string;
  readonly task?: ClusterCommandInput['task'];
  /** `backup` and `restore`: only these databases. */
  readonly databases?: string;
  /** `backup`: test a restore of the newest backup, and make no new one. */
  readonly prove?: boolean;
}

const FRAMES_MS = 200;

export const terminalColour = (): ColourMode =>
  process.stdout.isTTY && !process.env['NO_COLOR'] ? 'always' : 'never';

/** Runs a command on the cluster and shows its progress on standard error. Ctrl-C or a closed terminal cancels it cleanly. */
export async function runWithProgress(
  mode: Verb,
  options: TerminalOptions,
  approved = '',
): Promise<RunReport> {
  const view = progressView(terminalColour());
  setProgressHiderForPrompts(() => view.hide());
  const frameTimer = setInterval(() => view.tick(), FRAMES_MS);

  const cancel = new AbortController();
  const onSignal = () => {
    view.print('cancelled: no new step starts, and running steps have a few seconds to finish');
    cancel.abort();
  };
  // A second Ctrl-C kills the run. A closed terminal sends SIGHUP more than once, without meaning that.
  process.once('SIGINT', onSignal).once('SIGTERM', onSignal).on('SIGHUP', onSignal);

  try {
    const input = {
      ...(await runInputFromCliOptions(mode, options)),
      encodedApproval: approved,
      starrocksPassword: await askStarRocksPassword(mode, options),
    };
    const report = await dispatchClusterCommand(input, {
      env: process.env,
      onProgress: trackProgress(view),
      signal: cancel.signal,
    });
    await tellTeamOfReport(report, options);
    return report;
  } finally {
    setProgressHiderForPrompts(() => () => undefined);
    view.done();
    clearInterval(frameTimer);
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.removeListener(signal, onSignal);
  }
}

export async function runInputFromCliOptions(
  mode: Verb,
  options: TerminalOptions,
): Promise<ClusterCommandInput> {
  return {
    mode,
    generatedFolder: options.generated,
    clusterFile: options.cluster,
    knownHostsFile: options.knownHosts,
    credentials: await loadUserSshKeys(
      options.identity,
      readDeclaredName(options.cluster) ?? undefined,
    ),
    starrocksPassword: null,
    githubToken: null,
    hosts: parseHostsOption(options),
    service: options.service ?? '',
    reason: options.reason ?? '',
    encodedApproval: '',
    dryRun: options.dryRun === true,
    checkWrites: options.checkWrites === true,
    parallelism: 32,
    timeoutOverrides: options.timeouts ?? '',
    beforeRebootCommand: options.before ?? '',
    lostHosts: options.lost ?? '',
    acceptsLoss: options.acceptLoss === true,
    revertsSecrets: options.revertSecrets === true,
    consents: consentsIn(options),
    ...(options.ignoreWindow === true && { windowUse: 'ignore' }),
    ...(options.onlyWaiting === true && { windowUse: 'only-waiting' }),
    databaseNames: options.databases ?? '',
    restoreSource: options.from ?? '',
    what: options.what ?? '',
    task: options.task,
    prove: options.prove === true,
    getNewPassword: async () => {
      const value = await askNewPassword(options);
      return {
        envName: options.newPasswordEnv ?? null,
        value,
        isTyped: value !== null,
        owner: passwordOwnerOf(options),
      };
    },
  };
}

export function exitCodeOfOutcome(outcome: RunOutcome): number {
  if (isFailedOutcome(outcome)) return 1;
  return outcome === 'differs' ? 2 : 0;
}

export const exitCodeOfReport = (report: RunReport): number =>
  exitCodeOfOutcome(withoutChangesOnTime(report).outcome);

function progressView(colour: ColourMode): ProgressView {
  const { stderr } = process;
  const write = (text: string) => void stderr.write(text);
  if (!stderr.isTTY) return createLogProgressView({ write });

  // A terminal of unknown size reports 0.
  const size = () => ({ columns: stderr.columns || 80, rows: stderr.rows || 24 });
  return createLiveProgressView({ write, size, now: () => performance.now(), colour });
}

type CommandOverrides = Pick<CommandDefinition, 'group'> &
  Partial<Pick<CommandDefinition, 'npmScriptDocs' | 'onlyReads' | 'declareOptions' | 'run'>>;

/**
 * Defines the CLI command for one of the cluster operations in `VERB_DESCRIPTIONS`, such as `deploy` or `status`. The
 * command gets the standard options and action, unless `overrides` has others.
 */
export function defineClusterCommand(verb: Verb, overrides: CommandOverrides): CommandDefinition {
  const { summary, kind } = VERB_DESCRIPTIONS[verb];
  if (kind === 'change')
    return {
      name: verb,
      summary,
      run: (options: TerminalOptions) => runClusterCommandInTerminal(verb, options),
      ...overrides,
      declareOptions: command =>
        fitOptionsToVerb(verb, (overrides.declareOptions ?? addMutatingCommandOptions)(command)),
    };

  return {
    name: verb,
    summary,
    clusterSelection: 'each',
    onlyReads: () => true,
    declareOptions: command => withConsentOptions(verb, withReportOptions(command)),
    run: (options: TerminalOptions) => runClusterCommandInTerminal(verb, options),
    ...overrides,
  };
}

/** Adds the options that only some verbs have, and keeps those that the verb refuses out of its help. */
function fitOptionsToVerb(verb: Verb, command: Command): Command {
  const inputs: readonly string[] = inputsOfVerb(verb);
  if (VERB_DESCRIPTIONS[verb].stopsNoServingNode !== true)
    command.option(
      '--check-writes',
      'insert and load rows while nodes restart; count failures, and check that none is lost',
    );
  if (inputs.includes('revert-secrets'))
    command.option(
      '--revert-secrets',
      'use the secrets in your environment even if a run has replaced them',
    );

  // These still parse, because the run's refusal says what the verb takes instead.
  const refused = ['hosts', 'service'].filter(name => !inputs.includes(name));
  for (const option of command.options) if (refused.includes(option.name())) option.hideHelp();
  return withConsentOptions(verb, command);
}

const withConsentOptions = (verb: Verb, command: Command): Command =>
  inputsOfVerb(verb).includes('allow-outage')
    ? command
        .option('--allow-outage', 'accept the outages that the plan names, for this run')
        .option('--interrupt-jobs', 'restart nodes although jobs still run, in this run')
    : command;

/** Adds the standard options of a command that changes machines, such as `--dry-run` and `--yes`. */
export const addMutatingCommandOptions = (command: Command): Command =>
  withReportOptions(command)
    .option(...SHARED_OPTIONS.dryRun)
    .option(...SHARED_OPTIONS.yes)
    .option(
      '--service <name>',
      'only this service: starrocks-fe, starrocks-be, starrocks-be-1, starrocks-cn …',
    )
    .option(...SHARED_OPTIONS.reason);
