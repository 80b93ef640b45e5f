import type { BeIndex, FeRole } from '../contract/cluster-json.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import {
  BE_SCHEMA,
  CLUSTER_SCHEMA,
  FE_PORTS_SCHEMA,
  HOST_ONLY_SCHEMA,
  type HOST_SCHEMA,
  schemaDefinitions,
  topLevelSchemas,
} from '../schema/cluster-yaml.ts';
import {
  type ConfLines,
  confLinesOf,
  confValueText,
  highestPriorityYamlNode,
  mergeMappings,
  readSettings,
  type ValuesWithSourceSpans,
  type YamlNodesByPriority,
} from '../schema/settings.ts';
import {
  booleanValue,
  childNode,
  FILE_START,
  type Located,
  listItems,
  type Span,
  textValue,
  type YamlNode,
} from '../source/node.ts';

/**
 * cluster.yaml as the rules read it: with the defaults merged into each host, and with the place of every value. A
 * value of the wrong type is undefined, so that the rules can also check a file in which the schema finds errors.
 */
export interface UnvalidatedCluster extends ValuesWithSourceSpans<typeof CLUSTER_SCHEMA> {
  readonly root: YamlNode;
  readonly password: YamlNode | undefined;
  /** The number of replicas. If the file does not set it, this is the default, and messages point to `hosts`. */
  readonly default_replication_num: Located<number>;
  /** The `shared_data` section; undefined if BEs hold the data. */
  readonly shared_data: ValuesWithSourceSpans<typeof topLevelSchemas.shared_data> | undefined;
  /**
   * True if the user wants a shared-data cluster: the file has `shared_data`, or just `run_mode: shared_data` in
   * `fe_conf`. The latter does not compile, but the other hints for that file must still fit object storage.
   */
  readonly isSharedData: boolean;
  /** The `backup` section; undefined if cluster.yaml has none. */
  readonly backup: ValuesWithSourceSpans<typeof topLevelSchemas.backup> | undefined;
  /** The `monitoring` section; undefined if the deploy runs no Prometheus. */
  readonly monitoring: ValuesWithSourceSpans<typeof topLevelSchemas.monitoring> | undefined;
  /** The `clients` section; undefined if the deploy runs no HAProxy. */
  readonly clients: ValuesWithSourceSpans<typeof topLevelSchemas.clients> | undefined;
  readonly fe_ports: ValuesWithSourceSpans<typeof FE_PORTS_SCHEMA>;
  /** The place of the key `hosts`. */
  readonly hostsKeyAt: Span;
  readonly hosts: readonly UnvalidatedHost[];
}

export interface UnvalidatedHost extends ValuesWithSourceSpans<typeof HOST_SCHEMA> {
  /** The place of the address, or of the entry if it has none. */
  readonly at: Span;
  readonly address: Located<string> | undefined;
  readonly fe: FeRole | null;
  readonly deploy_dir: Located<string>;
  /** All `be_conf` lines that apply to any BE of this host, including those of single instances. */
  readonly be_conf: ConfLines;
  /** The place of the first entry in `be.instances` beyond `be.count`. */
  readonly surplusInstanceAt: Span | undefined;
  /** The position in the file of the host's own `ports` key, which sets the ports of its first BE. */
  readonly ports: Span | undefined;
  /** The host's BEs, sorted by index, followed by its compute node if it has one. */
  readonly be: readonly UnvalidatedBe[];
}

/** Begins a sentence about a host: `On 192.168.1.10, `. */
export const hostMessagePrefix = ({ address }: UnvalidatedHost): string =>
  address === undefined ? '' : `On ${address.value}, `;

/** Returns the BEs of a host without its compute node, which `be` also lists. */
export const storageBackendsOfHost = ({ be }: UnvalidatedHost): UnvalidatedBe[] =>
  be.filter(({ index }) => index !== 'cn');

export interface UnvalidatedBe extends Omit<ValuesWithSourceSpans<typeof BE_SCHEMA>, 'storage'> {
  readonly index: BeIndex;
  readonly at: Span;
  readonly ports: ValuesWithSourceSpans<typeof schemaDefinitions.ports>;
  /** The be.conf settings of this BE, merged from its own `be_conf`, the host's, and that of `defaults`. */
  readonly conf: ConfLines;
  /** The BE's data folders; empty if it uses the default folder. */
  readonly storage: readonly DraftFolder[];
}

interface DraftFolder
  extends Partial<ValuesWithSourceSpans<typeof schemaDefinitions.storage>[number]> {
  readonly path: Located<string>;
}

/**
 * Reads the parsed cluster.yaml into the form that the validation rules check.
 * @param root the file after `relocateMisplacedKeys`, because only the right names of keys count
 */
