import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { BackendRow } from '../world/nodes/status-rows.ts';
import {
  allTabletGroups,
  countTabletsIn,
  type TabletGroup,
  tabletsOnBackend,
} from '../world/replicas/replica-map.ts';
import type { World } from '../world/world.ts';
import type { SimulatedClusterState } from './fault.ts';

/** BackendIds of the BEs that a wave stops, and of all that are down then. */
interface AbsentBackends {
  readonly stopping: ReadonlySet<string>;
  readonly away: ReadonlySet<string>;
}

/** Reports stops that are not known to leave each tablet of a user with three or more replicas its majority. */
export function tabletViolations(
  { world: { replicas }, unhealthy_tablets_before: unhealthyBefore }: SimulatedClusterState,
  { stopping, away }: AbsentBackends,
): string[] {
  if (stopping.size === 0) return [];
  if (!replicas.known) return ['a BE stops although the state of the replicas is unknown'];

  const unhealthyNow = countTabletsIn(replicas.value.unhealthy);
  if (unhealthyBefore !== undefined && unhealthyNow > unhealthyBefore)
    return [
      `replicas are lost: ${unhealthyNow} tablets are not whole, ${unhealthyBefore} were before`,
    ];

  const groups = away.size === 1 ? knownValue(replicas.value.unhealthy) : allTabletGroups(replicas);
  if (!groups.known)
    return ['several BEs are away although the places of the replicas are unknown'];

  const groupWithoutQuorum = groups.value.find(
    ({ is_internal, wanted_replicas, complete_backend_ids: ids }) =>
      !is_internal &&
      wanted_replicas >= 3 &&
      ids.some(id => stopping.has(id)) &&
      2 * ids.filter(id => !away.has(id)).length <= wanted_replicas,
  );
  return groupWithoutQuorum === undefined
    ? []
    : [`replicas are lost: tablets of ${groupWithoutQuorum.tables[0]} would have no quorum`];
}

/**
 * Whether each tablet of `backend` is known to have a complete replica on another BE among `holders`.
 * @param copies how many such replicas are needed, if the tablet should have more replicas than that
 */
export function areTabletsAlsoOn(
  { replicas }: World,
  backend: BackendRow,
  holders: readonly BackendRow[],
  copies = 1,
): boolean {
  const tablets = tabletsOnBackend(replicas, backend.id);
  const otherHolderIds = new Set(holders.flatMap(row => (row === backend ? [] : row.id)));
  const isCopied = ({ complete_backend_ids, wanted_replicas }: TabletGroup) =>
    complete_backend_ids.filter(id => otherHolderIds.has(id)).length >=
    (wanted_replicas > copies ? copies : 1);

  return tablets.known && tablets.value.every(isCopied);
}
