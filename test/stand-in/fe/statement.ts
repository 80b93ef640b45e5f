import { FIRST_RELEASE_BY_FEATURE } from '#compiler/releases/release-table.ts';
import { isAtLeast } from '../process/release.ts';
import { passwordHash } from '../wire/mysql-packets.ts';
import { ACCOUNT_RULES } from './accounts.ts';
import { AUTO_INCREMENT_RULES } from './auto-increment.ts';
import {
  type BackupQuestion,
  type BackupStatement,
  parseBackupStatement,
} from './backup-statement.ts';
import type { BlacklistStatement } from './blacklist.ts';
import { type CatalogStatement, plain, propertiesIn, TABLE } from './catalog-rule.ts';
import type { Backend } from './cluster-state.ts';
import { LIMIT_RULES } from './limits.ts';
import { RECOVERY_RULES } from './recovery.ts';
import { GROUP_RULES } from './resource-groups.ts';
import { ROUTINE_LOAD_RULES } from './routine-loads.ts';
import { TABLE_RULES } from './table-statements.ts';
import { VARIABLE_RULES } from './variables.ts';
import { VIEW_RULES } from './views.ts';
import {
  parseVolumeStatement,
  type VolumeQuestion,
  type VolumeStatement,
} from './volume-statement.ts';
import { WHOLE_TABLE_RULES } from './whole-tables.ts';

/** The statements that the stand-in knows. */
export type Statement =
  | {
      readonly kind:
        | 'showFrontends'
        | 'showBackends'
        | 'showComputeNodes'
        | 'createImage'
        | 'nothing';
    }
  | { readonly kind: 'showWarehouses' | 'changeWarehouse' }
  | {
      readonly kind: 'describeTable' | 'checksum';
      readonly database: string;
      readonly table: string;
    }
  | {
      readonly kind: 'countPartitions';
      readonly parts: readonly {
        readonly part: string;
        readonly database: string;
        readonly table: string;
      }[];
    }
  | { readonly kind: 'showProc'; readonly path: string }
  | { readonly kind: 'beSettings' | 'thinTables'; readonly limit: number }
  | { readonly kind: 'writeQuorums' }
  | { readonly kind: 'quorumScript' | 'versionScript' }
  /** `but`: the status of rows that are not wanted. */
  | {
      readonly kind: 'replicaStatus';
      readonly database: string;
      readonly table: string;
      readonly but: string | null;
    }
  | { readonly kind: 'showTablet'; readonly id: number }
  | BlacklistStatement
  | { readonly kind: 'showConfig'; readonly pattern: string }
  /** `id`: null for all BEs. */
  | { readonly kind: 'runningBeValues'; readonly names: readonly string[] }
  | { readonly kind: 'failedAssertion' }
  | { readonly kind: 'beMetrics'; readonly names: readonly string[] }
  | { readonly kind: 'beValues'; readonly id: string | null; readonly names: readonly string[] }
  | {
      readonly kind: 'setBeValue';
      readonly id: string;
      readonly name: string;
      readonly value: string;
    }
  | { readonly kind: 'setConfig'; readonly key: string; readonly value: string }
  | { readonly kind: 'persistConfig' | 'decommissionDisk' }
  | { readonly kind: 'transferLeader'; readonly node: string }
  | { readonly kind: 'select'; readonly columns: readonly string[] }
  | { readonly kind: 'showProcesslist' }
  | { readonly kind: 'killQuery'; readonly connection: number }
  /** Values by name; null for DEFAULT. */
  | { readonly kind: 'setSession'; readonly values: Readonly<Record<string, string | null>> }
  | {
      readonly kind: 'addFrontend' | 'dropFrontend';
      readonly role: 'FOLLOWER' | 'OBSERVER';
      readonly node: string;
    }
  | {
      readonly kind: 'modifyFrontendHost' | 'modifyBackendHost';
      readonly from: string;
      readonly to: string;
    }
  | {
      readonly kind: 'addBackends' | 'dropBackends';
      readonly type: Backend['kind'];
      readonly nodes: readonly string[];
    }
  | { readonly kind: 'decommission' | 'cancelDecommission'; readonly nodes: readonly string[] }
  | { readonly kind: 'setLocation'; readonly node: string; readonly location: string }
  | { readonly kind: 'setPassword'; readonly user: string | null; readonly password_hash: string }
  | { readonly kind: 'executeAs'; readonly user: string }
  | { readonly kind: 'use'; readonly database: string }
  | { readonly kind: 'whoAmI' }
  | { readonly kind: 'databaseNames'; readonly name: string }
  | { readonly kind: 'replicas'; readonly database: string; readonly table: string }
  | {
      readonly kind: 'countRows';
      readonly database: string;
      readonly table: string;
      readonly last: number;
    }
  | TableStatement
  | CatalogStatement
  | BackupStatement
  | BackupQuestion
  | VolumeStatement
  | VolumeQuestion;

