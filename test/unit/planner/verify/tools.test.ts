import { describe, expect, it } from 'vitest';
import { monitoringTableRows } from '#deploy/planner/verify/service-deviations.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import type { Container } from '#deploy/planner/world/machines/observed-machine.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, holding, silent, withContainer, withMachine } from '../plan/worlds.ts';

const watched = cluster([{}, {}, { tools: '' }]);
const well = deployed(watched);
const GRAFANA = '10.0.0.3/starrocks-grafana';

const found = (world: World, desired = watched) =>
  verifyCluster(desired, null, world, new Set()).map(({ node, severity, found }) => [
    node,
    severity,
    found,
  ]);

const withGrafana = (change: Partial<Container>, world = well): World =>
  withContainer(world, '10.0.0.3', 'starrocks-grafana', change);

describe('verifying the monitoring stack', () => {
  it('finds nothing if its containers run as declared and answer', () => {
    expect(found(well)).toEqual([]);
    expect(monitoringTableRows(watched, well)).toEqual([
      { Monitoring: 'prometheus', URL: 'http://10.0.0.3:9090', State: 'answers' },
      { Monitoring: 'alertmanager', URL: 'http://10.0.0.3:9093', State: 'answers' },
      { Monitoring: 'grafana', URL: 'http://10.0.0.3:3000', State: 'answers' },
    ]);
  });

  it.each([
    ['no answer', silent(well, GRAFANA)],
    ['its container has exited', withGrafana({ state: 'exited' })],
    [
      'its container is restarting, and its last exit code was 1',
      withGrafana({ state: 'restarting', exit: { code: 1, oom_killed: false } }),
    ],
    [
      'no container',
      withMachine(well, '10.0.0.3', machine => ({
        ...machine,
        containers: machine.containers.filter(({ service }) => service !== 'starrocks-grafana'),
      })),
    ],
    [
      'port 3000 is in use by nginx (812)',
      withMachine(well, '10.0.0.3', machine => ({
        ...machine,
        listeners: [{ port: 3000, owner_process: 'nginx (812)', service: null }],
      })),
    ],
  ] as const)('reports an error for Grafana: %s', (what, world) => {
    expect(found(world)).toEqual([[GRAFANA, 'error', what]]);
    expect(monitoringTableRows(watched, world)[2]?.['State']).toBe(what);
    const lost = { ...world, cluster: { known: false as const, reason: 'no FE answers' } };
    expect(found(lost)).toContainEqual([GRAFANA, 'error', what]);
  });

  it('warns if a change in cluster.yaml is not deployed yet', () => {
    const changed = cluster([{}, {}, { tools: 'x' }]);
    expect(found(well, changed).map(([, severity]) => severity)).toEqual([
      'warning',
      'warning',
      'warning',
    ]);
  });

  it('shows the state as unknown, without an extra finding, while its machine is unreachable', () => {
    const away = {
      ...well,
      hosts: { ...well.hosts, '10.0.0.3': { known: false as const, reason: 'it is off' } },
    };
    expect(monitoringTableRows(watched, away).map(({ State }) => State)).toEqual([
      'unknown',
      'unknown',
      'unknown',
    ]);
    expect(found(away)).toEqual([]);
  });
});

describe('verifying the virtual IP for clients', () => {
  const front = { proxy: '', keepalived: '' };
  const behind = cluster([front, front, {}]);
  const held = holding(deployed(behind), '10.0.0.1');

  it('reports an error if two machines hold the address', () => {
    expect(found(held, behind)).toEqual([]);
    expect(found(holding(held, '10.0.0.2'), behind)).toEqual([
      [null, 'error', 'it is on 10.0.0.1 and 10.0.0.2'],
    ]);
  });

  it('reports an address that a killed keepalived left behind, even after its removal from cluster.yaml', () => {
    const killed = withMachine(held, '10.0.0.1', machine => ({
      ...machine,
      containers: machine.containers.filter(({ service }) => service !== 'starrocks-keepalived'),
    }));
    expect(found(killed, cluster([{}, {}, {}]))).toEqual([
      [
        '10.0.0.1/starrocks-keepalived',
        'error',
        'keepalived was killed, and has left 10.0.0.100 on the machine',
      ],
    ]);
  });
});
