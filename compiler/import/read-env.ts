import { normalizeKind } from '../forms/kinds.ts';
import { normalizeToAscii, ZERO_WIDTH_CHARACTERS } from '../source/character-name.ts';

/** An env file of KEY=value lines. */
export interface EnvFile {
  readonly file: string;
  readonly values: Readonly<Record<string, string>>;
  /** The line number of each value, from 1. */
  readonly lines: Readonly<Record<string, number>>;
  /** Numbers of the lines that are not KEY=value, or whose key a later line sets again. */
  readonly unread: readonly number[];
}

const assignment = /^\s*(?:(?:export|set)\s+)?([A-Z][A-Z0-9_]*)\s*=\s*(?:(?:"([^"]*)"|'([^']*)')\s*(?:#.*)?|(.*))$/;

/** In a shell and in Compose, a `#` within a word is part of it. */
const withoutComment = (text: string): string => ` ${text}`.replace(/\s#.*$/, '').trim();

const kinds: readonly (readonly [keys: RegExp, kind: string])[] = [
  [/^(MASTER_HOST|MASTER_FE_HOST|LOCAL_HOST|HOST_IP|FE_HOST)$/, 'address'],
  [/_(PORT|NUM|INDEX)$/, 'whole'],
];

/** Reads addresses and numbers as the compiler does, so that two forms of one value agree. */
function normalizeEnvValue(key: string, text: string): string {
  const kind = kinds.find(([keys]) => keys.test(key))?.[1];
  return (kind === undefined ? undefined : normalizeKind(kind, normalizeToAscii(text))) ?? text;
}

/**
 * Replaces look-alike characters in the key, the `=` and the quotes. The value may be in any language, and keeps them.
 */
const normalizePunctuation = (line: string): string =>
  line
    .replaceAll(ZERO_WIDTH_CHARACTERS, '')
    .replace(/^[^=＝]*[=＝]/, normalizeToAscii)
    .replace(/(?<==\s*)[“”„‘’＂](.*)[“”‘’＂](?=\s*([#＃].*)?$)/, '"$1"')
    .replace(/(?<="\s*)＃.*$/, '');

/**
 * Reads KEY=value lines as people write them: with `export` or `set`, with quotes around the value, and with comments.
 */
export function parseEnvFile(file: string, text: string): EnvFile {
  const values: Record<string, string> = {};
  const lines: Record<string, number> = {};
  const unread: number[] = [];
  for (const [index, line] of text
    .replace(/^\uFEFF/, '')
    .split(/\r?\n/)
    .entries()) {
    const [whole, key = '', double, single, plain] = assignment.exec(normalizePunctuation(line)) ?? [];
    const replaced = lines[key];
    if (replaced !== undefined) unread.push(replaced);
    if (whole !== undefined) {
      values[key] = normalizeEnvValue(key, double ?? single ?? withoutComment(plain ?? ''));
      lines[key] = index + 1;
    } else if (!/^\s*(#|$)/.test(line)) unread.push(index + 1);
  }
  return { file, values, lines, unread };
}
