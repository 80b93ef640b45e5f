import { parseDocument } from 'yaml';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { holdsSecret } from '../rules/secret-detection.ts';

/** A line of block YAML. Several things can begin on it: in `  - address: 192.168.1.10`, an entry and a mapping. */
interface Line {
  readonly startOffset: number;
  /** Columns, from 0, of each dash and of the text after the dashes. */
  readonly dashAndTextColumns: readonly number[];
  /** The text after the dashes, without a comment. */
  readonly content: string;
}

/**
 * Finds the mistake that makes YAML read a line differently from what the user meant. The parser itself only reports
 * the place where it gave up.
 * @param offset the place where the parser gave up; the mistake is in that line or in the next
 * @returns undefined if neither line has a known mistake
 */
export function findLineMistake(text: string, offset: number): ClusterYamlFinding | undefined {
  const lines = blockLines(text);
  const at = lines.findLastIndex(line => line.startOffset <= offset);
  if (at < 0 || inBrackets(lines.slice(0, at))) return undefined;
  for (const index of [at, at + 1]) {
    const line = lines[index];
    if (line === undefined) continue;
    const slip = wrongForm(line) ?? wrongColumn(line, lines.slice(0, index), text);
    if (slip !== undefined) return mistakeFinding(slip[2] ?? line, slip);
  }
  return undefined;
}

const mistakeFinding = (line: Line, [message, hint]: NonNullable<LineMistake>): ClusterYamlFinding => ({
  code: 'E_YAML_SYNTAX',
  at: {
    start: line.startOffset + (line.dashAndTextColumns[0] ?? 0),
    end: line.startOffset + (line.dashAndTextColumns.at(-1) ?? 0) + line.content.length,
  },
  message,
  hint,
});

/** The longest file that is parsed again to test a guess about a misindented line. Longer ones would take too long. */
const MAX_REPARSED_LENGTH = 100_000;

/**
 * Checks whether the misindented line is really the earlier sibling, not the line at which the parser failed. In that
 * case the lines after the sibling are right, and the hint must not tell the user to move them all.
 */
function wrongSibling(line: Line, beside: { sibling: Line; column: number }, text: string): LineMistake {
  const { sibling, column: nearest } = beside;
  const form = wrongForm(sibling);
  if (form !== undefined) return [form[0], form[1], sibling];
  const [column = 0] = line.dashAndTextColumns;
  const [begin = 0] = sibling.dashAndTextColumns;
  const right = begin + column - nearest;
  if (right < 0 || text.length > MAX_REPARSED_LENGTH) return undefined;
  const moved = (one: Line, to: number): number =>
    firstError(
      text.slice(0, one.startOffset) + ' '.repeat(to) + text.slice(one.startOffset + (one.dashAndTextColumns[0] ?? 0)),
    );
  if (moved(sibling, right) <= moved(line, nearest)) return undefined;
  const dash = sibling.dashAndTextColumns.length > 1 ? '- ' : '';
  return [
    `This line begins in column ${begin + 1}, but should begin in column ${right + 1}.`,
    `Write \`${dash}${withSecretHidden(sibling.content)}\` in column ${right + 1}: \`${withSecretHidden(line.content)}\` belongs beside it.`,
    sibling,
  ];
}

/** Returns the offset of the first syntax error, or infinity if there is none. */
const firstError = (text: string): number =>
  parseDocument(text, { prettyErrors: false, uniqueKeys: false }).errors[0]?.pos[0] ?? Number.POSITIVE_INFINITY;

/** Finds the line above with which a line was probably meant to align, and the column for both. */
function intendedSibling(line: Line, above: readonly Line[]): { sibling: Line | undefined; column: number } {
  const [column = 0] = line.dashAndTextColumns;
  const [nearest = 0] = openColumns(above).toSorted((a, b) => Math.abs(a - column) - Math.abs(b - column) || b - a);
  return {
    sibling: above.findLast(({ dashAndTextColumns }) => dashAndTextColumns.includes(nearest)) ?? above.at(-1),
    column: nearest,
  };
}

/** A message and a hint about a line. `at` is set if the mistake is in another line than the one that was checked. */
type LineMistake = readonly [message: string, hint: string, at?: Line] | undefined;

