/**
 * Quotes any text as one word for a POSIX shell or fish. No other code makes shell text from values.
 * @throws if the text contains NUL, which no argument can hold
 */
export function shellQuote(text: string): string {
  if (text.includes('\0')) throw new Error('NUL cannot be part of a command line');
  // fish reads two backslashes between single quotes as one, so backslashes go outside of them, as quotes do.
  return `'${text.replace(/['\\]/g, "'\\$&'")}'`;
}