/** Changes databases, tables and rows of clients. */
export type TableStatement =
  | { readonly kind: 'createDatabase'; readonly database: string; readonly if_not_exists: boolean }
  | { readonly kind: 'dropDatabase'; readonly database: string }
  | { readonly kind: 'dropTable'; readonly database: string; readonly table: string }
  | {
      readonly kind: 'renameTable' | 'swapTables';
      readonly database: string;
      readonly table: string;
      readonly other: string;
    }
  | {
      readonly kind: 'createTable';
      /** The leader's `default_replication_num`. */
      readonly default_replicas?: number;
      readonly database: string;
      readonly table: string;
      readonly properties: Readonly<Record<string, string>>;
    }
  | {
      readonly kind: 'insertRow';
      readonly database: string;
      readonly table: string;
      readonly row: number;
    };

/** StarRocks does not understand this statement either. */
export class SyntaxProblem extends Error {}

const str = `(?:"((?:[^"\\\\]|\\\\.)*)"|'((?:[^'\\\\]|\\\\.)*)')`;
const list = `((?:"[^"]*"|'[^']*')(?:\\s*,\\s*(?:"[^"]*"|'[^']*'))*)`;
const account = `(?:'([^']*)'|"([^"]*)"|(\\w+))(?:@(?:'[^']*'|"[^"]*"))?`;
const warehouse = `(?:\\s+(?:INTO|FROM)\\s+WAREHOUSE\\s+\\w+)?`;

const assignment = `(?!password\\b)\\w+ ?= ?(?:'[^']*'|"[^"]*"|\\w+)`;
const replicas = "get_json_string\\(PROPERTIES, '\\$\\.replication_num'\\)";
const quotedTable = '`([^`]+)`\\.`([^`]+)`';
const count =
  'SELECT \\d+ AS part, COUNT\\(\\*\\) AS found FROM `[^`]+`\\.`[^`]+`(?: PARTITION \\(`[^`]+`\\))?';
const hashed = "IFNULL\\(CAST\\(`\\w+` AS STRING\\), '~'\\)";
const value =
  "(?:\\d+|is_role_in_session\\('\\w+'\\)|@@[\\w.]+|(?:version|current_version|now)\\(\\)|sleep\\(\\d+\\))";

type Groups = readonly string[];
type Rule = readonly [pattern: string, make: (groups: Groups) => Statement, since?: string];

const blacklistRules = (type: Backend['kind'], since = '0'): Rule[] => [
  [`SHOW ${type} BLACKLIST`, () => ({ kind: 'showBlacklist', type }), since],
  [
    `ADD ${type} BLACKLIST (\\d+)`,
    ([id = '']) => ({ kind: 'addToBlacklist', type, id: Number(id) }),
    since,
  ],
  [
    `DELETE ${type} BLACKLIST (\\d+)`,
    ([id = '']) => ({ kind: 'removeFromBlacklist', type, id: Number(id) }),
    since,
  ],
];

