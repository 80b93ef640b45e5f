import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { proxyEndpointOf } from '#deploy/planner/world/machines/virtual-ip.ts';
import { withLine } from '../../../compiler/front/diagnose.ts';

it.each([
  ['', null],
  [
    'clients: { hosts: [192.168.1.11, 192.168.1.12], port: 3307 }',
    { address: '192.168.1.11', port: 3307 },
  ],
  [
    'clients: { hosts: [192.168.1.11, 192.168.1.12], address: 192.168.1.100 }',
    { address: '192.168.1.100', port: 3306 },
  ],
])('with `%s`, "To connect" names the proxy %j', (line, endpoint) => {
  const { clusterJson } = compile({ file: 'cluster.yaml', text: withLine(line), previous: null });
  expect(proxyEndpointOf(clusterJson?.hosts ?? [])).toEqual(endpoint);
});
