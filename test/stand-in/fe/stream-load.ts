import { randomInt } from 'node:crypto';
import { hostPort } from '#compiler/contract/address.ts';
import type { BasicLogin, LoadRequest } from '../wire/load-request.ts';
import { passwordHash } from '../wire/mysql-packets.ts';
import { isBlacklisted } from './blacklist.ts';
import { emptyState } from './cluster-state.ts';
import type { FrontendProcess } from './frontend-process.ts';
import { authorize } from './privileges.ts';
import { SqlError } from './sql-error.ts';
import { alterTables } from './written-tables.ts';

export const mayLogIn = (fe: FrontendProcess, { user, password }: BasicLogin): boolean =>
  fe.replication.state?.users[user]?.password_hash === passwordHash(password);

/** Returns `host:port` of a node that takes loads, by chance (LoadAction.selectNodes); null if there is none. */
export function coordinator(fe: FrontendProcess): string | null {
  const { backends, run_mode } = fe.replication.state ?? emptyState;
  const able = backends.filter(
    be => be.alive && !be.decommissioned && (be.kind === 'backend' || run_mode === 'shared_data'),
  );
  const wanted = able.filter(({ id }) => !isBlacklisted(id));
  const among = wanted.length > 0 ? wanted : able;
  const chosen = among[randomInt(Math.max(1, among.length))];
  return chosen === undefined ? null : hostPort(chosen.host, chosen.http_port);
}

/** The leader's part of a load that a BE has taken. @throws SqlError */
export async function commitLoad(
  fe: FrontendProcess,
  load: LoadRequest,
  rows: readonly number[],
): Promise<void> {
  const { user, database, table } = load;
  if (!mayLogIn(fe, load)) throw new SqlError(`Access denied for ${user}`);
  const inserts = rows.map(row => ({ kind: 'insertRow', database, table, row }) as const);
  for (const insert of inserts) authorize(fe.replication.state ?? emptyState, user, insert);
  await fe.replication.change(state => inserts.reduce(alterTables, state));
}
