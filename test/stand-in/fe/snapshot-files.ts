import { createHash } from 'node:crypto';

/** A table in a snapshot. It has one partition with one tablet. */
export interface SnapshotTable {
  readonly name: string;
  readonly partition: { readonly name: string; readonly id: number; readonly version: number };
  /** The content of its data file; null if it has no rows. */
  readonly data: string | null;
}

export interface Snapshot {
  readonly name: string;
  readonly database: string;
  /** `2026-12-24-01-00-00-123` */
  readonly timestamp: string;
  readonly tables: readonly SnapshotTable[];
  /** The content of `__meta`, which only a restore reads. */
  readonly meta: string;
  /** `file.encoding` of the leader. ASCII writes `?` for every other character. */
  readonly encoding: 'ASCII' | 'UTF-8';
}

/** Contents by the name below `__ss_NAME/`. */
export type Files = Readonly<Record<string, string>>;

const DATABASE = 10_088;
export const ROWSET = '020000000000006fe74d23c27f449f34fcc21b98d5953284';

const idsOf = ({ partition: { id } }: Pick<SnapshotTable, 'partition'>) => ({
  table: id - 2,
  index: id - 1,
  tablet: id + 1,
});

/** Returns the folder of the tablet of a table, below `__ss_NAME/`. */
export function tabletFolder(of: Pick<SnapshotTable, 'partition'>): string {
  const { table, index, tablet } = idsOf(of);
  return `__ss_content/__db_${DATABASE}/__tbl_${table}/__part_${of.partition.id}/__idx_${index}/__${tablet}`;
}

/** StarRocks puts the MD5 of each file behind its name. */
const withChecksums = (files: readonly (readonly [name: string, content: string])[]): Files =>
  Object.fromEntries(
    files.map(([name, text]) => [`${name}.${createHash('md5').update(text).digest('hex')}`, text]),
  );

/** Returns the files that BEs upload (transcripts/4.1/backup/bucket.txt). */
export const tabletFiles = ({ tables }: Pick<Snapshot, 'tables'>): Files =>
  withChecksums(
    tables.flatMap(table => {
      const [folder, { tablet }] = [tabletFolder(table), idsOf(table)];
      return [
        ...(table.data === null ? [] : [[`${folder}/${ROWSET}_0.dat`, table.data] as const]),
        [`${folder}/${tablet}.dcgs_snapshot`, `columns of ${tablet}`] as const,
        [`${folder}/${tablet}.hdr`, `header of ${tablet}`] as const,
      ];
    }),
  );

/** Returns the two files that the leader uploads last. */
export function infoFiles({ name, database, timestamp, tables, meta, encoding }: Snapshot): Files {
  const info = JSON.stringify({
    database,
    name,
    id: DATABASE,
    meta_version: 92,
    starrocks_meta_version: 4,
    backup_result: 'succeed',
    backup_objects: Object.fromEntries(tables.map(table => [table.name, described(table)])),
  });
  return withChecksums([
    ['__meta', meta],
    [`__info_${timestamp}`, encoding === 'ASCII' ? info.replace(/\P{ASCII}/gu, '?') : info],
  ]);
}

/** BackupJobInfo.toJson */
function described(of: SnapshotTable): object {
  const { name, id, version } = of.partition;
  const { table, index, tablet } = idsOf(of);
  const indexes = {
    [of.name]: {
      id: index,
      schema_hash: 1,
      tablets_order: [`${tablet}`],
      tablets: { [tablet]: [] },
    },
  };
  const subPartitions = { [id]: { id, version, indexes } };
  return {
    id: table,
    partitions: { [name]: { id: id - 3, version, version_hash: 0, indexes: {}, subPartitions } },
  };
}
