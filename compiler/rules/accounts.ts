import {
  ACCOUNT_RECORD_ROLE,
  BUILT_IN_GROUPS,
  CPU_PROPERTIES,
  DEPLOY_USER_ROLE,
  type DeclaredAccounts,
  type DeclaredGrantee,
  type DeclaredLogin,
  type DeclaredResourceGroup,
  type DeclaredUser,
  firstReleaseWithGroupProperty,
  GROUP_PROPERTIES,
  isHostPattern,
  isRoleName,
  isUserName,
} from '../accounts/declared-accounts.ts';
import { parseRights } from '../accounts/parse-rights.ts';
import {
  ADMINISTRATOR_ROLES,
  declaredRightLines,
  distinctRights,
  OBJECT_KINDS,
  PUBLIC_ROLE,
  privilegesOnKind,
} from '../accounts/privileges.ts';
import { METRICS_USER } from '../contract/http-login.ts';
import type { ClusterYamlFinding, DiagnosticCode } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { FIRST_RELEASE_BY_FEATURE, isAtLeast } from '../releases/release-table.ts';
import { type ConfLine, confValueText } from '../schema/settings.ts';
import {
  booleanValue,
  childNode,
  type Located,
  listItems,
  type Span,
  textValue,
  type YamlNode,
} from '../source/node.ts';
import { suggestEnvName } from './secret-detection.ts';
import {
  checkSecretReferences,
  declaredPasswordEnvName,
  deployUserOf,
} from './secret-variables.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

export function checkAccounts(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  if (!declaresAccounts(draft)) return [];

  const { version } = draft.starrocks;
  const firstRelease = FIRST_RELEASE_BY_FEATURE.verboseResourceGroups;
  if (version !== undefined && !isAtLeast(releaseOf(draft) ?? firstRelease, firstRelease)) {
    const message = `\`accounts\` needs StarRocks ${firstRelease} or later.`;
    return [{ code: 'E_VALUE', at: version.at, message, hint: 'Upgrade, or delete `accounts`.' }];
  }

  const reader = new AccountsReader(draft);
  reader.read();
  return reader.findings;
}

/** Returns null if cluster.yaml declares no account. */
export const declaredAccountsOf = (draft: UnvalidatedCluster): DeclaredAccounts | null =>
  declaresAccounts(draft) ? new AccountsReader(draft).read() : null;

const declaresAccounts = ({ accounts }: UnvalidatedCluster): boolean =>
  Object.values(accounts).some(lines => lines.length > 0);

const releaseOf = ({ starrocks }: UnvalidatedCluster): string | undefined =>
  /^\d+\.\d+\.\d+/.exec(starrocks.version?.value ?? '')?.[0];

const textsIn = (list: YamlNode | undefined): Located<string>[] =>
  listItems(list).flatMap(item => textValue(item) ?? []);

const sortedValues = (texts: readonly Located<string>[]): string[] =>
  [...new Set(texts.map(({ value }) => value))].sort();

const isPrivilegeWord = (text: string): boolean =>
  OBJECT_KINDS.some(kind => privilegesOnKind(kind).includes(text.toUpperCase()));

const ROLE_NAME_HINT = 'Begin with a letter, and use at most 64 letters, digits and `_`.';

/** Reads `accounts`, and collects its mistakes. The schema reports values of the wrong type, which are left out here. */
class AccountsReader {
  readonly findings: ClusterYamlFinding[] = [];
  readonly #draft: UnvalidatedCluster;
  readonly #release: string | undefined;
  readonly #rolesByName: ReadonlyMap<string, ConfLine>;

  constructor(draft: UnvalidatedCluster) {
    this.#draft = draft;
    this.#release = releaseOf(draft);
    this.#rolesByName = new Map(draft.accounts.roles.map(line => [line.name, line]));
  }

  read(): DeclaredAccounts {
    const { users, resource_groups } = this.#draft.accounts;
    return {
      roles: this.#readRoles(),
      users: users.map(line => this.#readUser(line)),
      resource_groups: resource_groups.map(line => this.#readGroup(line)),
    };
  }

  #report(code: DiagnosticCode, at: Span, message: string, hint: string): void {
    this.findings.push({ code, at, message, hint });
  }

  /** Returns each role after the roles that it has. */
  #readRoles(): DeclaredGrantee[] {
    const rolesByName = new Map<string, DeclaredGrantee>();

    const visit = (line: ConfLine, holders: readonly string[]): void => {
      if (rolesByName.has(line.name)) return;
      this.#checkRoleName(line);

      const entries = textsIn(line.value);
      const inner = entries.filter(({ value }) => /^\w+$/.test(value));
      const chain = [...holders, line.name];
      for (const { value, at } of inner) {
        const innerLine = this.#rolesByName.get(value);
        if (chain.includes(value))
          this.#report(
            'E_VALUE',
            at,
            `The role \`${value}\` would have itself: ${[...chain.slice(chain.indexOf(value)), value].join(' → ')}.`,
            'Delete this entry.',
          );
        else if (innerLine !== undefined) visit(innerLine, chain);
      }

      rolesByName.set(line.name, {
        name: line.name,
        roles: this.#readRoleNames(inner),
        privileges: this.#readPrivileges(entries.filter(entry => !inner.includes(entry))),
      });
    };

