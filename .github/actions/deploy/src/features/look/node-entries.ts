import { hostPort } from '#compiler/contract/address.ts';
import { STOCK_FE_HEAP, STOCK_MEM_LIMIT } from '#compiler/import/stock-values.ts';
import { bePortNames, defaultPort } from '#compiler/ports/names.ts';
import { isFeDefault, isFeDefaultMachineDependent } from '#compiler/releases/known-settings.ts';
import { whyConfKeyIsForbidden } from '#compiler/rules/conf.ts';
import {
  BE_MEMORY_PERCENT_WITH_FE,
  BE_MEMORY_PERCENT_WITHOUT_FE,
  DEFAULT_FE_HEAP_BYTES_WITH_BE,
  DEFAULT_FE_HEAP_BYTES_WITHOUT_BE,
} from '#compiler/rules/memory.ts';
import { holdsSecret } from '#compiler/rules/secret-detection.ts';
import type {
  BeInstanceYamlInput,
  BePortsYamlInput,
  HostYamlInput,
  StorageFolderYamlInput,
} from '#compiler/schema/cluster-yaml.ts';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import type { BackendRow } from '../../planner/world/nodes/status-rows.ts';
import { toConfSyntax } from '../../planner/world/settings/conf-values.ts';
import type { RunningNode } from '../../remote/machine/observation/inventory-types.ts';
import type { SettingValues, StorageDisk } from '../../remote/starrocks/survey-types.ts';
import {
  backendDiskPaths,
  containerPathToHostPath,
  type HostImportContext,
  parseRunningNodeConf,
} from './import-context.ts';
import { importConf, importedJvmOptions } from './imported-conf.ts';
import { importedMemLimit } from './imported-memory.ts';

export const DEFAULT_DEPLOY_DIR = schema.definitions.deploy_dir.default;

/** The default folder of an FE's metadata, relative to `deploy_dir`. */
const DEFAULT_META = '/data/fe/meta';

/** Returns the cluster.yaml settings that describe the FE running on a machine. */
export function importedFeSettings(source: HostImportContext): Partial<HostYamlInput> {
  const { machine, inventory, addNote } = source;
  if (machine.frontend === null) return { fe: 'none' };

  const nodeText = `the FE on ${machine.address}`;
  const node = inventory?.nodes.find(({ kind }) => kind === 'fe');
  const settings = frontendSettings(source, node);
  const isDefault = (name: string, value: string): boolean =>
    isFeDefault(source.cluster.fe_setting_aliases[name] ?? name, value, source.release) === true;
  const conf = importConf(
    {
      kind: 'fe',
      nodeText,
      settings: settings ?? {},
      starRocksHome: node?.starRocksHome,
      isDefault,
    },
    source,
  );

  const jvm = node === undefined ? null : importedJvmOptions(node, source.release);
  for (const omission of jvm?.omissionNotes ?? [])
    addNote(`JVM options of ${nodeText} ${omission}`);

  if (jvm === null)
    addNote(
      `an FE whose heap is not known gets StarRocks' ${STOCK_FE_HEAP}: write another as \`resources.fe_heap\``,
    );

  const hasBackends = machine.backends.length + machine.compute_nodes.length > 0;
  const defaultHeapBytes = hasBackends
    ? DEFAULT_FE_HEAP_BYTES_WITH_BE
    : DEFAULT_FE_HEAP_BYTES_WITHOUT_BE;
  const heapMib = jvm?.heapMib ?? DEFAULT_FE_HEAP_BYTES_WITHOUT_BE / 2 ** 20;
  const hasOwnHeap = heapMib !== defaultHeapBytes / 2 ** 20;
  return {
    ...(machine.frontend.role === 'OBSERVER' ? { fe: 'observer' } : {}),
    ...(node === undefined ? {} : metadataEntry(node, nodeText, source)),
    ...(hasOwnHeap ? { resources: { fe_heap: `${heapMib}M` } } : {}),
    ...(conf === null ? {} : { fe_conf: conf }),
    ...(jvm === null || jvm.options === '' ? {} : { fe_java_options: jvm.options }),
  };
}

