/** Reads the part of a GRANT statement between GRANT and TO, by the grammar of `grantPrivilegeStatement` in StarRocks.g4. */

import { nearestMatch } from '../diagnostics/nearest.ts';
import { isHostPattern, isUserName } from './declared-accounts.ts';
import {
  declaredTargetText,
  firstReleaseWithRight,
  type GrantTarget,
  livesInDatabase,
  OBJECT_KINDS,
  privilegesOnKind,
  type Right,
} from './privileges.ts';

export type ParsedRights =
  | { readonly rights: readonly Right[]; readonly message?: never }
  | { readonly rights?: never; readonly message: string; readonly hint: string };

const EXAMPLE = 'SELECT ON ALL TABLES IN DATABASE sales';

/**
 * Returns one right for each privilege and object of a line such as `SELECT, INSERT ON TABLE sales.orders`, or the mistake.
 * @param release decides which privileges exist, and what `ALL` means; absent for those of all releases
 */
export function parseRights(line: string, release?: string): ParsedRights {
  try {
    return { rights: readRights(new Words(line), release) };
  } catch (error) {
    if (!(error instanceof Mistake)) throw error;
    return { message: error.message, hint: error.hint };
  }
}

class Mistake extends Error {
  readonly hint: string;

  constructor(message: string, hint = `For example \`${EXAMPLE}\`.`) {
    super(message);
    this.hint = hint;
  }
}

/** A word, a quoted name, or any other single character. */
const WORD = /[\p{L}\p{M}\p{N}_$]+|`[^`]*`|'[^'\\]*'|"[^"\\]*"|\S/gu;

class Words {
  readonly #words: readonly string[];
  #position = 0;

  constructor(line: string) {
    this.#words = line.match(WORD) ?? [];
  }

  get next(): string | undefined {
    return this.#words[this.#position];
  }

  /** The words that have not been taken, in capitals. */
  get rest(): string[] {
    return this.#words.slice(this.#position).map(word => word.toUpperCase());
  }

  /** Takes these keywords if they come next, in any case. */
  take(keywords: string): boolean {
    const wanted = keywords.split(' ');
    const { rest } = this;
    const isNext = wanted.every((keyword, index) => rest[index] === keyword);
    if (isNext) this.#position += wanted.length;
    return isNext;
  }

  /** Takes the words up to one of these, or to the end. */
  takeUntil(...ends: readonly string[]): string[] {
    const { rest } = this;
    const count = rest.findIndex(word => ends.includes(word));
    const taken = count < 0 ? rest : rest.slice(0, count);
    this.#position += taken.length;
    return taken;
  }

  /** Takes a name, and returns it without its quotes. */
  takeName(what: string): string {
    const word = this.next ?? '';
    const name = /^[`'"]./.test(word) ? word.slice(1, -1) : /^[\p{L}\p{N}_].*/u.exec(word)?.[0];
    if (word === '*' || name === '*')
      throw new Mistake(
        `\`*\` is not the name of a ${what}.`,
        'Write `ALL TABLES IN DATABASE sales`, or `ALL TABLES IN ALL DATABASES`.',
      );
    // StarRocks drops a backquote from a name, and so would grant on another object.
    if (!name || /[`\p{Cc}]/u.test(name)) throw new Mistake(`The name of a ${what} is missing.`);

    this.#position += 1;
    return name;
  }
}

function readRights(words: Words, release: string | undefined): Right[] {
  if (words.rest[0] === 'GRANT' && words.rest[1] !== 'ON')
    throw new Mistake('A privilege is written without `GRANT` and `TO`.');

  const privileges: string[] = [];
  do privileges.push(words.takeUntil(',', 'ON').join(' '));
  while (words.take(','));
  if (!words.take('ON')) throw new Mistake('The privilege lacks `ON` and its object.');

  const targets = readTargets(words);
  const mayPassOn = words.take('WITH GRANT OPTION');
  if (words.next !== undefined) throw leftoverMistake(words);

  return targets.flatMap(on =>
    privileges
      .flatMap(privilege => checkedPrivileges(privilege, on, release))
      .map(privilege => ({ privilege, on, mayPassOn })),
  );
}

function leftoverMistake(words: Words): Mistake {
  const [word] = words.rest;
  if (word === 'TO')
    return new Mistake('A privilege is written without `TO`.', 'Delete `TO` and all after it.');
  if (word === 'WITH')
    return new Mistake('Only `GRANT OPTION` may follow `WITH`.', 'Write `WITH GRANT OPTION`.');
  return new Mistake(
    `The privilege is complete before \`${words.next}\`.`,
    'Write one privilege in each entry, and put a name with other characters than letters, digits and `_` between backquotes.',
  );
}

