import { bytesPerUnit, formatBytes, gibibyte, mebibyte } from '../base/byte-size.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { splitJavaOptions } from '../emit/conf.ts';
import { beDisplayName } from '../ports/names.ts';
import type { Located } from '../source/node.ts';
import { parsePercentage, parseSize, parseSizeWithSourceSpan, renderSize } from './size.ts';
import {
  checkEachHost,
  hostMessagePrefix,
  type UnvalidatedCluster,
  type UnvalidatedHost,
} from './unvalidated-cluster.ts';

/** The memory of a machine, divided among its services. */
export interface MemoryPlan {
  readonly heap_mib: number;
  /** Container limit of the FE in bytes, 0 for none. */
  readonly fe_container_bytes: number;
  /** For each BE of the host, in order: its `mem_limit`, and its container's limit in bytes (0 for none). */
  readonly be: readonly { readonly mem_limit: string; readonly container_bytes: number }[];
}

// The default FE heap and BE memory share. StarRocks' own defaults, 8 GB and 90 %, apply to a node that has a machine
// to itself. They are too much for a machine with both an FE and a BE, which gets lower ones.
export const DEFAULT_FE_HEAP_BYTES_WITHOUT_BE = 8 * gibibyte;
export const DEFAULT_FE_HEAP_BYTES_WITH_BE = 4 * gibibyte;
export const BE_MEMORY_PERCENT_WITHOUT_FE = 90;
export const BE_MEMORY_PERCENT_WITH_FE = 70;
/**
 * The most memory, in percent, that BEs should use on a machine that also has an FE. With more, the machine can run out
 * of memory, and the kernel kills a node.
 */
const MAX_BE_PERCENT_BESIDE_FE = 80;
/** The share of `resources.memory` for heap and BE limits; the rest is for memory that neither of them counts. */
const USABLE_SHARE = 0.9;

export function planMemory(host: UnvalidatedHost): MemoryPlan {
  const total = parseSizeWithSourceSpan(host.resources.memory)?.value;
  return total === undefined ? planWithoutTotal(host) : planWithTotal(host, total);
}

/** Returns the `mem_limit` that means the same outside of a container with this limit, of which a BE takes its percentage. */
export function memLimitOfContainer(limit: string, containerBytes: number): string {
  const percent = parsePercentage(limit);
  return percent === undefined
    ? limit
    : `${Math.floor((containerBytes * percent) / 100 / mebibyte)}M`;
}

export function checkMemory(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  return checkEachHost(draft, host => {
    const belowMinimum = checkMinimums(host);
    if (belowMinimum.length > 0) return belowMinimum;

    const total = parseSizeWithSourceSpan(host.resources.memory);
    const limitFindings =
      total === undefined
        ? [...checkWithoutTotal(host), ...checkNumaPercentage(host)]
        : checkWithTotal(host, total);
    return [...limitFindings, ...checkInitialHeap(host)];
  });
}

/** The least memory that is accepted for a machine and for a node. A smaller amount must have the wrong unit. */
const MIN_BYTES = { machine: gibibyte, node: 128 * mebibyte };

function checkMinimums({ fe, be, resources }: UnvalidatedHost): ClusterYamlFinding[] {
  const check = (
    key: string,
    written: Located<string> | undefined,
    minimum: number,
  ): ClusterYamlFinding[] => {
    const size = parseSizeWithSourceSpan(written);
    if (size === undefined || size.value >= minimum) return [];

    const message = `\`${key}\` is ${formatBytes(size.value)}, and no node works with less than ${formatBytes(minimum)}.`;
    return [
      {
        code: 'E_MEMORY',
        at: size.at,
        message,
        hint: 'Check its unit: `G` is GiB, `M` is MiB, and a number alone is bytes.',
      },
    ];
  };

  return [
    ...(fe === null && be.length === 0
      ? []
      : check('resources.memory', resources.memory, MIN_BYTES.machine)),
    ...(fe === null ? [] : check('resources.fe_heap', resources.fe_heap, MIN_BYTES.node)),
    ...be.flatMap(({ mem_limit }) => check('mem_limit', mem_limit, MIN_BYTES.node)),
  ];
}

/**
 * Refuses a percentage as `mem_limit` for a BE that is bound to NUMA nodes. StarRocks takes the percentage of the whole
 * machine's memory, which may exceed that of the NUMA nodes, so Linux would kill the BE.
 */