/**
 * Returns the lines of fe.conf. If it cannot be read, these are the reported values that differ from StarRocks' defaults;
 * null if the FE has reported none.
 */
function frontendSettings(
  source: HostImportContext,
  node: RunningNode | undefined,
): SettingValues | null {
  const { machine, cluster, release, addNote } = source;
  const answer = cluster.fe_settings[machine.address];
  const running = Object.entries(answer?.known === true ? answer.value : {});
  const lines = parseRunningNodeConf(node);
  if (lines === null) return answer?.known === true ? reportedSettings(running, source) : null;

  const currentName = (name: string): string => cluster.fe_setting_aliases[name] ?? name;
  const written = new Set([...lines.keys()].map(currentName));
  const unwritten = running.filter(
    ([name, value]) =>
      !written.has(name) &&
      isFeDefault(name, value, release) === false &&
      whyConfKeyIsForbidden(name, 'fe_conf') === undefined,
  );
  if (unwritten.length > 0) {
    const changes = unwritten
      .map(([name, value]) => `${name} = ${holdsSecret(name, value) ? '***' : value}`)
      .join(', ');
    addNote(
      `the FE on ${machine.address} runs with ${changes}, which fe.conf lacks: unless that is the default of ${release}, its next restart forgets it`,
    );
  }

  return Object.fromEntries(lines);
}

function reportedSettings(
  running: readonly [string, string][],
  { release, addNote }: HostImportContext,
): SettingValues {
  // Leave out settings that an FE derives from its machine at each start: cluster.yaml needs none of them.
  const settings = running
    .filter(([name]) => !isFeDefaultMachineDependent(name))
    .map(([name, value]) => ({ name, value, isDefault: isFeDefault(name, value, release) }));

  const unclear = settings.filter(({ isDefault }) => isDefault === null).map(({ name }) => name);
  if (unclear.length > 0)
    addNote(
      `the FEs may have their own ${unclear.join(', ')}: this program does not know the defaults of ${release}`,
    );

  const changed = settings.filter(({ isDefault }) => isDefault === false);
  return Object.fromEntries(changed.map(({ name, value }) => [name, toConfSyntax(value)]));
}

function metadataEntry(
  { metadataFolder, container }: RunningNode,
  nodeText: string,
  source: HostImportContext,
): Partial<HostYamlInput> {
  const { addNote } = source;
  if (metadataFolder === null) return {};

  const path = containerPathToHostPath(metadataFolder.path, container);
  if (path === null) {
    addNote(`the metadata of ${nodeText} is inside its container, and is lost with it`);
    return {};
  }

  const folder = path.endsWith(DEFAULT_META) ? path.slice(0, -DEFAULT_META.length) : '';
  if (folder === DEFAULT_DEPLOY_DIR) return {};
  return folder === '' || isInTheWayOfData(folder, source)
    ? { folders: { fe_meta: path } }
    : { deploy_dir: folder };
}

/**
 * Whether `folder` cannot become `deploy_dir`, because a BE keeps its data inside it at a path that the compiler would
 * then refuse.
 */
function isInTheWayOfData(folder: string, source: HostImportContext): boolean {
  const { machine, inventory } = source;
  const diskPaths = backendDiskPaths(source);
  const hostPaths = (inventory?.nodes ?? [])
    .filter(({ kind }) => kind === 'be')
    .flatMap(({ container }) =>
      diskPaths.flatMap(path => containerPathToHostPath(path, container) ?? []),
    );

  const isAllowedInside = (path: string): boolean =>
    machine.backends.length <= 1 && path.startsWith(`${folder}/data/be/`);
  return hostPaths.some(path => path.startsWith(`${folder}/`) && !isAllowedInside(path));
}

/** Where the compiler puts the data of the first BE, below `deploy_dir`. */
const DEFAULT_STORAGE = '/data/be/storage';

/**
 * Returns the cluster.yaml settings that describe the BEs running on a machine.
 * @param deployDir the machine's `deploy_dir`
 */
