/** dbt builds a model under the first name, and moves the old one to the second. Each run drops both without asking. */
const DBT_SCRATCH_TABLES = ['*__dbt_tmp', '*__dbt_backup'];

/**
 * Whether nobody needs this table back. Only its name can tell: a job that repeats "create, drop" and one that repeats
 * "drop, create" leave the same ids, ages and absences in StarRocks, and differ only in where they stop.
 * @param name such as `sales.orders`
 * @param declared the patterns of `backup.scratch_tables`
 */
export const isScratchTable = (name: string, declared: readonly string[] = []): boolean =>
  [...DBT_SCRATCH_TABLES, ...declared].some(pattern => {
    const escapedParts = pattern.split(/\*+/).map(RegExp.escape);
    return new RegExp(`^${escapedParts.join('.*')}$`, 's').test(name);
  });
