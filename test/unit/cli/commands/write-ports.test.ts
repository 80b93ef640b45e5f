import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { withChangedPorts } from '#deploy/cli/commands/ports.ts';

const cluster = (hosts: string, more = ''): string =>
  `cluster: analytics\nstarrocks: { version: 3.3.18 }\nmaster_host: 192.168.1.10\n${more}hosts:\n${hosts}`;
const PLAIN = cluster('  - 192.168.1.10\n  - 192.168.1.11\n  - 192.168.1.12\n');

const wanted = {
  fe: { http_port: 8031 },
  be: [{ address: '192.168.1.10', index: 0, ports: { be_port: 9061 } }],
};

const compiled = (text: string) => {
  const { clusterJson } = compile({ file: 'cluster.yaml', text, previous: null });
  if (clusterJson === null) throw new Error(`does not compile:\n${text}`);
  return clusterJson;
};
const written = (text: string) => withChangedPorts(text, wanted, compiled(text));

it.each([
  ['as most people save it', PLAIN],
  ['with a byte order mark', `\uFEFF${PLAIN}`],
  ['with the line ends of Windows', PLAIN.replaceAll('\n', '\r\n')],
  [
    'with a byte order mark and the line ends of Windows',
    `\uFEFF${PLAIN.replaceAll('\n', '\r\n')}`,
  ],
  ['without an end of the last line', PLAIN.trimEnd()],
])(
  'after new ports are written into a cluster.yaml %s, it compiles with those ports',
  (_, text) => {
    const { text: next, unwrittenPorts } = written(text);
    const { fe_ports, hosts } = compiled(next);
    expect([
      unwrittenPorts,
      fe_ports.http_port,
      hosts.map(host => host.be[0]?.ports.be_port),
    ]).toEqual([[], 8031, [9061, 9060, 9060]]);
    expect(next.includes('\r\n')).toBe(text.includes('\r\n'));
  },
);

it('ports are not written for a host whose address has a YAML anchor, and the host is reported', () => {
  const text = PLAIN.replace('master_host: 192.168.1.10\n', '').replace(
    '- 192.168.1.10',
    '- &first 192.168.1.10',
  );
  const { text: next, unwrittenPorts } = written(`${text}master_host: *first\n`);
  expect([unwrittenPorts, compiled(next).fe_ports.http_port]).toEqual([['192.168.1.10'], 8031]);
});

it('writing a port is refused if several machines share the `ports` mapping through a YAML alias', () => {
  const text = cluster(
    '  - { address: 192.168.1.10, ports: &ports { be_port: 9060 } }\n  - { address: 192.168.1.11, ports: *ports }\n  - 192.168.1.12\n',
  );
  expect(() => written(text)).toThrow(/was not changed.+192\.168\.1\.11 would get be_port 9061/);
});
