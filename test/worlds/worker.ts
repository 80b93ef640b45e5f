import { parentPort } from 'node:worker_threads';
import { checkWorlds } from './check-worlds.ts';

/** Checks one slice after the other, and reports each result. */
parentPort?.on(
  'message',
  async ({ seed, runs }: { readonly seed: number; readonly runs: number }) => {
    parentPort?.postMessage(await checkWorlds(seed, runs));
  },
);
