import { runVerb } from '../dispatch.ts';
import { DeployError } from '../error.ts';
import { NoRelease } from '../github/release-assets.ts';
import { annotations } from '../report/annotations.ts';
import { drifts } from '../report/drift-issue.ts';
import { interruptionText } from '../report/interruption-text.ts';
import { logText } from '../report/log-text.ts';
import { problemText } from '../report/problem-text.ts';
import { plainProgress } from '../report/progress.ts';
import type { RunReport } from '../report/run-report.ts';
import { summary } from '../report/summary.ts';
import { terminal } from '../report/terminal.ts';
import { failsItsJob, hasChanges, verdict } from '../report/verdict.ts';
import { readDesired } from '../repository/desired.ts';
import { namesOf, repositoryClusters } from '../repository/repository-clusters.ts';
import { approvalText } from '../run/approval-text.ts';
import { destroyCommands } from '../run/destroy-commands.ts';
import { telling } from '../run/telling.ts';
import { VERB_NAMES, VERBS, type Verb } from '../verbs.ts';
import { runCheck } from './check.ts';
import { publishDrift } from './drift.ts';
import { chosenCluster, hosts, knownHosts, runInput } from './inputs.ts';
import { annotate, badInput, fail, input, print, secret, setOutputs, summarise, warn } from './job.ts';
import { keepReport } from './report-folder.ts';
import { runReview } from './review.ts';
import { hasBackup, touchedClusters } from './touched-clusters.ts';
import { updatePullRequest } from './update-pull-request.ts';

/** Runs as a step of a workflow: reads its inputs, and sets its outputs, annotations and summary. */
export async function runAsAction(): Promise<void> {
  try {
    await runMode(input('mode'));
  } catch (error) {
    if (error instanceof DeployError) return fail(error);
    // Print the error as node would, but escape lines that the runner would take for commands.
    process.stderr.write(logText(`${error instanceof Error ? error.stack : error}\n`));
    process.exitCode = 1;
  }
}

/** The modes that change no machine. */
const MODES: ReadonlyMap<string, () => Promise<void>> = new Map([
  ['check', runCheck],
  ['review', runReview],
  ['clusters', findTouched],
  ['update', runUpdate],
  ['destroy', printDestroyCommands],
]);

async function runMode(mode: string): Promise<void> {
  const offline = MODES.get(mode);
  if (offline !== undefined) return offline();
  const verb = VERB_NAMES.find(one => one === mode);
  if (verb === undefined) throw badInput('mode', `must be one of ${[...MODES.keys(), ...VERB_NAMES].join(', ')}`);
  await runOnMachines(verb);
}

async function runOnMachines(mode: Verb): Promise<void> {
  const cancel = new AbortController();
  // The runner sends SIGINT, then SIGTERM, and kills some seconds later: start nothing new, and report where the run
  // stopped.
  process.once('SIGINT', () => cancel.abort()).once('SIGTERM', () => cancel.abort());
  const onProgress = telling(plainProgress({ write: print }));
  // Set this output early, so that a run that is killed without warning still leaves an artifact.
  const begins = async (report: RunReport) => setOutputs({ report: await keepReport(report) });
  const report = await runVerb(runInput(mode), { env: process.env, onProgress, signal: cancel.signal, begins });
  print(terminal(report, 'never'));
  await publish(report);
  // Abandoned work must not keep the process alive until the runner kills it.
  if (cancel.signal.aborted) process.exit();
}

async function publish(report: RunReport): Promise<void> {
  annotate(annotations(report));
  const changed = report.hosts.filter(host => host.outcome === 'applied' || host.outcome === 'planned');
  const outcomes = Object.fromEntries(report.hosts.map(host => [host.address, host.outcome]));
  setOutputs({
    report: await keepReport(report),
    changed: hasChanges(report),
    'changed-hosts': JSON.stringify(changed.map(host => host.address)),
    'plan-digest': report.plan_digest ?? '',
    approval: report.approval === null ? '' : approvalText(report.approval),
    outcome: report.outcome,
    'host-outcomes': JSON.stringify(outcomes),
    interruption: report.interruption === undefined ? '' : interruptionText(report.interruption),
  });
  await summarise(summary(report));
  if (failsItsJob(report)) fail(verdict(report));
  if (VERBS[report.mode].watchesDrift) await keepDriftIssue(report);
}

/** Fails the job if the differences reach no issue, because a green run would hide them. */
async function keepDriftIssue(report: RunReport): Promise<void> {
  const token = secret('github-token');
  if (token === null) return;
  try {
    print(`${await publishDrift(report, token, process.env)}\n`);
  } catch (error) {
    if (!(error instanceof DeployError) || drifts(report).length === 0) return warn(error);
    fail(`${verdict(report)} No issue says so: ${problemText(error.problem)}`);
  }
}

/** Names the clusters that a workflow has to visit, for the matrix of its next job. */
async function findTouched(): Promise<void> {
  const all = await touchedClusters(repositoryClusters('.'), secret('github-token'), process.env);
  const names = (some: typeof all) => JSON.stringify(some.map(({ folder }) => folder ?? ''));
  setOutputs({ clusters: names(all), 'backed-up': names(all.filter(hasBackup)) });
  print(all.length === 0 ? 'No cluster has changed.\n' : `${namesOf(all)}\n`);
}

/** Looks for a newer release of this program, and keeps a pull request with it. */
async function runUpdate(): Promise<void> {
  const token = secret('github-token');
  if (token === null) throw badInput('github-token', 'is empty');
  try {
    const done = await updatePullRequest(knownHosts(), token, process.env);
    print(`${done}\n`);
    await summarise(`${done}\n`);
  } catch (error) {
    // Only a damaged or forged release fails the job. Any other problem would fail it again every week.
    if (!(error instanceof DeployError)) throw error;
    if (error.problem.code === 'E_RELEASE' && !(error instanceof NoRelease)) throw error;
    warn(error);
    await summarise(`${error.problem.message} ${error.problem.hint}\n`);
  }
}

async function printDestroyCommands(): Promise<void> {
  const { cluster } = await readDesired(chosenCluster().generated);
  print(destroyCommands(cluster, hosts()));
}
