/** Turns values into shell text. No other code does. */

/** `unix` is sh, bash, zsh or fish. `windows` is PowerShell or cmd, which a program started through npm cannot tell apart. */
export type ShellFamily = 'unix' | 'windows';

/**
 * Quotes any text as one word for a POSIX shell or fish.
 * @throws if the text contains NUL, which no argument can hold
 */
export function shellQuote(text: string): string {
  if (text.includes('\0')) throw new Error('NUL cannot be part of a command line');
  // fish reads two backslashes between single quotes as one, so backslashes go outside of them, as quotes do.
  return `'${text.replace(/['\\]/g, "'\\$&'")}'`;
}

/**
 * Both shells of Windows know double quotes, and read two of them as one. The backticks are for PowerShell. cmd passes
 * them on, so there a name with `$` is not found, instead of becoming a shorter name.
 */
const windowsQuote = (text: string): string =>
  `"${text
    .replace(/[$`“”„]/g, '`$&')
    .replaceAll('"', '""')
    .replace(/\\+$/, '$&$&')}"`;

/** zsh expands a word that begins with `=`, and PowerShell makes a list of a word with a comma. */
const SHELLS: Readonly<
  Record<ShellFamily, { plainWord: RegExp; quote: (text: string) => string }>
> = {
  unix: { plainWord: /^(?!=)[\p{L}\p{N}_.,:/@+=…-]+$/u, quote: shellQuote },
  windows: { plainWord: /^[\p{L}\p{N}_.:/\\=…-]+$/u, quote: windowsQuote },
};

/**
 * Joins words into a line that a person pastes, with quotes only where the shell needs them.
 * @param shell by default, that of the cluster's machines
 */
export function shellLine(words: readonly string[], shell: ShellFamily = 'unix'): string {
  const { plainWord, quote } = SHELLS[shell];
  return words.map(word => (plainWord.test(word) ? word : quote(word))).join(' ');
}
