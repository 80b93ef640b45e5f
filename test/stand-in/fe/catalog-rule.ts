import type { ClusterState } from './cluster-state.ts';
import type { Need } from './privileges.ts';
import type { Table } from './rows.ts';

/** The session that sends a statement. */
export interface Sender {
  readonly user: string;
  /** Of its last USE. */
  readonly database?: string | undefined;
  /** Its variables that may differ from those of a new cluster. */
  readonly variables?: Readonly<Record<string, string>>;
}

/** A statement about users, rights, views, groups or variables. It brings what it does. */
export type CatalogStatement =
  | {
      readonly kind: 'askCatalog';
      readonly need: Need;
      readonly answer: (state: ClusterState, by: Sender) => Table;
    }
  | {
      readonly kind: 'changeCatalog';
      readonly need: Need;
      /** Throws SqlError with StarRocks' text if it refuses. */
      readonly change: (state: ClusterState, by: Sender) => ClusterState;
    };

/** A blank in the pattern stands for white space. A group that did not match is undefined. */
export type CatalogRule = readonly [
  pattern: string,
  make: (groups: readonly (string | undefined)[], release: string) => CatalogStatement,
];

export const asks = (
  need: Need,
  answer: (state: ClusterState, by: Sender) => Table,
): CatalogStatement => ({
  kind: 'askCatalog',
  need,
  answer,
});

export const changes = (
  need: Need,
  change: (state: ClusterState, by: Sender) => ClusterState,
): CatalogStatement => ({
  kind: 'changeCatalog',
  need,
  change,
});

export const TEXT = `(?:"(?:[^"\\\\]|\\\\.)*"|'(?:[^'\\\\]|\\\\.)*')`;
export const NAME = '(?:`[^`]+`|\\w+)';
/** `sales.orders`, as two groups. */
export const TABLE = `(${NAME})\\.(${NAME})`;

/** Returns a name or a text without its quotes. */
export const plain = (word = ''): string =>
  /^[`'"]/.test(word) ? word.slice(1, -1).replaceAll(/\\(.)/g, '$1') : word;

/** Reads `'key' = 'value', …`. */
export const propertiesIn = (list = ''): Record<string, string> =>
  Object.fromEntries(
    [...list.matchAll(new RegExp(`(${TEXT})\\s*=\\s*(${TEXT})`, 'g'))].map(([, key, value]) => [
      plain(key),
      plain(value),
    ]),
  );

/** @param columns separated by blanks */
export const table = (columns: string, rows: Table['rows']): Table => ({
  columns: columns.split(' '),
  rows,
});
