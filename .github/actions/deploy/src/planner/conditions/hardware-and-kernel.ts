import { bytesPerUnit, formatBytes, kibibyte } from '#compiler/base/byte-size.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { isNamedLikeOfficialImage } from '#compiler/releases/image-names.ts';
import { nodeServicesOf } from '../world/nodes/placement.ts';
import {
  automaticFix,
  type ConditionFix,
  conditionFromShellProbes,
  type MachineCondition,
  manualFix,
  numericProbeCheck,
  type ProbedHost,
  runCommandChange,
} from './condition.ts';

/** Bytes of `80%` or `50G` on a machine with that much memory. */
function memLimitBytes(limit: string, machineBytes: number): number {
  const [, amount = '0', unit = ''] = /^(\d+)([%KMGT]?)$/.exec(limit) ?? [];
  if (unit === '%') return (Number(amount) / 100) * machineBytes;
  return Number(amount) * bytesPerUnit(unit);
}

function neededMemory({ fe, be }: CompiledHost, machineBytes: number): number {
  const heapBytes = (fe?.heap_mib ?? 0) * 2 ** 20;
  return be.reduce((sum, { mem_limit }) => sum + memLimitBytes(mem_limit, machineBytes), heapBytes);
}

const LOWER_MEMORY_HINT =
  'Set `resources: { memory: … }` for this host to what the machine has, or lower `fe_heap` and `mem_limit`';

export const HAS_ENOUGH_MEMORY: MachineCondition = {
  name: 'memory for FEs and BEs',
  appliesTo: 'nodes',
  checkedBefore: 'anything',
  refusalCode: 'E_MEMORY',
  factCommands: null,
  findFault: ({ host, machine: { memory_bytes } }) => {
    const needed = neededMemory(host, memory_bytes);
    const fault = `FE heap and BE mem_limit of ${host.address} need ${formatBytes(needed)} and the machine has ${formatBytes(memory_bytes)}.`;
    return needed > memory_bytes && fault;
  },
  whyItMatters: 'Linux kills FEs and BEs that need more memory than there is.',
  fix: { todo: LOWER_MEMORY_HINT, command: 'free -h' },
};

