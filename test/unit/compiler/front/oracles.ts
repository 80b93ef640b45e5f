/**
 * What a text means to a person, without any code of the compiler. An oracle is generous, but never joins or drops a number
 * or a word. It returns undefined for a text without one meaning.
 */
import { BlockList, isIPv4 } from 'node:net';

const wordsOf = (text: string): string[] => text.toLowerCase().match(/\d*\.?\d+|[a-z]+|\S/g) ?? [];

/** Adds up pairs of a number and a unit. */
function total(text: string, units: Readonly<Record<string, number>>): number | undefined {
  const words = wordsOf(text);
  let sum = 0;
  for (let at = 0; at < words.length; at += 2)
    sum += Number(words[at]) * (units[words[at + 1] ?? ''] ?? Number.NaN);
  return Number.isNaN(sum) ? undefined : Math.round(sum * 1000) / 1000;
}

const TIMES = {
  ms: 0.001,
  s: 1,
  m: 60,
  min: 60,
  mins: 60,
  h: 3600,
  hrs: 3600,
  d: 86_400,
  w: 604_800,
};
const SIZES = Object.fromEntries(
  ['k', 'm', 'g', 't'].flatMap((unit, at) =>
    ['', 'b', 'i', 'ib'].map(end => [unit + end, 1024 ** (at + 1)]),
  ),
);

export function count(text: string): number | undefined {
  const groups = text.trim().split(/[,_]/);
  const isGrouped = groups.slice(1).every(group => /^\d{3,4}$/.test(group));
  return isGrouped && /^(\d+\.?\d*|\.\d+)$/.test(groups.join(''))
    ? Number(groups.join(''))
    : undefined;
}

export const duration = (text: string): number | undefined => total(text, TIMES);

export const seconds = (text: string): number | undefined => count(text) ?? duration(text);

export const bytes = (text: string): number | undefined =>
  wordsOf(text).length > 2 ? undefined : (count(text) ?? total(text, { ...SIZES, b: 1 }));

export function mebibytes(text: string): number | undefined {
  const amount = bytes(text);
  return amount === undefined ? undefined : Math.floor(amount / 2 ** 20);
}

export const percent = (text: string): number | undefined =>
  Number(text) < 1 ? total(`${text} x`, { x: 100 }) : total(text, { '%': 1 });

export const cpus = (text: string): number | undefined => count(text) ?? total(text, { m: 0.001 });

/** As Docker's ParseUintList, with blanks around the numbers. */
export function cpuset(text: string): number[] | undefined {
  const ranges = text
    .split(',')
    .map(range => range.split('-').map(end => (/^ *\d+ *$/.test(end) ? Number(end) : -1)));
  if (ranges.some(([from = -1, to = from, more]) => from < 0 || to < from || more !== undefined))
    return undefined;
  return ranges.flatMap(([from = 0, to = from]) =>
    Array.from({ length: to - from + 1 }, (_, at) => from + at),
  );
}

/** The numbers and words of a text that has only this sign between them. */
export function separated(text: string, sign: string): string[] | undefined {
  const parts = text.split(sign).map(part => part.trim().toLowerCase());
  return parts.some(part => /^$|\s/.test(part)) ? undefined : parts;
}

export function url(text: string): string | undefined {
  const whole = text.includes('://') ? text.trim() : `https://${text.trim()}`;
  if (/\s/.test(whole) || !URL.canParse(whole)) return undefined;
  const { host, pathname } = new URL(whole);
  return `${host}${pathname.replace(/\/$/, '')}`.toLowerCase();
}

/** @param ports those that may follow the address */
export function machine(text: string, ports: readonly string[]): string | undefined {
  const [, address = '', sign, behind = ''] = /^([^:/]*)(?:([:/])(.*))?$/.exec(text.trim()) ?? [];
  if (!isIPv4(address)) return undefined;
  if (sign !== '/' || behind === '')
    return sign !== ':' || ports.includes(behind) ? address : undefined;
  const network = new BlockList();
  network.addSubnet(address, Number(behind));
  const [start, last] = [address.replace(/\d+$/, ''), Number(address.split('.')[3])];
  return network.check(`${start}${last - 1}`) && network.check(`${start}${last + 1}`)
    ? address
    : undefined;
}
