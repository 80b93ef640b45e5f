import type { Diagnostic } from '../diagnostics/diagnostic.ts';
import { hashDeclaredConfigPerHost } from '../emit/declared-digests.ts';
import { type ClusterYamlReadResult, readCluster } from '../read.ts';
import { expandAddressRange } from '../rules/addresses.ts';
import { decodeClusterFile } from '../source/decode.ts';
import {
  applyEdits,
  childNode,
  listItems,
  type TextEdit,
  textValue,
  type YamlNode,
} from '../source/node.ts';
import { parseClusterYaml } from '../source/parse.ts';
import type { ValueSpellingFix } from './clean-form.ts';

/** One pass of formatting: its input text, and the edits to it in the order of the text. */
export interface FormatPass {
  readonly text: string;
  readonly edits: readonly TextEdit[];
}

export type FormatResult =
  /** The new text compiles, and means the same as the file if that compiled. It may be identical to the file. */
  | { readonly outcome: 'proven'; readonly text: string; readonly passes: readonly FormatPass[] }
  /**
   * The file does not compile (`fails`), or would not after formatting (`would fail`). `text` is the failing version.
   */
  | {
      readonly outcome: 'fails' | 'would fail';
      readonly text: string;
      readonly errors: readonly Diagnostic[];
    }
  /** The file compiles, but formatting would change its meaning. */
  | { readonly outcome: 'would differ' };

/**
 * Rewrites each value of cluster.yaml in its canonical spelling, and expands address ranges into one entry per machine.
 * Comments, order, layout and line ends stay. The outcome is `proven` only if the new text compiles.
 * @param propose makes the new text, which is then checked
 */
export function formatClusterYaml(
  input: Parameters<typeof readCluster>[0],
  propose = cleanForm,
): FormatResult {
  const before = readCluster(input);
  const { text, findings } = decodeClusterFile(input.text);
  const failure = { outcome: 'fails', text, errors: errorsOf(before) } as const;
  // After an error of size or encoding, the decoded text does not match the bytes and must not be written back.
  if (findings.some(({ code }) => code.startsWith('E_'))) return failure;

  const clean = propose(text, before.spellingFixes);
  const after = clean.text === text ? before : readCluster({ ...input, text: clean.text });
  if (before.cluster !== null && meaningOf(before) !== meaningOf(after))
    return { outcome: 'would differ' };
  if (after.cluster !== null) return { outcome: 'proven', ...clean };

  const knownCodes = new Set(failure.errors.map(({ code }) => code));
  const errors = errorsOf(after);
  // Blame the formatting only for new kinds of errors. Expanding an address range can reveal one, such as a duplicate
  // address.
  const hasNewError = errors.some(({ code }) => !knownCodes.has(code));
  return hasNewError ? { outcome: 'would fail', text: clean.text, errors } : failure;
}

const errorsOf = ({ diagnostics }: ClusterYamlReadResult): Diagnostic[] =>
  diagnostics.filter(({ severity }) => severity === 'error');

/** Returns a text for comparing the meaning of two cluster files: if it is equal, they compile to the same files. */
const meaningOf = ({ cluster, root }: ClusterYamlReadResult): string =>
  JSON.stringify([cluster, root && [...hashDeclaredConfigPerHost(root)]]);

/** Formats the text without checking that its meaning stays the same, for a caller that compiles the result itself. */
export const formatClusterYamlWithoutVerifying = (text: string): string =>
  cleanForm(text, readCluster({ file: 'cluster.yaml', text, previous: undefined }).spellingFixes)
    .text;

function cleanForm(
  text: string,
  fixes: readonly ValueSpellingFix[],
): { text: string; passes: FormatPass[] } {
  const valuePass = { text, edits: fixes.map(fix => cleanEdit(text, fix)) };
  const withValues = applyEdits(text, valuePass.edits);

  const rangePass = { text: withValues, edits: expandHostRanges(withValues) };
  return { text: applyEdits(withValues, rangePass.edits), passes: [valuePass, rangePass] };
}

function cleanEdit(
  text: string,
  { at: { start, end }, canonicalYaml }: ValueSpellingFix,
): TextEdit {
  const written = text.slice(start, end);
  // A `|` or `>` block includes its last line end, and may have a comment on its first line. Keep both.
  const comment = /^[|>]\S*([ \t]+#[^\r\n]*)/.exec(written)?.[1] ?? '';
  const lineEnd = /^[|>]/.test(written) ? written.slice(written.trimEnd().length) : '';
  return { from: start, to: end, text: canonicalYaml + comment + lineEnd };
}

/** Finds the edits that give each machine of a range an entry of its own, with all keys that the range has. */
function expandHostRanges(text: string): TextEdit[] {
  const root = parseClusterYaml(text).root ?? undefined;
  // A set, because an alias can make `clients.hosts` the same list as `hosts`.
  const lists = new Set([childNode(root, 'hosts'), childNode(childNode(root, 'clients'), 'hosts')]);
  return [...lists].flatMap(list =>
    list === undefined
      ? []
      : [...new Set(listItems(list))].flatMap(entry => expandRangeEntry(text, list, entry)),
  );
}

function expandRangeEntry(text: string, list: YamlNode, entry: YamlNode): TextEdit[] {
  const address = textValue(entry) ?? textValue(childNode(entry, 'address'));
  const machines = address && expandAddressRange(address.value);
  if (address === undefined || machines === undefined) return [];

  const { start } = entry.at;
  // Skip a range with an anchor: afterwards, its aliases would refer to only one of the machines.
  const hasAnchor = [start, address.at.start].some(offset =>
    /&\S+ +$/.test(lineBefore(text, offset)),
  );
  if (hasAnchor) return [];

  const before = lineBefore(text, start);
  const isFlow = text.charAt(list.at.start) === '[';
  if (!isFlow && !/^ *- +$/.test(before)) return [];

  const head = text.slice(start, address.at.start);
  const tail = text.slice(address.at.end, entry.at.end).trimEnd();
  const separator = isFlow ? ', ' : `${lineEndBefore(text, start)}${before}`;
  const entries = machines.map(machine => `${head}${machine}${tail}`);
  return [{ from: start, to: address.at.end + tail.length, text: entries.join(separator) }];
}

const lineBefore = (text: string, offset: number): string =>
  text.slice(text.lastIndexOf('\n', offset - 1) + 1, offset);

const lineEndBefore = (text: string, offset: number): string =>
  text.charAt(text.lastIndexOf('\n', offset) - 1) === '\r' ? '\r\n' : '\n';
