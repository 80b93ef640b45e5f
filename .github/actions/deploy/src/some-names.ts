/** Returns `a, b, c and 2 more` for five names of which three are shown. */
export const someNames = (names: readonly string[], shown: number): string =>
  `${names.slice(0, shown).join(', ')}${names.length > shown ? ` and ${names.length - shown} more` : ''}`;
