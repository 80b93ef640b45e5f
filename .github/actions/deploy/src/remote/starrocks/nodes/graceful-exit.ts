/*
 * A leader that exits gracefully leads until its last moment: it exits once `min_graceful_exit_time_second` has passed and
 * its last SQL connection is gone (StarRocksFEServer.waitForDraining). It closes a connection after each statement and after
 * an idle second, but not after a ping. So a connection that only pings chooses that moment, and writes have to wait only
 * for the election.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import {
  type FeQueryOptions,
  type MachineRoute,
  sqlAccessToFe,
  withStreamsToNodePort,
} from '../cluster-state.ts';
import type { SqlConnection } from '../session/client.ts';
import { logInToFe } from '../session/login.ts';
import { httpGet } from './node-http.ts';
import { readNodeMetrics } from './read-metrics.ts';

type Options = FeQueryOptions & { readonly http_port: number };

/** Keeps an FE from ending its graceful exit, until `release`. */
export interface PostponedExit {
  /**
   * Waits until the FE has begun to exit and only this connection holds it back, or until its time is nearly over.
   * @returns the milliseconds until the FE exits in any case
   */
  awaitLastClient(signal: AbortSignal): Promise<number>;
  release(): void;
}

const PING_MS = 200;
const POLL_MS = 500;
/** An FE whose clients do not leave keeps this much of its time for the loads that still run, and then for the statements. */
const RESERVE_MS = 18_000;
const CONNECTIONS = 'starrocks_fe_connection_total';
const HEALTH_BYTES = 64 * 1024;

/** Call this before the FE gets its signal. @throws if the FE takes no login */
export async function postponeExit(fe: MachineRoute, options: Options): Promise<PostponedExit> {
  const { sql } = await logInToFe(sqlAccessToFe(fe, options));
  const { leastMs, mostMs } = await readExitTimes(sql).catch(error => {
    sql.close();
    throw error;
  });

  let isConnected = true;
  const release = (): void => {
    isConnected = false;
    clearInterval(pings);
    sql.close();
  };
  const pings = setInterval(() => sql.ping?.().catch(release), PING_MS);

  const awaitLastClient = async (signal: AbortSignal): Promise<number> => {
    const waitUntil = async (isReached: () => Promise<boolean>): Promise<void> => {
      while (isConnected && !signal.aborted && !(await isReached())) await sleep(POLL_MS);
    };

    await waitUntil(() => isExiting(fe, options));
    const beganAtMs = performance.now() - POLL_MS;
    const elapsedMs = () => performance.now() - beganAtMs;
    await waitUntil(
      async () =>
        elapsedMs() >= mostMs - RESERVE_MS ||
        (elapsedMs() >= leastMs && !(await hasOtherClients(fe, options))),
    );
    return isConnected ? mostMs - elapsedMs() : 0;
  };
  return { awaitLastClient, release };
}

async function readExitTimes(sql: SqlConnection): Promise<{ leastMs: number; mostMs: number }> {
  const rows = await sql.query("ADMIN SHOW FRONTEND CONFIG LIKE '%graceful_exit_time_second'");
  const msOf = (key: string, defaultSeconds: number): number =>
    1000 * Number(rows.find(row => row['Key'] === key)?.['Value'] ?? defaultSeconds);
  return {
    leastMs: msOf('min_graceful_exit_time_second', 15),
    mostMs: msOf('max_graceful_exit_time_second', 60),
  };
}

/** An FE that is too busy to answer is asked again. */
const isExiting = (fe: MachineRoute, options: Options): Promise<boolean> =>
  withStreamsToNodePort(fe, options.http_port, options, async connect => {
    const place = { host: fe.address, port: options.http_port, path: '/api/health' };
    return (await httpGet(await connect(), place, HEALTH_BYTES)).status !== 200;
  }).catch(() => false);

/** If the FE does not tell, writes rather wait too long than too late. */
const hasOtherClients = (fe: MachineRoute, options: Options): Promise<boolean> =>
  readNodeMetrics(fe, [CONNECTIONS], options).then(
    samples => samples.some(({ value }) => value > 1),
    () => false,
  );
