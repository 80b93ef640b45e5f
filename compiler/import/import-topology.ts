import { parseDocument, visit } from 'yaml';
import { parseIpAddress } from '../forms/address.ts';
import { parseAsSchemaValue } from '../forms/clean-value.ts';
import { defaultPort, fePortNames } from '../ports/names.ts';
import { detectUnimportableFile } from '../rules/other-tools.ts';
import { schemaDefinitions, topLevelSchemas } from '../schema/cluster-yaml.ts';
import { parseClusterYaml } from '../source/parse.ts';
import { lineNumberAt } from '../source/span.ts';
import { serversOfInventory } from './ansible-inventory.ts';
import { AnsibleInventory } from './inventory.ts';
import { groupByKey, ImportedKeyTracker } from './ledger.ts';
import { HostEntryBuilder } from './machine-entry.ts';
import { asPlainMapping, isPlainMapping, type PlainMapping } from './mapping.ts';
import { isIniInventory, readIniInventory, readYamlInventory } from './read-inventory.ts';
import {
  feRoleFromWord,
  ImportError,
  type ImportedRole,
  type ImportedServer,
  isFeRole,
  nodeKindOfRole,
} from './server.ts';
import { type ImportedCluster, type ImportResult, writeClusterYaml } from './write.ts';

/** Whether the text is a topology or an inventory rather than an env file. */
export const isInventoryOrTopologyText = (text: string): boolean =>
  isIniInventory(text) || /^\s*(fe_servers|hosts|children)\s*:/m.test(text);

/**
 * Converts an Ansible inventory with groups for FEs and BEs, or a topology file of StarGo (another deployment tool for
 * StarRocks), into a cluster.yaml.
 * @param out the path of the cluster file to write; it appears only in hints
 */
export function importTopology(text: string, version: string | null, out = 'cluster.yaml'): ImportResult {
  try {
    const ledger = new ImportedKeyTracker();
    const read = parseInventoryOrTopology(text, ledger, out);
    const found = describeCluster(read instanceof AnsibleInventory ? serversOfInventory(read) : read, ledger);
    return writeClusterYaml({ ...found, title: TITLE, version, notes: ledger.sentences() });
  } catch (error) {
    if (error instanceof ImportError) return { text: null, problems: [error.message] };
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
  // Replace no-break spaces, which a text copied from a web page has instead of blanks.
  const text = written.replaceAll('\u00a0', ' ');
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
): Omit<ImportedCluster, 'title' | 'version' | 'notes'> {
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
    origins: Object.fromEntries(all.toReversed().map(({ role, origin }) => [nodeKindOfRole(role), origin])),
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
  ledger.enter({ part: 'the file', machine: null }, Object.fromEntries(others));
  const shared = ledger.enter({ part: 'global', machine: null }, asPlainMapping(root['global']));
  return Object.entries(STARGO_SERVER_LISTS).flatMap(([part, kind]) =>
    [root[part] || []].flat().map((entry, index): ImportedServer => {
      const { host, ...keys } = isPlainMapping(entry) ? entry : { host: entry };
      if (typeof host !== 'string' || host === '')
        throw new ImportError(`Entry ${index + 1} of ${part} has no \`host\`.`);
      const address = parseIpAddress(host) ?? host;
      const settings = [...ledger.enter({ part, machine: address }, keys), ...shared];
      const role = kind === 'fe' ? ledger.take(settings, ['role'], feRoleFromWord) : undefined;
      return { role: role ?? kind, address, origin: part, settings };
    }),
  );
}
