/*
 * The cluster itself records which accounts are ours, in the comment of a role. Git's history cannot say that: a name
 * that was committed and taken back before a deploy must not cost somebody's account. In the metadata, the record also
 * shares the fate of the accounts.
 */
import { scrypt } from 'node:crypto';
import { ACCOUNT_RECORD_ROLE } from '#compiler/accounts/declared-accounts.ts';
import { jsonField, parseJson } from '#compiler/contract/read-cluster-json.ts';
import { newSalt, REMEMBERED_SECRETS } from '../../../base/safe-text/secret-hash.ts';
import { sqlName } from '../../../base/sql-name.ts';
import type { SqlRole } from '../../../planner/world/accounts/account-types.ts';
import { sqlLiteral } from '../session/quoting.ts';
import { SqlFailure } from '../session/sql-failure.ts';
import { createRoleStatement } from './users-and-roles.ts';

/** The variable of a user's password, and the hashes of the values that it has had, newest first. */
type PasswordHistory = readonly [variable: string, ...hashes: string[]];

export interface AccountRecord {
  readonly format: 1;
  readonly salt: string;
  /** By the key of each account that a deploy has taken on. The list is empty for an account without a password. */
  readonly accounts: Readonly<Record<string, PasswordHistory | readonly []>>;
}

/** @throws SqlFailure if the role has a comment that this version has not written */
export function accountRecordIn(
  roles: readonly Pick<SqlRole, 'name' | 'comment'>[],
): AccountRecord {
  const comment = roles.find(({ name }) => name === ACCOUNT_RECORD_ROLE)?.comment ?? '';
  if (comment === '') return { format: 1, salt: newSalt(), accounts: {} };

  const record = parseJson(comment);
  if (isAccountRecord(record)) return record;
  throw new SqlFailure(
    'refused',
    `The comment of the role ${ACCOUNT_RECORD_ROLE} is no record of this version. Update this program, or drop that role.`,
  );
}

function isAccountRecord(value: unknown): value is AccountRecord {
  const accounts = jsonField(value, 'accounts');
  return (
    jsonField(value, 'format') === 1 &&
    typeof jsonField(value, 'salt') === 'string' &&
    typeof accounts === 'object' &&
    accounts !== null &&
    Object.values(accounts).every(Array.isArray)
  );
}

export const saveRecordStatements = (record: AccountRecord): string[] => [
  createRoleStatement(ACCOUNT_RECORD_ROLE),
  `ALTER ROLE ${sqlName(ACCOUNT_RECORD_ROLE)} SET COMMENT = ${sqlLiteral(JSON.stringify(record))}`,
];

/** A user's password, as this run has it. */
export interface GivenPassword {
  readonly account: string;
  readonly variable: string;
  readonly password: string;
}

/** About 10 ms for each guess. A deploy may have to hash a thousand passwords, and StarRocks itself keeps a fast hash. */
const SCRYPT_COST = 2 ** 12;

const hashOf = ({ salt }: AccountRecord, { account, password }: GivenPassword): Promise<string> =>
  new Promise((resolve, reject) =>
    scrypt(password, `${salt} ${account}`, 8, { cost: SCRYPT_COST }, (error, hash) =>
      error === null ? resolve(hash.toString('hex')) : reject(error),
    ),
  );

/** Another variable begins another history, so that the revert of such a commit needs no consent. */
function hashesFor({ accounts }: AccountRecord, { account, variable }: GivenPassword): string[] {
  const [recordedVariable, ...hashes] = accounts[account] ?? [];
  return recordedVariable === variable ? hashes : [];
}

/** Says whether a deploy has set this password last, has replaced it since, or has never set it. */
export async function ageOfPassword(
  record: AccountRecord,
  given: GivenPassword,
): Promise<'latest' | 'replaced' | 'unknown'> {
  const hashes = hashesFor(record, given);
  const position = hashes.length === 0 ? -1 : hashes.indexOf(await hashOf(record, given));
  if (position < 0) return 'unknown';
  return position === 0 ? 'latest' : 'replaced';
}

/** Returns the record with these accounts, and with these passwords as their latest. */
export async function withRecordedAccounts(
  record: AccountRecord,
  keys: readonly string[],
  passwords: readonly GivenPassword[],
): Promise<AccountRecord> {
  const histories = passwords.map(async given => {
    const hashes = new Set([await hashOf(record, given), ...hashesFor(record, given)]);
    return [
      given.account,
      [given.variable, ...[...hashes].slice(0, REMEMBERED_SECRETS + 1)],
    ] as const;
  });

  const accounts = {
    ...Object.fromEntries(keys.map(key => [key, [] as const])),
    ...record.accounts,
    ...Object.fromEntries(await Promise.all(histories)),
  };
  return { ...record, accounts };
}
