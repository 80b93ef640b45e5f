import { readFile } from 'node:fs/promises';
import { spellCommand } from '#compiler/base/command-text.ts';
import { type ClusterLocation, declaredClusterName } from '#compiler/command/find-clusters.ts';
import { sha256 } from '#compiler/emit/sha256.ts';
import { DeployError, nullOnDeployError, type Problem } from '../base/error.ts';
import { VERSION } from '../base/version.ts';
import { findPrivilegedChanges } from '../features/install/privileged-changes.ts';
import { isNewerProgramVersion } from '../features/install/program-version.ts';
import { versionClaimedBy } from '../features/install/published-program.ts';
import { withRefusal } from '../planner/review/review.ts';
import {
  createGitHubClient,
  type GitHub,
  gitHubApiUrl,
  type ProcessEnvironment,
} from '../remote/github/client.ts';
import {
  type CommentUpsertResult,
  rethrowAsOutdatedCommentError,
  updateComment,
  upsertComment,
} from '../remote/github/comments-and-issues.ts';
import { readGeneratedTree } from '../remote/repository/check-generated.ts';
import {
  clustersOfCommit,
  fileTextsByPath,
  hasCommit,
  readGeneratedFilesAtCommit,
  reviewChangesSinceCommit,
} from '../remote/repository/compare-commits.ts';
import { readDesiredState } from '../remote/repository/desired-state.ts';
import { readFromTop } from '../remote/repository/privileged-files.ts';
import { JOB_SUMMARY_LIMIT } from '../report/markdown.ts';
import { problemText } from '../report/note-renderers.ts';
import {
  failedPlanComment,
  planComment,
  planCommentMarker,
  removedClusterComment,
} from '../report/plan-comment.ts';
import {
  hasPrivilegedChanges,
  NO_PRIVILEGED_CHANGES,
  type PrivilegedChanges,
  privilegedChangesText,
} from '../report/privileged-changes.ts';
import { howToStartChecks } from './compile-branch.ts';
import {
  allClustersIfNoneSelected,
  clusterFilesToProcess,
  readKnownHostsPathInput,
} from './inputs.ts';
import {
  annotateJob,
  appendJobSummary,
  emitWarningAnnotation,
  failJob,
  printToJobLog,
  ReportFolder,
  secretInput,
  setOutputs,
  stepInput,
} from './job.ts';
import { checkHostKeysOfChange } from './missing-host-keys.ts';
import { adviseOnCluster } from './place.ts';
import {
  baseOfPullRequest,
  type PullRequestEvent,
  readPullRequestEvent,
} from './pull-request-event.ts';

const SUMMARY_OPENING = '**A plan only: nothing was changed.** The merge deploys it.\n\n';

/** Shows what a pull request would do, without a login to any machine. */
export async function runReviewMode(): Promise<void> {
  const folder = await ReportFolder.open('review');
  const clusters = allClustersIfNoneSelected();
  const token = secretInput('github-token');
  const shared = await readSharedInput(Math.max(1, clusters.length), token);
  printToJobLog(privilegedChangesText(shared.privileged));
  await appendJobSummary(SUMMARY_OPENING);

  const reviewed: ClusterReview[] = [];
  for (const [index, { clusterYamlPath: clusterFile, generatedFolder }] of clusterFilesToProcess(
    clusters,
  ).entries()) {
    // The first cluster's comment must name the privileged files, even if no cluster changes.
    const alwaysComments =
      clusters.length <= 1 || (index === 0 && hasPrivilegedChanges(shared.privileged));
    adviseOnCluster(clusterFile, await readPullRequestEvent(process.env));
    reviewed.push(
      ...(await reviewCluster({ ...shared, clusterFile, generatedFolder, alwaysComments }, token)),
    );
  }

  adviseOnCluster(null);
  if (clusters.length > 0) {
    const removalComments = await buildRemovedClusterComments(
      clusters,
      stepInput('base'),
      process.env,
    );
    for (const comment of removalComments) await publishInSummaryAndComment(comment, token);
  }
  if (reviewed.length === 0) return;

  await folder.write(
    'review.md',
    reviewed.map(({ summaryMarkdown }) => summaryMarkdown).join('\n'),
  );
  setOutputs({
    changed: reviewed.some(review => review.hasChanges),
    'plan-digest': combinedDigest(reviewed.map(({ planDigest }) => planDigest)),
    outcome: outcomeOfReviews(reviewed),
    report: folder.path,
  });
}

