import type { Finding } from '../diagnostics/finding.ts';
import { nearest } from '../diagnostics/nearest.ts';
import { unlessSecret } from '../rules/secret-conf.ts';
import { keyOfShortEntry } from '../source/line-slip.ts';
import { type Entry, type MapNode, type Node, type ScalarNode, withItems, withValues } from '../source/node.ts';
import type { Span } from '../source/span.ts';
import schema from './keys.json' with { type: 'json' };
import { isConfReader, resolve, type SchemaNode, schemaOfKey, typesOf } from './keys.ts';
import { roleFrom, written } from './right-form.ts';

/**
 * Reads mappings whose keys hold a part of their value, such as `{address:192.168.1.12}` or `192.168.1.12: { fe: none }`,
 * as they are meant, so that the mistake does not cause further errors.
 * @returns the corrected file, and an error for each such mapping that shows what to write
 */
export function mendEntries(root: Node): { root: Node; findings: Finding[] } {
  const findings: Finding[] = [];
  return { root: corrected(root, schema, findings), findings };
}

function corrected(node: Node, reference: SchemaNode, findings: Finding[]): Node {
  const described = resolve(reference);
  if (node.kind === 'scalar') return node;
  if (node.kind === 'list') return withItems(node, item => corrected(item, described.items ?? {}, findings));
  const spaced = withBlanks(node, findings);
  const list = typesOf(described).includes('array') ? listOf(spaced, resolve(described.items ?? {}), findings) : null;
  if (list !== null) return corrected(list, described, findings);
  const named = isConfReader(described['x-kind'])
    ? withoutEquals(withCommas(spaced, findings), findings)
    : withIdentity(spaced, described, findings);
  return withValues(named, (value, name) => corrected(value, schemaOfKey(described, name) ?? {}, findings));
}

/** Between braces, YAML reads `fe:observer` as one key without a value. */
function withBlanks(map: MapNode, findings: Finding[]): MapNode {
  const split = [...map.entries].map(([name, entry]): [string, Entry] => {
    const [, key, value] = /^([\w.]+):([^\s:/].*|\/(?!\/).*)$/.exec(name) ?? [];
    if (key === undefined || value === undefined || !isEmpty(entry.value)) return [name, entry];
    return [key, { ...entry, value: scalar(value, entry.key) }];
  });
  const joined = split.filter(([name]) => !map.entries.has(name)).length;
  if (joined === 0) return map;
  const mended = { ...map, entries: new Map(split) };
  findings.push({
    code: 'E_YAML_SYNTAX',
    at: map.at,
    message: `A blank is missing after ${joined === 1 ? 'a colon' : `${joined} colons`}.`,
    hint: `Write \`${whole(mended)}\`.`,
  });
  return mended;
}

/** Between braces, YAML reads `audit_log_modules: slow_query, query` as two keys, the second without a value. */
function withCommas(map: MapNode, findings: Finding[]): MapNode {
  const entries: [string, Entry][] = [];
  const joined = new Map<string, ScalarNode>();
  for (const [name, entry] of map.entries) {
    const [owner, before] = entries.at(-1) ?? [];
    if (owner === undefined || !entry.isBare || !isEmpty(entry.value) || !isUnquoted(before?.value)) {
      entries.push([name, entry]);
      continue;
    }
    const { source, at } = joined.get(owner) ?? before.value;
    const comma = entry.key.start - at.end > 1 ? ', ' : ',';
    joined.set(owner, scalar(`${source}${comma}${name}`, { start: at.start, end: entry.key.end }));
  }
  for (const [name, { source, at }] of joined)
    findings.push({
      code: 'E_YAML_SYNTAX',
      at,
      message: `Between braces, a comma ends the value of \`${name}\`, and YAML reads the rest as keys without values.`,
      hint: `Put the whole value in quotes: \`${name}: "${unlessSecret(name, source)}"\`. If a key follows the comma, give it a colon and a value.`,
    });
  return joined.size === 0
    ? map
    : withValues({ ...map, entries: new Map(entries) }, (value, name) => joined.get(name) ?? value);
}

