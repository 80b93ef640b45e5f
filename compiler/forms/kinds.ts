/**
 * The grammar of each kind of value: the forms in which people write it, and the clean form that each of them means. A form
 * matches the whole text. It never joins two numbers or words, and leaves out only what says nothing about the value.
 */

import { VARIABLE } from '../rules/secret-conf.ts';
import { addressIn, machineIn } from './address.ts';
import { anyCase, bytesOf, durationPattern, milliseconds, periodText, sizeText } from './amounts.ts';

type Read = (groups: readonly string[], accepts: (text: string) => boolean) => string | undefined;

/** A pattern for the whole text, also for editors, and what such a text means. */
type Form = readonly [pattern: string, read: Read];

const number = '([0-9]+(?:\\.[0-9]+)?)';

/** An amount and its unit. */
const withUnit = [
  `${number} *([KMGTkmgt])[Ii]?[Bb]?`,
  `${number} *(${anyCase('kilo|mega|giga|tera|kibi|mebi|gibi|tebi')})${anyCase('bytes?')}`,
];

const sizeWithUnit = withUnit.map(
  (pattern): Form => [pattern, ([amount = '', unit = ''], accepts) => sizeText(amount, unit, accepts)],
);

/** Fewer digits may be any unit. */
const inBytes = '([0-9]{7,16}) *[Bb]?';

const size: readonly Form[] = [...sizeWithUnit, [inBytes, ([amount = ''], accepts) => sizeText(amount, '', accepts)]];

/** `free` prints KiB. As bytes, that is up to 3 GiB for machines of up to 3 TiB, and hardly ever whole MiB. */
const mayBeKibibytes = (count: number): boolean => count < 3 * 2 ** 30 && count % 2 ** 20 !== 0;

/** Entries with commas between them. Blanks may stand beside the signs of the list, and nowhere else. */
const listOf = (entry: string, signs: RegExp): Form => [
  `(${entry}(?: *, *${entry})*)`,
  ([list = '']) => list.replaceAll(signs, '$1'),
];

const PERIODS: Readonly<Record<string, string>> = { hourly: '1h', daily: '1d', nightly: '1d', weekly: '1w' };

const whole: readonly Form[] = [
  // `13.000` is thirteen thousand in half of the world.
  ['\\+?([0-9]+(?:_[0-9]{3,4})*)(?:\\.0{1,2})?', ([digits = '']) => plainNumber(digits)],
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
    [`(${durationPattern})`, ([text = ''], accepts) => periodText(text, accepts)],
    [`@?(${anyCase(Object.keys(PERIODS).join('|'))})`, ([word = '']) => PERIODS[word.toLowerCase()]],
  ],
  size,
  /** Of a whole machine. */
  memory: [
    ...sizeWithUnit,
    [inBytes, ([count = ''], accepts) => (mayBeKibibytes(Number(count)) ? undefined : sizeText(count, '', accepts))],
  ],
  /** An amount to the byte. */
  bytes: [...withUnit, '([0-9]+) *[Bb]'].map(
    (pattern): Form => [
      pattern,
      ([amount = '', unit = '']) => (Number.isInteger(bytesOf(amount, unit)) ? `${bytesOf(amount, unit)}` : undefined),
    ],
  ),
  cpus: [
    [`\\+?([0-9]*\\.?[0-9]+)(?: *${anyCase('(?:v?cpus?|cores?)')})?`, ([count]) => count],
    // Thousandths, as Kubernetes counts.
    ['([0-9]+)m', ([count]) => String(Number(count) / 1000)],
  ],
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
  address: [['(.*)', ([text = '']) => machineIn(text)]],
  /** CPUs or NUMA nodes, as Docker takes them. */
  cpuset: [listOf('[0-9]+(?: *- *[0-9]+)?', / *([,-]) */g)],
  servers: [listOf('[A-Za-z0-9_.:-]+', / *(,) */g)],
  /** A user, and perhaps a group. */
  owner: [['([0-9]+)(?: *: *([0-9]+))?', ([user, group]) => (group === undefined ? user : `${user}:${group}`)]],
  registry: [
    [
      '(docker://|https?://)?([^/ ]+)((?:/[^/ ]+)*)(/)?',
      // In a URL, `/v2` may be where every registry has its API, or a folder.
      ([scheme, server = '', folder = '', slash]) =>
        (scheme ?? slash) !== undefined && /^\/v2(\/|$)/.test(folder) ? undefined : `${server}${folder.toLowerCase()}`,
    ],
  ],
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
