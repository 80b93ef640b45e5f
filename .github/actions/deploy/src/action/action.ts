import { DeployError, type Problem } from '../base/error.ts';
import { isReadOnlyVerb, VERB_DESCRIPTIONS, VERB_NAMES, type Verb } from '../base/verbs.ts';
import { backupContentsText, listBackups } from '../features/backup/list-backups.ts';
import { destroyCommands } from '../features/destroy/destroy-commands.ts';
import { type ClusterCommandInput, dispatchClusterCommand } from '../features/dispatch.ts';
import {
  outdatedWorkflows,
  outdatedWorkflowsWarning,
} from '../features/install/outdated-workflows.ts';
import { runningProgramPath } from '../features/install/running-program.ts';
import { readOurWorkflows } from '../features/install/workflow-secrets.ts';
import {
  createGitHubClient,
  gitHubApiUrl,
  type ProcessEnvironment,
} from '../remote/github/client.ts';
import { syncIssue } from '../remote/github/comments-and-issues.ts';
import { NoReleaseError } from '../remote/github/release-assets.ts';
import { fetchRepositoryFeatures } from '../remote/github/repository-features.ts';
import { defaultGitHubServer } from '../remote/github/server.ts';
import { codeOwnersGapSentence, readCodeOwnersGap } from '../remote/repository/code-owners.ts';
import { readDesiredState } from '../remote/repository/desired-state.ts';
import { readOperators } from '../remote/repository/operators.ts';
import { clusterListText, repositoryClusters } from '../remote/repository/repository-clusters.ts';
import { driftIssueWithAlert } from '../report/drift-alert.ts';
import { driftIssueHtmlMarker, driftRows } from '../report/drift-issue.ts';
import { sentenceForJobLog } from '../report/github-advice.ts';
import { interruptionText } from '../report/interruption-text.ts';
import { jobSummary } from '../report/job-summary.ts';
import { codeFence, escapeMarkdown, JOB_SUMMARY_LIMIT } from '../report/markdown.ts';
import { problemNote } from '../report/note.ts';
import { noteAsParagraphs, problemText } from '../report/note-renderers.ts';
import { createLogProgressView } from '../report/progress.ts';
import { renderRunAsPlainText } from '../report/run-log.ts';
import type { RunReport } from '../report/run-report.ts';
import {
  failsWorkflowJob,
  hasChanges,
  isPlanRefused,
  runResultSentence,
} from '../report/run-result.ts';
import { DRY_RUN_HEADING, NOTHING_CHANGED } from '../report/summary-opening.ts';
import { issueWithToldIds, toldIdsInIssue } from '../report/told-findings.ts';
import { hasWorkToApprove, withoutChangesOnTime } from '../report/window-waits.ts';
import { escapeWorkflowCommands, runAnnotations } from '../report/workflow-log.ts';
import { encodeApproval } from '../run/inputs/approval.ts';
import { rejectInputsNotTaken } from '../run/inputs/verb-inputs.ts';
import { trackProgress } from '../run/waits/track-progress.ts';
import { approvalOfDryRun, checkApprovalRequest, checkTaskIsApproved } from './approval-request.ts';
import { authorizeChange } from './authorization.ts';
import { clustersChangedSinceLastSuccess, hasBackupConfigured } from './changed-clusters.ts';
import { runCheckMode } from './check.ts';
import { compileBranch } from './compile-branch.ts';
import { showHistory } from './history.ts';
import {
  clusterFromStepInputs,
  missingKeyError,
  readHostsInput,
  readKnownHostsPathInput,
  runInputFromActionInputs,
} from './inputs.ts';
import {
  annotateJob,
  appendJobSummary,
  booleanInput,
  emitWarningAnnotation,
  failJob,
  hideFetchedSecretsInJobLog,
  invalidInputError,
  isActionInput,
  printToJobLog,
  secretInput,
  setOutputs,
  stepInput,
  untrimmedInput,
  writeReportFiles,
} from './job.ts';
import { asksForApproval, purposeOfJob } from './job-purpose.ts';
import { missingSetupSteps, notSetUpSummary, wasClusterSetUp } from './not-set-up.ts';
import { adviseOnCluster } from './place.ts';
import { isWindowOpen, limitToWaitingSteps, warnOfWindowSchedule } from './restart-window.ts';
import { runReviewMode } from './review.ts';
import { openSelfUpdatePullRequest, UpdateNotOfferedError } from './self-update.ts';
import { teamOfStep, tellTeamOfDrift } from './tell-team.ts';

