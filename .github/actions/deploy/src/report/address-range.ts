import { isIpv6 } from '#compiler/contract/address.ts';
import { abbreviateList } from '#compiler/diagnostics/counted.ts';
import { escapeMarkdown } from './markdown.ts';

/** An IP address in two parts: its last number, and all before that. */
const ADDRESS_PARTS = /^((?:\d{1,3}\.){3}|[\da-f:]+:)([\da-f]{1,4})$/;

/** A longer list is hard to read. */
const MAX_RANGES = 6;

/** Joins neighbouring addresses and keeps the order: `192.168.1.10–39, 192.168.2.4`. */
export function addressRangeText(addresses: readonly string[]): string {
  const texts = addressRanges(addresses).map(({ text }) => text);
  return abbreviateList(texts, MAX_RANGES);
}

/** Returns each range with the number of its addresses. */
export function addressRanges(addresses: readonly string[]): { readonly text: string; readonly count: number }[] {
  const ranges: string[][] = [];
  for (const address of new Set(addresses)) {
    const range = ranges.at(-1);
    if (range !== undefined && isNextAddress(range.at(-1) ?? '', address)) range.push(address);
    else ranges.push([address]);
  }
  return ranges.map(range => {
    const last = range.length === 1 ? '' : `–${ADDRESS_PARTS.exec(range.at(-1) ?? '')?.[2]}`;
    return { text: `${range[0]}${last}`, count: range.length };
  });
}

/** Returns the ranges as markdown for a table cell, without a line break inside a range. */
export const addressCell = (addresses: readonly string[]): string =>
  escapeMarkdown(addressRangeText(addresses)).replaceAll('–', '&#8288;–&#8288;');

function isNextAddress(before: string, after: string): boolean {
  const [, network, last] = ADDRESS_PARTS.exec(before) ?? [];
  const [, sameNetwork, next] = ADDRESS_PARTS.exec(after) ?? [];
  const number = (text = ''): number => Number.parseInt(text, isIpv6(before) ? 16 : 10);
  return network !== undefined && network === sameNetwork && number(last) + 1 === number(next);
}
