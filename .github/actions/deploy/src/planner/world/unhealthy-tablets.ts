import { allBackends, blacklistedBackends, type ClusterView, isNodeUp } from './cluster-view.ts';
import { majority } from './gates/frontend-majority.ts';
import { maxBackendsDown } from './gates/stopping-backends.ts';

/** A tablet that StarRocks has yet to repair or to move. */
export interface UnhealthyTablet {
  /** `database.table` */
  readonly table: string;
  /** The tablet belongs to one of StarRocks' internal tables, which no client writes to. */
  readonly is_internal: boolean;
  /** The number of replicas that it should have. */
  readonly wanted_replicas: number;
  /** BackendIds of the replicas that have missed no write. Their BEs may be down. */
  readonly up_to_date_backend_ids: readonly string[];
  /** How many writes its oldest replica lacks; 0 if none lags. */
  readonly versions_behind: number;
}

/**
 * Returns the tablets that take writes now, and would take none without these BEs. Those with one or two replicas are
 * left out: no wait helps them.
 * @param keys of the BEs that are to stop
 */
export function tabletsLosingMajority(
  v: ClusterView,
  keys: readonly string[],
  tablets: readonly UnhealthyTablet[],
): UnhealthyTablet[] {
  const listed = new Set(blacklistedBackends(v));
  const idsOf = (nodes: ClusterView['backends']) => new Set(nodes.map(({ row }) => row?.id));
  const ailing = idsOf(allBackends(v).filter(node => !isNodeUp(node, v.progress) || listed.has(node)));
  const stopping = idsOf(allBackends(v).filter(node => keys.includes(node.key)));
  const working = new Set(v.rows?.backends.flatMap(({ id, alive }) => (alive && !ailing.has(id) ? id : [])));
  return tablets.filter(({ is_internal, wanted_replicas, up_to_date_backend_ids }) => {
    const now = up_to_date_backend_ids.filter(id => working.has(id));
    const then = now.filter(id => !stopping.has(id));
    return (
      !is_internal &&
      maxBackendsDown(wanted_replicas) > 0 &&
      now.length >= majority(wanted_replicas) &&
      then.length < majority(wanted_replicas)
    );
  });
}
