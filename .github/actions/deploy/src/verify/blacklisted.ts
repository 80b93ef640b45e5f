import { joinWithAnd } from '#compiler/diagnostics/counted.ts';
import { groupBy } from '../group-by.ts';
import { type BackendBlacklisting, blacklistingsOf } from '../world/blacklists.ts';
import { type BeNode, blacklistedBackends, type ClusterView, isComputeNode } from '../world/situation.ts';
import type { Deviation } from './deviation.ts';

/** Returns a deviation for each BE that an FE has blacklisted. Its row stays alive, so nothing else shows that. */
export const blacklistDeviations = (v: ClusterView): Deviation[] =>
  blacklistedBackends(v).flatMap(node =>
    [...groupBy(blacklistingsOf(v.world, node), ({ by }) => by).values()].flatMap((entries): Deviation[] => {
      const [{ by }] = entries;
      // StarRocks lists each dead BE that it has tried, and the dead row is reported.
      if (by === 'starrocks' && node.row?.alive !== true) return [];
      return [
        {
          kind: 'blacklisted',
          severity: by === 'run' ? 'error' : 'warning',
          node: node.key,
          expected: 'in use for queries and writes',
          found: `on the blacklist of ${joinWithAnd(entries.map(({ frontend }) => frontend))}, ${AUTHORS[by]}`,
          hint: hintFor(node, by),
        },
      ];
    }),
  );

const AUTHORS: Readonly<Record<BackendBlacklisting['by'], string>> = {
  run: 'where a run has put it for a stop',
  person: 'where a person has put it',
  starrocks: 'after failed connections',
};

function hintFor(node: BeNode, by: BackendBlacklisting['by']): string {
  if (by === 'run') return 'Unless that run still works, deploy: until then, writes fail if one more BE stops.';
  if (by === 'starrocks')
    return 'StarRocks removes the entry when the FE reaches all its ports again. If it stays, check the network between them.';
  const list = isComputeNode(node) ? 'COMPUTE NODE' : 'BACKEND';
  return `Deploys count it as down. To use it again, send \`DELETE ${list} BLACKLIST ${node.row?.id}\` to each of these FEs.`;
}
