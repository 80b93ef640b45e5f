import {
  type Document,
  isMap,
  isScalar,
  type Node,
  type Pair,
  parseDocument,
  visit,
  YAMLMap,
} from 'yaml';
import type { Diagnostic } from '#compiler/diagnostics/diagnostic.ts';
import { read } from './reading.ts';

interface Place {
  /** The mappings around it, the innermost first. */
  readonly maps: readonly YAMLMap[];
  readonly pair: Pair;
  readonly isKey: boolean;
}

/** What a hint tells a person to do with the entry at which it points. */
type Advice =
  | { readonly kind: 'delete' }
  /** Write another name or value in its place. */
  | { readonly kind: 'replace'; readonly by: Node }
  /** Write these entries into one of the mappings around it. */
  | { readonly kind: 'add'; readonly entries: readonly Pair[] }
  /** Write the same value under these keys; null stands for its own key. */
  | { readonly kind: 'move'; readonly path: readonly (string | null)[] };

function adviceOf(hint: string): Advice | null {
  if (/^Delete (it|the line)\b/.test(hint)) return { kind: 'delete' };
  const [, renamed, under, path] =
    /^Write (?:it|`(\w+)`) (?:(under)|as) `([\w.]+)`/.exec(hint) ?? [];
  if (path !== undefined)
    return {
      kind: 'move',
      path: [...path.split('.'), ...(under === undefined ? [] : [renamed ?? null])],
    };
  const [, entry, owner] = /^Write `(\w+: [^`]+)` under `(\w+)`/.exec(hint) ?? [];
  const below = parseDocument(`${owner}: { ${entry} }`).contents;
  if (owner !== undefined && isMap(below)) return { kind: 'add', entries: below.items };
  const written =
    /^(?:Write|For example|Bring it from the machine:) `([^`]+)`(?! under| or `)|^Did you mean `([^`]+)`\?$/.exec(
      hint,
    );
  const text = written?.[1] ?? written?.[2];
  if (text === undefined || /[…]|^name\b|NAME/.test(text)) return null;
  // Several entries on one line, as they are written between braces.
  const read = parseDocument(/^\w+: [^{["]*, \w+: /.test(text) ? `{ ${text} }` : text).contents;
  if (isMap(read) && !text.startsWith('{')) return { kind: 'add', entries: read.items };
  return { kind: 'replace', by: read as Node };
}

export const isFollowedByProgram = (hint: string): boolean => adviceOf(hint) !== null;

/** Many hosts and files have the same mistake, and every look compiles the file again. */
const tried = new Set<string>();

/** Returns a sentence if a person who does what the hint says gets the same message, or an error about what the hint proposed. */
export function refusedNext(
  text: string | Uint8Array,
  one: Diagnostic,
  before: readonly Diagnostic[],
  previous?: unknown,
): string[] {
  const key = `${one.code} ${one.message} ${one.hint}`;
  if (typeof text !== 'string' || one.severity === 'notice' || tried.has(key)) return [];
  tried.add(key);
  const known = new Set(before.map(({ message }) => message));
  const proposed = [...one.hint.matchAll(/[\w./-]{3,}/g)].map(([word]) => `\`${word}\``);
  const refused = followHint(text, one).map(file =>
    read(file, previous)
      .diagnostics.filter(({ message, severity }) =>
        known.has(message)
          ? message === one.message
          : severity === 'error' && proposed.some(word => message.includes(word)),
      )
      .map(({ message, hint }) => `${message} | ${hint}`),
  );
  if (refused.length === 0 || refused.some(messages => messages.length === 0)) return [];
  return [
    `“${one.message} | ${one.hint}” leads to: ${refused.map(messages => messages[0]).join(', or ')}`,
  ];
}

/** Returns the files that a person may write who does what the hint says; none if it leaves something to decide. */
export function followHint(text: string, { line, column, hint }: Diagnostic): string[] {
  const advice = adviceOf(hint);
  const lines = text.split('\n').slice(0, line - 1);
  const offset = lines.join('\n').length + (line > 1 ? 1 : 0) + column - 1;
  if (advice === null || parseDocument(text).errors.length > 0) return [];
  const depth = placeOf(parseDocument(text), offset)?.maps.length ?? 0;
  return Array.from({ length: depth * 2 }, (_, way) => {
    const document = parseDocument(text);
    const place = placeOf(document, offset);
    if (place === null) return null;
    const done = follow(advice, place, { level: way >> 1, keeps: way % 2 === 1 });
    const [lines] = place.maps;
    if (lines !== undefined && hint.endsWith('and those about the storage.'))
      lines.items = lines.items.filter(
        ({ key }) => !/^(aws|azure|gcp|cloud_native)_/.test(String(key)),
      );
    return done ? document.toString({ lineWidth: 0 }) : null;
  }).filter(file => file !== null);
}

/**
 * @param way.level the mapping to write into, 0 for the innermost
 * @param way.keeps the entry itself stays
 */
function follow(
  advice: Advice,
  { maps, pair, isKey }: Place,
  { level, keeps }: { readonly level: number; readonly keeps: boolean },
): boolean {
  const [inner] = maps;
  const target = maps[level];
  if (inner === undefined || target === undefined) return false;
  const isSimple = advice.kind === 'delete' || advice.kind === 'replace';
  if (isSimple && (level > 0 || keeps)) return false;
  if (advice.kind === 'replace') {
    if (isKey && isScalar(advice.by) && !isMap(pair.value) && pair.value !== null)
      pair.key = advice.by;
    else pair.value = advice.by;
    return true;
  }
  if (!keeps) inner.items.splice(inner.items.indexOf(pair), 1);
  if (advice.kind === 'add')
    for (const { key, value } of advice.entries) write(target, String(key).split('.'), value);
  if (advice.kind === 'move')
    write(
      target,
      advice.path.map(name => name ?? String(pair.key)),
      pair.value,
    );
  return true;
}

/** Adds to the mappings that are there, as a person would. */
function write(map: YAMLMap, [name = '', ...rest]: readonly string[], value: unknown): void {
  const there: unknown = map.get(name, true);
  if (rest.length > 0) {
    const next = isMap(there) ? there : new YAMLMap();
    map.set(name, next);
    write(next, rest, value);
  } else if (isMap(there) && isMap(value))
    for (const one of value.items) write(there, [String(one.key)], one.value);
  else map.set(name, value);
}

function placeOf(document: Document, offset: number): Place | null {
  const found: Place[] = [];
  visit(document, {
    Pair(_, pair, path) {
      const begins = (node: unknown): boolean => (node as Node | null)?.range?.[0] === offset;
      if (begins(pair.key) || begins(pair.value))
        found.push({ pair, maps: path.filter(isMap).reverse(), isKey: begins(pair.key) });
    },
  });
  return found[0] ?? null;
}
