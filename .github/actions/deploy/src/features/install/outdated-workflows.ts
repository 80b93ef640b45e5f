/** The weekly update cannot write workflows, and `update` keeps those that people have edited. So they can lag. */
import { basename, join } from 'node:path';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { ACTION_IN_WORKFLOWS, BUNDLED_WORKFLOWS } from './program-files.ts';
import { isNewerProgramVersion } from './program-version.ts';
import { readBytesIfExists } from './read-if-exists.ts';
import type { ProgramRelease, TextsByPath } from './release.ts';

/** Returns the version in which a workflow last changed. Its line survives the edits of users; before 0.6.0 there was none. */
export const versionOfWorkflow = (text: string): string =>
  /^# Last changed in starrocks-ha (\d+\.\d+\.\d+)/m.exec(text)?.[1] ?? '0.5.0';

/** A workflow of the user's own may have the name of one of ours. */
const usesOurAction = (text: string): boolean => text.includes(ACTION_IN_WORKFLOWS);

export const isWorkflowOutdated = (text: string, current: string): boolean =>
  usesOurAction(text) && isNewerProgramVersion(versionOfWorkflow(current), versionOfWorkflow(text));

const ADDED_IN: Readonly<Record<string, string>> = {
  '.github/workflows/compile.yml': '0.6.0',
  '.github/workflows/window.yml': '0.11.0',
};

/**
 * Whether a missing workflow has yet to arrive, and was not deleted: another one is still older than it, although that
 * one has changed since.
 * @param repositoryFiles the files of the repository
 */
export function isWorkflowNewerThan(
  path: string,
  released: ProgramRelease['workflows'],
  repositoryFiles: TextsByPath,
): boolean {
  const added = ADDED_IN[path];
  if (added === undefined) return false;

  const isOlder = (text: string): boolean => isNewerProgramVersion(added, versionOfWorkflow(text));
  return Object.entries(released).some(([otherPath, current]) => {
    const copy = repositoryFiles.get(otherPath) ?? '';
    return usesOurAction(copy) && isOlder(copy) && !isOlder(current);
  });
}

/** Returns the file names of the repository's workflows that are older than this program. */
export const outdatedWorkflows = (top: string): string[] =>
  Object.entries(BUNDLED_WORKFLOWS)
    .filter(([path, current]) =>
      isWorkflowOutdated(readBytesIfExists(join(top, path))?.toString() ?? '', current),
    )
    .map(([path]) => basename(path));

export const outdatedWorkflowsWarning = (names: readonly string[]): string =>
  `These workflows are older than the program, and may lack its approvals and alerts: ${names.join(', ')}. Run ${quoteCommand('update')}.`;
