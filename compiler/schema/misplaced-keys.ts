import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { type MapEntry, type MapNode, mapListItems, type YamlNode } from '../source/node.ts';
import schema from './keys.json' with { type: 'json' };
import {
  childKeyPath,
  resolveSchemaRef,
  type SchemaKey,
  type SchemaNode,
  schemaKeyAt,
  schemaKeys,
  schemaOfKey,
} from './keys.ts';
import { guessFeRole, previewValue } from './suggestions.ts';
import { hasSpecificUnknownKeyHint } from './validate.ts';

/** Names that Ansible, StarGo and people use for the settings under `ssh`. */
export const SSH_KEY_SYNONYMS: Readonly<Record<'user' | 'port' | 'sudo', readonly string[]>> = {
  user: ['user', 'ssh_user', 'username', 'remote_user', 'ansible_user', 'ansible_ssh_user'],
  port: ['ssh_port', 'ansible_port', 'ansible_ssh_port'],
  sudo: ['become', 'ansible_become'],
};

function sshSynonyms(owner: string): Readonly<Record<string, string>> {
  const pairs = Object.entries(SSH_KEY_SYNONYMS).flatMap(([key, all]) =>
    all.map(name => [name, `${owner}${key}`] as const),
  );
  return Object.fromEntries(pairs);
}

/**
 * A prefix for a key path that starts at the parent mapping, as in a file path. For example, a BE's memory written
 * under `resources` belongs at `../be.mem_limit`.
 */
const BESIDE = '../';
const MEMORY_SYNONYMS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(['fe_memory', 'fe_mem', 'fe_mem_limit', 'fe_xmx'].map(name => [name, 'fe_heap'])),
  ...Object.fromEntries(
    ['be_memory', 'be_mem', 'be_mem_limit', 'be_memory_limit', 'mem_limit'].map(name => [
      name,
      `${BESIDE}be.mem_limit`,
    ]),
  ),
};

/** Other names that people use for a key, by the mapping that holds the key. */
const KEY_SYNONYMS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  '': {
    host: 'hosts',
    nodes: 'hosts',
    machines: 'hosts',
    servers: 'hosts',
    addresses: 'hosts',
    master: 'master_host',
    leader: 'master_host',
    master_ip: 'master_host',
    name: 'cluster',
    cluster_name: 'cluster',
    replication: 'default_replication_num',
    replicas: 'default_replication_num',
    starrocks_version: 'starrocks.version',
    kafka: 'kafka_host',
  },
  'hosts[]': {
    host: 'address',
    ip: 'address',
    ip_address: 'address',
    addr: 'address',
    hostname: 'ssh.ssh_host',
    name: 'ssh.ssh_host',
    node: 'address',
    machine: 'address',
    server: 'address',
    role: 'fe',
    ...sshSynonyms('ssh.'),
    ansible_host: 'ssh.ssh_host',
    meta_dir: 'folders.fe_meta',
    storage_dir: 'be.storage',
    storage_root_path: 'be.storage',
    webserver_port: 'ports.be_http_port',
  },
  ...Object.fromEntries(
    ['hosts[].be', 'defaults.be', 'hosts[].be.instances[]'].map(owner => [
      owner,
      { cpuset_mems: 'memory_nodes', numa: 'memory_nodes', cpuset_cpus: 'cpuset' },
    ]),
  ),
  defaults: sshSynonyms('ssh.'),
  'hosts[].ssh': { host: 'ssh_host', hostname: 'ssh_host', address: 'ssh_host', ip: 'ssh_host', ...sshSynonyms('') },
  'defaults.ssh': sshSynonyms(''),
  ...Object.fromEntries(['hosts[].resources', 'defaults.resources'].map(owner => [owner, MEMORY_SYNONYMS])),
};

/**
 * Moves each misplaced or misnamed key to its right place, so that the mistake does not cause further errors.
 * @returns the corrected file, and for each such key an error that shows what to write
 */
export function relocateMisplacedKeys(root: YamlNode): { root: YamlNode; findings: ClusterYamlFinding[] } {
  const placing = new KeyRelocator();
  const placed = placing.visit(root, schema, '');
  return { root: placing.settle(placed), findings: placing.findings };
}

interface Move {
  readonly targetKeyPath: readonly string[];
  readonly entry: MapEntry;
}

class KeyRelocator {
  readonly findings: ClusterYamlFinding[] = [];
  private readonly keys: readonly SchemaKey[] = schemaKeys();
  /** Misplaced entries that belong in another part of the file. `settle` inserts them after `visit` has finished. */
  private readonly moves: Move[] = [];

  visit(node: YamlNode, reference: SchemaNode, path: string): YamlNode {
    const schema = resolveSchemaRef(reference);
    if (node.kind === 'list') return mapListItems(node, item => this.visit(item, schema.items ?? {}, `${path}[]`));
    if (node.kind === 'scalar' || schema.properties === undefined) return node;
    let placed: MapNode = { ...node, entries: new Map() };
    const strangers: [string, MapEntry][] = [];
    for (const [name, entry] of node.entries) {
      const known = schemaOfKey(schema, name);
      if (known === undefined) strangers.push([name, entry]);
      else placed = put(placed, [name], { ...entry, value: this.visit(entry.value, known, childKeyPath(path, name)) });
    }
    for (const [name, entry] of strangers) placed = this.place(placed, path, name, entry);
    return placed;
  }

  settle(root: YamlNode): YamlNode {
    return root.kind === 'map'
      ? this.moves.reduce((map, { targetKeyPath, entry }) => put(map, targetKeyPath, entry), root)
      : root;
  }

