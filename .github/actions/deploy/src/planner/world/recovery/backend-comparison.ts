import { joinWithAnd } from '#compiler/base/message-text.ts';
import { type Advice, anyOf, RUN_AGAIN, way, worded, yamlLine } from '#compiler/base/way-out.ts';
import { allBackends, type BeNode, type ClusterView, isComputeNode } from '../cluster-view.ts';
import { findMisplacedData } from '../disks/misplaced-data.ts';
import { findOlderCopy } from '../disks/older-copies.ts';
import { movedNodes } from '../machines/moved-machines.ts';
import { memoize } from '../memoize.ts';
import {
  adviceForUnmountedDisks,
  describeUnmountedDisks,
  mountAdvice,
} from '../nodes/node-advice.ts';
import { emptiedStorageFolders } from '../nodes/node-state.ts';
import type { BackendRow } from '../nodes/status-rows.ts';
import { isCalledLost, recoverCommand } from './lost-majority.ts';
import { wasDroppedUncompared } from './uncompared-backends.ts';

/**
 * The treatment of a BE or compute node in a recovery. The rule: before the FE takes writes, each member has either reported
 * its tablets, or is dropped because a person has called its data lost. A BE that is ahead of the FE would acknowledge
 * writes, and ignore them (seen on real StarRocks).
 */
export type Comparison =
  /** The run starts the node if it must, and waits for it. */
  | { readonly kind: 'compare' }
  /** cluster.yaml says that its empty disks are lost. The BE starts without them, and the others are compared. */
  | { readonly kind: 'forget-disks' }
  | { readonly kind: 'abandon' }
  /** Its data cannot be compared now, and may come back. `why` is one clause. */
  | { readonly kind: 'refuse'; readonly why: string; readonly advice: Advice }
  /** The run has nothing to do: the node has no part in the cluster, or reports although SSH does not reach it. */
  | { readonly kind: 'none' };

/** An FE keeps the time of a report in memory only, so the report was made to this process. */
export const hasReportedTablets = (row: BackendRow | null): boolean =>
  row?.alive === true && row.last_tablet_report !== undefined;

export function comparisonOf(view: ClusterView, node: BeNode): Comparison {
  const { machine, row, host } = node;
  if (machine === null)
    return { kind: hasReportedTablets(row) && !isComputeNode(node) ? 'none' : 'abandon' };
  if (wasDroppedUncompared(view, node)) return { kind: 'abandon' };

  const isLeaving = view.leavingBackends.includes(node);
  const isMember =
    row !== null || view.rows === null || movedNodes(view).some(moved => moved.node === node);
  if (isLeaving && !isMember) return { kind: 'none' };

  const isBroken = isCalledLost(view, host.address) && node.state.keepsExiting;
  const hasNoDefinition = isLeaving && node.container === null;
  if (isComputeNode(node)) {
    if (!isMember) return { kind: 'none' };
    return { kind: isBroken || hasNoDefinition ? 'abandon' : 'compare' };
  }

  const withoutUsableData = comparisonByData(view, node);
  if (withoutUsableData !== null) return withoutUsableData;

  // The FE would make a newly registered BE delete its tablets at once (ReportHandler.deleteFromBackend).
  if (!isMember)
    return abandonIfCalledLost(view, node, 'it has data, but the metadata does not know it', null);
  if (hasNoDefinition && (row?.tablet_num ?? 0) > 0) {
    const putBack = worded({ edit: 'revert', host: host.address }, 'put it back into cluster.yaml');
    return abandonIfCalledLost(
      view,
      node,
      'it has no container',
      way`${putBack}, and ${RUN_AGAIN}.`,
    );
  }

  return { kind: isBroken || hasNoDefinition ? 'abandon' : 'compare' };
}

/** Returns null if the state of the BE's data does not decide the comparison. */
function comparisonByData(view: ClusterView, node: BeNode): Comparison | null {
  const { row, host } = node;
  const emptyStorage = () =>
    abandonIfCalledLost(
      view,
      node,
      'the metadata has tablets on it, but its storage is empty',
      mountAdvice(node),
    );

  switch (node.state.data) {
    case 'unmounted':
      return {
        kind: 'refuse',
        why: describeUnmountedDisks(node),
        advice: adviceForUnmountedDisks(node),
      };
    case 'misplaced':
      return {
        kind: 'refuse',
        why: 'its disks have changed places',
        advice: findMisplacedData(node)?.advice ?? mountAdvice(node),
      };
    case 'lost':
    case 'partly-lost':
      return emptiedStorageFolders(node).length > 0
        ? comparisonWithoutDisks(view, node)
        : emptyStorage();
    case 'empty':
      if (row === null) return { kind: 'none' };
      return row.tablet_num === 0 || host.disks_lost === true
        ? { kind: 'abandon' }
        : emptyStorage();
    case 'older':
      return abandonIfCalledLost(
        view,
        node,
        'it has an older copy of its data',
        findOlderCopy(node)?.adviceToKeepData ?? null,
      );
    case 'foreign':
      // Only the recovered FE shows which cluster is ours.
      return view.rows === null
        ? null
        : abandonIfCalledLost(view, node, 'it has the data of another cluster', mountAdvice(node));
    case 'current':
    case 'joining':
    case 'half-joined':
    case 'unknown':
      return null;
  }
}

function abandonIfCalledLost(
  view: ClusterView,
  { host }: BeNode,
  why: string,
  keepData: Advice | null,
): Comparison {
  if (isCalledLost(view, host.address)) return { kind: 'abandon' };

  const giveUp = way`To give its data up, run ${recoverCommand([...(view.request.recovery?.lost ?? []), host.address])}.`;
  return { kind: 'refuse', why, advice: anyOf(keepData, giveUp) };
}

/** `--lost` does not give up an emptied folder: it may name the machine only for an FE on the same missing disk. */
function comparisonWithoutDisks(view: ClusterView, node: BeNode): Comparison {
  const why = `it had data in ${joinWithAnd(emptiedStorageFolders(node))}, which is empty now`;
  if (view.leavingBackends.includes(node))
    return abandonIfCalledLost(view, node, why, mountAdvice(node));
  if (node.host.disks_lost === true)
    return { kind: node.state.data === 'lost' ? 'abandon' : 'forget-disks' };

  const { address: host } = node.host;
  const giveUp = way`If the data is lost, write ${yamlLine('disks_lost', true, { host })} at ${host} in cluster.yaml, and ${RUN_AGAIN}. That gives up the tablets that no other BE has.`;
  return { kind: 'refuse', why, advice: anyOf(mountAdvice(node), giveUp) };
}

export const backendsWithComparison = (view: ClusterView, kind: Comparison['kind']): BeNode[] =>
  allBackends(view).filter(node => comparisonOf(view, node).kind === kind);

/** Returns the members that a recovery drops, also those that neither cluster.yaml nor its history names. */
export const rowsToAbandon = memoize((view: ClusterView): readonly BackendRow[] =>
  (view.rows?.backends ?? []).filter(row => {
    const node = allBackends(view).find(backend => backend.row === row);
    if (node !== undefined) return comparisonOf(view, node).kind === 'abandon';
    return row.is_compute_node === true || !hasReportedTablets(row);
  }),
);
