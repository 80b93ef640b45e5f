/*
 * StarRocks' own defaults, where the compiler has other ones. A node that nobody has tuned runs with them, so an import
 * writes them into cluster.yaml, or names the change.
 */
import { renderBeConf, renderFeConf } from '../emit/conf.ts';
import { type FeOrBe, settingDefault } from '../releases/live-settings.ts';
import { whyConfKeyIsForbidden } from '../rules/conf.ts';
import { BE_MEMORY_PERCENT_WITHOUT_FE, DEFAULT_FE_HEAP_BYTES_WITHOUT_BE } from '../rules/memory.ts';
import { renderSize } from '../rules/size.ts';
import { asPlainMapping, type PlainMapping, withoutEmptyValues } from './mapping.ts';

/** The heap in StarRocks' fe.conf, and the `mem_limit` of a BE or CN without such a line. */
export const STOCK_FE_HEAP = renderSize(DEFAULT_FE_HEAP_BYTES_WITHOUT_BE);
export const STOCK_MEM_LIMIT = `${BE_MEMORY_PERCENT_WITHOUT_FE}%`;

/** Matches the keys that set how much of its logs a node keeps. */
export const LOG_RETENTION_KEY =
  /_log_(delete_age|roll_num|roll_interval|roll_mode)$|^(profile_)?log_roll_size_mb$/;

/** A line of the compiled conf file that cluster.yaml may set, and whose value is not StarRocks' default. */
interface ReplacedDefault {
  readonly name: string;
  /** null if the default of the release is not known. */
  readonly stock: string | null;
  readonly compiled: string;
}

function replacedDefaults(kind: FeOrBe, release: string): ReplacedDefault[] {
  const text = (kind === 'fe' ? renderFeConf : renderBeConf)({}, null, release);

  return [...text.matchAll(/^(\w+) = (.*)$/gm)].flatMap(([, name = '', compiled = '']) => {
    const stock = settingDefault(kind, name, release);
    const isSettable = whyConfKeyIsForbidden(name, `${kind}_conf`) === undefined;
    return isSettable && stock !== compiled ? [{ name, stock, compiled }] : [];
  });
}

/** Returns the conf lines with which a node keeps as much of its logs as it does by StarRocks' defaults. */
export const stockLogRetention = (kind: FeOrBe, release: string): Record<string, string> =>
  Object.fromEntries(
    replacedDefaults(kind, release).flatMap(({ name, stock }) =>
      stock !== null && LOG_RETENTION_KEY.test(name) ? [[name, stock]] : [],
    ),
  );

/**
 * Returns a sentence that names each default of StarRocks that the compiled conf file replaces; null if there is none.
 * @param settings the lines for which the node does not rely on the default
 */
export function replacedDefaultsNote(
  kind: FeOrBe,
  release: string,
  settings: PlainMapping,
): string | null {
  const changes = replacedDefaults(kind, release)
    .filter(({ name }) => !Object.hasOwn(settings, name))
    .map(({ name, stock, compiled }) => `${name} ${stock ?? 'default'} → ${compiled}`);
  if (changes.length === 0) return null;

  return `The compiled ${kind}.conf changes ${changes.join(', ')}. To keep a value, write it under \`${kind}_conf\`.`;
}

/** An entry of `hosts`, with sentences about what the user must check. */
export interface AnnotatedHost {
  readonly entry: PlainMapping;
  readonly notes: readonly string[];
}

const assumed = (what: string, key: string): string =>
  `Where the import found no ${what}. If the nodes have another value, write it as \`${key}\`.`;

/** Completes a host from a file with StarRocks' defaults, and says what the file cannot tell. */
export function withStockValues(entry: PlainMapping, release: string): AnnotatedHost {
  const steps = [
    withStockHeap,
    withStockMemLimit,
    (host: PlainMapping) => withStockConf(host, 'fe', release),
    (host: PlainMapping) => withStockConf(host, 'be', release),
    withZoneNote,
  ];

  return steps.reduce<AnnotatedHost>(
    (host, step) => {
      const next = step(host.entry);
      return { entry: next.entry, notes: [...host.notes, ...next.notes] };
    },
    { entry, notes: [] },
  );
}

