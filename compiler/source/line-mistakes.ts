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
  const lineIndex = lines.findLastIndex(line => line.startOffset <= offset);
  if (lineIndex < 0 || leavesBracketOpen(lines.slice(0, lineIndex))) return undefined;

  for (const index of [lineIndex, lineIndex + 1]) {
    const line = lines[index];
    if (line === undefined) continue;

    const mistake = findFormMistake(line) ?? findColumnMistake(line, lines.slice(0, index), text);
    if (mistake !== undefined) return mistakeFinding(line, mistake);
  }

  return undefined;
}

function mistakeFinding(
  checkedLine: Line,
  [message, hint, line = checkedLine]: NonNullable<LineMistake>,
): ClusterYamlFinding {
  const start = line.startOffset + (line.dashAndTextColumns[0] ?? 0);
  const end = line.startOffset + (line.dashAndTextColumns.at(-1) ?? 0) + line.content.length;
  return { code: 'E_YAML_SYNTAX', at: { start, end }, message, hint };
}

/** The longest file that is parsed again to test a guess about a misindented line. Longer ones would take too long. */
const MAX_REPARSED_LENGTH = 100_000;

/**
 * Checks whether the misindented line is really the earlier sibling, not the line at which the parser failed. In that
 * case the lines after the sibling are right, and the hint must not tell the user to move them all.
 */
function findSiblingMistake(
  line: Line,
  beside: { sibling: Line; column: number },
  text: string,
): LineMistake {
  const { sibling, column: nearestColumn } = beside;
  const formMistake = findFormMistake(sibling);
  if (formMistake !== undefined) return [formMistake[0], formMistake[1], sibling];

  const [column = 0] = line.dashAndTextColumns;
  const [siblingColumn = 0] = sibling.dashAndTextColumns;
  const rightColumn = siblingColumn + column - nearestColumn;
  if (rightColumn < 0 || text.length > MAX_REPARSED_LENGTH) return undefined;

  const errorIfSiblingMoves = firstErrorOffset(withLineAtColumn(text, sibling, rightColumn));
  const errorIfLineMoves = firstErrorOffset(withLineAtColumn(text, line, nearestColumn));
  if (errorIfSiblingMoves <= errorIfLineMoves) return undefined;

  const dash = sibling.dashAndTextColumns.length > 1 ? '- ' : '';
  return [
    `This line begins in column ${siblingColumn + 1}, but should begin in column ${rightColumn + 1}.`,
    `Write \`${dash}${withSecretHidden(sibling.content)}\` in column ${rightColumn + 1}: \`${withSecretHidden(line.content)}\` belongs beside it.`,

    sibling,
  ];
}

function withLineAtColumn(
  text: string,
  { startOffset, dashAndTextColumns }: Line,
  column: number,
): string {
  const [indent = 0] = dashAndTextColumns;
  return text.slice(0, startOffset) + ' '.repeat(column) + text.slice(startOffset + indent);
}

/** Returns the offset of the first syntax error, or infinity if there is none. */
const firstErrorOffset = (text: string): number =>
  parseDocument(text, { prettyErrors: false, uniqueKeys: false }).errors[0]?.pos[0] ??
  Number.POSITIVE_INFINITY;

/** Finds the line above with which a line was probably meant to align, and the column for both. */
function intendedSibling(
  line: Line,
  above: readonly Line[],
): { sibling: Line | undefined; column: number } {
  const [column = 0] = line.dashAndTextColumns;
  const [nearest = 0] = openColumns(above).toSorted(
    (a, b) => Math.abs(a - column) - Math.abs(b - column) || b - a,
  );
  return {
    sibling:
      above.findLast(({ dashAndTextColumns }) => dashAndTextColumns.includes(nearest)) ??
      above.at(-1),
    column: nearest,
  };
}

/** A message and a hint about a line. `line` is set if the mistake is in another line than the one that was checked. */
type LineMistake = readonly [message: string, hint: string, line?: Line] | undefined;

