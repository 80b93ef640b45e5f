import { dirname, resolve } from 'node:path';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { findPrivilegedChanges } from '../../features/install/privileged-changes.ts';
import { DURING_UPDATE_VARIABLE } from '../../features/install/repository-update.ts';
import { reviewChangesSinceCommit } from '../../remote/repository/compare-commits.ts';
import { defaultReviewBase, namedReviewBase } from '../../remote/repository/review-base.ts';
import { problemText } from '../../report/note-renderers.ts';
import { NO_PRIVILEGED_CHANGES, privilegedChangesText } from '../../report/privileged-changes.ts';
import { outcomeOfReview, reviewJson } from '../../report/review-json.ts';
import { renderReviewSummaryScreen } from '../../report/run-screen.ts';
import type { CommandDefinition } from '../command.ts';
import { SHARED_OPTIONS } from '../options.ts';
import { printNotice } from '../output.ts';
import { exitCodeOfOutcome, terminalColour } from '../run-in-terminal.ts';

export const REVIEW_COMMAND: CommandDefinition = {
  name: 'review',
  summary:
    'show what a deploy of cluster.yaml would do, compared with a commit; contacts no machine',
  group: 'describe',
  onlyReads: () => true,
  npmScriptDocs: [
    {
      description:
        'shows what a deploy of this branch, or on main of the uncommitted changes, would do, without contacting any machine',
    },
  ],
  clusterSelection: 'each',
  declareOptions: command =>
    command
      .option(
        '--base <commit>',
        'the commit whose generated/ the machines are assumed to run (default: where this branch left the default branch; on that branch, HEAD)',
      )
      .option(...SHARED_OPTIONS.generated)
      .option(...SHARED_OPTIONS.cluster)
      .option(...SHARED_OPTIONS.knownHosts)
      .option('--json', 'the whole review as JSON'),
  run: reviewInTerminal,
};

interface ReviewOptions {
  readonly cluster: string;
  readonly generated: string;
  readonly knownHosts: string;
  readonly base?: string;
  readonly json?: boolean;
}

/**
 * Prints what a deploy would do, assuming that the machines run what the commit `base` declares.
 * @returns the exit code: 0 if nothing would change, 1 if the deploy would be refused, 2 if something would change
 */
async function reviewInTerminal({
  base,
  cluster,
  generated,
  knownHosts,
  json,
}: ReviewOptions): Promise<number> {
  // An update shows only its own changes, whatever else the branch has.
  const isDuringUpdate = process.env[DURING_UPDATE_VARIABLE] !== undefined;
  const baseName = base ?? (isDuringUpdate ? 'HEAD' : null);
  const { commit, description } = await (baseName === null
    ? defaultReviewBase()
    : namedReviewBase(baseName));

  // Another folder, named with --generated, may belong to another cluster file.
  const isOwnFolder = resolve(generated) === resolve(dirname(cluster), 'generated');
  const {
    found: review,
    isStale,
    forgery,
  } = await reviewChangesSinceCommit(commit, {
    ...(isOwnFolder && { clusterFile: cluster }),
    generatedFolder: generated,
    knownHostsFile: knownHosts,
  });

  const privileged = isDuringUpdate
    ? NO_PRIVILEGED_CHANGES
    : await findPrivilegedChanges(commit, null, process.env);

  process.stdout.write(
    json === true
      ? reviewJson(review, { base: commit, isStale: isStale || forgery !== null, privileged })
      : privilegedChangesText(privileged) +
          renderReviewSummaryScreen(review, terminalColour(), description),
  );
  if (forgery !== null) printNotice(problemText(forgery));
  else if (isStale)
    printNotice(`${generated}/ is not up to date with ${cluster}: run ${quoteCommand('compile')}.`);
  return exitCodeOfOutcome(outcomeOfReview(review));
}
