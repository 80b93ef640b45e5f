import { parseDocument, visit } from 'yaml';
import { textAs } from '../forms/clean-value.ts';
import { defaultPort, fePortNames } from '../ports/names.ts';
import { toolWithoutImport } from '../rules/other-tools.ts';
import { definitions, keys } from '../schema/cluster-yaml.ts';
import { parse } from '../source/parse.ts';
import { lineAt } from '../source/span.ts';
import { serversOfInventory } from './ansible-inventory.ts';
import { grouped } from './grouped.ts';
import { isIni, readIniInventory } from './ini-inventory.ts';
import { Inventory } from './inventory.ts';
import { Ledger } from './ledger.ts';
import { MachineEntry } from './machine-entry.ts';
import { type Keys, keysOf } from './mapping.ts';
import { isFe, nodeKind, type Server, Unclear } from './server.ts';
import { isStarGo, serversOfTopology } from './stargo-topology.ts';
import { type FoundCluster, type Imported, writeClusterYaml } from './write.ts';
import { readYamlInventory } from './yaml-inventory.ts';

/** Whether the text is a topology or an inventory rather than an env file. */
export const isTopology = (text: string): boolean => isIni(text) || /^\s*(fe_servers|hosts|children)\s*:/m.test(text);

/**
 * Turns a topology of StarGo, or an Ansible inventory with groups for FEs and BEs, into a cluster.yaml.
 * @param out the file that the text is for, as hints name it
 */
export function importTopology(text: string, version: string | null, out = 'cluster.yaml'): Imported {
  try {
    const ledger = new Ledger();
    const read = readTopology(text, ledger, out);
    const found = describe(read instanceof Inventory ? serversOfInventory(read) : read, ledger);
    return writeClusterYaml({ ...found, title: TITLE, version, notes: ledger.sentences() });
  } catch (error) {
    if (error instanceof Unclear) return { text: null, problems: [error.message] };
    throw error;
  }
}

const TITLE = 'Imported from a file that does not say everything: check version, data folders and settings.';

/**
 * Returns the inventory of Ansible in a text, or the servers of its topology of StarGo.
 * @throws Unclear if it is neither
 */
export function readTopology(written: string, ledger: Ledger, out: string): Inventory | Server[] {
  // A web page has no-break spaces where the file had blanks.
  const text = written.replaceAll('\u00a0', ' ');
  if (isIni(text)) return readIniInventory(text, ledger);
  const root = readYaml(text, out);
  return isStarGo(root) ? serversOfTopology(root, ledger) : readYamlInventory(root, ledger);
}

/**
 * Reads every value as text, as in an INI inventory. The key of cluster.yaml that gets a value decides its type later.
 */
function readYaml(text: string, out: string): Keys {
  const { root } = parse(text);
  const tool = root === null ? undefined : toolWithoutImport(root, out);
  if (tool !== undefined) throw new Unclear(`This is ${tool.name}, which \`import\` does not read. ${tool.hint}`);
  const document = parseDocument(text, { schema: 'failsafe', merge: true, prettyErrors: false });
  const [error] = document.errors;
  if (error !== undefined) throw new Unclear(`Line ${lineAt(text, error.pos[0])} is not valid YAML: ${error.message}.`);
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
    return keysOf(document.toJS({ reviver: (_, value) => value ?? '' }));
  } catch (cause) {
    throw new Unclear(`An alias cannot be resolved: ${cause instanceof Error ? cause.message : cause}.`);
  }
}

function describe(servers: readonly Server[], ledger: Ledger): Omit<FoundCluster, 'title' | 'version' | 'notes'> {
  const machines = [...grouped(servers, ({ address }) => address)];
  const fes = machines.flatMap(([, all]) => all.find(({ role }) => isFe(role)) ?? []);
  const founder = fes.find(({ role }) => role === 'leader') ?? fes.find(({ role }) => role !== 'observer');
  if (founder === undefined)
    throw new Unclear(
      'The file names no FE that votes: it needs `fe_servers`, or a group such as `fe` or `frontends`.',
    );
  if (servers.every(({ role }) => role !== 'be'))
    ledger.note('The file names no BE. If the data is on object storage, describe it under `shared_data`.');
  const hosts = machines.map(([address, all]) => ({
    entry: { address, ...new MachineEntry(all, ledger).keys() },
    origins: Object.fromEntries(all.toReversed().map(({ role, origin }) => [nodeKind(role), origin])),
  }));
  const ports = fePortNames.map(name => {
    // All FEs have the ports of the founder, also where it has the default.
    const port = ledger.take(founder.settings, [name], text => textAs(text, definitions[name])) ?? defaultPort(name);
    for (const fe of fes)
      ledger.take(fe.settings, [name], text => textAs(text, definitions[name]) === port || undefined);
    return [name, port];
  });
  const settings = [founder, ...fes].flatMap(fe => fe.settings);
  const replicas = ledger.take(settings, ['default_replication_num'], text =>
    textAs(text, keys.default_replication_num),
  );
  return {
    master_host: founder.address,
    replicas: replicas === undefined ? undefined : Number(replicas),
    fe_ports: Object.fromEntries(ports),
    hosts,
  };
}