export const HAS_AVX2 = conditionFromShellProbes({
  name: 'AVX2',
  appliesTo: 'be',
  checkedBefore: 'add',
  refusalCode: 'E_NO_AVX2',
  // Prints `-` on processors other than x86-64: they have no AVX2, and their StarRocks images do not need it.
  factCommands: {
    avx2: 'if [ "$(uname -m)" != x86_64 ]; then echo -; elif grep -qw avx2 /proc/cpuinfo; then echo yes; else echo no; fi',
  },
  findFault: ({ avx2 }, { host }) => {
    if (avx2 !== 'no') return false;

    // Nobody knows what an own build needs. The deploy runs it once before any node stops, to ask for its release.
    const hasOfficialImage = host.be.some(({ image }) => isNamedLikeOfficialImage(image));
    return hasOfficialImage ? `The processor of ${host.address} has no AVX2.` : null;
  },
  whyItMatters: 'The official BE image is built for AVX2, and crashes at once without it.',
  fix: {
    todo: 'Give the virtual machine the processor type "host", move the BE to another machine, or set `images.be` to an own build without AVX2, under another name or tag',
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
function findNumaFault(host: CompiledHost, sizes: string): string | false {
  const { address } = host;
  const bytesByNode = new Map(
    [...sizes.matchAll(/(\d+) (\d+)/g)].map(([, node, kib]) => [
      Number(node),
      Number(kib) * kibibyte,
    ]),
  );

  for (const { name, memory_nodes, ...service } of nodeServicesOf(host)) {
    if (memory_nodes === undefined) continue;

    const missing = numbersIn(memory_nodes).filter(node => !bytesByNode.has(node));
    if (missing.length > 0)
      return `${address} has no memory on NUMA node ${missing.join(', ')}, which ${name} is to use.`;

    const available = numbersIn(memory_nodes).reduce(
      (sum, node) => sum + (bytesByNode.get(node) ?? 0),
      0,
    );
    const needed =
      service.kind === 'fe'
        ? service.heap_mib * 2 ** 20
        : memLimitBytes(service.mem_limit, available);
    if (needed > available)
      return `${name} of ${address} may use ${formatBytes(needed)}, and NUMA node ${memory_nodes} has ${formatBytes(available)}.`;
  }

  return false;
}

const NUMA_NODES_HAVE_MEMORY = conditionFromShellProbes({
  name: 'memory of NUMA nodes',
  appliesTo: 'nodes',
  checkedBefore: 'start',
  refusalCode: 'E_MEMORY',
  factCommands: {
    numa_kib: `cat /sys/devices/system/node/node*/meminfo 2>/dev/null | awk '$3 == "MemTotal:" { printf "%s %s ", $2, $4 }'`,
  },
  findFault: ({ numa_kib }, { host }) => findNumaFault(host, numa_kib),
  whyItMatters:
    'A container bound to NUMA nodes gets no memory elsewhere, and Linux kills it when that is full.',
  fix: {
    todo: 'Correct `memory_nodes`, or lower `mem_limit` or `fe_heap`',
    command: 'numactl --hardware',
  },
});

export const HAS_NO_MEMORY_KILLS: MachineCondition<ProbedHost> = conditionFromShellProbes({
  name: 'memory kills',
  appliesTo: 'all',
  checkedBefore: 'add',
  refusalCode: null,
  factCommands: { last_oom_kill: 'oom_kills | tail -n 1' },
  findFault: ({ last_oom_kill: last }, { host }) =>
    last !== '' &&
    `The kernel of ${host.address} killed processes to free memory, most recently: ${last}.`,
  whyItMatters: 'It may kill an FE or a BE next.',
  fix: { todo: LOWER_MEMORY_HINT, command: 'sudo dmesg | grep -i "out of memory"' },
});

export const HARDWARE_CONDITIONS: readonly MachineCondition[] = [
  NUMA_NODES_HAVE_MEMORY,
  HAS_AVX2,
  conditionFromShellProbes({
    name: 'processors',
    appliesTo: 'nodes',
    checkedBefore: null,
    refusalCode: null,
    factCommands: { cpus: `grep -c '^processor' /proc/cpuinfo` },
    findFault: numericProbeCheck(
      'cpus',
      (cpus, { host }) => cpus < 4 && `${host.address} has ${cpus} processors.`,
    ),
    whyItMatters: 'StarRocks recommends 8 for an FE and 16 for a BE.',
    fix: { todo: 'Use a larger machine, if queries are slow', command: 'nproc' },
  }),
  HAS_ENOUGH_MEMORY,
  {
    name: 'memory',
    appliesTo: 'nodes',
    checkedBefore: null,
    refusalCode: null,
    factCommands: null,
    findFault: ({ host, machine: { memory_bytes } }) =>
      memory_bytes < 8 * 2 ** 30 && `${host.address} has ${formatBytes(memory_bytes)} of memory.`,
    whyItMatters: 'StarRocks recommends 16 GB for an FE and 64 GB for a BE.',
    fix: { todo: 'Use a larger machine, if nodes are killed', command: 'free -h' },
  },
  HAS_NO_MEMORY_KILLS,
];

export const sysctlFix = (name: string, value: string | number): ConditionFix =>
  automaticFix(`Set ${name} permanently`, [{ kind: 'setting', name, value: String(value) }]);

/** Returns the probe command that prints the value of a sysctl on a machine. */
export const readSysctlCommand = (name: string): string =>
  `first_line_of /proc/sys/${name.replaceAll('.', '/')}`;

const HUGE_PAGES_FILE = '/sys/kernel/mm/transparent_hugepage/enabled';
/** The tmpfiles.d file from which systemd sets transparent huge pages at each boot. */
const TMPFILES_CONF = '/etc/tmpfiles.d/starrocks.conf';

type Range = readonly [least: number, most: number];

/** Builds the condition that a sysctl is within a range. Its fix sets the lowest value of that range. */
function sysctlCondition(
  sysctl: string,
  appliesTo: MachineCondition['appliesTo'],
  [least, most]: Range,
  whyItMatters: string,
): MachineCondition {
  const fact = (sysctl.split('.').at(-1) ?? '').replace('-', '_');
  return conditionFromShellProbes({
    name: sysctl,
    appliesTo,
    checkedBefore: null,
    refusalCode: null,
    whyItMatters,
    factCommands: { [fact]: readSysctlCommand(sysctl) },
    findFault: numericProbeCheck(
      fact,
      (value, { host }) =>
        (value < least || value > most) &&
        `${sysctl} is ${value} on ${host.address}, not ${least}.`,
    ),
    fix: sysctlFix(sysctl, least),
  });
}

const NO_LIMIT = Number.POSITIVE_INFINITY;

export const SWAP_IS_OFF: MachineCondition<ProbedHost> = conditionFromShellProbes({
  name: 'swap is off',
  appliesTo: 'nodes',
  checkedBefore: 'add',
  refusalCode: null,
  factCommands: {
    swap_kib: `awk 'NR > 1 { sum += $3 } END { print sum + 0 }' /proc/swaps 2>/dev/null`,
  },
  findFault: numericProbeCheck(
    'swap_kib',
    (size, { host }) => size > 0 && `${host.address} has ${formatBytes(size * kibibyte)} of swap.`,
  ),
  whyItMatters: 'A node in swap may answer so late that the cluster counts it as dead.',
  factCommandsOfFix: {
    swap_used_kib: `awk 'NR > 1 { sum += $4 } END { print sum + 0 }' /proc/swaps 2>/dev/null`,
  },
  fix: ({ probeAnswer }) => {
    const fix = automaticFix('Switch swap off, also in /etc/fstab', [
      runCommandChange('swapoff', '-a'),
      runCommandChange('sed', '-i', '/^[^#].*[[:blank:]]swap[[:blank:]]/s/^/#/', '/etc/fstab'),
      // systemd also finds swap by itself: zram, and partitions of that type once /etc/fstab names none.
      { kind: 'try', commandWords: ['systemctl', 'mask', 'swap.target'] },
    ]);

    // Switching swap off moves its pages into memory, which may be too small for them.
    if (probeAnswer?.machineFacts['swap_used_kib'] === '0') return fix;
    return manualFix({
      ...fix,
      todo: 'If `free -h` shows more available memory than used swap, switch swap off',
    });
  },
});

export const HUGE_PAGES_ARE_NOT_FORCED: MachineCondition<ProbedHost> = conditionFromShellProbes({
  name: 'transparent huge pages',
  appliesTo: 'nodes',
  checkedBefore: 'add',
  refusalCode: null,
  factCommands: { huge_pages: `first_line_of ${HUGE_PAGES_FILE}` },
  findFault: ({ huge_pages }, { host }) =>
    huge_pages.includes('[always]') &&
    `Transparent huge pages are set to always on ${host.address}.`,
  whyItMatters: 'They slow down how nodes get and free memory.',
  fix: automaticFix('Set transparent huge pages to madvise', [
    { kind: 'write', path: TMPFILES_CONF, lines: [`w ${HUGE_PAGES_FILE} - - - - madvise`] },
    runCommandChange('systemd-tmpfiles', '--create', TMPFILES_CONF),
  ]),
});

/** The conditions on kernel settings. The recommended values come from StarRocks' environment_configurations.md. */
export const KERNEL_CONDITIONS: readonly MachineCondition[] = [
  SWAP_IS_OFF,
  sysctlCondition(
    'vm.swappiness',
    'nodes',
    [0, 10],
    'Linux may then move the memory of nodes to the disk.',
  ),
  sysctlCondition(
    'vm.overcommit_memory',
    'be',
    [1, 1],
    'A BE may then get no memory although some is free.',
  ),
  {
    ...sysctlCondition(
      'vm.max_map_count',
      'be',
      [262_144, NO_LIMIT],
      'A BE under load crashes if it cannot map more memory.',
    ),
    checkedBefore: 'add',
  },
  HUGE_PAGES_ARE_NOT_FORCED,
  sysctlCondition(
    'net.core.somaxconn',
    'nodes',
    [1024, NO_LIMIT],
    'A busy node then loses new connections.',
  ),
  sysctlCondition(
    'net.ipv4.tcp_abort_on_overflow',
    'nodes',
    [1, 1],
    'Clients of a busy node then wait and do not try again.',
  ),
  sysctlCondition(
    'kernel.threads-max',
    'nodes',
    [120_000, NO_LIMIT],
    'A busy node may then get no new thread.',
  ),
  sysctlCondition(
    'kernel.pid_max',
    'nodes',
    [200_000, NO_LIMIT],
    'A busy node may then get no new thread.',
  ),
  {
    ...sysctlCondition(
      'fs.nr_open',
      'nodes',
      [1_048_576, NO_LIMIT],
      'Containers ask for 655350 open files.',
    ),
    name: 'open files',
  },
];
