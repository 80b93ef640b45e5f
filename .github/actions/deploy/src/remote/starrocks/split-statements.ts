export interface TypedStatement {
  readonly sql: string;
  /** It ends with \G instead of a semicolon: each column gets a line. */
  readonly vertical: boolean;
}

export interface SplitSqlResult {
  readonly statements: readonly TypedStatement[];
  /** The text after the last complete statement. */
  readonly rest: string;
}

/** A character of an unquoted name. `$` is one, so `$$` begins a function body only outside of a name. */
const LETTER = /[\w$\u0080-\uffff]/.source;

/**
 * Comments, quoted texts and names, bodies of functions, ends of statements, and all else, as StarRocks' lexer
 * (StarRocksLex.g4) reads them. A part without an end reaches to the end of the text.
 */
const PART = new RegExp(
  [
    /(?<comment>--[^\r\n]*|\/\*[\s\S]*?(?:\*\/|$))/.source,
    /(?<clientComment>#[^\r\n]*)/.source,
    /'[^'\\]*(?:(?:\\[\s\S]|'')[^'\\]*)*(?:'|\\?$)|"[^"\\]*(?:(?:\\[\s\S]|"")[^"\\]*)*(?:"|\\?$)|`[^`]*(?:`|$)/.source,
    // `$$a$$b` is one name and not a function body, because StarRocks' lexer takes the longer match.
    `\\$\\$${LETTER}*?\\$\\$${LETTER}*`,
    /\$\$[\s\S]*?(?:\$\$|$)/.source,
    /(?<end>;|\\[gG])/.source,
    `${LETTER}+`,
    /[ \r\n\t\u3000]+|[\s\S]/.source,
  ].join('|'),
  'g',
);

/**
 * Splits what a person has typed into statements. StarRocks knows no `#` comments, so they are left out, as `mysql`
 * does.
 */
export function splitStatements(text: string): SplitSqlResult {
  const statements: TypedStatement[] = [];
  let begin = 0;
  /** The statement up to its last `#` comment, and where it goes on. */
  let kept = { sql: '', until: 0 };
  let isEmpty = true;
  for (const { 0: part, index, groups } of text.matchAll(PART)) {
    const { end, comment, clientComment } = groups ?? {};
    if (end === undefined && clientComment === undefined) {
      if (comment === undefined && part.trim() !== '') isEmpty = false;
      continue;
    }
    const sql = kept.sql + text.slice(kept.until, index);
    kept = { sql: end === undefined ? sql : '', until: index + part.length };
    if (end === undefined) continue;
    if (!isEmpty) statements.push({ sql: sql.trim(), vertical: part !== ';' });
    begin = kept.until;
    isEmpty = true;
  }
  return { statements, rest: isEmpty && !/\/\*/.test(text.slice(begin)) ? '' : text.slice(begin) };
}

/** Finds the quote, comment or body in which a text ends: the sign that opens it, and its offset. */
export function findUnclosedPart(text: string): { readonly sign: string; readonly index: number } {
  let index = 0;
  for (const part of text.matchAll(PART)) index = part.index;
  return { sign: /^(\/\*|\$\$|.)/.exec(text.slice(index))?.[0] ?? '', index };
}
