/** The forms in which people write a value of each kind. Whatever is clear is read as its clean form. */

import { VARIABLE } from '../rules/secret-conf.ts';
import { addressIn } from './address.ts';
import { anyCase, durationPattern, milliseconds, sizeText } from './amounts.ts';

type Read = (groups: readonly string[], accepts: (text: string) => boolean) => string | undefined;

/** A pattern for the whole text, also for editors, and what such a text means. */
type Form = readonly [pattern: string, read: Read];

const number = '([0-9]+(?:\\.[0-9]+)?)';

const size: readonly Form[] = [
  [`${number} *([KMGTkmgt])[Ii]?[Bb]?`, ([amount = '', unit = ''], accepts) => sizeText(amount, unit, accepts)],
  [
    `${number} *(${anyCase('kilo|mega|giga|tera|kibi|mebi|gibi|tebi')})${anyCase('bytes?')}`,
    ([amount = '', unit = ''], accepts) => sizeText(amount, unit, accepts),
  ],
  // Fewer digits may be any unit.
  ['([0-9]{7,16}) *[Bb]?', ([amount = ''], accepts) => sizeText(amount, '', accepts)],
];

const whole: readonly Form[] = [
  // `13.000` is thirteen thousand in half of the world.
  ['\\+?([0-9][0-9_]*)(?:\\.0{1,2})?', ([digits = '']) => plainNumber(digits)],
  ['(0x[0-9A-Fa-f]+|0o[0-7]+)', ([digits = '']) => String(Number(digits))],
  ['([1-9][0-9]{0,2}(?:,[0-9]{3})+)', ([digits = '']) => plainNumber(digits)],
  ['-1', () => '-1'],
];

const kinds = {
  truth: [
    [anyCase('(yes|on|y|true|enabled?|1)'), () => 'true'],
    [anyCase('(no|off|n|false|disabled?|0)'), () => 'false'],
  ],
  whole,
  limit: [...whole, [anyCase('unlimited|infinity'), () => '-1']],
  seconds: [
    ...whole,
    [
      `(${durationPattern})`,
      ([text = '']) => {
        const seconds = (milliseconds(text) ?? 0) / 1000;
        return Number.isInteger(seconds) ? String(seconds) : undefined;
      },
    ],
  ],
  period: [
    [
      `([0-9]+) *${anyCase('(h|hours?|d|days?|w|weeks?|y|years?)')}`,
      ([count = '', unit = '']) => `${Number(count)}${unit.charAt(0).toLowerCase()}`,
    ],
  ],
  size,
  share: [
    [`([0-9]+)(?:\\.0+)? *(?:%|${anyCase('percent')})`, ([percent = '']) => `${Number(percent)}%`],
    ['(0?\\.[0-9]{1,2}0*)', ([share = '']) => `${Math.round(Number(share) * 100)}%`],
    ...size,
  ],
  path: [['(?:file://)?(/.*)', ([path = '']) => path]],
  variable: [
    [`\\$?(${VARIABLE})`, ([name = '']) => name],
    [`\\$\\{(${VARIABLE})\\}`, ([name = '']) => name],
    [`\\$\\{\\{ *(?:secrets|vars|env)\\.(${VARIABLE}) *\\}\\}`, ([name = '']) => name],
  ],
  version: [
    [
      `(?:${anyCase('starrocks')}[ -]?)?[Vv]?([0-9]+)\\.([0-9]+)\\.([0-9]+)(?:-?${anyCase('rc')}([0-9]+))?`,
      ([major, minor, patch, candidate]) =>
        `${Number(major)}.${Number(minor)}.${Number(patch)}${candidate === undefined ? '' : `-rc${candidate}`}`,
    ],
  ],
  image: [
    [
      '(?:docker pull |docker://|https?://)?([^/ ]+/)?([^ :@]+)(|[:@][^ ]+)',
      // Docker refuses capitals in the name of a repository, but not in that of a registry or in a tag.
      ([first = '', name = '', end = '']) =>
        `${/[.:]|^localhost\//.test(first) ? first : first.toLowerCase()}${name.toLowerCase()}${end}`,
    ],
  ],
  name: [
    [
      '([A-Za-z][A-Za-z0-9_. -]*)',
      ([name = '']) =>
        name
          .toLowerCase()
          .replace(/[_. ]+$/, '')
          .replaceAll(/[_. ]+/g, '-'),
    ],
  ],
  label: [
    [
      '([A-Za-z0-9_]+) *[:=] *([A-Za-z0-9_]+)',
      ([key = '', value = '']) => `${key.toLowerCase()}:${value.toLowerCase()}`,
    ],
  ],
  location: [
    // Behind two slashes, these name a server; with three, Hadoop's own configuration does.
    ['((?:web)?hdfs://.*|viewfs://.*)', ([place = '']) => place],
    [
      '([A-Za-z0-9]+):/+([^\\s"\'\\\\/][^\\s"\'\\\\]*)',
      ([scheme = '', place = '']) => `${scheme.toLowerCase().replace(/^s3[an]$/, 's3')}://${place}`,
    ],
  ],
  server: [
    ['\\[([0-9A-Fa-f:.]+)\\]', ([host]) => host],
    ['(?:ssh://)?([A-Za-z0-9_.:-]+?)[./]?', ([host = '']) => (/^[\d.]+$/.test(host) ? addressIn(host) : host)],
  ],
  address: [['(.*)', ([text = '']) => addressIn(text)]],
  /** Several values without blanks between them. */
  compact: [['(.*)', ([text = '']) => text.replaceAll(/\s+/g, '')]],
} satisfies Readonly<Record<string, readonly Form[]>>;

