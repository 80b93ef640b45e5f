import { parseDocument, stringify } from 'yaml';
import { plural } from '../diagnostics/counted.ts';
import { textAs } from '../forms/clean-value.ts';
import { defaultPort, fePortNames } from '../ports/names.ts';
import { RECOMMENDED } from '../releases/release-table.ts';
import { toolWithoutImport } from '../rules/other-tools.ts';
import { definitions, keys } from '../schema/cluster-yaml.ts';
import { parse } from '../source/parse.ts';
import { lineAt } from '../source/span.ts';
import { serversOfInventory } from './ansible-inventory.ts';
import { grouped } from './grouped.ts';
import { isIni, readIni } from './ini-inventory.ts';
import { Ledger } from './ledger.ts';
import { MachineEntry } from './machine-entry.ts';
import { type Keys, keysOf, keysWithValues } from './mapping.ts';
import { isFe, type Server, Unclear } from './server.ts';
import { isStarGo, serversOfTopology } from './stargo-topology.ts';

type ImportedTopology =
  | {
      readonly text: string;
      readonly machines: number;
      /** Sentences that name every key, group and machine that is not in the text. */
      readonly notes: readonly string[];
    }
  | { readonly text: null; readonly problem: string };

/** Tells a topology or an inventory from an env file. */
export const isTopology = (text: string): boolean => isIni(text) || /^\s*(fe_servers|hosts|children)\s*:/m.test(text);

/**
 * Turns a topology of StarGo, or an Ansible inventory with groups for FEs and BEs, into a cluster.yaml.
 * @param out the file that the text is for, as hints name it
 */
export function importTopology(text: string, version: string | null, out = 'cluster.yaml'): ImportedTopology {
  try {
    const root = isIni(text) ? readIni(text) : readYaml(text, out);
    const ledger = new Ledger();
    const servers = isStarGo(root) ? serversOfTopology(root, ledger) : serversOfInventory(root, ledger);
    const cluster = {
      cluster: 'starrocks',
      starrocks: { version: version ?? RECOMMENDED },
      ...describe(servers, ledger),
    };
    return {
      text: stringify(cluster, { aliasDuplicateObjects: false, lineWidth: 0 }),
      machines: new Set(servers.map(({ address }) => address)).size,
      notes: ledger.sentences(),
    };
  } catch (error) {
    if (error instanceof Unclear) return { text: null, problem: error.message };
    throw error;
  }
}

/** Reads every value as text, as the older inventories have it: the key that takes a value knows its kind. */
function readYaml(text: string, out: string): Keys {
  const { root } = parse(text);
  const tool = root === null ? undefined : toolWithoutImport(root, out);
  if (tool !== undefined) throw new Unclear(`This is ${tool.name}, which \`import\` does not read. ${tool.hint}`);
  const document = parseDocument(text, { schema: 'failsafe', merge: true, prettyErrors: false });
  const [error] = document.errors;
  if (error !== undefined) throw new Unclear(`Line ${lineAt(text, error.pos[0])} is not valid YAML: ${error.message}.`);
  try {
    return keysOf(
      document.toJS({ reviver: (_, value) => (value === null || value === '~' || value === 'null' ? '' : value) }),
    );
  } catch (cause) {
    throw new Unclear(`An alias cannot be resolved: ${cause instanceof Error ? cause.message : cause}.`);
  }
}

function describe(servers: readonly Server[], ledger: Ledger): Keys {
  const machines = [...grouped(servers, ({ address }) => address)];
  const fes = machines.flatMap(([, all]) => all.find(({ role }) => isFe(role)) ?? []);
  const founder = fes.find(({ role }) => role === 'leader') ?? fes.find(({ role }) => role !== 'observer');
  if (founder === undefined)
    throw new Unclear(
      'The file names no FE that votes: it needs `fe_servers`, or a group such as `fe` or `frontends`.',
    );
  const entries = machines.map(([address, all]) => {
    const machine = new MachineEntry(all, ledger);
    return { address, ...machine.keys(), ssh: machine.login() };
  });
  const logins = new Set(entries.map(({ ssh }) => JSON.stringify(ssh)));
  const shared = logins.size === 1 ? entries[0]?.ssh : undefined;
  const settings = [founder, ...fes].flatMap(fe => fe.settings);
  const ports = fePortNames.map(name => {
    // All FEs have the ports of the founder, also where it has the default.
    const port = ledger.take(founder.settings, [name], text => textAs(text, definitions[name])) ?? defaultPort(name);
    for (const fe of fes)
      ledger.take(fe.settings, [name], text => textAs(text, definitions[name]) === port || undefined);
    return [name, port === defaultPort(name) ? undefined : port];
  });
  const replicas = ledger.take(settings, ['default_replication_num'], text =>
    textAs(text, keys.default_replication_num),
  );
  return keysWithValues({
    master_host: founder.address,
    default_replication_num: replicas ?? fewerReplicas(servers, ledger),
    defaults: keysWithValues({ ports: keysWithValues(Object.fromEntries(ports)), ssh: shared }),
    hosts: entries.map(({ ssh, ...rest }) => {
      const entry = keysWithValues({ ...rest, ssh: shared === undefined ? ssh : undefined });
      return Object.keys(entry).length === 1 ? rest.address : entry;
    }),
  });
}

/** StarRocks puts each replica on another machine. Returns undefined if there are enough for the default. */
function fewerReplicas(servers: readonly Server[], ledger: Ledger): number | undefined {
  const { size } = new Set(servers.filter(({ role }) => role === 'be').map(({ address }) => address));
  if (size === 0)
    ledger.note('The file names no BE. If the data is on object storage, describe it under `shared_data`.');
  if (size === 0 || size >= keys.default_replication_num.default) return undefined;
  ledger.note(
    `\`default_replication_num\` is ${size}, because only ${plural(size, 'machine has', 'machines have')} a BE.`,
  );
  return size;
}
