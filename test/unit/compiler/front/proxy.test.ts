import { describe, expect, it } from 'vitest';
import { diagnose, withHost, withLine } from './diagnose.ts';
import { read } from './reading.ts';

const proxiesOf = (text: string) => {
  const { cluster, diagnostics } = read(text);
  expect(diagnostics).toEqual([]);
  return cluster?.hosts.map(({ proxy }) => proxy);
};

const proxy = { address: null, port: 3306, http_port: 8080, hosts: ['192.168.1.12', '192.168.1.13'] };

describe('clients', () => {
  it('needs the addresses of hosts, which may carry nothing else', () => {
    expect(proxiesOf(`${withHost('be: none')}clients: { hosts: [192.168.1.12, 192.168.1.13] }\n`)).toEqual([
      ...[null, null],
      ...[proxy, proxy],
    ]);
  });

  it.each([
    [
      'a machine that is no host',
      withLine('clients: { hosts: [192.168.1.20] }'),
      '8:20 E_CLIENTS_HOST `clients.hosts` is 192.168.1.20, which is not among the hosts. | Add `{ address: 192.168.1.20, fe: none, be: none }` to `hosts`, or write the address of one of them.',
    ],
    [
      'the port that the FE has there',
      withLine('clients: { hosts: [192.168.1.12], port: 9030 }'),
      '8:41 E_PORT_COLLISION On 192.168.1.12, `port` of `clients` is 9030, and so is `query_port` of the FE, the default. | Give one of them another port. @ 7:5',
    ],
  ])('refuses %s', (_what, text, message) => {
    expect(diagnose(text)).toEqual([message]);
  });
});

describe('clients.address', () => {
  const line = (address: string, hosts = '192.168.1.10, 192.168.1.11'): string =>
    `clients: { address: ${address}, hosts: [${hosts}] }`;
  const free = 'Write an IPv4 address of the same network that no machine has, and that DHCP gives to none.';

  it('is the same on every host with a proxy', () => {
    const addresses = proxiesOf(withLine(line('192.168.1.100')))?.map(one => one?.address);
    expect(addresses).toEqual(['192.168.1.100', '192.168.1.100', undefined]);
  });

  it('is none that a machine has', () => {
    const said = (address: string) =>
      `E_CLIENTS_ADDRESS \`clients.address\` is ${address}, which belongs to a machine. | ${free}`;
    expect(diagnose(withLine(line('192.168.1.12')))).toEqual([`8:21 ${said('192.168.1.12')}`]);
    expect(diagnose(`${withHost('ssh: { ssh_host: 10.0.0.13 }')}${line('10.0.0.13')}\n`)).toEqual([
      `9:21 ${said('10.0.0.13')}`,
    ]);
  });

  it.each([
    ['db.internal', `E_CLIENTS_ADDRESS \`clients.address\` is db.internal, but keepalived moves no names. | ${free}`],
    ['127.0.0.5', `E_CLIENTS_ADDRESS \`clients.address\` is 127.0.0.5, which no other machine can reach. | ${free}`],
    [
      '192.168.1.255',
      `E_ADDRESS_RESERVED \`192.168.1.255\` is a broadcast address, not the address of a machine. | ${free}`,
    ],
    ['fd00::1', `E_CLIENTS_ADDRESS \`clients.address\` is fd00::1, which is no IPv4 address. | ${free}`],
  ])('is not %s', (address, message) => {
    expect(diagnose(withLine(line(`"${address}"`)))).toEqual([`8:21 ${message}`]);
  });

  it('needs two machines', () => {
    expect(diagnose(withLine(line('192.168.1.100', '192.168.1.10')))).toEqual([
      '8:21 E_CLIENTS_ADDRESS `clients.address` is 192.168.1.100, but it has no second machine to move to. | Add one to `clients.hosts`, or delete `address`.',
    ]);
  });

  it('has an image from `images.registry`, unless it has one of its own', () => {
    const imageOf = (images: string) => read(withLine(`images: { ${images} }`)).cluster?.images.keepalived;
    expect(imageOf('registry: mirror.internal')).toBe('mirror.internal/osixia/keepalived:2.3.4');
    expect(imageOf('registry: mirror.internal, keepalived: own/vrrp:1')).toBe('own/vrrp:1');
  });
});
