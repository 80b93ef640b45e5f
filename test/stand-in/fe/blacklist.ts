import { now, timeIn } from '../process/clock.ts';
import type { Backend, ClusterState } from './cluster-state.ts';
import type { Table } from './rows.ts';
import { SqlError } from './sql-error.ts';

/** The list of this FE alone, which a restart empties: when each id was added, in ms (HostBlacklist.java). */
const added = new Map<number, number>();

export type BlacklistStatement =
  | { readonly kind: 'showBlacklist'; readonly type: Backend['kind'] }
  | {
      readonly kind: 'addToBlacklist' | 'removeFromBlacklist';
      readonly type: Backend['kind'];
      readonly id: number;
    };

export const isBlacklisted = (id: number): boolean => added.has(id);

/** The stand-in adds no entries by itself. Throws SqlError for an unknown id. */
export function onBlacklist(
  { backends }: ClusterState,
  statement: BlacklistStatement,
  zone: string,
): Table | null {
  const { type } = statement;
  const exists = (id: number): boolean => backends.some(be => be.id === id && be.kind === type);
  if (statement.kind === 'showBlacklist') {
    return {
      columns: [
        type === 'backend' ? 'BackendId' : 'ComputeNodeId',
        ...'AddBlackListType LostConnectionTime LostConnectionNumberInPeriod CheckTimePeriod(s)'.split(
          ' ',
        ),
      ],
      rows: [...added].flatMap(([id, at]) =>
        exists(id) ? [[String(id), 'MANUAL', timeIn(zone, at), '0', '5']] : [],
      ),
    };
  }
  if (!exists(statement.id)) throw new SqlError(`Not found ${type}: ${statement.id}`);
  if (statement.kind === 'addToBlacklist') added.set(statement.id, now());
  else added.delete(statement.id);
  return null;
}
