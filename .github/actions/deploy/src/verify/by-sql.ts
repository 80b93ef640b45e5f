import { groupBy } from '../group-by.ts';
import { sqlEntries } from '../world/by-sql/table.ts';
import { memoize } from '../world/memoize.ts';
import type { ClusterView } from '../world/situation.ts';
import type { Deviation } from './deviation.ts';

const byNode = memoize((v: ClusterView) => {
  const differences = sqlEntries.flatMap(([, entry]) => entry.differences(v));
  const all = differences.flatMap(({ at, finding }): Deviation[] => {
    const node = at === null || typeof at === 'string' ? at : at.key;
    return finding === undefined ? [] : [{ severity: 'error', node, ...finding }];
  });
  return groupBy(all, ({ node }) => node ?? '');
});

/** Returns the deviations in the things that SQL applies. @param node its key; null for the whole cluster */
export const sqlDeviations = (v: ClusterView, node: string | null): readonly Deviation[] =>
  byNode(v).get(node ?? '') ?? [];