const checkNumaPercentage = (host: UnvalidatedHost): ClusterYamlFinding[] =>
  host.be.flatMap(({ mem_limit, memory_nodes }) => {
    const nodes = memory_nodes ?? host.resources.memory_nodes;
    const isShare = mem_limit === undefined || parsePercentage(mem_limit.value) !== undefined;
    if (nodes === undefined || !isShare) return [];

    const message = `${hostMessagePrefix(host)}\`mem_limit\` is a share of all memory, and the BE may use only that of NUMA node ${nodes.value}.`;
    const hint = 'Write it as an amount that fits there, for example `mem_limit: 200G`.';
    return [{ code: 'E_MEMORY', at: (mem_limit ?? nodes).at, message, hint }];
  });

/** Refuses an initial heap (`-Xms`) above the FE's maximum heap, because the JVM would not start. */
function checkInitialHeap(host: UnvalidatedHost): ClusterYamlFinding[] {
  const options = host.fe_java_options;
  const option = splitJavaOptions(options?.value).findLast(isInitialHeapOption) ?? '';
  const [, number, unit = ''] = /^-Xms(\d+)([KMGT]?)$/i.exec(option) ?? [];
  const initialHeap = Number(number) * bytesPerUnit(unit);
  const maxHeap = planMemory(host).heap_mib * mebibyte;
  const isTooLarge = initialHeap > maxHeap;
  if (host.fe === null || options === undefined || !isTooLarge) return [];

  const message = `${hostMessagePrefix(host)}the FE would not start: \`-Xms\` (${formatBytes(initialHeap)}) is more than its heap (${formatBytes(maxHeap)}).`;
  const size =
    initialHeap % gibibyte === 0
      ? renderSize(initialHeap)
      : `${Math.ceil(initialHeap / mebibyte)}M`;
  const hint = `Write \`resources.fe_heap: ${size}\`, or a smaller \`-Xms\`.`;
  return [{ code: 'E_MEMORY', at: options.at, message, hint }];
}

const isInitialHeapOption = (option: string): boolean => option.startsWith('-Xms');

const defaultPercentPerBe = ({ fe, be }: UnvalidatedHost): number =>
  Math.floor(
    (fe === null ? BE_MEMORY_PERCENT_WITHOUT_FE : BE_MEMORY_PERCENT_WITH_FE) /
      Math.max(be.length, 1),
  );

function planWithoutTotal(host: UnvalidatedHost): MemoryPlan {
  const { be, resources } = host;
  const heap =
    parseSizeWithSourceSpan(resources.fe_heap)?.value ??
    (be.length > 0 ? DEFAULT_FE_HEAP_BYTES_WITH_BE : DEFAULT_FE_HEAP_BYTES_WITHOUT_BE);
  const percent = Math.max(defaultPercentPerBe(host), 1);

  return {
    heap_mib: Math.floor(heap / mebibyte),
    fe_container_bytes: 0,
    be: be.map(({ mem_limit }) => ({
      mem_limit: mem_limit?.value.toUpperCase() ?? `${percent}%`,
      container_bytes: 0,
    })),
  };
}

function planWithTotal(host: UnvalidatedHost, total: number): MemoryPlan {
  const { feHeapBytes, beLimitBytes } = divideMemory(host, total);
  const allBeBytes = beLimitBytes.reduce((sum, limit) => sum + limit, 0);

  return {
    heap_mib: Math.floor(feHeapBytes / mebibyte),
    // Limit each container to the total minus the other services' shares, not to its own share: a JVM needs more than
    // its heap, and a BE more than its `mem_limit`.
    fe_container_bytes: host.fe === null ? 0 : total - allBeBytes,
    be: beLimitBytes.map(limit => ({
      mem_limit: renderSize(limit),
      container_bytes: total - feHeapBytes - (allBeBytes - limit),
    })),
  };
}

/**
 * Returns the FE heap and each BE's limit in bytes. A percentage is converted here, as a share of `total`, because
 * StarRocks would take it as a share of the whole machine.
 */
