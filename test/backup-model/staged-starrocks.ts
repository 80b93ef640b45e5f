import { Refusal, type Table } from './starrocks/catalog.ts';
import { BackupJob, RestoreJob } from './starrocks/jobs.ts';
import { takeSnapshot } from './starrocks/snapshot.ts';
import { type Rows, StarRocks } from './starrocks/starrocks.ts';

type RowsByTable = Readonly<Record<string, number>>;

/** The model's StarRocks, for a test that sets up its tables and its troubles by hand. */
export class StagedStarRocks extends StarRocks {
  /** Sees each statement first. @returns the error with which StarRocks refuses it */
  refuse: (sql: string) => string | undefined = () => undefined;

  override answer(statement: string): Rows {
    const refusal = this.refuse(statement);
    if (refusal !== undefined) throw new Refusal(refusal);
    return super.answer(statement);
  }

  /** The number of rows, by database and table. */
  get rowCounts(): Record<string, RowsByTable> {
    const count = ({ name, partitions }: Table) => [
      name,
      partitions.flatMap(({ rows }) => rows).length,
    ];
    return Object.fromEntries(
      [...this.catalog.databases].map(([name, { tables }]) => [
        name,
        Object.fromEntries(tables.map(count)),
      ]),
    );
  }

  /** Gives each partition of these tables so many rows, in one load. Creates the tables that are not there. */
  load(database: string, tables: RowsByTable, partitions: readonly string[] = ['p1']): void {
    const into = this.catalog.createDatabase(database);
    for (const [name, length] of Object.entries(tables)) {
      if (into.tables.every(one => one.name !== name))
        into.tables = [...into.tables, this.#newTable(name, partitions)];
      const table = this.catalog.table(database, name);
      const rows = Array.from({ length }, (_, id) => ({ id, v: id }));
      table.partitions = table.partitions.map(one =>
        length + one.rows.length === 0
          ? one
          : { ...one, rows, version: one.version + 1, written: this.clock.now },
      );
    }
  }

  #newTable(name: string, partitions: readonly string[]): Table {
    const { catalog, clock } = this;
    return {
      id: catalog.nextId(),
      name,
      keys: 'DUPLICATE',
      isPartitioned: true,
      columns: ['id', 'v'],
      schemaVersion: 0,
      partitions: partitions.map(one => ({
        name: one,
        id: catalog.nextId(),
        version: 1,
        written: clock.now,
        rows: [],
      })),
      isRestoring: false,
      bornOn: catalog.id,
      source: null,
    };
  }

  /** @param name a database, or a table as `sales.orders` */
  drop(name: string): void {
    super.answer(
      name.includes('.') ? `DROP TABLE IF EXISTS ${name} FORCE` : `DROP DATABASE IF EXISTS ${name}`,
    );
  }

  /** Returns the row of a database's last job. */
  jobOf(database: string): Record<string, string> {
    return this.catalog.databases.get(database)?.job?.row() ?? {};
  }

  /** Begins somebody else's job, which copies no table. */
  beginJob(kind: 'backup' | 'restore', into: string, name: string): void {
    const [database, { now }] = [this.catalog.createDatabase(into), this.clock];
    const order = { name, repository: 'other', tables: [], created: now };
    database.job = this.begin(
      kind === 'backup'
        ? new BackupJob(this, database, now, order)
        : new RestoreJob(this, database, now, {
            snapshot: takeSnapshot(order, database, []),
            tables: [],
          }),
    );
  }
}

/** These two leave the versions alone, as a fault does. */
export function loseRows(table: Table): void {
  table.partitions = table.partitions.map(one => ({ ...one, rows: [] }));
}

export function spoilValues(table: Table): void {
  table.partitions = table.partitions.map(one => ({
    ...one,
    rows: one.rows.map(row => ({ ...row, v: -1 })),
  }));
}
