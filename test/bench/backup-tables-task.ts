/** The benchmark `backup-tables`. Its process also holds the model's StarRocks and bucket, so the peak is an upper bound. */
import { Warehouse } from '../backup-model/warehouse.ts';
import { BACKUP_LIMIT_MIB, peakMib } from './peak-memory.ts';

const [TABLES, PARTITIONS, WRITTEN] = [2000, 5, 20];

const warehouse = new Warehouse();
const names = (prefix: string, length: number): string[] =>
  Array.from({ length }, (_, at) => `${prefix}${at}`);
const load = (tables: number): void =>
  warehouse.starrocks.load(
    'dw',
    Object.fromEntries(names('t', tables).map(name => [name, 1])),
    names('p', PARTITIONS),
  );

const KINDS = /COUNT(?=\(\*\) AS found FROM dw\.)|^DESC|^SHOW CREATE TABLE|^SHOW PROC/;

async function backUp(title: string, writtenTables: number): Promise<void> {
  load(writtenTables);
  const { code, text, statements } = await warehouse.backUp();
  if (code !== 0) throw new Error(text);
  const byKind = Map.groupBy(statements, sql => KINDS.exec(sql)?.[0] ?? 'others');
  const kinds = [...byKind].map(([kind, { length }]) => `${length} ${kind}`);
  process.stdout.write(
    `${title}: ${statements.length} statements (${kinds.join(', ')}), at most ${peakMib()} MiB\n`,
  );
  const counts = byKind.get('COUNT')?.length ?? 0;
  if (counts !== writtenTables)
    throw new Error(`It sent ${counts} COUNTs for ${writtenTables} written tables.`);
  if (peakMib() >= BACKUP_LIMIT_MIB)
    throw new Error(`It took ${peakMib()} MiB. The limit is ${BACKUP_LIMIT_MIB} MiB.`);
}

await backUp(`${TABLES} tables of ${PARTITIONS} partitions, first backup`, TABLES);
await backUp('second backup', 0);
await backUp(`after writes to ${WRITTEN} tables`, WRITTEN);
