import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { lostFolders, readOnlyView, runsWithoutData } from '../world/situation.ts';
import type { World } from '../world/world.ts';
import type { Deviation } from './deviation.ts';

/** Finds BEs that keep running after they have lost data. Nothing else shows that: they answer, and stay alive. */
export const lostDataDeviations = (desired: ClusterJson, world: World): Deviation[] =>
  readOnlyView(desired, world)
    .backends.filter(runsWithoutData)
    .map(node => ({
      kind: 'data-lost',
      severity: 'error',
      node: node.key,
      expected: 'its data',
      found: `${lostFolders(node).join(' and ')} empty, while the BE runs`,
      hint: 'Queries that read there may fail. If a disk is not mounted, mount it. Otherwise deploy now: that stops the BE first.',
    }));
