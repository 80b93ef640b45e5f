import * as fc from 'fast-check';

const SEPARATORS = [' ', ',', ', ', ';', ':', '.', '-', '/', '_'];
const BEHIND = [
  ':22',
  ':9030',
  ':9000',
  '/24',
  '/28',
  '/',
  's',
  'm',
  'ms',
  'h',
  'G',
  'B',
  ' GB',
  'k',
  '%',
  '.5',
  ' 1',
];

/** Splits a value into its numbers, words and signs. */
const partsOf = (text: string): string[] => text.match(/\d+|[a-z]+|./gi) ?? [];

/** The ways in which people slip. Each takes a text and two numbers that choose. */
const slips: readonly ((text: string, where: number, which: number) => string)[] = [
  (text, where) => [...text].toSpliced(where % text.length, 0, ' ').join(''),
  (text, _, which) => `${text}${BEHIND[which % BEHIND.length]}`,
  (text, where, which) => {
    const parts = partsOf(text);
    const signs = parts.flatMap((part, at) => (/\w/.test(part) ? [] : [at]));
    const sign = SEPARATORS[which % SEPARATORS.length] ?? '';
    return signs.length === 0
      ? `${text}${sign}${text}`
      : parts.with(signs[where % signs.length] ?? 0, sign).join('');
  },
  (text, where, which) => {
    const parts = partsOf(text);
    const [a, b] = [where % parts.length, which % parts.length];
    return parts
      .with(a, parts[b] ?? '')
      .with(b, parts[a] ?? '')
      .join('');
  },
];

/** A clean value after one slip: a blank inside, a port or unit behind, another separator, or the wrong order. */
export const slipped = (clean: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  fc
    .tuple(clean, fc.constantFrom(...slips), fc.nat(999), fc.nat(999))
    .map(([text, slip, ...at]) => slip(text, ...at));
