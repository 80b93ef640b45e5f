import { plural, someNames } from '#compiler/diagnostics/counted.ts';
import { visible } from '../safe-text/visible.ts';
import { type Backup, begunIn } from '../starrocks/backup/manifest.ts';
import { timeText } from './bucket-run.ts';

/** Returns a line for each backup: when it was begun, its name, and what it holds and lacks. */
export function listText(backups: readonly Backup[]): string {
  if (backups.length === 0) return 'The bucket has no backup of this cluster. `npm run backup` makes one.';
  return backups.map(line).join('\n');
}

/** Databases that are named with their tables. */
const NAMED = 8;

/** Returns the backups, what one of them holds, and how to bring it back. @param from its name; the newest by default */
export function contentText(backups: readonly Backup[], from?: string): string {
  const chosen = from === undefined ? backups[0] : backups.find(({ name }) => name === from);
  if (chosen === undefined) return listText(backups);
  const databases = Object.entries(chosen.databases);
  const [database = 'sales', { tables = [] } = {}] = databases[0] ?? [];
  return [
    listText(backups),
    '',
    `${chosen.name} holds:`,
    ...databases.slice(0, NAMED).map(([name, { tables: all }]) => visible(`  ${name}: ${someNames(all, 5)}`)),
    ...(databases.length > NAMED ? [`  and ${plural(databases.length - NAMED, 'more database')}`] : []),
    '',
    visible(`To bring a table back:  npm run restore -- ${database}.${tables[0] ?? 'orders'}`),
    visible(`A database:             npm run restore -- ${database}`),
    'Everything, on an empty cluster:  npm run restore -- all',
  ].join('\n');
}

function line({ name, databases, missing, proven, cluster_snapshot: path }: Backup): string {
  if (path !== undefined) return visible(`${timeText(begunIn({ name }).toISOString())}  the whole cluster, in ${path}`);
  const tables = Object.values(databases).flatMap(one => one.tables);
  const holds = `${plural(Object.keys(databases).length, 'database')}, ${plural(tables.length, 'table')}`;
  const lacks = missing.length === 0 ? '' : `, WITHOUT ${missing.map(({ what }) => what).join(', ')}`;
  return visible(`${timeText(begunIn({ name }).toISOString())}  ${name}  ${holds}${proven ? ', proven' : ''}${lacks}`);
}
