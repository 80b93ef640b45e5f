import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { ClusterStatusRows, World } from '../world.ts';
import { deployUserReconciler, rootPasswordReconciler } from './accounts.ts';
import type { SqlConfigReconciler } from './entry.ts';
import { locationLabelReconciler } from './locations.ts';
import { liveSettingsReconciler } from './settings.ts';
import { globalVariablesReconciler } from './variables.ts';
import { storageVolumeReconciler } from './volume.ts';

/** One reconciler for each part of cluster.yaml that is applied with SQL. The key is the action of its plan steps. */
export const SQL_RECONCILERS_BY_ACTION = {
  password: rootPasswordReconciler,
  volume: storageVolumeReconciler,
  user: deployUserReconciler,
  set: liveSettingsReconciler,
  label: locationLabelReconciler,
  variables: globalVariablesReconciler,
};

export type SqlStepAction = keyof typeof SQL_RECONCILERS_BY_ACTION;

/** Any SQL statement that one of the reconcilers sends. */
export type SqlReconcilerStatement = Parameters<(typeof SQL_RECONCILERS_BY_ACTION)[SqlStepAction]['after']>[1];

export const sqlReconcilers = Object.entries(SQL_RECONCILERS_BY_ACTION) as readonly (readonly [
  SqlStepAction,
  SqlConfigReconciler<SqlReconcilerStatement>,
])[];

export const SQL_STEP_TITLES = Object.fromEntries(
  sqlReconcilers.map(([action, { title }]) => [action, title]),
) as Readonly<Record<SqlStepAction, string>>;

export const sqlStateOfNewCluster = (desired: ClusterJson): Partial<ClusterStatusRows> =>
  Object.assign({}, ...sqlReconcilers.map(([, entry]) => entry.founded?.(desired)));

export const withSqlStateOfBaseCommit = (world: World, base: ClusterJson, head: ClusterJson): World =>
  sqlReconcilers.reduce((at, [, entry]) => entry.reviewed?.(at, base, head) ?? at, world);
