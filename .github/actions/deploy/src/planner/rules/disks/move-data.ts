import { formatBytes } from '#compiler/base/byte-size.ts';
import { quoteCommand } from '#compiler/base/command-text.ts';
import {
  type Advice,
  anyOf,
  DEPLOY,
  revertKey,
  singleWay,
  way,
  yamlLine,
} from '#compiler/base/way-out.ts';
import type { BeService, CompiledHost, FeService } from '#compiler/contract/cluster-json.ts';
import { STATE_MOUNT } from '#compiler/emit/service-folders.ts';
import { waitsForWindow } from '../../due/now/what-runs-now.ts';
import { backendDataBytes } from '../../world/byte-sizes.ts';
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
} from '../../world/cluster-view.ts';
import {
  type DataMove,
  findDataCopyByPath,
  mountedDataCopies,
  needsDataCopyBeforeRestart,
  pendingDataMoves,
  putOldFolderBack,
  revertOfPendingMove,
} from '../../world/disks/data-moves.ts';
import type { DataFolderCopy } from '../../world/disks/node-data.ts';
import type { ObservedMachine } from '../../world/machines/observed-machine.ts';
import { hasAllItsData, isServing } from '../../world/nodes/node-state.ts';
import { nodeServicesOf, undeclaredStorageFolders } from '../../world/nodes/placement.ts';
import type { Operation } from '../../world/operation.ts';
import { machineProblem, type Refusal, stopProblem } from '../../world/refusal.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { pendingVersionChange } from '../releases/release-turns.ts';
import { nodesWhoseRestartCausesOutage } from '../restarts/outage.ts';
import { describeDataMoves } from '../restarts/restart-reasons.ts';
import { postponeChanges, runStepsDecisionOrNull } from '../rule.ts';
import { nodeStep } from '../step-builders.ts';
import { waitUntil } from '../wait-limit.ts';

/*
 * These rules move existing data when cluster.yaml names another folder for it. The data does not contain its own path,
 * so a complete copy works as well. A BE has much data, which is copied while the BE runs, one BE at a time. Then the
 * BE stops, the rest is copied, and it starts with the copy (`moveDataAndComposeUpOperations`). The old folder keeps
 * its name until the leader has seen all tablets again.
 */

/** Copies the data of the next BE, unless a BE whose copy is ready has to restart first. */
export function copyBackendDataRule(view: ClusterView): PlannerDecision | null {
  const moving = view.backends.filter(
    node =>
      needsNewContainerDefinition(node) &&
      !nodesWhoseRestartCausesOutage(view).has(node) &&
      !waitsForWindow(view, node) &&
      pendingDataMoves(node.service, node.machine).length > 0,
  );
  if (moving.length === 0 || pendingVersionChange(view) !== null) return null;

  const isAnyReadyToRestart = moving.some(node => !needsDataCopyBeforeRestart(node));
  if (isAnyReadyToRestart) return null;

  const next = moving.find(node => whyNewDiskIsTooSmall(node) === null);
  if (next === undefined) return postponeChanges(moving.map(smallDiskProblem));

  return runStepsDecisionOrNull('copy the data of a BE', [copyDataStep(next)]);
}

function copyDataStep(node: BeNode): Step {
  const { host, service, machine, row } = node;
  const folders = pendingDataMoves(service, machine);

  const operation: Operation = {
    kind: 'copyData',
    host: host.address,
    service: service.name,
    folders,
    tablet_count: row?.tablet_num ?? 0,
    bytes: row === null ? null : backendDataBytes(row),
  };
  return nodeStep(node, 'copy', describeDataMoves(folders), [operation]);
}

/** Returns why the new disk is too small; null if it is large enough, or if only the machine's own check can tell. */
function whyNewDiskIsTooSmall({ service, machine, row }: BeNode): string | null {
  const [move] = pendingDataMoves(service, machine);
  if (move === undefined) return null;

  // The leader shows the BE's total size, not the size of each folder.
  const hasOtherStorage = service.folders.some(
    ({ use, host }) => use === 'storage' && host !== move.newFolder,
  );
  const hasCopyBegun = machine?.data_copies?.some(({ path }) => path === move.newFolder) ?? false;
  if (hasOtherStorage || hasCopyBegun) return null;

  const neededBytes = row === null ? null : backendDataBytes(row);
  const freeBytes = machine?.disks.find(({ path }) => path === move.newFolder)?.free_bytes;
  if (neededBytes === null || freeBytes === undefined || freeBytes > neededBytes) return null;

  return `${formatBytes(neededBytes)} must go there, and ${formatBytes(freeBytes)} are free`;
}

const adviceToChangeFolders = (text: string): Advice =>
  singleWay({ edit: 'set', key: 'folders' }, text);

