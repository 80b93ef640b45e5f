import type { ClusterView } from '../world/cluster-view.ts';
import { findStrandedFrontend } from '../world/releases/metadata-writer.ts';
import type { Deviation } from './deviation.ts';

/** Finds FEs whose release cannot load the metadata. Nothing else shows that while they run. */
export const strandedFrontendDeviations = (view: ClusterView): Deviation[] =>
  view.frontends.flatMap((node): Deviation[] => {
    const stranded = findStrandedFrontend(view, node);
    if (stranded === null) return [];

    const { why, message, advice } = stranded;
    const expected = 'metadata that its release can load';
    return [
      {
        kind: 'cannot-start',
        severity: 'error',
        node: node.key,
        expected,
        found: why,
        message,
        ...advice,
      },
    ];
  });
