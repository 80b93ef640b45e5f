import type { Found } from '../conditions/condition.ts';
import type { Change } from '../conditions/fix.ts';
import { addressRange } from './address-range.ts';
import { noticeNote } from './note.ts';
import { noteOnScreen } from './note-screen.ts';

/** Something that a machine lacks, and that a program may give it. */
export interface Lacking {
  readonly host: string;
  readonly found: Found & { readonly changes: readonly Change[] };
}

/** Returns what can be done about these results without harm to what else runs there. */
export const lackingOn = (host: string, all: readonly Found[]): Lacking[] =>
  all.flatMap(found => (found.changes === undefined ? [] : [{ host, found: { ...found, changes: found.changes } }]));

/** Names each change once, with its machines where these are not all: the question below it is about nothing else. */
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
