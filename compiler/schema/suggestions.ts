import { parseIpAddress } from '../forms/address.ts';
import { parseAsSchemaValue, parseScalar, toInlineYaml } from '../forms/clean-value.ts';
import {
  fileTextHasSecret,
  HIDDEN_VALUE,
  holdsSecret,
  isEnvVariableName,
  secretProperties,
} from '../rules/secret-detection.ts';
import { type MapNode, textValue, type YamlNode } from '../source/node.ts';
import { schemaDefinitions } from './cluster-yaml.ts';
import { resolveSchemaRef, type SchemaNode, schemaTypes } from './keys.ts';

/** A longer value is easier to move than to paste. */
const MAX_PASTED_VALUE_LENGTH = 1000;

/**
 * Returns a value as YAML on one line, for a hint. People paste that line, so a value is never shown in part: `…` stands
 * for a whole one that is too long, or that may hold a secret, because messages end up in logs.
 */
export function previewValue(node: YamlNode, key = ''): string {
  const text = inlineValue(node, key);
  return text.length > MAX_PASTED_VALUE_LENGTH ? HIDDEN_VALUE : text;
}

function inlineValue(node: YamlNode, key: string): string {
  if (key === 'password') return 'true';
  if (key === 'notify' && !isEnvVariableName(textValue(node)?.value ?? '')) return HIDDEN_VALUE;
  if (holdsSecret(key, node.kind === 'scalar' ? node.sourceText : '')) return HIDDEN_VALUE;
  if (node.kind === 'list') return `[${node.items.map(item => inlineValue(item, '')).join(', ')}]`;
  if (node.kind === 'map') {
    const entries = [...node.entries].map(
      ([name, { value }]) => `${name}: ${inlineValue(value, name)}`,
    );
    return entries.length === 0 ? '{}' : `{ ${entries.join(', ')} }`;
  }

  // The text of a file may hold a secret anywhere.
  if (
    node.sourceText === '' ||
    node.sourceText.includes('\n') ||
    fileTextHasSecret(node.sourceText)
  )
    return HIDDEN_VALUE;
  return typeof node.value === 'string' ? toInlineYaml(node.value) : node.sourceText;
}

/**
 * Guesses the intended value for a hint, in cases that are too ambiguous to accept silently.
 * @param node a value that the schema refuses
 * @param reference the schema of that value
 * @returns the text to write, or undefined
 */
export function suggestValue(node: YamlNode, reference: SchemaNode): string | undefined {
  const schema = resolveSchemaRef(reference);
  const isList = schemaTypes(schema).includes('array');
  if (node.kind === 'map')
    return isList ? suggestOneEntryList(node) : suggestOnlyWord(node, schema);
  if (node.kind === 'scalar' && isList) return suggestListWithoutDashes(node.sourceText, schema);
  if (node.kind === 'scalar' && schema === schemaDefinitions.fe)
    return guessFeRole(node.sourceText);
  if (node.kind === 'scalar' && /^\d+( +\d+)+$/.test(node.sourceText))
    return suggestJoinedNumbers(node.sourceText.split(/ +/), schema);

  const parts = node.kind === 'list' ? node.items : [node];
  const texts = parts.flatMap(part =>
    part.kind === 'scalar' && part.sourceText !== '' ? [part.sourceText] : [],
  );
  // Suggest nothing unless all parts are plain values that fit into a hint of one line.
  if (texts.length === 0 || texts.length < parts.length || texts.join().length > 150)
    return undefined;

  if (schema.type === 'object' && schema.properties === undefined)
    return suggestMapping(texts, schema);
  if (node.kind !== 'list') return undefined;

  const [firstText = ''] = texts;
  const isOneAllowedWord = texts.length === 1 && schema.enum?.includes(firstText);
  return isOneAllowedWord ? firstText : suggestJoinedText(texts, schema);
}

/**
 * Joins blank-separated numbers with `:` for an owner, or `,` for CPUs. Two CPUs that are not neighbours get no
 * suggestion, because they may be the ends of a range.
 */
function suggestJoinedNumbers(
  numbers: readonly string[],
  { 'x-kind': kind }: SchemaNode,
): string | undefined {
  if (kind === 'owner') return numbers.length === 2 ? JSON.stringify(numbers.join(':')) : undefined;

  const isUnambiguous = numbers.length > 2 || Number(numbers[1]) - Number(numbers[0]) === 1;
  return kind === 'cpuset' && isUnambiguous ? JSON.stringify(numbers.join(',')) : undefined;
}

