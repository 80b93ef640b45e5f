import { join } from 'node:path';
import { labRoot } from './available.ts';
import type { Cable } from './host.ts';

/** The names and addresses of one lab; all come from its claimed number. */
export interface Site {
  /** Name of its bridge, and the start of all its names. */
  readonly name: string;
  readonly folder: string;
  /** The first three numbers of its addresses. Hosts have the lower half, the link to the bastion has the upper. */
  readonly network: string;
  /** This machine reaches the hosts through the bastion only. */
  readonly hidden: boolean;
  /** The start of the IPv6 addresses that its hosts have instead; null for hosts with IPv4. */
  readonly ipv6: string | null;
}

const firstHost = 11;
const outside = { ownEnd: 129, bastion: 130 };

export function siteOf(number: number, kind: 'open' | 'hidden' | 'ipv6'): Site {
  const name = `srlab${number}`;
  const ipv6 = kind === 'ipv6' ? `fd9e:71c4:d5ab:${number.toString(16)}::` : null;
  return {
    name,
    folder: join(labRoot, name),
    network: `10.213.${number}`,
    hidden: kind === 'hidden',
    ipv6,
  };
}

/** Address of a host in the lab's network; the first host has index 0. */
export const addressOf = (site: Site, index: number): string => numbered(site, firstHost + index);

const numbered = ({ network, ipv6 }: Site, number: number): string =>
  ipv6 === null ? `${network}.${number}` : `${ipv6}${number.toString(16)}`;

const withPrefix = (site: Site, number: number): string =>
  `${numbered(site, number)}/${site.ipv6 === null ? 25 : 64}`;

export function bastionAddress(site: Site): string {
  return `${site.network}.${outside.bastion}`;
}

/** Commands of iproute2 that make the lab's bridges. */
export function bridges(site: Site): readonly string[] {
  const { name, network, hidden } = site;
  const ownAddress = (number: number, link: string): string =>
    `address add ${withPrefix(site, number)} dev ${link}${site.ipv6 === null ? '' : ' nodad'}`;
  if (!hidden) return [...bridge(site, name, 1), ownAddress(1, name)];
  const outer = `${name}x`;
  return [
    ...bridge(site, name, 1),
    ...bridge(site, outer, outside.ownEnd),
    ownAddress(outside.ownEnd, outer),
    // Without this route, requests for a hidden host would leave by this machine's default route.
    `route add ${network}.0/25 dev ${outer}`,
  ];
}

/** The bridge gets its own hardware address. Otherwise it takes that of a cable, and changes when the cable goes. */
function bridge(site: Site, link: string, number: number): readonly string[] {
  return [`link add ${link} address ${macOf(site, number)} type bridge`, `link set ${link} up`];
}

/** The cable of a host to the others. */
export function innerCable(site: Site, index: number): Cable {
  return cable(site, 'eth0', site.name, firstHost + index);
}

/** The bastion's cable to this machine. */
export function outerCable(site: Site): Cable {
  return cable(site, 'eth1', `${site.name}x`, outside.bastion);
}

function cable(site: Site, name: string, bridge: string, number: number): Cable {
  return { name, bridge, address: withPrefix(site, number), mac: macOf(site, number) };
}

/** Locally administered, and unique in the lab. */
function macOf(site: Site, number: number): string {
  const bytes = [0x02, ...site.network.split('.').map(Number), 0, number];
  return bytes.map(byte => byte.toString(16).padStart(2, '0')).join(':');
}
