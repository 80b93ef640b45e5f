import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { ClusterRows, World } from '../world.ts';
import { rootPassword, user } from './accounts.ts';
import type { DeclaredBySql } from './entry.ts';
import { locations } from './locations.ts';
import { settings } from './settings.ts';
import { variables } from './variables.ts';
import { volume } from './volume.ts';

/** Everything that cluster.yaml declares and SQL applies, by the action of its steps. */
export const BY_SQL = { password: rootPassword, volume, user, set: settings, label: locations, variables };

export type SqlAction = keyof typeof BY_SQL;

/** The statements of all entries. */
export type DeclaringStatement = Parameters<(typeof BY_SQL)[SqlAction]['after']>[1];

export const sqlEntries = Object.entries(BY_SQL) as readonly (readonly [
  SqlAction,
  DeclaredBySql<DeclaringStatement>,
])[];

export const SQL_STEP_TITLES = Object.fromEntries(sqlEntries.map(([action, { title }]) => [action, title])) as Readonly<
  Record<SqlAction, string>
>;

export const foundedRows = (desired: ClusterJson): Partial<ClusterRows> =>
  Object.assign({}, ...sqlEntries.map(([, entry]) => entry.founded?.(desired)));

export const reviewedWorld = (world: World, base: ClusterJson, head: ClusterJson): World =>
  sqlEntries.reduce((at, [, entry]) => entry.reviewed?.(at, base, head) ?? at, world);
