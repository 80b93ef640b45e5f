/** Returns `1 machine` or `3 machines`. */
export const plural = (count: number, singular: string, pluralForm = `${singular}s`): string =>
  `${count} ${count === 1 ? singular : pluralForm}`;

/** Returns `a`, `a and b` or `a, b and c`. */
export const joinWithAnd = (words: readonly string[]): string =>
  words.length < 2 ? words.join('') : `${words.slice(0, -1).join(', ')} and ${words.at(-1)}`;

/**
 * Returns `a, b and 3 more`.
 * @param limit how many words are shown
 */
export const abbreviateList = (words: readonly string[], limit: number): string =>
  `${words.slice(0, limit).join(', ')}${words.length > limit ? ` and ${words.length - limit} more` : ''}`;

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

const CONTROL_CHARACTERS = /\p{Cc}|[\u2028\u2029\u202a-\u202e\u2066-\u2069\ufeff]/gu;

/** Replaces characters that could move the cursor, change colours or reverse the reading order of a terminal. */
export function replaceControlCharacters(text: string): string {
  return text.replaceAll('\t', ' ').replaceAll(CONTROL_CHARACTERS, '\ufffd');
}

/** Masks the password in `user:password@server`, also without a scheme. `name:tag@sha256:…` is an image. */
export const maskUrlPasswords = (text: string): string =>
  text.replaceAll(/(?<=[\w$]:)(?!\/\/)[^\s:@`]+(?=@(?!sha\d)[\w[])/g, '***');
