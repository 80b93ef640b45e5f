import { sqlLiteral, sqlName } from '../../../remote/starrocks/quoting.ts';
import { isSingleStatement, sqlTokens } from '../../../remote/starrocks/split-statements.ts';
import type { SqlChange } from './sql-changes.ts';
import type { TableName } from './tables-and-views.ts';

/** A view, a materialized view or an external table. A backup saves only its CREATE statement, and no data. */
export interface ViewDefinition extends TableName {
  /** The object's type in SHOW PROC, such as `VIEW`, `MATERIALIZED_VIEW` or `MYSQL`. */
  readonly type: string;
  /** The output of SHOW CREATE TABLE. Table names in this text may lack their database prefix. */
  readonly text: string;
}

const isExternal = ({ type }: ViewDefinition): boolean => !type.endsWith('VIEW');

const kindOf = (view: ViewDefinition): string => (isExternal(view) ? 'EXTERNAL TABLE' : view.type.replace('_', ' '));

export const viewLabel = (view: ViewDefinition): string =>
  `the ${kindOf(view).toLowerCase()} ${view.database}.${view.table}`;

const mayHoldSecrets = (view: ViewDefinition): boolean => isExternal(view) || /\bFILES\s*\(/i.test(view.text);

/** A secret property with its value. StarRocks escapes nothing in the value of a property that has a line of its own. */
const SECRET =
  /((?:password|secret|token|credential|[._]key\b)[\w.]*["']\s*=\s*)(?!.(?:true|false|)["'][,)\s])(".*"(?=,\n"|\n\))|(?:"(?:[^"\\]|\\[\s\S])*")+|(?:'(?:[^'\\]|\\[\s\S])*')+)/gi;

/** Masks the keys and passwords of an external table, or of a view on FILES(). StarRocks masks only some of them. */
export const viewWithoutSecrets = (view: ViewDefinition): ViewDefinition =>
  mayHoldSecrets(view)
    ? { ...view, text: view.text.replace(SECRET, '$1"******"').replace(/(?<=:\/\/[^\s/:@]+:)[^\s/]+(?=@)/g, '******') }
    : view;

/** What StarRocks writes before the AS of a materialized view, of a view, and of a view before 3.4. */
const BEFORE_QUERY =
  /"\n\)\n(?=AS )|(?:`\)|(?<!\\)(?:\\\\)*"\)?) (?:SECURITY \w+ (?=AS )|(?=AS (?:\(|SELECT\b|WITH\b)))/g;

/**
 * Says why the text of a view must not be run; null if it may.
 *
 * SHOW CREATE does not escape the names of columns, nor the values of properties (AstToStringBuilder.java). With them, an
 * author can close the list of columns, add another query or ENGINE, and hide the true one in a comment or a string. The
 * author cannot remove the characters that StarRocks writes before the true one. So the text is run only if these
 * characters appear once, and exactly where the lexer finds the AS or the ENGINE.
 */
function flawOf(view: ViewDefinition): string | null {
  const { table, text } = view;
  if (table.includes('`') || !text.startsWith(['CREATE', kindOf(view), sqlName(table), '('].join(' ')))
    return 'creates something else';
  if (!isSingleStatement(text)) return 'has several statements';
  const tokens = sqlTokens(text);
  let depth = 0;
  const outermost = tokens.filter(one => {
    depth += Number(one.text === '(') - Number(one.text === ')');
    return depth === 0 && /^(AS|ENGINE)$/i.test(one.text);
  });
  const start = outermost[0]?.index ?? 0;
  const marks = [...text.matchAll(isExternal(view) ? /\n\) (?=ENGINE=)/g : BEFORE_QUERY)]
    .map(({ 0: mark, index }) => index + mark.length)
    // WITH `c` (`a`) AS (…) looks the same, and is harmless outside of comments and strings.
    .filter(at => at === start || !(text.startsWith('AS (', at) && tokens.some(({ index }) => index === at)));
  const head = tokens.filter(({ index }) => isExternal(view) || index < start).map(one => one.text);
  const flaw = 'has a name or a value that StarRocks would read as SQL';
  if (marks.join() !== `${start}`) return flaw;
  if (head.some(one => /^(--|\/\*|#|\$\$)/.test(one))) return flaw;
  return isExternal(view) && (outermost.length > 1 || setsKeyTwice(head)) ? flaw : null;
}

function setsKeyTwice(tokens: readonly string[]): boolean {
  const pairs = tokens.flatMap((key, at) =>
    tokens[at + 1] === '=' ? [[key.slice(1, -1), tokens[at + 2]] as const] : [],
  );
  const last = new Map(pairs);
  return pairs.some(([key, value]) => last.get(key) !== value);
}

type GlobalValues = ReadonlyMap<string, { readonly value: string }>;

/**
 * Returns the change that creates a view, or that says why a restore must not.
 * @param backends how many BEs can hold a replica: StarRocks refuses a materialized view that asks for more
 * @param globals the cluster's global variables, of which the meaning of the view's query depends on two
 */
export function createViewSqlChange(view: ViewDefinition, backends: number, globals: GlobalValues): SqlChange {
  const what = viewLabel(view);
  const leftOut = (why: string): SqlChange => ({ what, statements: [], whyLeftOut: `${why} Create it again.` });
  const flaw = flawOf(view);
  if (flaw !== null) return leftOut(`The definition of ${what} ${flaw}, so it was not run.`);
  if (mayHoldSecrets(view) && /"password" = ""|=\s*["'][^"'\n]*\*{3}|:\*{6}@/.test(view.text))
    return leftOut(`The backup has no password of ${what}.`);
  const global = (name: string): string => sqlLiteral(globals.get(name)?.value ?? '');
  const text = view.text
    .replace(/;\s*$/, '')
    .replace(/(?<=^"replication_num" = ")\d+/m, replicas => String(Math.min(Number(replicas), backends)));
  const set = `SET sql_mode = ${global('sql_mode')}, time_zone = ${global('time_zone')}`;
  return { what, statements: [`USE ${sqlName(view.database)}`, set, text] };
}