/** People copy `key = x` from a conf file as `key: = x`. StarRocks would then get the value `= x`. */
const withoutEquals = (map: MapNode, findings: Finding[]): MapNode =>
  withValues(map, (value, name) => {
    const [, meant] = isUnquoted(value) ? (/^= *(\S.*)$/.exec(value.source) ?? []) : [];
    if (meant === undefined) return value;
    findings.push({
      code: 'E_FORMAT',
      at: value.at,
      message: `The value of \`${name}\` begins with \`=\`, which StarRocks would read as a part of it.`,
      hint: `Write \`${name}: ${unlessSecret(name, meant)}\`. If the \`=\` belongs to the value, put the value in quotes.`,
    });
    return scalar(meant, value.at);
  });

/** The span of a quoted value includes the quotes, so it is longer than the text. */
const isUnquoted = (node: Node | undefined): node is ScalarNode =>
  node?.kind === 'scalar' && node.source.length === node.at.end - node.at.start;

/** Reads machines or folders that are keys of one mapping, as in an inventory of Ansible, as a list. */
function listOf(map: MapNode, item: SchemaNode, findings: Finding[]): Node | null {
  const [identity = ''] = item.required ?? [];
  const names = [...map.entries];
  if (names.length === 0 || !names.every(([name]) => keyOfShortEntry(name) === identity)) return null;
  const items = names.map(([name, { key, value }]): Node => {
    const entry: MapNode = { kind: 'map', at: key, entries: new Map([[name, { key, value }]]) };
    return isEmpty(value) && typesOf(item).includes('string') ? scalar(name, key) : withIdentity(entry, item, []);
  });
  const shown = items.slice(0, 3).map(whole);
  findings.push({
    code: 'E_TYPE',
    at: map.at,
    message: `This is a list: each \`${identity}\` begins an entry of its own.`,
    hint:
      items.length > shown.length
        ? `Write ${shown.map(one => `\`- ${one}\``).join(', ')} and so on, each on a line.`
        : `Write \`[${shown.join(', ')}]\`.`,
  });
  return { kind: 'list', at: map.at, items };
}

/** Adds the key that an entry lacks, if its value was written as a key: `- 192.168.1.12: { fe: observer }`. */
function withIdentity(map: MapNode, { required = [], properties = {} }: SchemaNode, findings: Finding[]): MapNode {
  const [identity = ''] = required;
  const found = [...map.entries].filter(([name]) => keyOfShortEntry(name) === identity);
  const [[name, { key, value }] = [undefined, { key: map.at, value: map }]] = found;
  if (name === undefined || found.length > 1 || map.entries.has(identity)) return map;
  const others = [...map.entries].filter(([other]) => other !== name);
  const inner = value.kind === 'map' ? [...value.entries] : settingOf(value, properties);
  const mended = { ...map, entries: new Map([[identity, { key, value: scalar(name, key) }], ...others, ...inner]) };
  findings.push({
    code: 'E_MISSING_KEY',
    at: map.at,
    message: `\`${name}\` is written as a key, but is the \`${identity}\` of this entry.`,
    hint: `Write \`- ${whole(mended)}\`.`,
  });
  return mended;
}

/** Finds the setting that a single word means: `observer` is a value of `fe`, and `SSD` one of `medium`. */
function settingOf(value: Node, properties: Readonly<Record<string, SchemaNode>>): [string, Entry][] {
  if (value.kind !== 'scalar' || isEmpty(value)) return [];
  for (const [name, reference] of Object.entries(properties)) {
    const { enum: words = [] } = resolve(reference);
    const word = nearest(value.source, words, 1) ?? (name === 'fe' ? roleFrom(value.source) : undefined);
    if (word !== undefined) return [[name, { key: value.at, value: scalar(word, value.at) }]];
  }
  return [];
}

const isEmpty = (node: Node): boolean => node.kind === 'scalar' && node.value === null;

/** Returns the node that YAML would make of this unquoted text. */
function scalar(source: string, at: Span): ScalarNode {
  const number = /^\d+(\.\d+)?$/.test(source) ? Number(source) : undefined;
  const truth = /^(true|false)$/.test(source) ? source === 'true' : undefined;
  return { kind: 'scalar', at, value: truth ?? number ?? source, source };
}

const whole = (node: Node): string => written(node, '', Number.POSITIVE_INFINITY);
