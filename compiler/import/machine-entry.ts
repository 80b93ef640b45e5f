import { type PlainYamlValue, parseAsSchemaValue, parseScalar } from '../forms/clean-value.ts';
import { type BePortName, bePortNames, defaultPort } from '../ports/names.ts';
import { whyConfKeyIsForbidden } from '../rules/conf.ts';
import { folderForBeInstance } from '../rules/folders.ts';
import { schemaDefinitions } from '../schema/cluster-yaml.ts';
import type { SchemaNode } from '../schema/keys.ts';
import { SSH_KEY_SYNONYMS } from '../schema/misplaced-keys.ts';
import type { ImportedKeyTracker } from './ledger.ts';
import { type PlainMapping, withoutEmptyValues } from './mapping.ts';
import { type ImportedServer, isFeRole } from './server.ts';

const FOLDERS = schemaDefinitions.folders.properties;
const SSH = schemaDefinitions.defaults.properties.ssh.properties;
const HEAP = schemaDefinitions.resources.properties.fe_heap;

/** Builds the entry of `hosts` for the nodes of one machine. */
export class HostEntryBuilder {
  private readonly servers: readonly ImportedServer[];
  private readonly ledger: ImportedKeyTracker;

  constructor(servers: readonly ImportedServer[], ledger: ImportedKeyTracker) {
    this.servers = servers;
    this.ledger = ledger;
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

  /** Returns the SSH settings that differ from root on port 22. */
  private login(): PlainMapping {
    const own = this.servers.flatMap(({ settings }) => settings.filter(({ machine }) => machine !== null));
    const all = [...own, ...this.servers.flatMap(({ settings }) => settings)].filter(({ isConf }) => !isConf);
    const user = this.ledger.take(all, SSH_KEY_SYNONYMS.user, text => parseAsSchemaValue(text, SSH.user)) ?? 'root';
    const port = this.ledger.take(all, SSH_KEY_SYNONYMS.port, text => parseAsSchemaValue(text, SSH.port)) ?? 22;
    const isRoot = user === 'root';
    // The import always turns sudo on for a user other than root. So leave a setting that turns it off unread, which
    // reports it to the user as not imported.
    this.ledger.take(
      all,
      SSH_KEY_SYNONYMS.sudo,
      text => isRoot || parseAsSchemaValue(text, SSH.sudo) === true || undefined,
    );
    return { ...(isRoot ? {} : { user, sudo: true }), ...(port === 22 ? {} : { port }) };
  }

  private only(kind: string, [first, second]: readonly ImportedServer[]): ImportedServer | undefined {
    if (second !== undefined)
      this.ledger.note(`Not imported: the second ${kind} of ${second.address}. A machine carries one.`);
    return first;
  }

  private value(
    server: ImportedServer | undefined,
    names: readonly string[],
    schema: SchemaNode,
  ): PlainYamlValue | undefined {
    return this.ledger.take(server?.settings ?? [], names, text => parseAsSchemaValue(text, schema));
  }

  private folders({ settings }: ImportedServer, schema: SchemaNode): PlainYamlValue | undefined {
    return this.ledger.takeList(settings, STORAGE_KEYS, text => parseAsSchemaValue(text, schema));
  }

  private heap({ settings }: ImportedServer): PlainYamlValue | undefined {
    // StarGo gives the heap as a bare number of MiB, so add the unit.
    return this.ledger.take(settings, ['java_heap_mem'], text =>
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
      this.ledger.take(settings, names, text => text === folderForBeInstance(folder, index + 1) || undefined);
    return folder;
  }

  /** Returns a server's conf lines, without those whose key `fe_conf` or `be_conf` would refuse. */
  private conf({ settings }: ImportedServer, kind: 'fe' | 'be'): PlainMapping {
    const all = settings.filter(({ isConf }) => isConf);
    // Keep `run_mode: shared_data`, so that the compiler refuses it and says what to write. Dropping it would silently
    // put the data on BEs.
    const names = all
      .map(({ name }) => name)
      .filter(name => name === 'run_mode' || !whyConfKeyIsForbidden(name, `${kind}_conf`));
    const lines = names.map((name): [string, PlainYamlValue | undefined] => {
      const text = this.ledger.take(all, [name], one => (one.includes('{{') ? undefined : one));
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