export function importedBeSettings(
  source: HostImportContext,
  deployDir: string,
): Partial<HostYamlInput> {
  const { machine, addNote } = source;
  const backends = machine.backends
    .toSorted((a, b) => a.heartbeat_port - b.heartbeat_port)
    .map(row => backendFacts(row, source));
  const [first] = backends;
  if (first === undefined) return { be: 'none' };

  const jvm = first.node === undefined ? null : importedJvmOptions(first.node, source.release);
  for (const omission of jvm?.omissionNotes ?? [])
    addNote(`JVM options of the BE on ${machine.address} ${omission}`);
  const javaOptions = jvm === null || jvm.options === '' ? {} : { be_java_options: jvm.options };

  const instances = backends.map(backend => instanceEntry(backend, source));
  if (instances.length > 1)
    return {
      be: { count: instances.length, instances: instances.map(withExplicitPorts) },
      ...javaOptions,
    };

  const [instance = {}] = instances;
  return { ...singleBackendSettings(instance, machine, deployDir), ...javaOptions };
}

/** Returns the short form for a machine's only BE, which leaves out the compiler's defaults. */
function singleBackendSettings(
  { storage, mem_limit, cpuset, memory_nodes, ports, be_conf }: BeInstanceYamlInput,
  machine: HostImportContext['machine'],
  deployDir: string,
): Partial<HostYamlInput> {
  const hasDefaultStorage =
    storage?.length === 1 && storage[0]?.path === `${deployDir}${DEFAULT_STORAGE}`;

  const be = {
    ...(storage === undefined || hasDefaultStorage ? {} : { storage }),
    ...(mem_limit === undefined || isDefaultMemLimit(mem_limit, machine) ? {} : { mem_limit }),
    ...(cpuset === undefined ? {} : { cpuset }),
    ...(memory_nodes === undefined ? {} : { memory_nodes }),
  };
  return {
    ...(Object.keys(be).length === 0 ? {} : { be }),
    ...(ports === undefined ? {} : { ports }),
    ...(be_conf === undefined ? {} : { be_conf }),
  };
}

/** Whether the compiler gives this limit to the machine's only BE or CN anyway. */
const isDefaultMemLimit = (
  limit: string,
  { frontend, backends, compute_nodes }: HostImportContext['machine'],
): boolean =>
  backends.length + compute_nodes.length === 1 &&
  limit === `${frontend === null ? BE_MEMORY_PERCENT_WITHOUT_FE : BE_MEMORY_PERCENT_WITH_FE}%`;

interface BackendFacts {
  readonly row: BackendRow;
  readonly node: RunningNode | undefined;
  /** Settings that differ from StarRocks' defaults; null if they are not known. */
  readonly nonDefaultSettings: SettingValues | null;
  /** The settings in the BE's conf file; null if the file could not be read. */
  readonly confFileSettings: SettingValues | null;
}

function backendFacts(row: BackendRow, { cluster, inventory }: HostImportContext): BackendFacts {
  const node = inventory?.nodes.find(
    candidate => candidate.kind === 'be' && heartbeatPort(candidate) === row.heartbeat_port,
  );
  const conf = parseRunningNodeConf(node);
  const confFileSettings = conf === null ? null : Object.fromEntries(conf);

  // Only a running BE reports its settings.
  const reported =
    cluster.be_settings.known && row.alive ? (cluster.be_settings.value[row.id] ?? {}) : null;
  return { row, node, confFileSettings, nonDefaultSettings: reported ?? confFileSettings };
}

const heartbeatPort = (node: RunningNode): number =>
  Number(
    parseRunningNodeConf(node)?.get('heartbeat_service_port') ??
      defaultPort('heartbeat_service_port'),
  );

