import type { BeService, CompiledHost, FeService } from '#compiler/contract/cluster-json.ts';
import { type Advice, anyOf, DEPLOY, revertKey, singleWay, way, yamlLine } from '#compiler/health/way-out.ts';
import { backendDataBytes } from '../world/byte-sizes.ts';
import {
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isSelectedAndReachable,
  needsNewContainerDefinition,
  newlyUnhealthyTablets,
  type RunRequest,
  requestIncludesService,
} from '../world/cluster-view.ts';
import {
  type DataMove,
  findDataCopyByPath,
  mountedDataCopies,
  needsDataCopyBeforeRestart,
  pendingDataMoves,
  putOldFolderBack,
  revertOfPendingMove,
} from '../world/data-moves.ts';
import type { DataFolderCopy } from '../world/node-data.ts';
import { hasAllItsData, isServing } from '../world/node-state.ts';
import type { ObservedMachine } from '../world/observed-machine.ts';
import type { Operation } from '../world/operation.ts';
import { nodeServicesOf, undeclaredStorageFolders } from '../world/placement.ts';
import { machineProblem, type Refusal, stopProblem } from '../world/refusal.ts';
import type { PlannerDecision } from '../world/step.ts';
import { nodesWhoseRestartCausesOutage } from './outage.ts';
import { pendingVersionChange } from './release-turns.ts';
import { describeDataMoves } from './restart-reasons.ts';
import { postponeChanges, runStepsDecisionOrNull } from './rule.ts';
import { nodeStep } from './step-builders.ts';
import { waitUntil } from './wait-limit.ts';

/*
 * These rules move existing data when cluster.yaml names another folder for it. The data does not contain its own path,
 * so a complete copy works as well. A BE has much data, which is copied while the BE runs, one BE at a time. Then the
 * BE stops, the rest is copied, and it starts with the copy (`moveDataAndComposeUpOperations`). The old folder keeps
 * its name until the leader has seen all tablets again.
 */

/** Copies the data of the next BE, unless a BE whose copy is ready has to restart first. */
export function copyBackendDataRule(v: ClusterView): PlannerDecision | null {
  const moving = v.backends.filter(
    node =>
      needsNewContainerDefinition(node) &&
      !nodesWhoseRestartCausesOutage(v).has(node) &&
      pendingDataMoves(node.service, node.machine).length > 0,
  );
  if (pendingVersionChange(v) !== null || moving.some(node => !needsDataCopyBeforeRestart(node))) return null;
  const next = moving.find(node => missingRoom(node) === null);
  if (next !== undefined) {
    const folders = pendingDataMoves(next.service, next.machine);
    const { host, service, row } = next;
    const operation: Operation = {
      kind: 'copyData',
      host: host.address,
      service: service.name,
      folders,
      tablet_count: row?.tablet_num ?? 0,
      bytes: row === null ? null : backendDataBytes(row),
    };
    return runStepsDecisionOrNull('copy the data of a BE', [
      nodeStep(next, 'copy', describeDataMoves(folders), [operation]),
    ]);
  }
  return moving.length === 0 ? null : postponeChanges(moving.map(tooSmall));
}

const GB = 2 ** 30;

/** Returns why the new disk is too small; null if it is large enough, or if only the machine's own check can tell. */
function missingRoom({ service, machine, row }: BeNode): string | null {
  const [move] = pendingDataMoves(service, machine);
  // The leader shows the BE's total size, not the size of each folder.
  const others = service.folders.filter(({ use, host }) => use === 'storage' && host !== move?.newFolder);
  const needs = row === null ? null : backendDataBytes(row);
  const free = machine?.disks.find(({ path }) => path === move?.newFolder)?.free_bytes;
  const isBegun = machine?.data_copies?.some(({ path }) => path === move?.newFolder) ?? false;
  if (move === undefined || needs === null || free === undefined || others.length > 0 || isBegun) return null;
  return free > needs ? null : `${Math.ceil(needs / GB)} GB must go there, and ${Math.floor(free / GB)} GB are free`;
}