/** Leaves out groups that did not match: of `"a"` and `'a'`, only one did. */
const grammar: readonly Rule[] = [
  ['SHOW PROCESSLIST', () => ({ kind: 'showProcesslist' })],
  [
    'KILL QUERY (\\d+)',
    ([connection = '']) => ({ kind: 'killQuery', connection: Number(connection) }),
  ],
  ['SHOW FRONTENDS', () => ({ kind: 'showFrontends' })],
  ['SHOW BACKENDS', () => ({ kind: 'showBackends' })],
  ['SHOW COMPUTE NODES', () => ({ kind: 'showComputeNodes' })],
  ['SHOW WAREHOUSES', () => ({ kind: 'showWarehouses' })],
  ['(?:CREATE|DROP|SUSPEND|RESUME) WAREHOUSE .+', () => ({ kind: 'changeWarehouse' })],
  [
    `(${count}(?: UNION ALL ${count})*)`,
    ([text = '']) => ({
      kind: 'countPartitions',
      parts: [...text.matchAll(/SELECT (\d+) .*? FROM `([^`]+)`\.`([^`]+)`/g)].map(
        ([, part = '', database = '', table = '']) => ({ part, database, table }),
      ),
    }),
  ],
  [
    `DESC ${quotedTable}`,
    ([database = '', table = '']) => ({ kind: 'describeTable', database, table }),
  ],
  [
    `SELECT COUNT\\(\\*\\) AS found, SUM\\(CAST\\(xx_hash3_64\\(${hashed}(?:, ${hashed})*\\) AS LARGEINT\\)\\) AS hash FROM ${quotedTable}(?: PARTITION \\(\`[^\`]+\`\\))?`,
    ([database = '', table = '']) => ({ kind: 'checksum', database, table }),
  ],
  ['SHOW TABLET (\\d+)', ([id = '']) => ({ kind: 'showTablet', id: Number(id) })],
  ...blacklistRules('backend'),
  ...blacklistRules('compute node', FIRST_RELEASE_BY_FEATURE.computeNodeBlacklist),
  [`SHOW PROC ${str}`, ([path = '']) => ({ kind: 'showProc', path })],
  [
    `ADMIN SHOW REPLICA STATUS FROM \`([^\`]+)\`\\.\`([^\`]+)\`(?: PARTITION \\([^)]+\\))?(?: WHERE STATUS != ${str})?`,
    ([database = '', table = '', but = null]) => ({ kind: 'replicaStatus', database, table, but }),
  ],
  [
    `ADMIN SHOW FRONTEND CONFIG(?: LIKE ${str})?`,
    ([pattern = '%']) => ({ kind: 'showConfig', pattern }),
  ],
  [
    `ADMIN SET FRONTEND CONFIG \\( ?${str} ?= ?${str} ?\\)`,
    ([key = '', value = '']) => ({ kind: 'setConfig', key, value }),
  ],
  [
    `ADMIN SET FRONTEND CONFIG \\( ?${str} ?= ?${str} ?\\) WITH PERSISTENT`,
    () => ({ kind: 'persistConfig' }),
    '3.5.0',
  ],
  [
    `ALTER SYSTEM DECOMMISSION DISK ${list} ON BACKEND ${str}`,
    () => ({ kind: 'decommissionDisk' }),
    '3.5.0',
  ],
  [
    `ALTER SYSTEM TRANSFER LEADER TO ${str}(?: FORCE)?`,
    ([node = '']) => ({ kind: 'transferLeader', node }),
    FIRST_RELEASE_BY_FEATURE.transferLeader,
  ],
  [
    `ALTER SYSTEM ADD (FOLLOWER|OBSERVER) ${str}`,
    ([role = '', node = '']) => ({ kind: 'addFrontend', role: feRole(role), node }),
  ],
  [
    `ALTER SYSTEM DROP (FOLLOWER|OBSERVER) ${str}`,
    ([role = '', node = '']) => ({ kind: 'dropFrontend', role: feRole(role), node }),
  ],
  [
    `ALTER SYSTEM MODIFY FRONTEND HOST ${str} TO ${str}`,
    ([from = '', to = '']) => ({ kind: 'modifyFrontendHost', from, to }),
  ],
  [
    `ALTER SYSTEM MODIFY BACKEND HOST ${str} TO ${str}`,
    ([from = '', to = '']) => ({ kind: 'modifyBackendHost', from, to }),
  ],
  [
    `ALTER SYSTEM MODIFY BACKEND ${str} SET \\( ?["']labels\\.location["'] ?= ?${str} ?\\)`,
    ([node = '', location = '']) => ({ kind: 'setLocation', node, location }),
  ],
  [
    `ALTER SYSTEM ADD (BACKEND|COMPUTE NODE) ${list}${warehouse}`,
    ([type = '', nodes = '']) => ({
      kind: 'addBackends',
      type: nodeType(type),
      nodes: strings(nodes),
    }),
  ],
  [
    `ALTER SYSTEM DROP BACKEND ${list}${warehouse}(?: FORCE)?`,
    ([nodes = '']) => ({ kind: 'dropBackends', type: 'backend', nodes: strings(nodes) }),
  ],
  [
    `ALTER SYSTEM DROP COMPUTE NODE ${list}${warehouse}`,
    ([nodes = '']) => ({ kind: 'dropBackends', type: 'compute node', nodes: strings(nodes) }),
  ],
  [
    `ALTER SYSTEM DECOMMISSION BACKEND ${list}`,
    ([nodes = '']) => ({ kind: 'decommission', nodes: strings(nodes) }),
  ],
  [
    `CANCEL DECOMMISSION BACKEND ${list}`,
    ([nodes = '']) => ({ kind: 'cancelDecommission', nodes: strings(nodes) }),
  ],
  ['ADMIN EXECUTE ON FRONTEND .*(?:updatePathInfo|getNextId).*', () => ({ kind: 'nothing' })],
  ['ADMIN EXECUTE ON FRONTEND .*writeQuorum.*', () => ({ kind: 'quorumScript' })],
  ['ADMIN EXECUTE ON FRONTEND .*nextVersion.*', () => ({ kind: 'versionScript' })],
  ['ALTER SYSTEM CREATE IMAGE', () => ({ kind: 'createImage' })],
  [
    `SET PASSWORD = PASSWORD ?\\( ?${str} ?\\)`,
    ([password = '']) => ({
      kind: 'setPassword',
      user: null,
      password_hash: passwordHash(password),
    }),
  ],
  [
    `SET PASSWORD = ["']\\*([0-9a-f]{40})["']`,
    ([hash = '']) => ({ kind: 'setPassword', user: null, password_hash: hash.toLowerCase() }),
  ],
  [
    `SET PASSWORD FOR ${account} = PASSWORD ?\\( ?${str} ?\\)`,
    ([user = '', password = '']) => ({
      kind: 'setPassword',
      user,
      password_hash: passwordHash(password),
    }),
  ],
  [
    `ALTER USER ${account} IDENTIFIED BY ${str}`,
    ([user = '', password = '']) => ({
      kind: 'setPassword',
      user,
      password_hash: passwordHash(password),
    }),
  ],
  [
    `ALTER USER ${account} IDENTIFIED WITH mysql_native_password AS '\\*([0-9a-f]{40})'`,
    ([user = '', hash = '']) => ({ kind: 'setPassword', user, password_hash: hash.toLowerCase() }),
  ],
  [`EXECUTE AS ${account} WITH NO REVERT`, ([user = '']) => ({ kind: 'executeAs', user })],
  [
    'SELECT (?:CURRENT_USER\\(\\)|CONCAT\\(CURRENT_USER\\(\\)\\)) AS who, CURRENT_ROLE\\(\\) AS roles',
    () => ({ kind: 'whoAmI' }),
  ],
  ['USE `?(\\w+)`?', ([database = '']) => ({ kind: 'use', database })],
  [
    `SET(?: SESSION)? (${assignment}(?: ?, ?${assignment})*)`,
    ([text = '']) => ({ kind: 'setSession', values: assignedValues(text) }),
  ],
  [
    'SELECT BE_ID, NAME, VALUE, `DEFAULT` FROM information_schema\\.be_configs WHERE VALUE <> `DEFAULT` LIMIT (\\d+)',
    ([limit = '']) => ({ kind: 'beSettings', limit: Number(limit) }),
  ],
  [
    `SELECT BE_ID, NAME, VALUE, \`DEFAULT\` FROM information_schema\\.be_configs WHERE MUTABLE AND \\(VALUE <> \`DEFAULT\` OR NAME IN \\(${list}\\)\\)`,
    ([names = '']) => ({ kind: 'runningBeValues', names: strings(names) }),
  ],
  [
    `SELECT NAME, VALUE FROM information_schema\\.be_configs WHERE BE_ID = (\\d+) AND NAME IN \\(${list}\\)`,
    ([id = '', names = '']) => ({ kind: 'beValues', id, names: strings(names) }),
  ],
  [
    `SELECT NAME, VALUE FROM information_schema\\.be_configs WHERE NAME IN \\(${list}\\)`,
    ([names = '']) => ({ kind: 'beValues', id: null, names: strings(names) }),
  ],
  [
    `SELECT BE_ID, NAME, LABELS, VALUE FROM information_schema\\.be_metrics WHERE NAME IN \\(${list}\\)`,
    ([names = '']) => ({ kind: 'beMetrics', names: strings(names) }),
  ],
  ['SELECT assert_true\\(id < 0\\) FROM \\w+\\.\\w+', () => ({ kind: 'failedAssertion' })],
  [
    `UPDATE information_schema\\.be_configs SET VALUE = ${str} WHERE NAME = ${str} AND BE_ID = (\\d+)`,
    ([value = '', name = '', id = '']) => ({ kind: 'setBeValue', id, name, value }),
  ],
  [
    `SELECT TABLE_SCHEMA, TABLE_NAME, ${replicas} AS REPLICAS FROM information_schema\\.tables_config WHERE ${replicas} IN \\('1', '2'\\) AND TABLE_SCHEMA <> '_statistics_' LIMIT (\\d+)`,
    ([limit = '']) => ({ kind: 'thinTables', limit: Number(limit) }),
  ],
  [
    "SELECT TABLE_SCHEMA, TABLE_NAME, IFNULL\\(get_json_string\\(PROPERTIES, '\\$\\.write_quorum'\\), 'MAJORITY'\\) AS QUORUM FROM information_schema\\.tables_config",
    () => ({ kind: 'writeQuorums' }),
  ],
  [
    'CREATE DATABASE `?(\\w+)`?',
    ([database = '']) => ({ kind: 'createDatabase', database, if_not_exists: false }),
  ],
  [
    'CREATE DATABASE IF NOT EXISTS `?(\\w+)`?',
    ([database = '']) => ({ kind: 'createDatabase', database, if_not_exists: true }),
  ],
  [
    'DROP DATABASE IF EXISTS `?(\\w+)`?(?: FORCE)?',
    ([database = '']) => ({ kind: 'dropDatabase', database }),
  ],
  [
    `DROP TABLE IF EXISTS ${TABLE} FORCE`,
    ([database, table]) => ({ kind: 'dropTable', database: plain(database), table: plain(table) }),
  ],
  [
    'ALTER TABLE `?(\\w+)`?\\.`?(\\w+)`? (RENAME|SWAP WITH) `?(\\w+)`?',
    ([database = '', table = '', how = '', other = '']) => ({
      kind: /^rename$/i.test(how) ? 'renameTable' : 'swapTables',
      database,
      table,
      other,
    }),
  ],
  [`SHOW DATABASES LIKE ${str}`, ([name = '']) => ({ kind: 'databaseNames', name })],
  [
    `CREATE TABLE (?:IF NOT EXISTS )?${TABLE} \\(.+?(?: PROPERTIES ?(\\(.+))?`,
    ([database, table, list]) => ({
      kind: 'createTable',
      database: plain(database),
      table: plain(table),
      properties: propertiesIn(list),
    }),
  ],
  [
    'INSERT INTO (\\w+)\\.(\\w+) VALUES \\((\\d+)\\)',
    ([database = '', table = '', row = '']) => ({
      kind: 'insertRow',
      database,
      table,
      row: Number(row),
    }),
  ],
  [
    'SELECT COUNT\\(DISTINCT id\\) AS found FROM (\\w+)\\.(\\w+) WHERE id <= (\\d+)',
    ([database = '', table = '', last = '']) => ({
      kind: 'countRows',
      database,
      table,
      last: Number(last),
    }),
  ],
  [
    "SELECT t\\.TABLET_ID, t\\.BE_ID, t\\.MAX_VERSION, t\\.NUM_ROW FROM information_schema\\.be_tablets t JOIN information_schema\\.partitions_meta p ON t\\.PARTITION_ID = p\\.PARTITION_ID WHERE p\\.DB_NAME = '(\\w+)' AND p\\.TABLE_NAME = '(\\w+)'",
    ([database = '', table = '']) => ({ kind: 'replicas', database, table }),
  ],
  [
    `SELECT (${value}(?: ?, ?${value})*)(?: LIMIT 1)?`,
    ([list = '']) => ({ kind: 'select', columns: columns(list) }),
  ],
  ['(?:SET (?:NAMES|SESSION|CATALOG|@@|[a-z_]+ ?=)|USE ).*', () => ({ kind: 'nothing' })],
];

