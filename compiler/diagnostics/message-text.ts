/** Returns `1 machine` or `3 machines`. */
export const plural = (count: number, one: string, many = `${one}s`): string => `${count} ${count === 1 ? one : many}`;

/** Returns `a`, `a and b` or `a, b and c`. */
export const joinWithAnd = (words: readonly string[]): string =>
  words.length < 2 ? words.join('') : `${words.slice(0, -1).join(', ')} and ${words.at(-1)}`;

/**
 * Returns `a, b and 3 more`.
 * @param most how many words are shown
 */
export const abbreviateList = (words: readonly string[], most: number): string =>
  `${words.slice(0, most).join(', ')}${words.length > most ? ` and ${words.length - most} more` : ''}`;

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

const invisible = /\p{Cc}|[\u2028\u2029\u202a-\u202e\u2066-\u2069\ufeff]/gu;

/** Replaces characters that could move the cursor, change colours or reverse the reading order of a terminal. */
export function replaceControlCharacters(text: string): string {
  return text.replaceAll('\t', ' ').replaceAll(invisible, '\ufffd');
}

/** Masks the password in `user:password@server`, also without a scheme. `name:tag@sha256:…` is an image. */
export const maskUrlPasswords = (text: string): string =>
  text.replaceAll(/(?<=[\w$]:)(?!\/\/)[^\s:@`]+(?=@(?!sha\d)[\w[])/g, '***');
