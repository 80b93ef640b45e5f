import { createHash } from 'node:crypto';

/** A partition of a backup whose rows were counted. */
export interface SamplePartition {
  readonly database: string;
  readonly table: string;
  /** Its name; null if it is the whole table. */
  readonly partition: string | null;
  /** The size of one replica. */
  readonly bytes: number;
  /** The original has not been written to since the backup, so its values can be compared too. */
  readonly unchanged: boolean;
}

/** A proof restores no more than this, unless each partition is larger. */
const ENOUGH_BYTES = 4 * 2 ** 30;
const MAX_TABLES = 5;
/** The share of the fullest BE's free space that a proof may use. */
const MAX_SHARE_OF_FREE_SPACE = 0.1;

/**
 * Chooses partitions of one database, one for each table, so that even a large cluster can prove a backup.
 * @param seed a different seed chooses different partitions
 * @param free the free bytes of the fullest BE
 */
export function chooseSample(all: readonly SamplePartition[], seed: string, free: number): SamplePartition[] {
  const place = ({ database, table, partition }: SamplePartition): string =>
    createHash('sha256')
      .update(JSON.stringify([seed, database, table, partition]))
      .digest('hex');
  const order = all
    .filter(({ bytes }) => bytes <= MAX_SHARE_OF_FREE_SPACE * free)
    .map(one => ({ one, rank: `${one.unchanged ? 0 : 1}${place(one)}` }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .map(({ one }) => one);
  const smallest = order.toSorted((a, b) => a.bytes - b.bytes)[0];
  const first = order.find(({ bytes }) => bytes <= ENOUGH_BYTES) ?? smallest;
  const chosen = first === undefined ? [] : [first];
  let left = Math.min(ENOUGH_BYTES, MAX_SHARE_OF_FREE_SPACE * free) - (first?.bytes ?? 0);
  for (const one of order) {
    const isNew = one.database === first?.database && chosen.every(({ table }) => table !== one.table);
    if (!isNew || one.bytes > left || chosen.length === MAX_TABLES) continue;
    chosen.push(one);
    left -= one.bytes;
  }
  return chosen;
}
