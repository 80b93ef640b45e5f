/** Groups changes of accounts into the steps of a plan, and puts each step into words. */

import type { DeclaredAccounts } from '#compiler/accounts/declared-accounts.ts';
import {
  ADMINISTRATOR_ROLES,
  declaredRightLines,
  isAdministratorRight,
  type Right,
} from '#compiler/accounts/privileges.ts';
import { abbreviateList, joinWithAnd } from '#compiler/base/message-text.ts';
import {
  type AccountChange,
  classifierLabel,
  differingGroupProperties,
} from './account-changes.ts';
import { declaredRightsOf, passwordVariableOf } from './observed-accounts.ts';

export interface AccountStep {
  /** Says who gains or loses what. No two steps of a plan have the same title. */
  readonly title: string;
  readonly account_changes: readonly AccountChange[];
  readonly makes_administrator?: true;
}

/** The steps of a deploy, in their order. Gains come before losses, so that a privilege can move without a gap. */
export interface AccountSteps {
  /**
   * The losses without which StarRocks would refuse a gain. It allows no cycle of roles, and no more reserved cores than
   * a BE has, even for a moment.
   */
  readonly earlyLosses: readonly AccountStep[];
  readonly gains: readonly AccountStep[];
  readonly losses: readonly AccountStep[];
}

const NOUNS = { user: 'user', role: 'role', group: 'resource group' } as const;

/** Returns `the role analyst and the users ann and bob@10.0.%` for the keys of accounts. */
export function accountsText(keys: readonly string[]): string {
  const parts = Object.entries(NOUNS).flatMap(([prefix, noun]) => {
    const names = [...new Set(keys)].filter(key => key.startsWith(prefix)).map(nameInKey);
    return names.length === 0
      ? []
      : `the ${noun}${names.length > 1 ? 's' : ''} ${joinWithAnd(names)}`;
  });
  return parts.join(', and ');
}

const nameInKey = (key: string): string => key.replace(/^\w+ |@%$/g, '');

type ChangeOf<Kind> = AccountChange & { readonly kind: Kind };

const ofKinds = <Kind extends AccountChange['kind']>(
  changes: readonly AccountChange[],
  ...kinds: Kind[]
): ChangeOf<Kind>[] =>
  changes.filter((change): change is ChangeOf<Kind> => (kinds as string[]).includes(change.kind));

const isAmongRoles = ({ account }: AccountChange): boolean => account.startsWith('role ');

const byAccount = (changes: readonly AccountChange[]): AccountChange[][] => [
  ...Map.groupBy(changes, ({ account }) => account).values(),
];

const stepIfAny = (
  account_changes: readonly AccountChange[],
  title: (accounts: string) => string,
): AccountStep[] =>
  account_changes.length === 0
    ? []
    : [
        {
          title: title(accountsText(account_changes.map(({ account }) => account))),
          account_changes,
        },
      ];

export function accountSteps(
  changes: readonly AccountChange[],
  declared: DeclaredAccounts,
): AccountSteps {
  const roles = new DeclaredRoles(declared);
  const nestsRoles = ofKinds(changes, 'grantRole').some(isAmongRoles);
  const isEarly = (change: AccountChange): boolean =>
    nestsRoles && change.kind === 'revokeRole' && isAmongRoles(change);
  const losses = ofKinds(changes, 'revokeRole', 'revoke', 'revokeOption');

  const groups = ofKinds(changes, 'setGroup');
  const reserving = groups.filter(reservesMoreCores);
  const groupDrops = ofKinds(changes, 'dropGroup').flatMap(dropStep);

  return {
    earlyLosses: [
      ...lossSteps(losses.filter(isEarly), roles),
      ...(reserving.length > 0 ? groupDrops : []),
    ],
    gains: [
      ...stepIfAny(ofKinds(changes, 'takeOver'), accounts => `take over ${accounts}`),
      ...stepIfAny(ofKinds(changes, 'createRole', 'createUser'), accounts => `create ${accounts}`),
      ...loginSteps(ofKinds(changes, 'setLogin')),
      ...[...groups.filter(group => !reserving.includes(group)), ...reserving].map(groupStep),
      ...gainSteps(ofKinds(changes, 'grantRole', 'grant', 'activateRoles'), roles),
    ],
    losses: [
      ...lossSteps(
        losses.filter(change => !isEarly(change)),
        roles,
      ),
      ...(reserving.length > 0 ? [] : groupDrops),
      ...ofKinds(changes, 'drop').flatMap(dropStep),
    ],
  };
}

const reservesMoreCores = ({ group, present }: ChangeOf<'setGroup'>): boolean =>
  ['exclusive_cpu_cores', 'exclusive_cpu_percent'].some(
    key => Number(group.properties[key] ?? 0) > Number(present?.properties[key] ?? 0),
  );

function loginSteps(changes: readonly ChangeOf<'setLogin'>[]): AccountStep[] {
  const passwords = changes.filter(({ login }) => 'password_env' in login);
  const variables = new Set(passwords.flatMap(({ login }) => passwordVariableOf(login) ?? []));

  return [
    ...stepIfAny(
      passwords,
      users => `set the password of ${users} from ${joinWithAnd([...variables])}`,
    ),
    ...changes.flatMap(({ login }, index) =>
      'ldap' in login
        ? stepIfAny(
            changes.slice(index, index + 1),
            user => `let ${user} log in by LDAP${login.ldap && ` as ${login.ldap}`}`,
          )
        : [],
    ),
  ];
}

