import { type Document, isCollection, isScalar, parseDocument, visit } from 'yaml';
import { abbreviateList } from '../base/message-text.ts';
import { parseIpAddress } from '../forms/address.ts';
import { type PlainYamlValue, parseAsSchemaValue, parseScalar } from '../forms/clean-value.ts';
import { type BePortName, bePortNames, defaultPort, fePortNames } from '../ports/names.ts';
import { whyConfKeyIsForbidden } from '../rules/conf.ts';
import { folderForBeInstance } from '../rules/folders.ts';
import { detectUnimportableFile } from '../rules/other-tools.ts';
import { schemaDefinitions, topLevelSchemas } from '../schema/cluster-yaml.ts';
import type { SchemaNode } from '../schema/keys.ts';
import { SSH_KEY_SYNONYMS } from '../schema/misplaced-keys.ts';
import { lineNumberAt } from '../source/node.ts';
import { normalizeBlanksAndSigns } from '../source/normalize.ts';
import { parseClusterYaml } from '../source/parse.ts';
import { serversOfInventory } from './ansible-inventory.ts';
import {
  AnsibleInventory,
  isIniInventory,
  readIniInventory,
  readYamlInventory,
} from './inventory.ts';
import { ImportedKeyTracker } from './ledger.ts';
import {
  asPlainMapping,
  isPlainMapping,
  type PlainMapping,
  withoutEmptyValues,
} from './mapping.ts';
import {
  feRoleFromWord,
  ImportError,
  type ImportedRole,
  type ImportedServer,
  isFeRole,
  nodeKindOfRole,
} from './server.ts';
import {
  type ImportedCluster,
  type ImportOverrides,
  type ImportResult,
  writeClusterYamlOfFile,
} from './write.ts';

/** Whether the text is a topology or an inventory rather than an env file. */
export const isInventoryOrTopologyText = (text: string): boolean =>
  isIniInventory(text) || /^\s*(fe_servers|hosts|children)\s*:/m.test(text);

/**
 * Converts an Ansible inventory with groups for FEs and BEs, or a topology file of StarGo (another deployment tool for
 * StarRocks), into a cluster.yaml.
 * @param out the path of the cluster file to write; it appears only in hints
 */
export function importTopology(
  text: string,
  version: string | null,
  out = 'cluster.yaml',
  overrides: ImportOverrides = {},
): ImportResult {
  try {
    const keyTracker = new ImportedKeyTracker();
    const parsed = parseInventoryOrTopology(text, keyTracker, out);
    const servers = parsed instanceof AnsibleInventory ? serversOfInventory(parsed) : parsed;
    const cluster = describeCluster(servers, keyTracker);

    return writeClusterYamlOfFile(
      { ...cluster, headerComment: TITLE, version, notes: keyTracker.sentences() },
      overrides,
    );
  } catch (error) {
    if (error instanceof ImportError) return { clusterYaml: null, problems: [error.message] };
    throw error;
  }
}

const TITLE =
  'Imported from a file that does not say everything: check version, data folders and settings.';

/**
 * Parses a file to import. Returns an `AnsibleInventory` for an Ansible inventory in INI or YAML, and the list of
 * servers for a topology file of StarGo (another deployment tool for StarRocks).
 * @throws ImportError if the file is neither
 */
export function parseInventoryOrTopology(
  written: string,
  keyTracker: ImportedKeyTracker,
  out: string,
): AnsibleInventory | ImportedServer[] {
  const text = normalizeBlanksAndSigns(written);
  if (isIniInventory(text)) return readIniInventory(text, keyTracker);

  const root = readYaml(text, out);
  return isStarGoTopology(root)
    ? serversOfTopology(root, keyTracker)
    : readYamlInventory(root, keyTracker);
}

/**
 * Parses YAML with every scalar as a string, as in an INI inventory. A value gets its type later, from the key of
 * cluster.yaml that it is imported into.
 */