const plainNumber = (digits: string): string => digits.replaceAll(/[_,]/g, '').replace(/^0+(?=\d)/, '');

const forms: ReadonlyMap<string, readonly Form[]> = new Map(Object.entries(kinds));
const compiled = new Map<string, RegExp>();

/** Characters that other formats leave around a value. The name of a variable keeps them: with them, the text may be the secret itself. */
const edges = (kind: string): readonly [before: string, behind: string] =>
  kind === 'variable' ? ['\\s*', '\\s*'] : ['[\\s"\']*', '[\\s"\',;]*'];

/** Returns a text without what other formats leave around a value. */
export const withoutEdges = (text: string, kind = ''): string =>
  kind === 'variable' ? text.trim() : text.replaceAll(/^[\s"']+|[\s"',;]+$/g, '');

/** No value is longer, and a pattern takes long for a megabyte of blanks. */
const longest = 1000;

/**
 * Reads a text that a person wrote for a value of this kind.
 * @param accepts tells whether the key takes a clean form
 * @returns the clean form, or undefined if the text is not clear
 */
export function readKind(
  kind: string,
  text: string,
  accepts: (text: string) => boolean = () => true,
): string | undefined {
  if (text.length > longest) return undefined;
  const bare = withoutEdges(text, kind);
  for (const [pattern, read] of forms.get(kind) ?? []) {
    const form = compiled.get(pattern) ?? new RegExp(`^${pattern}$`);
    compiled.set(pattern, form);
    const match = form.exec(bare);
    const clean = match === null ? undefined : read(match.slice(1), accepts);
    if (clean !== undefined && accepts(clean)) return clean;
  }
  return undefined;
}

/** Returns a pattern for all texts that `readKind` may take, or undefined for a kind that takes any. */
export const patternOf = (kind: string): string | undefined => {
  const all = forms.get(kind)?.map(([pattern]) => pattern);
  return all === undefined ? undefined : withEdges(all.join('|'), kind);
};

/** Returns a pattern for a text with what other formats leave around it. */
export const withEdges = (pattern: string, kind = ''): string => `^${edges(kind).join(`(?:${pattern})`)}$`;
