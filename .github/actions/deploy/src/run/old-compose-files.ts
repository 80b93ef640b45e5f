import { posix } from 'node:path';
import { addressRangeText } from '../report/address-range.ts';
import { VERBS } from '../verbs.ts';
import type { World } from '../world/world.ts';
import type { RunOptions } from './run-state.ts';

/**
 * Returns a note for each Compose file of the hand-made containers that `adopt` takes over: using it would recreate
 * them.
 */
export function oldComposeFileNotes(
  { mode, desired }: Pick<RunOptions, 'mode' | 'desired'>,
  before: World | null,
): string[] {
  const files = new Map<string, string[]>();
  for (const { address, deploy_dir } of VERBS[mode].intent === 'adopt' ? desired.cluster.hosts : []) {
    const machine = before?.hosts[address];
    const there = machine?.known === true ? machine.value.by_hand.flatMap(one => one.compose_file ?? []) : [];
    for (const file of new Set(there))
      if (posix.dirname(file) !== deploy_dir) files.set(file, [...(files.get(file) ?? []), address]);
  }
  return [...files].map(([file, hosts]) => `${file} on ${addressRangeText(hosts)} is no longer used: rename it.`);
}
