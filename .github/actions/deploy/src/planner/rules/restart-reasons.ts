import { forcedRestartReasons } from '#compiler/emit/kept-digests.ts';
import { renderSize } from '#compiler/rules/size.ts';
import { type ClusterNode, type ClusterView, staleFiles, whyAdoptedContainerMustGo } from '../world/cluster-view.ts';
import type { DataMove } from '../world/data-moves.ts';
import { undeclaredStorageFolders } from '../world/placement.ts';
import type { MemoryChange } from '../world/world.ts';

/** Names where the data goes: `its data moves to /data1/be`. */
export const describeDataMoves = (moves: readonly DataMove[]): string =>
  `its data moves to ${moves.map(({ newFolder }) => newFolder).join(' and ')}`;

/**
 * Describes why the node restarts: changed container values, changed settings or files, and storage that it gives up.
 */
export function describeNodeChange(v: ClusterView, node: ClusterNode): string {
  const { key, service, container } = node;
  const left = container === null ? [] : undeclaredStorageFolders(service, container);
  const without = left.length === 0 ? '' : `; it no longer uses ${left.join(' and ')} (no tablets there)`;
  const known = [
    whyAdoptedContainerMustGo(node) ?? undefined,
    v.world.definition_changes_by_node?.[key],
    changeOfFiles(v, node),
  ].filter(one => one !== undefined);
  if (known.length > 0) return `${known.join(', ')}${without}`;
  const memory = v.world.memory_changes_by_node?.[key];
  return `${memory?.from_digest === undefined ? 'its definition differs' : describeMemoryChange(memory)}${without}`;
}

/** A node gets these scripts with a secret, `run_as` or `extra_hosts`. The reason names that key instead. */
const WRAPPER_SCRIPT = /^run\/bin\/(with-secrets|as-user|with-names)\.sh$/;

function changeOfFiles({ world }: ClusterView, { host, service, machine }: ClusterNode): string | undefined {
  const isNewWrapper = (path: string): boolean => WRAPPER_SCRIPT.test(path) && machine?.file_hashes[path] === undefined;
  const stale = new Set(machine === null ? [] : staleFiles(host, machine).filter(path => !isNewWrapper(path)));
  const own = host.files.filter(file => file.service === service.name && stale.has(file.path)).map(file => file.path);
  const settings = own.map(path => world.change_texts_by_conf?.[`${host.address}/${path}`]);
  // An env file without a text differs only in variables that a member does not read.
  const isTold = own.every((path, at) => settings[at] !== undefined || path.endsWith('.env'));
  const told = settings.filter(text => text !== undefined);
  if (isTold && told.length > 0) return told.join(', ');
  const forced = forcedRestartReasons(service.name);
  if (forced.length > 0) return forced.join(', ');
  return own.length === 0 ? undefined : `${own.join(', ')} ${own.length === 1 ? 'differs' : 'differ'}`;
}

/** Describes a change of a container's memory limit, such as `memory limit 2G → 5G`. */
export const describeMemoryChange = ({ old_limit_bytes, new_limit_bytes }: MemoryChange): string =>
  `memory limit ${[old_limit_bytes, new_limit_bytes].map(bytes => (bytes === 0 ? 'none' : renderSize(bytes))).join(' → ')}`;
