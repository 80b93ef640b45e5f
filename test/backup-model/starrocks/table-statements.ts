import { md5 } from '../bucket.ts';
import {
  analysisError,
  type Catalog,
  type Database,
  Refusal,
  type Row,
  rename,
  type Table,
  timeText,
} from './catalog.ts';
import type { Rows, Statement } from './starrocks.ts';

const OWN_DATABASES = { 1: 'information_schema', 100: 'sys', 9000: '_statistics_' };

/** The statements that read and change databases and tables. */
export const TABLE_STATEMENTS: readonly Statement[] = [
  [
    /^SHOW PROC '\/dbs'$/,
    ({ catalog }) =>
      [
        ...Object.entries(OWN_DATABASES),
        ...[...catalog.databases.values()].map(({ id, name }) => [`${id}`, name]),
      ].map(([id = '', name = '']) => ({
        DbId: id,
        DbName: name,
        Quota: '8388608.000 TB',
        ReplicaQuota: NO_LIMIT,
      })),
  ],
  [
    /^SHOW PROC '\/dbs\/(\d+)'$/,
    ({ catalog }, id) =>
      (id in OWN_DATABASES ? [] : databaseOfId(catalog, id).tables).map(table => ({
        TableId: String(table.id),
        TableName: table.name,
        State: table.isRestoring ? 'RESTORE' : 'NORMAL',
        Type: 'OLAP',
      })),
  ],
  [
    /^SHOW PROC '\/dbs\/(\d+)\/(\d+)\/partitions'$/,
    ({ catalog }, database, id) => {
      const table = tableOfId(catalog, database, id);
      const key = table.isPartitioned ? 'id' : '';
      return table.partitions.map(({ name }) => ({
        PartitionName: name,
        PartitionKey: key,
        ReplicationNum: '1',
      }));
    },
  ],
  [
    /^SHOW PROC '\/dbs\/(\d+)\/(\d+)\/index_schema'$/,
    ({ catalog }, database, id) => {
      const { name, schemaVersion } = tableOfId(catalog, database, id);
      return [{ IndexName: name, SchemaVersion: String(schemaVersion) }];
    },
  ],
  [
    /^SELECT [\w, ]+ FROM information_schema\.partitions_meta WHERE DB_NAME = '(\w+)'$/,
    ({ catalog }, database) =>
      (catalog.databases.get(database)?.tables ?? []).flatMap(partitionRows),
  ],
  [
    /^ADMIN SET TABLE (\w+)\.(\S+) PARTITION \((\d+)\) VERSION TO (\d+);?$/,
    ({ catalog, clock }, database, name, id, version) => {
      const table = catalog.table(database, name);
      table.partitions = table.partitions.map(one =>
        one.id === Number(id)
          ? { ...one, version: Number(version), unpublished: 0, written: clock.now }
          : one,
      );
    },
  ],
  [
    /^(SELECT \d+ AS part, COUNT\(\*\) AS found FROM .*)$/,
    ({ catalog }, selects) => countRows(catalog, selects),
  ],
  [
    /^SELECT COUNT\(\*\) AS found, SUM\(CAST\(xx_hash3_64\((.*)\) AS LARGEINT\)\) AS hash FROM (.*)$/,
    ({ catalog }, values, from) => {
      const columns = [...values.matchAll(/CAST\((\w+) AS STRING\)/g)].map(([, name = '']) => name);
      const rows = readRows(catalog, from, columns).map(row =>
        columns.map(name => row[name] ?? '~').join(),
      );
      return [{ found: String(rows.length), hash: md5(rows.sort().join(';')) }];
    },
  ],
  [
    /^DESC (\w+)\.(\S+)$/,
    ({ catalog }, database, name) =>
      catalog.table(database, name).columns.map(column => {
        const isKey = column === 'id';
        return {
          Field: column,
          Type: 'int',
          Null: isKey ? 'NO' : 'YES',
          Key: `${isKey}`,
          Default: 'NULL',
          Extra: '',
        };
      }),
  ],
  [
    /^SHOW CREATE TABLE (\w+)\.(\S+)$/,
    ({ catalog }, database, name) => [
      { Table: name, 'Create Table': createText(catalog.table(database, name)) },
    ],
  ],
  [
    /^CREATE DATABASE (IF NOT EXISTS )?(\w+)$/,
    ({ catalog }, ifNotExists, name) => {
      if (ifNotExists === '' && catalog.databases.has(name))
        throw new Refusal(`Can't create database '${name}'; database exists`);
      catalog.createDatabase(name);
    },
  ],
  [/^DROP DATABASE IF EXISTS (\w+)$/, ({ catalog }, name) => void catalog.databases.delete(name)],
  [
    /^DROP TABLE IF EXISTS (\w+)\.(\S+) FORCE$/,
    ({ catalog }, name, table) => {
      const database = catalog.database(name);
      database.tables = database.tables.filter(one => one.name !== table);
    },
  ],
  [
    /^ALTER TABLE (\w+)\.(\w+) SET \('([\w.]+)' = '([^']*)'\);?$/,
    ({ catalog }, database, name, key, value) => {
      const table = normalTable(catalog, database, name);
      table.properties = { ...table.properties, [key]: value };
    },
  ],
  [
    /^ALTER TABLE (\w+)\.(\w+) RENAME (\w+)$/,
    ({ catalog }, database, name, to) => {
      const table = normalTable(catalog, database, name);
      if (catalog.database(database).tables.some(one => one.name === to))
        throw new Refusal(`Table name[${to}] is already used`);
      rename(table, to);
    },
  ],
  [
    /^ALTER TABLE (\w+)\.(\w+) SWAP WITH (\w+)$/,
    ({ catalog }, database, name, otherName) => {
      const [one, other] = [
        normalTable(catalog, database, name),
        normalTable(catalog, database, otherName),
      ];
      rename(one, otherName);
      rename(other, name);
    },
  ],
];

