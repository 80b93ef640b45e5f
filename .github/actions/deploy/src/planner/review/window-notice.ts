import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { FREEZE } from '#compiler/contract/restart-window.ts';
import { findWaitingWork } from '../due/waiting-work.ts';
import { countNodesByNoun } from '../world/nodes/placement.ts';
import type { World } from '../world/world.ts';

/** Says which nodes wait for the restart window; [] if none does. A review cannot know the time of the merge. */
export function restartWindowNotice(head: ClusterJson, world: World): string[] {
  const work = findWaitingWork(head, world);
  if (work === null) return [];

  const services = work.nodes.flatMap(({ service }) => service ?? []);
  const when =
    work.window === FREEZE
      ? `the end of the freeze (restart_window: ${FREEZE})`
      : `the window ${work.window}`;
  return [
    `Restarting or removing ${countNodesByNoun(services)} waits for ${when}. The rest is deployed at once.`,
  ];
}
