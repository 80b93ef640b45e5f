import { joinWithAnd } from '#compiler/base/message-text.ts';
import { type Advice, way } from '#compiler/base/way-out.ts';
import type { ClusterNode } from '../cluster-view.ts';
import { RUN_DEPLOY } from '../nodes/node-advice.ts';
import { isDown } from '../nodes/node-state.ts';

export const REPLACE_ADOPTED_CONTAINER = way`${RUN_DEPLOY}: that replaces the container, and keeps its data.`;

/** Names the compiled files that keep an adopted container from starting, and says what to do; null if none does. */
export function findOverwrittenFiles(
  node: ClusterNode,
): { readonly paths: string; readonly advice: Advice } | null {
  const files = node.container?.overwritten_files;
  if (files === undefined) return null;

  const needsNewContainer = isDown(node) || files.some(({ is_shared }) => is_shared);
  return {
    paths: joinWithAnd(files.map(({ path }) => path)),
    advice: needsNewContainer
      ? REPLACE_ADOPTED_CONTAINER
      : way`${RUN_DEPLOY} before anything restarts it: that restores its files without a restart.`,
  };
}
