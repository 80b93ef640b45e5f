/*
 * A machine's address is how the other machines reach it, and how StarRocks registers its nodes: an IPv4 address, an
 * IPv6 address, or a host name (StarRocks' FQDN mode). StarRocks compares addresses as text, and so does this program.
 */

const LABEL = '[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?';
const HOST_NAME = new RegExp(`^(?=.{1,253}$)(${LABEL}\\.)*${LABEL}$`);

/** Whether the text is a valid host name for /etc/hosts. */
export const isHostName = (text: string): boolean => HOST_NAME.test(text);

/** Only numbers, such as `1.10-12` or `10-12`; or two numbers first and no word last, such as `10.0.0.1a` or `10.0.0.x`. */
const MISTYPED_ADDRESS =
  /^(\d[\d_-]*\.[\d._-]+|\d{1,3}-\d{1,3}|\d+\.\d+\.(.*\.)?(x+|(?![a-z]{2})[^.]+))$/i;

/** Whether a text that is no IPv4 address was probably meant as one, or as a range. `10.0.0.1.nip.io` was not. */
export const looksLikeMistypedAddress = (text: string): boolean =>
  MISTYPED_ADDRESS.test(text) && !isIpv4(text);

export const MISTYPED_ADDRESS_HINT =
  'An address has four numbers up to 255. A range counts upwards in the last one: 192.168.1.108-112.';

/** Whether a valid address is a host name rather than an IP address. */
export const isHostNameRatherThanIp = (address: string): boolean => !/^[\d.]+$|:/.test(address);

/** Whether a valid address is an IPv6 address. */
export const isIpv6 = (address: string): boolean => address.includes(':');

const OCTET = '(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';
const IPV4 = new RegExp(`^${OCTET}\\.${OCTET}\\.${OCTET}\\.${OCTET}$`);

/** Returns the four numbers of an IPv4 address, or undefined for any other form, such as one with leading zeros. */
export function parseIpv4(text: string): readonly [number, number, number, number] | undefined {
  const parts = IPV4.exec(text);
  return parts === null
    ? undefined
    : [Number(parts[1]), Number(parts[2]), Number(parts[3]), Number(parts[4])];
}

export const isIpv4 = (text: string): boolean => IPV4.test(text);

/**
 * Returns an IPv6 address in the short lower-case form of RFC 5952, by which an FE and a BE call themselves.
 * @returns undefined for any other text
 */
export function shortIpv6(text: string): string | undefined {
  if (!/^[\da-f:.]{2,45}$/i.test(text)) return undefined;

  const url = `http://[${text}]`;
  return URL.canParse(url) ? new URL(url).hostname.slice(1, -1) : undefined;
}

/** Puts an IPv6 address in brackets, for a URL or before a port. Other addresses stay as they are. */
export const bracketIpv6 = (address: string): string =>
  isIpv6(address) ? `[${address}]` : address;

/** Returns `10.0.0.1:9030` or `[fd00::1]:9030`, as StarRocks, URLs and people write it. */
export const hostPort = (address: string, port: number): string =>
  `${bracketIpv6(address)}:${port}`;

/** Splits `host:port`; an IPv6 host keeps its brackets. An IPv6 address without brackets never has a port. */
export function splitPort(text: string): {
  readonly host: string;
  readonly port: string | undefined;
} {
  const [, host = text, port] = /^([^:]+|.*\]):(\d+)$/.exec(text) ?? [];
  return { host, port };
}

/** Makes up a host name from an IP address: `starrocks-10-0-0-1` for `10.0.0.1`. */
export const hostNameDerivedFromIp = (address: string): string =>
  `starrocks-${address.replaceAll(/[.:]/g, '-')}`;

/**
 * Returns a machine's folder below generated/. The colons of an IPv6 address become `+`, because git on Windows cannot
 * check out a path with a colon. This is reversible, because no address or host name contains a `+`.
 */
export const generatedHostFolderPath = (address: string): string =>
  `hosts/${address.replaceAll(':', '+')}`;

/** Splits a path below generated/ into the machine and the path in its folder; undefined for a file of no machine. */
export function splitHostFilePath(
  path: string,
): { readonly address: string; readonly path: string } | undefined {
  const [, folder, pathInFolder] = /^hosts\/([^/]+)\/(.+)$/.exec(path) ?? [];
  if (folder === undefined || pathInFolder === undefined) return undefined;

  return { address: folder.replaceAll('+', ':'), path: pathInFolder };
}

let naturalOrder: Intl.Collator | undefined;

const ipv4AsNumber = (address: string): number =>
  address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);

/** Compares addresses and names in natural order: `db-9` comes before `db-10`. */
export function compareAddresses(a: string, b: string): number {
  // The first collator costs a third of Node's own start, and most clusters need none.
  if (isIpv4(a) && isIpv4(b)) return ipv4AsNumber(a) - ipv4AsNumber(b);
  naturalOrder ??= new Intl.Collator('en', { numeric: true });
  return naturalOrder.compare(a, b);
}
