import { createTwoFilesPatch } from 'diff';
import { PACKAGE_JSON } from './new-commands.ts';
import type { ProgramRelease, TextsByPath } from './release.ts';

/** A workflow that its owner has changed, or that the run may not write. */
export interface ManualWorkflowChange {
  readonly path: string;
  /** '' for a workflow that the old release did not have. */
  readonly from: string;
  readonly to: string;
}

export interface UpdatePlan {
  readonly write: TextsByPath;
  /** Files that only the old release had. */
  readonly remove: readonly string[];
  readonly byHand: readonly ManualWorkflowChange[];
}

/**
 * Plans what an update does to the files of a repository.
 * @param there the files of the repository
 * @param mayWriteWorkflows false for a workflow's token, which GitHub does not let write workflows
 */
export function planUpdate(
  old: ProgramRelease,
  next: ProgramRelease,
  there: TextsByPath,
  mayWriteWorkflows: boolean,
): UpdatePlan {
  const write = new Map(Object.entries(next.action).filter(([path, text]) => there.get(path) !== text));
  const byHand: ManualWorkflowChange[] = [];
  for (const [path, to] of Object.entries(next.workflows)) {
    const from = old.workflows[path] ?? '';
    if (from === to || there.get(path) === to) continue;
    // A person who deleted a workflow does not want its next version.
    if (from !== '' && !there.has(path)) continue;
    if (mayWriteWorkflows && (there.get(path) ?? '') === from) write.set(path, to);
    else byHand.push({ path, from, to });
  }
  const ofProgram = Object.keys(old.action).filter(path => path !== PACKAGE_JSON);
  const remove = ofProgram.filter(path => there.has(path) && !(path in next.action));
  return { write, remove, byHand };
}

/** Returns the lines that a person changes in a workflow. */
export const workflowPatch = ({ path, from, to }: ManualWorkflowChange): string =>
  createTwoFilesPatch(path, path, from, to, undefined, undefined, { context: 3 })
    .split('\n')
    .filter(line => !/^=+$/.test(line))
    .join('\n')
    .trimEnd();
