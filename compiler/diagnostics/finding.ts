import type { Span } from '../source/span.ts';
import { mergeSimilarDiagnostics } from './alike.ts';
import type { DiagnosticCode } from './code.ts';
import type { Diagnostic, DiagnosticSeverity } from './diagnostic.ts';
import { replaceControlCharacters } from './visible.ts';
import { maskUrlPasswords } from './without-logins.ts';

/** Why something is wrong, and what to do. */
export interface MessageAndHint {
  readonly message: string;
  readonly hint: string;
}

/** A diagnostic that has offsets instead of lines and columns. */
export interface SourceFinding extends MessageAndHint {
  readonly code: DiagnosticCode;
  readonly at: Span;
  readonly related?: readonly { readonly at: Span; readonly message: string }[];
}

/** Returns the finding with `moved` applied to its own span and to the related ones. */
export const relocateFinding = (one: SourceFinding, moved: (at: Span) => Span): SourceFinding => ({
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
export function toDiagnostics(findings: readonly SourceFinding[], file: string, text: string): Diagnostic[] {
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

/** Messages quote values of the file, which can hold control characters, a login or a megabyte of text. */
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
