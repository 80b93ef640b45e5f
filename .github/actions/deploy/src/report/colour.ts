import { styleText } from 'node:util';
import type { DiagnosticSeverity } from '#compiler/diagnostics/diagnostic.ts';

/** Whether to print colours. The caller decides, because it knows the terminal. */
export type ColourMode = 'always' | 'never';

export type TextStyle = 'green' | 'red' | 'yellow' | 'cyan' | 'dim' | 'bold';

export const SEVERITY_STYLES: Record<DiagnosticSeverity, TextStyle> = {
  error: 'red',
  warning: 'yellow',
  notice: 'dim',
};

export const styledText = (colour: ColourMode, style: TextStyle, text: string): string =>
  // Without this option, newer Node checks the process's own stdout, even if the text goes elsewhere.
  colour === 'always' && text !== '' ? styleText(style, text, { validateStream: false }) : text;
