/**
 * Quotes any text as one word for a POSIX shell or fish. No other code makes shell text from values.
 * @throws if the text contains NUL, which no argument can hold
 */
export function shellQuote(text: string): string {
  if (text.includes('\0')) throw new Error('NUL cannot be part of a command line');
  // fish reads two backslashes between single quotes as one, so backslashes go outside of them, as quotes do.
  return `'${text.replace(/['\\]/g, "'\\$&'")}'`;
}

/** Quotes a word of a command that a person copies, but only if a shell needs that. */
export const shellWord = (text: string): string => (/^[\p{L}\p{N}_.,:/-]+$/u.test(text) ? text : shellQuote(text));

/**
 * Removes comments, empty lines, indentation and the blanks around `&&`, `||` and keywords from a shell script, because some SSH
 * servers refuse a command above 35000 bytes. They are removed inside strings
 * and here-documents too, so no script may rely on them.
 */
export const minifyScript = (text: string): string =>
  text
    .replace(/^[ \t]*(#.*)?\n/gm, '')
    .replace(/^[ \t]+/gm, '')
    .replace(/\(\) \{( # .*)?/g, '(){')
    .replace(/; (?=(then|else|elif|fi|do|done|esac)\b|\})/g, ';')
    .replace(/ (&&|\|\|) /g, '$1');
