import { abbreviateList } from '#compiler/base/message-text.ts';
import { isIpv6 } from '#compiler/contract/address.ts';
import { escapeMarkdown } from './markdown.ts';

/** Whether the address at this index is a whole word: `10.0.0.1` is in `10.0.0.1:9030`, but not in `10.0.0.12`. */
function isWholeAddress(text: string, address: string, index: number): boolean {
  const before = text.charAt(index - 1);
  const after = text.slice(index + address.length, index + address.length + 2);
  if (/[\w.-]/.test(before) || /^[.-]?\w/.test(after)) return false;

  return !isIpv6(address) || (before !== ':' && !/^:[\w:]/.test(after));
}

/** Returns where a text first names an address; -1 if it does not. */
export function indexOfAddress(text: string, address: string): number {
  let index = text.indexOf(address);
  while (index >= 0 && index < text.length) {
    if (isWholeAddress(text, address, index)) return index;
    index = text.indexOf(address, index + 1);
  }

  return -1;
}

/**
 * Replaces each whole occurrence of an address.
 * @param replacementAt gets the index of an occurrence, and returns its replacement
 */
export const replaceAddress = (
  text: string,
  address: string,
  replacementAt: (index: number) => string,
): string =>
  text.replaceAll(address, (_, index) =>
    isWholeAddress(text, address, index) ? replacementAt(index) : address,
  );

/** Removes an address from a text, so that texts about different machines can be compared. */
export const removeAddressFromText = (text: string, address: string): string =>
  replaceAddress(text, address, () => '');

/** An IP address in two parts: its last number, and all before that. */
const ADDRESS_PARTS = /^((?:\d{1,3}\.){3}|[\da-f:]+:)([\da-f]{1,4})$/;

/** The most address ranges that are listed before the rest is abbreviated. */
const MAX_RANGES = 6;

/** Formats addresses as a list in which consecutive ones become a range: `192.168.1.10–39, 192.168.2.4`. */
export function addressRangeText(addresses: readonly string[]): string {
  const texts = addressRanges(addresses).map(({ text }) => text);
  return abbreviateList(texts, MAX_RANGES);
}

/** Groups consecutive addresses into ranges, and returns the text and the size of each range. */
export function addressRanges(
  addresses: readonly string[],
): { readonly text: string; readonly addressCount: number }[] {
  const ranges: string[][] = [];
  for (const address of new Set(addresses)) {
    const range = ranges.at(-1);
    if (range !== undefined && isNextAddress(range.at(-1) ?? '', address)) range.push(address);
    else ranges.push([address]);
  }

  return ranges.map(range => {
    const last = range.length === 1 ? '' : `–${ADDRESS_PARTS.exec(range.at(-1) ?? '')?.[2]}`;
    return { text: `${range[0]}${last}`, addressCount: range.length };
  });
}

/** Formats addresses as ranges for a markdown table cell. Word joiners keep a line from breaking inside a range. */
export const addressRangesAsMarkdown = (addresses: readonly string[]): string =>
  escapeMarkdown(addressRangeText(addresses)).replaceAll('–', '&#8288;–&#8288;');

function isNextAddress(before: string, after: string): boolean {
  const [, network, last] = ADDRESS_PARTS.exec(before) ?? [];
  const [, nextNetwork, next] = ADDRESS_PARTS.exec(after) ?? [];

  const parseNumber = (text = ''): number => Number.parseInt(text, isIpv6(before) ? 16 : 10);
  return (
    network !== undefined && network === nextNetwork && parseNumber(last) + 1 === parseNumber(next)
  );
}
