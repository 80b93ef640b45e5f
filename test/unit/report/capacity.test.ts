import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { MOVING_TABLETS_METRIC } from '#deploy/planner/world/disks/capacity.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { parseMetricSamples } from '#deploy/remote/starrocks/nodes/read-metrics.ts';
import { capacityLines } from '#deploy/report/capacity-text.ts';
import { jobSummary } from '#deploy/report/job-summary.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { cluster, deployed, stopped, withMachine, withTables } from '../planner/plan/worlds.ts';
import { reportOf } from './days.ts';

const GIB = 2 ** 30;
const recordedMetrics = readFileSync('test/stand-in/transcripts/4.1/metrics-fe-leader.txt', 'utf8');
const LEADER = '10.0.0.1';

/** Each disk has 1,000 GiB, of which 590 are free. */
function withDisks(desired: ClusterJson, mountOf: (path: string) => string = () => '/'): World {
  return desired.hosts.reduce((world, { address, be }) => {
    const disks = be
      .flatMap(({ folders }) => folders)
      .map(({ host: path }) => ({
        path,
        free_bytes: 590 * GIB,
        total_bytes: 1000 * GIB,
        access: 'writable' as const,
        mount_point: mountOf(path),
      }));
    return withMachine(world, address, machine => ({ ...machine, disks }));
  }, deployed(desired));
}

const table = (name: string, gibibytes: number) => ({
  database: 'shop',
  table: name,
  fewest_replicas: 3,
  most_replicas: 3,
  kind: 'whole' as const,
  colocation_group: null,
  ...(gibibytes > 0 && { bytes: gibibytes * GIB }),
});

/** The FEs answer with the metrics of a real one, and only the leader has a queue. */
const withQueue = (world: World, count: number): World => ({
  ...world,
  vitals_by_node: Object.fromEntries(
    ['10.0.0.3', '10.0.0.2', LEADER].map(address => {
      const queue = address === LEADER ? count : 0;
      const text = recordedMetrics.replace(
        /^(starrocks_fe_scheduled_tablet_num\S*) 0/m,
        `$1 ${queue}`,
      );
      const names = [MOVING_TABLETS_METRIC, 'jvm_heap_size_bytes', 'starrocks_fe_connection_total'];
      return [`${address}/starrocks-fe`, { metrics: knownValue(parseMetricSamples(text, names)) }];
    }),
  ),
});

const desired = cluster([{}, {}, {}]);
const tables = [
  table('items', 30),
  table('empty', 0),
  table('orders', 80),
  table('a', 1),
  table('b', 9),
];
const grown = withQueue(withTables(withDisks(desired), ...tables), 1200);
const status = (world: World, unreached: readonly string[] = []) => ({
  ...reportOf('status', desired, world, unreached),
  advice: [],
});

describe('status', () => {
  it('has the bytes of the disks, the largest tables and the moving tablets', () => {
    const machine = { used_bytes: 410 * GIB, free_bytes: 590 * GIB };
    expect(status(grown).capacity).toEqual({
      used_bytes: 1230 * GIB,
      free_bytes: 1770 * GIB,
      machines: desired.hosts.map(({ address }) => ({ address, ...machine })),
      unread_machines: [],
      tables: {
        bytes: 120 * GIB,
        largest: Object.entries({ orders: 80, items: 30, b: 9, a: 1 }).map(([name, size]) => ({
          table: `shop.${name}`,
          bytes: size * GIB,
        })),
      },
      moving_tablets: 1200,
      tablets_per_be: { fewest: 600, most: 600 },
    });
  });

  it('shows them below the machines, and more tables in the log and on GitHub', () => {
    expect(renderRunSummaryScreen(status(grown), 'never')).toMatchSnapshot();
    for (const text of [renderRunAsPlainText(status(grown), 'never'), jobSummary(status(grown))])
      expect(text).toMatch(/shop\.a\s+1\s+GiB/);
  });

  it('counts a disk once, however many folders and BEs share it', () => {
    const crowded = cluster([{ be: 2, disks: 2 }, {}, {}]);
    const freeOnFirst = (world: World) =>
      reportOf('status', crowded, world).capacity?.machines[0]?.free_bytes;

    expect(freeOnFirst(withDisks(crowded))).toBe(590 * GIB);
    expect(freeOnFirst(withDisks(crowded, path => path))).toBe(4 * 590 * GIB);
  });

  it('says what it could not read, and takes none of it for 0', () => {
    const silence = unknownWithReason('no answer within 20 s');
    const report = status(
      {
        ...grown,
        hosts: { ...grown.hosts, '10.0.0.3': silence },
        table_replication: silence,
        vitals_by_node: {
          ...grown.vitals_by_node,
          [`${LEADER}/starrocks-fe`]: { metrics: silence },
        },
      },
      ['10.0.0.3'],
    );

    expect(report.capacity).toMatchObject({
      free_bytes: 1180 * GIB,
      unread_machines: ['10.0.0.3'],
      tables: null,
      moving_tablets: null,
    });
    expect(capacityLines(report, 'all')).toMatchSnapshot();
  });

  it('pushes no message off the screen for the capacity', () => {
    const { capacity, ...report } = status(stopped(grown, '10.0.0.3', 'starrocks-be'));
    const screens = Array.from({ length: 12 }, (_, count) => {
      const advice = Array.from(
        { length: count },
        (_, index) => `Notice ${'x'.repeat(index + 1)}.`,
      );
      const [bare = '', full = ''] = [{}, capacity && { capacity }].map(more =>
        renderRunSummaryScreen({ ...report, ...more, advice }, 'never', { rows: 25 }),
      );
      expect(full.match(/^[✗!·] .*/gm)).toEqual(bare.match(/^[✗!·] .*/gm));
      expect(full.trimEnd().split('\n').length).toBeLessThanOrEqual(22);
      return /^Disks:|--details/m.exec(full)?.[0];
    });
    expect([...new Set(screens)]).toEqual(['Disks:', '--details']);
  });
});

it('a plan has no capacity', () => {
  expect(reportOf('plan', desired, grown).capacity).toBeUndefined();
});
