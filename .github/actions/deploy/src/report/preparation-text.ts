import type { Found } from '../conditions/condition.ts';
import type { Change } from '../conditions/fix.ts';
import { addressRange } from './address-range.ts';
import { noticeNote } from './note.ts';
import { noteOnScreen } from './note-screen.ts';

/** A condition that a machine does not meet, and that `doctor --fix` can fix. */
export interface Lacking {
  readonly host: string;
  readonly found: Found & { readonly changes: readonly Change[] };
}

/** Returns the results that have a safe fix, which harms nothing else on the machine. */
export const lackingOn = (host: string, all: readonly Found[]): Lacking[] =>
  all.flatMap(found => (found.changes === undefined ? [] : [{ host, found: { ...found, changes: found.changes } }]));

/** Lists the changes that the user is asked to confirm. A change names its machines unless it is for all of them. */
export function preparationText(all: readonly Lacking[]): string[] {
  const machines = addressRange(hostsOf(all));
  const lines = new Map<string, string[]>();
  const settings = new Map<string, string[]>();
  for (const { host, found } of all) {
    for (const one of found.changes) if (one.kind === 'setting') add(settings, `${one.name} = ${one.value}`, host);
    if (found.changes.some(({ kind }) => kind !== 'setting')) add(lines, found.todo, host);
  }
  const alike = new Map<string, string[]>();
  for (const [text, hosts] of settings) add(alike, addressRange(hosts), text);
  const where = (range: string): string => (range === machines ? '' : ` (${range})`);
  return [
    ...[...lines].map(([text, hosts]) => `${text}${where(addressRange(hosts))}`),
    ...[...alike].map(([range, texts]) => `Settings of the kernel: ${texts.join(', ')}${where(range)}`),
  ].flatMap(text => noteOnScreen(noticeNote(text), 'never'));
}

const add = (to: Map<string, string[]>, key: string, value: string): void =>
  void to.set(key, [...(to.get(key) ?? []), value]);

export const hostsOf = (all: readonly Lacking[]): string[] => [...new Set(all.map(({ host }) => host))];
