/** Messages for YAML that cluster.yaml does not allow. */

import type { YAMLError } from 'yaml';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { EXPANSION_LIMIT_TEXT } from './expansion.ts';
import { findLineMistake } from './line-mistakes.ts';
import { FILE_START, type Span } from './node.ts';

export const REQUIRED_TOP_LEVEL_KEYS_HINT =
  'Begin with `cluster`, `starrocks`, `master_host` and `hosts`.';

export const emptyFileError: ClusterYamlFinding = {
  code: 'E_FILE_EMPTY',
  at: FILE_START,
  message: 'The file has no content.',
  hint: REQUIRED_TOP_LEVEL_KEYS_HINT,
};

export const secondDocumentError = (start: number): ClusterYamlFinding => ({
  code: 'E_YAML_DOCUMENTS',
  at: { start, end: start + 1 },
  message: 'A second YAML document begins here, but one file describes one cluster.',
  hint: 'Delete the `---` above, or move the rest into a file of its own.',
});

export const directiveError = (start: number): ClusterYamlFinding => ({
  code: 'E_YAML_DIRECTIVE',
  at: { start, end: start + 1 },
  message: 'A line that begins with `%` is a YAML directive, but cluster.yaml is always YAML 1.2.',
  hint: 'Delete the line.',
});

export const tagError = (name: string, at: Span): ClusterYamlFinding => ({
  code: 'E_YAML_TAG',
  at,
  message: `The value has the YAML tag \`${name.replace('tag:yaml.org,2002:', '!!')}\`, but cluster.yaml allows no tags.`,
  hint: 'Delete the tag; quote the value if it is text.',
});

export const keyNotTextError = (at: Span): ClusterYamlFinding => ({
  code: 'E_YAML_KEY',
  at,
  message: 'This key is not text.',
  hint: 'Write `name: value`.',
});

export const duplicateKeyError = (name: string, first: Span, second: Span): ClusterYamlFinding => ({
  code: 'E_DUPLICATE_KEY',
  at: second,
  message: `\`${name}\` is written twice.`,
  hint: 'Merge the two: move the lines below this key to the first one, or keep only one value.',
  related: [{ at: first, message: 'first written here' }],
});

export const unknownAliasError = (name: string, at: Span): ClusterYamlFinding => ({
  code: 'E_YAML_ALIAS',
  at,
  message: `\`*${name}\` refers to an anchor \`&${name}\` that is not complete before it.`,
  hint: 'Write the value itself, or write settings of all hosts under `defaults`.',
});

export const aliasBombError = (at: Span): ClusterYamlFinding => ({
  code: 'E_YAML_ALIAS',
  at,
  message: `The aliases of the file expand to ${EXPANSION_LIMIT_TEXT}.`,
  hint: 'Write the values themselves, or write settings of all hosts under `defaults`.',
});

const PARSER_ERROR_TEXTS: Readonly<Record<string, readonly [message: string, hint: string]>> = {
  BAD_INDENT: [
    'The indentation does not fit the lines above.',
    'Begin keys of one mapping in the same column.',
  ],
  MISSING_CHAR: [
    'A quote, bracket or colon is missing here.',
    'Close what was opened, and write `key: value`.',
  ],
  BAD_ALIAS: ['`*` begins a YAML alias, and is no pattern here.', 'Write each name in full.'],
  BAD_SCALAR_START: ['A value cannot begin with this character.', 'Put the value in quotes.'],
  BLOCK_AS_IMPLICIT_KEY: [
    'There are two colons on one line, as if a mapping began within a value.',
    'Put the value in quotes, or begin a new line.',
  ],
  MULTILINE_IMPLICIT_KEY: [
    'A key runs over two lines.',
    'Write `key: value`, with a space after the colon.',
  ],
  UNEXPECTED_TOKEN: [
    'The line should end here.',
    'Check whether a quote, a comma or a space after a colon is missing.',
  ],
  BAD_DQ_ESCAPE: [
    'In double quotes a `\\` and what follows it are one special character.',
    'Write the value without quotes, and a path with `/`.',
  ],
};

/** Errors that a badly formed line can cause; `findLineMistake` looks for the mistake behind them. */
const LINE_ERROR_CODES: ReadonlySet<string> = new Set([
  'BAD_INDENT',
  'BAD_ALIAS',
  'BLOCK_AS_IMPLICIT_KEY',
  'MISSING_CHAR',
  'MULTILINE_IMPLICIT_KEY',
  'UNEXPECTED_TOKEN',
]);

/**
 * Turns an error of the parser into a finding. It keeps the parser's words if we have none that are clearer.
 * @param text the file that the parser read
 */
export function syntaxError(error: YAMLError, text: string): ClusterYamlFinding {
  const [start, end] = error.pos;
  if (error.code === 'TAB_AS_INDENT' || text.charAt(start) === '\t')
    return tabAsIndentError({ start, end: start + 1 });

  const quote = /^Missing closing (["'])/.exec(error.message)?.[1];
  if (quote !== undefined) return unclosedQuoteError(text.lastIndexOf(quote, start - 1));
  if (error.code === 'TAG_RESOLVE_FAILED')
    return tagError(/[^ ]*$/.exec(error.message)?.[0] ?? '', { start, end });

  const [backquoted, name] =
    /^`([\p{L}\p{N}_-]+)`(?=[\s,\]}]|$)/u.exec(text.slice(start, start + 300)) ?? [];
  if (backquoted !== undefined) {
    const at = { start, end: start + backquoted.length };
    return {
      code: 'E_YAML_SYNTAX',
      at,
      message: 'YAML has no backquotes.',
      hint: `Write \`${name}\`.`,
    };
  }

  const followsClosingQuote = /^["'];/.test(text.slice(start - 1, start + 1));
  if (followsClosingQuote)
    return {
      code: 'E_YAML_SYNTAX',
      at: { start, end: start + 1 },
      message: 'A semicolon follows the closing quote.',
      hint: 'Remove the semicolon.',
    };

  const inBrackets = error.message.startsWith('Flow ');
  const mayBeLineMistake = !inBrackets && LINE_ERROR_CODES.has(error.code);
  const lineMistake = mayBeLineMistake ? findLineMistake(text, start) : undefined;
  if (lineMistake !== undefined) return lineMistake;

  const ownTexts = inBrackets ? UNCLOSED_BRACKET_TEXTS : PARSER_ERROR_TEXTS[error.code];
  const [message, hint] = ownTexts ?? [
    `This is not valid YAML: ${error.message}.`,
    'Fix the syntax here or just above.',
  ];
  return { code: 'E_YAML_SYNTAX', at: { start, end: Math.max(end, start + 1) }, message, hint };
}

const UNCLOSED_BRACKET_TEXTS = [
  'A bracket above is not closed before this line.',
  'Close it, or indent the lines that belong to it.',
] as const;

const unclosedQuoteError = (start: number): ClusterYamlFinding => ({
  code: 'E_YAML_SYNTAX',
  at: { start, end: start + 1 },
  message: 'The quote that opens here is never closed.',
  hint: 'Close it at the end of the value.',
});

const tabAsIndentError = (at: Span): ClusterYamlFinding => ({
  code: 'E_YAML_TAB',
  at,
  message: 'The line is indented with a tab, which YAML does not allow.',
  hint: 'Indent with spaces.',
});
