import { NO_ACCOUNTS } from './accounts.ts';
import type { ClusterDefinitions } from './definitions.ts';
import { type Grant, isGrantOnTable } from './grants.ts';
import { groupLimitedToDatabases } from './resource-groups.ts';
import type { TableName } from './table-settings.ts';

/** Returns the cluster-wide definitions and those of the wanted databases. */
export function definitionsOfCluster(
  all: ClusterDefinitions,
  isWanted: (database: string) => boolean,
): ClusterDefinitions {
  const isIn = ({ database }: { readonly database?: string }): boolean => database === undefined || isWanted(database);
  return {
    ...all,
    accounts: { ...all.accounts, grants: all.accounts.grants.filter(({ on }) => isIn(on)) },
    groups: all.groups.map(group => groupLimitedToDatabases(group, isWanted)),
    databases: all.databases.filter(isWanted),
    tables: all.tables.filter(isIn),
    views: all.views.filter(isIn),
    loads: all.loads.filter(isIn),
    notKept: all.notKept.filter(isIn),
    untold: all.untold.filter(isIn),
  };
}

export const NO_DEFINITIONS: ClusterDefinitions = {
  accounts: NO_ACCOUNTS,
  habits: [],
  groups: [],
  variables: {},
  databases: [],
  tables: [],
  views: [],
  loads: [],
  notKept: [],
  untold: [],
};

/** Returns the definitions of one database. Omits users and roles, which may have been dropped on purpose. */
export function definitionsOfDatabase(all: ClusterDefinitions, name: string): ClusterDefinitions {
  const own = definitionsOfCluster(all, database => database === name);
  const groups = own.groups.flatMap(({ name: group, classifiers }) => {
    const named = classifiers.filter(({ db }) => db !== undefined);
    return named.length === 0 ? [] : { name: group, properties: {}, classifiers: named };
  });
  const otherRights = all.accounts.otherRights.filter(text => text.split(/[ .]/).includes(name));
  return {
    ...own,
    habits: [],
    variables: {},
    groups,
    notKept: own.notKept.filter(({ database }) => database === name),
    accounts: { ...NO_ACCOUNTS, otherRights, grants: own.accounts.grants.filter(({ on }) => on.database === name) },
  };
}

/**
 * Returns the definitions of one table.
 * @param among the tables and views that its database has now. If there are no others, grants on ALL TABLES may be gone
 * too, and are included
 */
export function definitionsOfTable(
  all: ClusterDefinitions,
  { database, table }: TableName,
  among: readonly string[],
): ClusterDefinitions {
  const { accounts, tables, loads, untold } = definitionsOfDatabase(all, database);
  const isAlone = among.every(name => name === table);
  const isOwn = (grant: Grant): boolean =>
    isGrantOnTable(grant, database, table) || (isAlone && grant.on.kind === 'ALL TABLES');
  return {
    ...NO_DEFINITIONS,
    untold,
    accounts: { ...NO_ACCOUNTS, grants: accounts.grants.filter(isOwn) },
    tables: tables.filter(one => one.table === table),
    loads: loads.filter(one => one.table === table),
  };
}
