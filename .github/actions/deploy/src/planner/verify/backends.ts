import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { joinWithAnd } from '#compiler/diagnostics/wording.ts';
import { groupBy } from '../../base/group-by.ts';
import { type BackendBlacklistEntry, blacklistEntriesForBackend } from '../world/blacklists.ts';
import {
  type BeNode,
  blacklistedBackends,
  type ClusterView,
  emptiedStorageFolders,
  isComputeNode,
  isRunningWithLostData,
  readOnlyView,
} from '../world/cluster-view.ts';
import type { BeData, World } from '../world/world.ts';
import type { Deviation } from './deviation.ts';
import { roughDuration } from './time-span.ts';

/** Returns a deviation for each BE that an FE has blacklisted. Its row stays alive, so nothing else shows that. */
export const blacklistDeviations = (v: ClusterView): Deviation[] =>
  blacklistedBackends(v).flatMap(node =>
    [...groupBy(blacklistEntriesForBackend(v.world, node), ({ by }) => by).values()].flatMap((entries): Deviation[] => {
      const [{ by }] = entries;
      // Skip a dead BE that StarRocks has blacklisted by itself: it is already reported as dead.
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

const AUTHORS: Readonly<Record<BackendBlacklistEntry['by'], string>> = {
  run: 'where a run has put it for a stop',
  person: 'where a person has put it',
  starrocks: 'after failed connections',
};

function hintFor(node: BeNode, by: BackendBlacklistEntry['by']): string {
  if (by === 'run') return 'Unless that run still works, deploy: until then, writes fail if one more BE stops.';
  if (by === 'starrocks')
    return 'StarRocks removes the entry when the FE reaches all its ports again. If it stays, check the network between them.';
  const list = isComputeNode(node) ? 'COMPUTE NODE' : 'BACKEND';
  return `Deploys count it as down. To use it again, send \`DELETE ${list} BLACKLIST ${node.row?.id}\` to each of these FEs.`;
}

/** Finds BEs that keep running after they have lost data. Nothing else shows that: they answer, and stay alive. */
export const lostDataDeviations = (desired: ClusterJson, world: World): Deviation[] =>
  readOnlyView(desired, world)
    .backends.filter(isRunningWithLostData)
    .map(node => ({
      kind: 'data-lost',
      severity: 'error',
      node: node.key,
      expected: 'its data',
      found: `${emptiedStorageFolders(node).join(' and ')} empty, while the BE runs`,
      hint: 'Queries that read there may fail. If a disk is not mounted, mount it. Otherwise deploy now: that stops the BE first.',
    }));

/** Returns how many tablets have left a draining BE, and how long the rest takes at that pace; '' if unknown. */
export function describeDrainProgress(left: number, { tablets, seconds }: NonNullable<BeData['drain']>): string {
  const moved = tablets - left;
  if (left === 0 || seconds === 0) return '';
  if (moved <= 0) return `, none moved away in ${roughDuration(seconds)}`;
  return `, ${moved} moved away in ${roughDuration(seconds)}: about ${roughDuration((left * seconds) / moved)} to go`;
}
