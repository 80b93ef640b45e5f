import { bracketIpv6 } from '#compiler/contract/address.ts';
import type { Deviation, DeviationKind } from './deviation.ts';

/** Deviations that a pending change would fix. All others mean that a node does not work. */
const FIXED_BY_A_CHANGE: ReadonlySet<DeviationKind> = new Set([
  ...(['missing', 'stranger', 'decommissioned', 'wrong-role', 'wrong-version'] as const),
  ...(['wrong-image', 'wrong-ports', 'wrong-location'] as const),
]);

interface Change {
  readonly host: string | null;
}

/**
 * Returns the deviations, with those turned into warnings that a pending change of their machine explains.
 * @param changes postponed, or not deployed yet
 */
export const demotePendingDeviations = (all: readonly Deviation[], changes: readonly Change[]): readonly Deviation[] =>
  all.map(one =>
    FIXED_BY_A_CHANGE.has(one.kind) && changes.some(isAbout(one)) ? { ...one, severity: 'warning' } : one,
  );

const isAbout =
  ({ node }: Deviation) =>
  ({ host }: Change): boolean =>
    host !== null && node !== null && (node.startsWith(`${host}/`) || node.startsWith(`${bracketIpv6(host)}:`));