function readYaml(text: string, out: string): PlainMapping {
  const { root } = parseClusterYaml(text);
  const tool = root === null ? undefined : detectUnimportableFile(root, out);
  if (tool !== undefined)
    throw new ImportError(`This is ${tool.name}, which \`import\` does not read. ${tool.hint}`);

  const document = parseDocument(text, { schema: 'failsafe', merge: true, prettyErrors: false });
  const [error] = document.errors;
  if (error?.code === 'DUPLICATE_KEY') throw duplicateKeyError(document, text, error.pos[0]);
  if (error !== undefined)
    throw new ImportError(
      `Line ${lineNumberAt(text, error.pos[0])} is not valid YAML: ${error.message}.`,
    );

  // Ansible and StarGo read YAML 1.1, in which a number with a leading zero is octal.
  visit(document, {
    Scalar(place, scalar) {
      const { type, value } = scalar;
      if (place === 'key' || type !== 'PLAIN' || typeof value !== 'string') return;

      if (/^(~|null|Null|NULL)$/.test(value)) scalar.value = '';
      if (/^0[0-7]+$/.test(value)) scalar.value = String(Number.parseInt(value, 8));
    },
  });

  try {
    return asPlainMapping(document.toJS({ reviver: (_, value) => value ?? '' }));
  } catch (cause) {
    throw new ImportError(
      `An alias cannot be resolved: ${cause instanceof Error ? cause.message : cause}.`,
    );
  }
}

/** @param offset where the key appears for the second time */
function duplicateKeyError(document: Document, text: string, offset: number): ImportError {
  let sentence = `Line ${lineNumberAt(text, offset)} repeats a key. Delete one of the two.`;

  visit(document, {
    Map(_, { items }) {
      const keys = items.flatMap(({ key, value }) =>
        isScalar(key) ? [{ name: String(key.value), start: key.range?.[0] ?? 0, value }] : [],
      );
      const repeated = keys.find(({ start }) => start === offset);
      if (repeated === undefined) return undefined;

      const lines = keys
        .filter(({ name }) => name === repeated.name)
        .map(({ start }) => lineNumberAt(text, start));
      const cure = isCollection(repeated.value)
        ? `Write \`${repeated.name}\` once, with all of its entries below it.`
        : 'Keep the line with the value that the cluster has, and delete the others.';
      sentence = `The key \`${repeated.name}\` appears ${lines.length} times, in lines ${abbreviateList(lines.map(String), 8)}. ${cure}`;
      return visit.BREAK;
    },
  });
  return new ImportError(sentence);
}

function describeCluster(
  servers: readonly ImportedServer[],
  keyTracker: ImportedKeyTracker,
): Omit<ImportedCluster, 'headerComment' | 'version' | 'notes'> {
  const machines = [...Map.groupBy(servers, ({ address }) => address)];
  const frontends = machines.flatMap(([, nodes]) => nodes.find(({ role }) => isFeRole(role)) ?? []);
  const bootstrapFe =
    frontends.find(({ role }) => role === 'leader') ??
    frontends.find(({ role }) => role !== 'observer');

  if (bootstrapFe === undefined)
    throw new ImportError(
      'The file names no FE that votes: it needs `fe_servers`, or a group such as `fe` or `frontends`.',
    );
  if (servers.every(({ role }) => role !== 'be'))
    keyTracker.note(
      'The file names no BE. If the data is on object storage, describe it under `shared_data`.',
    );

  const hosts = machines.map(([address, nodes]) => ({
    entry: { address, ...new HostEntryBuilder(nodes, keyTracker).keys() },
    origins: Object.fromEntries(
      nodes.toReversed().map(({ role, sourceSection }) => [nodeKindOfRole(role), sourceSection]),
    ),
  }));
  const ports = takeFePorts(bootstrapFe, frontends, keyTracker);
  const settings = [bootstrapFe, ...frontends].flatMap(fe => fe.settings);
  const replicas = keyTracker.take(settings, ['default_replication_num'], text =>
    parseAsSchemaValue(text, topLevelSchemas.default_replication_num),
  );

  return {
    master_host: bootstrapFe.address,
    replicas: replicas === undefined ? undefined : Number(replicas),
    fe_ports: ports,
    hosts,
  };
}