const PLURAL_KINDS = OBJECT_KINDS.filter(kind => kind !== 'SYSTEM').map(kind => `ALL ${kind}S`);

/** The longest first, so that `RESOURCE GROUP` is not read as a resource. */
const KINDS = [...PLURAL_KINDS, ...OBJECT_KINDS].toSorted((a, b) => b.length - a.length);

function readTargets(words: Words): GrantTarget[] {
  // `ON sales.orders` is short for `ON TABLE sales.orders`.
  const kind = words.rest[1] === '.' ? 'TABLE' : KINDS.find(candidate => words.take(candidate));
  if (kind === undefined) throw unknownKindMistake(words);
  if (kind === 'SYSTEM') return [{ kind }];
  if (kind.startsWith('ALL ')) return [livesInDatabase(kind) ? readPlace(kind, words) : { kind }];

  const targets: GrantTarget[] = [];
  do targets.push(readObject(kind, words));
  while (words.take(','));
  return targets;
}

function unknownKindMistake({ rest }: Words): Mistake {
  const beginnings = [3, 2, 1].map(count => rest.slice(0, count).join(' '));
  const [nearest] = beginnings.flatMap(
    beginning =>
      KINDS.find(kind => kind === `ALL ${beginning}` && rest.includes('IN')) ??
      nearestMatch(beginning, KINDS, 2) ??
      [],
  );
  return new Mistake(
    'After `ON`, StarRocks expects the kind of an object.',
    nearest === undefined
      ? 'Write for example `TABLE sales.orders`, `DATABASE sales` or `ALL TABLES IN DATABASE sales`.'
      : `Did you mean \`${nearest}\`?`,
  );
}

function readPlace(kind: string, words: Words): GrantTarget {
  if (words.take('IN ALL DATABASES')) return { kind };
  if (words.take('IN DATABASE')) return { kind, database: readDatabase(words) };
  throw new Mistake(
    `\`${kind}\` needs a database.`,
    `Write \`${kind} IN DATABASE sales\`, or \`${kind} IN ALL DATABASES\`.`,
  );
}

function readDatabase(words: Words): string {
  const name = words.takeName('database');
  if (/[.\s]/.test(name)) throw new Mistake('The name of a database has no dot and no space.');
  return name;
}

const OTHER_CATALOGS_HINT =
  'Grant privileges in external catalogs by SQL. A deploy leaves them alone.';

function readObject(kind: string, words: Words): GrantTarget {
  if (kind === 'USER') return readUser(words);
  if (kind === 'DATABASE') return { kind, database: readDatabase(words) };

  const database = livesInDatabase(kind) ? readDatabaseBeforeName(kind, words) : undefined;
  const name = words.takeName(kind.toLowerCase());
  if (words.next === '.' || (kind === 'CATALOG' && name !== 'default_catalog'))
    throw new Mistake('`accounts` covers only `default_catalog`.', OTHER_CATALOGS_HINT);

  const object = { kind, ...(database !== undefined && { database }), name };
  return /^(GLOBAL )?FUNCTION$/.test(kind)
    ? { ...object, name: name.toLowerCase(), takes: readArgumentTypes(words) }
    : object;
}

/** Reads `sales.` or `default_catalog.sales.`. */
function readDatabaseBeforeName(kind: string, words: Words): string {
  const hasCatalog = words.next?.replaceAll('`', '') === 'default_catalog' && words.rest[3] === '.';
  if (hasCatalog) {
    words.takeName('catalog');
    words.take('.');
  }

  const database = readDatabase(words);
  if (words.take('.')) return database;
  if (words.next === '-')
    throw new Mistake('A name with `-` needs backquotes.', 'Put the name between backquotes.');
  throw new Mistake(
    `The ${kind.toLowerCase()} lacks its database.`,
    `Write for example \`${declaredTargetText({ kind, database: 'sales', name: database })}\`.`,
  );
}

