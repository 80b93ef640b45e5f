import { sqlName } from '../../../base/sql-name.ts';
import { sqlLiteral } from '../../../remote/starrocks/session/quoting.ts';
import {
  isSingleStatement,
  sqlTokens,
} from '../../../remote/starrocks/session/split-statements.ts';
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

const kindOf = (view: ViewDefinition): string =>
  isExternal(view) ? 'EXTERNAL TABLE' : view.type.replace('_', ' ');

export const viewLabel = (view: ViewDefinition): string =>
  `the ${kindOf(view).toLowerCase()} ${view.database}.${view.table}`;

const SPACE_OR_COMMENTS = /(?:\s|--.*\n|\/\*(?:[^*]|\*(?!\/))*\*\/)*/.source;

const CALL_OF_FILES = new RegExp(`\\bFILES${SPACE_OR_COMMENTS}\\(`, 'i');

const mayHoldSecrets = (view: ViewDefinition): boolean =>
  isExternal(view) || CALL_OF_FILES.test(view.text);

/** Whether this program or StarRocks has masked a value in the text. StarRocks 4.1 also takes away its quotes. */
export const hasMaskedSecret = (view: ViewDefinition): boolean =>
  mayHoldSecrets(view) &&
  /"password" = ""|=\s*(?:["'][^"'\n]*)?\*{3}|"\*{6}"|:\*{6}@/.test(view.text);

/** The properties of external tables and of FILES() that are known to hold no secret. People can set any key. */
const HARMLESS_KEYS = [
  /hosts?|port|user(name)?|database|table|resource|index|type|transport|broker_name/,
  /enable_(docvalue_scan|keyword_sniff|recursive_listing|wildcards)|max_docvalue_fields|es\.(nodes\.wan\.only|net\.ssl)/,
  /hive\.(metastore\.(uris|type)|table\.(serde\.lib|input\.format|column\.(names|types)))/,
  /path|format|compression|columns_from_path|fill_mismatch_column_with|list_(files_only|recursively)/,
  /auto_detect_(sample_(files|rows)|types)/,
  /(csv\.)?(column_separator|(row|line)_delimiter|skip_header|enclose|escape|trim_space)/,
  /aws\.s3\.(region|endpoint|iam_role_arn)|hadoop\.security\.authentication|kerberos_principal/,
  /azure\.\w+\.(storage_account|container|oauth2_(tenant|client)_id)|gcp\.gcs\.service_account_email/,
  /replication_num|storage_(format|medium)|bucket_size|bloom_filter_columns|colocate_with|resource_group/,
]
  .map(({ source }) => source.replaceAll('(', '(?:'))
  .join('|');

/** Any other property, unless it is a switch. StarRocks escapes nothing in a value that has a line of its own. */
const SECRET = new RegExp(
  [
    `(["'](?!(?:${HARMLESS_KEYS})["'])[^"'\\n]*\\w[^"'\\w\\n]*["']${SPACE_OR_COMMENTS}=${SPACE_OR_COMMENTS})`,
    /(?!.(?:true|false|)["'][,)\s])/.source,
    /(?:".*"(?=,\n"|\n\))|(?:"(?:[^"\\]|\\[\s\S])*")+|(?:'(?:[^'\\]|\\[\s\S])*')+)/.source,
  ].join(''),
  'gi',
);

/** The password of a URL, and its query, which may be a signature. */
const SECRET_IN_URL = /(?<=:\/\/[^\s/:@]+:)[^\s/]+(?=@)|(?<=:\/\/[^\s"']+\?\w+=)[^\s"']+/g;

/** Masks whatever may be a secret in an external table, or in a view on FILES(). StarRocks masks only some secrets. */
export function viewWithoutSecrets(view: ViewDefinition): ViewDefinition {
  if (!mayHoldSecrets(view)) return view;
  return {
    ...view,
    text: view.text.replace(SECRET, '$1"******"').replace(SECRET_IN_URL, '******'),
  };
}

/** The text that StarRocks writes before the AS of a materialized view, of a view, and of a view before 3.4. */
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
  const expectedOpening = ['CREATE', kindOf(view), sqlName(table), '('].join(' ');
  if (table.includes('`') || !text.startsWith(expectedOpening)) return 'creates something else';
  if (!isSingleStatement(text)) return 'has several statements';

  // The body is the query or the engine. First find it as the lexer does.
  const tokens = sqlTokens(text);
  let depth = 0;
  const bodyKeywords = tokens.filter(token => {
    if (token.text === '(') depth++;
    if (token.text === ')') depth--;
    return depth === 0 && /^(AS|ENGINE)$/i.test(token.text);
  });
  const bodyStart = bodyKeywords[0]?.index ?? 0;

  // WITH `c` (`a`) AS (…) looks like the start of a body, and is harmless outside of comments and strings.
  const isCommonTableExpression = (position: number): boolean =>
    text.startsWith('AS (', position) && tokens.some(({ index }) => index === position);
  const markedStarts = [...text.matchAll(isExternal(view) ? /\n\) (?=ENGINE=)/g : BEFORE_QUERY)]
    .map(({ 0: mark, index }) => index + mark.length)
    .filter(position => position === bodyStart || !isCommonTableExpression(position));

  const flaw = 'has a name or a value that StarRocks would read as SQL';
  const isMarkedOnlyAtBody = markedStarts.length === 1 && markedStarts[0] === bodyStart;
  if (!isMarkedOnlyAtBody) return flaw;

  const headTokens = tokens
    .filter(({ index }) => isExternal(view) || index < bodyStart)
    .map(token => token.text);
  const hasCommentInHead = headTokens.some(token => /^(--|\/\*|#|\$\$)/.test(token));
  if (hasCommentInHead) return flaw;

  if (!isExternal(view)) return null;
  return bodyKeywords.length > 1 || setsKeyTwice(headTokens) ? flaw : null;
}

function setsKeyTwice(tokens: readonly string[]): boolean {
  const assignments = tokens.flatMap((key, index) =>
    tokens[index + 1] === '=' ? [[key.slice(1, -1), tokens[index + 2]] as const] : [],
  );
  const lastValueByKey = new Map(assignments);
  return assignments.some(([key, value]) => lastValueByKey.get(key) !== value);
}

/**
 * Returns the tables of other databases that the view's query may have meant. StarRocks 4.1 shows a query as it was
 * typed, and not the database of the session that typed it. A restore reads a bare name in the view's own database.
 * @param tables all tables and views that the cluster had
 */
export function namesakesOfBareNames(view: ViewDefinition, tables: readonly TableName[]): string[] {
  const words = sqlTokens(view.text).flatMap(({ text }) => (/^(--|\/\*)/.test(text) ? [] : text));
  const isBareTable = (index: number): boolean =>
    /^(FROM|JOIN|[,(\]])$/i.test(words[index - 1] ?? '') && words[index + 1] !== '.';

  const firstFrom = words.findIndex(word => /^FROM$/i.test(word));
  const bareNames = new Set(
    words.flatMap((word, index) =>
      firstFrom >= 0 && index > firstFrom && isBareTable(index)
        ? word.replace(/^`(.*)`$/s, '$1').toLowerCase()
        : [],
    ),
  );

  return tables
    .filter(
      ({ database, table }) => database !== view.database && bareNames.has(table.toLowerCase()),
    )
    .map(({ database, table }) => `${database}.${table}`);
}

type GlobalValues = ReadonlyMap<string, { readonly value: string }>;

/**
 * Returns the change that creates a view, or that says why a restore must not.
 * @param backendCount how many BEs can hold a replica: StarRocks refuses a materialized view that asks for more
 * @param globals the cluster's global variables, of which the meaning of the view's query depends on two
 */
export function createViewSqlChange(
  view: ViewDefinition,
  backendCount: number,
  globals: GlobalValues,
): SqlChange {
  const what = viewLabel(view);
  const leftOut = (why: string): SqlChange => ({
    what,
    statements: [],
    whyLeftOut: `${why} Create it again.`,
  });

  const flaw = flawOf(view);
  if (flaw !== null) return leftOut(`The definition of ${what} ${flaw}, so it was not run.`);

  if (hasMaskedSecret(view))
    return leftOut(`The backup has no password of ${what}, nor any property that may hold one.`);

  const globalLiteral = (name: string): string => sqlLiteral(globals.get(name)?.value ?? '');
  const setVariables = `SET sql_mode = ${globalLiteral('sql_mode')}, time_zone = ${globalLiteral('time_zone')}`;
  const create = view.text
    .replace(/;\s*$/, '')
    .replace(/(?<=^"replication_num" = ")\d+/m, replicas =>
      String(Math.min(Number(replicas), backendCount)),
    );
  return { what, statements: [`USE ${sqlName(view.database)}`, setVariables, create] };
}
