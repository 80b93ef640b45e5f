import type { ClusterView } from '../world/cluster-view.ts';
import { findOverwrittenFiles } from '../world/settings/overwritten-files.ts';
import type { Deviation } from './deviation.ts';

/** Finds adopted containers that would fail at their next start. Nothing else shows that while they run. */
export const overwrittenFileDeviations = ({ frontends, backends }: ClusterView): Deviation[] =>
  [...frontends, ...backends].flatMap((node): Deviation[] => {
    const overwritten = findOverwrittenFiles(node);
    if (overwritten === null) return [];

    const { paths, advice } = overwritten;
    return [
      {
        kind: 'cannot-start',
        severity: 'error',
        node: node.key,
        expected: 'its own files',
        found: `the compiled ${paths}: its adopted container fails at its next start`,
        ...advice,
      },
    ];
  });
