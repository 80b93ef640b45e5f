import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PublishedVersions } from './heartbeat-message.ts';

/** Stores the highest version of each partition, and returns the ids of those for which the leader has a lower one. */
export function partitionsAheadOf(storage: string, told: PublishedVersions): string[] {
  const file = join(storage, 'meta', 'versions.json');
  const text = existsSync(file) ? readFileSync(file, 'utf8') : null;
  const stored: PublishedVersions | null = text === null ? null : JSON.parse(text);
  const own = stored?.recoveries === told.recoveries ? stored.by_partition : {};

  const ahead = Object.entries(told.by_partition).flatMap(([id, version]) =>
    (own[id] ?? 0) > version ? id : [],
  );
  const highest = { ...told.by_partition, ...Object.fromEntries(ahead.map(id => [id, own[id]])) };
  const updated = JSON.stringify({ ...told, by_partition: highest });

  if (
    updated !== text &&
    Object.keys(highest).length > 0 &&
    existsSync(join(storage, 'cluster_id'))
  ) {
    mkdirSync(join(storage, 'meta'), { recursive: true });
    writeFileSync(`${file}.new`, updated);
    renameSync(`${file}.new`, file);
  }
  return ahead;
}
