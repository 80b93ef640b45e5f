import type { Problem } from '../error.ts';
import type { ClusterView } from '../world/situation.ts';
import { planProblem } from './rule.ts';

/** An FE exits if its mode is not that of its metadata, and tables stay where they were created. */
export function storageMismatchProblems(v: ClusterView): readonly Problem[] {
  const wanted = v.desired.shared_data;
  const founded = v.frontends.find(({ machine }) => machine?.fe.meta === 'whole');
  const isShared = founded?.machine?.fe.shared_data === true;
  if (founded !== undefined && isShared !== (wanted !== undefined)) {
    return [
      planProblem(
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
    planProblem(
      'E_OTHER_STORAGE',
      null,
      `The cluster keeps its data in ${there.location}, but cluster.yaml says ${wanted.location}.`,
      'Put the old location back: a deploy moves no data between buckets. For another one, found a new cluster, and copy the tables.',
    ),
  ];
}
