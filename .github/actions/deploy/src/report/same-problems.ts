import { groupBy } from '../group-by.ts';
import { indexOfAddress, withoutAddress } from './address-in-text.ts';
import { addressRangeText } from './address-range.ts';

/**
 * Joins sentences that differ only in the machine's address: `… on 10.0.0.11 … The same on 10.0.0.12–13.`
 * @param addresses of all machines
 */
export function mergeSentences(texts: readonly string[], addresses: ReadonlySet<string>): string[] {
  const told = texts.map(text => ({ text, host: firstAddress(text, addresses) }));
  return [...groupBy(told, ({ text, host }) => keyWithoutHost(text, host)).values()].map(([{ text }, ...others]) => {
    const hosts = others.flatMap(({ host }) => host ?? []);
    return withOtherHosts(text, hosts);
  });
}

/** Adds the other machines, if there are any, to a sentence about the first one. */
export const withOtherHosts = (text: string, others: readonly string[]): string =>
  others.length === 0 ? text : `${text} The same on ${addressRangeText(others)}.`;

/** Returns a key that texts share if they differ only in their host. No text without a host has the same key. */
export const keyWithoutHost = (text: string, host: string | null): string =>
  host === null ? text : `${withoutAddress(text, host)}\0`;

function firstAddress(text: string, addresses: ReadonlySet<string>): string | null {
  const named = [...addresses].filter(address => indexOfAddress(text, address) >= 0);
  return named.sort((a, b) => indexOfAddress(text, a) - indexOfAddress(text, b))[0] ?? null;
}
