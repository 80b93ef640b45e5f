/** The kind of a failure, as read from an error of StarRocks or of the connection to it. */
export type SqlFault =
  | 'access-denied'
  /** The FE takes TLS only. */
  | 'plain-text'
  | 'no-privilege'
  | 'already-exists'
  | 'does-not-exist'
  | 'leader-protected'
  /** The FE that was asked and some others have applied it, but not all. */
  | 'partly'
  /** The metadata lock is taken; the same statement may be sent again. */
  | 'busy'
  /** The FE that was asked found no leader to forward to, because of an election or a lost majority. */
  | 'no-leader'
  | 'timeout'
  | 'closed'
  | 'refused';

/**
 * The first match wins. Error numbers do not help: StarRocks sends 1064 for nearly everything, and the number of a
 * missing privilege changed three times. The texts come from fe-core (NodeMgr, SystemInfoService, SystemHandler) and
 * from answers of real FEs.
 */
const FAULT_PATTERNS: readonly (readonly [SqlFault, RegExp])[] = [
  ['access-denied', /access denied for user/i],
  ['plain-text', /insecure transport/i],
  ['no-privilege', /access denied|\bprivilege/i],
  ['busy', /failed to acquire globalstatemgr lock|frontend name already exists/i],
  ['already-exists', /already exists?\b/i],
  ['leader-protected', /can not (?:drop|modify) current master node/i],
  ['partly', /set config for fe\[/i],
  ['does-not-exist', /does not exists?\b|\bnot found\b|unknown table\b/i],
  [
    'no-leader',
    /socket is closed by peer|connection refused|connection reset|broken pipe|connect timed out|read timed out|sockettimeoutexception|connectexception|noroutetohost|ttransportexception|internal error processing forward|commit policy: simple_majority|insufficientreplicas|unknownmaster|no leader|not ready/i,
  ],
];

/** Returns the kind of failure that an error text of StarRocks describes; `refused` for an unknown text. */
export function classifySqlError(message: string): SqlFault {
  return FAULT_PATTERNS.find(([, text]) => text.test(message))?.[0] ?? 'refused';
}

/** Returns true if the fault may go away by itself, so that a retry makes sense. */
export const isTransientFault = (fault: SqlFault): boolean =>
  fault === 'busy' || fault === 'no-leader' || fault === 'timeout' || fault === 'closed';
