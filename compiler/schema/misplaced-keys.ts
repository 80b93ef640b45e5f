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
  const pairs = Object.entries(SSH_KEY_SYNONYMS).flatMap(([key, synonyms]) =>
    synonyms.map(name => [name, `${owner}${key}`] as const),
  );
  return Object.fromEntries(pairs);
}

/**
 * A prefix for a key path that starts at the parent mapping, as in a file path. For example, a BE's memory written
 * under `resources` belongs at `../be.mem_limit`.
 */
const BESIDE = '../';
const MEMORY_SYNONYMS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    ['fe_memory', 'fe_mem', 'fe_mem_limit', 'fe_xmx'].map(name => [name, 'fe_heap']),
  ),
  ...Object.fromEntries(
    ['be_memory', 'be_mem', 'be_mem_limit', 'be_memory_limit', 'mem_limit'].map(name => [
      name,
      `${BESIDE}be.mem_limit`,
    ]),
  ),
};

const PORT_SYNONYMS: Readonly<Record<string, string>> = {
  webserver_port: 'be_http_port',
  heartbeat_port: 'heartbeat_service_port',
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
    replication_num: 'default_replication_num',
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
  ...Object.fromEntries(
    ['hosts[]', 'defaults'].flatMap(owner =>
      ['ports', 'cn.ports', 'be.instances[].ports'].map(key => [`${owner}.${key}`, PORT_SYNONYMS]),
    ),
  ),
  defaults: sshSynonyms('ssh.'),
  'hosts[].ssh': {
    host: 'ssh_host',
    hostname: 'ssh_host',
    address: 'ssh_host',
    ip: 'ssh_host',
    ...sshSynonyms(''),
  },
  'defaults.ssh': sshSynonyms(''),
  ...Object.fromEntries(
    ['hosts[].resources', 'defaults.resources'].map(owner => [owner, MEMORY_SYNONYMS]),
  ),
};

/**
 * Moves each misplaced or misnamed key to its right place, so that the mistake does not cause further errors.
 * @returns the corrected file, and for each such key an error that shows what to write
 */
export function relocateMisplacedKeys(root: YamlNode): {
  root: YamlNode;
  findings: ClusterYamlFinding[];
} {
  const relocator = new KeyRelocator();
  const relocated = relocator.visit(root, schema, '');
  return { root: relocator.applyMoves(relocated), findings: relocator.findings };
}

interface Move {
  readonly targetKeyPath: readonly string[];
  readonly entry: MapEntry;
}

/** An entry whose key the schema of its mapping does not have. */
interface UnknownEntry {
  /** The key path of the mapping that holds the entry. */
  readonly path: string;
  readonly name: string;
  readonly entry: MapEntry;
}

class KeyRelocator {
  readonly findings: ClusterYamlFinding[] = [];
  readonly #keys: readonly SchemaKey[] = schemaKeys();
  /** Misplaced entries that belong in another part of the file. `applyMoves` inserts them after `visit` has finished. */
  readonly #moves: Move[] = [];

  visit(node: YamlNode, reference: SchemaNode, path: string): YamlNode {
    const schema = resolveSchemaRef(reference);
    if (node.kind === 'list')
      return mapListItems(node, item => this.visit(item, schema.items ?? {}, `${path}[]`));
    if (node.kind === 'scalar' || schema.properties === undefined) return node;

    let map: MapNode = { ...node, entries: new Map() };
    const unknownEntries: UnknownEntry[] = [];
    for (const [name, entry] of node.entries) {
      const keySchema = schemaOfKey(schema, name);
      if (keySchema === undefined) {
        unknownEntries.push({ path, name, entry });
        continue;
      }

      const value = this.visit(entry.value, keySchema, childKeyPath(path, name));
      map = withEntry(map, [name], { ...entry, value });
    }

    for (const unknownEntry of unknownEntries) map = this.#relocate(map, unknownEntry);
    return map;
  }

