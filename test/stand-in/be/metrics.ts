import { now } from '../process/clock.ts';
import { type Sample, sampleText, wantedValues } from '../wire/sample.ts';
import type { Disk } from './heartbeat-message.ts';
import type { BackendProcess } from './heartbeat-server.ts';
import { disksOf } from './storage.ts';

type Family = readonly [
  name: string,
  type: 'counter' | 'gauge',
  samples: (be: BackendProcess) => readonly Unnamed[],
];
type Unnamed = readonly [labels: Sample['labels'], value: number];

const one = (value: number) => (): readonly Unnamed[] => [[{}, value]];
const disks =
  (value: (disk: Disk) => number) =>
  ({ storage }: BackendProcess): readonly Unnamed[] =>
    disksOf(storage).map(disk => [{ path: disk.path }, value(disk)]);

/** Ticks of 1/100 s since the start. This machine is busy for a quarter of its time. */
const cpu = ({ started_at }: BackendProcess): readonly Unnamed[] => {
  const ticks = Math.round((now() - started_at) / 10);
  return [
    [{ mode: 'user' }, ticks / 4],
    [{ mode: 'idle' }, (ticks * 3) / 4],
  ];
};

const requests = ({ work }: BackendProcess): readonly Unnamed[] =>
  ['publish', 'base_compaction', 'cumulative_compaction', 'update_compaction'].flatMap(
    (type): Unnamed[] => [
      [{ status: 'failed', type }, 0],
      [{ status: 'total', type }, type === 'publish' ? work.publish : 0],
    ],
  );

const transactions = ({ work }: BackendProcess): readonly Unnamed[] => [
  [{ type: 'commit' }, work.commit],
  [{ type: 'rollback' }, work.rollback],
];

/**
 * What alerts, dashboards and the verdict on a canary ask of a BE. Read in StarRocks' source at 3.4.0, 3.5.7, and main of January and April 2026,
 * which agree: starrocks_metrics.cpp (later global_metrics_registry.cpp) and, for cpu and process_mem_bytes,
 * system_metrics.cpp. A real BE has some hundred more.
 */
const families: readonly Family[] = [
  ['starrocks_be_cpu', 'counter', cpu],
  ['starrocks_be_process_mem_bytes', 'gauge', one(2 ** 30)],
  ['starrocks_be_max_disk_io_util_percent', 'gauge', one(3)],
  ['starrocks_be_query_scan_bytes', 'counter', one(0)],
  ['starrocks_be_load_bytes', 'counter', one(0)],
  ['starrocks_be_disks_total_capacity', 'gauge', disks(({ total }) => total)],
  ['starrocks_be_disks_avail_capacity', 'gauge', disks(({ free }) => free)],
  ['starrocks_be_disks_state', 'gauge', disks(() => 1)],
  ['starrocks_be_max_tablet_rowset_num', 'gauge', one(3)],
  ['starrocks_be_engine_requests_total', 'counter', requests],
  ['starrocks_be_txn_request', 'counter', transactions],
  [
    'starrocks_be_resource_group_total_queries',
    'gauge',
    ({ work }) => [[{ name: 'default_wg' }, work.queries]],
  ],
];

/** Returns the values of all metrics. */
export function beSamples(be: BackendProcess): Sample[] {
  const wanted = wantedValues();
  return families.flatMap(([name, , samples]) =>
    samples(be).map(([labels, value]) => wanted({ name, labels, value })),
  );
}

/** Returns what GET /metrics answers (metrics_action.cpp). */
export function beMetrics(be: BackendProcess): string {
  const samples = beSamples(be);
  const lines = families.flatMap(([name, type]) => [
    `# TYPE ${name} ${type}`,
    ...samples.filter(one => one.name === name).map(sampleText),
  ]);
  return `${lines.join('\n')}\n`;
}
