import { describe, expect, it } from 'vitest';
import { saidOf, withHost } from './diagnose.ts';
import { compiled } from './reading.ts';

describe('names that containers must know', () => {
  it('are handed to a script that writes them, on the machines that have some', () => {
    const text = withHost('extra_hosts: { namenode.internal: 192.168.1.50, nn6: "fe80::1" }');
    const { texts, servicesOf, clusterJson } = compiled(text);
    expect(servicesOf('192.168.1.13')['starrocks-be'].command).toEqual([
      ...['bash', '/opt/starrocks/run/bin/with-names.sh', '192.168.1.50 namenode.internal', 'fe80::1 nn6', '--'],
      ...['bash', '/opt/starrocks/run/bin/be-entrypoint.sh'],
    ]);
    const script = clusterJson.hosts[3]?.files.find(({ path }) => path === 'run/bin/with-names.sh');
    expect(script).toMatchObject({ mode: '0755', service: 'starrocks-be' });
    expect([...texts.keys()].filter(path => path.endsWith('with-names.sh'))).toHaveLength(1);
  });

  it.each([
    ['192.168.1.50: namenode', '`192.168.1.50` is an address, not a name. | Write `namenode: 192.168.1.50`.'],
    ['namenode: nn.internal', '`nn.internal` is not an IP address. | Write the address that the name stands for.'],
    ['"a b": 192.168.1.50', '`a b` is not a host name. | Write one name, such as `namenode.internal`.'],
    ['LocalHost: 192.168.1.50', '`localhost` is the container itself, which its health check asks. | Delete the line.'],
  ])('are refused where nobody could look them up: %s', (line, message) => {
    expect(saidOf(`extra_hosts: { ${line} }`)).toEqual([expect.stringContaining(`E_EXTRA_HOSTS ${message}`)]);
  });
});
