import type { DefinedError, ValidateFunction } from 'ajv';
import { capitalize } from '../base/message-text.ts';
import type { ClusterYamlFinding, DiagnosticCode } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { hintForFirewall } from '../firewall/hint.ts';
import { isNoneWord } from '../forms/clean-value.ts';
import { childNode, listItems, type Span, toPlainData, type YamlNode } from '../source/node.ts';
import { REQUIRED_TOP_LEVEL_KEYS_HINT } from '../source/yaml-errors.ts';
import { clusterYamlValidator } from './cluster-validators.ts';
import { childKeyPath, type SchemaNode, schemaKeyAt, schemaTypes } from './keys.ts';
import { suggestServerKeys, suggestValue } from './suggestions.ts';

let validator: ValidateFunction | undefined;

/** Checks the file against the schema. Returns a finding for each violation, at its place in the file. */
export function validateAgainstSchema(root: YamlNode): ClusterYamlFinding[] {
  validator ??= clusterYamlValidator();
  if (validator(toPlainData(root))) return [];

  // The cast is safe, because the schema has no keywords of its own that could fail.
  const errors = (validator.errors ?? []) as DefinedError[];
  // A value of the wrong type also fails `enum`, so report only the type.
  const mistyped = new Set(
    errors.filter(({ keyword }) => keyword === 'type').map(({ instancePath }) => instancePath),
  );
  return errors
    .filter(({ keyword, instancePath }) => keyword !== 'enum' || !mistyped.has(instancePath))
    .map(error => explainSchemaError(error, root));
}

/** The place of an error, in the terms of cluster.yaml. */
interface ErrorPlace {
  readonly node: YamlNode;
  /** The place as messages name it: `` `ports` ``, `` an entry of `hosts` `` or `the file`. */
  readonly displayName: string;
  /** The key's path, such as `hosts[].address`; '' for the top level of the file. */
  readonly keyPath: string;
  readonly schema: SchemaNode;
}

/**
 * Turns an error of the validator into a sentence about the file.
 * @param error from Ajv with `verbose`, which adds the schema of the value
 * @param root the file that Ajv checked
 */
function explainSchemaError(error: DefinedError, root: YamlNode): ClusterYamlFinding {
  const place = locate(error, root);
  switch (error.keyword) {
    case 'additionalProperties':
      return unknownKeyError(place, error.params.additionalProperty);
    case 'required':
      return missingKeyError(place, error.params.missingProperty);
    case 'type':
      return wrongTypeError(place);
    case 'enum':
      return unknownValueError(place);
    case 'pattern':
      return finding(
        'E_FORMAT',
        place,
        place.schema.patternErrorMessage ?? `\`${shortValueText(place.node)}\` has the wrong form.`,
        hintForForm(place),
      );
    case 'minimum':
    case 'maximum':
      return outOfRangeError(place);
    case 'minItems':
      return finding(
        'E_VALUE',
        place,
        `${capitalize(place.displayName)} is empty.`,
        exampleHint(place),
      );
    default:
      return finding(
        'E_VALUE',
        place,
        `${capitalize(place.displayName)} is not valid: ${error.message ?? error.keyword}.`,
        exampleHint(place),
      );
  }
}

function hintForForm(place: ErrorPlace): string {
  const value = shortValueText(place.node);
  const [key = ''] = /(ssh_)?host$/.exec(place.keyPath) ?? [];
  const server = key === '' ? undefined : suggestServerKeys(value, key);
  if (server !== undefined) return `Write \`${server}\`.`;

  const suggestion = suggestValue(place.node, place.schema);
  return suggestion === undefined ? exampleHint(place) : `Write \`${suggestion}\`.`;
}

function locate(error: DefinedError, root: YamlNode): ErrorPlace {
  const steps = error.instancePath
    .split('/')
    .slice(1)
    .map(step => step.replaceAll('~1', '/').replaceAll('~0', '~'));

  let node: YamlNode | undefined = root;
  let path = '';
  let name = 'the file';

  for (const step of steps) {
    if (node?.kind === 'list') {
      node = listItems(node)[Number(step)];
      name = `an entry of ${name}`;
      path += '[]';
    } else {
      node = childNode(node, step);
      name = `\`${step}\``;
      path = childKeyPath(path, step);
    }
  }

  return {
    node: node ?? root,
    displayName: name,
    keyPath: path,
    schema: (error.parentSchema ?? {}) as SchemaNode,
  };
}

function finding(
  code: DiagnosticCode,
  place: ErrorPlace,
  message: string,
  hint: string,
): ClusterYamlFinding {
  return { code, at: place.node.at, message, hint };
}