  applyMoves(root: YamlNode): YamlNode {
    if (root.kind !== 'map') return root;
    return this.#moves.reduce(
      (map, { targetKeyPath, entry }) => withEntry(map, targetKeyPath, entry),
      root,
    );
  }

  /** Returns `owner` with the entry under the key that was meant. If that key is outside `owner`, notes a move instead. */
  #relocate(owner: MapNode, unknownEntry: UnknownEntry): MapNode {
    const { path, name, entry } = unknownEntry;
    // Do not move a key for which the schema validator has a more specific hint.
    const target = hasSpecificUnknownKeyHint(path, name)
      ? undefined
      : this.#intendedKeyPath(path, name, entry.value);
    if (target === undefined) return withEntry(owner, [name], entry);

    if (target.includes(BESIDE)) {
      this.findings.push(belongsInSiblingError(unknownEntry, target.split(BESIDE)[1] ?? ''));
      return owner;
    }

    const isInsideOwner = path === '' || target.startsWith(`${path}.`);
    const steps = (isInsideOwner && path !== '' ? target.slice(path.length + 1) : target).split(
      '.',
    );
    const role = feRoleFor(target, entry);
    const valueText = role ?? previewValue(entry.value, lastKeyOf(target));
    this.findings.push({
      code: 'E_UNKNOWN_KEY',
      at: entry.key,
      message: `${describeMapping(path)} has no key \`${name}\`.`,
      hint: isInsideOwner
        ? hintWithinMapping(owner, steps, valueText)
        : `Write \`${nestedYaml(steps, valueText)}\` at the top level of the file.`,
    });

    const corrected =
      role === undefined
        ? entry
        : { ...entry, value: { ...entry.value, value: role, sourceText: role } as YamlNode };
    if (isInsideOwner) return withEntry(owner, steps, corrected);

    this.#moves.push({ targetKeyPath: steps, entry: corrected });
    return owner;
  }

  /** Returns the full path of the key that the user probably meant, or undefined if none is likely. */
  #intendedKeyPath(path: string, name: string, value: YamlNode): string | undefined {
    const plainName = name.toLowerCase().replaceAll('-', '_');
    const synonyms = KEY_SYNONYMS[path] ?? {};
    const rightName = Object.hasOwn(synonyms, plainName) ? synonyms[plainName] : undefined;
    if (rightName !== undefined) return childKeyPath(path, rightName);

    const fittingKeys = this.#keys.filter(
      key => hasShapeOf(value, key.types) && !key.path.slice(path.length).includes('[]'),
    );
    const siblings = fittingKeys.filter(({ parentPath }) => parentPath === path);
    // Suggest only keys with the same service prefix: `be_heap` is not a typo of `fe_heap`, nor `be_memory` of
    // `memory`.
    const [service = ''] = /^(fe|be|cn)_/.exec(plainName) ?? [];
    const siblingNames = siblings.flatMap(key => (key.name.startsWith(service) ? key.name : []));
    const nearest = nearestMatch(plainName, siblingNames);
    if (nearest !== undefined) return childKeyPath(path, nearest);

    const namesakes = fittingKeys.filter(key => key.name === plainName);
    const below = namesakes.filter(key => path === '' || key.path.startsWith(`${path}.`));
    const candidates =
      below.length > 0
        ? below
        : namesakes.filter(key => !key.path.includes('[]') && !key.path.includes('.'));
    const depth = (key: SchemaKey): number => key.path.split('.').length;
    const [likeliest] = candidates.toSorted(
      (a, b) =>
        this.#countOtherRequiredKeys(a) - this.#countOtherRequiredKeys(b) || depth(a) - depth(b),
    );
    return likeliest?.path;
  }

  /** Counts the other required keys of the mapping that holds this key. */
  #countOtherRequiredKeys(key: SchemaKey): number {
    const siblings = this.#keys.filter(
      ({ parentPath, name }) => parentPath === key.parentPath && name !== key.name,
    );
    return siblings.filter(({ required }) => required).length;
  }
}

/** Reports an entry that belongs in a sibling of its mapping. `target` is its path from their common parent. */
function belongsInSiblingError(
  { path, name, entry }: UnknownEntry,
  target: string,
): ClusterYamlFinding {
  const [key = '', inner] = target.split('.');
  return {
    code: 'E_UNKNOWN_KEY',
    at: entry.key,
    message: `\`${lastKeyOf(path)}\` has no key \`${name}\`.`,
    hint: `Write \`${key}: { ${inner}: ${previewValue(entry.value, inner)} }\` beside \`${lastKeyOf(path)}\`.`,
  };
}

/** Returns the valid word, such as `follower`, if the entry has another word for an FE's role, such as `leader`. */
function feRoleFor(target: string, { value }: MapEntry): string | undefined {
  const allowed = schemaKeyAt(target)?.allowedValues ?? null;
  return value.kind === 'scalar' && allowed !== null ? guessFeRole(value.sourceText) : undefined;
}

/** Says what to write at the path `steps` below `owner`. The user must not write a mapping again that `owner` has. */
function hintWithinMapping(owner: MapNode, steps: readonly string[], valueText: string): string {
  const [firstStep = '', ...laterSteps] = steps;
  const hasParentAlready = laterSteps.length > 0 && owner.entries.has(firstStep);
  return hasParentAlready
    ? `Write \`${nestedYaml(laterSteps, valueText)}\` under \`${firstStep}\`.`
    : `Write \`${nestedYaml(steps, valueText)}\`.`;
}

/** Returns `ssh: { port: 22 }` for the steps `ssh` and `port`. */
const nestedYaml = (steps: readonly string[], valueText: string): string =>
  steps.reduceRight((inner, step) => `${step}: ${inner === '' ? valueText : `{ ${inner} }`}`, '');

/** Names the mapping at this path, for the start of a sentence. */
function describeMapping(path: string): string {
  if (path === '') return 'The file';
  return path.endsWith('[]') ? `An entry of \`${lastKeyOf(path)}\`` : `\`${lastKeyOf(path)}\``;
}

const lastKeyOf = (path: string): string => path.replace(/\[\]$/, '').split('.').at(-1) ?? path;

/** Whether a value has the right shape: mapping, list or scalar. A scalar of the wrong type is a separate mistake. */
function hasShapeOf(value: YamlNode, types: readonly string[]): boolean {
  if (value.kind === 'map') return types.includes('object');
  if (value.kind === 'list') return types.includes('array');
  return types.some(type => type !== 'object' && type !== 'array');
}

/** Returns the mapping with an entry at a path below it. A value that is already there stays. */
function withEntry(
  map: MapNode,
  [name = '', ...rest]: readonly string[],
  entry: MapEntry,
): MapNode {
  const existing = map.entries.get(name);
  if (rest.length === 0 && existing !== undefined) return map;
  if (rest.length === 0) return { ...map, entries: new Map([...map.entries, [name, entry]]) };

  const inner = existing?.value ?? { kind: 'map', at: entry.value.at, entries: new Map() };
  if (inner.kind !== 'map') return map;

  return {
    ...map,
    entries: new Map([
      ...map.entries,
      [name, { key: existing?.key ?? entry.key, value: withEntry(inner, rest, entry) }],
    ]),
  };
}
