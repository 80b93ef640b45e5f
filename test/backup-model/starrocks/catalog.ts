import type { Job } from './jobs.ts';

/** A row without a value for a column has NULL there. */
export type Row = Readonly<Record<string, number>>;

export interface Partition {
  readonly name: string;
  readonly id: number;
  /** 1 when it is made, and one more with each load. */
  readonly version: number;
  /** The number of loads that are committed, but not yet visible. A restore keeps the number, without the loads. */
  readonly unpublished?: number;
  /** When it got this version, in ms. */
  readonly written: number;
  readonly rows: readonly Row[];
}

export interface Table {
  readonly id: number;
  name: string;
  readonly keys: 'PRIMARY' | 'DUPLICATE';
  readonly isPartitioned: boolean;
  columns: readonly string[];
  /** Counts the changes of its columns. A restore keeps it. */
  schemaVersion: number;
  partitions: readonly Partition[];
  isRestoring: boolean;
  /** An INSERT OVERWRITE fills it, and then puts it in the place of the others. */
  temporaryPartition?: Partition | undefined;
  /** Those that ALTER TABLE has set. */
  properties?: Readonly<Record<string, string>>;
  /** The id of the cluster on which people created it. A restored table keeps that of its original. */
  readonly bornOn: string;
  /** The table of a snapshot from which StarRocks restored it. */
  readonly source: { readonly snapshot: string; readonly table: Readonly<Table> } | null;
}

export interface Database {
  readonly id: number;
  readonly name: string;
  tables: readonly Table[];
  /** StarRocks remembers one job for each database: its last backup or restore. */
  job: Job | null;
}

export interface User {
  readonly roles: Set<string>;
  defaultRoles: readonly string[];
  /** The ids of the tables that the user may read. A grant stays with a table that gets another name. */
  readonly reads: Set<number>;
}

/** The column that was added with `AS`. Its values lie in files that only the .dcgs_snapshot of a tablet names. */
export const GENERATED_COLUMN = 'g';

/** StarRocks answers a statement with this error. */
export class Refusal extends Error {}

/** The metadata and the rows of one cluster. */
export class Catalog {
  readonly id: string;
  readonly databases = new Map<string, Database>();
  readonly users = new Map<string, User>();
  /** The location of each repository. */
  readonly repositories = new Map<string, string>();
  /** Every cluster counts from here, so two clusters give the same ids to different things. */
  #lastId = 10_000;

  constructor(id: string) {
    this.id = id;
    this.createUser('root').roles.add('root');
  }

  nextId(): number {
    return ++this.#lastId;
  }

  /** Returns the database of this name, and creates it if there is none. */
  createDatabase(name: string): Database {
    const database = this.databases.get(name) ?? { id: this.nextId(), name, tables: [], job: null };
    this.databases.set(name, database);
    return database;
  }

  /** Returns the user of this name, and creates it if there is none. */
  createUser(name: string): User {
    const user = this.users.get(name) ?? { roles: new Set(), defaultRoles: [], reads: new Set() };
    this.users.set(name, user);
    return user;
  }

  /** @throws Refusal */
  database(name: string): Database {
    const found = this.databases.get(name);
    if (found === undefined) throw analysisError(`Unknown database '${name}'.`);
    return found;
  }

  /** @throws Refusal */
  table(database: string, name: string): Table {
    const found = this.database(database).tables.find(table => table.name === name);
    if (found === undefined) throw analysisError(`Unknown table '${database}.${name}'.`);
    return found;
  }

  /** Returns every table by its full name, such as `shop.orders`. */
  tablesByName(): Map<string, Table> {
    const all = new Map<string, Table>();
    for (const { name, tables } of this.databases.values())
      for (const table of tables) all.set(`${name}.${table.name}`, table);
    return all;
  }
}

export const analysisError = (detail: string): Refusal =>
  new Refusal(`Getting analyzing error. Detail message: ${detail}`);

/** Returns the columns and rows of a table as a text, such as `(id, v) 1 10, 2 NULL`. */
export function contentOf({ columns, partitions }: Readonly<Table>): string {
  const rows = partitions.flatMap(({ rows }) =>
    rows.map(row => columns.map(name => row[name] ?? 'NULL').join(' ')),
  );
  return `(${columns.join(', ')}) ${rows.join(', ') || 'no rows'}`;
}

/** The only partition of a table without partitions always has the name of its table. */
export function rename(table: Table, name: string): Table {
  table.name = name;
  if (!table.isPartitioned)
    table.partitions = table.partitions.map(partition => ({ ...partition, name }));
  return table;
}

export const withoutColumn = (partitions: readonly Partition[], column: string): Partition[] =>
  partitions.map(partition => ({
    ...partition,
    rows: partition.rows.map(({ [column]: _, ...row }) => row),
  }));

/** Returns a time as StarRocks shows it: in seconds, and in its default time zone, which is UTC+8. */
export const timeText = (ms: number | null): string =>
  ms === null ? 'NULL' : new Date(ms + 8 * 3_600_000).toISOString().slice(0, 19).replace('T', ' ');
