import { LossCounter } from './check-files.ts';
import { type SnapshotLocation, writeFileList } from './file-list.ts';
import type { FileList } from './manifest.ts';
import type { RowCounts } from './row-counts.ts';
import { readSnapshotInfo, snapshotPartitionVersions } from './snapshot-info.ts';

/**
 * Lists the objects of a snapshot, and writes the list into its backup's folder. The list cannot reveal files that were
 * lost earlier, so it is also compared with the tablets that StarRocks copied and with their row counts.
 */
export async function recordSnapshotFiles(listed: SnapshotLocation, counts: RowCounts): Promise<FileList> {
  /** By tablet id: whether the tablet has a data file. */
  const tablets = new Map<number, boolean>();
  let hasMeta = false;
  const list = await writeFileList(listed, ({ name }) => {
    hasMeta ||= name.startsWith('__meta.');
    const id = Number(/\/__(\d+)\/[^/]+$/.exec(name)?.[1]);
    if (tablets.get(id) !== true) tablets.set(id, name.includes('.dat.'));
  });
  const info = await readSnapshotInfo(listed.bucket, listed.snapshot);
  const gaps = new LossCounter();
  if (info === null) gaps.add({ table: null, count: 1, first: '__info is missing or cannot be read' });
  if (!hasMeta) gaps.add({ table: null, count: 1, first: '__meta is missing' });
  const versions = info && snapshotPartitionVersions(info);
  const folders: [string, string][] = [];
  for (const [table, { id, partitions }] of Object.entries(info?.backup_objects ?? {})) {
    folders.push([table, `__ss_content/__db_${info?.id}/__tbl_${id}/`]);
    for (const [name, partition] of Object.entries(partitions)) {
      const parts = [partition, ...Object.values(partition.subPartitions ?? {})];
      const ids = parts.flatMap(one => Object.values(one.indexes)).flatMap(one => Object.keys(one.tablets).map(Number));
      const lost = ids.filter(tablet => !tablets.has(tablet));
      const [version, rows = 0] = counts[table]?.[name] ?? [];
      if (lost.length > 0) gaps.add({ table, count: lost.length, first: `the tablet ${lost[0]} is missing` });
      else if (
        rows > 0 &&
        version === versions?.get(table)?.get(name)?.version &&
        !ids.some(tablet => tablets.get(tablet))
      )
        gaps.add({ table, count: 1, first: `the data files of the partition ${name} are missing` });
    }
  }
  return { ...list, folders: Object.fromEntries(folders), gaps: gaps.all };
}
