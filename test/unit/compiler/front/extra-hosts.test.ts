import { describe, expect, it } from 'vitest';
import { saidOf, withHost } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { compiled } from './reading.ts';

describe('extra_hosts entries', () => {
  it('are passed to a startup script in the container, only on the machines that have any', () => {
    const text = withHost('extra_hosts: { namenode.internal: 192.168.1.50, nn6: "fe80::1" }');
    const { texts, servicesOf, clusterJson } = compiled(text);
    expect(servicesOf('192.168.1.13')['starrocks-be'].command).toEqual([
      'bash',
      '/opt/starrocks/run/bin/with-names.sh',
      '192.168.1.50 namenode.internal',
      'fe80::1 nn6',
      '--',
      'bash',
      '/opt/starrocks/run/bin/be-entrypoint.sh',
    ]);
    const script = clusterJson.hosts[3]?.files.find(({ path }) => path === 'run/bin/with-names.sh');
    expect(script).toMatchObject({ mode: '0755', service: 'starrocks-be' });
    expect([...texts.keys()].filter(path => path.endsWith('with-names.sh'))).toHaveLength(1);
  });

  it.each([
    ['192.168.1.50: namenode', '8:28 E_EXTRA_HOSTS'],
    ['namenode: nn.internal', '8:38 E_EXTRA_HOSTS'],
    ['"a b": 192.168.1.50', '8:28 E_EXTRA_HOSTS'],
    ['LocalHost: 192.168.1.50', '8:28 E_EXTRA_HOSTS'],
  ])('are refused if the name or the address is invalid: %s', (line, expected) => {
    expectDiagnostics(saidOf(`extra_hosts: { ${line} }`), [expected]);
  });
});
