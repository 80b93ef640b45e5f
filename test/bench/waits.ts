import { setTimeout as sleep } from 'node:timers/promises';
import { STATISTICS_DATABASE } from '#compiler/contract/cluster-json.ts';
import { ask } from '../faults/ask.ts';
import type { Lab } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';

/** How long a wait by hand may take. */
const LIMIT_MS = patience(60_000);
const OWN_TABLES_MS = 600_000;
/** Longer than StarRocks needs from the first of its own tables to the last. */
const CREATION_MS = 35_000;

/**
 * A new cluster makes its own tables after a minute, within a few seconds. Some begin with one replica, and get the others
 * three minutes later. A restart would wait for that.
 * Call this before a BE dies for good: if StarRocks creates a table before it misses that BE, tablets of no table hold the drain.
 */
export async function waitForOwnTables(lab: Pick<Lab, 'host'>): Promise<void> {
  const areCopied = () => until(() => hasCopiedOwnTables(lab), OWN_TABLES_MS);
  await areCopied();
  await sleep(CREATION_MS);
  if (!(await areCopied())) throw new Error("StarRocks' own tables do not get three replicas.");
}

async function hasCopiedOwnTables(lab: Pick<Lab, 'host'>): Promise<boolean> {
  const own = (await ask(lab.host(0).address, "SHOW PROC '/statistic'"))?.find(
    row => row['DbName'] === STATISTICS_DATABASE,
  );
  const tablets = Number(own?.['TabletNum']);
  return tablets > 0 && Number(own?.['ReplicaNum']) >= 3 * tablets;
}

export async function until(holds: () => Promise<boolean>, limitMs = LIMIT_MS): Promise<boolean> {
  for (const late = performance.now() + limitMs; performance.now() < late; await sleep(500))
    if (await holds()) return true;
  return false;
}

export async function timed<T>(work: Promise<T>): Promise<[result: T, seconds: number]> {
  const start = performance.now();
  return [await work, (performance.now() - start) / 1000];
}

/** @throws if the time is over first */
export async function waitUntil(what: string, holds: () => Promise<boolean>): Promise<void> {
  if (!(await until(holds))) throw new Error(`Timed out waiting until ${what}.`);
}
