/** `start` starts only containers that are stopped. It must not look like a repair of a node that hangs. */

import { anyOf, command, way } from '#compiler/base/way-out.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { unhealthyNodes } from '../../diagnose/evidence.ts';
import type { Deviation } from '../../planner/verify/deviation.ts';
import {
  type ClusterNode,
  type RunRequest,
  readOnlyView,
  requestIncludesHost,
  requestIncludesService,
} from '../../planner/world/cluster-view.ts';
import { isContainerRunning } from '../../planner/world/nodes/node-state.ts';
import { placeOfNode } from '../../planner/world/refusal.ts';
import type { World } from '../../planner/world/world.ts';

/** Returns a warning for each chosen node that runs but does not work; [] for other verbs than `start`. */
export function hungNodeWarnings(
  desired: ClusterJson,
  request: RunRequest | undefined,
  world: World | null,
): Deviation[] {
  if (request?.intent !== 'start' || world === null) return [];

  const isChosen = ({ host, service }: ClusterNode) =>
    requestIncludesHost(request, host.address) && requestIncludesService(request, service.name);
  // Without the leader's row, a node may only be waiting for the others.
  const isHung = (node: ClusterNode) => node.row !== null && isContainerRunning(node);

  return unhealthyNodes(readOnlyView(desired, world))
    .filter(node => isChosen(node) && isHung(node))
    .map(node => ({
      kind: 'dead',
      severity: 'warning',
      node: node.key,
      expected: 'a node that works',
      found: 'a running container whose node does not work',
      message: 'Its container runs already, but the node does not work.',
      ...anyOf(
        way`If it hangs, run ${command('restart', placeOfNode(node))}.`,
        way`For the cause, run ${command('diagnose')}.`,
      ),
    }));
}
