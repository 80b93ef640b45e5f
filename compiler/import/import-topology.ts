import { parseDocument, visit } from 'yaml';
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
import { AnsibleInventory, isIniInventory, readIniInventory, readYamlInventory } from './inventory.ts';
import { groupByKey, ImportedKeyTracker } from './ledger.ts';
import { asPlainMapping, isPlainMapping, type PlainMapping, withoutEmptyValues } from './mapping.ts';
import {
  feRoleFromWord,
  ImportError,
  type ImportedRole,
  type ImportedServer,
  isFeRole,
  nodeKindOfRole,
} from './server.ts';
import { type ImportedCluster, type ImportOverrides, type ImportResult, writeClusterYaml } from './write.ts';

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
    const ledger = new ImportedKeyTracker();
    const read = parseInventoryOrTopology(text, ledger, out);
    const found = describeCluster(read instanceof AnsibleInventory ? serversOfInventory(read) : read, ledger);
    return writeClusterYaml({ ...found, headerComment: TITLE, version, notes: ledger.sentences() }, overrides);
  } catch (error) {
    if (error instanceof ImportError) return { clusterYaml: null, problems: [error.message] };
    throw error;
  }
}

const TITLE = 'Imported from a file that does not say everything: check version, data folders and settings.';

/**
 * Parses a file to import. Returns an `AnsibleInventory` for an Ansible inventory in INI or YAML, and the list of
 * servers for a topology file of StarGo (another deployment tool for StarRocks).
 * @throws ImportError if the file is neither
 */
export function parseInventoryOrTopology(
  written: string,
  ledger: ImportedKeyTracker,
  out: string,
): AnsibleInventory | ImportedServer[] {
  const text = normalizeBlanksAndSigns(written);
  if (isIniInventory(text)) return readIniInventory(text, ledger);
  const root = readYaml(text, out);
  return isStarGoTopology(root) ? serversOfTopology(root, ledger) : readYamlInventory(root, ledger);
}

/**
 * Parses YAML with every scalar as a string, as in an INI inventory. A value gets its type later, from the key of
 * cluster.yaml that it is imported into.
 */
function readYaml(text: string, out: string): PlainMapping {
  const { root } = parseClusterYaml(text);
  const tool = root === null ? undefined : detectUnimportableFile(root, out);
  if (tool !== undefined) throw new ImportError(`This is ${tool.name}, which \`import\` does not read. ${tool.hint}`);
  const document = parseDocument(text, { schema: 'failsafe', merge: true, prettyErrors: false });
  const [error] = document.errors;
  if (error !== undefined)
    throw new ImportError(`Line ${lineNumberAt(text, error.pos[0])} is not valid YAML: ${error.message}.`);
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
    throw new ImportError(`An alias cannot be resolved: ${cause instanceof Error ? cause.message : cause}.`);
  }
}

