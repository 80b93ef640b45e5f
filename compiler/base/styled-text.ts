import { styleText } from 'node:util';

/** Whether to print colours. The caller decides, because it knows the terminal. */
export type ColourMode = 'always' | 'never';

export type TextStyle = Extract<Parameters<typeof styleText>[0], string>;

// Without `validateStream: false`, newer Node versions colour the text only if stdout is a
// terminal, even if the text is written elsewhere.
export const styledText = (colour: ColourMode, style: TextStyle, text: string): string =>
  colour === 'always' && text !== '' ? styleText(style, text, { validateStream: false }) : text;