function outcomeOfReviews(reviews: readonly ClusterReview[]): 'refused' | 'differs' | 'converged' {
  if (reviews.some(({ problems, forgery }) => problems.length > 0 || forgery !== null))
    return 'refused';
  return reviews.some(review => review.hasChanges) ? 'differs' : 'converged';
}

const combinedDigest = (digests: readonly string[]): string =>
  digests.length === 1 ? (digests[0] ?? '') : sha256(digests.join(' '));

/** Reads what the reviews of all clusters have in common. */
async function readSharedInput(clusterCount: number, token: string | null) {
  const baseCommit = stepInput('base');
  const base = await baseOfPullRequest(baseCommit, await readPullRequestEvent(process.env));
  // Without its base, the review of each cluster fails, and says why.
  const privileged = (await hasCommit('.', base))
    ? await findPrivilegedChanges(base, 'HEAD', { ...process.env, GITHUB_TOKEN: token ?? '' })
    : NO_PRIVILEGED_CHANGES;

  const proposed = privileged.program && (await readFromTop(privileged.program.path, 'HEAD'));
  const bringsNewerProgram = isNewerProgramVersion(
    (proposed && versionClaimedBy(proposed)) ?? VERSION,
    VERSION,
  );
  return {
    knownHostsFile: readKnownHostsPathInput(),
    baseCommit,
    clusterCount,
    privileged,
    bringsNewerProgram,
  };
}

/**
 * Plans the pull request's changes to one cluster, and publishes the plan in the job summary and as a comment.
 * @returns [] if planning failed; the summary and the comment then show the error
 */
async function reviewCluster(input: ReviewInput, token: string | null): Promise<ClusterReview[]> {
  try {
    const review = await reviewPullRequest(input, process.env);
    await appendJobSummary(review.summaryMarkdown);
    printToJobLog(`${review.headline}\n`);
    annotateJob(
      review.problems.map(problem => ({
        level: 'error',
        title: problem.code,
        message: problemText(problem),
      })),
    );
    if (review.problems.length > 0)
      failJob(`A deploy would refuse this: ${review.problems[0]?.message}`);
    if (review.forgery !== null) failJob(problemText(review.forgery));

    await commentOnPullRequest(review, token);
    return [review];
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    // Replace the pull request's comment with the error, or it would still show the plan of an earlier commit.
    const comment = await buildFailedReviewComment(error.problem, input, process.env);
    if (comment !== null) await publishInSummaryAndComment(comment, token);
    failJob(error);
    return [];
  }
}

async function publishInSummaryAndComment(
  comment: ReviewComment,
  token: string | null,
): Promise<void> {
  await appendJobSummary(comment.markdown);
  await commentOnPullRequest(comment, token);
}

/**
 * Publishes the plan as a comment. If that fails, only warns, because the job summary has the plan too. But fails the
 * job if an old comment still shows the plan of an earlier commit, because people would approve that plan.
 */
async function commentOnPullRequest(comment: ReviewComment, token: string | null): Promise<void> {
  try {
    printToJobLog(`${await publishReviewComment(comment, token, process.env)}\n`);
  } catch (error) {
    if (!(error instanceof DeployError) || error.problem.code !== 'E_OLD_PLAN')
      return emitWarningAnnotation(error);
    failJob(problemText(error.problem));
  }
}

export interface ReviewInput {
  readonly clusterFile: string;
  readonly generatedFolder: string;
  /** The file of trusted host keys, relative to the clone. */
  readonly knownHostsFile: string;
  /** The full hash of the commit to compare with; '' means the base commit of the pull request. */
  readonly baseCommit: string;
  /** How many clusters share the job summary; 1 if not given. */
  readonly clusterCount?: number;
  readonly privileged?: PrivilegedChanges;
  /** The pull request has a newer program than the one that runs here, so the plan comes from what that one has compiled. */
  readonly bringsNewerProgram?: boolean;
  /** Creates a comment even if the cluster does not change. */
  readonly alwaysComments?: boolean;
}

