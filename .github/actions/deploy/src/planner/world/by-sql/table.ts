import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { ClusterRows, World } from '../world.ts';
import { deployUserEntry, rootPasswordEntry } from './accounts.ts';
import type { SqlManagedEntry } from './entry.ts';
import { locationsEntry } from './locations.ts';
import { liveSettingsEntry } from './settings.ts';
import { globalVariablesEntry } from './variables.ts';
import { storageVolumeEntry } from './volume.ts';

/** One reconciler for each part of cluster.yaml that is applied with SQL. The key is the action of its plan steps. */
export const SQL_ENTRIES_BY_ACTION = {
  password: rootPasswordEntry,
  volume: storageVolumeEntry,
  user: deployUserEntry,
  set: liveSettingsEntry,
  label: locationsEntry,
  variables: globalVariablesEntry,
};

export type SqlAction = keyof typeof SQL_ENTRIES_BY_ACTION;

/** Any SQL statement that one of the reconcilers sends. */
export type SqlEntryStatement = Parameters<(typeof SQL_ENTRIES_BY_ACTION)[SqlAction]['after']>[1];

export const sqlEntries = Object.entries(SQL_ENTRIES_BY_ACTION) as readonly (readonly [
  SqlAction,
  SqlManagedEntry<SqlEntryStatement>,
])[];

export const SQL_STEP_TITLES = Object.fromEntries(sqlEntries.map(([action, { title }]) => [action, title])) as Readonly<
  Record<SqlAction, string>
>;

export const sqlStateOfNewCluster = (desired: ClusterJson): Partial<ClusterRows> =>
  Object.assign({}, ...sqlEntries.map(([, entry]) => entry.founded?.(desired)));

export const withSqlStateOfBase = (world: World, base: ClusterJson, head: ClusterJson): World =>
  sqlEntries.reduce((at, [, entry]) => entry.reviewed?.(at, base, head) ?? at, world);
