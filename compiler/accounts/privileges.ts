/** StarRocks' privileges as values: which ones exist on which objects, and how cluster.yaml writes them. */

import { compareReleases } from '../releases/release-table.ts';

export interface UserName {
  readonly name: string;
  readonly host: string;
  /** True if `host` is a domain name that StarRocks resolves, as in `'ann'@['example.com']`. */
  readonly isDomain: boolean;
}

/** The object that a privilege is granted on. */
export interface GrantTarget {
  /** The kind of object as GRANT names it, such as `TABLE`, `ALL VIEWS` or `SYSTEM`. */
  readonly kind: string;
  /** Absent if the object belongs to no database, or to all of them. */
  readonly database?: string;
  readonly name?: string;
  /** Types of the arguments of a function. */
  readonly takes?: string;
  readonly user?: UserName;
}

/** One privilege on one object, without the user or role that holds it. */
export interface Right {
  readonly privilege: string;
  readonly on: GrantTarget;
  /** True if the privilege was granted WITH GRANT OPTION. */
  readonly mayPassOn: boolean;
}

/**
 * The privileges of each kind of object (DefaultAuthorizationProvider.java). The value is the first release that has
 * the privilege; '' if 3.3.0 has it. GRANT and NODE are missing, because only built-in roles have them.
 */
const FIRST_RELEASES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  SYSTEM: {
    OPERATE: '',
    BLACKLIST: '',
    FILE: '',
    PLUGIN: '',
    REPOSITORY: '',
    SECURITY: '3.5.0',
    'CREATE RESOURCE': '',
    'CREATE RESOURCE GROUP': '',
    'CREATE EXTERNAL CATALOG': '',
    'CREATE GLOBAL FUNCTION': '',
    'CREATE STORAGE VOLUME': '',
    'CREATE WAREHOUSE': '3.3.6',
    'CREATE AI PROVIDER': '4.2.2',
  },
  CATALOG: { USAGE: '', 'CREATE DATABASE': '', ALTER: '', DROP: '' },
  DATABASE: {
    'CREATE TABLE': '',
    'CREATE VIEW': '',
    'CREATE MATERIALIZED VIEW': '',
    'CREATE FUNCTION': '',
    'CREATE PIPE': '',
    ALTER: '',
    DROP: '',
  },
  TABLE: {
    SELECT: '',
    INSERT: '',
    UPDATE: '',
    DELETE: '',
    ALTER: '',
    DROP: '',
    EXPORT: '',
    REFRESH: '3.5.6',
  },
  VIEW: { SELECT: '', ALTER: '', DROP: '', EXPORT: '4.2.0' },
  'MATERIALIZED VIEW': { SELECT: '', REFRESH: '', ALTER: '', DROP: '', EXPORT: '4.2.0' },
  FUNCTION: { USAGE: '', DROP: '' },
  'GLOBAL FUNCTION': { USAGE: '', DROP: '' },
  PIPE: { USAGE: '', ALTER: '', DROP: '' },
  USER: { IMPERSONATE: '' },
  RESOURCE: { USAGE: '', ALTER: '', DROP: '' },
  'RESOURCE GROUP': { ALTER: '', DROP: '' },
  'STORAGE VOLUME': { USAGE: '', ALTER: '', DROP: '' },
  WAREHOUSE: { USAGE: '3.3.6', ALTER: '3.3.6', DROP: '3.3.6' },
  'AI FUNCTION': { USAGE: '4.2.0' },
  'AI PROVIDER': { USAGE: '4.2.0', ALTER: '4.2.2', DROP: '4.2.2' },
};

/** The kinds of single objects, such as `TABLE`. */
export const OBJECT_KINDS: readonly string[] = Object.keys(FIRST_RELEASES);

/** Returns `TABLE` for both `TABLE` and `ALL TABLES`. */
export const singularKindOf = (kind: string): string => kind.replace(/^ALL (.+)S$/, '$1');

