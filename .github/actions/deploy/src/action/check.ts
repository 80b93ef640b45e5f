import { quoteCommand } from '#compiler/base/command-text.ts';
import { runProgram } from '../base/run-program.ts';
import { readOurWorkflows, secretGapsOf } from '../features/install/workflow-secrets.ts';
import {
  diffGeneratedFolder,
  type GeneratedFolderDiff,
} from '../remote/repository/check-generated.ts';
import { codeOwnersGapSentence, readCodeOwnersGap } from '../remote/repository/code-owners.ts';
import { diffGeneratedSinceCommit, hasCommit } from '../remote/repository/compare-commits.ts';
import { mistakesInOperators, readOperators } from '../remote/repository/operators.ts';
import { checkAnnotations, checkSummary } from '../report/check-summary.ts';
import { problemText } from '../report/note-renderers.ts';
import {
  secretGapAnnotations,
  secretGapsClause,
  secretGapsSummary,
} from '../report/secret-gaps.ts';
import { allClustersIfNoneSelected, type ClusterFiles, clusterFilesToProcess } from './inputs.ts';
import {
  annotateJob,
  appendJobSummary,
  failJob,
  ReportFolder,
  setOutputs,
  stepInput,
} from './job.ts';
import { linkAdviceToCluster } from './place.ts';
import { baseOfPullRequest, readPullRequestEvent } from './pull-request-event.ts';

/**
 * Checks that each generated/ follows from its cluster.yaml, and CODEOWNERS from the operators, and that the workflows
 * pass each secret. Needs no secret or machine.
 */
export async function runCheckMode(): Promise<void> {
  const folder = await ReportFolder.open('check');
  const base = await readBase();

  const diffs: GeneratedFolderDiff[] = [];
  const errors = operatorErrors();
  for (const cluster of clusterFilesToProcess(allClustersIfNoneSelected())) {
    linkAdviceToCluster(cluster.clusterYamlPath, await readPullRequestEvent(process.env));
    const diff = await checkCluster(cluster, base);
    diffs.push(diff);
    errors.push(...(await secretErrors(diff, cluster, base)));
  }

  const wholePatch = diffs.map(({ patch }) => patch).join('');
  const patch = wholePatch === '' ? '' : await folder.write('generated.patch', wholePatch);
  const changed = diffs.some(isStale);
  for (const error of errors) failJob(error);

  const outcome = changed || diffs.some(isInvalid) || errors.length > 0 ? 'failed' : 'converged';
  setOutputs({ changed, outcome, patch, report: folder.path });
}

/** Returns null outside a pull request, and in a shallow checkout. The mode `review` then compares the digests. */
async function readBase(): Promise<string | null> {
  const event = await readPullRequestEvent(process.env);
  if (stepInput('base') === '' && event.baseCommit === '') return null;

  const base = await baseOfPullRequest(stepInput('base'), event);
  return (await hasCommit('.', base)) ? base : null;
}

/** Returns the reasons why main must not get this list of operators. A repository without CODEOWNERS only gets a warning. */
function operatorErrors(): string[] {
  const operators = readOperators();
  const gap = readCodeOwnersGap();

  if (operators?.misnamedFile !== undefined) return mistakesInOperators(operators);
  return gap?.kind === 'stale' ? [codeOwnersGapSentence(gap)] : [];
}

/**
 * Shows the lines that the workflows lack for the secrets of a cluster. A pull request that changes neither the cluster
 * file nor those workflows only gets a warning: the weekly update may not write workflows, and must stay mergeable.
 */
async function secretErrors(
  { compiled }: GeneratedFolderDiff,
  { clusterYamlPath }: ClusterFiles,
  base: string | null,
): Promise<string[]> {
  const gaps = compiled === null ? [] : secretGapsOf(compiled.clusterJson, readOurWorkflows('.'));
  if (gaps.length === 0) return [];

  const paths = [clusterYamlPath, ...gaps.map(({ path }) => path)];
  const isUntouched =
    base !== null &&
    (await runProgram('git', ['diff', '--quiet', base, '--', ...paths])).exitCode === 0;

  annotateJob(secretGapAnnotations(gaps, isUntouched ? 'warning' : 'error'));
  await appendJobSummary(secretGapsSummary(gaps, clusterYamlPath));
  return isUntouched
    ? []
    : [`The workflows ${secretGapsClause(gaps)}. The summary has the lines to add.`];
}

const isStale = ({ differences }: GeneratedFolderDiff): boolean => differences.length > 0;
const isInvalid = ({ diagnostics }: GeneratedFolderDiff): boolean =>
  diagnostics.some(diagnostic => diagnostic.severity === 'error');

async function checkCluster(
  { clusterYamlPath, generatedFolder }: ClusterFiles,
  base: string | null,
): Promise<GeneratedFolderDiff> {
  const diff =
    base === null
      ? { ...(await diffGeneratedFolder(clusterYamlPath, generatedFolder)), forgery: null }
      : await diffGeneratedSinceCommit(base, clusterYamlPath, generatedFolder);

  annotateJob(checkAnnotations(diff, clusterYamlPath));
  await appendJobSummary(checkSummary(diff, clusterYamlPath, generatedFolder));
  if (isInvalid(diff)) failJob(`${clusterYamlPath} has errors; see the annotations.`);
  else if (diff.forgery !== null) failJob(problemText(diff.forgery));
  else if (isStale(diff))
    failJob(
      `${generatedFolder} does not match ${clusterYamlPath}. Run ${quoteCommand('compile')} and commit it.`,
    );

  return diff;
}
