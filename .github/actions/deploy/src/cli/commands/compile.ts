import { join } from 'node:path';
import { runCompilerCommand, writeFileAtomically } from '#compiler/command/command-io.ts';
import { type CompileOptions, compileOrWatch } from '#compiler/command/compile-command.ts';
import { repositoryRootOf } from '#compiler/command/find-clusters.ts';
import { DURING_UPDATE_VARIABLE } from '../../features/install/repository-update.ts';
import { readScheduleGap, WINDOW_WORKFLOW_PATH } from '../../features/install/window-schedule.ts';
import { codeOwnersGapSentence, readCodeOwnersGap } from '../../remote/repository/code-owners.ts';
import {
  mistakesInOperators,
  OPERATORS_FILE,
  readOperators,
} from '../../remote/repository/operators.ts';
import type { CommandDefinition } from '../command.ts';
import { printJsonFailure } from '../json-failure.ts';
import { SHARED_OPTIONS } from '../options.ts';
import { printNotice } from '../output.ts';

export const COMPILE_COMMAND: CommandDefinition = {
  name: 'compile',
  summary: 'cluster.yaml → generated/',
  group: 'describe',
  onlyReads: ({ check }) => check === true,
  npmScriptDocs: [
    { description: '[compiles](cluster-yaml.md#compile) `cluster.yaml` to `generated/`' },
  ],
  clusterSelection: 'each',
  declareOptions: command =>
    command
      .option(...SHARED_OPTIONS.cluster)
      .option('--out <folder>', 'the compiled folder', 'generated')
      .option('--check', 'write nothing; show what is stale, exit 2 when something is')
      .option('--json', 'diagnostics as JSON')
      .option('--watch', 'compile again whenever the cluster file is saved'),
  run: (options: CompileOptions) =>
    compileOrWatch(options, printFileFailure) ||
    runCompilerCommand(() => compileGitHubFiles(options), printFileFailure),
};

const printFileFailure = (message: string): void =>
  printJsonFailure({ code: 'E_FILE', message, hint: 'Correct the path or its permissions.' });

function compileGitHubFiles(options: CompileOptions): number {
  compileWindowSchedule(options);
  return compileCodeOwners(options);
}

/** Keeps the times of the workflow `window` in step with the clusters. A repository without it may have a timer instead. */
function compileWindowSchedule({ cluster, check }: CompileOptions): void {
  // A workflow may have started this, and GitHub refuses its push if that changes a workflow.
  if (process.env[DURING_UPDATE_VARIABLE] !== undefined) return;

  const top = repositoryRootOf(cluster);
  const gap = readScheduleGap(top);
  if (gap?.text == null) return;

  if (check !== true) writeFileAtomically(join(top, WINDOW_WORKFLOW_PATH), gap.text);
  printNotice(
    check === true
      ? `warning: ${gap.sentence}`
      : `${WINDOW_WORKFLOW_PATH} has new times. Commit it too.`,
  );
}

/** Keeps CODEOWNERS in step with the operators. @returns the exit code: 2 if `--check` finds its block stale */
function compileCodeOwners({ cluster, check }: CompileOptions): number {
  const top = repositoryRootOf(cluster);
  for (const mistake of mistakesInOperators(readOperators(top))) printNotice(`warning: ${mistake}`);

  const gap = readCodeOwnersGap(top);
  if (gap === null || gap.kind === 'foreign') return 0;

  if (check === true) {
    printNotice(codeOwnersGapSentence(gap));
    return gap.kind === 'stale' ? 2 : 0;
  }

  writeFileAtomically(join(top, gap.path), gap.text);
  printNotice(`${gap.path} is written from ${OPERATORS_FILE}.`);
  return 0;
}