function readUser(words: Words): GrantTarget {
  const name = words.takeName('user');
  const host = words.take('@') ? words.takeName('host') : '%';
  if (!isUserName(name) || !isHostPattern(host))
    throw new Mistake('StarRocks takes no such user.', "For example `USER 'ann'@'%'`.");
  return { kind: 'USER', user: { name, host, isDomain: false } };
}

/** The types cannot be quoted, so they may hold only words, commas, angle brackets, and numbers in parentheses. */
function readArgumentTypes(words: Words): string {
  const mistake = new Mistake(
    'A function needs the types of its arguments.',
    'For example `USAGE ON FUNCTION sales.net(INT, VARCHAR)`.',
  );
  if (!words.take('(')) throw mistake;

  let types = words.takeUntil('(', ')').join(' ');
  while (words.take('(')) {
    types += `(${words.takeUntil(')').join('')})`;
    words.take(')');
    types += words.takeUntil('(', ')').join(' ');
  }

  const compact = types.replace(/ ?([,<>]) ?/g, '$1');
  if (!words.take(')') || !/^([\w,<>]|\([\d,]+\))+$/.test(compact)) throw mistake;
  return compact;
}

const ROLES_BY_PRIVILEGE = new Map([
  ['NODE', 'cluster_admin'],
  ['GRANT', 'user_admin'],
]);

function checkedPrivileges(
  written: string,
  on: GrantTarget,
  release: string | undefined,
): string[] {
  const role = ROLES_BY_PRIVILEGE.get(written);
  if (role !== undefined)
    throw new Mistake(`Only a built-in role has \`${written}\`.`, `Give the role \`${role}\`.`);

  const isAll = /^ALL( PRIVILEGES)?$/.test(written);
  if (isAll && on.kind === 'SYSTEM')
    throw new Mistake(
      'StarRocks does not grant `ALL ON SYSTEM`.',
      'List the privileges, or give a built-in role such as `db_admin`.',
    );

  const available = privilegesOnKind(on.kind, release);
  const privileges = isAll && available.length > 0 ? available : [written];
  if (!privileges.every(privilege => available.includes(privilege)))
    throw unknownPrivilegeMistake(written, on, available);

  const isOnAllPipes = on.kind === 'ALL PIPES' && on.database === undefined;
  if (isOnAllPipes && privileges.some(privilege => privilege !== 'USAGE'))
    throw new Mistake(
      'StarRocks shows `ALTER` and `DROP` on all pipes like those on all databases, so a deploy could not compare them.',
      'Write `ALL PIPES IN DATABASE sales` for each database.',
    );
  return privileges;
}

function unknownPrivilegeMistake(
  privilege: string,
  on: GrantTarget,
  available: readonly string[],
): Mistake {
  const firstRelease = firstReleaseWithRight({ privilege, on, mayPassOn: false });
  if (firstRelease !== '')
    return new Mistake(
      `\`${privilege} ON ${on.kind}\` needs StarRocks ${firstRelease} or later.`,
      'Delete the privilege, or upgrade.',
    );

  const message = `StarRocks has no privilege \`${privilege}\` on \`${on.kind}\`.`;
  const tables = {
    kind: 'ALL TABLES',
    ...(on.database !== undefined && { database: on.database }),
  };
  const meansTables = on.kind.includes('DATABASE') && privilegesOnKind('TABLE').includes(privilege);
  if (meansTables)
    return new Mistake(message, `Did you mean \`${privilege} ON ${declaredTargetText(tables)}\`?`);

  const nearest = nearestMatch(privilege, available);
  return new Mistake(
    message,
    nearest === undefined
      ? `It has ${available.join(', ') || 'none there in this release'}.`
      : `Did you mean \`${nearest} ON ${declaredTargetText(on)}\`?`,
  );
}