/** A comment to post on a pull request. */
interface ReviewComment {
  readonly hiddenMarker: string;
  /** The markdown of the comment, cut to GitHub's length limit. */
  readonly markdown: string;
  /** Number of the pull request, or null. */
  readonly pullNumber: number | null;
  /** The commit that the text is about, or ''. */
  readonly commit: string;
  /** False if the text only says that nothing changes. It then updates an existing comment, but creates no new one. */
  readonly deservesNewComment: boolean;
}

interface ClusterReview extends ReviewComment {
  readonly headline: string;
  /** The text for the job summary, cut only at GitHub's limit. */
  readonly summaryMarkdown: string;
  readonly hasChanges: boolean;
  readonly planDigest: string;
  readonly problems: readonly Problem[];
  /** Why generated/ must not be merged, although it looks fresh. */
  readonly forgery: Problem | null;
}

/**
 * Plans the deploy that a pull request would cause, from cluster.yaml in this checkout and the base commit.
 * @throws DeployError E_BASE, E_INVALID_CLUSTER
 */
export async function reviewPullRequest(
  input: ReviewInput,
  env: ProcessEnvironment,
): Promise<ClusterReview> {
  const event = await readPullRequestEvent(env);
  const base = await baseOfPullRequest(input.baseCommit, event);
  const { privileged = NO_PRIVILEGED_CHANGES, clusterFile, ...paths } = input;
  const isPrecompiled =
    input.bringsNewerProgram === true && (await isReadable(input.generatedFolder));
  const { isStale, forgery, ...change } = await reviewChangesSinceCommit(base, {
    ...paths,
    ...(!isPrecompiled && { clusterFile }),
  });

  const hostKeys = checkHostKeysOfChange(change, input.knownHostsFile);
  const review =
    hostKeys.refusal === null ? change.found : withRefusal(change.found, hostKeys.refusal);

  // Another program compiles to other files, and the check asks that one.
  const needsCompile = isStale && forgery === null && privileged.program === null;
  const warnings = [
    ...(forgery === null ? [] : [`${forgery.message} ${forgery.hint}`]),
    ...(needsCompile ? [staleWarning(input, event, env)] : []),
    ...hostKeys.warnings,
  ];
  const context = {
    commit: event.headCommit || (env['GITHUB_SHA'] ?? ''),
    baseCommit: base,
    warnings,
    privileged,
  };
  const summaryLimit = Math.floor(
    (JOB_SUMMARY_LIMIT - SUMMARY_OPENING.length) / (input.clusterCount ?? 1),
  );

  return {
    headline: review.headline,
    summaryMarkdown: planComment(review, context, summaryLimit),
    hasChanges: !review.changesNothing,
    planDigest: review.planDigest,
    problems: review.problems,
    forgery,
    hiddenMarker: planCommentMarker(review.clusterName),
    markdown: planComment(review, context),
    pullNumber: event.pullNumber,
    commit: event.headCommit,
    deservesNewComment:
      input.alwaysComments === true || !review.changesNothing || warnings.length > 0,
  };
}

/** A newer program may write a cluster.json that this one cannot read. */
const isReadable = async (generated: string): Promise<boolean> =>
  (await nullOnDeployError(readDesiredState(generated))) !== null;

/**
 * Returns a warning comment for each cluster that the pull request deletes from the repository. Such a cluster gets no
 * plan, so nothing else would mention it.
 * @param clusters the clusters in this checkout
 */
export async function buildRemovedClusterComments(
  clusters: readonly Pick<ClusterLocation, 'declaredName' | 'clusterYamlPath'>[],
  base: string,
  env: ProcessEnvironment,
): Promise<ReviewComment[]> {
  const event = await readPullRequestEvent(env);
  const { pullNumber, headCommit: commit } = event;
  const clustersAtBase = await clustersOfCommit(
    process.cwd(),
    await baseOfPullRequest(base, event),
  );

  // A cluster counts as removed only if both its name and its file are gone. A file that still exists may declare a
  // new name, or no name while it has errors.
  const removedClusters = clustersAtBase.filter(({ name, clusterFile }) =>
    clusters.every(
      ({ declaredName, clusterYamlPath }) =>
        declaredName !== name && clusterYamlPath !== clusterFile,
    ),
  );
  return removedClusters.map(({ name, clusterFile }) => ({
    hiddenMarker: planCommentMarker(name),
    markdown: removedClusterComment(name, clusterFile, commit),
    pullNumber,
    commit,
    deservesNewComment: true,
  }));
}

