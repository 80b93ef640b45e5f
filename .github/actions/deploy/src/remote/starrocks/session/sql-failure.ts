import { quoteCommand } from '#compiler/base/command-text.ts';
import { DeployError, type Problem } from '../../../base/error.ts';
import { createLogMasker } from '../../../base/safe-text/mask-logs.ts';

/** The kind of a failure, as read from an error of StarRocks or of the connection to it. */
export type SqlFailureKind =
  | 'access-denied'
  /** The user logs in by another method than a password, such as LDAP or JWT. */
  | 'login-method'
  /** The FE takes TLS only. */
  | 'plain-text'
  /** The FE has `qe_max_connection` connections, or the user has `max_user_connections` there. Root is not exempt. */
  | 'connection-limit'
  | 'no-privilege'
  | 'already-exists'
  | 'does-not-exist'
  | 'leader-protected'
  /** The statement took effect on the FE that received it and on some other FEs, but not on all. */
  | 'partly'
  /** The metadata lock is taken; the same statement may be sent again. */
  | 'busy'
  /** The FE that was asked found no leader to forward to, because of an election or a lost majority. */
  | 'no-leader'
  | 'timeout'
  | 'closed'
  /** The text was not sent, because StarRocks could read several statements in it. */
  | 'several-statements'
  | 'refused';

/**
 * Maps StarRocks' error texts to faults; the first match wins. Error numbers do not help: StarRocks sends 1064 for
 * nearly everything, and the number of a missing privilege changed three times. The texts come from fe-core (NodeMgr,
 * SystemInfoService, SystemHandler) and from answers of real FEs.
 */
