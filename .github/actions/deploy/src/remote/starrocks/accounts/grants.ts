import { type GrantTarget, livesInDatabase, type UserName } from '#compiler/accounts/privileges.ts';
import { sqlName } from '../../../base/sql-name.ts';
import type { Grant, Grantee } from '../../../planner/world/accounts/account-types.ts';
import type { HeldRights } from '../../../planner/world/accounts/observed-accounts.ts';
import { sqlLiteral } from '../session/quoting.ts';
import type { SqlRow } from '../session/rows.ts';

/** The rows of SHOW GRANTS FOR a user or a role, as data. */
export interface ParsedGrants {
  readonly roles: readonly string[];
  readonly grants: readonly Grant[];
  /** Output of SHOW GRANTS that is ambiguous or is about an external catalog, and so is kept only as text. */
  readonly unparsedGrants: readonly string[];
}

/** Reads `'ann'@'%'` or `'ann'@['example.com']`. @returns null for any other text */
export function parseUserName(text: string): UserName | null {
  const [, name, host, domain] = /^'([^']*)'@(?:'([^']*)'|\['([^']*)'\])$/.exec(text) ?? [];
  return name === undefined
    ? null
    : { name, host: host ?? domain ?? '', isDomain: domain !== undefined };
}

export const userIdentitySql = ({ name, host, isDomain }: UserName): string =>
  `${sqlLiteral(name)}@${isDomain ? `[${sqlLiteral(host)}]` : sqlLiteral(host)}`;

export const granteeSql = (grantee: Grantee): string =>
  'role' in grantee ? `ROLE ${sqlName(grantee.role)}` : `USER ${userIdentitySql(grantee.user)}`;

/**
 * Parses the rows of SHOW GRANTS, although StarRocks does not quote object names there. The view sys.grants_to_users
 * cannot be used instead, because it expands a grant on ALL TABLES into the tables that exist today.
 */
export function parseGrantRows(rows: readonly SqlRow[], grantee: Grantee): ParsedGrants {
  const parsed = { roles: [] as string[], grants: [] as Grant[], unparsedGrants: [] as string[] };

  for (const { Grants: text = '', Catalog: catalog = '' } of rows) {
    const roleList = /^GRANT '(\w+(?:', '\w+)*)' TO /.exec(text)?.[1];
    // Keep a grant on an external catalog only as text. SHOW GRANTS omits the catalog from the statement, so sending it
    // would grant rights on StarRocks' internal tables.
    const isExternal = isExternalCatalog(catalog);
    const grants = isExternal ? null : parseGrants(text, grantee);

    if (roleList !== undefined) parsed.roles.push(...roleList.split("', '"));
    else if (grants !== null) parsed.grants.push(...grants);
    else parsed.unparsedGrants.push(isExternal ? `${text}, in the catalog ${catalog}` : text);
  }

  return parsed;
}

const isExternalCatalog = (catalog: string): boolean =>
  !/^(NULL|default(_catalog)?)?$/.test(catalog);

/**
 * Returns the rights that a deploy compares with cluster.yaml. ALTER and DROP on ALL DATABASES count as rights on
 * databases, although they may be on pipes: `revokeStatements` takes both away.
 */
export function parseHeldRights(rows: readonly SqlRow[], grantee: Grantee): HeldRights {
  const internalRows = rows.filter(({ Catalog: catalog = '' }) => !isExternalCatalog(catalog));
  const { roles, grants, unparsedGrants } = parseGrantRows(internalRows, grantee);

  const readings = unparsedGrants.map(
    text => [text, parseGrants(text, grantee, ALL_DATABASES)] as const,
  );
  const unreadable_grants = readings.flatMap(([text, found]) => (found === null ? text : []));
  return {
    roles,
    rights: [...grants, ...readings.flatMap(([, found]) => found ?? [])].map(
      ({ to: _, ...right }) => right,
    ),
    ...(unreadable_grants.length > 0 && { unreadable_grants }),
  };
}

const ALL_DATABASES: GrantTarget = { kind: 'ALL DATABASES' };

const GRANT = /^GRANT ([A-Z_ ,]+?) ON (.+) TO (?:ROLE|USER) \S+( WITH GRANT OPTION)?$/s;

/** @param ifAmbiguous the object of a grant that may be on all databases or on all pipes */
function parseGrants(
  text: string,
  grantee: Grantee,
  ifAmbiguous: GrantTarget | null = null,
): Grant[] | null {
  const [, privilegeList = '', object = '', grantOption] = GRANT.exec(text) ?? [];
  const privileges = privilegeList.split(', ');
  const target =
    object === 'ALL DATABASES'
      ? (databasesOrPipes(privileges) ?? ifAmbiguous)
      : parseTarget(object);
  if (target === null) return null;

  const mayPassOn = grantOption !== undefined;
  const grants = privileges.map(privilege => ({ privilege, on: target, to: grantee, mayPassOn }));
  return grants.every(isUnambiguous) ? grants : null;
}

