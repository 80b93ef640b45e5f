import { describe, expect, it } from 'vitest';
import { diagnose, withHost, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { read } from './reading.ts';

const proxiesOf = (text: string) => {
  const { cluster, diagnostics } = read(text);
  expect(diagnostics).toEqual([]);
  return cluster?.hosts.map(({ proxy }) => proxy);
};

const proxy = {
  address: null,
  port: 3306,
  http_port: 8080,
  hosts: ['192.168.1.12', '192.168.1.13'],
};

describe('the `clients` setting (HAProxy)', () => {
  it('needs only the addresses of hosts, which need not run an FE or BE', () => {
    expect(
      proxiesOf(`${withHost('be: none')}clients: { hosts: [192.168.1.12, 192.168.1.13] }\n`),
    ).toEqual([null, null, proxy, proxy]);
  });

  it.each([
    [
      'a machine that is no host',
      withLine('clients: { hosts: [192.168.1.20] }'),
      '8:20 E_CLIENTS_HOST',
    ],
    [
      'the port that the FE has there',
      withLine('clients: { hosts: [192.168.1.12], port: 9030 }'),
      '8:41 E_PORT_COLLISION @ 7:5',
    ],
  ])('refuses %s', (_what, text, expected) => {
    expectDiagnostics(diagnose(text), [expected]);
  });
});

describe('clients.address', () => {
  const line = (address: string, hosts = '192.168.1.10, 192.168.1.11'): string =>
    `clients: { address: ${address}, hosts: [${hosts}] }`;
  const free =
    'Write an IPv4 address of the same network that no machine has, and that DHCP gives to none.';

  it('is the same on every host with a proxy', () => {
    const addresses = proxiesOf(withLine(line('192.168.1.100')))?.map(one => one?.address);
    expect(addresses).toEqual(['192.168.1.100', '192.168.1.100', undefined]);
  });

  it('is refused if it is the address of one of the machines', () => {
    const said = (address: string) =>
      `E_CLIENTS_ADDRESS \`clients.address\` is ${address}, which belongs to a machine. | ${free}`;
    expect(diagnose(withLine(line('192.168.1.12')))).toEqual([`8:21 ${said('192.168.1.12')}`]);
    expect(diagnose(`${withHost('ssh: { ssh_host: 10.0.0.13 }')}${line('10.0.0.13')}\n`)).toEqual([
      `9:21 ${said('10.0.0.13')}`,
    ]);
  });

  it.each([
    ['db.internal', '8:21 E_CLIENTS_ADDRESS'],
    ['127.0.0.5', '8:21 E_CLIENTS_ADDRESS'],
    ['192.168.1.255', '8:21 E_ADDRESS_RESERVED'],
    ['fd00::1', '8:21 E_CLIENTS_ADDRESS'],
  ])('is refused if it is %s', (address, expected) => {
    expectDiagnostics(diagnose(withLine(line(`"${address}"`))), [expected]);
  });

  it('is refused with fewer than two proxy hosts', () => {
    expectDiagnostics(diagnose(withLine(line('192.168.1.100', '192.168.1.10'))), [
      '8:21 E_CLIENTS_ADDRESS',
    ]);
  });

  it('takes its keepalived image from `images.registry`, unless `images.keepalived` is set', () => {
    const imageOf = (images: string) =>
      read(withLine(`images: { ${images} }`)).cluster?.images.keepalived;
    expect(imageOf('registry: mirror.internal')).toBe('mirror.internal/osixia/keepalived:2.4.3');
    expect(imageOf('registry: mirror.internal, keepalived: own/vrrp:1')).toBe('own/vrrp:1');
  });
});
