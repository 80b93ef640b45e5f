import { readCluster } from '../read.ts';
import { severalAddresses } from '../rules/address-slip.ts';
import { asMeant } from '../source/as-meant.ts';
import { type Edit, editAt, edited, overlaid } from '../source/edit.ts';
import { child, items, type Node } from '../source/node.ts';
import { parse } from '../source/parse.ts';
import type { Taken } from './clean-form.ts';

/**
 * Finds what to write into the text of cluster.yaml: the clean form of each value, and each machine of a range as an entry
 * of its own. Comments, order and layout stay.
 * @param taken what `readCluster` took for what in this text
 * @returns the edits in the order of the file
 */
export function formEdits(text: string, taken: readonly Taken[]): Edit[] {
  const { text: meant, placed } = asMeant(text);
  const { root } = parse(meant);
  const machines = (root === null ? [] : machineEdits(meant, root)).map(one => editAt(one, placed));
  const values = taken.map(one => cleanEdit(text, one));
  return overlaid(values, machines);
}

/** Returns the text of cluster.yaml with every value in its clean form. */
export const inCleanForm = (text: string): string =>
  edited(text, formEdits(text, readCluster({ file: 'cluster.yaml', text, previous: undefined }).taken));

function cleanEdit(text: string, { at: { start, end }, clean }: Taken): Edit {
  const written = text.slice(start, end);
  // Behind `|` or `>`, the value runs to the end of its last line, and may have a comment in the first.
  const comment = /^[|>][^\n]*?(\s+#[^\n]*)/.exec(written)?.[1] ?? '';
  const lineEnd = /^[|>]/.test(written) ? (/\s*$/.exec(written)?.[0] ?? '') : '';
  return { from: start, to: end, text: clean + comment + lineEnd };
}

function machineEdits(text: string, root: Node): Edit[] {
  return items(child(root, 'hosts')).flatMap((entry): Edit[] => {
    const several =
      entry.kind === 'scalar' && typeof entry.value === 'string' ? severalAddresses(entry.value) : undefined;
    if (several === undefined) return [];
    const { start, end } = entry.at;
    const before = text.slice(text.lastIndexOf('\n', start - 1) + 1, start);
    const separator = /^ *- +$/.test(before) ? `\n${before}` : ', ';
    return [{ from: start, to: end, text: several.join(separator) }];
  });
}
