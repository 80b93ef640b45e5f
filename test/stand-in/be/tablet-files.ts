import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type { HeldTablet, TabletOrders } from './heartbeat-message.ts';

/** Stores the leader's tablets in `data/<shard>/<tablet>`, and returns all that are there. An old version changes nothing. */
export function keepTablets(
  storage: string,
  { tablets, drops_unknown }: TabletOrders,
): HeldTablet[] {
  const shard = join(storage, 'data', '0');
  const fileOf = (id: number | string): string => join(shard, String(id), 'rows.json');
  const read = (id: number | string): HeldTablet | null =>
    existsSync(fileOf(id)) ? JSON.parse(readFileSync(fileOf(id), 'utf8')) : null;
  mkdirSync(shard, { recursive: true });
  for (const tablet of tablets) {
    if ((read(tablet.id)?.rows.length ?? -1) >= tablet.rows.length) continue;
    mkdirSync(join(shard, String(tablet.id)), { recursive: true });
    writeFileSync(`${fileOf(tablet.id)}.new`, JSON.stringify(tablet));
    renameSync(`${fileOf(tablet.id)}.new`, fileOf(tablet.id));
  }
  for (const name of drops_unknown ? readdirSync(shard) : [])
    if (tablets.every(({ id }) => String(id) !== name))
      rmSync(join(shard, name), { recursive: true });
  return readdirSync(shard).flatMap(name => read(name) ?? []);
}
