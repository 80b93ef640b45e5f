/** The meaning of `max_unavailable`, for the compiler and the review. */

/** Returns the number of BEs that a count or a percentage such as `34%` stands for, rounded down to at least 1. */
export const countOfBackends = (portion: number | string, total: number): number =>
  typeof portion === 'number'
    ? portion
    : Math.max(1, Math.floor((total * Number.parseInt(portion, 10)) / 100));

/**
 * Whether `max_unavailable` asks for more than the labels allow. That many BEs could hold half of a tablet's replicas,
 * unless they share a location and StarRocks has another one for the other replicas.
 * @param locations the label `location` of each BE, or null
 */
export function lacksLabelsForWaves(
  count: number,
  replicas: number,
  locations: readonly (string | null)[],
): boolean {
  const labels = locations.filter(location => location !== null);
  const locationCount = new Set(labels).size;

  const couldHoldHalfOfReplicas = replicas >= 3 && 2 * count >= replicas;
  const hasSharedLocationAndAnother = locationCount >= 2 && locationCount < labels.length;
  return couldHoldHalfOfReplicas && !hasSharedLocationAndAnother;
}