function instanceEntry(backend: BackendFacts, source: HostImportContext): BeInstanceYamlInput {
  const { cluster, addNote } = source;
  const { row, node, nonDefaultSettings, confFileSettings } = backend;
  const nodeText = `the BE on ${row.host}`;
  if (nonDefaultSettings === null)
    addNote(`the memory limit and the settings of ${nodeText} are not known`);

  const disks = cluster.disks[row.id];
  if (disks?.known !== true) addNote(`the storage folders of ${nodeText} are not known`);
  const orderedDisks = disks?.known === true ? inConfOrder(disks.value, backend) : [];
  const [first, ...more] = orderedDisks.flatMap(disk => storageEntry(disk, backend, addNote));
  const ports = nonDefaultPorts(backend, addNote);

  // The storage folders come from the BE's disks.
  const { storage_root_path: _, ...settings } = confFileSettings ?? nonDefaultSettings ?? {};
  const conf = importConf(
    { kind: 'be', nodeText, settings, starRocksHome: node?.starRocksHome },
    source,
  );
  const limit =
    nonDefaultSettings &&
    importedMemLimit(nonDefaultSettings['mem_limit'] ?? STOCK_MEM_LIMIT, node, source);

  return {
    ...(first === undefined ? {} : { storage: [first, ...more] }),
    ...(limit === null ? {} : { mem_limit: limit }),
    ...(node?.cpuset ? { cpuset: node.cpuset } : {}),
    ...(node?.memory_nodes ? { memory_nodes: node.memory_nodes } : {}),
    ...(Object.keys(ports).length === 0 ? {} : { ports }),
    ...(conf === null ? {} : { be_conf: conf }),
  };
}

/**
 * Parses a BE's `storage_root_path`, such as `/data1,medium:ssd;/data2.SSD`. A folder's storage medium comes from its
 * `medium:` option, or else from the extension of its name.
 */
const writtenFolders = ({
  confFileSettings,
  nonDefaultSettings,
}: BackendFacts): { readonly path: string; readonly isSsd: boolean }[] =>
  ((confFileSettings ?? nonDefaultSettings)?.['storage_root_path'] ?? '').split(';').map(part => {
    const path = part.split(',')[0]?.trim().replace(/\/+$/, '') ?? '';
    const [, medium = ''] = /,\s*medium\s*:\s*(\w+)/i.exec(part) ?? /\.(\w+)$/.exec(path) ?? [];
    return { path, isSsd: medium.toUpperCase() === 'SSD' };
  });

/**
 * Sorts a BE's disks into the order of its conf file, because a deploy identifies storage folders by their position.
 */
function inConfOrder(disks: readonly StorageDisk[], backend: BackendFacts): StorageDisk[] {
  const written = writtenFolders(backend).map(({ path }) => path);
  const position = ({ path }: StorageDisk): number =>
    written.includes(path) ? written.indexOf(path) : written.length;
  return disks.toSorted((a, b) => position(a) - position(b) || (a.path < b.path ? -1 : 1));
}

const DEFAULT_PORTS: BePortsYamlInput = Object.fromEntries(
  bePortNames.map(name => [name, defaultPort(name)]),
);

/**
 * Writes out all ports of each BE after the first one on a machine, even default ones. Otherwise the compiler would
 * assign new ports to these BEs.
 */
const withExplicitPorts = (instance: BeInstanceYamlInput, index: number): BeInstanceYamlInput =>
  index === 0 ? instance : { ...instance, ports: { ...DEFAULT_PORTS, ...instance.ports } };

/** Returns the ports that a BE or CN uses. `row` lacks the starlet_port, so the caller passes it as `starlet`. */
const runningPorts = (
  row: BackendRow,
  starlet = `${defaultPort('starlet_port')}`,
): BePortsYamlInput => ({
  be_port: row.be_port,
  be_http_port: row.http_port,
  heartbeat_service_port: row.heartbeat_port,
  brpc_port: row.brpc_port,
  starlet_port: Number(starlet),
});

/** Returns the ports that are not StarRocks' defaults. */
function nonDefaultPorts(
  { row, nonDefaultSettings }: BackendFacts,
  note: HostImportContext['addNote'],
): BePortsYamlInput {
  if (row.be_port < 0) note(`the BE on ${row.host} has never answered, so its ports are not known`);

  const ports = runningPorts(row, nonDefaultSettings?.['starlet_port']);
  const changed = bePortNames.filter(
    name => (ports[name] ?? 0) > 0 && ports[name] !== defaultPort(name),
  );
  return Object.fromEntries(changed.map(name => [name, ports[name]]));
}

