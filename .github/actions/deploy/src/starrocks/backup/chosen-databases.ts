/** The databases that a backup is asked for; undefined for all. */
export type DatabaseChoice = readonly string[] | undefined;

/** Whether a backup of the databases `has` includes all the databases `wanted`. */
export const coversDatabases = (has: DatabaseChoice, wanted: DatabaseChoice): boolean =>
  has === undefined || wanted?.every(name => has.includes(name)) === true;
