import { expect, it } from 'vitest';
import { allocatePorts, readPreviousPorts } from '#compiler/ports/allocate.ts';
import { isEphemeralPort } from '#compiler/ports/names.ts';
import { diagnose, saidOf, withHost, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';

it("one warning names all ports in Linux's ephemeral port range, and says which of them can never change", () => {
  expectDiagnostics(
    saidOf('ports: { http_port: 38030, rpc_port: 39020, heartbeat_service_port: 39050 }'),
    ['8:33 W_PORT_OF_CLIENTS'],
  );
});

it.each([
  ['ports of one host', withHost('ports: { be_port: 40000 }')],
  [
    'ports that only a conf file names',
    withLine('defaults: { fe_conf: { https_port: 40000, enable_https: true } }'),
  ],
  [
    'ports of Prometheus',
    withLine('monitoring: { host: 192.168.1.10, ports: { prometheus: 40000 } }'),
  ],
])('the warning about the ephemeral port range also covers %s', (_, text) => {
  expect(diagnose(text)).toEqual([expect.stringContaining('W_PORT_OF_CLIENTS')]);
});

it.each([32_767, 61_000])('port %s is outside the ephemeral range and causes no warning', port => {
  expect(saidOf(`ports: { be_port: ${port} }`)).toEqual([]);
});

it('an automatically allocated port is never in the ephemeral range', () => {
  // Every port below them is taken.
  const low = Object.fromEntries(
    Array.from({ length: 32_768 - 8030 }, (_, index) => [
      `p${index}`,
      { value: 8030 + index, at: { start: 0, end: 0 } },
    ]),
  );
  const { be } = allocatePorts(
    {
      fe: {},
      hosts: [
        {
          address: '10.0.0.1',
          at: { start: 0, end: 0 },
          carriesFe: false,
          fe_conf_ports: {},
          proxy_ports: {},
          monitoring_ports: low,
          be: [{ index: 0, at: { start: 0, end: 0 }, ports: {}, conf_ports: {} }],
        },
      ],
    },
    readPreviousPorts(undefined),
  );
  expect(Object.values(be[0]?.[0] ?? {}).filter(isEphemeralPort)).toEqual([]);
});
