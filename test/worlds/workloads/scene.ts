/** The day that is being played, and its time. */
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { afterHeartbeats } from '../words/site.ts';
import { currentStage } from '../words/stage.ts';
import type { Day } from './day.ts';
import type { Warehouse } from './warehouse.ts';

/** When each change begins. */
export const START_MS = globalThis.Date.parse('2026-12-01T09:00:00Z');

const HEARTBEAT_MS = 5000;
/** The program pauses this long between the polls of a long wait. Shorter pauses belong to short waits. */
const POLL_MS = 2000;
const SPARSE_POLL_MS = 60_000;

interface Scene {
  readonly warehouse: Warehouse;
  /** The machines that the change takes out of cluster.yaml. */
  readonly removedHosts: readonly CompiledHost[];
  readonly stopsMs: number[];
  statementCount: number;
  readonly polls: Day['polls'];
  /** When the last operation on a machine has ended, or the run has begun. */
  waitsSinceMs: number;
}

let scene: Scene | undefined;

export function beginScene(next: Scene): void {
  scene = next;
}

export function currentScene(): Scene {
  if (scene === undefined) throw new Error('no day is being played');
  return scene;
}

export const elapsedMs = (): number => currentStage().site.nowMs - START_MS;

/** Lets time pass for the clients and the nodes. Of several heartbeats in a row, only the first and the last matter. */
export function pass(ms: number): void {
  const stage = currentStage();
  const { warehouse } = currentScene();
  const endMs = stage.site.nowMs + ms;

  const firstBeatMs = (Math.floor(stage.site.nowMs / HEARTBEAT_MS) + 1) * HEARTBEAT_MS;
  const lastBeatMs = Math.floor(endMs / HEARTBEAT_MS) * HEARTBEAT_MS;
  for (const beatMs of [firstBeatMs, lastBeatMs]) {
    if (beatMs > endMs || beatMs <= stage.site.nowMs) continue;
    warehouse.runUntil(beatMs - START_MS);
    stage.site = afterHeartbeats(stage.site, beatMs - stage.site.nowMs);
  }

  warehouse.runUntil(endMs - START_MS);
  stage.site = { ...stage.site, nowMs: endMs };
}

/** Plays a pause of the program. A sparse poll comes after as long as the wait has lasted, or when long work has ended. */
export function pause(ms: number): void {
  const { polls, waitsSinceMs, warehouse } = currentScene();
  const nowMs = elapsedMs();
  const sparseMs =
    polls === 'sparse' && ms >= POLL_MS
      ? Math.min(SPARSE_POLL_MS, nowMs - waitsSinceMs, warehouse.nextEndOfLongWorkMs - nowMs)
      : 0;
  pass(Math.max(ms, sparseMs));
}