/** Runs this program as a step of a GitHub workflow: reads the step's inputs, and sets its outputs and job summary. */
export async function runAsAction(): Promise<void> {
  hideFetchedSecretsInJobLog();
  try {
    adviseOnCluster(null);
    await runMode(stepInput('mode'));
  } catch (error) {
    if (error instanceof DeployError) {
      failJob(error);
      return appendJobSummary(failureSummary(error.problem));
    }

    // The launcher explains the crash of a program that a tool has changed.
    if (process.hasUncaughtExceptionCaptureCallback()) throw error;
    // Print the error as node would, but escape lines that the runner would take for commands.
    const trace = `${error instanceof Error ? error.stack : error}\n`;
    process.stderr.write(escapeWorkflowCommands(trace));
    process.exitCode = 1;
  }
}

/** Returns the summary of a job that has ended before it had a report. */
function failureSummary(problem: Problem): string {
  const paragraphs = noteAsParagraphs(problemNote(problem), undefined).join('\n\n');
  return ['## ❌ Failed', '', paragraphs, ...codeFence(problem.detail ?? []), ''].join('\n');
}

/** The modes that change no machine. */
const OFFLINE_MODES: ReadonlyMap<string, () => Promise<void>> = new Map([
  ['check', runCheckMode],
  ['review', runReviewMode],
  ['compile', runCompile],
  ['clusters', outputTouchedClusters],
  ['update', runUpdate],
  ['history', showHistory],
  ['destroy', printDestroyCommands],
]);

async function runMode(mode: string): Promise<void> {
  const verb = VERB_NAMES.find(name => name === mode);
  setOutputs({ 'needs-approval': verb !== undefined && asksForApproval(verb) });
  if (verb !== undefined || mode === 'check') {
    warnOfOutdatedWorkflows();
    warnOfCodeOwners(mode);
    warnOfWindowSchedule();
  }

  const runOfflineMode = OFFLINE_MODES.get(mode);
  if (runOfflineMode !== undefined) return runOfflineMode();
  if (verb === undefined)
    throw invalidInputError(
      'mode',
      `must be one of ${[...OFFLINE_MODES.keys(), ...VERB_NAMES].join(', ')}`,
    );

  await runVerb(verb).catch(async (error: unknown) => {
    await teamOfStep(verb)?.tellOfError(verb, error);
    throw error;
  });
}

async function runVerb(verb: Verb): Promise<void> {
  adviseOnCluster(clusterFromStepInputs().clusterYamlPath);
  if (booleanInput('skip-until-set-up') && secretInput('ssh-key') === null)
    return reportMissingKey();

  const input = runInputFromActionInputs(verb);
  if (verb === 'restore' && input.what === '') return showBackups(input);
  if (asksForApproval(verb))
    checkApprovalRequest(input, untrimmedInput('cluster-name'), process.env);

  const dueInput = booleanInput('only-waiting') ? await limitToWaitingSteps(input) : input;
  if (dueInput === null) return;

  const changesNothing = dueInput.dryRun || isReadOnlyVerb(verb);
  await runOnMachines(changesNothing ? dueInput : await withAuthorization(dueInput));
}

/** GitHub shows annotations on the summary page of the run. */
function warnOfOutdatedWorkflows(): void {
  const names = outdatedWorkflows('.');
  if (names.length > 0)
    annotateJob([
      { level: 'warning', title: 'Old workflows', message: outdatedWorkflowsWarning(names) },
    ]);
}

function warnOfCodeOwners(mode: string): void {
  const gap = readCodeOwnersGap();
  // The check reports a stale block as an error.
  if (gap !== null && !(mode === 'check' && gap.kind === 'stale'))
    annotateJob([{ level: 'warning', title: 'Code owners', message: codeOwnersGapSentence(gap) }]);
}

/** Adds who has allowed this run. @throws DeployError E_NOT_ALLOWED */
async function withAuthorization(input: ClusterCommandInput): Promise<ClusterCommandInput> {
  const request = {
    ...input,
    clusterFolder: stepInput('cluster-name'),
    operators: readOperators(),
  };
  const { statement, warnings } = await authorizeChange(request, process.env);
  printToJobLog(`${statement}\n`);
  annotateJob(warnings.map(message => ({ level: 'warning', title: 'Approval', message })));
  return { ...input, authorization: statement };
}

/** Says how to set up a cluster that has never had a key. @throws DeployError E_INPUT if it had one, or may have had */
async function reportMissingKey(): Promise<void> {
  const { env } = process;
  const token = secretInput('github-token');
  const repository = env['GITHUB_REPOSITORY'];
  const folder = stepInput('cluster-name');
  if (token === null || repository === undefined) throw missingKeyError();

  const github = createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) });
  const wasSetUp = await wasClusterSetUp(github, folder).catch(error => {
    throw error instanceof DeployError
      ? missingKeyError(`Earlier runs could not be read: ${error.problem.message}`)
      : error;
  });
  if (wasSetUp) throw missingKeyError('Earlier runs have reached this cluster.');

  const { clusterYamlPath, generatedFolder } = clusterFromStepInputs();
  const steps = await missingSetupSteps(github, {
    features: await fetchRepositoryFeatures(github, repository, defaultGitHubServer(env)),
    clusterFolder: folder,
    clusterYamlPath,
    generatedFolder,
    knownHostsFile: readKnownHostsPathInput(),
    workflows: readOurWorkflows('.'),
    hasPassword: secretInput('starrocks-password') !== null,
    isSelfHosted: env['RUNNER_ENVIRONMENT'] === 'self-hosted',
  });

  await appendJobSummary(notSetUpSummary(clusterYamlPath, steps));
  annotateJob([
    {
      level: 'notice',
      title: 'Not set up yet',
      message: `The cluster of ${clusterYamlPath} is not set up yet. The summary has the steps.`,
    },
  ]);
  setOutputs({ changed: false, 'not-set-up': true });
}

