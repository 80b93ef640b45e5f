import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { FREEZE } from '#compiler/contract/restart-window.ts';
import { makePlan } from '../plan/plan.ts';
import { isWaitForWindow, withClosedWindow } from '../plan/window-plan.ts';
import { FULL_DEPLOY } from '../world/cluster-view.ts';
import { countNodesByNoun } from '../world/nodes/placement.ts';
import type { World } from '../world/world.ts';

/** Says which nodes wait for the restart window; [] if none does. A review cannot know the time of the merge. */
export function restartWindowNotice(head: ClusterJson, world: World): string[] {
  const { restart_window } = head;
  if (restart_window === undefined) return [];

  const { postponed } = makePlan(head, world, withClosedWindow(FULL_DEPLOY));
  const services = postponed.filter(isWaitForWindow).flatMap(({ service }) => service ?? []);
  if (services.length === 0) return [];

  const when =
    restart_window === FREEZE ? `the end of the freeze (restart_window: ${FREEZE})` : `the window ${restart_window}`;
  return [`Restarting or removing ${countNodesByNoun(services)} waits for ${when}. The rest is deployed at once.`];
}