const hasNodesOf = ({ fe, be, cn }: PlainMapping, kind: FeOrBe): boolean =>
  kind === 'fe' ? fe !== 'none' : be !== 'none' || cn !== undefined;

/** Returns the keys of each BE and of the CN of a host. */
function backendsOf({ be, cn }: PlainMapping): PlainMapping[] {
  const { instances = [be] } = asPlainMapping(be);
  const backends = be === 'none' ? [] : [instances].flat();
  return [...backends, ...(cn === undefined ? [] : [cn])].map(asPlainMapping);
}

function withStockHeap(entry: PlainMapping): AnnotatedHost {
  const resources = asPlainMapping(entry['resources']);
  if (!hasNodesOf(entry, 'fe') || resources['fe_heap'] !== undefined) return { entry, notes: [] };

  // The compiler gives that heap to an FE that has its machine to itself.
  return {
    entry: hasNodesOf(entry, 'be')
      ? { ...entry, resources: { ...resources, fe_heap: STOCK_FE_HEAP } }
      : entry,
    notes: [assumed(`heap, an FE gets StarRocks' ${STOCK_FE_HEAP}`, 'resources.fe_heap')],
  };
}

function withStockMemLimit(entry: PlainMapping): AnnotatedHost {
  const backends = backendsOf(entry);
  if (backends.every(({ mem_limit }) => mem_limit !== undefined)) return { entry, notes: [] };

  if (backends.length > 1) {
    const note = `BEs and CNs that share a machine cannot each keep StarRocks' \`mem_limit\` of ${STOCK_MEM_LIMIT}, so those without a limit divide its memory.`;
    return { entry, notes: [note] };
  }

  const key = entry['be'] === 'none' ? 'cn' : 'be';
  const tooMuch = `Beside a heap of ${STOCK_FE_HEAP}, that exceeds a machine below 80 GiB, which a deploy refuses: lower \`${key}.mem_limit\` there.`;
  return {
    entry: hasNodesOf(entry, 'fe')
      ? { ...entry, [key]: { ...backends[0], mem_limit: STOCK_MEM_LIMIT } }
      : entry,
    notes: [
      assumed(
        `memory limit, a ${key.toUpperCase()} gets StarRocks' ${STOCK_MEM_LIMIT}`,
        `${key}.mem_limit`,
      ),
      ...(hasNodesOf(entry, 'fe') ? [tooMuch] : []),
    ],
  };
}

function withStockConf(entry: PlainMapping, kind: FeOrBe, release: string): AnnotatedHost {
  if (!hasNodesOf(entry, kind)) return { entry, notes: [] };

  const key = `${kind}_conf`;
  const retention = Object.entries(stockLogRetention(kind, release)).map(([name, value]) => [
    name,
    /^\d+$/.test(value) ? Number(value) : value,
  ]);
  const conf = { ...Object.fromEntries(retention), ...asPlainMapping(entry[key]) };

  return {
    entry: withoutEmptyValues({ ...entry, [key]: conf }),
    notes: [
      "Logs stay as long as by StarRocks' defaults, such as the audit log, unless the import found other values.",
      replacedDefaultsNote(kind, release, conf) ?? [],
    ].flat(),
  };
}

function withZoneNote(entry: PlainMapping): AnnotatedHost {
  const lacksZone = (kind: FeOrBe): boolean =>
    hasNodesOf(entry, kind) && asPlainMapping(entry[`${kind}_env`])['TZ'] === undefined;
  const note =
    'Where the import found no time zone, nodes will run in UTC, and `now()` and the expiry of partitions with them. If `SELECT @@system_time_zone` shows another zone, write it as `TZ` under `fe_env` and `be_env`.';

  return { entry, notes: lacksZone('fe') || lacksZone('be') ? [note] : [] };
}