const whole = (pattern: string, flags: string): RegExp =>
  new RegExp(`^\\s*${pattern.replaceAll(' ?', '\\s*').replaceAll(' ', '\\s+')}\\s*;?\\s*$`, flags);

const compiled = grammar.map(
  ([pattern, make, since = '0']) => [whole(pattern, 'i'), make, since] as const,
);

const catalog = [
  ...ACCOUNT_RULES,
  ...AUTO_INCREMENT_RULES,
  ...GROUP_RULES,
  ...LIMIT_RULES,
  ...RECOVERY_RULES,
  ...ROUTINE_LOAD_RULES,
  ...TABLE_RULES,
  ...VARIABLE_RULES,
  ...VIEW_RULES,
  ...WHOLE_TABLE_RULES,
].map(([pattern, make]) => [whole(pattern, 'is'), make] as const);

/** Parses a statement as this release does. Throws SyntaxProblem with StarRocks' text. */
export function parseStatement(sql: string, release: string): Statement {
  const volume = parseVolumeStatement(sql);
  if (volume !== null) return volume;
  const backup = parseBackupStatement(sql, release);
  if (backup !== null) return backup;
  for (const [pattern, make] of catalog) {
    const match = pattern.exec(sql);
    if (match !== null) return make(match.slice(1), release);
  }
  for (const [pattern, make, since] of compiled) {
    const match = isAtLeast(release, since) ? pattern.exec(sql) : null;
    if (match !== null)
      return make(match.slice(1).flatMap(group => (group === undefined ? [] : [unescaped(group)])));
  }
  throw new SyntaxProblem(noViableStatement(sql));
}

