/** Reads the examples of a page of the manual. */
import { readFileSync } from 'node:fs';
import { lexer, walkTokens } from 'marked';
import { parse, stringify } from 'yaml';
import { MANUAL_FOLDER } from '#deploy/features/install/manual.ts';

/** Returns the code blocks in these languages, in their order. `inline` is code within a sentence. */
export function codeOf(page: string, ...languages: readonly string[]): string[] {
  const found: string[] = [];
  void walkTokens(lexer(page), token => {
    if (token.type === 'code' && languages.includes(token.lang)) found.push(`${token.text}\n`);
    if (token.type === 'codespan' && languages.includes('inline')) found.push(token.text);
  });
  return found;
}

/** Returns the text before and after the edit that a `diff` block shows. */
export const sidesOf = (diff: string): string[] =>
  [/^\+.*\n|^./gm, /^-.*\n|^./gm].map(dropped => diff.replace(dropped, ''));

export const [FIRST_EXAMPLE = ''] = codeOf(
  readFileSync(`${MANUAL_FOLDER}/cluster-yaml.md`, 'utf8'),
  'yaml',
);

/** An example shows only the top-level keys that it adds to `file`, or replaces there. */
export const withExample = (file: string, example: string): string =>
  /^cluster:/m.test(example) ? example : stringify({ ...parse(file), ...parse(example) });

const START =
  /\bnpm run (?=[a-z])|\bnpx (?:--\S+ )*\S*starrocks-ha |(?<![\w/-])starrocks-ha (?=[a-z])|\bindex\.cjs /;
const WORD = /(?:'[^']*'|"[^"]*"|[^\s'"|&;<>()#])+/g;
const CALL = new RegExp(`(${START.source})((?:${WORD.source}(?: +|$|(?=[;)])))+)`, 'gm');

/**
 * Returns the arguments that the program gets from each call of it in a shell text.
 * @throws if npm has no such script, or would keep an option for itself
 */
export function callsIn(shell: string): string[][] {
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8'));
  return [...shell.replaceAll('\\\n', ' ').matchAll(CALL)].flatMap(([call, start, rest = '']) => {
    const words = (rest.match(WORD) ?? []).map(word =>
      word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'),
    );
    if (start !== 'npm run ') return [words];
    const [name = '', separator = '--', ...args] = words;
    if (scripts[name] === undefined) throw new Error(`${call}: package.json has no such script`);
    if (separator !== '--') throw new Error(`${call}: write -- before the arguments`);
    const [, fixed]: string[] = scripts[name].split('deploy/src/main.ts');
    return fixed === undefined ? [] : [[...(fixed.match(WORD) ?? []), ...args]];
  });
}

/** Returns a page of the manual by its file name, or the README. */
export const manualPage = (name: string): string =>
  readFileSync(name === 'README.md' ? name : `${MANUAL_FOLDER}/${name}`, 'utf8');

/**
 * Returns the `sh` block of a page that contains `part`, for a test to run. pasted-blocks.test.ts counts these calls.
 * @throws unless exactly one block contains it
 */
export function shBlock(page: string, part: string): string {
  const [block, ...others] = new Set(
    codeOf(manualPage(page), 'sh').filter(one => one.includes(part)),
  );
  if (block === undefined || others.length > 0)
    throw new Error(`${page} must have one sh block with "${part}"`);
  return block;
}