function describeCluster(
  servers: readonly ImportedServer[],
  ledger: ImportedKeyTracker,
): Omit<ImportedCluster, 'headerComment' | 'version' | 'notes'> {
  const machines = [...groupByKey(servers, ({ address }) => address)];
  const fes = machines.flatMap(([, all]) => all.find(({ role }) => isFeRole(role)) ?? []);
  const founder = fes.find(({ role }) => role === 'leader') ?? fes.find(({ role }) => role !== 'observer');
  if (founder === undefined)
    throw new ImportError(
      'The file names no FE that votes: it needs `fe_servers`, or a group such as `fe` or `frontends`.',
    );
  if (servers.every(({ role }) => role !== 'be'))
    ledger.note('The file names no BE. If the data is on object storage, describe it under `shared_data`.');
  const hosts = machines.map(([address, all]) => ({
    entry: { address, ...new HostEntryBuilder(all, ledger).keys() },
    origins: Object.fromEntries(
      all.toReversed().map(({ role, sourceSection }) => [nodeKindOfRole(role), sourceSection]),
    ),
  }));
  const ports = fePortNames.map(name => {
    // Use the founding FE's port for all FEs, even if it is the default. A different port of another FE is not
    // imported.
    const port =
      ledger.take(founder.settings, [name], text => parseAsSchemaValue(text, schemaDefinitions[name])) ??
      defaultPort(name);
    for (const fe of fes)
      ledger.take(fe.settings, [name], text => parseAsSchemaValue(text, schemaDefinitions[name]) === port || undefined);
    return [name, port];
  });
  const settings = [founder, ...fes].flatMap(fe => fe.settings);
  const replicas = ledger.take(settings, ['default_replication_num'], text =>
    parseAsSchemaValue(text, topLevelSchemas.default_replication_num),
  );
  return {
    master_host: founder.address,
    replicas: replicas === undefined ? undefined : Number(replicas),
    fe_ports: Object.fromEntries(ports),
    hosts,
  };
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
function serversOfTopology(root: PlainMapping, ledger: ImportedKeyTracker): ImportedServer[] {
  const isRead = ([part, value]: [string, unknown]): boolean =>
    Object.hasOwn(STARGO_SERVER_LISTS, part) || (part === 'global' && isPlainMapping(value));
  const others = Object.entries(root).filter(entry => !isRead(entry));
  ledger.enter({ section: 'the file', machine: null }, Object.fromEntries(others));
  const shared = ledger.enter({ section: 'global', machine: null }, asPlainMapping(root['global']));
  return Object.entries(STARGO_SERVER_LISTS).flatMap(([part, kind]) =>
    [root[part] || []].flat().map((entry, index): ImportedServer => {
      const { host, ...keys } = isPlainMapping(entry) ? entry : { host: entry };
      if (typeof host !== 'string' || host === '')
        throw new ImportError(`Entry ${index + 1} of ${part} has no \`host\`.`);
      const address = parseIpAddress(host) ?? host;
      const settings = [...ledger.enter({ section: part, machine: address }, keys), ...shared];
      const role = kind === 'fe' ? ledger.take(settings, ['role'], feRoleFromWord) : undefined;
      return { role: role ?? kind, address, sourceSection: part, settings };
    }),
  );
}

const FOLDERS = schemaDefinitions.folders.properties;
const SSH = schemaDefinitions.defaults.properties.ssh.properties;
const HEAP = schemaDefinitions.resources.properties.fe_heap;

/** Builds the entry of `hosts` for the nodes of one machine. */
class HostEntryBuilder {
  private readonly servers: readonly ImportedServer[];
  private readonly keyTracker: ImportedKeyTracker;

  constructor(servers: readonly ImportedServer[], ledger: ImportedKeyTracker) {
    this.servers = servers;
    this.keyTracker = ledger;
  }

  /** Returns all keys but `address`. */
  keys(): PlainMapping {
    const fe = this.only(
      'FE',
      this.servers.filter(({ role }) => isFeRole(role)),
    );
    const cn = this.only(
      'CN',
      this.servers.filter(({ role }) => role === 'cn'),
    );
    const bes = this.servers.filter(({ role }) => role === 'be');
    return withoutEmptyValues({
      fe: fe === undefined ? 'none' : fe.role === 'observer' ? 'observer' : undefined,
      ...this.backends(bes, cn),
      cn: cn && this.computeNode(cn, bes.length),
      resources: withoutEmptyValues({ fe_heap: fe && this.heap(fe) }),
      fe_conf: fe && this.conf(fe, 'fe'),
      folders: withoutEmptyValues({
        fe_meta: this.value(fe, ['meta_dir'], FOLDERS.fe_meta),
        fe_log: this.value(fe, LOG_FOLDER_KEYS, FOLDERS.fe_log),
        be_log: this.folderOfBes(bes, LOG_FOLDER_KEYS),
        be_spill: this.folderOfBes(bes, ['spill_local_storage_dir']),
      }),
      ssh: this.login(),
    });
  }

  private login(): PlainMapping {
    const own = this.servers.flatMap(({ settings }) => settings.filter(({ machine }) => machine !== null));
    const all = [...own, ...this.servers.flatMap(({ settings }) => settings)].filter(({ isConfLine }) => !isConfLine);
    const user = this.keyTracker.take(all, SSH_KEY_SYNONYMS.user, text => parseAsSchemaValue(text, SSH.user)) ?? 'root';
    const port = this.keyTracker.take(all, SSH_KEY_SYNONYMS.port, text => parseAsSchemaValue(text, SSH.port)) ?? 22;
    const isRoot = user === 'root';
    // The import always turns sudo on for a user other than root. So leave a setting that turns it off unread, which
    // reports it to the user as not imported.
    this.keyTracker.take(
      all,
      SSH_KEY_SYNONYMS.sudo,
      text => isRoot || parseAsSchemaValue(text, SSH.sudo) === true || undefined,
    );
    return { user, port };
  }

  private only(kind: string, [first, second]: readonly ImportedServer[]): ImportedServer | undefined {
    if (second !== undefined)
      this.keyTracker.note(`Not imported: the second ${kind} of ${second.address}. A machine carries one.`);
    return first;
  }

  private value(
    server: ImportedServer | undefined,
    names: readonly string[],
    schema: SchemaNode,
  ): PlainYamlValue | undefined {
    return this.keyTracker.take(server?.settings ?? [], names, text => parseAsSchemaValue(text, schema));
  }

  private folders({ settings }: ImportedServer, schema: SchemaNode): PlainYamlValue | undefined {
    return this.keyTracker.takeList(settings, STORAGE_KEYS, text => parseAsSchemaValue(text, schema));
  }

  private heap({ settings }: ImportedServer): PlainYamlValue | undefined {
    // StarGo gives the heap as a bare number of MiB, so add the unit.
    return this.keyTracker.take(settings, ['java_heap_mem'], text =>
      parseAsSchemaValue(text.replace(/^\d+$/, '$&M'), HEAP),
    );
  }

  private backends(bes: readonly ImportedServer[], cn: ImportedServer | undefined): PlainMapping {
    const instances = bes.map((be, index) => ({
      storage: this.folders(be, schemaDefinitions.storage),
      mem_limit: this.value(be, ['mem_limit'], schemaDefinitions.mem_limit),
      ports: this.ports(be, index),
      be_conf: this.conf(be, 'be'),
    }));
    const [first] = instances;
    if (first === undefined) return { be: 'none' };
    const { ports, be_conf, ...be } = first;
    // Write the BE's ports and conf at the level of the host only if no other node would inherit them: a host's
    // `be_conf` applies to all its BEs and to its compute node.
    const isAlone = bes.length === 1 && (cn === undefined || Object.keys(be_conf).length === 0);
    if (isAlone) return { be: withoutEmptyValues(be), ports, be_conf };
    return { be: { count: bes.length, instances: instances.map(withoutEmptyValues) } };
  }

  private computeNode(cn: ImportedServer, position: number): PlainMapping | true {
    const keys = withoutEmptyValues({
      mem_limit: this.value(cn, ['mem_limit'], schemaDefinitions.mem_limit),
      cache: this.folders(cn, schemaDefinitions.cn.properties.cache),
      ports: this.ports(cn, position),
      be_conf: this.conf(cn, 'be'),
    });
    return Object.keys(keys).length === 0 ? true : keys;
  }

  /**
   * Returns the ports to write for a BE or compute node.
   * @param position among the BEs and the compute node of the machine: only the first has StarRocks' ports by default
   */
  private ports(server: ImportedServer, position: number): PlainMapping {
    const ports = bePortNames.map((name): [string, PlainYamlValue | undefined] => {
      const port = this.value(server, [name, ...(PORT_SYNONYMS[name] ?? [])], schemaDefinitions[name]);
      return [name, position === 0 && port === defaultPort(name) ? undefined : port];
    });
    return withoutEmptyValues(Object.fromEntries(ports));
  }

  /**
   * Returns the log or spill folder of the first BE. cluster.yaml derives the folders of further BEs from it, so a
   * further BE's folder that differs from the derived one is reported as not imported.
   */
  private folderOfBes(
    [first, ...others]: readonly ImportedServer[],
    names: readonly string[],
  ): PlainYamlValue | undefined {
    const folder = this.value(first, names, FOLDERS.be_log);
    if (typeof folder !== 'string') return undefined;
    for (const [index, { settings }] of others.entries())
      this.keyTracker.take(settings, names, text => text === folderForBeInstance(folder, index + 1) || undefined);
    return folder;
  }

  /** Returns a server's conf lines, without those whose key `fe_conf` or `be_conf` would refuse. */
  private conf({ settings }: ImportedServer, kind: 'fe' | 'be'): PlainMapping {
    const all = settings.filter(({ isConfLine }) => isConfLine);
    // Keep `run_mode: shared_data`, so that the compiler refuses it and says what to write. Dropping it would silently
    // put the data on BEs.
    const names = all
      .map(({ name }) => name)
      .filter(name => name === 'run_mode' || !whyConfKeyIsForbidden(name, `${kind}_conf`));
    const lines = names.map((name): [string, PlainYamlValue | undefined] => {
      const text = this.keyTracker.take(all, [name], one => (one.includes('{{') ? undefined : one));
      if (text === undefined || (name === 'run_mode' && text === 'shared_nothing')) return [name, undefined];
      return [name, parseScalar(text)];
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
