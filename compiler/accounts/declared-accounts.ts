/** The key `accounts` as generated/cluster.json has it, and the names that it may hold. */

import { FIRST_RELEASE_BY_FEATURE } from '../releases/release-table.ts';

/** A user or a role. */
export interface DeclaredGrantee {
  readonly name: string;
  readonly roles: readonly string[];
  /** Lines for `parseRights`. `ALL` is written out. */
  readonly privileges: readonly string[];
}

export type DeclaredLogin =
  /** The environment variable that holds the password. */
  | { readonly password_env: string }
  /** The user's distinguished name; '' if StarRocks searches for it. */
  | { readonly ldap: string };

export interface DeclaredUser extends DeclaredGrantee {
  /** The addresses from which the user logs in; `%` for all. */
  readonly host: string;
  readonly login: DeclaredLogin;
}

export interface DeclaredResourceGroup {
  readonly name: string;
  /** The queries of these users and roles run in the group. */
  readonly users: readonly string[];
  readonly roles: readonly string[];
  /** By StarRocks' names. */
  readonly properties: Readonly<Record<string, string>>;
}

export interface DeclaredAccounts {
  /** Each role comes after the roles that it has. */
  readonly roles: readonly DeclaredGrantee[];
  readonly users: readonly DeclaredUser[];
  readonly resource_groups: readonly DeclaredResourceGroup[];
}

/** The role with the privileges of the deploy user. */
export const DEPLOY_USER_ROLE = 'starrocks_ha';

/** The role whose comment lists the accounts that cluster.yaml names, or has named. It has no privileges. */
export const ACCOUNT_RECORD_ROLE = 'starrocks_ha_accounts';

/** A resource group has exactly one of these. */
export const CPU_PROPERTIES: readonly string[] = [
  'cpu_weight',
  'cpu_weight_percent',
  'exclusive_cpu_cores',
  'exclusive_cpu_percent',
];

/** The properties of a resource group that cluster.yaml can set. */
export const GROUP_PROPERTIES: readonly string[] = [
  ...CPU_PROPERTIES,
  'max_cpu_cores',
  'mem_limit',
  'concurrency_limit',
  'big_query_cpu_second_limit',
  'big_query_scan_rows_limit',
  'big_query_mem_limit',
  'spill_mem_limit_threshold',
];

export const firstReleaseWithGroupProperty = (property: string): string =>
  property.endsWith('_percent')
    ? FIRST_RELEASE_BY_FEATURE.cpuPercentOfGroups
    : FIRST_RELEASE_BY_FEATURE.verboseResourceGroups;

export const BUILT_IN_GROUPS: readonly string[] = ['default_wg', 'default_mv_wg'];

/** The rules for names are those of FeNameFormat.java. */
export const isUserName = (text: string): boolean =>
  text.length <= 64 && /^\w+\/?[.\w-]*$/.test(text);

/** Also for the name of a resource group. */
export const isRoleName = (text: string): boolean =>
  /^([a-zA-Z]\w{0,63}|_[a-zA-Z0-9]\w{0,62})$/.test(text);

/** StarRocks compares the client's IP address with this text, in which `%` stands for any characters, and `_` for one. */
export const isHostPattern = (text: string): boolean =>
  /^([\d.%_]{1,15}|(?=.*:)[\da-f:.%_]{2,45})$/.test(text);
