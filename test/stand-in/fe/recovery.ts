import type { Heartbeat } from '../be/heartbeat-message.ts';
import { asks, type CatalogRule, changes, plain, TABLE, table } from './catalog-rule.ts';
import { addFrontend, type Backend, type ClusterState, emptyState } from './cluster-state.ts';
import type { FrontendProcess } from './frontend-process.ts';
import { onSystem } from './privileges.ts';
import { definedTables, tabletsOf } from './replicas.ts';
import type { Identity } from './replication.ts';
import type { Table } from './rows.ts';
import { withTable } from './written-tables.ts';

/** The rows of clients are in the FEs' state. With this variable the BEs store them too, so that they can be ahead. */
export const hasTabletsOnDisk = process.env['STANDIN_TABLETS_ON_DISK'] !== undefined;

/** NodeMgr.resetFrontends. No BE has reported to this leader yet. */
export function withOnlyFrontend(
  state: ClusterState,
  { name, host, edit_log_port }: Identity,
): ClusterState {
  const alone = addFrontend({ ...state, frontends: [] }, name, host, edit_log_port, 'FOLLOWER');
  return {
    ...alone,
    recoveries: (state.recoveries ?? 0) + 1,
    frontends: alone.frontends.map(fe => ({ ...fe, joined: true })),
    backends: alone.backends.map(be => ({ ...be, alive: false, held: [], ahead: [] })),
  };
}

const writtenTables = ({ databases = {} }: ClusterState) =>
  Object.entries(databases).flatMap(([database, tables]) =>
    Object.entries(tables).map(([name, one]) => [`${database}.${name}`, one] as const),
  );

export function tabletOrdersFor(
  { replication, config }: FrontendProcess,
  be: Backend,
): Pick<Heartbeat, 'orders' | 'published'> {
  const state = replication.state ?? emptyState;
  if (!hasTabletsOnDisk) {
    const versions = writtenTables(state).flatMap(([, { backends, partition }]) =>
      backends.includes(be.id) && partition.version > 1 ? [[partition.id, partition.version]] : [],
    );
    return {
      published: { recoveries: state.recoveries ?? 0, by_partition: Object.fromEntries(versions) },
    };
  }
  const tablets = definedTables(state).flatMap(defined => {
    const written = state.databases?.[defined.database]?.[defined.table];
    if (written?.backends.includes(be.id) !== true) return [];
    return tabletsOf(state, defined).map(({ id }) => ({
      id,
      table_id: written.id,
      rows: written.rows,
    }));
  });
  return {
    orders: {
      tablets,
      drops_unknown: Number(config.get('tablet_report_drop_tablet_delay_sec')) <= 120,
    },
  };
}

const heldTablets = ({ backends }: ClusterState) =>
  backends.flatMap(({ alive, held = [] }) => (alive ? held : []));

/** Returns the version of a replica that its BE has reported; 0 if it has reported none. */
export const reportedVersion = ({ backends }: ClusterState, be: number, tablet: number): number =>
  (backends.find(({ id }) => id === be)?.held?.find(({ id }) => id === tablet)?.rows.length ?? -1) +
  1;

/** The output of the script that compares the versions of replicas with those of their partitions. */
export function tablesBehindRows(state: ClusterState, leader: string): Table {
  const alive = state.backends.filter(be => be.alive && be.kind === 'backend');
  const behind = writtenTables(state).flatMap(([name, { id, partition, rows }]) => {
    const isBehind = alive.some(
      ({ ahead = [], held = [] }) =>
        ahead.includes(String(partition.id)) ||
        held.some(tablet => tablet.table_id === id && tablet.rows.length > rows.length),
    );
    return isBehind ? name : [];
  });
  const silent = alive.flatMap(({ host, reported_to }) => (reported_to === leader ? [] : host));
  return { columns: ['result'], rows: [[JSON.stringify({ behind, silent, ledMs: 0 })]] };
}

export const RECOVERY_RULES: readonly CatalogRule[] = [
  [
    `ADMIN SET TABLE ${TABLE} PARTITION \\(\\d+\\) VERSION TO (\\d+)`,
    ([database, name, version]) =>
      changes(onSystem(), state =>
        withTable(state, { database: plain(database), table: plain(name) }, one => ({
          ...one,
          rows:
            heldTablets(state).find(
              ({ table_id, rows }) => table_id === one.id && rows.length + 1 === Number(version),
            )?.rows ?? [],
        })),
      ),
  ],
  [
    'SELECT TABLE_ID, NUM_ROW, STATE FROM information_schema\\.be_tablets WHERE TABLET_ID = (\\d+)',
    ([wanted]) =>
      asks(onSystem(), state =>
        table(
          'TABLE_ID NUM_ROW STATE',
          heldTablets(state).flatMap(({ id, table_id, rows }) =>
            id === Number(wanted) ? [[String(table_id), String(rows.length), 'RUNNING']] : [],
          ),
        ),
      ),
  ],
];
