import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { DeployError } from '../../../base/error.ts';
import type { BackendRow } from '../../../planner/world/nodes/status-rows.ts';
import type { BlacklistEntry } from '../../../planner/world/world.ts';
import { isPortClosed } from '../../ssh/tcp.ts';
import { type FeQueryOptions, type MachineRoute, withFeConnection } from '../cluster-state.ts';
import type { SqlConnection } from '../session/client.ts';
import { type RetryPolicy, withRetries } from '../session/retry.ts';
import { SqlRowReader } from '../session/rows.ts';
import { SqlFailure } from '../session/sql-failure.ts';

/** The statements for the blacklists of BEs and CNs. Each FE has its own lists, and never forwards these statements. */
const LISTS = {
  be: {
    id: 'BackendId',
    show: 'SHOW BACKEND BLACKLIST',
    add: (id: bigint) => `ADD BACKEND BLACKLIST ${id}`,
    remove: (id: bigint) => `DELETE BACKEND BLACKLIST ${id}`,
  },
  cn: {
    id: 'ComputeNodeId',
    show: 'SHOW COMPUTE NODE BLACKLIST',
    add: (id: bigint) => `ADD COMPUTE NODE BLACKLIST ${id}`,
    remove: (id: bigint) => `DELETE COMPUTE NODE BLACKLIST ${id}`,
  },
} as const;

export type BlacklistKind = keyof typeof LISTS;

export async function readBlacklist(
  sql: SqlConnection,
  kind: BlacklistKind,
): Promise<BlacklistEntry[]> {
  const { show, id } = LISTS[kind];
  return (await sql.query(show)).map(row => {
    const columns = new SqlRowReader(show, row);
    return { backend_id: columns.text(id), automatic: columns.text('AddBlackListType') === 'AUTO' };
  });
}

/** Reads these blacklists of one FE. Returns 'denied' if the user lacks the privilege BLACKLIST. */
export async function observeBlacklist(
  fe: MachineRoute,
  kinds: readonly BlacklistKind[],
  options: FeQueryOptions,
): Promise<KnownOrUnknown<readonly BlacklistEntry[]> | 'denied'> {
  try {
    return await withFeConnection(fe, options, async sql => {
      const entries: BlacklistEntry[] = [];
      for (const kind of kinds) entries.push(...(await readBlacklist(sql, kind)));
      return knownValue(entries);
    });
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return error instanceof SqlFailure && error.kind === 'no-privilege'
      ? 'denied'
      : unknownWithReason(error.message);
  }
}

type BlacklistChange = 'add' | 'remove';

const BUSY_FE_RETRY: RetryPolicy = { limitMs: 15_000, pauseMs: 500 };

/**
 * Adds the BE to one FE's blacklist, or removes it. Skips a stopped FE, which will start with an empty blacklist.
 * @throws DeployError if the FE refuses, does not answer, or does not show the change
 */
export async function changeBlacklist(
  fe: MachineRoute,
  row: BackendRow,
  change: BlacklistChange,
  options: FeQueryOptions,
): Promise<void> {
  const { route, lastForwardingError } = watchForwarding(fe);

  const changeUnlessStopped = async (): Promise<void> => {
    try {
      await withFeConnection(route, options, sql => changeAndConfirm(sql, fe, row, change));
    } catch (error) {
      const isStopped = isPortClosed(lastForwardingError());
      if (isStopped) return;
      if (error instanceof DeployError) throw error;
      throw new SqlFailure('timeout', `${fe.address}: ${String(error)}`);
    }
  };

  try {
    await withRetries(BUSY_FE_RETRY, changeUnlessStopped);
  } catch (error) {
    // If SSH has failed, advice about the leader would mislead.
    const sshError = lastForwardingError();
    throw sshError instanceof DeployError ? sshError : error;
  }
}

async function changeAndConfirm(
  sql: SqlConnection,
  fe: MachineRoute,
  row: BackendRow,
  change: BlacklistChange,
): Promise<void> {
  const kind = row.is_compute_node === true ? 'cn' : 'be';
  const statement = LISTS[kind][change](BigInt(row.id));
  await sql.query(statement);

  const entries = await readBlacklist(sql, kind);
  const isListed = entries.some(({ backend_id, automatic }) => backend_id === row.id && !automatic);
  if (isListed !== (change === 'add')) throw noEffectError(fe, statement);
}

interface WatchedRoute {
  readonly route: MachineRoute;
  /** Returns why the last attempt to reach a port has failed; null if it has not. */
  readonly lastForwardingError: () => unknown;
}

/** The error of an SQL connection does not tell a stopped FE from a failure of SSH, but that of its route does. */
function watchForwarding(fe: MachineRoute): WatchedRoute {
  let lastError: unknown = null;

  const forward: MachineRoute['forward'] = async (host, port) => {
    lastError = null;
    try {
      return await fe.forward(host, port);
    } catch (error) {
      lastError = error;
      throw error;
    }
  };

  return { route: { ...fe, forward }, lastForwardingError: () => lastError };
}

const noEffectError = ({ address }: MachineRoute, statement: string): DeployError =>
  new DeployError({
    code: 'E_SQL_NOT_DONE',
    message: `The FE ${address} reported no error for \`${statement}\`, but SHOW does not show the change.`,
    hint: 'Check whether somebody else changes its blacklist, then run again.',
  });
