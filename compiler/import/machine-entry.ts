import { type Clean, textAs } from '../forms/clean-value.ts';
import { scalarOf } from '../forms/yaml-text.ts';
import { type BePortName, bePortNames, defaultPort } from '../ports/names.ts';
import { refuseKey } from '../rules/conf.ts';
import { folderOfInstance } from '../rules/folders.ts';
import { definitions } from '../schema/cluster-yaml.ts';
import type { SchemaNode } from '../schema/keys.ts';
import { LOGIN_NAMES } from '../schema/misplaced.ts';
import type { Ledger } from './ledger.ts';
import { type Keys, keysWithValues } from './mapping.ts';
import { isFe, type Server } from './server.ts';

const FOLDERS = definitions.folders.properties;
const SSH = definitions.defaults.properties.ssh.properties;
const HEAP = definitions.resources.properties.fe_heap;

/** Builds the entry of `hosts` for the nodes of one machine. */
export class MachineEntry {
  private readonly servers: readonly Server[];
  private readonly ledger: Ledger;

  constructor(servers: readonly Server[], ledger: Ledger) {
    this.servers = servers;
    this.ledger = ledger;
  }

  /** Returns all keys but `address`. */
  keys(): Keys {
    const fe = this.only(
      'FE',
      this.servers.filter(({ role }) => isFe(role)),
    );
    const cn = this.only(
      'CN',
      this.servers.filter(({ role }) => role === 'cn'),
    );
    const bes = this.servers.filter(({ role }) => role === 'be');
    return keysWithValues({
      fe: fe === undefined ? 'none' : fe.role === 'observer' ? 'observer' : undefined,
      ...this.backends(bes, cn),
      cn: cn && this.computeNode(cn, bes.length),
      resources: keysWithValues({ fe_heap: fe && this.heap(fe) }),
      fe_conf: fe && this.conf(fe, 'fe'),
      folders: keysWithValues({
        fe_meta: this.value(fe, ['meta_dir'], FOLDERS.fe_meta),
        fe_log: this.value(fe, LOGS, FOLDERS.fe_log),
        be_log: this.folderOfBes(bes, LOGS),
        be_spill: this.folderOfBes(bes, ['spill_local_storage_dir']),
      }),
      ssh: this.login(),
    });
  }

  /** Returns the SSH settings that differ from root on port 22. */
  private login(): Keys {
    const own = this.servers.flatMap(({ settings }) => settings.filter(({ machine }) => machine !== null));
    const all = [...own, ...this.servers.flatMap(({ settings }) => settings)].filter(({ isConf }) => !isConf);
    const user = this.ledger.take(all, LOGIN_NAMES.user, text => textAs(text, SSH.user)) ?? 'root';
    const port = this.ledger.take(all, LOGIN_NAMES.port, text => textAs(text, SSH.port)) ?? 22;
    const isRoot = user === 'root';
    // Any user but root needs sudo, so a setting that turns it off stays unused and is reported.
    this.ledger.take(all, LOGIN_NAMES.sudo, text => isRoot || textAs(text, SSH.sudo) === true || undefined);
    return { ...(isRoot ? {} : { user, sudo: true }), ...(port === 22 ? {} : { port }) };
  }

  private only(kind: string, [first, second]: readonly Server[]): Server | undefined {
    if (second !== undefined)
      this.ledger.note(`Not imported: the second ${kind} of ${second.address}. A machine carries one.`);
    return first;
  }

  private value(server: Server | undefined, names: readonly string[], schema: SchemaNode): Clean | undefined {
    return this.ledger.take(server?.settings ?? [], names, text => textAs(text, schema));
  }

  private folders({ settings }: Server, schema: SchemaNode): Clean | undefined {
    return this.ledger.takeList(settings, STORAGE, text => textAs(text, schema));
  }

  private heap({ settings }: Server): Clean | undefined {
    // StarGo counts it in MiB.
    return this.ledger.take(settings, ['java_heap_mem'], text => textAs(text.replace(/^\d+$/, '$&M'), HEAP));
  }

  private backends(bes: readonly Server[], cn: Server | undefined): Keys {
    const instances = bes.map((be, index) => ({
      storage: this.folders(be, definitions.storage),
      mem_limit: this.value(be, ['mem_limit'], definitions.mem_limit),
      ports: this.ports(be, index),
      be_conf: this.conf(be, 'be'),
    }));
    const [first] = instances;
    if (first === undefined) return { be: 'none' };
    const { ports, be_conf, ...be } = first;
    // The `be_conf` of a host holds for all its BEs and for its compute node.
    const isAlone = bes.length === 1 && (cn === undefined || Object.keys(be_conf).length === 0);
    if (isAlone) return { be: keysWithValues(be), ports, be_conf };
    return { be: { count: bes.length, instances: instances.map(keysWithValues) } };
  }

  private computeNode(cn: Server, position: number): Keys | true {
    const keys = keysWithValues({
      mem_limit: this.value(cn, ['mem_limit'], definitions.mem_limit),
      cache: this.folders(cn, definitions.cn.properties.cache),
      ports: this.ports(cn, position),
      be_conf: this.conf(cn, 'be'),
    });
    return Object.keys(keys).length === 0 ? true : keys;
  }

  /** @param position among the BEs and the compute node of the machine: only the first has StarRocks' ports by default */
  private ports(server: Server, position: number): Keys {
    const ports = bePortNames.map((name): [string, Clean | undefined] => {
      const port = this.value(server, [name, ...(OTHER_NAMES[name] ?? [])], definitions[name]);
      return [name, position === 0 && port === defaultPort(name) ? undefined : port];
    });
    return keysWithValues(Object.fromEntries(ports));
  }

  /**
   * Returns the folder of the first BE. Those of further BEs are derived from it, so any that differ are reported as
   * not imported.
   */
  private folderOfBes([first, ...others]: readonly Server[], names: readonly string[]): Clean | undefined {
    const folder = this.value(first, names, FOLDERS.be_log);
    if (typeof folder !== 'string') return undefined;
    for (const [index, { settings }] of others.entries())
      this.ledger.take(settings, names, text => text === folderOfInstance(folder, index + 1) || undefined);
    return folder;
  }

  /** Returns the lines that `fe_conf` or `be_conf` takes. */
  private conf({ settings }: Server, kind: 'fe' | 'be'): Keys {
    const all = settings.filter(({ isConf }) => isConf);
    // Keep `run_mode: shared_data`, so that the compiler refuses it and says what to write. Dropping it would silently
    // put the data on BEs.
    const names = all.map(({ name }) => name).filter(name => name === 'run_mode' || !refuseKey(name, `${kind}_conf`));
    const lines = names.map((name): [string, Clean | undefined] => {
      const text = this.ledger.take(all, [name], one => (one.includes('{{') ? undefined : one));
      if (text === undefined || (name === 'run_mode' && text === 'shared_nothing')) return [name, undefined];
      return [name, scalarOf(text)];
    });
    return keysWithValues(Object.fromEntries(lines));
  }
}

const STORAGE = ['storage_dir', 'storage_root_path'];
const LOGS = ['log_dir', 'sys_log_dir', 'LOG_DIR'];
/** Other names of BE ports: `webserver_port` is a former name, and cn.conf uses `thrift_port`. */
const OTHER_NAMES: Partial<Record<BePortName, readonly string[]>> = {
  be_http_port: ['webserver_port'],
  be_port: ['thrift_port'],
};
