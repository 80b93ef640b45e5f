import { md5 } from '../bucket.ts';
import type { Database, Partition, Table } from './catalog.ts';

/** A file of a snapshot, as StarRocks uploads it. */
export interface SnapshotFile {
  readonly key: string;
  readonly body: string;
  readonly etag: string;
  readonly kind: 'info' | 'meta' | 'header' | 'data' | 'dcgs';
  /** The id of its partition; null for a file of the whole snapshot. */
  readonly partition: number | null;
}

/** The tables of a database at one moment, and the files that hold them. */
export interface Snapshot {
  readonly name: string;
  readonly timestamp: string;
  readonly database: string;
  readonly tables: readonly Readonly<Table>[];
  readonly files: readonly SnapshotFile[];
}

export const snapshotFolder = (repository: string, snapshot: string): string =>
  `__starrocks_repository_${repository}/__ss_${snapshot}/`;

/** Each partition has one tablet, and all its rows are in one data file. */
const tabletOf = ({ id }: Partition): number => id + 500_000;

export function takeSnapshot(
  {
    name,
    repository,
    created,
  }: { readonly name: string; readonly repository: string; readonly created: number },
  database: Database,
  tables: readonly Table[],
  encoding: 'ASCII' | 'UTF-8' = 'UTF-8',
): Snapshot {
  const info = infoText(name, database, tables);
  const timestamp = new Date(created).toISOString().slice(0, -1).replaceAll(/\D/g, '-');
  const file = (
    kind: SnapshotFile['kind'],
    path: string,
    body: string,
    partition: number | null,
  ): SnapshotFile => {
    const etag = md5(body);
    return {
      key: `${snapshotFolder(repository, name)}${path}.${etag}`,
      body,
      etag,
      kind,
      partition,
    };
  };
  const filesOf = (table: Table, partition: Partition): SnapshotFile[] => {
    const { id, rows, version } = partition;
    const tablet = tabletOf(partition);
    const folder = `__ss_content/__db_${database.id}/__tbl_${table.id}/__part_${id}/__idx_${table.id + 1}/__${tablet}/`;
    const isPrimary = table.keys === 'PRIMARY';
    return [
      file(
        'header',
        `${folder}${isPrimary ? 'meta' : `${tablet}.hdr`}`,
        `tablet ${tablet} at ${version}`,
        id,
      ),
      ...(isPrimary
        ? []
        : [file('dcgs', `${folder}${tablet}.dcgs_snapshot`, table.columns.join(), id)]),
      ...(rows.length === 0
        ? []
        : [file('data', `${folder}0200${version}_0.dat`, JSON.stringify(rows), id)]),
    ];
  };
  const files = [
    ...tables.flatMap(table => table.partitions.flatMap(partition => filesOf(table, partition))),
    file('meta', '__meta', `the definitions of ${name}`, null),
    file(
      'info',
      `__info_${timestamp}`,
      encoding === 'ASCII' ? info.replace(/\P{ASCII}/gu, '?') : info,
      null,
    ),
  ];
  return {
    name,
    timestamp,
    database: database.name,
    tables: tables.map(table => ({ ...table, temporaryPartition: undefined })),
    files,
  };
}

function infoText(name: string, database: Database, tables: readonly Table[]): string {
  const partitionInfo = (table: Table, partition: Partition) => {
    const { id, version } = partition;
    const indexes = { [table.name]: { id: table.id + 1, tablets: { [tabletOf(partition)]: [] } } };
    return [
      partition.name,
      { indexes: {}, id, version, subPartitions: { [id]: { indexes, id, version } } },
    ];
  };
  const objects = tables.map(table => [
    table.name,
    {
      partitions: Object.fromEntries(table.partitions.map(one => partitionInfo(table, one))),
      id: table.id,
    },
  ]);
  return JSON.stringify({
    database: database.name,
    name,
    backup_result: 'succeed',
    id: database.id,
    backup_objects: Object.fromEntries(objects),
  });
}