function exampleHint(place: ErrorPlace): string {
  const [example] = place.schema.examples ?? [];
  if (place.keyPath === '') return REQUIRED_TOP_LEVEL_KEYS_HINT;
  return example === undefined ? 'Write one value.' : `For example \`${toFlowYaml(example)}\`.`;
}

function unknownKeyError(place: ErrorPlace, key: string): ClusterYamlFinding {
  const at: Span =
    (place.node.kind === 'map' ? place.node.entries.get(key)?.key : undefined) ?? place.node.at;
  const message = `${capitalize(place.displayName)} has no key \`${key}\`.`;

  if (isPortOfAllFes(place.keyPath, key)) return fePortAtHostError(key, at);
  if (place.keyPath === 'images' && COMPUTE_NODES.includes(key))
    return {
      code: 'E_UNKNOWN_KEY',
      at,
      message,
      hint: 'Delete it: compute nodes run the image of BEs, `images.be`.',
    };

  const allowed = Object.keys(place.schema.properties ?? {}).map(name => `\`${name}\``);
  return {
    code: 'E_UNKNOWN_KEY',
    at,
    message,
    hint: HINTS_BY_FOREIGN_KEY.get(key) ?? `Allowed: ${allowed.join(', ')}.`,
  };
}

const hintFor = (keys: readonly string[], hint: string) => keys.map(key => [key, hint] as const);

const COMPUTE_NODES = ['cn', 'cns', 'compute_node', 'compute_nodes'];

/** Keys that people know from other tools, each with what to do instead. */
const HINTS_BY_FOREIGN_KEY: ReadonlyMap<string, string> = new Map([
  ...hintFor(['<<'], 'Merge keys are YAML 1.1: write settings of all hosts under `defaults`.'),
  ...hintFor(COMPUTE_NODES, 'For a compute node, write `cn: true` at its host.'),
  ...hintFor(
    ['broker', 'brokers', 'apache_hdfs_broker'],
    'Delete it: since 2.5, StarRocks reads and writes HDFS and object storage without brokers.',
  ),
  ...hintFor(
    ['plugins', 'plugin', 'audit_log', 'audit_loader', 'auditloader'],
    'Delete it: a plugin is installed by SQL. .github/actions/deploy/docs/history.md#the-audit-log has the steps.',
  ),
]);

const isPortOfAllFes = (owner: string, key: string): boolean =>
  owner.endsWith('].ports') && schemaKeyAt(`defaults.ports.${key}`) !== undefined;

/**
 * Whether the validator has a specific hint for this unknown key. Such a hint is better than a guess at where the key
 * belongs.
 */
export const hasSpecificUnknownKeyHint = (owner: string, key: string): boolean =>
  HINTS_BY_FOREIGN_KEY.has(key) || isPortOfAllFes(owner, key);

function fePortAtHostError(key: string, at: Span): ClusterYamlFinding {
  return {
    code: 'E_PORT_PLACE',
    at,
    message: `\`${key}\` is a port of the FEs. It must be the same on all of them, but is set here for one host.`,
    hint: `Write \`${key}\` under \`defaults.ports\`.`,
  };
}

function missingKeyError(place: ErrorPlace, key: string): ClusterYamlFinding {
  const [example] = schemaKeyAt(childKeyPath(place.keyPath, key))?.examples ?? [];
  const value = example === undefined ? '…' : toFlowYaml(example);
  const dash =
    place.keyPath === 'hosts[]' ? ', or delete the dash if this belongs to the entry above' : '';

  // The example's address is not one of this file's hosts, so the next compile would refuse it.
  const hint =
    key === 'master_host'
      ? 'Add `master_host`, with the address of a follower in `hosts`. That FE bootstraps the cluster.'
      : `Add \`${key}: ${value}\`${dash}.`;
  return finding(
    'E_MISSING_KEY',
    place,
    `${capitalize(place.displayName)} lacks \`${key}\`.`,
    hint,
  );
}

/** Writes an example of the schema in YAML's flow style. */
function toFlowYaml(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(toFlowYaml).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return String(value);

  const entries = Object.entries(value).map(([key, inner]) => `${key}: ${toFlowYaml(inner)}`);
  return `{ ${entries.join(', ')} }`;
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
  string: 'text',
  integer: 'a whole number',
  number: 'a number',
  boolean: '`true` or `false`',
  object: 'a mapping',
  array: 'a list',
};

