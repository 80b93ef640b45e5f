import { expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { hintForSilentMachine } from '#deploy/cli/bridge-advice.ts';
import { evaluateAllMachineConditions } from '#deploy/diagnose/machine-checks.ts';
import type { ConnectResult, MachineCheckInput } from '#deploy/planner/conditions/condition.ts';
import { withBridgesOfPeers } from '#deploy/planner/conditions/docker-bridges.ts';
import { cluster } from '../plan/worlds.ts';
import { desired, examined, good, wellMachine } from './examined.ts';

const BRIDGES = "Docker's bridges hide nobody";
const two = cluster([{}, {}]);

/** Returns the failed checks of the network on two machines, of which the first has these routes. */
function failures(routes: string, result: ConnectResult): string[] {
  const fleet = {
    desired: two,
    machines: new Map(two.hosts.map(({ address }) => [address, wellMachine()])),
  };
  const inputs = two.hosts.map((host, at): MachineCheckInput => {
    const machineFacts = { ...good, routes_beside_docker: at === 0 ? routes : '' };
    const connectResultsByTarget = { [`10.0.0.${2 - at}:9010`]: result };
    return {
      host,
      machine: wellMachine(),
      fleet,
      probeAnswer: { machineFacts, connectResultsByTarget },
    };
  });

  return withBridgesOfPeers(inputs).flatMap(input =>
    evaluateAllMachineConditions(input)
      .filter(
        ({ name, level }) =>
          level === 'fail' && (name === BRIDGES || name === 'reaches the other machines'),
      )
      .map(({ name }) => `${input.host.address} ${name}`),
  );
}

it('a bridge that hides a machine is named, and neither side blames a firewall', () => {
  expect(failures('docker0 0000000A 0000FFFF;', 'timeout')).toEqual([`10.0.0.1 ${BRIDGES}`]);
  expect(failures('br-0123456789ab 0000000A 0000FFFF;', 'timeout')).toEqual([
    `10.0.0.1 ${BRIDGES}`,
  ]);
});

it('a bridge hides no machine that has a narrower route, or that answers', () => {
  expect(failures('docker0 0000000A 0000FFFF;eth0 0000000A 00FFFFFF;', 'timeout')).toEqual([
    '10.0.0.1 reaches the other machines',
    '10.0.0.2 reaches the other machines',
  ]);
  expect(failures('docker0 0000000A 0000FFFF;', 'refused')).toEqual([]);
});

const bucketAt = (endpoint: string): Partial<ClusterJson> => ({
  shared_data: { location: 's3://a/b', properties: { 'aws.s3.endpoint': endpoint }, secrets: {} },
});

it.each<[Partial<ClusterJson>, string]>([
  [bucketAt('http://172.17.3.4:9000'), 'the bucket at 172.17.3.4'],
  [bucketAt('https://minio.corp'), 'the bucket at minio.corp'],
  [{ firewall: { allow: ['10.1.0.0/16', '172.17.8.0/24'] } }, 'clients at 172.17.8.0/24'],
  [{ firewall: { allow: [], loaders: ['172.17.8.5'] } }, 'clients at 172.17.8.5'],
  // These may stand for the containers on that bridge.
  [{ firewall: { allow: ['172.17.0.5', '172.17.0.0/16', '172.16.0.0/12'] } }, ''],
  [
    {
      firewall: { allow: ['0.0.0.0/0', 'fd00::/8', '172.18.0.1'] },
      ...bucketAt('https://s3.corp'),
    },
    '',
  ],
])('with %j, the default bridge hides "%s"', (keys, hidden) => {
  const input = examined({ bucket_addresses: 'minio.corp=172.17.0.9' }, wellMachine(), {
    ...desired,
    ...keys,
  });
  const { level, says = '' } =
    evaluateAllMachineConditions(input).find(({ name }) => name === BRIDGES) ?? {};
  expect([level, /hides (.*?)\. /.exec(says)?.[1] ?? '']).toEqual([
    hidden === '' ? 'ok' : 'warn',
    hidden,
  ]);
});

it("the hint for a silent machine names a bridge that may hide this computer, or this computer's own", () => {
  const routeTable =
    'Iface\tDestination\ndocker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0   \n';
  const hint = (address: string, own: string, table: string) =>
    hintForSilentMachine(address, 'Check the cable.', {
      addresses: [own, '::1'],
      routeTable: table,
    });

  expect(hint('10.0.0.1', '172.17.5.5', '')).toMatch(
    /^This computer has the address 172.17.5.5.*docker0.*cable/,
  );
  expect(hint('172.17.0.10', '172.17.0.1', routeTable)).toContain(
    'docker0 (172.17.0.0/16) on this computer hides',
  );
  expect(hint('10.0.0.1', '172.17.0.1', routeTable)).toBe('Check the cable.');
});