function noViableStatement(sql: string): string {
  const words = [...sql.matchAll(/\S+/g)];
  const [, , third] = words;
  if (/^\s*ALTER\s+SYSTEM\s+\S/i.test(sql) && third !== undefined) {
    const detail = `Unexpected input '${third[0]}', the most similar input is {<EOF>, ';'}`;
    return `Getting syntax error at line 1, column ${third.index}. Detail message: ${detail}.`;
  }
  if (/^\s*SHOW\s+COMPUTE\s+NODE\s/i.test(sql) && third !== undefined) {
    const detail = `Unexpected input '${third[0]}', the most similar input is {'NODES'}`;
    return `Getting syntax error at line 1, column ${third.index}. Detail message: ${detail}.`;
  }
  const at = words[1]?.index ?? words[0]?.index ?? 0;
  const input = sql.slice(words[0]?.index ?? 0, at + (words[1]?.[0] ?? words[0]?.[0] ?? '').length);
  return `Getting syntax error at line 1, column ${at}. Detail message: No viable statement for input '${input}'.`;
}

const unescaped = (text: string): string => text.replaceAll(/\\(.)/g, '$1');
/** StarRocks writes functions in lower case; `@@version` is one too. */
const columns = (text: string): readonly string[] =>
  text.split(',').map(one =>
    one
      .trim()
      .toLowerCase()
      .replace(/^@@version$/, 'version()'),
  );
const strings = (text: string): readonly string[] =>
  [...text.matchAll(/"([^"]*)"|'([^']*)'/g)].map(match => match[1] ?? match[2] ?? '');
const assignedValues = (text: string): Record<string, string | null> =>
  Object.fromEntries(
    Array.from(text.matchAll(/(\w+)\s*=\s*('[^']*'|"[^"]*"|\w+)/g), ([, name = '', value = '']) => [
      name.toLowerCase(),
      /^default$/i.test(value) ? null : plain(value),
    ]),
  );
const feRole = (text: string): 'FOLLOWER' | 'OBSERVER' =>
  text.toUpperCase() === 'OBSERVER' ? 'OBSERVER' : 'FOLLOWER';
const nodeType = (text: string): Backend['kind'] =>
  text.toUpperCase() === 'BACKEND' ? 'backend' : 'compute node';
