import { nearest } from '#compiler/diagnostics/nearest.ts';
import { DeployError } from '../../error.ts';
import { sqlName } from '../quoting.ts';
import type { CopiedDatabase, Manifest } from './manifest.ts';

/** The names of all tables and views that the cluster has now, by database. */
export type Present = ReadonlyMap<string, readonly string[]>;

/** Its name in the backup, and the new one. */
interface RestoredTable {
  readonly from: string;
  readonly to: string;
  /** Without it, the whole table comes back. */
  readonly partition?: string;
}

/** One RESTORE. It never writes over a table. */
export interface Restoring extends Pick<CopiedDatabase, 'snapshot' | 'timestamp' | 'as_of'> {
  /** The database in the backup. */
  readonly from: string;
  /** Where it comes back. */
  readonly to: string;
  readonly tables: readonly RestoredTable[];
  /** The database comes back as it was, with its views and functions. */
  readonly isWhole: boolean;
}

/** The part of a backup that a person has named. */
export type Part =
  /** With users and all else that is of the cluster. `databases`: null for every one. */
  | { readonly kind: 'all'; readonly databases: readonly string[] | null }
  | { readonly kind: 'database'; readonly database: string }
  | { readonly kind: 'table'; readonly database: string; readonly table: string };

/** Means every database, with users, grants and views, on an empty cluster. */
export const ALL = 'all';

/** A table or database that comes back beside another one has this behind its name. */
export const BESIDE = '_restored';

/**
 * @param what `all`, a database, or a table as `sales.orders`; a name may stand between backquotes, as in SQL
 * @param databases the choice for `all`
 * @throws DeployError E_INPUT for a choice beside another name
 */
export function readPart(what: string, databases: readonly string[] | null = null): Part {
  if (what === ALL) return { kind: 'all', databases };
  if (databases !== null) {
    const hint = `Leave out \`--databases\`, or write \`${ALL}\` in place of ${what}.`;
    throw new DeployError({ code: 'E_INPUT', message: `Only \`${ALL}\` takes a choice of databases.`, hint });
  }
  // The name of a database has no dot.
  const [first = '', ...rest] = what.split('.');
  const database = unquoted(first);
  return rest.length === 0
    ? { kind: 'database', database }
    : { kind: 'table', database, table: unquoted(rest.join('.')) };
}

const unquoted = (name: string): string => /^`(.+)`$/s.exec(name)?.[1]?.replaceAll('``', '`') ?? name;

/** `all`, `sales` or `sales.orders` */
export const partName = (part: Part): string =>
  part.kind === 'all' ? ALL : part.kind === 'database' ? part.database : `${part.database}.${part.table}`;

export const hasDatabase = (part: Part, name: string): boolean =>
  part.kind === 'all' ? (part.databases?.includes(name) ?? true) : part.database === name;

/**
 * Returns the restores that bring a part back under its own names.
 * @param withoutData databases of which the backup has only definitions
 * @throws DeployError E_RESTORE if the backup does not have it
 */
export function asItWas(part: Part, { name, databases }: Manifest, withoutData: readonly string[] = []): Restoring[] {
  const copies = Object.entries(databases);
  const known = [...new Set([...Object.keys(databases), ...withoutData])];
  const tables = copies.flatMap(([database, copied]) => copied.tables.map(table => `${database}.${table}`));
  const names = part.kind === 'table' ? tables : known;
  const absent = (part.kind === 'all' ? (part.databases ?? []) : [partName(part)]).find(one => !names.includes(one));
  if (absent !== undefined) {
    const meant = nearest(absent, [...known, ...tables]);
    throw refuse(
      `The backup ${name} has no database and no table ${absent}.`,
      meant === undefined
        ? `It has the databases ${known.join(', ') || 'of an empty cluster'}. Write a table as DATABASE.TABLE.`
        : `Did you mean ${meant}?`,
    );
  }
  return copies
    .filter(([database]) => hasDatabase(part, database))
    .map(([database, { snapshot, timestamp, as_of, tables: all }]) => ({
      ...{ snapshot, timestamp, as_of, from: database, to: database, isWhole: part.kind !== 'table' },
      tables: (part.kind === 'table' ? [part.table] : all).map(table => ({ from: table, to: table })),
    }));
}

/** Returns the same restore under the names that it gets if its own are taken. */
export const beside = (plan: Restoring): Restoring =>
  plan.isWhole
    ? { ...plan, to: `${plan.to}${BESIDE}`, isWhole: false }
    : { ...plan, tables: plan.tables.map(({ from }) => ({ from, to: `${from}${BESIDE}` })) };

export const isBeside = ({ from, to, tables }: Restoring): boolean =>
  from !== to || tables.some(table => table.from !== table.to);

/**
 * Decides where data comes back: under its own name if that is free, otherwise beside what is there.
 * @param plans of `asItWas`, without those that an earlier run has brought back
 * @throws DeployError E_RESTORE if no name is free
 */
export function planRestore(part: Part, plans: readonly Restoring[], present: Present): Restoring[] {
  const takenIn = ({ to, tables }: Restoring): string | undefined => {
    const there = present.get(to) ?? [];
    if (part.kind !== 'table') return there.length > 0 ? to : undefined;
    return tables.filter(table => there.includes(table.to)).map(table => `${to}.${table.to}`)[0];
  };
  const taken = plans.flatMap(plan => takenIn(plan) ?? []);
  if (taken.length === 0) return [...plans];
  if (part.kind === 'all') {
    throw refuse(
      `The cluster has tables in ${taken.join(', ')}, which \`${ALL}\` would write over. Nothing was restored.`,
      'Choose the other databases with `--databases`. Or restore one database or table: it comes back beside what is there.',
    );
  }
  const [also] = plans.flatMap(plan => takenIn(beside(plan)) ?? []);
  if (also === undefined) return plans.map(beside);
  throw refuse(
    `${also} is there already, perhaps from an earlier restore. Nothing was restored.`,
    `Rename it, or delete it by yourself (DROP ${part.kind.toUpperCase()}).`,
  );
}

/**
 * StarRocks keeps what was dropped for a day. Only late releases show that bin, and 4.1 fails to once it holds a database.
 * @returns null if the part is there
 */
export function recoverAdvice(part: Part, present: Present): string | null {
  if (part.kind === 'all') return null;
  const tables = present.get(part.database);
  const isTable = part.kind === 'table' && tables !== undefined;
  if (isTable ? tables.includes(part.table) : tables !== undefined) return null;
  const names = isTable ? [part.database, part.table] : [part.database];
  return `If ${names.join('.')} was dropped in the last day, StarRocks still has it, with its newest rows and its grants. First try this, which needs the name to be free: RECOVER ${isTable ? 'TABLE' : 'DATABASE'} ${sqlName(...names)};`;
}

const refuse = (message: string, hint: string): DeployError => new DeployError({ code: 'E_RESTORE', message, hint });

/** Returns the table that has a restored one beside it, as `sales.orders`; null if this restore brings none. */
export const besideOf = ({ from, tables }: Restoring): string | null => {
  const [table] = tables;
  return table === undefined || table.from === table.to ? null : `${from}.${table.from}`;
};
