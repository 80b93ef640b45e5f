import { joinWithAnd } from './counted.ts';
import type { Diagnostic } from './diagnostic.ts';

/** From this count on, diagnostics that differ only in a number, such as an address, become a single message. */
const MIN_SIMILAR_TO_MERGE = 4;
const MAX_LINES_NAMED = 4;

/**
 * Merges diagnostics that say the same into one that names the lines, so that a mistake on 300 lines gives a single
 * message. Notices stay, because each of them says something different.
 * @param diagnostics in the order of the file
 */
export function mergeSimilarDiagnostics(diagnostics: readonly Diagnostic[]): Diagnostic[] {
  const kinds = new Map<string, Diagnostic[]>();
  for (const diagnostic of diagnostics) {
    if (diagnostic.severity === 'notice') continue;
    const kind = `${diagnostic.code} ${diagnostic.message.replaceAll(/\d+/g, '0')}`;
    const known = kinds.get(kind);
    if (known === undefined) kinds.set(kind, [diagnostic]);
    else known.push(diagnostic);
  }
  const merged = new Map([...kinds.values()].flatMap(mergeGroup));
  return diagnostics.flatMap(diagnostic => (merged.has(diagnostic) ? (merged.get(diagnostic) ?? []) : diagnostic));
}

/**
 * Pairs each diagnostic with its replacement: the first one gets the lines of all, the others get null. Returns nothing
 * if all of them stay.
 */
function mergeGroup(alike: readonly Diagnostic[]): (readonly [Diagnostic, Diagnostic | null])[] {
  const [first, ...others] = alike;
  const same = others.every(({ message }) => message === first?.message);
  if (first === undefined || alike.length < (same ? 2 : MIN_SIMILAR_TO_MERGE)) return [];
  const message = `${first.message.replace(/\.$/, '')} (${describeOtherLines(first.line, others)}).`;
  return [[first, { ...first, message }], ...others.map(other => [other, null] as const)];
}

function describeOtherLines(line: number, others: readonly Diagnostic[]): string {
  const lines = [...new Set(others.map(other => other.line))].filter(other => other !== line);
  if (lines.length === 0) return `${others.length + 1} times in this line`;
  const more = lines.length > MAX_LINES_NAMED ? [`${lines.length - MAX_LINES_NAMED + 1} more`] : [];
  const named = [...lines.slice(0, more.length > 0 ? MAX_LINES_NAMED - 1 : MAX_LINES_NAMED).map(String), ...more];
  return `the same in line${lines.length === 1 ? '' : 's'} ${joinWithAnd(named)}`;
}