export function readUnvalidatedCluster(root: YamlNode): UnvalidatedCluster {
  const values = readSettings(CLUSTER_SCHEMA, [root]);
  const shared = childNode(root, 'shared_data');
  const backup = childNode(root, 'backup');
  const monitoring = childNode(root, 'monitoring');
  const clients = childNode(root, 'clients');
  const defaults = childNode(root, 'defaults');

  const hostEntries = listItems(childNode(root, 'hosts'));
  const isSharedData =
    shared !== undefined || [defaults, ...hostEntries].some(hasSharedDataRunMode);
  const hostsKey = (root.kind === 'map' ? root.entries.get('hosts')?.key : undefined) ?? FILE_START;

  return {
    ...values,
    root,
    password: childNode(childNode(root, 'starrocks'), 'password'),
    // On object storage the default is one replica, because the storage service keeps redundant copies itself.
    default_replication_num: values.default_replication_num ?? {
      value: isSharedData ? 1 : topLevelSchemas.default_replication_num.default,
      at: hostsKey,
    },
    shared_data: shared && readSettings(topLevelSchemas.shared_data, [shared]),
    isSharedData,
    backup: backup && readSettings(topLevelSchemas.backup, [backup]),
    monitoring: monitoring && readSettings(topLevelSchemas.monitoring, [monitoring]),
    clients: clients && readSettings(topLevelSchemas.clients, [clients]),
    fe_ports: readSettings(FE_PORTS_SCHEMA, [childNode(defaults, 'ports')]),
    hostsKeyAt: hostsKey,
    hosts: hostsOf(hostEntries, defaults, isSharedData),
  };
}

/** Whether `defaults`, or an entry of `hosts`, asks for shared data in its `fe_conf`. */
function hasSharedDataRunMode(settings: YamlNode | undefined): boolean {
  const conf = childNode(settings, 'fe_conf');
  return conf !== undefined && setsSharedDataRunMode(confLinesOf([conf]));
}

/** Reads the hosts. Most entries are a bare address, so `defaults` is read only once for all of those. */
function hostsOf(
  entries: readonly YamlNode[],
  defaults: YamlNode | undefined,
  isShared: boolean,
): UnvalidatedHost[] {
  let defaultHost: UnvalidatedHost | undefined;

  return entries.map(entry => {
    const address = textValue(entry);
    if (address === undefined) return hostOf(entry, defaults, isShared);

    defaultHost ??= hostOf(entry, defaults, isShared);
    return withAddress(defaultHost, address);
  });
}

/**
 * Copies a host and gives the copy another address. Messages about default values point to the host's address in the
 * file, so those positions are updated too.
 */
function withAddress(host: UnvalidatedHost, address: Located<string>): UnvalidatedHost {
  const { at } = address;
  const relocate = <T extends { readonly at: Span }>(located: T): T =>
    located.at === host.at ? { ...located, at } : located;
  return { ...host, at, address, deploy_dir: relocate(host.deploy_dir), be: host.be.map(relocate) };
}

/**
 * Reads one entry of `hosts`, merged with `defaults`.
 * @param isShared true on object storage, where hosts get compute nodes instead of BEs
 */
function hostOf(
  entry: YamlNode,
  defaults: YamlNode | undefined,
  isShared: boolean,
): UnvalidatedHost {
  const hostMappings = entry.kind === 'map' ? [entry] : [];
  const own = readSettings(HOST_ONLY_SCHEMA, hostMappings);
  const values = readSettings(schemaDefinitions.defaults, [...hostMappings, defaults]);
  const address = textValue(entry) ?? own.address;
  const at = address?.at ?? entry.at;

  const ofHostAndDefaults = (key: keyof typeof values): YamlNodesByPriority => [
    childNode(entry, key),
    childNode(defaults, key),
  ];
  const conf = ofHostAndDefaults('be_conf');
  const bes = isShared
    ? { be: [], be_conf: values.be_conf, surplusInstanceAt: undefined }
    : instancesOf(ofHostAndDefaults('be'), { ports: ofHostAndDefaults('ports'), conf, at });

  return {
    ...values,
    ...own,
    ssh: { ...own.ssh, ...values.ssh },
    at,
    address,
    fe: roleOf(values.fe?.value),
    deploy_dir: values.deploy_dir ?? { value: schemaDefinitions.deploy_dir.default, at },
    ports: childNode(entry, 'ports')?.at,
    ...withComputeNode(bes, ofHostAndDefaults('cn'), { conf, at, hasCnByDefault: isShared }),
  };
}

function roleOf(value: string | undefined): FeRole | null {
  if (value === 'none') return null;
  return value === 'observer' ? 'observer' : 'follower';
}

type Bes = Pick<UnvalidatedHost, 'be' | 'be_conf' | 'surplusInstanceAt'>;