const otherFolder = (hint: string): Advice => singleWay({ edit: 'set', key: 'folders' }, hint);

const tooSmall = (node: BeNode) =>
  stopProblem(
    node,
    'E_DATA_MOVED',
    `The data of ${node.service.name} on ${node.host.address} cannot move to ${pendingDataMoves(node.service, node.machine)[0]?.newFolder}: ${missingRoom(node)}.`,
    anyOf(
      otherFolder('Name a folder on a larger disk in cluster.yaml,'),
      way`or ${revertKey('folders', 'the old folder again')}.`,
    ),
  );

/** An FE that joins again has its metadata renamed. Returns null if no move of that metadata is pending. */
export function whyMoveKeepsFromRejoining(node: FeNode, purpose: 'change its role' | 'join again'): Refusal | null {
  const revert = revertOfPendingMove(node);
  if (revert === null) return null;
  return stopProblem(
    node,
    'E_DATA_MOVED',
    `The FE on ${node.host.address} cannot ${purpose} and move its metadata in one deploy.`,
    way`For now, ${revert}. Move the metadata with the next commit.`,
  );
}

/** Whether the node is up again and, if it is a BE, the leader shows all the tablets that it had before the move. */
function hasAllTablets(v: ClusterView, node: ClusterNode, copies: readonly DataFolderCopy[]): boolean {
  const { row } = node;
  if (row === null || !isServing(node)) return false;
  if (!('tablet_num' in row)) return true;
  // Until the BE has reported, the leader shows the tablets from before the restart.
  if (row.last_tablet_report === undefined || row.last_tablet_report < (row.last_start_time ?? '')) return false;
  const before = Math.max(...copies.map(({ tablet_count = 0 }) => tablet_count));
  const unhealthy = newlyUnhealthyTablets(v);
  // A lower tablet count is fine if no more tablets are unhealthy than before: somebody may have dropped a table.
  return row.tablet_num >= before || (unhealthy.known && unhealthy.value === 0);
}

/** Gives old data folders another name, once their nodes work with the copies. */
export function renameOldDataFoldersRule(v: ClusterView): PlannerDecision | null {
  const arrived = [...v.frontends, ...v.backends].flatMap(node => {
    const copies = mountedDataCopies(node.service, node.machine);
    return isSelectedAndReachable(node) && copies.length > 0 ? [{ node, copies }] : [];
  });
  const done = arrived.filter(({ node, copies }) => hasAllTablets(v, node, copies));
  const [first] = arrived.filter(one => !done.includes(one) && isServing(one.node));
  if (done.length === 0 && first !== undefined) {
    return waitUntil(v, 'be_ready', `the leader shows all tablets of ${first.node.key} again`, [first.node]);
  }
  return runStepsDecisionOrNull(
    'rename old data folders',
    done.map(({ node, copies }) => {
      const names = copies
        .map(({ old_folder, old_folder_renamed_to }) => `${old_folder} becomes ${old_folder_renamed_to}`)
        .join(', ');
      const { address: host } = node.host;
      return nodeStep(node, 'rename', names, [{ kind: 'leaveData', host, service: node.service.name, copies }]);
    }),
  );
}

/** Returns one problem for each data folder of the machine that cluster.yaml changes, and that no deploy can move. */
export const unmovableDataProblems = (host: CompiledHost, machine: ObservedMachine, request: RunRequest): Refusal[] =>
  nodeServicesOf(host)
    .filter(({ name }) => requestIncludesService(request, name))
    .flatMap(service => [
      ...pendingDataMoves(service, machine).flatMap(move => {
        const why = whyDataCannotMove(host, machine, service, move);
        return why === null
          ? []
          : [problemOf(host, service, move.oldFolder, `${why.reason}, so it cannot move`, why.advice)];
      }),
      ...tabletsLeft(service, machine).map(folder =>
        problemOf(host, service, folder, 'cluster.yaml says nothing about that folder', TABLETS_LEFT_ADVICE),
      ),
    ]);

