/** The databases that a backup is asked for; undefined for all. */
export type Choice = readonly string[] | undefined;

/** Whether a backup of the databases `has` includes all the databases `wanted`. */
export const covers = (has: Choice, wanted: Choice): boolean =>
  has === undefined || wanted?.every(name => has.includes(name)) === true;