function wrongTypeError(place: ErrorPlace): ClusterYamlFinding {
  const { node, schema, displayName } = place;
  if (node.kind === 'scalar' && node.value === null)
    return finding(
      'E_TYPE',
      place,
      `${capitalize(displayName)} has no value.`,
      hintForMissingValue(place),
    );

  const types = schemaTypes(schema);
  const expected =
    schema['x-kind'] === 'seconds'
      ? 'whole seconds, or a time with units such as `1m30s`'
      : types.map(type => TYPE_NAMES[type] ?? type).join(' or ');

  // For a key like `be`, which takes a mapping or the word `none`, prefer the schema's own message to a list of types.
  const takesMappingOrScalar = types.includes('object') && types.length > 1;
  const specificMessage = takesMappingOrScalar
    ? schema.patternErrorMessage
    : mistakeInListText(place);
  const message =
    specificMessage ?? `${capitalize(displayName)} is ${expected}, not ${describeValue(node)}.`;
  return finding('E_TYPE', place, message, hintForType(types, place));
}

function hintForMissingValue(place: ErrorPlace): string {
  if (place.keyPath.endsWith('[]')) return 'Delete the dash, or write a value after it.';
  return place.schema.examples === undefined
    ? 'Write one, or delete the line.'
    : exampleHint(place);
}

/** A list may be written as one text. If that is refused, the cause is in an entry. */
function mistakeInListText({ node, schema: { items } }: ErrorPlace): string | undefined {
  if (items === undefined || node.kind !== 'scalar' || isNoneWord(node.sourceText))
    return undefined;
  return /^-\S/.test(node.sourceText)
    ? 'A space is missing after the dash.'
    : items.patternErrorMessage;
}

function describeValue(node: YamlNode): string {
  if (node.kind === 'map') return 'a mapping';
  if (node.kind === 'list') return 'a list';
  // Do not repeat pasted statements or lines: they may hold a secret.
  if (typeof node.value === 'string')
    return /[\n"'=]/.test(node.value) ? 'a text' : `the text \`${shortValueText(node)}\``;
  return typeof node.value === 'number' ? `the number ${node.sourceText}` : `\`${node.value}\``;
}

function hintForType(types: readonly string[], place: ErrorPlace): string {
  const { node, schema } = place;
  if (place.keyPath === 'firewall') return hintForFirewall(node);

  const suggestion = suggestValue(node, schema);
  // For `fe: [observer]`, show the key too, or the hint would look like the text that is already there.
  const showsKey =
    node.kind !== 'scalar' && schema.enum !== undefined && !place.keyPath.endsWith('[]');
  const key = showsKey ? `${place.keyPath.split('.').at(-1)}: ` : '';
  if (suggestion !== undefined) return `Write \`${key}${suggestion}\`.`;
  if (node.kind === 'scalar' && types.includes('object') && isNoneWord(node.sourceText))
    return 'Delete it.';

  // If the user wrote a number instead of text, show the form of that text: "write text" would not help.
  const form =
    node.kind === 'scalar' && !types.includes('object') ? schema.patternErrorMessage : undefined;
  return form === undefined
    ? exampleHint(place)
    : `${exampleHint(place).replace(/\.$/, '')}: ${uncapitalize(form)}`;
}

function unknownValueError(place: ErrorPlace): ClusterYamlFinding {
  const allowed = place.schema.enum ?? [];
  const value = shortValueText(place.node);
  const nearest = nearestMatch(value, allowed) ?? suggestValue(place.node, place.schema);
  const list = allowed.map(name => `\`${name}\``).join(', ');
  const hint =
    nearest === undefined
      ? `Write one of ${list}.`
      : `Did you mean \`${nearest}\`? Allowed: ${list}.`;
  return finding(
    'E_VALUE',
    place,
    `${capitalize(place.displayName)} cannot be \`${value}\`.`,
    hint,
  );
}

function outOfRangeError(place: ErrorPlace): ClusterYamlFinding {
  const { minimum = 0, maximum = 0 } = place.schema;
  const isZeroBes = place.keyPath.endsWith('be.count') && shortValueText(place.node) === '0';

  return finding(
    'E_RANGE',
    place,
    `${capitalize(place.displayName)} is ${shortValueText(place.node)}, outside ${minimum} to ${maximum}.`,
    isZeroBes
      ? 'For a machine without a BE, write `be: none`.'
      : `Write a number from ${minimum} to ${maximum}.`,
  );
}

function shortValueText(node: YamlNode): string {
  if (node.kind !== 'scalar') return node.kind;
  const value = String(node.value);
  return value.length > 60 ? `${value.slice(0, 57)}…` : value;
}

/** Lowercases the first letter of a text, unless the text begins with an acronym such as `CPUs` or `NUMA`. */
const uncapitalize = (text: string): string =>
  text.replace(/^[A-Z](?![A-Z])/, letter => letter.toLowerCase());
