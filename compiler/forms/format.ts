import type { Diagnostic } from '../diagnostics/diagnostic.ts';
import { declaredDigestsOf } from '../emit/wish.ts';
import { type ClusterReading, readCluster } from '../read.ts';
import { decodeClusterFile } from '../source/decode.ts';
import { applyEdits, type TextEdit } from '../source/edit.ts';
import type { NormalizedValue } from './clean-form.ts';
import { expandHostRanges } from './machine-edits.ts';

/** One pass of formatting: its input text, and the edits to it in the order of the text. */
export interface FormatPass {
  readonly text: string;
  readonly edits: readonly TextEdit[];
}

export type FormatResult =
  /** The new text compiles, and means the same as the file if that compiled. It may be identical to the file. */
  | { readonly outcome: 'proven'; readonly text: string; readonly steps: readonly FormatPass[] }
  /** The errors point into `text`: the file for `fails`, and its clean form for `would fail`. */
  | { readonly outcome: 'fails' | 'would fail'; readonly text: string; readonly errors: readonly Diagnostic[] }
  /** The file compiles, and its clean form would not mean the same. */
  | { readonly outcome: 'would differ' };

/**
 * Writes each value in its clean form, and each machine of a range as an entry of its own. Comments, order, layout and
 * line ends stay. The outcome is `proven` only after the compiler has read the new text.
 * @param propose makes the new text, which is then checked
 */
export function formatClusterYaml(input: Parameters<typeof readCluster>[0], propose = cleanForm): FormatResult {
  const before = readCluster(input);
  const { text, findings } = decodeClusterFile(input.text);
  const fails = { outcome: 'fails', text, errors: errorsOf(before) } as const;
  // After an error of size or encoding, the decoded text does not match the bytes and must not be written back.
  if (findings.some(({ code }) => code.startsWith('E_'))) return fails;
  const clean = propose(text, before.taken);
  const after = clean.text === text ? before : readCluster({ ...input, text: clean.text });
  if (before.cluster !== null && meaningOf(before) !== meaningOf(after)) return { outcome: 'would differ' };
  if (after.cluster !== null) return { outcome: 'proven', ...clean };
  const known = new Set(fails.errors.map(({ code }) => code));
  const errors = errorsOf(after);
  // The machines of a range can have errors that the range does not show, such as an address that is there twice.
  return errors.every(({ code }) => known.has(code)) ? fails : { outcome: 'would fail', text: clean.text, errors };
}

const errorsOf = ({ diagnostics }: ClusterReading): Diagnostic[] =>
  diagnostics.filter(({ severity }) => severity === 'error');

/** Returns a text for comparing two files: the cluster and its declared digests determine all compiled files. */
const meaningOf = ({ cluster, root }: ClusterReading): string =>
  JSON.stringify([cluster, root && [...declaredDigestsOf(root)]]);

/** Returns the clean form without checking that it means the same, for a caller that compiles the text itself. */
export const formatUnchecked = (text: string): string =>
  cleanForm(text, readCluster({ file: 'cluster.yaml', text, previous: undefined }).taken).text;

function cleanForm(text: string, taken: readonly NormalizedValue[]): { text: string; steps: FormatPass[] } {
  const values = { text, edits: taken.map(one => cleanEdit(text, one)) };
  const withValues = applyEdits(text, values.edits);
  const machines = { text: withValues, edits: expandHostRanges(withValues) };
  return { text: applyEdits(withValues, machines.edits), steps: [values, machines] };
}

function cleanEdit(text: string, { at: { start, end }, clean }: NormalizedValue): TextEdit {
  const written = text.slice(start, end);
  // A `|` or `>` block includes its last line end, and may have a comment on its first line. Keep both.
  const comment = /^[|>]\S*([ \t]+#[^\r\n]*)/.exec(written)?.[1] ?? '';
  const lineEnd = /^[|>]/.test(written) ? written.slice(written.trimEnd().length) : '';
  return { from: start, to: end, text: clean + comment + lineEnd };
}
