import type { DiagnosticCode } from './code.ts';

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
  readonly related?: readonly RelatedPlace[];
}

export interface RelatedPlace {
  readonly line: number;
  readonly column: number;
  readonly message: string;
}
