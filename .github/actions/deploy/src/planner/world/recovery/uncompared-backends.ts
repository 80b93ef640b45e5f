import type { ClusterNode, ClusterView } from '../cluster-view.ts';
import { movedNodes } from '../machines/moved-machines.ts';
import { declaredEndpoint } from '../nodes/placement.ts';

/*
 * A BE that a recovery could not compare may hold other rows under the versions that the cluster has given out since.
 * So the recovery drops that BE, and the FE machines keep its endpoint (`address:port`) until it has joined again with
 * empty storage.
 */

/** Returns the endpoints that any reached machine has on record, sorted. */
export const recordedUncomparedEndpoints = ({ machines }: ClusterView): string[] =>
  [
    ...new Set([...machines.values()].flatMap(({ fe }) => fe.state.uncompared_backends ?? [])),
  ].sort();

/**
 * Whether this may be a BE that a recovery has dropped without comparing it. Addresses and ports change after a disaster,
 * so that is true of every BE without a row, for as long as the record has any entry.
 */
export const mayBeUncompared = (view: ClusterView, node: ClusterNode): boolean =>
  view.rows !== null &&
  node.row === null &&
  recordedUncomparedEndpoints(view).length > 0 &&
  movedNodes(view).every(moved => moved.node !== node);

/** Whether the record names this very BE, so that a person has given up its data already. */
export const wasDroppedUncompared = (view: ClusterView, node: ClusterNode): boolean =>
  mayBeUncompared(view, node) && recordedUncomparedEndpoints(view).includes(declaredEndpoint(node));
