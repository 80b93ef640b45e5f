import type { ClusterView } from '../planner/world/cluster-view.ts';
import { findStrandedFrontend } from '../planner/world/releases/metadata-writer.ts';
import { asTodo, type Diagnosis } from './diagnosis.ts';

/** These take the metadata for damaged. Their advice, such as `rejoin`, fails for an FE that is only too old for it. */
const SEEMS_DAMAGED: ReadonlySet<Diagnosis['code']> = new Set([
  'D_META_UNREADABLE',
  'D_META_PARTIAL',
  'D_NEWER_META',
]);

/** Puts first the FEs whose release cannot load the metadata, also those that still run. */
export function withStrandedFrontends(
  view: ClusterView,
  diagnoses: readonly Diagnosis[],
): Diagnosis[] {
  const stranded = view.frontends.flatMap((node): Diagnosis[] => {
    const finding = findStrandedFrontend(view, node);
    if (finding === null) return [];

    const cause = 'An upgrade has gone too far for this release, but the metadata is whole.';
    return [
      {
        node: node.key,
        code: 'D_NEWER_META',
        seen: finding.message,
        cause,
        ...asTodo(finding.advice),
      },
    ];
  });
  if (stranded.length === 0) return [...diagnoses];

  const isExplained = ({ node, code }: Diagnosis): boolean =>
    SEEMS_DAMAGED.has(code) &&
    (node === 'cluster' || stranded.some(diagnosis => diagnosis.node === node));
  return [...stranded, ...diagnoses.filter(diagnosis => !isExplained(diagnosis))];
}
