import {
  type Catalog,
  GENERATED_COLUMN,
  type Partition,
  type Row,
  rename,
  type Table,
  withoutColumn,
} from './starrocks/catalog.ts';
import { RestoreJob } from './starrocks/jobs.ts';
import type { StarRocks } from './starrocks/starrocks.ts';
import type { Act, Spoiling } from './steps.ts';

/** The database that a killed `deploy --check-writes` leaves behind. */
export const WRITE_CHECK_DATABASE = 'starrocks_ha_write_check';

type TableAct = Extract<Act, { readonly table: string }>;

/** The users of the cluster. Each value that they write is new, so no two states of a table are alike by chance. */
export class People {
  readonly #starrocks: StarRocks;
  #lastValue = 0;

  /** They begin with three tables, a reader and an administrator. */
  constructor(starrocks: StarRocks) {
    this.#starrocks = starrocks;
    const tables = ['shop.orders', 'shop.gen', 'hr.staff'].map(name => this.#createTable(name));
    const { reads } = this.#catalog.createUser('ann');
    for (const { id } of tables.slice(0, 2)) reads.add(id);
    const administrator = this.#catalog.createUser('fired');
    administrator.roles.add('db_admin');
    administrator.defaultRoles = ['db_admin'];
  }

  get #catalog(): Catalog {
    return this.#starrocks.catalog;
  }

  /** @returns false if the act changes nothing, because its object is not there or is being restored */
  do(act: Exclude<Act, Spoiling>): boolean {
    const { databases, users } = this.#catalog;
    switch (act.kind) {
      case 'wait':
        this.#starrocks.clock.pass(1000 * act.seconds);
        return true;
      case 'found-anew':
        this.#starrocks.foundAnew();
        return true;
      case 'drop-all-databases':
        databases.clear();
        return true;
      case 'drop-database':
        return databases.delete(act.database);
      case 'drop-user':
        return users.delete(act.user);
      case 'leave-write-check':
        return this.#onTable({
          kind: 'create-table',
          table: `${WRITE_CHECK_DATABASE}.acknowledged`,
        });
      case 'rename-table':
        return this.#rename(act.table, act.to);
      default:
        return this.#onTable(act);
    }
  }

  #rename(from: string, to: string): boolean {
    const tables = this.#catalog.tablesByName();
    const table = tables.get(from);
    if (table === undefined || table.isRestoring || tables.has(to)) return false;
    rename(table, to.replace(/.*\./, ''));
    return true;
  }

  #overwrite(table: Table, kind: TableAct['kind']): void {
    const written = this.#starrocks.clock.now;
    if (kind === 'begin-overwrite')
      table.temporaryPartition = {
        name: 'overwrite',
        id: this.#catalog.nextId(),
        version: 1,
        written,
        rows: [],
      };
    else {
      table.temporaryPartition = undefined;
      table.partitions = table.partitions.map((one, at) => this.#written(table, one, at, 'refill'));
    }
  }

  #onTable({ kind, table: name }: TableAct): boolean {
    const table = this.#catalog.tablesByName().get(name);
    const database = this.#catalog.databases.get(name.replace(/\..*/, ''));
    if (kind === 'create-table') {
      // A RESTORE that StarRocks has accepted writes over a table that appears in its first seconds. Nobody can help that.
      const isFree =
        table === undefined && !(database?.job instanceof RestoreJob && database.job.isRunning);
      if (isFree) this.#createTable(name);
      return isFree;
    }
    if (database === undefined || table === undefined) return false;
    if (kind === 'drop-table') database.tables = database.tables.filter(one => one !== table);
    else if (kind === 'revoke')
      return this.#catalog.users.get('ann')?.reads.delete(table.id) === true;
    else if (kind === 'grant') this.#catalog.createUser('ann').reads.add(table.id);
    else if (table.isRestoring) return false;
    else if (kind.endsWith('-column')) return this.#alter(table, kind);
    else if (kind.endsWith('-overwrite')) this.#overwrite(table, kind);
    else table.partitions = table.partitions.map((one, at) => this.#written(table, one, at, kind));
    return true;
  }

  /** A change of columns leaves the versions of the partitions alone. */
  #alter(table: Table, kind: TableAct['kind']): boolean {
    const last = table.columns.at(-1) ?? '';
    if (kind !== 'add-column' && last === 'id') return false;
    if (kind !== 'add-column') table.partitions = withoutColumn(table.partitions, last);
    if (kind === 'add-column') table.columns = [...table.columns, `c${++this.#lastValue}`];
    if (kind === 'drop-column') table.columns = table.columns.slice(0, -1);
    table.schemaVersion += kind === 'replace-column' ? 2 : 1;
    return true;
  }

  /** INSERT and UPDATE touch the first partition. TRUNCATE replaces each partition with a new one. */
  #written(table: Table, partition: Partition, at: number, kind: TableAct['kind']): Partition {
    const { rows, version } = partition;
    const written = this.#starrocks.clock.now;
    const others = () => rows.map(() => this.#row(table.columns));
    if (kind === 'truncate')
      return { ...partition, id: this.#catalog.nextId(), version: 1, written, rows: [] };
    if (kind === 'refill')
      return { ...partition, id: this.#catalog.nextId(), written, rows: others() };
    if (at > 0) return partition;
    const now = kind === 'insert' ? [...rows, this.#row(table.columns)] : others();
    return { ...partition, version: version + 1, written, rows: now };
  }

  #row(columns: readonly string[]): Row {
    return Object.fromEntries(columns.map(column => [column, ++this.#lastValue]));
  }

  /** A table `orders` has a primary key and two partitions. A table `gen` has a generated column. */
  #createTable(fullName: string): Table {
    const [databaseName = '', name = ''] = fullName.split('.');
    const database = this.#catalog.createDatabase(databaseName);
    const isPartitioned = name === 'orders';
    const columns = ['id', 'v', ...(name === 'gen' ? [GENERATED_COLUMN] : [])];
    const table: Table = {
      id: this.#catalog.nextId(),
      name,
      keys: isPartitioned ? 'PRIMARY' : 'DUPLICATE',
      isPartitioned,
      columns,
      schemaVersion: 0,
      partitions: (isPartitioned ? ['p1', 'p2'] : [name]).map(partition => ({
        name: partition,
        id: this.#catalog.nextId(),
        version: 2,
        written: this.#starrocks.clock.now,
        rows: [this.#row(columns), this.#row(columns)],
      })),
      isRestoring: false,
      bornOn: this.#catalog.id,
      source: null,
    };
    database.tables = [...database.tables, table];
    return table;
  }
}
