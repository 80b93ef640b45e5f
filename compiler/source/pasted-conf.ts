import { parseDocument } from 'yaml';
import type { TextEdit } from './edit.ts';

/** A key that takes the lines of a conf or env file, with no value on its line except an optional `|` or `>`. */
const CONF_BLOCK_HEAD = /^( *(?:- +)*)(?:(?:fe|be)_(?:conf|env)|properties):(?: +&\S+)?( +[|>][+-]?)?(?= +#|\s*$)/;

/** Matches `key = value`. The key may be quoted, as properties are in SQL. */
const CONF_ASSIGNMENT = /^( *(?:export +)?(?:[A-Za-z_][\w.]*|"[\w.]+"))([ \t]*=[ \t]*)(.*?)(?:[ \t]+#.*|\s*)$/;

/**
 * Returns the edits that turn a conf file pasted below `fe_conf:` into YAML: a colon for each `=`, and quotes where a
 * value needs them. Comments, order and line numbers stay, so messages point to the right line.
 */
export function pastedConfEdits(text: string): TextEdit[] {
  const edits: TextEdit[] = [];
  let block: { readonly key: number; lines?: number; isPasted?: boolean } | null = null;
  let next = 0;
  for (const line of text.split('\n')) {
    const start = next;
    next += line.length + 1;
    const column = line.search(/\S/);
    if (column < 0 || line.charAt(column) === '#') continue;
    if (block !== null && column > block.key) {
      block.lines ??= column;
      if (column === block.lines) block.isPasted = confLineEdits(line, start).length > 0;
      if (block.isPasted !== true) continue;
      // A conf file does not mind indentation, but YAML would add such a line to the value above it.
      if (column > block.lines) edits.push({ from: start + block.lines, to: start + column, text: '' });
      edits.push(...confLineEdits(line, start));
      continue;
    }
    const [head, before = '', sign] = CONF_BLOCK_HEAD.exec(line) ?? [];
    block = head === undefined ? null : { key: before.length };
    if (head !== undefined && sign !== undefined)
      edits.push({ from: start + head.length - sign.length, to: start + head.length, text: '' });
  }
  return edits;
}

function confLineEdits(line: string, start: number): TextEdit[] {
  // No conf line is longer, and the pattern takes long for a megabyte of blanks.
  const [, key, sign = '', value = ''] = line.length > 4096 ? [] : (CONF_ASSIGNMENT.exec(line) ?? []);
  if (key === undefined) return [];
  const from = start + key.length + sign.length;
  const colon = { from: start + key.length, to: from, text: value === '' ? ':' : ': ' };
  const { 0: word = '', index: begin = 0 } = /export +/.exec(key) ?? {};
  const signs = [
    ...(word === '' ? [] : [{ from: start + begin, to: start + begin + word.length, text: '' }]),
    colon,
    ...(/^".*",$/.test(value) ? [{ from: from + value.length - 1, to: from + value.length, text: '' }] : []),
  ];
  if (value === '' || /^["'#]/.test(value) || needsNoQuotes(value)) return signs;
  // Only insert quotes: the compiler prints the text that it replaces, and the value may be a secret.
  const quotes = [0, ...[...value.matchAll(/'/g)].map(({ index }) => index), value.length];
  return [...signs, ...quotes.map(at => ({ from: from + at, to: from + at, text: "'" }))];
}

/** Whether YAML reads the unquoted value as a string, number or boolean. The compiler keeps the text of all three. */
function needsNoQuotes(value: string): boolean {
  if (/^(~|null)$/i.test(value) || /^[[{&*!|>]/.test(value)) return false;
  return parseDocument(`key: ${value}`).errors.length === 0;
}
