/** Turns the accounts of a running cluster into the key `accounts`. */

import {
  BUILT_IN_GROUPS,
  CPU_PROPERTIES,
  DEPLOY_USER_ROLE,
  GROUP_PROPERTIES,
  isHostPattern,
  isRoleName,
} from '#compiler/accounts/declared-accounts.ts';
import { parseRights } from '#compiler/accounts/parse-rights.ts';
import {
  ADMINISTRATOR_ROLES,
  declaredRightLines,
  PUBLIC_ROLE,
} from '#compiler/accounts/privileges.ts';
import { METRICS_USER } from '#compiler/contract/http-login.ts';
import { suggestEnvName } from '#compiler/rules/secret-detection.ts';
import type {
  AccountsWithGroups,
  Grantee,
  ResourceGroup,
  SqlUser,
} from '../../planner/world/accounts/account-types.ts';
import {
  LDAP_PLUGIN,
  roleAccountKey,
  userAccountKey,
} from '../../planner/world/accounts/observed-accounts.ts';
import { ROOT_USER } from '../../planner/world/nodes/placement.ts';

type Entry = Readonly<Record<string, string | number | boolean | readonly string[]>>;

const keyOf = (grantee: Grantee): string =>
  'role' in grantee ? roleAccountKey({ name: grantee.role }) : userAccountKey(grantee.user);

const unlessEmpty = <T extends object>(key: string, values: T): Record<string, T> =>
  Object.keys(values).length === 0 ? {} : { [key]: values };

/**
 * Returns the value of `accounts`. An account that cluster.yaml cannot describe as it is gets a note instead, because a
 * deploy would take its other rights away.
 * @param loginUser the user who imports, and who may become the deploy user
 */
export function importedAccounts(
  { roles, users, grants, groups, otherRights }: AccountsWithGroups,
  { release, loginUser }: { readonly release: string; readonly loginUser: string },
  addNote: (text: string) => void,
): Record<string, Record<string, Entry | readonly string[]>> {
  const grantsByAccount = Map.groupBy(grants, ({ to }) => keyOf(to));
  const linesOf = (grantee: Grantee): string[] =>
    declaredRightLines(grantsByAccount.get(keyOf(grantee)) ?? []);

  const rolesByName = new Map(roles.map(role => [role.name, role]));
  const whyNotDeclarable = (grantee: Grantee, held: readonly string[]): string | undefined => {
    const line = linesOf(grantee).find(text => parseRights(text, release).rights === undefined);
    if (line !== undefined) return `it has ${line}`;
    const role = held.find(name => !isDeclarableRole(name));
    return role && `it has the role ${role}`;
  };
  const isDeclarableRole = (name: string): boolean =>
    ADMINISTRATOR_ROLES.includes(name) ||
    (![PUBLIC_ROLE, DEPLOY_USER_ROLE].includes(name) &&
      whyNotDeclarable({ role: name }, rolesByName.get(name)?.roles ?? []) === undefined);
  const isKept = (what: string, obstacle: string | undefined): boolean => {
    if (obstacle !== undefined) addNote(`\`accounts\` leaves out ${what}, because ${obstacle}`);
    return obstacle === undefined;
  };

  const keptRoles = roles
    .filter(({ name }) => name !== PUBLIC_ROLE && name !== DEPLOY_USER_ROLE)
    .filter(({ name, roles: held }) =>
      isKept(`the role ${name}`, whyNotDeclarable({ role: name }, held)),
    );

  const usersByName = Map.groupBy(users, ({ name }) => name);
  const keptUsers = users
    .filter(
      ({ name, roles: held }) =>
        ![ROOT_USER, METRICS_USER, loginUser].includes(name) && !held.includes(DEPLOY_USER_ROLE),
    )
    .filter(user =>
      isKept(
        `the user ${user.name}@${user.host}`,
        whyLoginIsNotDeclarable(user, usersByName.get(user.name) ?? []) ??
          whyNotDeclarable({ user }, user.roles),
      ),
    );

  const keptGroups = groups
    .filter(({ name }) => !BUILT_IN_GROUPS.includes(name))
    .filter(group =>
      isKept(`the resource group ${group.name}`, whyGroupIsNotDeclarable(group, isDeclarableRole)),
    );

  const variables = passwordVariablesOf(keptUsers);
  if (variables.size > 0)
    addNote(
      'StarRocks shows no passwords. Put each into the variable that `accounts.users` names: a deploy sets it',
    );
  if (keptUsers.length > 0) addNote('A deploy makes all roles of a declared user active at login');
  for (const right of otherRights) addNote(`\`accounts\` leaves out ${right}`);

  const userEntry = (user: SqlUser): Entry => ({
    ...(typeof user.login === 'object'
      ? { ldap: user.login.as ?? true }
      : { password: variables.get(user) ?? '' }),
    ...(user.host !== '%' && { host: user.host }),
    ...unlessEmpty('roles', user.roles),
    ...unlessEmpty('privileges', linesOf({ user })),
  });
  const byName = <T extends { readonly name: string }, V>(
    items: readonly T[],
    describe: (item: T) => V,
  ) =>
    Object.fromEntries(
      items.toSorted((a, b) => (a.name < b.name ? -1 : 1)).map(item => [item.name, describe(item)]),
    );

  return {
    ...unlessEmpty(
      'roles',
      byName(keptRoles, role => [...role.roles, ...linesOf({ role: role.name })]),
    ),
    ...unlessEmpty('users', byName(keptUsers, userEntry)),
    ...unlessEmpty('resource_groups', byName(keptGroups, groupEntry)),
  };
}