/** Lists the backups for a person who has to choose one. @throws DeployError E_INPUT unless this is only a dry run */
async function showBackups(input: ClusterCommandInput): Promise<void> {
  if (!input.dryRun || asksForApproval(input.mode))
    throw invalidInputError('what', 'is empty: name a database, a table as sales.orders, or all');

  const text = backupContentsText(await listBackups(input, process.env), input.restoreSource ?? '');
  printToJobLog(`${text}\n`);
  await appendJobSummary(
    [`## 📄 ${DRY_RUN_HEADING}`, ...codeFence(text.split('\n')), ''].join('\n'),
  );
}

async function runOnMachines(input: ClusterCommandInput): Promise<void> {
  const cancel = new AbortController();
  // The runner sends SIGINT, then SIGTERM, and kills some seconds later: start nothing new, and report where the run
  // stopped.
  process.once('SIGINT', () => cancel.abort()).once('SIGTERM', () => cancel.abort());
  const onProgress = trackProgress(createLogProgressView({ write: printToJobLog }));
  // Write the report files and the output `report` before the first change, so that a run that is killed without
  // warning still leaves an artifact.
  const saveProvisionalReport = async (report: RunReport) =>
    setOutputs({ report: await writeReportFiles(report) });

  const run = (runInput: ClusterCommandInput) =>
    dispatchClusterCommand(runInput, {
      env: process.env,
      onProgress,
      signal: cancel.signal,
      saveProvisionalReport,
    });

  await checkTaskIsApproved(input, run);
  const report = await run(input);

  printToJobLog(sentenceForJobLog(renderRunAsPlainText(report, 'never')));
  await publishReport(report, input);
  // After a cancellation, exit at once: unfinished operations would keep the process alive until the runner kills it.
  if (cancel.signal.aborted) process.exit();
}

async function publishReport(report: RunReport, input: ClusterCommandInput): Promise<void> {
  annotateJob(runAnnotations(report));
  const changedHosts = report.hosts.filter(
    host => host.outcome === 'applied' || host.outcome === 'planned',
  );
  const outcomes = Object.fromEntries(report.hosts.map(host => [host.address, host.outcome]));
  const isRequest = asksForApproval(report.mode);
  const purpose = purposeOfJob(input, report);
  const approval = isRequest ? approvalOfDryRun(report) : report.approval;

  setOutputs({
    report: await writeReportFiles(report, purpose),
    changed: VERB_DESCRIPTIONS[report.mode].isPreview
      ? hasWorkToApprove(report)
      : hasChanges(report),
    'changed-hosts': JSON.stringify(changedHosts.map(host => host.address)),
    'plan-digest': report.plan_digest ?? '',
    approval: approval === null ? '' : encodeApproval(approval),
    outcome: report.outcome,
    'host-outcomes': JSON.stringify(outcomes),
    interruption: report.interruption === undefined ? '' : interruptionText(report.interruption),
  });

  await appendJobSummary(jobSummary(report, JOB_SUMMARY_LIMIT, purpose));
  // A machine that does not answer must not keep the others from being repaired.
  const hasFailed = isRequest ? isPlanRefused(report) : failsWorkflowJob(report);
  if (hasFailed) failJob(runResultSentence(report));
  if (VERB_DESCRIPTIONS[report.mode].watchesDrift)
    await keepDriftIssue(withoutChangesOnTime(report), await tellTeamOfDrift(report, input));
  else await teamOfStep(report.mode)?.tellOfRun(report);
}

/**
 * Updates the GitHub issue that lists how the cluster differs from cluster.yaml. If there are differences and the issue
 * cannot be written, fails the job, because a green job would hide them.
 */
async function keepDriftIssue(report: RunReport, told: readonly string[] | null): Promise<void> {
  const token = secretInput('github-token');
  if (token === null) return;

  try {
    printToJobLog(`${await publishDriftIssue(report, token, process.env, told)}\n`);
  } catch (error) {
    if (!(error instanceof DeployError) || driftRows(report).length === 0)
      return emitWarningAnnotation(error);
    failJob(`${runResultSentence(report)} No issue says so: ${problemText(error.problem)}`);
  }
}

