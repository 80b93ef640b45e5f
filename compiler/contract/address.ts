/*
 * The address of a machine is what the other machines of its cluster call it, and what StarRocks registers its nodes by: an
 * IPv4 or IPv6 address, or a host name in a cluster that StarRocks calls one in FQDN mode. StarRocks compares it as text,
 * and so does everybody here.
 */

const label = '[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?';
const name = new RegExp(`^(?=.{1,253}$)(${label}\\.)*${label}$`);
/** Whether a line of /etc/hosts can have this name. */
export const isHostName = (text: string): boolean => name.test(text);

/** Whether an address that StarRocks or cluster.yaml has is a name. */
export const isName = (address: string): boolean => !/^[\d.]+$|:/.test(address);

/** Whether an address that StarRocks or cluster.yaml has is one of IPv6. */
export const isIpv6 = (address: string): boolean => address.includes(':');

const byte = '(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';
const ipv4 = new RegExp(`^${byte}\\.${byte}\\.${byte}\\.${byte}$`);

/** Returns the four numbers of an IPv4 address, or undefined for any other form, such as one with leading zeros. */
export function parseIpv4(text: string): readonly [number, number, number, number] | undefined {
  const parts = ipv4.exec(text);
  return parts === null ? undefined : [Number(parts[1]), Number(parts[2]), Number(parts[3]), Number(parts[4])];
}

export const isIpv4 = (text: string): boolean => ipv4.test(text);

/**
 * Returns an IPv6 address in the short lower-case form of RFC 5952, by which an FE and a BE call themselves.
 * @returns undefined for any other text
 */
export const shortIpv6 = (text: string): string | undefined =>
  /^[\da-f:.]{2,45}$/i.test(text) && URL.canParse(`http://[${text}]`)
    ? new URL(`http://[${text}]`).hostname.slice(1, -1)
    : undefined;

/** Returns the address as it stands in a URL, or in front of a port. */
export const bracketed = (address: string): string => (isIpv6(address) ? `[${address}]` : address);

/** Returns `10.0.0.1:9030` or `[fd00::1]:9030`, as StarRocks, URLs and people write it. */
export const hostPort = (address: string, port: number): string => `${bracketed(address)}:${port}`;

/** Splits what `hostPort` writes; the host keeps its brackets. Without them, the end of an IPv6 address is no port. */
export function splitPort(text: string): { readonly host: string; readonly port: string | undefined } {
  const [, host = text, port] = /^([^:]+|.*\]):(\d+)$/.exec(text) ?? [];
  return { host, port };
}

/** Returns a host name for a machine that has an address, but no name. */
export const nameFor = (address: string): string => `starrocks-${address.replaceAll(/[.:]/g, '-')}`;

/** Returns the machine's folder below generated/. Git on Windows checks out no path with a colon, and no name has a `+`. */
export const hostFolder = (address: string): string => `hosts/${address.replaceAll(':', '+')}`;

/** Splits a path below generated/ into the machine and the path in its folder; undefined for a file of no machine. */
export function hostFile(path: string): { readonly address: string; readonly path: string } | undefined {
  const [, folder, below] = /^hosts\/([^/]+)\/(.+)$/.exec(path) ?? [];
  return folder === undefined || below === undefined
    ? undefined
    : { address: folder.replaceAll('+', ':'), path: below };
}

/** Sorts addresses by their numbers, and names as people count: `db-9` stands before `db-10`. */
export const { compare: inOrder } = new Intl.Collator('en', { numeric: true });