const NO_LIMIT = '9223372036854775807';

function databaseOfId(catalog: Catalog, id: string): Database {
  for (const database of catalog.databases.values())
    if (database.id === Number(id)) return database;
  throw new Refusal(`Unknown database id or name "${id}"`);
}

function tableOfId(catalog: Catalog, database: string, id: string): Table {
  const table = databaseOfId(catalog, database).tables.find(one => one.id === Number(id));
  if (table === undefined) throw new Refusal(`unknown table id or name "${id}"`);
  return table;
}

function normalTable(catalog: Catalog, database: string, name: string): Table {
  const table = catalog.table(database, name);
  if (table.isRestoring) throw analysisError("Table state is not NORMAL: 'RESTORING'.");
  return table;
}

const partitionRows = (table: Table): Rows =>
  table.partitions
    .concat(table.temporaryPartition ?? [])
    .map(({ name, id, version, unpublished = 0, written, rows }) => ({
      TABLE_NAME: table.name,
      PARTITION_NAME: name,
      PARTITION_ID: String(id),
      VISIBLE_VERSION: String(version),
      VISIBLE_VERSION_TIME: timeText(written),
      NEXT_VERSION: String(version + unpublished + 1),
      DATA_SIZE: String(100 * rows.length),
      REPLICATION_NUM: '1',
      IS_TEMP: id === table.temporaryPartition?.id ? '1' : '0',
    }));

function countRows(catalog: Catalog, selects: string): Rows {
  return selects.split(' UNION ALL ').map(select => {
    const [, part = '', from = ''] =
      /^SELECT (\d+) AS part, COUNT\(\*\) AS found FROM (.*)$/.exec(select) ?? [];
    return { part, found: String(readRows(catalog, from, []).length) };
  });
}

/** @param from such as `shop.orders PARTITION (p1)` */
function readRows(catalog: Catalog, from: string, columns: readonly string[]): Row[] {
  const [, database, name, partition] = /^(\w+)\.(\S+)(?: PARTITION \((\w+)\))?$/.exec(from) ?? [];
  if (database === undefined || name === undefined)
    throw new Error(`The model cannot read from ${from}`);
  const table = normalTable(catalog, database, name);
  const unknown = columns.find(column => !table.columns.includes(column));
  if (unknown !== undefined) throw analysisError(`Column '${unknown}' cannot be resolved.`);
  const partitions = table.partitions.filter(
    one => partition === undefined || one.name === partition,
  );
  if (partitions.length === 0)
    throw analysisError(`Unknown partition '${partition}' in table '${name}'.`);
  return partitions.flatMap(({ rows }) => rows);
}

const createText = ({ name, columns, keys, properties = {} }: Table): string =>
  [
    `CREATE TABLE \`${name}\` (`,
    columns.map(column => `  \`${column}\` int(11) NULL COMMENT ""`).join(',\n'),
    ') ENGINE=OLAP ',
    `${keys} KEY(\`id\`)`,
    'DISTRIBUTED BY HASH(`id`) BUCKETS 1 ',
    'PROPERTIES (',
    ...Object.entries(properties).map(([key, value]) => `"${key}" = "${value}",`),
    '"compression" = "LZ4",',
    '"replication_num" = "1"',
    ');',
  ].join('\n');