/** Returns the lines that have content, in the order of the file. */
function blockLines(text: string): Line[] {
  let nextOffset = 0;
  return text.split('\n').flatMap((lineText): Line[] => {
    const startOffset = nextOffset;
    nextOffset += lineText.length + 1;

    const [, indent = '', dashes = ''] = /^([ \t]*)((?:- +)*)/.exec(lineText) ?? [];
    const afterDashes = lineText.slice(indent.length + dashes.length);
    const commentStart = afterDashes.search(/\s#/);
    const content = (commentStart < 0 ? afterDashes : afterDashes.slice(0, commentStart)).trimEnd();
    if (content === '' || content.startsWith('#') || /^(---|\.\.\.)$/.test(content)) return [];

    const columns = [...dashes].flatMap((character, index) =>
      character === '-' ? [indent.length + index] : [],
    );
    return [
      { startOffset, dashAndTextColumns: [...columns, indent.length + dashes.length], content },
    ];
  });
}

function leavesBracketOpen(lines: readonly Line[]): boolean {
  const unquoted = lines.map(({ content }) => content.replaceAll(/"[^"]*"|'[^']*'/g, '')).join('');
  return unquoted.split(/[[{]/).length > unquoted.split(/[\]}]/).length;
}

function findFormMistake({ content }: Line): LineMistake {
  if (/^(;|\/\/)/.test(content))
    return ['A comment begins with `#`.', 'Write `#` at the beginning of this line.'];

  const [, mark, entry] = /^([-*•+])\s*(\w.*)$/.exec(content) ?? [];
  if (mark === '-') return ['A space is missing after the dash.', `Write \`- ${entry}\`.`];
  if (mark !== undefined)
    return [
      `An entry of a list begins with a dash, not with \`${mark}\`.`,
      `Write \`- ${entry}\`.`,
    ];

  const [, list, entries] = /^(\w+): - (.+)$/.exec(content) ?? [];
  if (list !== undefined)
    return [
      'A list begins on the line below its key, or is written in brackets.',
      `Write \`${list}: [${entries}]\`.`,
    ];

  const [, outer = '', inner] =
    /^(\w+: )?(\w+: [^:,{["']+(?:, \w+: [^:,{["']+)*)$/.exec(content) ?? [];
  if (outer === 'location: ' && inner !== undefined && !inner.includes(', '))
    return [
      'A location has no space after its colon.',
      `Write \`location: ${inner.replace(': ', ':')}\`.`,
    ];
  if (inner !== undefined && (outer !== '' || inner.includes(', ')))
    return [
      'Several keys on one line need braces.',
      `Write \`${withSecretHidden(`${outer}{ ${inner} }`)}\`.`,
    ];

  const [, key, sign = '', value = ''] = /^(\w+)(:|\s*=\s*|\s+|$)(.*)$/.exec(content) ?? [];
  if (key === undefined || (sign === ':' && /^(\s|$)/.test(value))) return undefined;

  const hint = `Write \`${withSecretHidden(`${key}: ${value}`)}\`.`;
  if (sign === ':') return ['A space is missing after the colon.', hint];
  if (sign.includes('=')) return ['A colon separates a key from its value, not `=`.', hint];
  if (sign !== '' && !value.startsWith(':')) return [`A colon is missing after \`${key}\`.`, hint];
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
function findColumnMistake(line: Line, above: readonly Line[], text: string): LineMistake {
  const [column = 0] = line.dashAndTextColumns;
  const previous = above.at(-1);
  if (previous === undefined) return undefined;

  const beginsBlock = opensBlock(previous) && column > (previous.dashAndTextColumns.at(-1) ?? 0);
  if (beginsBlock) return undefined;

  const { sibling = previous, column: nearest } = intendedSibling(line, above);
  const mistake =
    findKeyBelowValue(line, previous) ?? findDashMistake(line, above, { sibling, column: nearest });
  if (mistake !== undefined || openColumns(above).includes(column)) return mistake;

  const siblingMistake = findSiblingMistake(line, { sibling, column: nearest }, text);
  if (siblingMistake !== undefined) return siblingMistake;

  const quoteFrom = ({ dashAndTextColumns, content }: Line, fromColumn: number): string =>
    `\`${fromColumn === dashAndTextColumns.at(-1) ? '' : '- '}${withSecretHidden(content)}\``;

  return [
    `This line begins in column ${column + 1}, but should begin in column ${nearest + 1}.`,
    `Write ${quoteFrom(line, column)} in column ${nearest + 1}, directly below ${quoteFrom(sibling, nearest)}.`,
  ];
}

/** Returns the key that a short entry of a list leaves out: `address` for `192.168.1.11`, `path` for `/disk1`. */
export function keyImpliedByShorthandEntry(text: string): string | undefined {
  if (/^\d+(\.\d+){3}$/.test(text)) return 'address';
  return /^\/\S*$/.test(text) ? 'path' : undefined;
}

/** Finds a key below a short list entry such as `- 192.168.1.11` or `- /disk1`, which cannot have further keys. */
function findKeyBelowValue(line: Line, { dashAndTextColumns, content }: Line): LineMistake {
  const [dash = 0] = dashAndTextColumns;
  const key = keyImpliedByShorthandEntry(content);
  const isBelow =
    line.dashAndTextColumns.length === 1 &&
    (line.dashAndTextColumns[0] ?? 0) > dash &&
    BEGINS_WITH_KEY.test(line.content);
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
function findDashMistake(
  line: Line,
  above: readonly Line[],
  beside: { sibling: Line; column: number },
): LineMistake {
  const hasDash = line.dashAndTextColumns.length > 1;
  if (!hasDash && !BEGINS_WITH_KEY.test(line.content)) {
    if (!/^[\w/{["']/.test(line.content)) return NEITHER_KEY_NOR_ENTRY;

    const lastEntry = above.findLast(({ dashAndTextColumns }) => dashAndTextColumns.length > 1);
    const dashColumn = lastEntry?.dashAndTextColumns[0] ?? beside.column;
    return [
      'An entry of a list begins with a dash, but this line has none.',
      `Write \`- ${withSecretHidden(line.content)}\` in column ${dashColumn + 1}.`,
    ];
  }

  // YAML lets a list's dashes stand in the same column as its key, so that column may hold both dashes and keys.
  const keyLine = above.findLast(
    ({ dashAndTextColumns }) => dashAndTextColumns.at(-1) === beside.column,
  );
  const isBesideEntry = beside.column !== beside.sibling.dashAndTextColumns.at(-1);
  if (hasDash === isBesideEntry || (keyLine !== undefined && opensBlock(keyLine))) return undefined;

  return [
    `This line begins with${hasDash ? '' : 'out'} a dash, and \`${withSecretHidden(beside.sibling.content)}\` above it with${hasDash ? 'out' : ''} one.`,
    'Write a dash before each entry of a list, and none before the other keys of an entry or of a mapping.',
  ];
}

const BEGINS_WITH_KEY = /^("[^"]*"|'[^']*'|[^\s:]+):(\s|$)/;

/** True if a mapping or a list begins below this line. */
const opensBlock = ({ content }: Line): boolean => content.endsWith(':');

/**
 * Replaces a secret value in a line with `…`, because messages end up in logs. It also works if the colon after the key
 * is missing.
 */
function withSecretHidden(content: string): string {
  for (const { 0: key, 1: name = '', index } of content.matchAll(/([\w.-]*\w)["':=\s]+/g)) {
    const value = content.slice(index + key.length);
    if (!/^(true|false)?$/.test(value) && holdsSecret(name, value))
      return `${content.slice(0, index + key.length)}…`;
  }

  return content;
}

/** Returns the columns in which the next line may begin, because a mapping or list above is still open there. */
function openColumns(above: readonly Line[]): number[] {
  const open: number[] = [];

  for (const { dashAndTextColumns, content } of above) {
    const [column = 0] = dashAndTextColumns;
    while ((open.at(-1) ?? -1) >= column) open.pop();
    open.push(
      ...(BEGINS_WITH_KEY.test(content) ? dashAndTextColumns : dashAndTextColumns.slice(0, -1)),
    );
  }

  return open;
}