/**
 * Returns the bootstrap FE's ports, which all FEs get, even if they are the defaults. A different port of another FE is
 * not imported.
 */
function takeFePorts(
  bootstrapFe: ImportedServer,
  frontends: readonly ImportedServer[],
  keyTracker: ImportedKeyTracker,
): ImportedCluster['fe_ports'] {
  const ports = fePortNames.map(name => {
    const parsePort = (text: string) => parseAsSchemaValue(text, schemaDefinitions[name]);
    const port = keyTracker.take(bootstrapFe.settings, [name], parsePort) ?? defaultPort(name);

    for (const fe of frontends)
      keyTracker.take(fe.settings, [name], text => parsePort(text) === port || undefined);
    return [name, port];
  });
  return Object.fromEntries(ports);
}

const STARGO_SERVER_LISTS: Readonly<Record<string, ImportedRole>> = {
  fe_servers: 'fe',
  be_servers: 'be',
  cn_servers: 'cn',
};

/**
 * Whether the YAML is a StarGo topology. An Ansible inventory may have `fe_servers` too, but as a group, not a list.
 */
const isStarGoTopology = (root: PlainMapping): boolean =>
  Object.keys(STARGO_SERVER_LISTS).some(part => Object.hasOwn(root, part) && !isGroup(root[part]));

const isGroup = (value: unknown): boolean =>
  value === '' || ['hosts', 'children', 'vars'].some(key => key in asPlainMapping(value));

/**
 * Finds the servers in a topology of StarGo.
 * @throws ImportError if an entry names no machine
 */
function serversOfTopology(root: PlainMapping, keyTracker: ImportedKeyTracker): ImportedServer[] {
  const isRead = ([part, value]: [string, unknown]): boolean =>
    Object.hasOwn(STARGO_SERVER_LISTS, part) || (part === 'global' && isPlainMapping(value));
  const unreadParts = Object.entries(root).filter(entry => !isRead(entry));
  keyTracker.enter({ section: 'the file', machine: null }, Object.fromEntries(unreadParts));
  const shared = keyTracker.enter(
    { section: 'global', machine: null },
    asPlainMapping(root['global']),
  );

  return Object.entries(STARGO_SERVER_LISTS).flatMap(([part, kind]) =>
    [root[part] || []].flat().map((entry, index): ImportedServer => {
      const { host, ...keys } = isPlainMapping(entry) ? entry : { host: entry };
      if (typeof host !== 'string' || host === '')
        throw new ImportError(`Entry ${index + 1} of ${part} has no \`host\`.`);

      const address = parseIpAddress(host) ?? host;
      const settings = [...keyTracker.enter({ section: part, machine: address }, keys), ...shared];
      const role = kind === 'fe' ? keyTracker.take(settings, ['role'], feRoleFromWord) : undefined;
      return { role: role ?? kind, address, sourceSection: part, settings };
    }),
  );
}

const FOLDERS = schemaDefinitions.folders.properties;
const SSH = schemaDefinitions.defaults.properties.ssh.properties;
const HEAP = schemaDefinitions.resources.properties.fe_heap;

/** Builds the entry of `hosts` for the nodes of one machine. */
class HostEntryBuilder {
  readonly #servers: readonly ImportedServer[];
  readonly #keyTracker: ImportedKeyTracker;

  constructor(servers: readonly ImportedServer[], keyTracker: ImportedKeyTracker) {
    this.#servers = servers;
    this.#keyTracker = keyTracker;
  }

