import { scaled, sleep } from '../process/pace.ts';
import type { FrontendProcess } from './frontend-process.ts';

/**
 * A machine without power closes no connection, and a real FE waits for it in several places
 * (transcripts/4.1/machine-off.txt).
 */
const SHOW_HA_MS = scaled(20_000);
const CLOSE_MS = scaled(40_000);
/** mysql_service_io_threads_num */
const THREADS = 4;

/** Until when each thread that serves clients is blocked, in ms. */
const blocked = new Map<number, number>();

const waitsForBackend = ({ replication }: FrontendProcess): boolean =>
  replication.state?.backends.some(be => be.alive && be.silent === true) === true;

/** A statement that needs the BEs hangs until the leader calls the silent one dead. */
export async function reachBackends(fe: FrontendProcess): Promise<void> {
  while (waitsForBackend(fe)) await sleep(100);
}

/** SHOW_HA asks every follower for its state. */
export async function reachFrontends({ replication }: FrontendProcess): Promise<void> {
  if (replication.state?.frontends.some(other => other.silent === true)) await sleep(SHOW_HA_MS);
}

/** A client has left in the middle of a statement. To cancel it on a silent BE blocks the thread of that connection. */
export function cancelStatement(fe: FrontendProcess, connection: number): void {
  if (waitsForBackend(fe)) blocked.set(connection % THREADS, Date.now() + CLOSE_MS);
}

/** A new connection gets its greeting when its thread is free. */
export async function reachThread(connection: number): Promise<void> {
  const left = (blocked.get(connection % THREADS) ?? 0) - Date.now();
  if (left > 0) await sleep(left);
}