function groupStep(change: ChangeOf<'setGroup'>): AccountStep {
  const { account, group, present } = change;
  const properties = differingGroupProperties(group, present).map(key => {
    const value = group.properties[key] ?? 'none';
    return present === null
      ? `${key} ${value}`
      : `${key} ${present.properties[key] ?? 'none'} → ${value}`;
  });

  const wanted = new Set(group.classifiers.map(classifierLabel));
  const held = new Set(present?.classifiers.map(classifierLabel));
  const classifiers = [
    ...[...wanted.difference(held)].map(label => `with ${label}`),
    ...[...held.difference(wanted)].map(label => `without ${label}`),
  ];

  const verb = present === null ? 'create' : 'change';
  const title = `${verb} ${accountsText([account])}: ${[...properties, ...classifiers].join(', ')}`;
  return { title, account_changes: [change] };
}

/** Accounts that gain the same things share a step. */
function gainSteps(changes: readonly AccountChange[], roles: DeclaredRoles): AccountStep[] {
  const gainsText = (own: readonly AccountChange[]): string =>
    [
      ...ofKinds(own, 'grantRole').map(({ role }) => roles.describe(role)),
      ...declaredRightLines(ofKinds(own, 'grant').map(({ right }) => right)),
    ].join('; ');

  const rolesFirst = changes.toSorted((a, b) => Number(isAmongRoles(b)) - Number(isAmongRoles(a)));
  return [...Map.groupBy(byAccount(rolesFirst), gainsText)].flatMap(([gains, alike]) => {
    const all = alike.flat();
    if (gains === '') return stepIfAny(all, users => `make the roles of ${users} active at login`);

    const makesAdministrator =
      ofKinds(all, 'grantRole').some(({ role }) => roles.makesAdministrator(role)) ||
      ofKinds(all, 'grant').some(({ right }) => isAdministratorRight(right));
    const mark = makesAdministrator ? ' as an ADMINISTRATOR' : '';
    return stepIfAny(
      all,
      accounts => `grant to ${accounts}${roles.holdersText(all)}${mark}: ${gains}`,
    ).map(step => ({ ...step, ...(makesAdministrator && { makes_administrator: true as const }) }));
  });
}

const rightsText = (roles: readonly string[], rights: readonly Right[]): string[] => [
  ...roles.map(role => `the role ${role}`),
  ...declaredRightLines(rights),
];

const lossSteps = (changes: readonly AccountChange[], roles: DeclaredRoles): AccountStep[] =>
  byAccount(changes).flatMap(own => {
    const options = declaredRightLines(ofKinds(own, 'revokeOption').map(({ right }) => right));
    const losses = [
      ...ofKinds(own, 'revokeRole').map(({ role }) => roles.describe(role)),
      ...declaredRightLines(ofKinds(own, 'revoke').map(({ right }) => right)),
      ...options.map(line => `the grant option for ${line}`),
    ];
    return stepIfAny(
      own,
      account => `revoke from ${account}${roles.holdersText(own)}: ${losses.join('; ')}`,
    );
  });

function dropStep(change: ChangeOf<'drop' | 'dropGroup'>): AccountStep[] {
  const losses = change.kind === 'drop' ? rightsText(change.held.roles, change.held.rights) : [];
  return stepIfAny(
    [change],
    account => `drop ${account}${losses.length === 0 ? '' : `, with ${losses.join('; ')}`}`,
  );
}

const SHOWN_LINES = 3;
const SHOWN_HOLDERS = 10;

/** Answers what a declared role stands for, with the roles inside it. */
class DeclaredRoles {
  readonly #users: DeclaredAccounts['users'];
  /** For each role, its own name and those of all roles that it has, directly or not. */
  readonly #reachByName = new Map<string, ReadonlySet<string>>();
  readonly #rightsByName = new Map<string, readonly Right[]>();

  constructor({ roles, users }: DeclaredAccounts) {
    this.#users = users;
    for (const role of roles) {
      this.#reachByName.set(
        role.name,
        new Set([role.name, ...role.roles.flatMap(inner => [...this.#reachOf(inner)])]),
      );
      this.#rightsByName.set(role.name, declaredRightsOf(role));
    }
  }

  #reachOf(role: string): ReadonlySet<string> {
    return this.#reachByName.get(role) ?? new Set([role]);
  }

  #rightsOf(role: string): Right[] {
    return [...this.#reachOf(role)].flatMap(name => this.#rightsByName.get(name) ?? []);
  }

  #builtInRolesIn(role: string): string[] {
    return ADMINISTRATOR_ROLES.filter(name => this.#reachOf(role).has(name));
  }

  makesAdministrator(role: string): boolean {
    return this.#builtInRolesIn(role).length > 0 || this.#rightsOf(role).some(isAdministratorRight);
  }

  /** Returns `the role analyst (SELECT ON TABLE sales.orders)`. */
  describe(role: string): string {
    const content = rightsText(
      this.#builtInRolesIn(role).filter(name => name !== role),
      this.#rightsOf(role),
    );
    const more = content.length > SHOWN_LINES ? [`${content.length - SHOWN_LINES} more`] : [];
    const shown = [...content.slice(0, SHOWN_LINES), ...more].join('; ');
    return `the role ${role}${shown && ` (${shown})`}`;
  }

  /** Returns ` (held by ann, bob)` for the roles that these changes are about; '' if no declared user has one. */
  holdersText(changes: readonly AccountChange[]): string {
    const changed = new Set(
      changes.flatMap(change =>
        'grantee' in change && 'role' in change.grantee ? change.grantee.role : [],
      ),
    );
    if (changed.size === 0) return '';

    const holders = this.#users.filter(({ roles }) =>
      roles.some(role => !this.#reachOf(role).isDisjointFrom(changed)),
    );
    const names = holders.map(({ name }) => name);
    return names.length === 0 ? '' : ` (held by ${abbreviateList(names, SHOWN_HOLDERS)})`;
  }
}
