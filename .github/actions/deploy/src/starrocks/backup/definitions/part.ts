import { NO_ACCOUNTS } from './accounts.ts';
import type { Definitions } from './definitions.ts';
import { type Grant, isOnTable } from './grants.ts';
import { forDatabases } from './resource-groups.ts';
import type { TableName } from './table-settings.ts';

/** Returns the cluster-wide definitions and those of the wanted databases. */
export function ofCluster(all: Definitions, isWanted: (database: string) => boolean): Definitions {
  const isIn = ({ database }: { readonly database?: string }): boolean => database === undefined || isWanted(database);
  return {
    ...all,
    accounts: { ...all.accounts, grants: all.accounts.grants.filter(({ on }) => isIn(on)) },
    groups: all.groups.map(group => forDatabases(group, isWanted)),
    ...{ databases: all.databases.filter(isWanted), tables: all.tables.filter(isIn), views: all.views.filter(isIn) },
    ...{ loads: all.loads.filter(isIn), notKept: all.notKept.filter(isIn), untold: all.untold.filter(isIn) },
  };
}

export const NOTHING: Definitions = {
  ...{ accounts: NO_ACCOUNTS, habits: [], groups: [], variables: {}, databases: [], tables: [], views: [] },
  ...{ loads: [], notKept: [], untold: [] },
};

/** Returns the definitions of one database. Omits users and roles, which may have been dropped on purpose. */
export function ofDatabase(all: Definitions, name: string): Definitions {
  const own = ofCluster(all, database => database === name);
  const groups = own.groups.flatMap(({ name: group, classifiers }) => {
    const named = classifiers.filter(({ db }) => db !== undefined);
    return named.length === 0 ? [] : { name: group, properties: {}, classifiers: named };
  });
  const otherRights = all.accounts.otherRights.filter(text => text.split(/[ .]/).includes(name));
  return {
    ...{ ...own, habits: [], variables: {}, groups, notKept: own.notKept.filter(({ database }) => database === name) },
    accounts: { ...NO_ACCOUNTS, otherRights, grants: own.accounts.grants.filter(({ on }) => on.database === name) },
  };
}

/**
 * Returns the definitions of one table.
 * @param among the tables and views that its database has now. If there are no others, grants on ALL TABLES may be gone
 * too, and are included
 */
export function ofTable(all: Definitions, { database, table }: TableName, among: readonly string[]): Definitions {
  const { accounts, tables, loads, untold } = ofDatabase(all, database);
  const isAlone = among.every(name => name === table);
  const isOwn = (grant: Grant): boolean =>
    isOnTable(grant, database, table) || (isAlone && grant.on.kind === 'ALL TABLES');
  return {
    ...{ ...NOTHING, untold, accounts: { ...NO_ACCOUNTS, grants: accounts.grants.filter(isOwn) } },
    ...{ tables: tables.filter(one => one.table === table), loads: loads.filter(one => one.table === table) },
  };
}
