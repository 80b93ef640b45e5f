import schema from './keys.json' with { type: 'json' };

/** A key of cluster.yaml as the schema describes it. */
export interface SchemaKey {
  /** Such as `defaults.ports.http_port`; `[]` marks the entries of a list, as in `hosts[].address`. */
  readonly path: string;
  /** The last part of the path. */
  readonly name: string;
  /** Path of the mapping that holds the key, '' for the file itself. */
  readonly parentPath: string;
  readonly required: boolean;
  /** `string`, `integer`, `boolean`, `object`, `array`, or several of them. */
  readonly types: readonly string[];
  readonly allowedValues: readonly string[] | null;
  /** The `x-kind`; null if the type alone says how the value is read. */
  readonly kind: string | null;
  readonly description: string;
  /** The key's default, described in words or as inline YAML; null for a required key. */
  readonly default: string | null;
  readonly examples: readonly unknown[];
  /** The effect on a running cluster if this key changes; null for a mapping that only holds other keys. */
  readonly changeImpact: KeyChangeImpact | null;
}

/** The custom keywords in cluster.schema.json. Editors, the README and tests read them; the validator ignores them. */
export const ANNOTATION_KEYWORDS = ['patternErrorMessage', 'x-default', 'x-edit', 'x-kind'];

export interface SchemaNode {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly default?: unknown;
  readonly 'x-default'?: string;
  readonly 'x-edit'?: KeyChangeAnnotation;
  /**
   * The kind of value, which decides the forms that `normalizeValueOfKind` accepts. A `word` has only the form of its
   * `pattern`.
   */
  readonly 'x-kind'?: string;
  readonly examples?: readonly unknown[];
  readonly pattern?: string;
  readonly enum?: readonly string[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly patternErrorMessage?: string;
  readonly properties?: Readonly<Record<string, SchemaNode>>;
  readonly required?: readonly string[];
  readonly items?: SchemaNode;
  readonly additionalProperties?: SchemaNode | boolean;
}

export type SchemaDefinitions = typeof schema.definitions;
const SCHEMA_BY_REFERENCE: ReadonlyMap<string, SchemaNode> = new Map(
  Object.entries(schema.definitions).map(([name, node]) => [`#/definitions/${name}`, node]),
);

/** Returns the schema that a node refers to, or the node itself. This schema refers only to its own `definitions`. */
export const resolveSchemaRef = (node: SchemaNode): SchemaNode =>
  node.$ref === undefined ? node : (SCHEMA_BY_REFERENCE.get(node.$ref) ?? {});

/** Returns the schema of a key of this mapping, or undefined if it has no such key. */
export const schemaOfKey = (
  { properties = {} }: SchemaNode,
  name: string,
): SchemaNode | undefined => (Object.hasOwn(properties, name) ? properties[name] : undefined);

/**
 * Returns the schema of the values in a mapping with free names, such as `accounts.users`. Returns undefined for a mapping
 * with an `x-kind`, because that kind decides how its values are read.
 */
export const schemaOfFreeKeys = ({
  additionalProperties,
  'x-kind': kind,
}: SchemaNode): SchemaNode | undefined =>
  kind === undefined && typeof additionalProperties === 'object' ? additionalProperties : undefined;

/**
 * The mappings of cluster.yaml whose entries go to StarRocks as settings. `volume` means the properties of a storage
 * volume, which an FE parses in the same way as its conf file.
 */
export type ConfMappingKind = 'fe_conf' | 'be_conf' | 'volume';

export const isConfMappingKind = (kind = ''): kind is ConfMappingKind =>
  ['fe_conf', 'be_conf', 'volume'].includes(kind);

/** Whether a mapping holds settings of StarRocks: the lines of a conf file, properties, or variables of SQL. */
export const isSettingsKind = (kind = ''): boolean =>
  isConfMappingKind(kind) || kind === 'sql_variables';

/**
 * Returns every key of cluster.yaml in the order of the schema, each mapping before its keys.
 * @throws if an `x-edit` of the schema is malformed
 */
export function schemaKeys(): readonly SchemaKey[] {
  cachedKeys ??= keysOf(schema, '');
  return cachedKeys;
}

let cachedKeys: readonly SchemaKey[] | undefined;

export const schemaKeyAt = (path: string): SchemaKey | undefined =>
  schemaKeys().find(key => key.path === path);

/** Returns the path of a key in the mapping at `path`. */
export const childKeyPath = (path: string, name: string): string =>
  path === '' ? name : `${path}.${name}`;

function keysOf(owner: SchemaNode, path: string): SchemaKey[] {
  return Object.entries(owner.properties ?? {}).flatMap(([name, reference]) => {
    const node = resolveSchemaRef(reference);
    const key = keyOf(owner, path, name, node);
    const item = node.items === undefined ? undefined : resolveSchemaRef(node.items);
    return [
      key,
      ...keysOf(node, key.path),
      ...(item === undefined ? [] : keysOf(item, `${key.path}[]`)),
    ];
  });
}

function keyOf(owner: SchemaNode, path: string, name: string, node: SchemaNode): SchemaKey {
  const required = owner.required?.includes(name) ?? false;
  return {
    path: childKeyPath(path, name),
    name,
    parentPath: path,
    required,
    types: schemaTypes(node),
    allowedValues: node.enum ?? null,
    kind: node['x-kind'] ?? null,
    description: node.description ?? '',
    default: required ? null : (node['x-default'] ?? JSON.stringify(node.default)),
    examples: node.examples ?? [],
    changeImpact: node['x-edit'] === undefined ? null : parseKeyChangeImpact(node['x-edit']),
  };
}

export function schemaTypes(node: SchemaNode): readonly string[] {
  if (node.type === undefined) return [];
  return typeof node.type === 'string' ? [node.type] : node.type;
}

/** The effects that a changed key of cluster.yaml can have on a running cluster, in the words of the manual. */
const EDIT_CLAUSES = {
  none: 'changes nothing on the machines',
  live: 'is applied by SQL, and nothing restarts',
  setting: 'is applied by SQL and written into files, and nothing restarts',
  refresh: 'replaces files, and nothing restarts',
  restart: 'restarts',
  rolling: 'rolls through',
  tools: 'restarts only the monitoring',
  proxy: 'restarts only the client proxies, one by one',
  membership: 'lets nodes join or leave',
  immutable: 'is refused',
} as const;

export type KeyChangeImpactKind = keyof typeof EDIT_CLAUSES;

/**
 * The raw `x-edit` annotation of a key in cluster.schema.json. It says what a deploy does if the key's value changes.
 */
export interface KeyChangeAnnotation {
  readonly class: string;
  readonly services?: readonly string[];
  readonly shares?: boolean;
  readonly note?: string;
}

export interface KeyChangeImpact {
  readonly class: KeyChangeImpactKind;
  /** The services whose containers the deploy recreates; only `restart` and `rolling` have them. */
  readonly services: 'FE' | 'BE' | 'BE and FE' | null;
  /** True if a change redistributes a machine's memory, so that other services restart too if their share changes. */
  readonly redistributesMemory: boolean;
  /** Extra sentences for the documentation. For an `immutable` key, they say what to do instead of changing it. */
  readonly note: string | null;
}

/**
 * Parses `x-edit`, the schema's annotation of what a change of a key costs. Its `class` is the kind of cost.
 * @throws if the class is unknown, if `services` is missing for a restart or given for another class, or if `immutable`
 * has no note
 */
export function parseKeyChangeImpact(written: KeyChangeAnnotation): KeyChangeImpact {
  const { class: name, note = null, shares = false } = written;
  if (!isEditClass(name)) throw new Error(`x-edit: there is no class ${name}`);

  const services = written.services === undefined ? null : servicesOf(written.services);
  const needsServices = name === 'restart' || name === 'rolling';
  if ((services !== null) !== needsServices) {
    throw new Error(`x-edit: ${name} ${services === null ? 'lacks' : 'has'} services`);
  }
  if (name === 'immutable' && note === null)
    throw new Error('x-edit: immutable does not say what to do instead');

  return { class: name, services, redistributesMemory: shares, note };
}

const isEditClass = (name: string): name is KeyChangeImpactKind =>
  Object.hasOwn(EDIT_CLAUSES, name);

function servicesOf(written: readonly string[]): KeyChangeImpact['services'] {
  const name = written.join(' and ');
  if (name === 'FE' || name === 'BE' || name === 'BE and FE') return name;
  throw new Error(`x-edit: services are BE, FE, or BE and FE, not ${name}`);
}

const RESTARTS = {
  FE: 'FEs, one by one',
  BE: 'BEs, as replicas allow',
  'BE and FE': 'BEs as replicas allow, then FEs one by one',
} as const;

const ROLLS = { FE: 'the FEs', BE: 'the BEs', 'BE and FE': 'all nodes, role by role' } as const;

/**
 * Describes what a deploy does when a key changes, for the documentation. The text completes a sentence that begins
 * with `A change later`, and includes the full stop.
 */
export function describeKeyChangeImpact(edit: KeyChangeImpact): string {
  const { services, redistributesMemory, note } = edit;
  const servicePhrases = edit.class === 'rolling' ? ROLLS : RESTARTS;
  const servicesClause = services === null ? '' : ` ${servicePhrases[services]}`;
  const memoryClause = redistributesMemory
    ? '; services of the same machine whose memory it changes restart too'
    : '';
  return `${EDIT_CLAUSES[edit.class]}${servicesClause}${memoryClause}.${note === null ? '' : ` ${note}`}`;
}