/** Sets the step outputs that list the changed clusters. The workflow uses them as the matrix of its next job. */
async function outputTouchedClusters(): Promise<void> {
  const declared = repositoryClusters('.');
  const changed = await clustersChangedSinceLastSuccess(
    declared,
    secretInput('github-token'),
    process.env,
  );
  const folderNamesJson = (clusters: typeof changed) =>
    JSON.stringify(clusters.map(({ folderName }) => folderName ?? ''));
  setOutputs({
    clusters: folderNamesJson(changed),
    'backed-up': folderNamesJson(changed.filter(hasBackupConfigured)),
    'in-window': folderNamesJson(changed.filter(isWindowOpen)),
  });
  printToJobLog(
    changed.length === 0 ? 'No cluster has changed.\n' : `${clusterListText(changed)}\n`,
  );

  const unchanged = declared.filter(cluster => !changed.includes(cluster));
  if (unchanged.length > 0)
    await appendJobSummary(
      `Left out, as unchanged since the last successful run: ${escapeMarkdown(clusterListText(unchanged))}.\n`,
    );

  const withoutBackup = changed.filter(cluster => !hasBackupConfigured(cluster));
  const isBackupWorkflow = process.env['GITHUB_WORKFLOW_REF']?.includes('/backup.yml@');
  if (withoutBackup.length > 0 && isBackupWorkflow)
    await appendJobSummary(
      `Left out, for lack of \`backup\` in the cluster file: ${escapeMarkdown(clusterListText(withoutBackup))}.\n`,
    );
}

async function runCompile(): Promise<void> {
  const token = secretInput('github-token');
  if (token === null) throw invalidInputError('github-token', 'is empty');

  const { isPushed, markdown } = await compileBranch(
    { token, program: runningProgramPath() },
    process.env,
  );
  setOutputs({ changed: isPushed });
  printToJobLog(`${markdown}\n`);
  await appendJobSummary(`${markdown}\n`);
}

/** Looks for a newer release of this program, and opens or updates the pull request that installs it. */
async function runUpdate(): Promise<void> {
  const token = secretInput('github-token');
  if (token === null) throw invalidInputError('github-token', 'is empty');

  try {
    const resultSentence = await openSelfUpdatePullRequest(
      readKnownHostsPathInput(),
      token,
      process.env,
    );
    printToJobLog(`${resultSentence}\n`);
    await appendJobSummary(`${resultSentence}\n`);
  } catch (error) {
    // GitHub notifies a person of a failed job, and nobody of a warning. So the job fails for a damaged or forged release,
    // and for a release that it could not offer. A look that finds no release only warns, or it would fail every week.
    if (!(error instanceof DeployError) || error instanceof UpdateNotOfferedError) throw error;
    if (error.problem.code === 'E_RELEASE' && !(error instanceof NoReleaseError)) throw error;
    emitWarningAnnotation(error);
    await appendJobSummary(`${error.problem.message} ${error.problem.hint}\n`);
  }
}

async function printDestroyCommands(): Promise<void> {
  rejectInputsNotTaken('destroy', ['hosts'], name => (isActionInput(name) ? stepInput(name) : ''));
  const { cluster } = await readDesiredState(clusterFromStepInputs().generatedFolder);
  printToJobLog(destroyCommands(cluster, readHostsInput()));
  await appendJobSummary(
    `## 📄 ${NOTHING_CHANGED}\n\n**Next:** The log of this job has the commands that delete the cluster. They need a terminal.\n`,
  );
}

/**
 * Opens, updates or closes the GitHub issue that lists how the cluster differs from cluster.yaml.
 * @param told the findings that have gone to the webhook of `notify`; null to keep those that the issue has
 * @returns a sentence for the log that says what was done
 * @throws DeployError E_GITHUB…
 */
export async function publishDriftIssue(
  report: RunReport,
  token: string,
  env: ProcessEnvironment,
  told: readonly string[] | null = null,
): Promise<string> {
  const repository = env['GITHUB_REPOSITORY'];
  if (repository === undefined) return 'No issue was updated, because this is not a workflow run.';
  if (report.outcome === 'locked')
    return 'The issue was not updated, because another run is changing the cluster.';

  const github = createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) });
  const now = new Date().toISOString();
  const closingComment = `Nothing differs now${report.run === null ? '' : ` (${report.run})`}.`;
  const result = await syncIssue(
    github,
    driftIssueHtmlMarker(report.cluster),
    before => {
      const issue = driftIssueWithAlert(report, before, readOperators()?.logins ?? [], now);
      return issue && issueWithToldIds(issue, told ?? toldIdsInIssue(before?.body ?? null));
    },
    closingComment,
  );
  return `The drift issue: ${result}.`;
}
