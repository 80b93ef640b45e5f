import { setTimeout as sleep } from 'node:timers/promises';
import { SqlError } from './sql-error.ts';

/** Ends what a connection waits for, by the number of the connection. */
const waiting = new Map<number, AbortController>();

/** The user and the client's `address:port` of each connection of this FE, which alone knows them (ConnectScheduler). */
export const connections = new Map<number, { readonly user: string; readonly client: string }>();

/** Waits in a query of this connection. Throws SqlError if somebody kills the query. */
export async function waitIn(connection: number, ms: number): Promise<void> {
  const killed = new AbortController();
  waiting.set(connection, killed);
  try {
    await sleep(ms, undefined, { signal: killed.signal });
  } catch {
    throw new SqlError(String(killed.signal.reason), 5025);
  } finally {
    waiting.delete(connection);
  }
}

/** The column Command of SHOW PROCESSLIST, when the connection `asking` sends that statement. */
export const commandOf = (connection: number, asking: number): 'Query' | 'Sleep' =>
  connection === asking || waiting.has(connection) ? 'Query' : 'Sleep';

/** KILL QUERY (StmtExecutor.handleKill). */
export function killQuery(connection: number): void {
  if (!connections.has(connection)) throw new SqlError(`Unknown thread id: ${connection}`, 1094);
  waiting.get(connection)?.abort(`killed by kill statement : KILL QUERY ${connection}`);
}
