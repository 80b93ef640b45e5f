import type { Span } from '../source/span.ts';
import type { DiagnosticCode } from './code.ts';
import { maskUrlPasswords, replaceControlCharacters } from './sanitize.ts';
import { joinWithAnd } from './wording.ts';

export type DiagnosticSeverity = 'error' | 'warning' | 'notice';

/** A finding about cluster.yaml, as data. Lines and columns count from 1; columns count UTF-16 units, as editors do. */
export interface Diagnostic {
  readonly code: DiagnosticCode;
  readonly severity: DiagnosticSeverity;
  readonly file: string;
  readonly line: number;
  readonly column: number;
  readonly endLine: number;
  /** Exclusive. */
  readonly endColumn: number;
  /** A sentence that says what is wrong. */
  readonly message: string;
  /** A sentence that says what to do. */
  readonly hint: string;
  /** Further places that the message mentions. */
  readonly related?: readonly RelatedSourceLocation[];
}

export interface RelatedSourceLocation {
  readonly line: number;
  readonly column: number;
  readonly message: string;
}

/** Why something is wrong, and what to do. */
export interface MessageAndHint {
  readonly message: string;
  readonly hint: string;
}

/** An error, warning or notice about cluster.yaml, located by character offsets instead of lines and columns. */
export interface ClusterYamlFinding extends MessageAndHint {
  readonly code: DiagnosticCode;
  readonly at: Span;
  readonly related?: readonly { readonly at: Span; readonly message: string }[];
}

/** Returns the finding with `moved` applied to its own span and to the related ones. */
export const mapFindingSpans = (one: ClusterYamlFinding, moved: (at: Span) => Span): ClusterYamlFinding => ({
  ...one,
  at: moved(one.at),
  ...(one.related === undefined ? {} : { related: one.related.map(place => ({ ...place, at: moved(place.at) })) }),
});

const severities: Readonly<Record<string, DiagnosticSeverity>> = { E: 'error', W: 'warning', N: 'notice' };

export const severityOf = (code: DiagnosticCode): DiagnosticSeverity => severities[code.charAt(0)] ?? 'error';

/**
 * Turns findings into diagnostics with lines and columns, in the order of the file, and merges those that say the same.
 * @param text the text to which the findings' offsets refer
 */
export function toDiagnostics(findings: readonly ClusterYamlFinding[], file: string, text: string): Diagnostic[] {
  const starts = lineStarts(text);
  const place = (offset: number) => lineAndColumn(starts, offset);
  const placed = findings
    .map((finding): Diagnostic => {
      const start = place(finding.at.start);
      const endOfLine = (starts[start.line] ?? text.length + 1) - 1;
      // Underline only the first line of a mapping that has several.
      const end = place(Math.max(Math.min(finding.at.end, endOfLine), finding.at.start));
      const diagnostic = {
        code: finding.code,
        severity: severityOf(finding.code),
        file,
        ...start,
        endLine: end.line,
        endColumn: end.column,
        message: sanitizeMessage(finding.message),
        hint: sanitizeMessage(finding.hint),
      };
      if (finding.related === undefined) return diagnostic;
      return { ...diagnostic, related: finding.related.map(({ at, message }) => ({ ...place(at.start), message })) };
    })
    .sort(byPlace);
  return mergeSimilarDiagnostics(placed);
}

/**
 * Masks URL passwords in a message, cuts it to 500 characters and replaces control characters. Messages quote values
 * from cluster.yaml, which can hold any of these, or a megabyte of text.
 */
function sanitizeMessage(text: string): string {
  const masked = maskUrlPasswords(text);
  return replaceControlCharacters(masked.length > 500 ? `${masked.slice(0, 499)}…` : masked);
}

function byPlace(a: Diagnostic, b: Diagnostic): number {
  return a.line - b.line || a.column - b.column || (a.code < b.code ? -1 : a.code > b.code ? 1 : 0);
}

function lineStarts(text: string): number[] {
  const starts = [0];
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) starts.push(at + 1);
  return starts;
}

function lineAndColumn(starts: readonly number[], offset: number): { line: number; column: number } {
  let low = 0;
  let high = starts.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if ((starts[middle] ?? 0) <= offset) low = middle;
    else high = middle - 1;
  }
  return { line: low + 1, column: offset - (starts[low] ?? 0) + 1 };
}

/** From this count on, diagnostics that differ only in a number, such as an address, become a single message. */
const MIN_SIMILAR_TO_MERGE = 4;
const MAX_LINES_NAMED = 4;

/**
 * Merges diagnostics that say the same into one that names the lines, so that a mistake on 300 lines gives a single
 * message. Notices stay, because each of them says something different.
 * @param diagnostics in the order of the file
 */
function mergeSimilarDiagnostics(diagnostics: readonly Diagnostic[]): Diagnostic[] {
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
 * Merges a group of similar diagnostics, and returns pairs of original and replacement. The first is replaced by one
 * that names the lines of all, and the others by null. Returns [] if the group is too small to merge.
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

/** Keeps the first item for each key. A mistake in `defaults` shows up on every host, but should be reported once. */
export function uniqueBy<T>(all: readonly T[], keyOf: (one: T) => unknown): T[] {
  const seen = new Set<unknown>();
  return all.filter(one => seen.size < seen.add(keyOf(one)).size);
}
