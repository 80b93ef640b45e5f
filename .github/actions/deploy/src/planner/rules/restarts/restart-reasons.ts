import { forcedRestartReasons } from '#compiler/emit/kept-digests.ts';
import { renderSize } from '#compiler/rules/size.ts';
import {
  type ClusterNode,
  type ClusterView,
  staleFiles,
  whyAdoptedContainerMustGo,
} from '../../world/cluster-view.ts';
import type { DataMove } from '../../world/disks/data-moves.ts';
import { undeclaredStorageFolders } from '../../world/nodes/placement.ts';
import type { MemoryChange } from '../../world/world.ts';

/** Names where the data goes: `its data moves to /data1/be`. */
export const describeDataMoves = (moves: readonly DataMove[]): string =>
  `its data moves to ${moves.map(({ newFolder }) => newFolder).join(' and ')}`;

/**
 * Describes why the node restarts: changed container values, changed settings or files, and storage that it gives up.
 */
export function describeNodeChange(view: ClusterView, node: ClusterNode): string {
  const { key, service, container } = node;

  const unusedFolders = container === null ? [] : undeclaredStorageFolders(service, container);
  const storageNote =
    unusedFolders.length === 0
      ? ''
      : `; it no longer uses ${unusedFolders.join(' and ')} (no tablets there)`;

  const reasons = [
    whyAdoptedContainerMustGo(node) ?? undefined,
    view.world.definition_changes_by_node?.[key],
    describeFileChanges(view, node),
  ].filter(reason => reason !== undefined);
  if (reasons.length > 0) return `${reasons.join(', ')}${storageNote}`;

  const memoryChange = view.world.memory_changes_by_node?.[key];
  const reason =
    memoryChange?.from_digest === undefined
      ? 'its definition differs'
      : describeMemoryChange(memoryChange);
  return `${reason}${storageNote}`;
}

/** A node gets these scripts with a secret, `run_as` or `extra_hosts`. The reason names that key instead. */
const WRAPPER_SCRIPT = /^run\/bin\/(with-secrets|as-user|with-names)\.sh$/;

/** Names the changed settings if all are known, or else why this version restarts the node, or else the changed files. */
function describeFileChanges(
  { world }: ClusterView,
  { key, host, service, machine }: ClusterNode,
): string | undefined {
  const isNewWrapper = (path: string): boolean =>
    WRAPPER_SCRIPT.test(path) && machine?.file_hashes[path] === undefined;
  const stalePaths = new Set(
    machine === null ? [] : staleFiles(host, machine).filter(path => !isNewWrapper(path)),
  );
  const changedPaths = host.files
    .filter(file => file.service === service.name && stalePaths.has(file.path))
    .map(file => file.path);

  const changeTextOf = (path: string) => world.change_texts_by_conf?.[`${host.address}/${path}`];
  const changeTexts = changedPaths.map(changeTextOf).filter(text => text !== undefined);
  // An env file without a text differs only in variables that a member does not read.
  const textsCoverAllFiles = changedPaths.every(
    path => changeTextOf(path) !== undefined || path.endsWith('.env'),
  );
  if (textsCoverAllFiles && changeTexts.length > 0) return changeTexts.join(', ');

  const forcedReasons = forcedRestartReasons(service.name);
  if (forcedReasons.length > 0) return forcedReasons.join(', ');

  const hasOnlyUnreadChanges = world.change_texts_by_conf !== undefined && textsCoverAllFiles;
  const hasOtherReason =
    (world.definition_changes_by_node?.[key] ?? world.memory_changes_by_node?.[key]) !== undefined;
  if (changedPaths.length === 0 || (hasOnlyUnreadChanges && hasOtherReason)) return undefined;

  return `${changedPaths.join(', ')} ${changedPaths.length === 1 ? 'differs' : 'differ'}`;
}

/** Describes a change of a container's memory limit, such as `memory limit 2G → 5G`. */
export const describeMemoryChange = ({ old_limit_bytes, new_limit_bytes }: MemoryChange): string =>
  `memory limit ${describeLimit(old_limit_bytes)} → ${describeLimit(new_limit_bytes)}`;

const describeLimit = (bytes: number): string => (bytes === 0 ? 'none' : renderSize(bytes));
