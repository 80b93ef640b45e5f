import type { BeIndex, FeRole } from '../contract/cluster-json.ts';
import { BE, CLUSTER, definitions, FE_PORTS, type HOST, keys, OWN } from '../schema/cluster-yaml.ts';
import { first, type Lines, linesOf, merged, type Nodes, type Read, read } from '../schema/settings.ts';
import { child, items, type Node, text, truth } from '../source/node.ts';
import { FILE_START, type Placed, type Span } from '../source/span.ts';
import { asksForSharedData } from './run-mode.ts';

/**
 * cluster.yaml as the rules read it: with the defaults merged into each host, and with the place of every value. A
 * value of the wrong type is undefined, so that the rules can also check a file in which the schema finds errors.
 */
export interface Draft extends Read<typeof CLUSTER> {
  readonly root: Node;
  readonly password: Node | undefined;
  /** Points to `hosts` if the file does not have the key. */
  readonly default_replication_num: Placed<number>;
  /** undefined if BEs hold the data. */
  readonly shared_data: Read<typeof keys.shared_data> | undefined;
  /**
   * True with `shared_data`, and also with only `run_mode: shared_data` in `fe_conf`. Such a file does not compile, but
   * its other hints must fit object storage.
   */
  readonly isShared: boolean;
  /** undefined if cluster.yaml has no `backup`. */
  readonly backup: Read<typeof keys.backup> | undefined;
  /** undefined if the deploy runs no Prometheus. */
  readonly monitoring: Read<typeof keys.monitoring> | undefined;
  /** undefined if the deploy runs no proxy. */
  readonly clients: Read<typeof keys.clients> | undefined;
  readonly fe_ports: Read<typeof FE_PORTS>;
  /** The place of the key `hosts`. */
  readonly hostsKey: Span;
  readonly hosts: readonly DraftHost[];
}

export interface DraftHost extends Read<typeof HOST> {
  /** The place of the address, or of the entry if it has none. */
  readonly at: Span;
  readonly address: Placed<string> | undefined;
  readonly fe: FeRole | null;
  readonly deploy_dir: Placed<string>;
  /** Every line for a BE of this host, also those for single instances. */
  readonly be_conf: Lines;
  /** The place of the first entry in `be.instances` beyond `be.count`. */
  readonly surplus: Span | undefined;
  /** The place of the host's own `ports`, which are those of its BE 0. */
  readonly ports: Span | undefined;
  /** By index, the compute node last. */
  readonly be: readonly DraftBe[];
}

/** Begins a sentence about a host: `On 192.168.1.10, `. */
export const onHost = ({ address }: DraftHost): string => (address === undefined ? '' : `On ${address.value}, `);

/** The BEs that hold data. */
export const storingBes = ({ be }: DraftHost): DraftBe[] => be.filter(({ index }) => index !== 'cn');

export interface DraftBe extends Omit<Read<typeof BE>, 'storage'> {
  readonly index: BeIndex;
  readonly at: Span;
  readonly ports: Read<typeof definitions.ports>;
  /** The lines of this instance: its own, those of the host, and the defaults. */
  readonly conf: Lines;
  /** Empty for the default folder. */
  readonly storage: readonly DraftFolder[];
}

interface DraftFolder extends Partial<Read<typeof definitions.storage>[number]> {
  readonly path: Placed<string>;
}

/**
 * Reads the rules' view of a file.
 * @param root the file after `renameKeys`, because only the present names of keys count
 */
export function draftOf(root: Node): Draft {
  const values = read(CLUSTER, [root]);
  const shared = child(root, 'shared_data');
  const backup = child(root, 'backup');
  const monitoring = child(root, 'monitoring');
  const clients = child(root, 'clients');
  const defaults = child(root, 'defaults');
  const isShared =
    shared !== undefined ||
    [defaults, ...items(child(root, 'hosts'))].some(node => {
      const conf = child(node, 'fe_conf');
      return conf !== undefined && asksForSharedData(linesOf([conf]));
    });
  const hostsKey = (root.kind === 'map' ? root.entries.get('hosts')?.key : undefined) ?? FILE_START;
  return {
    ...values,
    root,
    password: child(child(root, 'starrocks'), 'password'),
    // An object store keeps the copies itself.
    default_replication_num: values.default_replication_num ?? {
      value: isShared ? 1 : keys.default_replication_num.default,
      at: hostsKey,
    },
    shared_data: shared && read(keys.shared_data, [shared]),
    isShared,
    backup: backup && read(keys.backup, [backup]),
    monitoring: monitoring && read(keys.monitoring, [monitoring]),
    clients: clients && read(keys.clients, [clients]),
    fe_ports: read(FE_PORTS, [child(defaults, 'ports')]),
    hostsKey,
    hosts: hostsOf(items(child(root, 'hosts')), defaults, isShared),
  };
}

