import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type { Disk, NodeType } from './heartbeat-message.ts';

/** One folder of storage_root_path. */
export interface StoragePath {
  readonly path: string;
  readonly medium: 'HDD' | 'SSD';
  /** It had no data of a cluster when the BE started. */
  readonly empty: boolean;
}

/**
 * Reads `/d1,medium:HDD;/d2,medium:SSD` (options.cpp). Throws if a path cannot be written. A BE needs all paths; to a
 * compute node they are only a cache, and it goes on without those that are missing (starrocks_main.cpp).
 */
export function openStorage(text: string, type: NodeType): readonly StoragePath[] {
  const wanted = text
    .split(';')
    .filter(part => part.trim() !== '')
    .map(parsePath)
    .map(one => ({ ...one, empty: idOf(one.path) === '' }));
  const paths = wanted.filter(({ path }) => existsSync(path));
  if (type === 'BE' && (paths.length === 0 || paths.length < wanted.length)) {
    throw new Error(`parse config storage path failed, path=${text}`);
  }
  for (const { path, empty } of paths) {
    try {
      accessSync(path, constants.W_OK);
    } catch {
      throw new Error(`read write test file failed, path=${path}`);
    }
    for (const folder of ['data', 'tmp', 'meta'])
      mkdirSync(join(path, folder), { recursive: true });
    if (!empty) openHeaders(path);
    // StarRocks creates it empty, long before it knows a cluster (cluster_id_mgr.cpp).
    if (!existsSync(file(path))) writeFileSync(file(path), '');
  }
  return paths;
}

/** Writes and deletes a file in each folder, as a BE does every 5 s to test its disks (DataDir::health_check). */
export function testDisks(paths: readonly StoragePath[]): void {
  for (const { path } of paths) {
    try {
      writeFileSync(join(path, '.testfile'), '');
      rmSync(join(path, '.testfile'));
    } catch {
      // A BE runs on with a disk that fails.
    }
  }
}

const HEADERS = 'the headers of all tablets\n';

/** RocksDB puts the headers of tablets into an .sst file at the second start, and checks its size at each later one. */
function openHeaders(path: string): void {
  const table = join(path, 'meta', '000012.sst');
  if (!existsSync(table)) writeFileSync(table, HEADERS);
  const { length } = readFileSync(table);
  if (length >= HEADERS.length) return;
  throw new Error(
    `init path failed, error=Corruption: Corruption: file is too short (${length} bytes) to be an sstable${table} in file ${path}/meta/MANIFEST-000014;`,
  );
}

function parsePath(part: string): Omit<StoragePath, 'empty'> {
  const [path = '', ...properties] = part.trim().split(',');
  const medium = properties.find(property => /^medium:/i.test(property.trim()));
  return { path: path.trim(), medium: /ssd/i.test(medium ?? '') ? 'SSD' : 'HDD' };
}

const file = (path: string): string => join(path, 'cluster_id');

const idOf = (path: string): string =>
  existsSync(file(path)) ? (readFileSync(file(path), 'utf8').split('-')[0]?.trim() ?? '') : '';

/** Returns the cluster id of the storage; null if it is new. Throws if two paths belong to different clusters. */
export function readClusterId(paths: readonly StoragePath[]): string | null {
  const ids = new Set(paths.map(({ path }) => idOf(path)));
  ids.delete('');
  if (ids.size > 1)
    throw new Error(`multiple cluster ids is not equal. id_set=${[...ids].join(',')}`);
  return [...ids][0] ?? null;
}

/** `<cluster id>-<release>`, as cluster_id_mgr.cpp writes it. */
export function writeClusterId(
  paths: readonly StoragePath[],
  clusterId: string,
  release: string,
): void {
  for (const { path } of paths) writeFileSync(file(path), `${clusterId}-${release}`);
}

export const disksOf = (paths: readonly StoragePath[]): readonly Disk[] =>
  paths.map(({ path, medium }) => {
    const { bavail, blocks, bsize } = statfsSync(path);
    return { path, medium, free: bavail * bsize, total: blocks * bsize };
  });
