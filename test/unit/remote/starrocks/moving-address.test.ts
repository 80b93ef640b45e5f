import { describe, expect, it } from 'vitest';
import type { World } from '#deploy/planner/world/world.ts';
import { LiveCluster } from '#deploy/remote/starrocks/live-cluster.ts';
import { cluster, deployed, holding, MOVING, withMachine } from '../../planner/plan/worlds.ts';

const front = { proxy: '', keepalived: '' };
const desired = cluster([front, front, {}]);
const held = holding(deployed(desired), '10.0.0.1');

/**
 * Returns `machine → address:port` for each connection that `work` tries. All ports are closed.
 * @param away machine whose SSH connection is gone
 */
async function tried(work: (live: LiveCluster) => Promise<unknown>, away = ''): Promise<string[]> {
  const all: string[] = [];
  const findRoute = (address: string) => ({
    address,
    clock_skew_ms: 0,
    forward: async (host: string, port: number): Promise<never> => {
      all.push(`${address} → ${host}:${port}`);
      throw new Error(address === away ? 'Not connected' : 'Connection refused');
    },
  });
  const ways = { findRoute, lookUp: async () => undefined };
  await work(new LiveCluster(desired, ways, { user: 'root', password: 'secret' }, undefined));
  return all;
}

const probes =
  ({ hosts }: World) =>
  (live: LiveCluster) =>
    Promise.allSettled(live.probes.proxies(hosts).map(({ connect }) => connect()));

describe('the virtual IP for clients', () => {
  it('is not probed until a keepalived of the cluster is ready with that address', async () => {
    const asks = ({ hosts }: World) =>
      tried(live => live.probes.probeKeepalived(desired.hosts, hosts));
    const earlier = withMachine(held, '10.0.0.1', machine => ({
      ...machine,
      keepalived: { virtual_ip: '10.0.0.99', ready: true, holds_virtual_ip: true },
    }));
    expect(await asks(earlier)).toEqual([]);
    expect(await tried(probes(earlier))).toEqual([
      '10.0.0.1 → 10.0.0.1:3306',
      '10.0.0.2 → 10.0.0.2:3306',
    ]);
    expect(await asks(held)).toEqual([`10.0.0.1 → ${MOVING}:3306`]);
  });

  it('is probed once, through the first machine that is still reachable', async () => {
    expect(await tried(probes(held))).toEqual([`10.0.0.1 → ${MOVING}:3306`]);
    expect(await tried(probes(held), '10.0.0.1')).toEqual([
      `10.0.0.1 → ${MOVING}:3306`,
      `10.0.0.2 → ${MOVING}:3306`,
    ]);
  });
});