const TABLETS_LEFT_ADVICE = anyOf(
  way`${revertKey('folders', 'put the folder back')}: it holds tablets, or this could not be checked. Only a folder without tablets can be removed.`,
  way`To remove its disk anyway, take the BE out (${yamlLine('be', 'none')}), ${DEPLOY} until it is drained and gone, and add it again without that folder.`,
);

function tabletsLeft(service: FeService | BeService, machine: ObservedMachine): string[] {
  const container = machine.containers.find(one => one.service === service.name);
  if (service.kind === 'fe' || container === undefined) return [];
  return undeclaredStorageFolders(service, container).filter(
    folder => !machine.undeclared_empty_folders.includes(folder),
  );
}

const problemOf = (
  { address }: CompiledHost,
  { name }: FeService | BeService,
  folder: string,
  reason: string,
  advice: Advice,
): Refusal =>
  machineProblem('E_DATA_MOVED', address, `${name} on ${address} keeps data in ${folder}, but ${reason}.`, advice);

/** Returns why the data cannot move there by itself, and what to write instead; null if it can. */
function whyDataCannotMove(
  host: CompiledHost,
  machine: ObservedMachine,
  service: FeService | BeService,
  { oldFolder, newFolder }: DataMove,
): { readonly reason: string; readonly advice: Advice } | null {
  const { address } = host;
  const back = putOldFolderBack({ oldFolder, newFolder });
  const copy = findDataCopyByPath(machine, newFolder);
  if (machine.occupied_new_folders?.includes(newFolder) || (copy !== undefined && copy.old_folder !== oldFolder)) {
    const key = service.kind === 'fe' ? 'image/VERSION' : 'cluster_id';
    const own = `If you have copied the data there while the node was stopped, name the folder that has the file ${key}, and give ${oldFolder} another name.`;
    return {
      reason: `${newFolder} is not empty`,
      advice: anyOf(otherFolder('Name an empty folder in cluster.yaml,'), way`or ${back}.`, otherFolder(own)),
    };
  }
  if (
    machine.containers.some(({ mount_sources_by_target }) => Object.values(mount_sources_by_target).includes(newFolder))
  ) {
    const hint = `Data folders are known by their places in the list. Keep their order, or name an empty folder.`;
    return { reason: `${newFolder} is in use`, advice: otherFolder(hint) };
  }
  if (nodeServicesOf(host).some(({ folders }) => folders.some(folder => folder.host === oldFolder))) {
    const hint = `Data folders are known by their places in the list. To add a folder, write it after the others: ${oldFolder} comes first.`;
    return { reason: `${oldFolder} would be used as well`, advice: otherFolder(hint) };
  }
  if (`${newFolder}/`.startsWith(`${oldFolder}/`)) {
    return {
      reason: `${newFolder} is inside of it`,
      advice: anyOf(otherFolder('Name a folder outside in cluster.yaml,'), way`or ${back}.`),
    };
  }
  if (machine.containers.some(one => one.service === service.name && one.digest === service.digest)) {
    return {
      reason: `somebody has changed that by hand, because cluster.yaml says ${newFolder}`,
      advice: way`In cluster.yaml, ${back}.`,
    };
  }
  if (leavesState(service, machine)) {
    const key = service.kind === 'fe' ? 'folders: { fe_meta: /disk/meta }' : 'be: { storage: [{ path: /disk/be }] }';
    return {
      reason: 'deploy_dir has changed',
      advice: way`${revertKey('deploy_dir', 'put the old deploy_dir back')}. To move only the data, name its new folder at ${address}: \`${key}\`.`,
    };
  }
  if (hasAllItsData({ machine, service })) return null;
  return {
    reason: 'a part of it is missing',
    advice: way`For now, ${back}. The data can move when the node works again.`,
  };
}

/** Whether the node's `state/` would move with deploy_dir, so that the machine loses its records of the node. */
function leavesState({ folders, name }: FeService | BeService, { containers }: ObservedMachine): boolean {
  const mounts = containers.find(one => one.service === name)?.mount_sources_by_target ?? {};
  return folders.some(({ use, container, host }) => use === 'state' && (mounts[container] ?? host) !== host);
}