/**
 * Reads the BE instances of a host.
 * @param conf the `be_conf` mappings that apply to all BEs of the host
 */
function instancesOf(
  be: YamlNodesByPriority,
  { ports, conf, at }: { ports: YamlNodesByPriority; conf: YamlNodesByPriority; at: Span },
): Bes {
  const sharedLines = confLinesOf(conf);
  // `none` at the host replaces the default, but a mapping at the host is merged with it.
  if (textValue(highestPriorityYamlNode(be))?.value === 'none')
    return { be: [], be_conf: sharedLines, surplusInstanceAt: undefined };

  const beSettings = mergeMappings(be);
  const instanceNodes = listItems(childNode(beSettings, 'instances'));
  const { count: countSchema } = schemaDefinitions.be.properties;
  const written = readSettings(countSchema, [childNode(beSettings, 'count')]);
  const count = Math.min(Math.max(written?.value ?? instanceNodes.length, 1), countSchema.maximum);

  const instances = Array.from({ length: count }, (_, index): UnvalidatedBe => {
    const instance = instanceNodes[index];
    const { storage, ...values } = readSettings(BE_SCHEMA, [mergeMappings([instance, beSettings])]);
    const lines = childNode(instance, 'be_conf');
    return {
      ...values,
      index,
      at: instance?.at ?? childNode(beSettings, 'count')?.at ?? at,
      ports: readSettings(schemaDefinitions.ports, [
        childNode(instance, 'ports'),
        ...(index === 0 ? ports : []),
      ]),
      conf: lines === undefined ? sharedLines : confLinesOf([lines, ...conf]),
      storage: storage.flatMap(({ path, ...folder }) =>
        path === undefined ? [] : { ...folder, path },
      ),
    };
  });

  const instanceLines = instanceNodes.flatMap(instance =>
    confLinesOf([childNode(instance, 'be_conf')]),
  );
  return {
    be: instances,
    be_conf: [...sharedLines, ...instanceLines],
    surplusInstanceAt: instanceNodes[count]?.at,
  };
}

/** Adds the compute node of the host, if it has one. The lines of `be_conf` hold for it too. */
function withComputeNode(
  bes: Bes,
  cn: YamlNodesByPriority,
  { conf, at, hasCnByDefault }: { conf: YamlNodesByPriority; at: Span; hasCnByDefault: boolean },
): Bes {
  const chosen = highestPriorityYamlNode(cn);
  const isSwitchedOff =
    chosen !== undefined &&
    (booleanValue(chosen)?.value === false || textValue(chosen)?.value === 'none');
  const hasComputeNode = chosen === undefined ? hasCnByDefault : !isSwitchedOff;
  if (!hasComputeNode) return bes;

  // A mapping at the host is merged with the one in `defaults`.
  const cnSettings = mergeMappings(cn);
  const { cache, be_conf, mem_limit, ports } = readSettings(schemaDefinitions.cn, [cnSettings]);

  const node: UnvalidatedBe = {
    index: 'cn',
    at: chosen === undefined || chosen.at.start === chosen.at.end ? at : chosen.at,
    ports,
    mem_limit,
    cpuset: undefined,
    memory_nodes: undefined,
    conf: confLinesOf([childNode(cnSettings, 'be_conf'), ...conf]),
    storage: cache.flatMap(path => (path === undefined ? [] : { path })),
  };

  return { ...bes, be: [...bes.be, node], be_conf: [...bes.be_conf, ...be_conf] };
}

/**
 * Runs a check on each host. Entries that are a bare address all have the same settings, and there may be thousands, so
 * once one of them passes, the others are skipped.
 * @param check must pass or fail regardless of the address
 */
export function checkEachHost(
  { root, hosts }: UnvalidatedCluster,
  check: (host: UnvalidatedHost) => ClusterYamlFinding[],
): ClusterYamlFinding[] {
  const entries = listItems(childNode(root, 'hosts'));
  const findings: ClusterYamlFinding[] = [];
  let defaultsPass = false;

  for (const [position, host] of hosts.entries()) {
    const hasOnlyDefaults = entries[position]?.kind === 'scalar';
    if (hasOnlyDefaults && defaultsPass) continue;

    const hostFindings = check(host);
    if (hasOnlyDefaults) defaultsPass = hostFindings.length === 0;
    for (const finding of hostFindings) findings.push(finding);
  }

  return findings;
}

/**
 * Whether the conf lines set a `run_mode` other than `shared_nothing`. Any other value may be a misspelt `shared_data`.
 */
export const setsSharedDataRunMode = (conf: ConfLines): boolean =>
  conf.some(
    line => line.name === 'run_mode' && !/^shared.?nothing$/i.test(confValueText(line.value)),
  );
