/** Control characters, and characters that change the text direction or have no width: all can mislead a reader. */
const INVISIBLE_CHARACTER =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for
  /[\u0000-\u001f\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

/** Returns one line in which characters that would act on a terminal or a page appear as `\x1b` or `\u202e`. */
export const escapeControlCharacters = (text: string): string =>
  text.replace(INVISIBLE_CHARACTER, character => {
    const code = character.charCodeAt(0);
    if (character === '\n') return '\\n';
    return code < 0x100 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16)}`;
  });

/** Returns at most `limit` characters, and then how many were cut. */
export function shortenText(text: string, limit: number): string {
  const characters = text.length > limit ? [...text] : [];
  if (characters.length <= limit) return text;
  return `${characters.slice(0, limit).join('')}… (${characters.length - limit} more characters)`;
}

/**
 * Escapes a line of a program's output as `escapeControlCharacters` does, but keeps tabs and drops a final carriage
 * return.
 */
export const escapeOutputLine = (line: string): string =>
  line.replace(/\r$/, '').split('\t').map(escapeControlCharacters).join('\t');

/** Escapes control and invisible characters in JSON text, without changing the values that it encodes. */
export const escapeControlsInJson = (json: string): string =>
  json.replace(
    INVISIBLE_CHARACTER,
    character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
