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
