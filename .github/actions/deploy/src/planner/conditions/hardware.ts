import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { nodeServicesOf } from '../world/placement.ts';
import { conditionFromShellProbes, type MachineCondition, numericProbeCheck } from './condition.ts';

const gib = (bytes: number): string => `${(bytes / 2 ** 30).toFixed(1)} GiB`;

/** Bytes of `80%` or `50G` on a machine with that much memory. */
function memLimit(limit: string, machine: number): number {
  const [, amount = '0', unit = ''] = /^(\d+)([%KMGT]?)$/.exec(limit) ?? [];
  return unit === '%' ? (Number(amount) / 100) * machine : Number(amount) * 1024 ** ['', ...'KMGT'].indexOf(unit);
}

const neededMemory = ({ fe, be }: CompiledHost, machine: number): number =>
  be.reduce((sum, { mem_limit }) => sum + memLimit(mem_limit, machine), (fe?.heap_mib ?? 0) * 2 ** 20);

const LOWER_MEMORY_HINT =
  'Set `resources: { memory: … }` for this host to what the machine has, or lower `fe_heap` and `mem_limit`';

export const HAS_ENOUGH_MEMORY: MachineCondition = {
  name: 'memory for FEs and BEs',
  on: 'nodes',
  before: 'anything',
  refuses: 'E_MEMORY',
  asks: null,
  wrong: ({ host, machine: { memory } }) => {
    const needed = neededMemory(host, memory);
    const seen = `FE heap and BE mem_limit of ${host.address} need ${gib(needed)} and the machine has ${gib(memory)}.`;
    return needed > memory && seen;
  },
  why: 'Linux kills FEs and BEs that need more memory than there is.',
  fix: { todo: LOWER_MEMORY_HINT, command: 'free -h' },
};

export const HAS_AVX2 = conditionFromShellProbes({
  name: 'AVX2',
  on: 'be',
  before: 'add',
  refuses: 'E_NO_AVX2',
  // Prints `-` on processors other than x86-64: they have no AVX2, and their StarRocks images do not need it.
  asks: {
    avx2: 'if [ "$(uname -m)" != x86_64 ]; then echo -; elif grep -qw avx2 /proc/cpuinfo; then echo yes; else echo no; fi',
  },
  wrong: ({ avx2 }, { host }) => avx2 === 'no' && `The processor of ${host.address} has no AVX2.`,
  why: 'A BE is built for AVX2, and ends at once without it.',
  fix: {
    todo: 'Give the virtual machine the processor type "host", or move the BE to another machine',
    command: 'grep -c avx2 /proc/cpuinfo',
  },
});

/** Expands a list with ranges, such as `0,2-3`, into its numbers. */
const numbersIn = (list: string): number[] =>
  list.split(',').flatMap(part => {
    const [first = 0, last = first] = part.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, index) => first + index);
  });

/**
 * Reports a service that its NUMA nodes cannot supply with memory; false if there is none.
 * @param sizes of the machine's NUMA nodes, `0 KIB 1 KIB …`
 */
function outsideNodes(host: CompiledHost, sizes: string): string | false {
  const { address } = host;
  const bytes = new Map([...sizes.matchAll(/(\d+) (\d+)/g)].map(([, node, kib]) => [Number(node), Number(kib) * 1024]));
  for (const { name, memory_nodes, ...service } of nodeServicesOf(host)) {
    if (memory_nodes === undefined) continue;
    const missing = numbersIn(memory_nodes).filter(node => !bytes.has(node));
    if (missing.length > 0)
      return `${address} has no memory on NUMA node ${missing.join(', ')}, which ${name} is to use.`;
    const there = numbersIn(memory_nodes).reduce((sum, node) => sum + (bytes.get(node) ?? 0), 0);
    const needed = service.kind === 'fe' ? service.heap_mib * 2 ** 20 : memLimit(service.mem_limit, there);
    if (needed > there)
      return `${name} of ${address} may use ${gib(needed)}, and NUMA node ${memory_nodes} has ${gib(there)}.`;
  }
  return false;
}

const NUMA = conditionFromShellProbes({
  name: 'memory of NUMA nodes',
  on: 'nodes',
  before: 'start',
  refuses: 'E_MEMORY',
  asks: {
    numa_kib: `cat /sys/devices/system/node/node*/meminfo 2>/dev/null | awk '$3 == "MemTotal:" { printf "%s %s ", $2, $4 }'`,
  },
  wrong: ({ numa_kib }, { host }) => outsideNodes(host, numa_kib),
  why: 'A container bound to NUMA nodes gets no memory elsewhere, and Linux kills it when that is full.',
  fix: { todo: 'Correct `memory_nodes`, or lower `mem_limit` or `fe_heap`', command: 'numactl --hardware' },
});

export const HARDWARE_CONDITIONS: readonly MachineCondition[] = [
  NUMA,
  HAS_AVX2,
  conditionFromShellProbes({
    name: 'processors',
    on: 'nodes',
    before: null,
    refuses: null,
    asks: { cpus: `grep -c '^processor' /proc/cpuinfo` },
    wrong: numericProbeCheck('cpus', (cpus, { host }) => cpus < 4 && `${host.address} has ${cpus} processors.`),
    why: 'StarRocks wants 8 for an FE and 16 for a BE.',
    fix: { todo: 'Use a larger machine, if queries are slow', command: 'nproc' },
  }),
  HAS_ENOUGH_MEMORY,
  {
    name: 'memory',
    on: 'nodes',
    before: null,
    refuses: null,
    asks: null,
    wrong: ({ host, machine: { memory } }) => memory < 8 * 2 ** 30 && `${host.address} has ${gib(memory)} of memory.`,
    why: 'StarRocks wants 16 GB for an FE and 64 GB for a BE.',
    fix: { todo: 'Use a larger machine, if nodes are killed', command: 'free -h' },
  },
  conditionFromShellProbes({
    name: 'memory kills',
    on: 'all',
    before: 'add',
    refuses: null,
    asks: { last_oom_kill: 'kills | tail -n 1' },
    wrong: ({ last_oom_kill: last }, { host }) =>
      last !== '' && `The kernel of ${host.address} killed processes to free memory, at last: ${last}.`,
    why: 'It may kill an FE or a BE next.',
    fix: { todo: LOWER_MEMORY_HINT, command: 'sudo dmesg | grep -i "out of memory"' },
  }),
];