/** Returns the one value of a mapping such as `{ role: observer }`, if it is a word that the key takes. */
function suggestOnlyWord({ entries }: MapNode, schema: SchemaNode): string | undefined {
  if (entries.size > 1) return undefined;

  const [onlyEntry] = entries.values();
  return schema.enum?.find(word => textValue(onlyEntry?.value)?.value === word);
}

/** Returns the list whose entries lack the blank after their dashes. YAML has joined them into one text. */
function suggestListWithoutDashes(text: string, schema: SchemaNode): string | undefined {
  const list = /^-\S+( -\S+)*$/.test(text)
    ? parseAsSchemaValue(text.replaceAll(/(^| )-/g, '$1'), schema)
    : undefined;
  return list === undefined ? undefined : toInlineYaml(list);
}

type NamedValue = readonly [name: string, value: string];

/** Converts lines in the form of another program to an inline YAML mapping for a hint, if each line is understood. */
function suggestMapping(
  texts: readonly string[],
  { 'x-kind': kind }: SchemaNode,
): string | undefined {
  const lines = texts.flatMap(text => text.trim().split('\n'));

  const valuesByLine = lines.map(line =>
    kind === 'addresses' ? namesInHostsLine(line.trim()) : assignmentIn(line.trim()),
  );
  if (valuesByLine.some(values => values.length === 0)) return undefined;

  const entries = valuesByLine
    .flat()
    .map(
      ([name, value]) =>
        `${name}: ${holdsSecret(name, value) ? '…' : toInlineYaml(parseScalar(value))}`,
    );
  return `{ ${entries.join(', ')} }`;
}

/** Reads a line of /etc/hosts. */
function namesInHostsLine(line: string): NamedValue[] {
  const [first = '', ...names] = line.split(/\s+/);
  const address = parseIpAddress(first);
  if (address === undefined) return [];

  const hasOnlyNames = names.every(
    name => /^[\w.-]+$/.test(name) && parseIpAddress(name) === undefined,
  );
  return hasOnlyNames ? names.map(name => [name, address]) : [];
}

/** Reads `NAME=value` as Compose lists it, `some_name value`, or a statement that sets one setting or variable. */
function assignmentIn(line: string): NamedValue[] {
  const [, setting, statement] =
    /^(?:ADMIN SET FRONTEND CONFIG *\((.*)\)|SET (?:GLOBAL )?(.*?));?$/i.exec(line) ?? [];
  const assignment = (setting ?? statement ?? line).trim();
  const [, , name, written = ''] =
    /^(["']?)([\w.]+)\1(?: *= *|(?<=_\w+)[: ](?=[^\s=]+$))(.*)$/.exec(assignment) ?? [];

  // A second assignment must not become a part of the first value.
  if (name === undefined || /[\s,;][^\s,;=-][^\s,;=]* *=/.test(written)) return [];
  return [[name, /^(["'])(.*)\1;?$/.exec(written)?.[2] ?? written]];
}

/** Joins the items of a list into one quoted string, for a key that wants several values in a single string. */
function suggestJoinedText(
  texts: readonly string[],
  { 'x-kind': kind }: SchemaNode,
): string | undefined {
  if (kind !== 'options' && kind !== 'cpuset' && kind !== 'servers') return undefined;

  const text = texts.join(kind === 'options' ? ' ' : ',');
  return secretProperties(text).length === 0 ? JSON.stringify(text) : undefined;
}

/** Guesses the value of a host's `fe` key from a word for its role: `follower` for `leader`, and `none` for `be`. */
export function guessFeRole(text: string): string | undefined {
  if (/^(be|backend|cn|compute)$/i.test(text)) return 'none';
  return /^(yes|1|fe|frontend|leader|master|voter)$/i.test(text) ? 'follower' : undefined;
}

/** Returns the list that the user meant with a single entry that lacks its dash. */
const suggestOneEntryList = (node: MapNode): string | undefined =>
  node.entries.has('address') || node.entries.has('path') ? `[${previewValue(node)}]` : undefined;

/**
 * Splits a server such as `deploy@jump.internal:2222` into the keys to write.
 * @param hostKey name of the key that takes the host
 * @returns undefined if the text does not name a server
 */
export function suggestServerKeys(text: string, hostKey: string): string | undefined {
  const [, user, plain, bracketed, port] =
    /^(?:ssh:\/\/)?(?:([\w.-]+)@)?(?:([\w.-]+)|\[([\da-f:.]+)\])(?::(\d{1,5}))?\/?$/i.exec(text) ??
    [];
  const host = plain ?? bracketed;
  if (host === undefined) return undefined;

  const keys = [
    `${hostKey}: ${host}`,
    ...(port ? [`port: ${port}`] : []),
    ...(user ? [`user: ${user}`] : []),
  ];
  return keys.join(', ');
}
