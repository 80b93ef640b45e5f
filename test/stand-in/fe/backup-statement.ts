import { isAtLeast } from '../process/release.ts';
import { bare, pairs } from './volume-statement.ts';

/** Changes repositories, and begins and ends backups. */
export type BackupStatement =
  | {
      readonly kind: 'createRepository';
      readonly repository: string;
      readonly location: string;
      readonly params: Readonly<Record<string, string>>;
    }
  | { readonly kind: 'dropRepository'; readonly repository: string }
  | {
      readonly kind: 'backup';
      readonly name: string;
      readonly database: string;
      readonly repository: string;
      /** null for the whole database. */
      readonly tables: readonly string[] | null;
      /** Seconds. */
      readonly timeout: number;
    }
  | { readonly kind: 'cancelBackup'; readonly database: string }
  | {
      readonly kind: 'restore';
      readonly name: string;
      /** Where the data comes back. */
      readonly database: string;
      readonly repository: string;
      /** null for the whole snapshot. */
      readonly tables: readonly { readonly from: string; readonly to: string }[] | null;
      readonly timestamp: string;
      readonly replicas: number;
      readonly timeout: number;
    }
  | { readonly kind: 'cancelRestore'; readonly database: string }
  /** `force`: also one that this cluster has not made, or that a broken job has left. */
  | {
      readonly kind: 'dropSnapshot';
      readonly repository: string;
      readonly name: string;
      readonly force: boolean;
    };

export type BackupQuestion =
  | { readonly kind: 'showRepositories' }
  | {
      readonly kind: 'partitionVersions';
      readonly database: string;
      readonly columns: readonly string[];
    }
  /** null for all databases. */
  | { readonly kind: 'showBackup' | 'showRestore'; readonly database: string | null }
  | { readonly kind: 'showSnapshot'; readonly repository: string; readonly name: string };

const text = `(?:"(?:[^"\\\\]|\\\\.)*"|'(?:[^'\\\\]|\\\\.)*')`;
const id = '(?:`[^`]+`|\\w+)';

/** StarRocks.g4, Backup Restore Statement. */
const grammar: readonly (readonly [
  pattern: string,
  make: (parts: readonly string[]) => BackupStatement | BackupQuestion,
  since?: string,
])[] = [
  [
    `CREATE REPOSITORY (${id}) WITH BROKER ON LOCATION (${text})(?: PROPERTIES ?(\\(.*\\)))?`,
    ([repository = '', location = '', properties = '']) => ({
      kind: 'createRepository',
      repository: bare(repository),
      location: bare(location),
      params: pairs(properties),
    }),
  ],
  [
    `DROP REPOSITORY (${id})`,
    ([repository = '']) => ({ kind: 'dropRepository', repository: bare(repository) }),
  ],
  ['SHOW REPOSITORIES', () => ({ kind: 'showRepositories' })],
  [
    `BACKUP SNAPSHOT (${id})\\.(${id}) TO (${id})(?: ON ?\\( ?(${id}(?: ?, ?${id})*)(?:, ALL FUNCTIONS)? ?\\))?(?: PROPERTIES ?(\\(.*\\)))?`,
    ([database = '', name = '', repository = '', tables, properties = '']) => ({
      kind: 'backup',
      database: bare(database),
      name: bare(name),
      repository: bare(repository),
      tables: tables?.match(new RegExp(id, 'g'))?.map(bare) ?? null,
      timeout: timeoutIn(properties),
    }),
  ],
  [
    `SELECT (\\w+(?:, \\w+)*) FROM information_schema\\.partitions_meta WHERE DB_NAME = (${text})(?: ORDER BY PARTITION_ID)?`,
    ([list = '', database = '']) => ({
      kind: 'partitionVersions',
      database: bare(database),
      columns: list.split(/,\s+/),
    }),
  ],
  [
    `CANCEL BACKUP FROM (${id})`,
    ([database = '']) => ({ kind: 'cancelBackup', database: bare(database) }),
  ],
  [
    `SHOW BACKUP(?: FROM (${id}))?`,
    ([database]) => ({
      kind: 'showBackup',
      database: database === undefined ? null : bare(database),
    }),
  ],
  [
    `SHOW RESTORE(?: FROM (${id}))?`,
    ([database]) => ({
      kind: 'showRestore',
      database: database === undefined ? null : bare(database),
    }),
  ],
  [
    `RESTORE SNAPSHOT (${id})\\.(${id}) FROM (${id})(?: ON ?\\(((?: ?${id}(?: PARTITION ?\\(${id}\\))?(?: AS ${id})? ?,?)+)\\))? PROPERTIES ?(\\(.*\\))`,
    ([database = '', name = '', repository = '', tables, properties = '']) => {
      const { backup_timestamp: timestamp = '', replication_num: replicas = '3' } =
        pairs(properties);
      return {
        kind: 'restore',
        database: bare(database),
        name: bare(name),
        repository: bare(repository),
        tables: tables === undefined ? null : renamed(tables),
        timestamp,
        replicas: Number(replicas),
        timeout: timeoutIn(properties),
      };
    },
  ],
  [
    `CANCEL RESTORE FROM (${id})`,
    ([database = '']) => ({ kind: 'cancelRestore', database: bare(database) }),
  ],
  [
    `SHOW SNAPSHOT ON (${id}) WHERE SNAPSHOT ?= ?(${text})`,
    ([repository = '', name = '']) => ({
      kind: 'showSnapshot',
      repository: bare(repository),
      name: bare(name),
    }),
  ],
  [
    `DROP SNAPSHOT (${id}) ON (${id})( FORCE)?`,
    ([name = '', repository = '', force]) => ({
      kind: 'dropSnapshot',
      repository: bare(repository),
      name: bare(name),
      force: force !== undefined,
    }),
    '4.2.0',
  ],
];

const compiled = grammar.map(([pattern, make, since = '0']) => {
  const source = pattern.replaceAll(' ?', '\\s*').replaceAll(' ', '\\s+');
  return [new RegExp(`^\\s*${source}\\s*;?\\s*$`, 'is'), make, since] as const;
});

const timeoutIn = (properties: string): number => Number(pairs(properties)['timeout'] ?? 86_400);

/** `orders AS copy, items` */
const renamed = (list: string) =>
  list.split(',').map(one => {
    // A table of the stand-in has one partition.
    const [from = '', to = from] = one
      .replace(/ PARTITION ?\([^)]*\)/i, '')
      .trim()
      .split(/\s+AS\s+/i);
    return { from: bare(from), to: bare(to) };
  });

/** null for a statement about something else. */
export function parseBackupStatement(
  sql: string,
  release: string,
): BackupStatement | BackupQuestion | null {
  for (const [pattern, make, since] of compiled) {
    const match = isAtLeast(release, since) ? pattern.exec(sql) : null;
    if (match !== null) return make(match.slice(1));
  }
  return null;
}
