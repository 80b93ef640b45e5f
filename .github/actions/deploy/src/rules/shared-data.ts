import type { Problem } from '../error.ts';
import type { Operation } from '../world/operation.ts';
import { type Node, reachable, type View } from '../world/situation.ts';
import { machineStep, type Rule, refusal, wave } from './rule.ts';

/*
 * Clusters on object storage. StarRocks accepts a storage volume to which it cannot write, and nobody can found the
 * cluster again elsewhere once it has tables. So a deploy writes there before it founds, and before it changes the volume.
 */

/** Operations that prove from the node's machine that the cluster can write to its storage; [] if BEs hold the data. */
export const tried = ({ desired }: View, { host }: Pick<Node, 'host'>): readonly Operation[] =>
  desired.shared_data === undefined ? [] : [{ kind: 'tryVolume', host: host.address }];

/** Creates the storage volume, or gives it new properties and secrets. */
export const setVolume: Rule = v => {
  const volume = v.rows?.volume;
  if (volume === undefined || (volume?.current && volume.is_default)) return null;
  const from = v.frontends.find(reachable);
  if (from === undefined) return null;
  const reason =
    volume === null
      ? 'the cluster has no storage volume yet'
      : volume.current
        ? `${volume.name} is not the default`
        : 'its properties or secrets differ';
  return wave('set the storage volume', [
    machineStep(from.host.address, 'volume', reason, [
      ...tried(v, from),
      { kind: 'sql', statement: { kind: 'setVolume' } },
    ]),
  ]);
};

/** An FE exits if its mode is not that of its metadata, and tables stay where they were created. */
export function otherStorage(v: View): readonly Problem[] {
  const wanted = v.desired.shared_data;
  const founded = v.frontends.find(({ machine }) => machine?.fe.meta === 'whole');
  const isShared = founded?.machine?.fe.shared_data === true;
  if (founded !== undefined && isShared !== (wanted !== undefined)) {
    return [
      refusal(
        'E_OTHER_STORAGE',
        founded.host.address,
        isShared
          ? 'The cluster keeps its data on object storage, but cluster.yaml has no `shared_data`.'
          : 'The cluster keeps its data on BEs, but cluster.yaml has `shared_data`.',
        `${isShared ? 'Put `shared_data` back' : 'Delete `shared_data`'}. A cluster cannot change this: found a new one on other machines, and copy the tables.`,
      ),
    ];
  }
  const there = v.rows?.volume;
  if (wanted === undefined || there == null || there.location === wanted.location) return [];
  return [
    refusal(
      'E_OTHER_STORAGE',
      null,
      `The cluster keeps its data in ${there.location}, but cluster.yaml says ${wanted.location}.`,
      'Put the old location back: a deploy moves no data between buckets. For another one, found a new cluster, and copy the tables.',
    ),
  ];
}
