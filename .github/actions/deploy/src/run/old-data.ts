import { addressRangeText } from '../report/address-range.ts';
import type { StepRecord } from './contract.ts';

/** Returns notes on where the old data of moved nodes remains, and how to delete it. This program never deletes it. */
export function oldDataNotes(records: readonly StepRecord[]): string[] {
  const hosts = new Map<string, string[]>();
  for (const { step, outcome } of records) {
    for (const operation of outcome === 'done' ? step.operations : []) {
      if (operation.kind !== 'leaveData') continue;
      const command = `rm -rf ${operation.copies.map(({ aside }) => aside).join(' ')}`;
      hosts.set(command, [...(hosts.get(command) ?? []), operation.host]);
    }
  }
  return [...hosts].map(
    ([command, on]) =>
      `The old data stays on ${addressRangeText(on)}, and nothing uses it. When you no longer want it, delete it there: \`${command}\`.`,
  );
}