/** Returns the lines that have content, in the order of the file. */
function blockLines(text: string): Line[] {
  let start = 0;
  return text.split('\n').flatMap((whole): Line[] => {
    const from = start;
    start += whole.length + 1;
    const [, indent = '', dashes = ''] = /^([ \t]*)((?:- +)*)/.exec(whole) ?? [];
    const behind = whole.slice(indent.length + dashes.length);
    const comment = behind.search(/\s#/);
    const content = (comment < 0 ? behind : behind.slice(0, comment)).trimEnd();
    if (content === '' || content.startsWith('#') || /^(---|\.\.\.)$/.test(content)) return [];
    const columns = [...dashes].flatMap((character, index) => (character === '-' ? [indent.length + index] : []));
    return [{ startOffset: from, dashAndTextColumns: [...columns, indent.length + dashes.length], content }];
  });
}

function inBrackets(lines: readonly Line[]): boolean {
  const all = lines.map(({ content }) => content.replaceAll(/"[^"]*"|'[^']*'/g, '')).join('');
  return all.split(/[[{]/).length > all.split(/[\]}]/).length;
}

function wrongForm({ content }: Line): LineMistake {
  if (/^(;|\/\/)/.test(content)) return ['A comment begins with `#`.', 'Write `#` at the beginning of this line.'];
  const [, mark, entry] = /^([-*•+])\s*(\w.*)$/.exec(content) ?? [];
  if (mark === '-') return ['A space is missing after the dash.', `Write \`- ${entry}\`.`];
  if (mark !== undefined)
    return [`An entry of a list begins with a dash, not with \`${mark}\`.`, `Write \`- ${entry}\`.`];
  const [, list, entries] = /^(\w+): - (.+)$/.exec(content) ?? [];
  if (list !== undefined)
    return ['A list begins on the line below its key, or is written in brackets.', `Write \`${list}: [${entries}]\`.`];
  const [, outer = '', inner] = /^(\w+: )?(\w+: [^:,{["']+(?:, \w+: [^:,{["']+)*)$/.exec(content) ?? [];
  if (outer === 'location: ' && inner !== undefined && !inner.includes(', '))
    return ['A location has no space after its colon.', `Write \`location: ${inner.replace(': ', ':')}\`.`];
  if (inner !== undefined && (outer !== '' || inner.includes(', ')))
    return ['Several keys on one line need braces.', `Write \`${withSecretHidden(`${outer}{ ${inner} }`)}\`.`];
  const [, key, sign = '', value = ''] = /^(\w+)(:|\s*=\s*|\s+|$)(.*)$/.exec(content) ?? [];
  if (key === undefined || (sign === ':' && /^(\s|$)/.test(value))) return undefined;
  const right = `Write \`${withSecretHidden(`${key}: ${value}`)}\`.`;
  if (sign === ':') return ['A space is missing after the colon.', right];
  if (sign.includes('=')) return ['A colon separates a key from its value, not `=`.', right];
  if (sign !== '' && !value.startsWith(':')) return [`A colon is missing after \`${key}\`.`, right];
  return NEITHER_KEY_NOR_ENTRY;
}

const NEITHER_KEY_NOR_ENTRY: LineMistake = [
  'This line is neither `key: value` nor an entry `- value`.',
  'Complete it, or delete it.',
];

/**
 * Finds a mistake in a line's indentation.
 * @param above all lines before this one
 */
function wrongColumn(line: Line, above: readonly Line[], text: string): LineMistake {
  const [column = 0] = line.dashAndTextColumns;
  const previous = above.at(-1);
  if (previous === undefined || (opensBlock(previous) && column > (previous.dashAndTextColumns.at(-1) ?? 0)))
    return undefined;
  const open = openColumns(above);
  const { sibling = previous, column: nearest } = intendedSibling(line, above);
  const slip = keyBelowValue(line, previous) ?? wrongDash(line, above, { sibling, column: nearest });
  if (slip !== undefined || open.includes(column)) return slip;
  const other = wrongSibling(line, { sibling, column: nearest }, text);
  if (other !== undefined) return other;
  const written = ({ dashAndTextColumns, content }: Line, at: number): string =>
    `\`${at === dashAndTextColumns.at(-1) ? '' : '- '}${withSecretHidden(content)}\``;
  return [
    `This line begins in column ${column + 1}, but should begin in column ${nearest + 1}.`,
    `Write ${written(line, column)} in column ${nearest + 1}, directly below ${written(sibling, nearest)}.`,
  ];
}

/** Returns the key that a short entry of a list leaves out: `address` for `192.168.1.11`, `path` for `/disk1`. */
export const keyImpliedByShorthandEntry = (text: string): string | undefined =>
  /^\d+(\.\d+){3}$/.test(text) ? 'address' : /^\/\S*$/.test(text) ? 'path' : undefined;

/** Finds a key below a short list entry such as `- 192.168.1.11` or `- /disk1`, which cannot have further keys. */
function keyBelowValue(line: Line, { dashAndTextColumns, content }: Line): LineMistake {
  const [dash = 0] = dashAndTextColumns;
  const key = keyImpliedByShorthandEntry(content);
  const isBelow =
    line.dashAndTextColumns.length === 1 && (line.dashAndTextColumns[0] ?? 0) > dash && isKey.test(line.content);
  if (key === undefined || dashAndTextColumns.length === 1 || !isBelow) return undefined;
  return [
    `\`${content}\` above this line is a whole entry, which takes no further keys.`,
    `Write \`- ${key}: ${content}\` above it.`,
  ];
}

/**
 * Finds a missing or superfluous list dash.
 * @param beside the line above with which this one should align, and the column for both
 */
function wrongDash(line: Line, above: readonly Line[], beside: { sibling: Line; column: number }): LineMistake {
  const dashed = line.dashAndTextColumns.length > 1;
  if (!dashed && !isKey.test(line.content)) {
    if (!/^[\w/{["']/.test(line.content)) return NEITHER_KEY_NOR_ENTRY;
    const entry =
      above.findLast(({ dashAndTextColumns }) => dashAndTextColumns.length > 1)?.dashAndTextColumns[0] ?? beside.column;
    return [
      'An entry of a list begins with a dash, but this line has none.',
      `Write \`- ${withSecretHidden(line.content)}\` in column ${entry + 1}.`,
    ];
  }
  // YAML lets a list's dashes stand in the same column as its key, so that column may hold both dashes and keys.
  const key = above.findLast(({ dashAndTextColumns }) => dashAndTextColumns.at(-1) === beside.column);
  const besideEntry = beside.column !== beside.sibling.dashAndTextColumns.at(-1);
  if (dashed === besideEntry || (key !== undefined && opensBlock(key))) return undefined;
  return [
    `This line begins with${dashed ? '' : 'out'} a dash, and \`${withSecretHidden(beside.sibling.content)}\` above it with${dashed ? 'out' : ''} one.`,
    'Write a dash before each entry of a list, and none before the other keys of an entry or of a mapping.',
  ];
}

const isKey = /^("[^"]*"|'[^']*'|[^\s:]+):(\s|$)/;

/** True if a mapping or a list begins below this line. */
const opensBlock = ({ content }: Line): boolean => content.endsWith(':');

/**
 * Replaces a secret value in a line with `…`, because messages end up in logs. It also works if the colon after the key
 * is missing.
 */
function withSecretHidden(content: string): string {
  for (const { 0: key, 1: name = '', index } of content.matchAll(/([\w.-]*\w)["':=\s]+/g)) {
    const value = content.slice(index + key.length);
    if (!/^(true|false)?$/.test(value) && holdsSecret(name, value)) return `${content.slice(0, index + key.length)}…`;
  }
  return content;
}

/** Returns the columns in which the next line may begin, because a mapping or list above is still open there. */
function openColumns(above: readonly Line[]): number[] {
  const open: number[] = [];
  for (const { dashAndTextColumns, content } of above) {
    const [column = 0] = dashAndTextColumns;
    while ((open.at(-1) ?? -1) >= column) open.pop();
    open.push(...(isKey.test(content) ? dashAndTextColumns : dashAndTextColumns.slice(0, -1)));
  }
  return open;
}
