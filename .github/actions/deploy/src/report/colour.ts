import { styleText } from 'node:util';
import type { Severity } from '#compiler/diagnostics/diagnostic.ts';

/** Whether to print colours. The caller decides, because it knows the terminal. */
export type Colour = 'always' | 'never';

export type Style = 'green' | 'red' | 'yellow' | 'cyan' | 'dim' | 'bold';

export const SEVERITY_STYLES: Record<Severity, Style> = { error: 'red', warning: 'yellow', notice: 'dim' };

export const styled = (colour: Colour, style: Style, text: string): string =>
  // Without this option, newer Node checks the process's own stdout, even if the text goes elsewhere.
  colour === 'always' && text !== '' ? styleText(style, text, { validateStream: false }) : text;