/**
 * Whether the statement of a grant means this one right. Its privilege, kind and argument types cannot be quoted. The name
 * `*` means every object even when quoted, and StarRocks drops a backquote from a name.
 */
export function isUnambiguous({
  privilege,
  on: { kind, database = '', name = '', takes = '' },
}: Grant): boolean {
  const hasPlainKeywords = [privilege, kind].every(words =>
    /^(?!.*\b(ON|TO)\b)[A-Z][A-Z_ ]*$/.test(words),
  );
  const hasPlainArgumentTypes = /^([\w ,<>]|\([\d, ]+\))*$/.test(takes);
  const hasMisleadingName = [database, name].some(part => /^\*$|`/.test(part));
  return hasPlainKeywords && hasPlainArgumentTypes && !hasMisleadingName;
}

/**
 * Decides whether a grant on ALL DATABASES is really on databases or on pipes, because SHOW GRANTS prints these words
 * for both. Returns null if the privileges do not tell: ALTER and DROP exist for both kinds.
 */
function databasesOrPipes(privileges: readonly string[]): GrantTarget | null {
  if (privileges.includes('USAGE')) return { kind: 'ALL PIPES' };
  return privileges.some(privilege => /^CREATE /.test(privilege)) ? ALL_DATABASES : null;
}

const IN_DATABASES = 'ALL (?:TABLES|VIEWS|MATERIALIZED VIEWS|FUNCTIONS|PIPES)';

/**
 * Patterns for the object of a grant as SHOW GRANTS prints it (toString in StarRocks' *PEntryObject.java). The name of
 * a database has no dot and no space.
 */
const TARGETS = [
  '(?<kind>SYSTEM|ALL (?:CATALOGS|USERS|RESOURCES|RESOURCE GROUPS|GLOBAL FUNCTIONS|STORAGE VOLUMES|WAREHOUSES|AI FUNCTIONS|AI PROVIDERS))',
  `(?<kind>${IN_DATABASES}) IN ALL DATABASES`,
  `(?<kind>${IN_DATABASES}) +IN DATABASE (?<database>\\S+)`,
  '(?<kind>DATABASE) (?<database>\\S+)',
  '(?<kind>TABLE|VIEW|MATERIALIZED VIEW|PIPE) (?<database>[^. ]+)\\.(?<name>.+)',
  '(?<kind>FUNCTION) (?<name>\\w+)\\((?<takes>[\\w ,<>()]*)\\) in DATABASE (?<database>\\S+)',
  '(?<kind>GLOBAL FUNCTION) (?<name>\\w+)\\((?<takes>[\\w ,<>()]*)\\)',
  '(?<kind>CATALOG|RESOURCE GROUP|RESOURCE|STORAGE VOLUME|WAREHOUSE|AI FUNCTION) (?<name>.+)',
  "(?<kind>AI PROVIDER) '(?<name>[^'\\\\]+)'",
].map(form => new RegExp(`^${form}$`, 's'));

function parseTarget(text: string): GrantTarget | null {
  const user = text.startsWith('USER ') ? parseUserName(text.slice('USER '.length)) : null;
  if (user !== null) return { kind: 'USER', user };

  const { kind, ...names } = TARGETS.map(form => form.exec(text)?.groups).find(Boolean) ?? {};
  return kind === undefined ? null : { kind, ...names };
}

function targetText({ kind, database, name, takes, user }: GrantTarget): string {
  if (user !== undefined) return `${kind} ${userIdentitySql(user)}`;
  if (kind.startsWith('ALL ') && livesInDatabase(kind)) {
    const place = database === undefined ? 'ALL DATABASES' : `DATABASE ${sqlName(database)}`;
    return `${kind} IN ${place}`;
  }

  const names = [database, name].filter(part => part !== undefined);
  if (names.length === 0) return kind;

  const argumentTypes = takes === undefined ? '' : `(${takes})`;
  return `${kind} ${sqlName(...names)}${argumentTypes}`;
}

/** Returns the right without its grantee, for a sentence. */
export const rightText = ({ privilege, on, mayPassOn }: Grant): string =>
  `${privilege} ON ${targetText(on)}${mayPassOn ? ' WITH GRANT OPTION' : ''}`;

export const grantStatement = ({ privilege, on, to, mayPassOn }: Grant): string =>
  `GRANT ${privilege} ON ${targetText(on)} TO ${granteeSql(to)}${mayPassOn ? ' WITH GRANT OPTION' : ''}`;

export function revokeStatements({ privilege, on, to }: Grant): string[] {
  const mayBeOnPipes = on.kind === ALL_DATABASES.kind && ['ALTER', 'DROP'].includes(privilege);
  return [on, ...(mayBeOnPipes ? [{ kind: 'ALL PIPES' }] : [])].map(
    target => `REVOKE ${privilege} ON ${targetText(target)} FROM ${granteeSql(to)}`,
  );
}

/** Whether the right was granted on this table by its name. */
export const isGrantOnTable = ({ on }: Grant, database: string, table: string): boolean =>
  on.kind === 'TABLE' && on.database === database && on.name === table;