/** Reads the hosts. Most entries are a bare address, so `defaults` is read only once for all of those. */
function hostsOf(entries: readonly Node[], defaults: Node | undefined, isShared: boolean): DraftHost[] {
  let plain: DraftHost | undefined;
  return entries.map(entry => {
    const address = text(entry);
    if (address === undefined) return hostOf(entry, defaults, isShared);
    plain ??= hostOf(entry, defaults, isShared);
    return withAddress(plain, address);
  });
}

/** Copies a host for another address. Defaulted values point to the address in the file, so their places change too. */
function withAddress(host: DraftHost, address: Placed<string>): DraftHost {
  const { at } = address;
  const moved = <T extends { readonly at: Span }>(one: T): T => (one.at === host.at ? { ...one, at } : one);
  return { ...host, at, address, deploy_dir: moved(host.deploy_dir), be: host.be.map(moved) };
}

/** @param isShared true on object storage, where hosts get compute nodes instead of BEs */
function hostOf(entry: Node, defaults: Node | undefined, isShared: boolean): DraftHost {
  const described = entry.kind === 'map' ? [entry] : [];
  const own = read(OWN, described);
  const values = read(definitions.defaults, [...described, defaults]);
  const address = text(entry) ?? own.address;
  const at = address?.at ?? entry.at;
  const both = (key: keyof typeof values): Nodes => [child(entry, key), child(defaults, key)];
  const conf = both('be_conf');
  const bes = isShared
    ? { be: [], be_conf: values.be_conf, surplus: undefined }
    : instancesOf(both('be'), { ports: both('ports'), conf, at });
  return {
    ...values,
    ...own,
    ssh: { ...own.ssh, ...values.ssh },
    at,
    address,
    fe: roleOf(values.fe?.value),
    deploy_dir: values.deploy_dir ?? { value: definitions.deploy_dir.default, at },
    ports: child(entry, 'ports')?.at,
    ...withComputeNode(bes, both('cn'), { conf, at, byDefault: isShared }),
  };
}

function roleOf(value: string | undefined): FeRole | null {
  if (value === 'none') return null;
  return value === 'observer' ? 'observer' : 'follower';
}

type Bes = Pick<DraftHost, 'be' | 'be_conf' | 'surplus'>;

/** @param of.conf the lines for all BEs of the host */
function instancesOf(be: Nodes, { ports, conf, at }: { ports: Nodes; conf: Nodes; at: Span }): Bes {
  const shared = linesOf(conf);
  // `none` at the host replaces the default, but a mapping at the host is merged with it.
  if (text(first(be))?.value === 'none') return { be: [], be_conf: shared, surplus: undefined };
  const all = merged(be);
  const own = items(child(all, 'instances'));
  const { count: described } = definitions.be.properties;
  const written = read(described, [child(all, 'count')]);
  const count = Math.min(Math.max(written?.value ?? own.length, 1), described.maximum);
  const instances = Array.from({ length: count }, (_, index): DraftBe => {
    const instance = own[index];
    const { storage, ...values } = read(BE, [merged([instance, all])]);
    const lines = child(instance, 'be_conf');
    return {
      ...values,
      index,
      at: instance?.at ?? child(all, 'count')?.at ?? at,
      ports: read(definitions.ports, [child(instance, 'ports'), ...(index === 0 ? ports : [])]),
      conf: lines === undefined ? shared : linesOf([lines, ...conf]),
      storage: storage.flatMap(({ path, ...folder }) => (path === undefined ? [] : { ...folder, path })),
    };
  });
  const ofInstances = own.flatMap(instance => linesOf([child(instance, 'be_conf')]));
  return { be: instances, be_conf: [...shared, ...ofInstances], surplus: own[count]?.at };
}

/** Adds the compute node of the host, if it has one. The lines of `be_conf` hold for it too. */
function withComputeNode(bes: Bes, cn: Nodes, of: { conf: Nodes; at: Span; byDefault: boolean }): Bes {
  const chosen = first(cn);
  if (chosen === undefined ? !of.byDefault : truth(chosen)?.value === false || text(chosen)?.value === 'none')
    return bes;
  // A mapping at the host is merged with the one in `defaults`.
  const all = merged(cn);
  const { cache, be_conf, mem_limit, ports } = read(definitions.cn, [all]);
  const node: DraftBe = {
    index: 'cn',
    at: chosen === undefined || chosen.at.start === chosen.at.end ? of.at : chosen.at,
    ports,
    mem_limit,
    cpuset: undefined,
    memory_nodes: undefined,
    conf: linesOf([child(all, 'be_conf'), ...of.conf]),
    storage: cache.flatMap(path => (path === undefined ? [] : { path })),
  };
  return { ...bes, be: [...bes.be, node], be_conf: [...bes.be_conf, ...be_conf] };
}
