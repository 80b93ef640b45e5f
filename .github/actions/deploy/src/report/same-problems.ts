import { groupBy } from '../group-by.ts';
import { addressAt, withoutAddress } from './address-in-text.ts';
import { addressRange } from './address-range.ts';

/**
 * Joins sentences that differ only in the machine's address: `… on 10.0.0.11 … The same on 10.0.0.12–13.`
 * @param addresses of all machines
 */
export function sameTexts(texts: readonly string[], addresses: ReadonlySet<string>): string[] {
  const told = texts.map(text => ({ text, host: firstAddress(text, addresses) }));
  return [...groupBy(told, ({ text, host }) => keyWithoutHost(text, host)).values()].map(([{ text }, ...others]) => {
    const hosts = others.flatMap(({ host }) => host ?? []);
    return alsoOn(text, hosts);
  });
}

/** Adds the other machines, if there are any, to a sentence about the first one. */
export const alsoOn = (text: string, others: readonly string[]): string =>
  others.length === 0 ? text : `${text} The same on ${addressRange(others)}.`;

/** Returns a key that texts share if they differ only in their host. No text without a host has the same key. */
export const keyWithoutHost = (text: string, host: string | null): string =>
  host === null ? text : `${withoutAddress(text, host)}\0`;

function firstAddress(text: string, addresses: ReadonlySet<string>): string | null {
  const named = [...addresses].filter(address => addressAt(text, address) >= 0);
  return named.sort((a, b) => addressAt(text, a) - addressAt(text, b))[0] ?? null;
}