  /** Returns all keys but `address`. */
  keys(): PlainMapping {
    const fe = this.#onlyServer('FE', isFeRole);
    const cn = this.#onlyServer('CN', role => role === 'cn');
    const backends = this.#servers.filter(({ role }) => role === 'be');
    const observerRole = fe?.role === 'observer' ? 'observer' : undefined;

    return withoutEmptyValues({
      fe: fe === undefined ? 'none' : observerRole,
      ...this.#backendKeys(backends, cn),
      cn: cn && this.#computeNodeKeys(cn, backends.length),
      resources: withoutEmptyValues({ fe_heap: fe && this.#takeHeap(fe) }),
      fe_conf: fe && this.#takeConf(fe, 'fe'),
      folders: withoutEmptyValues({
        fe_meta: this.#takeValue(fe, ['meta_dir'], FOLDERS.fe_meta),
        fe_log: this.#takeValue(fe, LOG_FOLDER_KEYS, FOLDERS.fe_log),
        be_log: this.#takeBackendFolder(backends, LOG_FOLDER_KEYS),
        be_spill: this.#takeBackendFolder(backends, ['spill_local_storage_dir']),
      }),
      ssh: this.#takeSshLogin(),
    });
  }

  #takeSshLogin(): PlainMapping {
    const allSettings = this.#servers.flatMap(({ settings }) => settings);
    const machineSettings = allSettings.filter(({ machine }) => machine !== null);
    const settings = [...machineSettings, ...allSettings].filter(({ isConfLine }) => !isConfLine);

    const keyTracker = this.#keyTracker;
    const user =
      keyTracker.take(settings, SSH_KEY_SYNONYMS.user, text =>
        parseAsSchemaValue(text, SSH.user),
      ) ?? 'root';
    const port =
      keyTracker.take(settings, SSH_KEY_SYNONYMS.port, text =>
        parseAsSchemaValue(text, SSH.port),
      ) ?? 22;

    // The import always turns sudo on for a user other than root. So leave a setting that turns it off unread, which
    // reports it to the user as not imported.
    const fitsUser = (text: string): boolean =>
      user === 'root' || parseAsSchemaValue(text, SSH.sudo) === true;
    keyTracker.take(settings, SSH_KEY_SYNONYMS.sudo, text => fitsUser(text) || undefined);
    return { user, port };
  }

  /** Returns the first server of a kind that a machine can have only once, and reports a second one. */
  #onlyServer(kind: string, isOfKind: (role: ImportedRole) => boolean): ImportedServer | undefined {
    const [first, second] = this.#servers.filter(({ role }) => isOfKind(role));
    if (second !== undefined)
      this.#keyTracker.note(
        `Not imported: the second ${kind} of ${second.address}. A machine carries one.`,
      );
    return first;
  }

  #takeValue(
    server: ImportedServer | undefined,
    names: readonly string[],
    schema: SchemaNode,
  ): PlainYamlValue | undefined {
    return this.#keyTracker.take(server?.settings ?? [], names, text =>
      parseAsSchemaValue(text, schema),
    );
  }

  #takeStorageFolders(
    { settings }: ImportedServer,
    schema: SchemaNode,
  ): PlainYamlValue | undefined {
    return this.#keyTracker.takeList(settings, STORAGE_KEYS, text =>
      parseAsSchemaValue(text, schema),
    );
  }

  #takeHeap({ settings }: ImportedServer): PlainYamlValue | undefined {
    // StarGo gives the heap as a bare number of MiB, so add the unit.
    return this.#keyTracker.take(settings, ['java_heap_mem'], text =>
      parseAsSchemaValue(text.replace(/^\d+$/, '$&M'), HEAP),
    );
  }

  #backendKeys(backends: readonly ImportedServer[], cn: ImportedServer | undefined): PlainMapping {
    const instances = backends.map((be, index) => ({
      storage: this.#takeStorageFolders(be, schemaDefinitions.storage),
      mem_limit: this.#takeValue(be, ['mem_limit'], schemaDefinitions.mem_limit),
      ports: this.#takePorts(be, index),
      be_conf: this.#takeConf(be, 'be'),
    }));
    const [first] = instances;
    if (first === undefined) return { be: 'none' };

    // Write the BE's ports and conf at the level of the host only if no other node would inherit them: a host's
    // `be_conf` applies to all its BEs and to its compute node.
    const { ports, be_conf, ...be } = first;
    const isAlone =
      backends.length === 1 && (cn === undefined || Object.keys(be_conf).length === 0);
    if (isAlone) return { be: withoutEmptyValues(be), ports, be_conf };

    return { be: { count: backends.length, instances: instances.map(withoutEmptyValues) } };
  }

  #computeNodeKeys(cn: ImportedServer, position: number): PlainMapping | true {
    const keys = withoutEmptyValues({
      mem_limit: this.#takeValue(cn, ['mem_limit'], schemaDefinitions.mem_limit),
      cache: this.#takeStorageFolders(cn, schemaDefinitions.cn.properties.cache),
      ports: this.#takePorts(cn, position),
      be_conf: this.#takeConf(cn, 'be'),
    });
    return Object.keys(keys).length === 0 ? true : keys;
  }

  /**
   * Returns the ports to write for a BE or compute node.
   * @param position among the BEs and the compute node of the machine: only the first has StarRocks' ports by default
   */
  #takePorts(server: ImportedServer, position: number): PlainMapping {
    const ports = bePortNames.map((name): [string, PlainYamlValue | undefined] => {
      const port = this.#takeValue(
        server,
        [name, ...(PORT_SYNONYMS[name] ?? [])],
        schemaDefinitions[name],
      );
      const isDefault = position === 0 && port === defaultPort(name);
      return [name, isDefault ? undefined : port];
    });
    return withoutEmptyValues(Object.fromEntries(ports));
  }

  /**
   * Returns the log or spill folder of the first BE. cluster.yaml derives the folders of further BEs from it, so a
   * further BE's folder that differs from the derived one is reported as not imported.
   */
  #takeBackendFolder(
    backends: readonly ImportedServer[],
    names: readonly string[],
  ): PlainYamlValue | undefined {
    const [first, ...furtherBackends] = backends;
    const folder = this.#takeValue(first, names, FOLDERS.be_log);
    if (typeof folder !== 'string') return undefined;

    for (const [index, { settings }] of furtherBackends.entries())
      this.#keyTracker.take(
        settings,
        names,
        text => text === folderForBeInstance(folder, index + 1) || undefined,
      );
    return folder;
  }

  /** Returns a server's conf lines, without those whose key `fe_conf` or `be_conf` would refuse. */
  #takeConf({ settings }: ImportedServer, kind: 'fe' | 'be'): PlainMapping {
    const confLines = settings.filter(({ isConfLine }) => isConfLine);
    // Keep `run_mode: shared_data`, so that the compiler refuses it and says what to write. Dropping it would silently
    // put the data on BEs.
    const names = confLines
      .map(({ name }) => name)
      .filter(name => name === 'run_mode' || !whyConfKeyIsForbidden(name, `${kind}_conf`));

    const lines = names.map((name): [string, PlainYamlValue | undefined] => {
      const text = this.#keyTracker.take(confLines, [name], value =>
        value.includes('{{') ? undefined : value,
      );
      const isDefaultRunMode = name === 'run_mode' && text === 'shared_nothing';
      return [name, text === undefined || isDefaultRunMode ? undefined : parseScalar(text)];
    });
    return withoutEmptyValues(Object.fromEntries(lines));
  }
}

const STORAGE_KEYS = ['storage_dir', 'storage_root_path'];
const LOG_FOLDER_KEYS = ['log_dir', 'sys_log_dir', 'LOG_DIR'];
/** Other names of BE ports: `webserver_port` is a former name, and cn.conf uses `thrift_port`. */
const PORT_SYNONYMS: Partial<Record<BePortName, readonly string[]>> = {
  be_http_port: ['webserver_port'],
  be_port: ['thrift_port'],
};
