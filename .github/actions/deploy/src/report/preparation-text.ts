import type { ConditionResult } from '../conditions/condition.ts';
import type { MachineChange } from '../conditions/fix.ts';
import { addressRangeText } from './address-range.ts';
import { noticeNote } from './note.ts';
import { noteOnScreen } from './note-screen.ts';

/** A condition that a machine does not meet, and that `doctor --fix` can fix. */
export interface SafeFixOnHost {
  readonly host: string;
  readonly found: ConditionResult & { readonly changes: readonly MachineChange[] };
}

/** Returns the results that have a safe fix, which harms nothing else on the machine. */
export const safeFixesOn = (host: string, all: readonly ConditionResult[]): SafeFixOnHost[] =>
  all.flatMap(found => (found.changes === undefined ? [] : [{ host, found: { ...found, changes: found.changes } }]));

/** Lists the changes that the user is asked to confirm. A change names its machines unless it is for all of them. */
export function preparationLines(all: readonly SafeFixOnHost[]): string[] {
  const machines = addressRangeText(hostsToPrepare(all));
  const lines = new Map<string, string[]>();
  const settings = new Map<string, string[]>();
  for (const { host, found } of all) {
    for (const one of found.changes) if (one.kind === 'setting') appendTo(settings, `${one.name} = ${one.value}`, host);
    if (found.changes.some(({ kind }) => kind !== 'setting')) appendTo(lines, found.todo, host);
  }
  const alike = new Map<string, string[]>();
  for (const [text, hosts] of settings) appendTo(alike, addressRangeText(hosts), text);
  const where = (range: string): string => (range === machines ? '' : ` (${range})`);
  return [
    ...[...lines].map(([text, hosts]) => `${text}${where(addressRangeText(hosts))}`),
    ...[...alike].map(([range, texts]) => `Settings of the kernel: ${texts.join(', ')}${where(range)}`),
  ].flatMap(text => noteOnScreen(noticeNote(text), 'never'));
}

const appendTo = (to: Map<string, string[]>, key: string, value: string): void =>
  void to.set(key, [...(to.get(key) ?? []), value]);

export const hostsToPrepare = (all: readonly SafeFixOnHost[]): string[] => [...new Set(all.map(({ host }) => host))];
