import { sha256 } from '#compiler/emit/sha256.ts';
import { DeployError } from '../error.ts';
import { problemText } from '../report/problem-text.ts';
import { allClustersOfStep, type ClusterFiles, clustersOrChosenOne, knownHostsInput } from './inputs.ts';
import {
  annotateJob,
  appendJobSummary,
  failJob,
  printToJobLog,
  secretInput,
  setOutputs,
  stepInput,
  warnInJob,
} from './job.ts';
import { ReportFolder } from './report-folder.ts';
import {
  type ClusterReview,
  commentOnFailedReview,
  commentsOnRemovedClusters,
  publishReviewComment,
  type ReviewComment,
  reviewPullRequest,
} from './review-pull-request.ts';

/** Shows what a pull request would do, without a login to any machine. */
export async function runReviewMode(): Promise<void> {
  const folder = await ReportFolder.open('review');
  const all = allClustersOfStep();
  const token = secretInput('github-token');
  const reviewed: ClusterReview[] = [];
  for (const cluster of clustersOrChosenOne(all))
    reviewed.push(...(await reviewCluster(cluster, Math.max(1, all.length), token)));
  if (all.length > 0)
    for (const text of await commentsOnRemovedClusters(all, stepInput('base'), process.env))
      await publishText(text, token);
  if (reviewed.length === 0) return;
  await folder.write('review.md', reviewed.map(({ whole }) => whole).join('\n'));
  const changed = reviewed.some(one => one.changes);
  const refused = reviewed.some(({ problems }) => problems.length > 0);
  setOutputs({
    changed,
    'plan-digest': digestOf(reviewed.map(({ digest }) => digest)),
    outcome: refused ? 'refused' : changed ? 'differs' : 'converged',
    report: folder.path,
  });
}

const digestOf = (all: readonly string[]): string => (all.length === 1 ? (all[0] ?? '') : sha256(all.join(' ')));

/**
 * @param count how many clusters there are; among several, one that does not change gets no comment
 * @returns nothing if no plan could be made, which the summary and the comment then say
 */
async function reviewCluster(
  { file, generated }: ClusterFiles,
  count: number,
  token: string | null,
): Promise<ClusterReview[]> {
  const review = {
    clusterFile: file,
    generated,
    knownHosts: knownHostsInput(),
    base: stepInput('base'),
    clusters: count,
  };
  try {
    const done = await reviewPullRequest(review, process.env);
    await appendJobSummary(done.whole);
    printToJobLog(`${done.headline}\n`);
    annotateJob(done.problems.map(one => ({ level: 'error', title: one.code, message: problemText(one) })));
    if (done.problems.length > 0) failJob(`A deploy would refuse this: ${done.problems[0]?.message}`);
    await commentOn({ ...done, isNews: done.isNews || count === 1 }, token);
    return [done];
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    // The comment may still show the plan of an earlier commit.
    const text = await commentOnFailedReview(error.problem, review, process.env);
    if (text !== null) await publishText(text, token);
    failJob(error);
    return [];
  }
}

async function publishText(text: ReviewComment, token: string | null): Promise<void> {
  await appendJobSummary(text.comment);
  await commentOn(text, token);
}

/**
 * Only warns if there is no comment, because the plan is in the job summary too. Fails if a comment still shows the
 * plan of an earlier commit, because people would approve that one.
 */
async function commentOn(text: ReviewComment, token: string | null): Promise<void> {
  try {
    printToJobLog(`${await publishReviewComment(text, token, process.env)}\n`);
  } catch (error) {
    if (!(error instanceof DeployError) || error.problem.code !== 'E_OLD_PLAN') return warnInJob(error);
    failJob(problemText(error.problem));
  }
}