function smallDiskProblem(node: BeNode): Refusal {
  const [move] = pendingDataMoves(node.service, node.machine);
  const message = `The data of ${node.service.name} on ${node.host.address} cannot move to ${move?.newFolder}: ${whyNewDiskIsTooSmall(node)}.`;
  const advice = anyOf(
    adviceToChangeFolders('Name a folder on a larger disk in cluster.yaml,'),
    way`or ${revertKey('folders', 'the old folder again')}.`,
  );
  return stopProblem(node, 'E_DATA_MOVED', message, advice);
}

/** An FE that joins again has its metadata renamed. Returns null if no move of that metadata is pending. */
export function whyMoveKeepsFromRejoining(
  node: FeNode,
  purpose: 'change its role' | 'join again',
): Refusal | null {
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
function hasAllTablets(
  view: ClusterView,
  node: ClusterNode,
  copies: readonly DataFolderCopy[],
): boolean {
  const { row } = node;
  if (row === null || !isServing(node)) return false;
  if (!('tablet_num' in row)) return true;

  // Until the BE has reported, the leader shows the tablets from before the restart.
  if (row.last_tablet_report === undefined || row.last_tablet_report < (row.last_start_time ?? ''))
    return false;

  const tabletsBeforeMove = Math.max(...copies.map(({ tablet_count = 0 }) => tablet_count));
  if (row.tablet_num >= tabletsBeforeMove) return true;

  // A lower tablet count is fine if no more tablets are unhealthy than before: somebody may have dropped a table.
  const newlyUnhealthy = newlyUnhealthyTablets(view);
  return newlyUnhealthy.known && newlyUnhealthy.value === 0;
}

/** Gives old data folders another name, once their nodes work with the copies. */
export function renameOldDataFoldersRule(view: ClusterView): PlannerDecision | null {
  const nodesOnCopies = [...view.frontends, ...view.backends].flatMap(node => {
    const copies = mountedDataCopies(node.service, node.machine);
    return isSelectedAndReachable(node) && copies.length > 0 ? [{ node, copies }] : [];
  });

  const confirmed = nodesOnCopies.filter(({ node, copies }) => hasAllTablets(view, node, copies));
  if (confirmed.length > 0) {
    const steps = confirmed.map(({ node, copies }) => renameOldFoldersStep(node, copies));
    return runStepsDecisionOrNull('rename old data folders', steps);
  }

  const unconfirmed = nodesOnCopies.find(({ node }) => isServing(node))?.node;
  if (unconfirmed === undefined) return null;
  return waitUntil(view, 'be_ready', `the leader shows all tablets of ${unconfirmed.key} again`, [
    unconfirmed,
  ]);
}

function renameOldFoldersStep(node: ClusterNode, copies: readonly DataFolderCopy[]): Step {
  const renames = copies.map(
    ({ old_folder, old_folder_renamed_to }) => `${old_folder} becomes ${old_folder_renamed_to}`,
  );
  const operation: Operation = {
    kind: 'leaveData',
    host: node.host.address,
    service: node.service.name,
    copies,
  };
  return nodeStep(node, 'rename', renames.join(', '), [operation]);
}

/** Returns one problem for each data folder of the machine that cluster.yaml changes, and that no deploy can move. */
export function unmovableDataProblems(
  host: CompiledHost,
  machine: ObservedMachine,
  request: RunRequest,
): Refusal[] {
  const chosenServices = nodeServicesOf(host).filter(({ name }) =>
    requestIncludesService(request, name),
  );

  return chosenServices.flatMap(service => {
    const folderProblem = (folder: string, reason: string, advice: Advice): Refusal => {
      const message = `${service.name} on ${host.address} keeps data in ${folder}, but ${reason}.`;
      return machineProblem('E_DATA_MOVED', host.address, message, advice);
    };

    const blockedMoves = pendingDataMoves(service, machine).flatMap(move => {
      const obstacle = whyDataCannotMove(host, machine, service, move);
      if (obstacle === null) return [];
      return folderProblem(
        move.oldFolder,
        `${obstacle.reason}, so it cannot move`,
        obstacle.advice,
      );
    });
    const abandonedFolders = undeclaredFoldersWithTablets(service, machine).map(folder =>
      folderProblem(folder, 'cluster.yaml says nothing about that folder', TABLETS_LEFT_ADVICE),
    );
    return [...blockedMoves, ...abandonedFolders];
  });
}

const TABLETS_LEFT_ADVICE = anyOf(
  way`${revertKey('folders', 'put the folder back')}: it holds tablets, or this could not be checked. Only a folder without tablets can be removed.`,
  way`To remove its disk anyway, take the BE out (${yamlLine('be', 'none')}), ${DEPLOY} until it is drained and gone, and add it again without that folder.`,
);

/** Returns the storage folders that the BE's container has and cluster.yaml lacks, unless they are known to be empty. */
function undeclaredFoldersWithTablets(
  service: FeService | BeService,
  machine: ObservedMachine,
): string[] {
  const container = machine.containers.find(candidate => candidate.service === service.name);
  if (service.kind === 'fe' || container === undefined) return [];

  const undeclaredFolders = undeclaredStorageFolders(service, container);
  return undeclaredFolders.filter(folder => !machine.undeclared_empty_folders.includes(folder));
}

/** Returns why the data cannot move there by itself, and what to write instead; null if it can. */
function whyDataCannotMove(
  host: CompiledHost,
  machine: ObservedMachine,
  service: FeService | BeService,
  { oldFolder, newFolder }: DataMove,
): { readonly reason: string; readonly advice: Advice } | null {
  const revert = putOldFolderBack({ oldFolder, newFolder });

  const copy = findDataCopyByPath(machine, newFolder);
  const holdsCopyOfOtherFolder = copy !== undefined && copy.old_folder !== oldFolder;
  if (machine.occupied_new_folders?.includes(newFolder) || holdsCopyOfOtherFolder) {
    const markerFile = service.kind === 'fe' ? 'image/VERSION' : 'cluster_id';
    const ifCopiedByHand = `If you have copied the data there while the node was stopped, name the folder that has the file ${markerFile}, and give ${oldFolder} another name.`;
    return {
      reason: `${newFolder} is not empty`,
      advice: anyOf(
        adviceToChangeFolders('Name an empty folder in cluster.yaml,'),
        way`or ${revert}.`,
        adviceToChangeFolders(ifCopiedByHand),
      ),
    };
  }

  const isNewFolderMounted = machine.containers.some(({ mount_sources_by_target }) =>
    Object.values(mount_sources_by_target).includes(newFolder),
  );
  if (isNewFolderMounted) {
    const hint = `Data folders are known by their places in the list. Keep their order, or name an empty folder.`;
    return { reason: `${newFolder} is in use`, advice: adviceToChangeFolders(hint) };
  }

  const isOldFolderDeclared = nodeServicesOf(host).some(({ folders }) =>
    folders.some(folder => folder.host === oldFolder),
  );
  if (isOldFolderDeclared) {
    const hint = `Data folders are known by their places in the list. To add a folder, write it after the others: ${oldFolder} comes first.`;
    return { reason: `${oldFolder} would be used as well`, advice: adviceToChangeFolders(hint) };
  }

  const isInsideOldFolder = `${newFolder}/`.startsWith(`${oldFolder}/`);
  if (isInsideOldFolder) {
    return {
      reason: `${newFolder} is inside of it`,
      advice: anyOf(
        adviceToChangeFolders('Name a folder outside in cluster.yaml,'),
        way`or ${revert}.`,
      ),
    };
  }

  const hasDeclaredDigest = machine.containers.some(
    container => container.service === service.name && container.digest === service.digest,
  );
  if (hasDeclaredDigest) {
    return {
      reason: `somebody has changed that by hand, because cluster.yaml says ${newFolder}`,
      advice: way`In cluster.yaml, ${revert}.`,
    };
  }

  if (wouldLoseStateFolder(service, machine)) {
    const example =
      service.kind === 'fe'
        ? 'folders: { fe_meta: /disk/meta }'
        : 'be: { storage: [{ path: /disk/be }] }';
    return {
      reason: 'deploy_dir has changed',
      advice: way`${revertKey('deploy_dir', 'put the old deploy_dir back')}. To move the whole folder, then run ${quoteCommand('stop --hosts', host.address)}, move it with \`mv\`, and deploy the new deploy_dir. To move only the data, name its new folder at ${host.address}: \`${example}\`.`,
    };
  }

  if (!hasAllItsData({ machine, service })) {
    return {
      reason: 'a part of it is missing',
      advice: way`For now, ${revert}. The data can move when the node works again.`,
    };
  }

  return null;
}

/** Whether the node's `state/` would move with deploy_dir, so that the machine loses its records of the node. */
function wouldLoseStateFolder(
  { folders, name }: FeService | BeService,
  { containers }: ObservedMachine,
): boolean {
  const mounts = containers.find(({ service }) => service === name)?.mount_sources_by_target ?? {};
  const wholeState = mounts[STATE_MOUNT];

  return folders.some(({ use, container, host }) => {
    const mounted =
      wholeState === undefined
        ? mounts[container]
        : container.replace(STATE_MOUNT, () => wholeState);
    return use === 'state' && (mounted ?? host) !== host;
  });
}