function storageEntry(
  { path, medium }: StorageDisk,
  backend: BackendFacts,
  note: HostImportContext['addNote'],
): StorageFolderYamlInput[] {
  const { row, node } = backend;
  if (node === undefined) {
    note(
      `the BE on ${row.host} stores in ${path}: write the folder of the machine as be.storage, if it has another name there`,
    );
    return [];
  }

  const hostPath = containerPathToHostPath(path, node.container);
  if (hostPath === null) {
    note(
      `the folder ${path} of the BE on ${row.host} is inside its container, and is lost with it`,
    );
    return [];
  }

  const isSsd =
    medium === null
      ? writtenFolders(backend).find(folder => folder.path === path)?.isSsd
      : medium === 'SSD';
  if (isSsd === undefined && backend.confFileSettings === null)
    note(
      `the medium of ${hostPath} on ${row.host} is not known: write \`medium: SSD\` if the BE has it so`,
    );

  return [{ path: hostPath, ...(isSsd === true && { medium: 'SSD' }) }];
}

/** Returns the cluster.yaml settings that describe a machine's CN. cluster.yaml allows only one CN on each machine. */
export function importedCnSettings(source: HostImportContext): Partial<HostYamlInput> {
  const { machine, inventory, addNote } = source;
  const [row, ...others] = machine.compute_nodes;
  if (row === undefined) return {};

  for (const { heartbeat_port } of others)
    addNote(
      `the CN ${hostPort(machine.address, heartbeat_port)} has no place in cluster.yaml: a machine has one compute node`,
    );

  const node = inventory?.nodes.find(({ kind }) => kind === 'cn');
  const conf = parseRunningNodeConf(node);
  if (conf === null)
    addNote(`the memory limit and the cache of the CN on ${machine.address} are not known`);

  const usedPorts = runningPorts(row, conf?.get('starlet_port'));
  // If the machine also has a BE, write out even the CN's default ports. Otherwise the compiler would assign new ones.
  const portNames = bePortNames.filter(
    name =>
      (usedPorts[name] ?? 0) > 0 &&
      (machine.backends.length > 0 || usedPorts[name] !== defaultPort(name)),
  );
  const ports = Object.fromEntries(portNames.map(name => [name, usedPorts[name]]));

  const nodeText = `the CN on ${machine.address}`;
  const { mem_limit, storage_root_path: cache, ...settings } = Object.fromEntries(conf ?? []);
  if (cache !== undefined && !cache.startsWith(`${node?.starRocksHome}/`))
    addNote(
      `${nodeText} keeps its cache in ${cache}: write the folders on the machine as \`cn.cache\``,
    );
  const be_conf = importConf(
    { kind: 'be', nodeText, settings, starRocksHome: node?.starRocksHome },
    source,
  );

  const isAlone = machine.backends.length === 0;
  if (mem_limit === undefined && !isAlone)
    addNote(
      `${nodeText} shares its machine with a BE, so it gets less than StarRocks' \`mem_limit\` of ${STOCK_MEM_LIMIT}`,
    );
  const runningLimit = mem_limit ?? (isAlone ? STOCK_MEM_LIMIT : undefined);
  const limit = runningLimit && importedMemLimit(runningLimit, node, source);

  const cn = {
    ...(limit === undefined || isDefaultMemLimit(limit, machine) ? {} : { mem_limit: limit }),
    ...(portNames.length === 0 ? {} : { ports }),
    ...(be_conf === null ? {} : { be_conf }),
  };
  return {
    cn: Object.keys(cn).length === 0 ? true : cn,
    ...(node && jvmOptionsOfComputeNode(node, source)),
  };
}

/** A machine's BEs and its CN share `be_java_options`, which has the options of the BEs if there are any. */
function jvmOptionsOfComputeNode(
  node: RunningNode,
  { machine, release, addNote }: HostImportContext,
): Partial<HostYamlInput> {
  const { options = '', omissionNotes = [] } = importedJvmOptions(node, release) ?? {};
  const note = (text: string) => addNote(`JVM options of the CN on ${machine.address} ${text}`);
  for (const omission of omissionNotes) note(omission);

  if (options === '') return {};
  if (machine.backends.length === 0) return { be_java_options: options };

  note(`were left out, because it gets those of the BE: ${options}`);
  return {};
}
