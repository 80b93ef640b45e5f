/** The databases that a backup is asked for; undefined for all. */
export type Choice = readonly string[] | undefined;

/** Whether a backup that was asked for `has` can stand for one of `wanted`. */
export const covers = (has: Choice, wanted: Choice): boolean =>
  has === undefined || wanted?.every(name => has.includes(name)) === true;
