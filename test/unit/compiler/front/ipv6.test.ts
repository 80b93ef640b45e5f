import { SocketAddress } from 'node:net';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { generatedHostFolderPath, splitHostFilePath } from '#compiler/contract/address.ts';
import { parseIpAddress } from '#compiler/forms/address.ts';
import { diagnose } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { compiled } from './reading.ts';

/** The third machine stands in line 7. */
const yaml = (third = 'fd00::c', more = '', version = '4.1.8'): string =>
  `cluster: c\nstarrocks: { version: ${version} }\nmaster_host: fd00::a\nhosts:\n  - fd00::a\n  - fd00::b\n  - ${third}\n${more}`;

const filesOf = (text: string): Record<string, string> => Object.fromEntries(compiled(text).texts);

describe('machines with IPv6 addresses', () => {
  it('get their FE roles as IPv4 hosts do, and folder names without colons, which Windows forbids', () => {
    const files = filesOf(yaml());
    expect(files['hosts/fd00++a/starrocks-fe.env']).toMatch(/^HOST_IP=fd00::a\nFE_INDEX=0\n/);
    expect(files['hosts/fd00++b/starrocks-fe.env']).toMatch(/^HOST_IP=fd00::b\nFE_INDEX=1\n/);
    for (const conf of ['conf/fe/fe.conf', 'conf/be/be.conf'])
      expect(files[`hosts/fd00++b/${conf}`]).toContain('\npriority_networks = ${HOST_IP}/128\n');
    expect(Object.keys(files).filter(path => path.includes(':'))).toEqual([]);
    for (const address of ['fd00::a', 'db--1', '10.0.0.1'])
      expect(splitHostFilePath(`${generatedHostFolderPath(address)}/conf/a.conf`)).toEqual({
        address,
        path: 'conf/a.conf',
      });
  });

  it('are written in brackets before a port, in every generated file', () => {
    const more =
      'monitoring: { host: fd00::c }\nclients: { hosts: [fd00::a, fd00::b], address: fd00::f }\n';
    const lines = Object.values(filesOf(yaml('fd00::c', more))).flatMap(text => text.split('\n'));
    const bare = /fd00::.:\d|(\$1|_IP|_HOST):\$|\$1 ":"/;
    expect(lines.filter(line => bare.test(line))).toEqual([]);
    expect(lines).toContain('  bind [fd00::f]:3306 transparent');
  });

  it.each([
    'FD00::C',
    'fd00:0:0:0:0:0:0:c',
    'fd00:0000::000c',
    'fd00::c/64',
    '"[fd00::c]"',
    '"[fd00::c]:9050"',
  ])('get the canonical short address, which a BE compares as text, when written as %s', written =>
    expect(filesOf(yaml(written))).toEqual(filesOf(yaml())),
  );

  it('get the same canonical address that Node prints, whichever groups are zero', async () => {
    const group = fc
      .oneof(fc.constant(0), fc.nat(0xffff))
      .map(number => number.toString(16).padStart(4, '0'));
    await fc.assert(
      fc.property(fc.array(group, { minLength: 6, maxLength: 6 }), groups => {
        const address = `2001:${groups.join(':')}:0001`;
        expect(parseIpAddress(address.toUpperCase())).toBe(
          new SocketAddress({ address, family: 'ipv6' }).address,
        );
      }),
    );
  });

  it.each([
    ['fe80::1%eth0', '7:5 E_ADDRESS_RESERVED'],
    ['::1', '7:5 E_ADDRESS_RESERVED'],
    ['"::"', '7:5 E_ADDRESS_RESERVED'],
    ['ff02::1', '7:5 E_ADDRESS_RESERVED'],
    ['fd00::/64', '7:5 E_ADDRESS_RESERVED'],
    ['::ffff:10.0.0.1', '7:5 E_ADDRESS_RESERVED'],
    ['fd00::1::2', '7:5 E_ADDRESS'],
    ['fd00::10-12', '7:5 E_ADDRESS'],
    ['fd00::c, fd00::d', '7:5 E_ADDRESS'],
    ['fd00::c%eth0', '7:5 E_ADDRESS'],
    ['"[fd00::c]:2222"', '7:5 E_ADDRESS'],
    ['[fd00::c]', '7:5 E_ADDRESS'],
    ['FD00:0::B', '7:5 E_ADDRESS_DUPLICATE @ 6:5'],
  ])(
    'are refused if the address is reserved, malformed or a duplicate: %s',
    (written, expected) => {
      expectDiagnostics(diagnose(yaml(written)), [expected]);
    },
  );

  it('may have the suffix /128, unlike IPv4 addresses', () => {
    expect(['fd00::c/128', '10.0.0.3/128'].map(parseIpAddress)).toEqual(['fd00::c', undefined]);
  });

  it('cannot be mixed with IPv4 addresses', () => {
    expectDiagnostics(diagnose(yaml('10.0.0.3')), ['7:5 E_ADDRESS_IPV6']);
    expectDiagnostics(
      diagnose(yaml().replaceAll('fd00::a', '10.0.0.1').replace('fd00::b', '10.0.0.2')),
      ['7:5 E_ADDRESS_IPV6'],
    );
    expect(
      diagnose(yaml('fd00::c', 'clients: { hosts: [fd00::a, fd00::b], address: 10.0.0.9 }\n')),
    ).toEqual([
      expect.stringContaining(
        'E_CLIENTS_ADDRESS `clients.address` is 10.0.0.9, which is no IPv6 address.',
      ),
    ]);
  });

  it('may not have a location label, because StarRocks cannot set one', () => {
    expectDiagnostics(diagnose(yaml('{ address: fd00::c, labels: { location: "rack:r1" } }')), [
      '7:45 E_ADDRESS_IPV6',
    ]);
  });

  it('need StarRocks 3.3', () => {
    expect(diagnose(yaml('fd00::c', '', '3.2.16'))).toContainEqual(
      expect.stringContaining(
        '2:23 E_ADDRESS_IPV6 StarRocks 3.2.16 takes no IPv6 addresses: that came with 3.3.0.',
      ),
    );
  });
});