    for (const line of this.#rolesByName.values()) visit(line, []);
    return [...rolesByName.values()];
  }

  #checkRoleName({ name, key }: ConfLine): void {
    const isBuiltIn = [...ADMINISTRATOR_ROLES, PUBLIC_ROLE].includes(name.toLowerCase());
    if (isBuiltIn || [DEPLOY_USER_ROLE, ACCOUNT_RECORD_ROLE].includes(name))
      this.#report(
        'E_VALUE',
        key,
        `The role \`${name}\` belongs to ${isBuiltIn ? 'StarRocks' : 'the deploy'}.`,
        'Choose another name.',
      );
    else if (!isRoleName(name))
      this.#report('E_FORMAT', key, 'StarRocks takes no role of this name.', ROLE_NAME_HINT);
  }

  #readRoleNames(names: readonly Located<string>[]): string[] {
    const unknownNames = names.filter(
      ({ value }) => !this.#rolesByName.has(value) && !ADMINISTRATOR_ROLES.includes(value),
    );
    for (const { value, at } of unknownNames)
      this.#report(
        'E_VALUE',
        at,
        `\`accounts.roles\` has no role \`${value}\`.`,
        this.#hintForUnknownRole(value),
      );
    return sortedValues(names);
  }

  #hintForUnknownRole(name: string): string {
    if (name === PUBLIC_ROLE) return 'Delete it: everybody has that role.';
    if (isPrivilegeWord(name))
      return 'Between brackets, a comma ends an entry. Write `["SELECT, INSERT ON TABLE sales.orders"]`, with the quotes.';

    const nearest = nearestMatch(name, [...this.#rolesByName.keys(), ...ADMINISTRATOR_ROLES]);
    return nearest === undefined ? 'Declare it there.' : `Did you mean \`${nearest}\`?`;
  }

  #readPrivileges(lines: readonly Located<string>[]): string[] {
    const rights = lines.flatMap(({ value, at }) => {
      const parsed = parseRights(value, this.#release);
      if (parsed.rights !== undefined) return parsed.rights;

      this.#report('E_PRIVILEGE', at, parsed.message, parsed.hint);
      return [];
    });
    return declaredRightLines([...distinctRights(rights).values()]);
  }

  #readUser(line: ConfLine): DeclaredUser {
    const { name, key, value } = line;
    if (['root', deployUserOf(this.#draft)].includes(name))
      this.#report(
        'E_VALUE',
        key,
        `\`accounts\` cannot name \`${name}\`, because a mistake would lock every deploy out.`,
        'Delete this user. The command `password` changes its password.',
      );
    else if (name === METRICS_USER)
      this.#report('E_VALUE', key, `\`${name}\` belongs to the deploy.`, 'Choose another name.');
    else if (!isUserName(name))
      this.#report(
        'E_FORMAT',
        key,
        'StarRocks takes no user of this name.',
        'Use at most 64 letters, digits, `_`, `.` and `-`. Write a host under the key `host`.',
      );

    const host = textValue(childNode(value, 'host'));
    if (host !== undefined && !isHostPattern(host.value))
      this.#report(
        'E_FORMAT',
        host.at,
        "StarRocks compares `host` with the client's IP address, as text.",
        'Write an address, or a pattern such as `10.0.5.%`.',
      );

    return {
      name,
      host: host?.value ?? '%',
      login: this.#readLogin(line),
      roles: this.#readRoleNames(textsIn(childNode(value, 'roles'))),
      privileges: this.#readPrivileges(textsIn(childNode(value, 'privileges'))),
    };
  }

  #readLogin({ name, key, value }: ConfLine): DeclaredLogin {
    const password = childNode(value, 'password');
    const ldap = childNode(value, 'ldap');
    const usesLdap = ldap !== undefined && booleanValue(ldap)?.value !== false;
    const example = `password: ${suggestEnvName(`${name}_password`)}`;

    if (usesLdap && password !== undefined)
      this.#report('E_VALUE', ldap.at, `\`${name}\` has \`password\` too.`, 'Delete one of them.');
    if (usesLdap) return { ldap: this.#readDistinguishedName(ldap) };

    if (password === undefined) {
      const hint = `Write \`{ ${example} }\` with the name of an environment variable, or \`{ ldap: true }\`.`;
      this.#report('E_MISSING_KEY', key, `The user \`${name}\` has no way to log in.`, hint);
      return { password_env: '' };
    }

    const variable = textValue(password)?.value;
    if (variable === undefined)
      this.#report(
        'E_PASSWORD',
        password.at,
        '`password` must name an environment variable of the run.',
        `Write for example \`${example}\`.`,
      );
    else if (variable === declaredPasswordEnvName(this.#draft))
      this.#report(
        'E_VALUE',
        password.at,
        `With this variable, \`${name}\` would know the password of deploys.`,
        `Write for example \`${example}\`.`,
      );
    else
      this.findings.push(
        ...checkSecretReferences([{ name: 'password', key, value: password }], [], ''),
      );
    return { password_env: variable ?? '' };
  }

  #readDistinguishedName(ldap: YamlNode): string {
    const name = textValue(ldap)?.value;
    if (name !== undefined && !/^[\w.-]+=\S/.test(name))
      this.#report(
        'E_FORMAT',
        ldap.at,
        "`ldap` is `true`, or the user's distinguished name.",
        'For example `ldap: "uid=ann,ou=people,dc=example,dc=com"`, with the quotes.',
      );
    return name ?? '';
  }

  #readGroup({ name, key, value }: ConfLine): DeclaredResourceGroup {
    if (BUILT_IN_GROUPS.includes(name))
      this.#report('E_VALUE', key, `\`${name}\` belongs to StarRocks.`, 'Choose another name.');
    else if (!isRoleName(name))
      this.#report('E_FORMAT', key, 'A resource group cannot have this name.', ROLE_NAME_HINT);

    const users = textsIn(childNode(value, 'users'));
    for (const { at } of users.filter(user => !isUserName(user.value)))
      this.#report('E_FORMAT', at, 'StarRocks takes no user of this name.', 'Write no host.');

    const roleNames = textsIn(childNode(value, 'roles'));
    // ResourceGroupMgr.getUnqualifiedRole leaves them out.
    for (const { at } of roleNames.filter(role => ADMINISTRATOR_ROLES.includes(role.value)))
      this.#report(
        'E_VALUE',
        at,
        'StarRocks assigns no query to a resource group by a built-in role.',
        'List those users under `users`, or give them a role of your own.',
      );

    const roles = this.#readRoleNames(roleNames);
    if (value.kind === 'map' && users.length + roles.length === 0)
      this.#report(
        'E_MISSING_KEY',
        key,
        `No query would run in \`${name}\`.`,
        'Add `users` or `roles`.',
      );

    const properties = GROUP_PROPERTIES.flatMap(property => {
      const node = childNode(value, property);
      if (node === undefined) return [];

      this.#checkReleaseHas(property, node.at);
      return [[property, shownByStarRocks(node)] as const];
    });
    const cpuKeyCount = properties.filter(([property]) => CPU_PROPERTIES.includes(property)).length;
    if (value.kind === 'map' && cpuKeyCount !== 1)
      this.#report(
        'E_VALUE',
        key,
        `\`${name}\` needs exactly one of ${CPU_PROPERTIES.map(property => `\`${property}\``).join(', ')}.`,
        'For example `cpu_weight: 4`.',
      );

    return { name, users: sortedValues(users), roles, properties: Object.fromEntries(properties) };
  }

  #checkReleaseHas(groupProperty: string, at: Span): void {
    const firstRelease = firstReleaseWithGroupProperty(groupProperty);
    if (!isAtLeast(this.#release ?? firstRelease, firstRelease))
      this.#report(
        'E_VALUE',
        at,
        `\`${groupProperty}\` needs StarRocks ${firstRelease} or later.`,
        'Write `cpu_weight` or `exclusive_cpu_cores`, or upgrade.',
      );
  }
}

/** Returns a number or a percentage without needless digits, so that it equals the value that a deploy reads back. */
function shownByStarRocks(node: YamlNode): string {
  if (node.kind === 'scalar' && typeof node.value === 'number') return String(node.value);
  return confValueText(node).replace(/^[\d.]+(?=%$)/, digits => String(Number(digits)));
}
