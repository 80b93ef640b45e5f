import type { ResourceGroup } from '../../../planner/world/accounts/account-types.ts';
import {
  canMatchQueries,
  createGroupStatement,
  extendGroupStatements,
} from '../../../remote/starrocks/accounts/resource-groups.ts';
import type { SqlChange } from './sql-changes.ts';

/** Returns the resource group with its classifiers reduced to the wanted databases. */
export function filterClassifiersByDatabase(
  group: ResourceGroup,
  isWanted: (database: string) => boolean,
): ResourceGroup {
  const classifiers = group.classifiers.map(classifier => {
    const databases = classifier['db'];
    return databases === undefined ? classifier : { ...classifier, db: databases.filter(isWanted) };
  });
  return { ...group, classifiers: classifiers.filter(canMatchQueries) };
}

/** Returns the changes that create missing groups and update existing ones. The databases must exist. */
export function resourceGroupChanges(
  wanted: readonly ResourceGroup[],
  present: readonly ResourceGroup[],
): SqlChange[] {
  return wanted.flatMap(group => {
    const existing = present.find(({ name }) => name === group.name);
    // Skip a missing group if only its classifiers are to be restored: it cannot be created without properties.
    if (existing === undefined && Object.keys(group.properties).length === 0) return [];

    const statements =
      existing === undefined
        ? [createGroupStatement(group)]
        : extendGroupStatements(group, existing);
    return { what: `the resource group ${group.name}`, statements };
  });
}
