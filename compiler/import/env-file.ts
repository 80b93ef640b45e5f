import { normalizeValueOfKind } from '../forms/value-kinds.ts';
import { isReservedEnvName } from '../rules/environment.ts';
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

/** Removes a trailing comment. As in a shell and in Compose, a `#` inside a word does not begin one. */
const withoutComment = (text: string): string => ` ${text}`.replace(/\s#.*$/, '').trim();

const kinds: readonly (readonly [keys: RegExp, kind: string])[] = [
  [/^(MASTER_HOST|MASTER_FE_HOST|LOCAL_HOST|HOST_IP|FE_HOST)$/, 'address'],
  [/_(PORT|NUM|INDEX)$/, 'whole'],
];

/** Converts an address or number to its canonical spelling, so that two spellings of one value compare as equal. */
function normalizeEnvValue(key: string, text: string): string {
  const kind = kinds.find(([keys]) => keys.test(key))?.[1];
  return (kind === undefined ? undefined : normalizeValueOfKind(kind, normalizeToAscii(text))) ?? text;
}

/**
 * Replaces Unicode look-alikes of ASCII in a line's key, `=` and quotes. It leaves them in the value, which may be in
 * any language.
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

/** The value that a file gives to a key. */
export interface EnvValueInFile {
  readonly file: string;
  readonly key: string;
  readonly value: string;
  /** True if the file lacks the key, so that the default applies. */
  readonly implied?: boolean;
}

/** Returns the values that the files give to any of the keys. An empty value counts as not set. */
export const envValuesInFiles = (files: readonly EnvFile[], ...keys: readonly string[]): EnvValueInFile[] =>
  files.flatMap(({ file, values }) =>
    keys.flatMap(key => (values[key] === undefined || values[key] === '' ? [] : [{ file, key, value: values[key] }])),
  );

/**
 * Returns the first of the values, which should all be equal, or undefined if there are none.
 * @param problems receives a sentence about the first two files that disagree, with their values
 */
export function consistentEnvValue(all: readonly EnvValueInFile[], problems: string[]): string | undefined {
  const [first] = all;
  const other = all.find(({ value }) => value !== first?.value);
  if (first !== undefined && other !== undefined)
    problems.push(`${first.file} and ${other.file} disagree: ${describeClaim(first)}, and ${describeClaim(other)}.`);
  return first?.value;
}

const describeClaim = ({ file, key, value, implied }: EnvValueInFile): string =>
  `${key} is ${value} in ${file}${implied === true ? ' (the default)' : ''}`;

/**
 * Does the same as `consistentEnvValue` for whole numbers. Any other value is a problem, and the result is undefined.
 */
export function consistentEnvNumber(all: readonly EnvValueInFile[], problems: string[]): number | undefined {
  const bad = all.find(({ value }) => !/^[0-9]{1,9}$/.test(value));
  if (bad === undefined) {
    const value = consistentEnvValue(all, problems);
    return value === undefined ? undefined : Number(value);
  }
  problems.push(`${bad.file}: ${bad.key} is "${bad.value}", but should be a number.`);
  return undefined;
}

export type ContainerEnv = Readonly<Record<string, string>>;

/**
 * Returns the variables that somebody has added for StarRocks itself, such as TZ, with the same value in every file.
 * @param files env files of the FE, or of all BEs, of one machine
 * @param used the keys that the import reads as settings
 */
export function userAddedEnvVariables(files: readonly EnvFile[], used: ReadonlySet<string>): ContainerEnv {
  const [first] = files;
  return Object.fromEntries(
    Object.entries(first?.values ?? {}).filter(
      ([name, value]) =>
        !used.has(name) && !isReservedEnvName(name) && files.every(({ values }) => values[name] === value),
    ),
  );
}

/**
 * Lists the lines that the import leaves out, for the user to check, but not their values: some are passwords.
 * @param used the keys that the import reads in a file of this kind
 * @returns one sentence or none
 */
export function describeUnimportedLines({ file, lines, unread }: EnvFile, used: ReadonlySet<string>): string[] {
  const keys = Object.entries(lines);
  if (keys.length === 0 && unread.length === 0) return [`${file} has no settings, so the defaults apply.`];
  const others = keys.filter(([key]) => !used.has(key)).map(([key, line]): [number, string] => [line, key]);
  const all = [...others, ...unread.map((line): [number, string] => [line, 'not KEY=value, or written again below'])];
  if (all.length === 0) return [];
  const named = all.toSorted(([a], [b]) => a - b).map(([line, what]) => `line ${line} (${what})`);
  return [`${file}: not imported: ${named.join(', ')}.`];
}