/**
 * Returns the pull request comment that says that planning failed; null if the cluster's name cannot be found.
 * @param problem the error that `reviewPullRequest` threw
 */
export async function buildFailedReviewComment(
  problem: Problem,
  input: ReviewInput,
  env: ProcessEnvironment,
): Promise<ReviewComment | null> {
  const event = await readPullRequestEvent(env);
  const { pullNumber, headCommit: commit } = event;
  const base = await baseOfPullRequest(input.baseCommit, event);

  const noFiles = () => new Map<string, string>();
  const filesAtBase = await readGeneratedFilesAtCommit(
    process.cwd(),
    base,
    input.generatedFolder,
  ).catch(noFiles);
  const filesAtHead = await readGeneratedTree(input.generatedFolder).then(fileTextsByPath, noFiles);
  const clusterYaml = await readFile(input.clusterFile, 'utf8').catch(() => '');
  const textsWithName = [
    filesAtBase.get('cluster.json') ?? '',
    filesAtHead.get('cluster.json') ?? '',
    clusterYaml,
  ];
  const [cluster] = textsWithName.flatMap(text => declaredClusterName(text) ?? []);
  if (cluster === undefined) return null;

  const markdown = failedPlanComment(cluster, problem, {
    commit,
    privileged: input.privileged ?? NO_PRIVILEGED_CHANGES,
  });
  return {
    hiddenMarker: planCommentMarker(cluster),
    markdown,
    pullNumber,
    commit,
    deservesNewComment: true,
  };
}

const staleWarning = (
  { clusterFile, generatedFolder }: ReviewInput,
  { isFork }: PullRequestEvent,
  env: ProcessEnvironment,
): string =>
  `This is the plan of ${clusterFile}, and ${generatedFolder}/ is not up to date yet. ${
    isFork
      ? `Run ${spellCommand('compile')} and commit the result, or apply the patch of the job "check".`
      : `Run ${spellCommand('compile')} and commit the result, or wait for the commit of the job "compile". ${howToStartChecks(env)}`
  }`;

const RESULT_SENTENCES: Record<CommentUpsertResult | 'left out', string> = {
  'left out': 'There is no comment, because nothing changes.',
  created: 'The comment was written.',
  updated: 'The comment was updated.',
  unchanged: 'The comment is already up to date.',
};

/**
 * Writes the plan comment on the pull request, or updates the existing one.
 * @returns a sentence for the log that says what was done
 * @throws DeployError E_OLD_PLAN if a failure may have left an outdated plan on the pull request; otherwise E_GITHUB…
 */
export async function publishReviewComment(
  { markdown: body, hiddenMarker, pullNumber, commit, deservesNewComment }: ReviewComment,
  token: string | null,
  env: ProcessEnvironment,
): Promise<string> {
  const repository = env['GITHUB_REPOSITORY'];
  if (pullNumber === null || token === null || repository === undefined)
    return 'There is no pull request to comment on.';

  const github = createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) });
  // An older run that ends later must not replace the plan of a newer commit.
  const newest = await fetchHeadCommit(github, pullNumber);
  if (newest !== null && newest !== commit)
    return 'The comment was not updated, because the pull request has a newer commit.';

  if (deservesNewComment)
    return RESULT_SENTENCES[await upsertComment(github, pullNumber, hiddenMarker, body)];
  return RESULT_SENTENCES[
    (await updateComment(github, pullNumber, hiddenMarker, body)) ?? 'left out'
  ];
}

/** Returns the newest commit of a pull request; null if the token may not ask. */
const fetchHeadCommit = (github: GitHub, pull: number): Promise<string | null> =>
  github.get<{ readonly head?: { readonly sha?: string } }>(`pulls/${pull}`).then(
    ({ head }) => head?.sha ?? null,
    error => {
      if (error instanceof DeployError && error.problem.code === 'E_GITHUB_FORBIDDEN') return null;
      return rethrowAsOutdatedCommentError(error);
    },
  );