function whyLoginIsNotDeclarable(
  { login, host, isDomain }: SqlUser,
  namesakes: readonly SqlUser[],
): string | undefined {
  if (namesakes.length > 1) return 'its name has several hosts';
  if (isDomain || !isHostPattern(host)) return 'its host is a name';
  if (login === 'open') return 'it has no password';
  return login === 'password' || login.plugin === LDAP_PLUGIN
    ? undefined
    : `it logs in by ${login.plugin}`;
}

/** No two users share a variable, and none gets that of the deploy's own password. */
function passwordVariablesOf(users: readonly SqlUser[]): Map<SqlUser, string> {
  const taken = new Set(['STARROCKS_PASSWORD', 'STARROCKS_ROOT_PASSWORD']);
  const variables = new Map<SqlUser, string>();

  for (const user of users.filter(({ login }) => login === 'password')) {
    let variable = suggestEnvName(`${user.name.replace(/^(?=[\d_]|github_)/i, 'user_')}_password`);
    while (taken.has(variable)) variable = `USER_${variable}`;
    taken.add(variable);
    variables.set(user, variable);
  }
  return variables;
}

const classifiedBy = ({ classifiers }: ResourceGroup, key: 'user' | 'role'): string[] =>
  classifiers.flatMap(classifier =>
    Object.keys(classifier).length === 1 ? (classifier[key] ?? []) : [],
  );

function whyGroupIsNotDeclarable(
  group: ResourceGroup,
  isDeclarableRole: (name: string) => boolean,
): string | undefined {
  const { name, classifiers, properties } = group;
  const roles = classifiedBy(group, 'role');
  const isOwnRole = (role: string): boolean =>
    isDeclarableRole(role) && !ADMINISTRATOR_ROLES.includes(role);
  const count = classifiedBy(group, 'user').length + roles.length;
  if (count === 0 || count < classifiers.length || !roles.every(isOwnRole))
    return 'it does not choose its queries by declared users and roles alone';
  if (!isRoleName(name)) return 'of its name';
  return CPU_PROPERTIES.filter(key => key in properties).length === 1
    ? undefined
    : 'of its CPU limits';
}

const groupEntry = (group: ResourceGroup): Entry => ({
  ...unlessEmpty('users', classifiedBy(group, 'user')),
  ...unlessEmpty('roles', classifiedBy(group, 'role')),
  ...Object.fromEntries(
    Object.entries(group.properties)
      .filter(([key]) => GROUP_PROPERTIES.includes(key))
      .map(([key, value]) => [key, value.endsWith('%') ? value : Number(value)]),
  ),
});
