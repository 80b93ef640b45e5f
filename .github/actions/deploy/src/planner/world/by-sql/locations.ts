import { updateBackendRow } from '../build-world.ts';
import { isComputeNode } from '../cluster-view.ts';
import { nodeHostAndPort } from '../placement.ts';
import { wantedLocationLabel } from '../world.ts';
import type { SqlConfigDifference, SqlConfigReconciler } from './entry.ts';

interface SetLocation {
  readonly kind: 'setLocation';
  readonly host: string;
  readonly port: number;
  readonly location: string;
}

/** Sets each BE's location label, and clears a label that was removed from cluster.yaml. */
export const locationLabelReconciler: SqlConfigReconciler<SetLocation> = {
  kind: 'setLocation',
  title: 'label SERVICE on HOST',
  text: 'labelling the BE',
  headline: ({ hosts }) => `labels ${hosts}`,
  differences: v =>
    v.backends.flatMap((node): SqlConfigDifference<SetLocation>[] => {
      const { host, row } = node;
      const location = wantedLocationLabel(v.world, host);
      if (isComputeNode(node) || row === null || location === null || row.location === location) return [];
      return [
        {
          wave: 'set location labels',
          at: node,
          reason: location === '' ? `cluster.yaml no longer names ${row.location}` : `its location is ${location}`,
          statement: { kind: 'setLocation', ...nodeHostAndPort(node), location },
          finding: {
            kind: 'wrong-location',
            expected: location || 'no location',
            found: row.location || 'no location',
            hint: 'Deploy again: it sets the label.',
          },
        },
      ];
    }),
  after: (world, { location, host, port }) => updateBackendRow(world, { host, port }, { location }),
  // The plan's safety proof already tells states apart by each BE's label, so nothing is added here.
  proofKey: () => '',
};
