import { readFileSync } from 'node:fs';
import { BlockList, isIP, isIPv4, SocketAddress } from 'node:net';
import { networkInterfaces } from 'node:os';

/**
 * Returns the address that this node chooses: the first that `priority_networks` matches, else the first IPv4 address
 * that is not loopback. A loopback network of one address needs no interface, because every 127.x.y.z can be bound.
 */
export function ownAddress(priorityNetworks: string): string {
  return (
    addressIn(priorityNetworks) ??
    ownAddresses().find(address => isIPv4(address) && !address.startsWith('127.')) ??
    '127.0.0.1'
  );
}

/** Returns the own address in these networks, or undefined if it has none there. */
export function addressIn(priorityNetworks: string): string | undefined {
  const networks = priorityNetworks.split(';').filter(network => network.trim() !== '');
  const addresses = ownAddresses();
  for (const network of networks) {
    const [base = '', bits = isIPv4(base) ? '32' : '128'] = network.trim().split('/');
    if (base.startsWith('127.') && bits === '32') return base;
    const found = addresses.find(address => contains(base, Number(bits), address));
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Includes the addresses of a link that is down: StarRocks finds them (getifaddrs), but Node leaves them out. */
function ownAddresses(): readonly string[] {
  const up = Object.values(networkInterfaces())
    .flatMap(list => list ?? [])
    .filter(entry => entry.family === 'IPv4')
    .map(entry => entry.address);
  const configured = [...listed('fib_trie').matchAll(/\|-- (\S+)\n\s+\/32 host LOCAL/g)].map(
    ([, address = '']) => address,
  );
  // An FE skips link-local addresses (NetUtils.getHosts).
  const ofIpv6 = (listed('if_inet6').match(/^(?!fe80)\w{32}/gm) ?? []).map(
    digits =>
      new SocketAddress({ address: digits.replace(/\w{4}\B/g, '$&:'), family: 'ipv6' }).address,
  );
  return [...new Set([...up, ...configured, ...ofIpv6])];
}

/** Returns '' if this machine does not run Linux. */
function listed(name: string): string {
  try {
    return readFileSync(`/proc/net/${name}`, 'utf8');
  } catch {
    return '';
  }
}

/** Returns the addresses to bind: the own one, and loopback for health checks. */
export function boundAddresses(own: string): readonly string[] {
  return own.startsWith('127.') ? [own] : [own, '127.0.0.1'];
}

function contains(base: string, bits: number, address: string): boolean {
  if (isIP(base) !== isIP(address)) return false;
  const family = isIPv4(base) ? 'ipv4' : 'ipv6';
  const network = new BlockList();
  network.addSubnet(base, bits, family);
  return network.check(address, family);
}
