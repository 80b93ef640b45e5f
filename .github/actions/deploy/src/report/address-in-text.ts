import { isIpv6 } from '#compiler/contract/address.ts';

/** Whether the address at this index is a whole word: `10.0.0.1` is in `10.0.0.1:9030`, but not in `10.0.0.12`. */
function isWholeAddress(text: string, address: string, at: number): boolean {
  const before = text.charAt(at - 1);
  const after = text.slice(at + address.length, at + address.length + 2);
  if (/[\w.-]/.test(before) || /^[.-]?\w/.test(after)) return false;
  return !isIpv6(address) || (before !== ':' && !/^:[\w:]/.test(after));
}

/** Returns where a text first names an address; -1 if it does not. */
export function indexOfAddress(text: string, address: string): number {
  for (let at = text.indexOf(address); at >= 0 && at < text.length; at = text.indexOf(address, at + 1))
    if (isWholeAddress(text, address, at)) return at;
  return -1;
}

/** Replaces each whole occurrence of an address. @param by gets its index, and returns the replacement */
export const replaceAddress = (text: string, address: string, by: (at: number) => string): string =>
  text.replaceAll(address, (_, at) => (isWholeAddress(text, address, at) ? by(at) : address));

/** Removes an address from a text, so that texts about different machines can be compared. */
export const withoutAddress = (text: string, address: string): string => replaceAddress(text, address, () => '');
