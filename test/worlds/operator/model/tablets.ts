import { knownValue, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { TabletTroubles } from '#compiler/health/health-check.ts';
import type { BackendRow } from '#deploy/planner/world/nodes/status-rows.ts';
import { NO_METADATA_GAP } from '#deploy/planner/world/recovery/recovery-facts.ts';
import type {
  LaggingPartition,
  MetadataGap,
} from '#deploy/planner/world/recovery/recovery-types.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { tabletOn, tableWith, withTables, withTablets } from '../../../unit/planner/plan/worlds.ts';
import { majorityOf } from '../../words/nodes.ts';

/** A version is the number of the journal entry that has published a write. */
interface Replica {
  /** The BackendId. */
  readonly id: string;
  version: number;
  /** The leader counts it. */
  isListed: boolean;
  /** A disk has it, which may be unmounted. */
  exists: boolean;
  /** It has versions that the FE has forgotten, and has given out again. */
  hasDiverged: boolean;
}

interface Tablet {
  readonly table: Table;
  replicas: Replica[];
}

/** A table with one partition. */
interface Table {
  readonly name: string;
  /** The versions that the FE knows. Queries read the last one. */
  versions: number[];
  /** The last version that a client was told of. */
  acknowledged: number;
}

const TABLES = ['shop.a', 'shop.b', 'shop.c'];
export const TABLE_WITH_COUNTER = 'shop.a';

const visible = ({ versions }: Table): number => versions.at(-1) ?? 0;
const newReplica = (id: string, version: number): Replica => ({
  id,
  version,
  isListed: true,
  exists: true,
  hasDiverged: false,
});
const listed = ({ replicas }: Tablet): Replica[] => replicas.filter(one => one.isListed);
/** The replicas that the leader takes for complete. */
const complete = (tablet: Tablet): Replica[] =>
  listed(tablet).filter(one => one.version >= visible(tablet.table));
const usable = (tablet: Tablet): Replica[] => complete(tablet).filter(one => one.exists);
const idsOf = (replicas: readonly Replica[]): string[] => replicas.map(({ id }) => id);
const tablesOf = (tablets: readonly Tablet[]): string[] => [
  ...new Set(tablets.map(({ table }) => table.name)),
];

/** The tablets of a simulated cluster: the leader's books, and what the disks really hold. */
export class SimulatedTablets {
  readonly #tables: readonly Table[];
  readonly #tablets: readonly Tablet[];
  readonly wantedReplicas: number;
  /** The FE has forgotten AUTO_INCREMENT ids that rows have. */
  isCounterBehind = false;

  constructor(ids: readonly string[] = [], replicas = 1) {
    this.wantedReplicas = replicas;
    this.#tables = TABLES.slice(0, ids.length).map(name => ({
      name,
      versions: [],
      acknowledged: 0,
    }));
    this.#tablets = ids.map((_, at) => ({
      table: this.#tables[at % TABLES.length] as Table,
      replicas: [...ids, ...ids].slice(at, at + replicas).map(id => newReplica(id, 0)),
    }));
  }

  /** The data of these BEs is gone. The leader learns of that when a BE reports, or is dropped. */
  destroy(isOwner: (id: string) => boolean): void {
    for (const { replicas } of this.#tablets)
      for (const one of replicas) one.exists &&= !isOwner(one.id);
  }

  /** Tables with a tablet that no member could serve again. */
  get lostTables(): string[] {
    return tablesOf(this.#tablets.filter(tablet => usable(tablet).length === 0));
  }

  get areWhole(): boolean {
    return this.#tablets.every(tablet => usable(tablet).length >= this.wantedReplicas);
  }

  /** Returns for each tablet the members whose disks have all its acknowledged rows. */
  holders(): { readonly table: string; readonly ids: readonly string[] }[] {
    return this.#tablets.map(tablet => ({
      table: tablet.table.name,
      ids: idsOf(
        listed(tablet).filter(one => one.exists && one.version >= tablet.table.acknowledged),
      ),
    }));
  }

  /** Loads a row into each table whose tablets all have a quorum on these BEs. */
  write(version: number, working: ReadonlySet<string>): void {
    for (const table of this.#tables) {
      const takers = this.#tabletsOf(table).map(tablet =>
        usable(tablet).filter(({ id }) => working.has(id)),
      );
      if (takers.some(replicas => replicas.length < majorityOf(this.wantedReplicas))) continue;
      for (const replica of takers.flat()) replica.version = version;
      table.versions.push(version);
      table.acknowledged = version;
    }
  }

  /** The FE forgets all writes after this journal entry. The BEs keep them. */
  forgetAfter(entry: number): void {
    for (const table of this.#tables) {
      this.isCounterBehind ||= table.name === TABLE_WITH_COUNTER && visible(table) > entry;
      table.versions = table.versions.filter(version => version <= entry);
    }
  }

  /** The tables of which a member has a version that the FE does not know. */
  get tablesBehind(): string[] {
    return tablesOf(
      this.#tablets.filter(tablet =>
        listed(tablet).some(one => one.exists && one.version > visible(tablet.table)),
      ),
    );
  }

  raise(partitions: readonly LaggingPartition[]): void {
    for (const { id, be_version } of partitions)
      this.#tables.find(({ name }) => name === id)?.versions.push(be_version);
  }

  /** The FE goes on from the versions that it knows. Returns the tables that so lose rows which members still have. */
  resume(): string[] {
    const holders = this.holders();
    const behind = this.#tables.filter(table => visible(table) < table.acknowledged);
    for (const table of behind) {
      for (const { replicas } of this.#tabletsOf(table))
        for (const one of replicas) one.hasDiverged ||= one.version > visible(table);
      table.acknowledged = visible(table);
    }
    return behind.flatMap(({ name }) =>
      holders.some(one => one.table === name && one.ids.length === 0) ? [] : name,
    );
  }

  /** Returns the BackendIds, also of dropped BEs, whose disks have versions that the cluster has given out again. */
  get divergedIds(): string[] {
    return this.#tablets.flatMap(({ replicas }) =>
      idsOf(replicas.filter(one => one.exists && one.hasDiverged)),
    );
  }

  /** Updates the books. @param reporting BackendIds of the BEs that tell which tablets they have */
  hear(rows: readonly BackendRow[], reporting: ReadonlySet<string>): void {
    const members = new Set(rows.map(({ id }) => id));
    for (const { replicas } of this.#tablets)
      for (const one of replicas)
        one.isListed &&= members.has(one.id) && (one.exists || !reporting.has(one.id));
  }

  /**
   * Completes and copies replicas, and takes replicas off the BEs that `leave`. A copy needs a living source.
   * @returns the work, which is empty if StarRocks can do nothing
   */
  repairs(
    rows: readonly BackendRow[],
    leaves: (row: BackendRow) => boolean,
    works: (row: BackendRow) => boolean,
  ): (() => void)[] {
    return this.#tablets.flatMap(tablet => {
      const [current, books] = [idsOf(usable(tablet)), idsOf(listed(tablet))];
      const holders = rows.filter(({ id }) => books.includes(id));
      if (!holders.some(row => works(row) && current.includes(row.id))) return [];
      const missing = Math.max(0, this.wantedReplicas - holders.filter(row => !leaves(row)).length);
      const targets = rows
        .filter(row => works(row) && !row.is_compute_node && !leaves(row) && !holders.includes(row))
        .slice(0, missing);
      const lagging = holders.filter(row => works(row) && !current.includes(row.id));
      const surplus = Math.max(0, holders.length + targets.length - this.wantedReplicas);
      const replace = (row: BackendRow, copies: readonly Replica[]) => () => {
        tablet.replicas = [...tablet.replicas.filter(({ id }) => id !== row.id), ...copies];
      };
      return [
        ...[...targets, ...lagging].map(row =>
          replace(row, [newReplica(row.id, visible(tablet.table))]),
        ),
        ...holders
          .filter(leaves)
          .slice(0, surplus)
          .map(row => replace(row, [])),
      ];
    });
  }

  countOn(id: string): number {
    return this.#tablets.filter(({ replicas }) =>
      replicas.some(one => one.isListed && one.id === id),
    ).length;
  }

  /** Adds what the leader shows of the tablets. */
  shownIn(world: World): World {
    if (!world.cluster.known) return { ...world, replicas: NOT_READ, table_replication: NOT_READ };
    const groups = this.#tablets.map(tablet => {
      const complete_backend_ids = idsOf(complete(tablet));
      return tabletOn([], {
        tables: [tablet.table.name],
        wanted_replicas: this.wantedReplicas,
        complete_backend_ids,
        flawed_backend_ids: idsOf(listed(tablet)).filter(id => !complete_backend_ids.includes(id)),
      });
    });
    return withTables(
      withTablets({ ...world, tables_behind_backends: knownValue(this.tablesBehind) }, ...groups),
      ...this.#tables.map(({ name }) => tableWith(name, this.wantedReplicas)),
    );
  }

  /** Returns what the health checks read. */
  troubles(rows: readonly BackendRow[]): TabletTroubles {
    const alive = new Set(rows.flatMap(row => (row.alive ? row.id : [])));
    const withFewerThan = (count: number) => {
      const found = this.#tablets.filter(
        tablet => complete(tablet).filter(({ id }) => alive.has(id)).length < count,
      );
      return Object.fromEntries(tablesOf(found).map(table => [table, 1]));
    };
    const lacking_replica = withFewerThan(this.wantedReplicas);
    return {
      unreadable: withFewerThan(1),
      lacking_replica,
      missing_replicas: lacking_replica,
      in_error_state: {},
    };
  }

  /** Returns what a recovery finds if it compares the metadata with these BEs. */
  gapTo(reporting: ReadonlySet<string>): MetadataGap {
    const highest = (tablet: Tablet): number =>
      Math.max(
        -1,
        ...listed(tablet).flatMap(one => (one.exists && reporting.has(one.id) ? one.version : [])),
      );
    const partitions = this.#tables.flatMap((one): LaggingPartition[] => {
      const versions = new Set(
        this.#tabletsOf(one).flatMap(tablet => (highest(tablet) < 0 ? [] : highest(tablet))),
      );
      const [fe_version, be_version] = [visible(one), Math.max(0, ...versions)];
      const state = versions.size > 1 ? 'torn' : 'whole';
      return be_version > fe_version
        ? [{ ...partsOf(one.name), id: one.name, fe_version, be_version, state }]
        : [];
    });
    const unreadable = tablesOf(
      this.#tablets.filter(tablet => highest(tablet) < visible(tablet.table)),
    );
    const counted = this.#tables.length > 0 && partitions.every(({ state }) => state === 'torn');
    return {
      ...NO_METADATA_GAP,
      partitions,
      tables_without_replica: tablesOf(this.#tablets.filter(tablet => highest(tablet) < 0)),
      ...(counted &&
        (unreadable.includes(TABLE_WITH_COUNTER)
          ? { unread_counters: [{ table: TABLE_WITH_COUNTER, cause: 'unreadable' }] }
          : { counters: [{ ...partsOf(TABLE_WITH_COUNTER), highest_id: '100' }] })),
    };
  }

  #tabletsOf(table: Table): Tablet[] {
    return this.#tablets.filter(tablet => tablet.table === table);
  }
}

function partsOf(name: string): { readonly database: string; readonly table: string } {
  const [database = '', table = ''] = name.split('.');
  return { database, table };
}