const FAULT_PATTERNS: readonly (readonly [SqlFailureKind, RegExp])[] = [
  // This text quotes the error of the object storage, such as a timeout, which says nothing of the FEs.
  ['refused', /storage volume accessibility check failed/i],
  ['access-denied', /access denied for user/i],
  ['plain-text', /insecure transport/i],
  ['connection-limit', /\bReach (?:cluster-wide|user-level\b.*) connection limit/],
  ['no-privilege', /access denied|\bprivilege/i],
  ['busy', /failed to acquire globalstatemgr lock|frontend name already exists/i],
  ['already-exists', /already exists?\b/i],
  ['leader-protected', /can not (?:drop|modify) current master node/i],
  ['partly', /set config for fe\[/i],
  [
    'does-not-exist',
    /does not exists?\b|\bnot found\b|unknown table\b|unknown (?:database|partition) id or name|invalid db id/i,
  ],
  [
    'no-leader',
    /socket is closed by peer|connection refused|connection reset|broken pipe|connect timed out|read timed out|sockettimeoutexception|connectexception|noroutetohost|ttransportexception|internal error processing forward|commit policy: simple_majority|insufficientreplicas|unknownmaster|no leader|not ready/i,
  ],
];

/** Returns the kind of failure that an error text of StarRocks describes; `refused` for an unknown text. */
export function classifySqlError(message: string): SqlFailureKind {
  return FAULT_PATTERNS.find(([, pattern]) => pattern.test(message))?.[0] ?? 'refused';
}

/** Returns true if the fault may go away by itself, so that a retry makes sense. */
export const isTransientFault = (fault: SqlFailureKind): boolean =>
  fault === 'busy' || fault === 'no-leader' || fault === 'timeout' || fault === 'closed';

const ADVICE_BY_FAULT: Record<SqlFailureKind, Pick<Problem, 'code' | 'hint'>> = {
  'access-denied': {
    code: 'E_SQL_LOGIN',
    hint: 'Check the StarRocks password that this run was given.',
  },
  'login-method': {
    code: 'E_SQL_LOGIN',
    hint: 'Use a StarRocks user that is identified by a password, not by LDAP, JWT or OAuth.',
  },
  'plain-text': { code: 'E_SQL_REFUSED', hint: 'Check `ssl_force_secure_transport` in fe.conf.' },
  'connection-limit': {
    code: 'E_SQL_REFUSED',
    hint: `Close connections of clients, or run ${quoteCommand('status')}: it says how to free an FE.`,
  },
  'no-privilege': {
    code: 'E_SQL_PRIVILEGE',
    hint: 'Run as root: ',
  },
  'already-exists': {
    code: 'E_SQL_CONFLICT',
    hint: 'Check SHOW FRONTENDS and SHOW BACKENDS for the node that uses the name.',
  },
  'does-not-exist': {
    code: 'E_SQL_REFUSED',
    hint: 'Check SHOW FRONTENDS and SHOW BACKENDS, then run again.',
  },
  'leader-protected': { code: 'E_SQL_REFUSED', hint: 'Let another FE become leader first.' },
  partly: { code: 'E_SQL_REFUSED', hint: 'Start the FE that StarRocks names, then run again.' },
  busy: {
    code: 'E_SQL_BUSY',
    hint: 'Another statement holds the metadata lock: wait and run again.',
  },
  'no-leader': {
    code: 'E_NO_LEADER',
    hint: 'Start the follower FEs that are down: more than half of them must run before one can lead.',
  },
  timeout: {
    code: 'E_SQL_TIMEOUT',
    hint: 'SHOW hangs while there is no leader: check that more than half of the followers run, or raise timeouts.query.',
  },
  closed: { code: 'E_SQL_CLOSED', hint: 'Read the log of that FE, then run again.' },
  'several-statements': {
    code: 'E_SQL_REFUSED',
    hint: 'Look for a quote or a semicolon in the names and definitions that this run has read from StarRocks.',
  },
  refused: { code: 'E_SQL_REFUSED', hint: 'Fix the error that StarRocks reports, and run again.' },
};

/** A statement, a login or a connection to an FE failed. */
export class SqlFailure extends DeployError {
  readonly kind: SqlFailureKind;
  readonly #user: string;

  /** @param user the StarRocks user who sent the statement; the hint for a missing privilege names this user */
  constructor(fault: SqlFailureKind, message: string, user = 'root') {
    const { code, hint } = ADVICE_BY_FAULT[fault];
    super({
      code,
      hint: fault === 'no-privilege' ? `${hint}${grantStatementsFor(message, user)}` : hint,
      message,
    });
    this.name = 'SqlFailure';
    this.kind = fault;
    this.#user = user;
  }

  /** Returns the same failure with these secrets struck out. */
  without(secrets: readonly string[]): SqlFailure {
    return new SqlFailure(this.kind, createLogMasker(secrets)(this.message), this.#user);
  }
}

/** Returns true if the same statement may succeed later: the metadata lock is taken, no FE leads, or none answers. */
export const isTransientFailure = (error: unknown): boolean =>
  error instanceof SqlFailure && isTransientFault(error.kind);

/** Returns the statements that give the user the privilege that StarRocks names; NODE comes only with a role. */
function grantStatementsFor(message: string, user: string): string {
  const [, privilege = 'NODE', target] =
    /the ([A-Z ]+)\b.* privilege\(s\) on (.+?) for this/.exec(message) ?? [];
  return privilege === 'NODE'
    ? `\`GRANT cluster_admin TO '${user}'\`, then \`SET DEFAULT ROLE ALL TO '${user}'\`.`
    : `\`GRANT ${privilege} ON ${target} TO USER '${user}'\`.`;
}

/** A handler for `catch`: turns a "does not exist" error of StarRocks into an empty result, and rethrows all others. */
export function emptyRowsOnNotFoundError(error: unknown): never[] {
  if (error instanceof SqlFailure && error.kind === 'does-not-exist') return [];
  throw error;
}

/** Returns the message of any error without its full stop, as part of a sentence. */
export const errorMessageWithoutPeriod = (error: unknown): string =>
  (error instanceof Error ? error.message : String(error)).trim().replace(/\.$/, '');

/** Returns the first line of `errorMessageWithoutPeriod`, for a report that has one line for each failure. */
export const errorHeadline = (error: unknown): string =>
  errorMessageWithoutPeriod(error).replace(/\.?\s*[\r\n].*/s, '');

/** Begins the message of each `SqlFailure` that quotes an error of StarRocks. */
export const STARROCKS_ANSWERS = 'StarRocks answers: ';

/** Whether StarRocks itself has sent this error, so that its FE runs. */
export const isErrorOfStarRocks = (error: unknown): error is SqlFailure =>
  error instanceof SqlFailure && error.message.startsWith(STARROCKS_ANSWERS);

/**
 * Reduces an error message to StarRocks' own text, on one line and without final full stops, for use inside a sentence.
 */
export const bareStarRocksErrorText = (message: string): string =>
  message
    .replace(new RegExp(`^${STARROCKS_ANSWERS}`), '')
    .replace(/\s+/g, ' ')
    .trim()
    .replace(/\.+$/, '');
