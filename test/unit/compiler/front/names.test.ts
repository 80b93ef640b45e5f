import { describe, expect, it } from 'vitest';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { compiled, meaningOf } from './reading.ts';

const yaml = (master: string, ...hosts: string[]) =>
  `cluster: c\nstarrocks: { version: 4.1.8 }\nmaster_host: ${master}\nhosts:\n${hosts.map(host => `  - ${host}\n`).join('')}`;

const errors = (master: string, ...hosts: string[]) =>
  meaningOf(yaml(master, ...hosts)).errors.map(
    one => `${one.line}:${one.column} ${one.code} ${one.message}`,
  );

describe('hosts given by name instead of IP address', () => {
  it('get their FE roles as other hosts do, and generated files that use the name', () => {
    const { fileOf, clusterJson } = compiled(
      yaml('db-1.internal', 'db-1.internal', 'db-2.internal', 'db-3.internal'),
    );
    expect(clusterJson.hosts.map(({ address, ssh }) => [address, ssh.host])).toEqual(
      ['db-1.internal', 'db-2.internal', 'db-3.internal'].map(name => [name, name]),
    );
    expect(fileOf('db-1.internal', 'starrocks-fe.env')).toMatch(
      /^HOST_IP=db-1\.internal\nFE_INDEX=0\n/,
    );
    expect(fileOf('db-2.internal', 'starrocks-fe.env')).toMatch(
      /^HOST_IP=db-2\.internal\nFE_INDEX=1\n/,
    );
    expect(fileOf('db-2.internal', 'app.env')).toContain(
      'MASTER_HOST=db-1.internal\nLOCAL_HOST=db-2.internal\n',
    );
    for (const conf of ['conf/fe/fe.conf', 'conf/be/be.conf'])
      expect(fileOf('db-2.internal', conf)).toContain('\npriority_networks = ${HOST_ADDRESS}/32\n');
    expect(fileOf('db-2.internal', 'run/bin/fe-entrypoint.sh')).toContain('--host_type FQDN');
  });

  it('cannot be mixed with IP addresses: the error points at the minority', () => {
    expectDiagnostics(errors('db-1', 'db-1', 'db-2', '10.0.0.3'), ['7:5 E_ADDRESS_NAME']);
    expectDiagnostics(errors('10.0.0.1', '10.0.0.1', '10.0.0.2', 'db-3'), ['7:5 E_ADDRESS_NAME']);
  });

  it.each([
    ['DB-1', 'E_ADDRESS_DUPLICATE'],
    ['localhost', 'E_ADDRESS_LOOPBACK'],
    ['db-2.0x7f', 'E_ADDRESS'],
    ['"10.20"', 'E_ADDRESS'],
    ['-db', 'E_ADDRESS'],
    ['db_2..internal', 'E_ADDRESS'],
  ])('are refused if the name is invalid, loopback or a duplicate: %s', (name, code) => {
    expect(errors('db-1', 'db-1', name, 'db-3').map(one => one.split(' ')[1])).toEqual([code]);
  });
});