  private place(owner: MapNode, path: string, name: string, entry: MapEntry): MapNode {
    // Do not move a key for which the schema validator has a more specific hint.
    const target = hasSpecificUnknownKeyHint(path, name) ? undefined : this.targetOf(path, name, entry.value);
    if (target === undefined) return put(owner, [name], entry);
    if (target.includes(BESIDE)) return this.leaveOut(owner, path, name, entry, target.split(BESIDE)[1] ?? '');
    const inside = path === '' || target.startsWith(`${path}.`);
    const steps = (inside && path !== '' ? target.slice(path.length + 1) : target).split('.');
    // If the mapping already exists, the hint must not tell the user to write it again.
    const there = inside && steps.length > 1 && owner.entries.has(steps[0] ?? '') ? steps[0] : undefined;
    const right = steps
      .slice(there === undefined ? 0 : 1)
      .reduceRight((inner, step) => `${step}: ${inner === '' ? this.valueFor(target, entry) : `{ ${inner} }`}`, '');
    const where = there === undefined ? (inside ? '' : ' at the top level of the file') : ` under \`${there}\``;
    const place =
      path === '' ? 'The file' : path.endsWith('[]') ? `An entry of \`${lastOf(path)}\`` : `\`${lastOf(path)}\``;
    this.findings.push({
      code: 'E_UNKNOWN_KEY',
      at: entry.key,
      message: `${place} has no key \`${name}\`.`,
      hint: `Write \`${right}\`${where}.`,
    });
    const role = this.roleFor(target, entry);
    const meant =
      role === undefined ? entry : { ...entry, value: { ...entry.value, value: role, sourceText: role } as YamlNode };
    if (inside) return put(owner, steps, meant);
    this.moves.push({ targetKeyPath: steps, entry: meant });
    return owner;
  }

  /** Reports an entry that belongs in a sibling of its mapping, and returns the mapping without that entry. */
  private leaveOut(owner: MapNode, path: string, name: string, entry: MapEntry, target: string): MapNode {
    const [key = '', inner] = target.split('.');
    this.findings.push({
      code: 'E_UNKNOWN_KEY',
      at: entry.key,
      message: `\`${lastOf(path)}\` has no key \`${name}\`.`,
      hint: `Write \`${key}: { ${inner}: ${previewValue(entry.value, inner)} }\` beside \`${lastOf(path)}\`.`,
    });
    return owner;
  }

  /**
   * Returns the value to show in the hint for a misplaced key. This is the value as written, except that a word for an
   * FE role, such as `leader`, is replaced with the valid one, such as `follower`.
   */
  private valueFor(target: string, entry: MapEntry): string {
    return this.roleFor(target, entry) ?? previewValue(entry.value, lastOf(target));
  }

  private roleFor(target: string, { value }: MapEntry): string | undefined {
    const allowed = schemaKeyAt(target)?.allowedValues ?? null;
    return value.kind === 'scalar' && allowed !== null ? guessFeRole(value.sourceText) : undefined;
  }

  /** Returns the full path of the key that the user probably meant, or undefined if none is likely. */
  private targetOf(path: string, name: string, value: YamlNode): string | undefined {
    const plain = name.toLowerCase().replaceAll('-', '_');
    const names = KEY_SYNONYMS[path] ?? {};
    const other = Object.hasOwn(names, plain) ? names[plain] : undefined;
    if (other !== undefined) return childKeyPath(path, other);
    const fitting = this.keys.filter(key => fits(value, key.types) && !key.path.slice(path.length).includes('[]'));
    const here = fitting.filter(({ parentPath }) => parentPath === path);
    // Suggest only keys with the same service prefix: `be_heap` is not a typo of `fe_heap`, nor `be_memory` of
    // `memory`.
    const [service = ''] = /^(fe|be|cn)_/.exec(plain) ?? [];
    const near = nearestMatch(
      plain,
      here.flatMap(key => (key.name.startsWith(service) ? key.name : [])),
    );
    if (near !== undefined) return childKeyPath(path, near);
    const same = fitting.filter(key => key.name === plain);
    const inside = same.filter(({ path: full }) => path === '' || full.startsWith(`${path}.`));
    const candidates =
      inside.length > 0 ? inside : same.filter(({ path: full }) => !full.includes('[]') && !full.includes('.'));
    const depth = (key: SchemaKey): number => key.path.split('.').length;
    return candidates.toSorted(
      (a, b) => this.countOtherRequiredKeys(a) - this.countOtherRequiredKeys(b) || depth(a) - depth(b),
    )[0]?.path;
  }

  /** Counts the other required keys of the mapping that holds this key. */
  private readonly countOtherRequiredKeys = (key: SchemaKey): number =>
    this.keys.filter(({ parentPath, name, required }) => required && parentPath === key.parentPath && name !== key.name)
      .length;
}

const lastOf = (path: string): string => path.replace(/\[\]$/, '').split('.').at(-1) ?? path;

/** Whether a value has the right shape: mapping, list or scalar. A scalar of the wrong type is a separate mistake. */
function fits(value: YamlNode, types: readonly string[]): boolean {
  if (value.kind === 'map') return types.includes('object');
  if (value.kind === 'list') return types.includes('array');
  return types.some(type => type !== 'object' && type !== 'array');
}

/** Returns the mapping with an entry at a path below it. A value that is already there stays. */
function put(map: MapNode, [name = '', ...rest]: readonly string[], entry: MapEntry): MapNode {
  const there = map.entries.get(name);
  if (rest.length === 0 && there !== undefined) return map;
  if (rest.length === 0) return { ...map, entries: new Map([...map.entries, [name, entry]]) };
  const inner = there?.value ?? { kind: 'map', at: entry.value.at, entries: new Map() };
  if (inner.kind !== 'map') return map;
  return {
    ...map,
    entries: new Map([...map.entries, [name, { key: there?.key ?? entry.key, value: put(inner, rest, entry) }]]),
  };
}
