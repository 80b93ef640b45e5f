import ipaddr from 'ipaddr.js';
import { isIpv4, shortIpv6 } from './address.ts';

/** An IP address, or a range of them such as `10.0.5.0/24`. */
export interface Network {
  /** The address as it is written, in its short form. */
  readonly address: string;
  /** The range that contains the address, or the address itself if the text has no prefix. */
  readonly range: string;
  /** The address is the first one of the range, as nftables and routers expect it. */
  readonly isExact: boolean;
}

/** Returns undefined for any other text, also for forms such as `10.5` and `010.0.0.1`, which programs read differently. */
export function parseNetwork(text: string): Network | undefined {
  const [, written = '', prefix] = /^([^/]+)(?:\/(0|[1-9]\d{0,2}))?$/.exec(text) ?? [];
  const address = isIpv4(written) ? written : shortIpv6(written);
  if (address === undefined) return undefined;
  if (prefix === undefined) return { address, range: address, isExact: true };

  const family = isIpv4(address) ? ipaddr.IPv4 : ipaddr.IPv6;
  if (!family.isValidCIDR(`${address}/${prefix}`)) return undefined;

  const first = plainAddress(family.networkAddressFromCIDR(`${address}/${prefix}`).toString());
  return { address, range: `${first}/${prefix}`, isExact: first === address };
}

/** Returns an address as cluster.yaml has it. A socket for IPv6 shows an IPv4 caller as `::ffff:10.0.0.1`. */
export const plainAddress = (address: string): string => ipaddr.process(address).toString();

/** Whether the IP address is this address, or lies in this range. */
export function isInRange(address: string, range: string): boolean {
  if (!range.includes('/')) return address === range;

  const parsed = ipaddr.parse(address);
  const [first, prefix] = ipaddr.parseCIDR(range);
  return parsed.kind() === first.kind() && parsed.match(first, prefix);
}

/** Returns the length of a range's prefix in bits; that of the whole address if the text has none. */
export function prefixOf(range: string): number {
  const [address = '', prefix] = range.split('/');
  return Number(prefix ?? (isIpv4(address) ? 32 : 128));
}

export const firstAddressOf = (range: string): string => range.replace(/\/.*/, '');

/** Whether the outer address or range has every address of the inner one. */
export const coversRange = (outer: string, inner: string): boolean =>
  prefixOf(outer) <= prefixOf(inner) && isInRange(firstAddressOf(inner), outer);

/**
 * Whether an address with this prefix can be a machine's. The first address of a network is the
 * network itself, and in IPv4 the last one is the broadcast address.
 */
export function isMachineOfNetwork(address: string, prefix: number): boolean {
  const hostBits = (isIpv4(address) ? 32 : 128) - prefix;
  if (prefix === 0 || hostBits < 0) return false;
  // Networks of one or two addresses have only machines (RFC 3021, RFC 6164).
  if (hostBits < 2) return true;

  const written = `${address}/${prefix}`;
  const isBroadcastAddress =
    isIpv4(address) && ipaddr.IPv4.broadcastAddressFromCIDR(written).toString() === address;
  return parseNetwork(written)?.isExact === false && !isBroadcastAddress;
}