function divideMemory(
  { fe, be, resources }: UnvalidatedHost,
  total: number,
): { feHeapBytes: number; beLimitBytes: number[] } {
  const defaultHeap =
    Math.floor(Math.min(DEFAULT_FE_HEAP_BYTES_WITHOUT_BE, total / 4) / mebibyte) * mebibyte;
  const heap = fe === null ? 0 : (parseSizeWithSourceSpan(resources.fe_heap)?.value ?? defaultHeap);

  const declaredLimits = be.map(({ mem_limit }) =>
    mem_limit === undefined ? undefined : bytesOf(mem_limit.value, total),
  );
  const declaredBytes = declaredLimits.reduce<number>((sum, limit) => sum + (limit ?? 0), 0);
  const undeclaredCount = declaredLimits.filter(limit => limit === undefined).length;
  const share = (total * USABLE_SHARE - heap - declaredBytes) / Math.max(undeclaredCount, 1);

  return {
    feHeapBytes: heap,
    beLimitBytes: declaredLimits.map(limit => roundDownToUnit(limit ?? Math.max(share, 0))),
  };
}

function bytesOf(limit: string, total: number): number {
  const percent = parsePercentage(limit);
  return percent === undefined ? (parseSize(limit) ?? 0) : (total * percent) / 100;
}

const roundDownToUnit = (bytes: number): number => {
  const unit = bytes >= gibibyte ? gibibyte : mebibyte;
  return Math.floor(bytes / unit) * unit;
};

function checkWithTotal(
  host: UnvalidatedHost,
  { value: total, at: placeOfTotal }: Located<number>,
): ClusterYamlFinding[] {
  const { feHeapBytes, beLimitBytes } = divideMemory(host, total);
  const sum = feHeapBytes + beLimitBytes.reduce((subtotal, limit) => subtotal + limit, 0);
  const starved = host.be.find((_, position) => beLimitBytes[position] === 0);
  if (sum <= total && starved === undefined) return [];

  const at =
    host.be.find(({ mem_limit }) => mem_limit !== undefined)?.mem_limit?.at ??
    parseSizeWithSourceSpan(host.resources.fe_heap)?.at ??
    placeOfTotal;
  const consumers = [
    ...(feHeapBytes > 0 ? [`${formatBytes(feHeapBytes)} of FE heap`] : []),
    ...beLimitBytes.flatMap((limit, position) =>
      limit === 0
        ? []
        : `${formatBytes(limit)} for ${beDisplayName(host.be[position]?.index ?? 0)}`,
    ),
  ];
  const memory = `${hostMessagePrefix(host)}\`resources.memory\` (${formatBytes(total)})`;
  const afterConsumers = consumers.length === 0 ? '' : ` after ${consumers.join(' and ')}`;
  const message =
    starved !== undefined && sum <= total
      ? `${memory} leaves nothing for ${beDisplayName(starved.index)}${afterConsumers}.`
      : `${memory} is too small for ${consumers.join(' and ')}.`;

  return [
    {
      code: 'E_MEMORY',
      at,
      message,
      hint: 'Lower `be.mem_limit` or `resources.fe_heap`, or leave them out: they then follow from `resources.memory`.',
      related: [{ at: placeOfTotal, message: '`resources.memory`' }],
    },
  ];
}

function checkWithoutTotal(host: UnvalidatedHost): ClusterYamlFinding[] {
  const at = host.be.find(({ mem_limit }) => mem_limit !== undefined)?.mem_limit?.at;
  if (at === undefined) return [];

  const percents = planMemory(host).be.map(({ mem_limit }) => parsePercentage(mem_limit) ?? 0);
  const sum = percents.reduce((subtotal, percent) => subtotal + percent, 0);

  if (sum > 100) {
    return [
      {
        code: 'E_MEMORY',
        at,
        message: `${hostMessagePrefix(host)}the BEs together may use ${sum} % of the machine's memory.`,
        hint: `Write at most ${defaultPercentPerBe(host)}% for each${host.fe === null ? '' : ', beside the FE'}.`,
      },
    ];
  }

  if (host.fe === null || sum <= MAX_BE_PERCENT_BESIDE_FE) return [];

  return [
    {
      code: 'W_MEMORY_SHARED',
      at,
      message: `${hostMessagePrefix(host)}${sum} % of the memory for BEs leaves too little for the FE on the same machine.`,
      hint: `Leave \`mem_limit\` out (${BE_MEMORY_PERCENT_WITH_FE}% beside an FE), or set \`resources.memory\`.`,
    },
  ];
}