export const livesInDatabase = (kind: string): boolean =>
  ['TABLE', 'VIEW', 'MATERIALIZED VIEW', 'FUNCTION', 'PIPE'].includes(singularKindOf(kind));

/** Returns the privileges that a release has for a kind of object; those of all releases without one. */
export const privilegesOnKind = (kind: string, release?: string): string[] =>
  Object.entries(FIRST_RELEASES[singularKindOf(kind)] ?? {})
    .filter(
      ([, first]) => first === '' || release === undefined || compareReleases(release, first) >= 0,
    )
    .map(([privilege]) => privilege);

/** Returns '' for a privilege that every supported release has. */
export const firstReleaseWithRight = ({ privilege, on }: Right): string =>
  FIRST_RELEASES[singularKindOf(on.kind)]?.[privilege] ?? '';

/** Every user has this role. It is the only built-in role to which privileges can be granted. */
export const PUBLIC_ROLE = 'public';

/** The other built-in roles (PrivilegeBuiltinConstants.java). */
export const ADMINISTRATOR_ROLES: readonly string[] = [
  'root',
  'cluster_admin',
  'db_admin',
  'user_admin',
  'security_admin',
];

/** Whether the holder can act as somebody else, decide who logs in, or run code on the nodes. */
export const isAdministratorRight = ({ privilege }: Right): boolean =>
  [
    'IMPERSONATE',
    'OPERATE',
    'SECURITY',
    'PLUGIN',
    'CREATE FUNCTION',
    'CREATE GLOBAL FUNCTION',
  ].includes(privilege);

const quotedIfNeeded = (name: string): string =>
  /^[\p{L}\p{N}_]+$/u.test(name) && !/^(ALL|IN|ON|TO|WITH)$/i.test(name) ? name : `\`${name}\``;

/** Returns the object as cluster.yaml writes it. Equal objects have equal texts. */
export function declaredTargetText({ kind, database, name, takes, user }: GrantTarget): string {
  if (user !== undefined)
    return `${kind} '${user.name}'@${user.isDomain ? `['${user.host}']` : `'${user.host}'`}`;
  if (kind.startsWith('ALL ') && livesInDatabase(kind))
    return `${kind} IN ${database === undefined ? 'ALL DATABASES' : `DATABASE ${quotedIfNeeded(database)}`}`;

  const names = [database, name].filter(part => part !== undefined).map(quotedIfNeeded);
  if (names.length === 0) return kind;
  return `${kind} ${names.join('.')}${takes === undefined ? '' : `(${plainArgumentTypes(takes)})`}`;
}

/** StarRocks finds a function by the types of its arguments, without their lengths. */
const plainArgumentTypes = (takes: string): string =>
  takes
    .toUpperCase()
    .replace(/(?<=CHAR) *\(\d+\)| /g, '')
    .replace(/\bSTRING\b/g, 'VARCHAR');

/** Returns the rights as cluster.yaml writes them, with all privileges on one object in one line. */
export function declaredRightLines(rights: readonly Right[]): string[] {
  const rightsByEnding = Map.groupBy(
    rights,
    ({ on, mayPassOn }) => `${declaredTargetText(on)}${mayPassOn ? ' WITH GRANT OPTION' : ''}`,
  );
  return [...rightsByEnding].map(
    ([ending, alike]) => `${alike.map(({ privilege }) => privilege).join(', ')} ON ${ending}`,
  );
}

/** Identifies a right, with or without the grant option. */
export const rightKey = ({ privilege, on }: Right): string =>
  `${privilege} ON ${declaredTargetText(on)}`;

/** Returns each right once. StarRocks keeps the grant option if any of its grants has it. */
export function distinctRights(rights: readonly Right[]): Map<string, Right> {
  const rightsByKey = new Map<string, Right>();
  for (const right of rights) {
    const key = rightKey(right);
    if (right.mayPassOn || !rightsByKey.has(key)) rightsByKey.set(key, right);
  }
  return rightsByKey;
}
