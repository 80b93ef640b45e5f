import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { evaluatePreflight } from '#deploy/diagnose/machine-checks.ts';
import { VIRTUAL_IP_HAS_NETWORK } from '#deploy/planner/conditions/virtual-ip-network.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { scratch } from '../../compiler/back/scratch.ts';
import { cluster, deployed, emptyWorld, holding, MOVING } from '../plan/worlds.ts';
import { good } from './examined.ts';

/** 10.0.0.0/28 and 192.0.2.0/24, a default route, a route through a gateway, and a route to one address. */
const ROUTES = `Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
ppp0\t00000000\t00000000\t0001\t0\t0\t0\t00000000\t0\t0\t0
eth0\t0000000A\t00000000\t0001\t0\t0\t0\tF0FFFFFF\t0\t0\t0
eth0\t0000000A\t0E00000A\t0003\t0\t0\t0\t000000FF\t0\t0\t0
cali1\t6400000A\t00000000\t0005\t0\t0\t0\tFFFFFFFF\t0\t0\t0
eth1\t000200C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0
`;

const NONE = '0'.repeat(32);
const ipv6Route = (start: string, prefix: string, gateway = NONE): string =>
  `${start.padEnd(32, '0')} ${prefix} ${NONE} 00 ${gateway} 00000100 00000001 00000000 00000001       eth1\n`;
const IPV6_ROUTES = [
  ipv6Route('fd00', '40'),
  ipv6Route('fd01', '10', `fd${'0'.repeat(28)}77`),
  ipv6Route('fe80', '40'),
  ipv6Route('ff', '08'),
  ipv6Route('', '00'),
].join('');

const { root } = scratch(
  new Map([
    ['proc/net/route', { text: ROUTES }],
    ['proc/net/ipv6_route', { text: IPV6_ROUTES }],
  ]),
);

const front = { fe: null, be: 0, proxy: '', keepalived: '' };
const declared = cluster([{}, front, front]);

function refusals(virtualIp: string, world: World = emptyWorld(declared), machine_root = root) {
  const command = VIRTUAL_IP_HAS_NETWORK.factCommands?.['own_networks'] ?? '';
  const own_networks = execFileSync('sh', ['-c', command], {
    env: { ...process.env, machine_root },
    encoding: 'utf8',
  });
  const answer = {
    containers: {},
    logs: [],
    machineFacts: { ...good, own_networks },
    connectResultsByTarget: {},
  };

  const desired = JSON.parse(JSON.stringify(declared).replaceAll(MOVING, virtualIp));
  return evaluatePreflight(
    { cluster: desired, filesByHost: new Map() },
    world,
    new Map(['10.0.0.1', '10.0.0.2'].map(address => [address, answer])),
  ).problems.map(({ code, message }) => `${code} ${message}`);
}

describe('a virtual IP', () => {
  it.each(['10.0.0.9', '192.0.2.100', 'fd00::100'])(
    'is accepted in any network of the machine: %s',
    address => expect(refusals(address)).toEqual([]),
  );

  it.each([MOVING, '198.51.100.7', 'fd01::100'])(
    'is refused if the machine is not in its network: %s',
    address =>
      expect(refusals(address)).toEqual([
        expect.stringContaining(
          `E_CLIENTS_ADDRESS ${address} is in no network of 10.0.0.2. It has 10.0.0.0/28, 192.0.2.0/24, fd00::/64.`,
        ),
      ]),
  );

  it('is not refused where it is in use, or if the machine hides its routes', () => {
    expect(refusals(MOVING, holding(emptyWorld(declared), '10.0.0.2'))).toEqual([]);
    expect(refusals(MOVING, deployed(declared))).toEqual([]);
    expect(refusals(MOVING, emptyWorld(declared), `${root}/hidden`)).toEqual([]);
  });
});
