/** Says what the manifests of earlier versions leave out. */

/** A manifest of 0.4.0 and earlier lacks `gaps` and `without_tables`, so a reader gets them from the definitions. */
export const lacksSummary = ({ gaps }: { readonly gaps?: unknown }): boolean => gaps === undefined;

/**
 * Whether the backup of a database has failed to count rows without saying so. Backups of 0.4.0 and earlier have no
 * `uncounted`, and a failed query left them without any counts.
 * @param countsOfTables the row counts that the backup has for each table
 */
export const hasLostAllCounts = (
  database: { readonly uncounted?: unknown } | undefined,
  countsOfTables: readonly object[],
): boolean =>
  database?.uncounted === undefined &&
  countsOfTables.every(counts => Object.keys(counts).length === 0);
