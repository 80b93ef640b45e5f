/** Names for characters that people cannot see, or mistake for others. */

export interface CharacterName {
  /** The character's name with its code point, such as `a no-break space (U+00A0)`. */
  readonly name: string;
  /** The ASCII character that the user probably meant; '' if there is none. */
  readonly meant: string;
}

const blanks: Readonly<Record<string, string>> = {
  '\u00a0': 'a no-break space',
  '\u2007': 'a figure space',
  '\u202f': 'a narrow no-break space',
  '\u3000': 'an ideographic space',
};

const invisible: Readonly<Record<string, string>> = {
  '\0': 'a NUL',
  '\u0008': 'a backspace',
  '\u000b': 'a vertical tab',
  '\u000c': 'a form feed',
  '\r': 'a carriage return without a line feed',
  '\u001a': 'an end-of-file mark of DOS',
  '\u001b': 'an escape character, as terminals use for colours',
  '\u007f': 'a delete character',
  '\u0085': 'a next-line character',
  '\u00ad': 'a soft hyphen',
  '\u200b': 'a zero-width space',
  '\u200c': 'a zero-width non-joiner',
  '\u200d': 'a zero-width joiner',
  '\u200e': 'a left-to-right mark',
  '\u200f': 'a right-to-left mark',
  '\u2028': 'a line separator',
  '\u2029': 'a paragraph separator',
  '\u2060': 'a word joiner',
  '\ufeff': 'a byte order mark in the middle of the file',
};

/** Each character of `characters` looks like the one at the same position in `meant`. */
const lookAlikes: readonly (readonly [what: string, characters: string, meant: string])[] = [
  ['a curly quote', '‘’‚‛′´', "''''''"],
  ['a curly quote', '“”„‟″«»', '"""""""'],
  ['a dash', '‐‑‒–—―−', '-------'],
  ['a bullet', '•‣◦▪●∙', '------'],
  ['an ideographic full stop', '。｡', '..'],
  ['an ideographic comma', '、､', ',,'],
  ['a Cyrillic letter', 'аеорсухіјѕһԁԛԝАВЕКМНОРСТУХІЈЅ', 'aeopcyxijshdqwABEKMHOPCTYXIJS'],
  ['a Greek letter', 'αινορυΑΒΕΖΗΙΚΜΝΟΡΤΥΧ', 'aivopuABEZHIKMNOPTYX'],
];

export const ZERO_WIDTH_CHARACTERS = /[\u00ad\u200b-\u200f\u2060\ufeff]/g;

/** Replaces typographic dashes, quotes, blanks and full-width forms in a text that must be ASCII, such as a key. */
export const normalizeToAscii = (text: string): string =>
  text
    .replaceAll(ZERO_WIDTH_CHARACTERS, '')
    .replaceAll(/[\p{Pd}−]/gu, '-')
    .replaceAll(/[“”„‟″]/g, '"')
    .replaceAll(/[‘’‚‛′]/g, "'")
    .replaceAll(/\p{Zs}/gu, ' ')
    .replaceAll(/[！-～]/g, wide => wide.normalize('NFKC'));

export function describeCharacter(character: string): CharacterName {
  const code = `U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`;
  const named = (what: string, meant: string): CharacterName => ({ name: `${what} (${code})`, meant });
  const blank = blanks[character] ?? (/\p{Zs}/u.test(character) ? 'a typographic space' : undefined);
  if (blank !== undefined) return named(blank, ' ');
  const hidden =
    invisible[character] ?? (/[\p{C}\p{Zl}\p{Zp}]/u.test(character) ? 'an invisible character' : undefined);
  if (hidden !== undefined) return named(hidden, '');
  for (const [what, characters, all] of lookAlikes) {
    const meant = all.charAt(characters.indexOf(character));
    if (characters.includes(character)) return named(`${what} that looks like \`${meant}\``, meant);
  }
  // Use Unicode normalization (NFKC) to find the plain character for bold letters and for the full-width forms that
  // East Asian input methods type. Skip characters such as `²`, which does not mean 2, and `…`, which marks omitted
  // text.
  const plain = /[\p{No}…‥]/u.test(character) ? character : character.normalize('NFKC');
  const wide = /[\uff01-\uff5e]/.test(character);
  if (/^[\x21-\x7e]+$/.test(plain))
    return named(wide ? `a full-width \`${plain}\`` : `a special form of \`${plain}\``, plain);
  return named(`the character \`${character}\``, '');
}
