import { formatBytes, mebibyte } from '#compiler/base/byte-size.ts';
import { memLimitOfContainer } from '#compiler/rules/memory.ts';
import { parsePercentage } from '#compiler/rules/size.ts';
import type { RunningNode } from '../../remote/machine/observation/inventory-types.ts';
import type { HostImportContext } from './import-context.ts';
import { importedJvmOptions } from './imported-conf.ts';

/** The share of a machine for the heap and the BE together, and the least that is of use to a BE, in percent. */
const USABLE_PERCENT = 90;
const LEAST_BE_PERCENT = 10;

/**
 * Returns the `mem_limit` for cluster.yaml of a BE or CN that runs with `limit`.
 *
 * StarRocks' defaults promise an FE and a BE more than a machine below 80 GiB has, and a deploy refuses that. A node
 * without a container restarts anyway, so it gets a limit that fits. A container keeps its limit, which `adopt` compares.
 */
export function importedMemLimit(
  limit: string,
  node: RunningNode | undefined,
  source: HostImportContext,
): string {
  const { machine, inventory, release, addNote } = source;
  const containerBytes = node?.container?.memory_limit_bytes;
  const machineBytes = inventory?.memory_bytes ?? Number.POSITIVE_INFINITY;
  // StarRocks takes its share of the smaller of the two.
  if (containerBytes !== undefined && containerBytes < machineBytes)
    return memLimitOfContainer(limit, containerBytes);

  const fe = inventory?.nodes.find(({ kind }) => kind === 'fe');
  const heapBytes = ((fe && importedJvmOptions(fe, release))?.heapMib ?? 0) * mebibyte;
  const heapPercent = (100 * heapBytes) / machineBytes;
  const exceedsMachine = heapPercent + (parsePercentage(limit) ?? 0) > 100;
  if (node === undefined || !exceedsMachine) return limit;

  const fitting = Math.floor(USABLE_PERCENT - heapPercent);
  const isAlone = machine.backends.length + machine.compute_nodes.length === 1;
  const problem = `a heap of ${formatBytes(heapBytes)} and a \`mem_limit\` of ${limit} exceed the memory of ${machine.address}, which a deploy refuses`;
  if (node.container !== null || !isAlone || fitting < LEAST_BE_PERCENT) {
    addNote(`${problem}: lower one of them`);
    return limit;
  }

  addNote(`${problem}, so the import changes mem_limit ${limit} → ${fitting}%`);
  return `${fitting}%`;
}
