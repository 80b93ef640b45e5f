/** Returns the items of a list that a person has typed, with commas, semicolons or blanks between them. */
export const splitList = (text: string): string[] =>
  text.split(/[\s,;，；、]+/).filter(item => item !== '');
