export interface UserSqlStatement {
  readonly sql: string;
  /** True if the statement ends with \G instead of a semicolon, which asks for each column on its own line. */
  readonly hasVerticalOutput: boolean;
  /** The line of the text that has the statement's first word, from 1. Comments before that word do not count. */
  readonly line: number;
}

export interface SplitSqlResult {
  readonly statements: readonly UserSqlStatement[];
  /** The text after the last complete statement. */
  readonly unfinishedText: string;
}

/** A character of an unquoted name. `$` is one, so `$$` begins a function body only outside of a name. */
const LETTER = /[\w$\u0080-\uffff]/.source;

/**
 * Matches one token of SQL text as StarRocks' lexer (StarRocksLex.g4) reads it: a comment, a quoted string or name, a
 * function body, a statement terminator, or anything else. An unclosed token runs to the end of the text.
 */
const PART = new RegExp(
  [
    /(?<comment>--[^\r\n]*|\/\*[\s\S]*?(?:\*\/|$))/.source,
    /(?<clientComment>#[^\r\n]*)/.source,
    /'[^'\\]*(?:(?:\\[\s\S]|'')[^'\\]*)*(?:'|\\?$)|"[^"\\]*(?:(?:\\[\s\S]|"")[^"\\]*)*(?:"|\\?$)|`[^`]*(?:`|$)/
      .source,
    // `$$a$$b` is one name and not a function body, because StarRocks' lexer takes the longer match.
    `\\$\\$${LETTER}*?\\$\\$${LETTER}*`,
    /\$\$[\s\S]*?(?:\$\$|$)/.source,
    /(?<end>;|\\[gG])/.source,
    `${LETTER}+`,
    /[ \r\n\t\u3000]+|[\s\S]/.source,
  ].join('|'),
  'g',
);

/** Returns the tokens of a text, with its comments and without its white space. */
export const sqlTokens = (text: string): { readonly text: string; readonly index: number }[] =>
  [...text.matchAll(PART)].flatMap(({ 0: part, index }) =>
    part.trim() === '' ? [] : { text: part, index },
  );

/**
 * Splits what a person has typed into statements. StarRocks knows no `#` comments, so they are left out, as `mysql`
 * does.
 */
export function splitStatements(text: string): SplitSqlResult {
  const statements: UserSqlStatement[] = [];
  let begin = 0;
  /** The current statement so far, without its `#` comments, and the offset in `text` at which the rest begins. */
  let kept = { sql: '', until: 0 };
  let isEmpty = true;
  let firstWord = { index: 0, line: 1 };

  for (const { 0: part, index, groups } of text.matchAll(PART)) {
    const { end, comment, clientComment } = groups ?? {};
    if (end === undefined && clientComment === undefined) {
      if (isEmpty && comment === undefined && part.trim() !== '') {
        isEmpty = false;
        firstWord = {
          index,
          line: firstWord.line + text.slice(firstWord.index, index).split('\n').length - 1,
        };
      }
      continue;
    }

    const sql = kept.sql + text.slice(kept.until, index);
    kept = { sql: end === undefined ? sql : '', until: index + part.length };
    if (end === undefined) continue;

    if (!isEmpty)
      statements.push({ sql: sql.trim(), hasVerticalOutput: part !== ';', line: firstWord.line });
    begin = kept.until;
    isEmpty = true;
  }

  const rest = text.slice(begin);
  const isFinished = isEmpty && !rest.includes('/*');
  return { statements, unfinishedText: isFinished ? '' : rest };
}

/**
 * Whether StarRocks reads at most one statement in a text that is sent as it is. An FE runs every statement of a query,
 * whatever the client has asked for at the login (ConnectProcessor.java). No `sql_mode` changes where a statement ends.
 *
 * A semicolon is safe at the very end, and in quotes or a comment. It is not if the text also has something that lexers
 * read differently: a `$$`, which only some releases know, a `#` or `\G`, which only clients know, or an unclosed token.
 */
export function isSingleStatement(text: string): boolean {
  const body = text.trimEnd().replace(/;$/, '');
  return !body.includes(';') || isSelfContained(body);
}

/** Whether every lexer finds no end of a statement in this text, and no token that would reach into a next line. */
export function isSelfContained(body: string): boolean {
  // The line break ends a last comment. Only an unclosed token can swallow the mark after it.
  const parts = Array.from(`${body}\n.`.matchAll(PART), ([part]) => part);
  const isQuoteOrComment = (part: string): boolean => /^(['"`]|--|\/\*)/.test(part);
  const mayEndStatement = (part: string): boolean => /[;#\\]|\$\$/.test(part);
  return (
    parts.at(-1) === '.' && parts.every(part => isQuoteOrComment(part) || !mayEndStatement(part))
  );
}

/** Returns the first character of this kind outside quotes, comments and function bodies, with its offset. */
export function findBareCharacter(
  text: string,
  pattern: RegExp,
): { readonly character: string; readonly index: number } | null {
  if (!pattern.test(text)) return null;

  for (const { 0: part, index } of text.matchAll(PART)) {
    const match = /^(['"`#]|--|\/\*|\$\$)/.test(part) ? null : pattern.exec(part);
    if (match !== null) return { character: match[0], index: index + match.index };
  }
  return null;
}

/** For SQL text that ends inside a quote, comment or function body, returns the opening delimiter and its offset. */
export function findUnclosedQuoteOrComment(text: string): {
  readonly openingDelimiter: string;
  readonly index: number;
} {
  let index = 0;
  for (const part of text.matchAll(PART)) index = part.index;
  return { openingDelimiter: /^(\/\*|\$\$|.)/.exec(text.slice(index))?.[0] ?? '', index };
}
