/** The health checks of BEs and compute nodes. Their metrics are those of StarRocks 3.4 to 4.2 (starrocks_metrics.cpp). */
import { formatBytes } from '../base/byte-size.ts';
import { type KnownOrUnknown, knownValue, unknownWithReason } from '../base/known-or-unknown.ts';
import { anyOf, DEPLOY, manualWay, way, yamlKey, yamlKeyUnder } from '../base/way-out.ts';
import {
  type AlertContext,
  type FolderDisk,
  failure,
  type HealthCheck,
  judgeReading,
  type MetricSample,
  type NodeFacts,
  sampleValue,
  warning,
} from './health-check.ts';

/** Up to this share the data cache may fill a disk. Above it, the cache gives way (disk_high_level of the BE). */
const FILLING = 0.9;

/** A BE takes no load into a disk that is beyond both limits. */
const FLOOD_STAGE = {
  storage_flood_stage_usage_percent: 95,
  storage_flood_stage_left_capacity_bytes: 100 * 2 ** 30,
};

/** The leader plans no load into a disk that is beyond both of its own limits (DiskInfo.exceedLimit). */
export const HARD_LIMIT = {
  storage_usage_hard_limit_percent: 95,
  storage_usage_hard_limit_reserve_bytes: 100 * 2 ** 30,
};

const loadLimits = (
  setting: NodeFacts['runningSettingValue'],
): { percent: number; freeBytes: number }[] => [
  {
    percent: setting('storage_flood_stage_usage_percent'),
    freeBytes: setting('storage_flood_stage_left_capacity_bytes'),
  },
  {
    percent: setting('storage_usage_hard_limit_percent'),
    freeBytes: setting('storage_usage_hard_limit_reserve_bytes'),
  },
];

const usedShare = ({ free_bytes, total_bytes }: FolderDisk): number => 1 - free_bytes / total_bytes;

const isFilling = (disk: FolderDisk): boolean => usedShare(disk) > FILLING;

const refusesLoads = (disk: FolderDisk, setting: NodeFacts['runningSettingValue']): boolean =>
  loadLimits(setting).some(
    ({ percent, freeBytes }) => 100 * usedShare(disk) >= percent && disk.free_bytes <= freeBytes,
  );

const describeDisk = (address: string, disk: FolderDisk): string =>
  `The disk of ${disk.path} on ${address} is ${Math.floor(100 * usedShare(disk))} % full, with ${formatBytes(disk.free_bytes)} free.`;

const MAKE_ROOM = anyOf(
  way`Add a disk to ${yamlKey('be.storage')}, or a machine, and ${DEPLOY}.`,
  manualWay(
    'Or drop tables or partitions with `DROP … FORCE`: that gives up their rows for good.',
    'free-space',
  ),
);

/** Selects a metric of the disks that hold tablets. The advice for data disks would be wrong for a cache. */
const dataDiskSelector = ({ metricSelector }: AlertContext, metric: string): string =>
  metricSelector(metric, {}, ['service!="starrocks-cn"']);

const DISK_FILLING: HealthCheck<'be'> = {
  name: 'disk-filling',
  subject: 'be',
  modes: 'shared-nothing',
  healthyStateText: 'room for its data',
  warnsWhen: `when a data disk of a BE is more than ${100 * FILLING} % full`,
  whyItMatters: 'Loads fail when it is full.',
  advice: MAKE_ROOM,
  settingDefaults: FLOOD_STAGE,
  leaderSettingDefaults: HARD_LIMIT,
  judge: ({ address, disks, runningSettingValue }) =>
    judgeReading(disks, `the disks of ${address}`, folderDisks => {
      const fillingDisk = folderDisks.find(
        disk => isFilling(disk) && !refusesLoads(disk, runningSettingValue),
      );
      return fillingDisk === undefined ? null : warning(describeDisk(address, fillingDisk));
    }),
  alert: context => ({
    name: 'StarRocksDiskFilling',
    severity: 'warning',
    expr: `1 - ${dataDiskSelector(context, 'starrocks_be_disks_avail_capacity')} / ${context.metricSelector('starrocks_be_disks_total_capacity')} > ${FILLING}`,
    for: '15m',
    summary:
      'The disk of {{ $labels.service }} on {{ $labels.host }} is {{ $value | humanizePercentage }} full ({{ $labels.path }} in the container).',
    comment:
      'Up to 90 % the data cache may fill the disk: above that it gives way (disk_high_level of the BE).',
  }),
};

function diskFullExpression(context: AlertContext): string {
  const { metricSelector, lowestSettingValue } = context;
  const free = dataDiskSelector(context, 'starrocks_be_disks_avail_capacity');
  const total = metricSelector('starrocks_be_disks_total_capacity');

  const conditions = loadLimits(lowestSettingValue).map(
    ({ percent, freeBytes }) =>
      `${free} < ${freeBytes / 2 ** 30} * 2^30\n  and ${free} / ${total} < ${(100 - percent) / 100}`,
  );
  return [...new Set(conditions)].join('\nor\n');
}

export const DISK_FULL: HealthCheck<'be'> = {
  name: 'disk-full',
  subject: 'be',
  modes: 'shared-nothing',
  code: 'D_STORAGE_DISK',
  healthyStateText: 'room for its data',
  failsWhen:
    'when a data disk reaches the `storage_flood_stage_…` limits of the BE, or the `storage_usage_hard_limit_…` limits of the leader: by default 95 % full and less than 100 GiB free, or less than 8 GiB on a small disk with metadata',
  whyItMatters: 'StarRocks refuses every load into a table with a replica there.',
  advice: MAKE_ROOM,
  settingDefaults: FLOOD_STAGE,
  leaderSettingDefaults: HARD_LIMIT,
  judge: ({ address, disks, runningSettingValue }) =>
    judgeReading(disks, `the disks of ${address}`, folderDisks => {
      const fullDisk = folderDisks.find(disk => refusesLoads(disk, runningSettingValue));
      return fullDisk === undefined ? null : failure(describeDisk(address, fullDisk));
    }),
  alert: context => ({
    name: 'StarRocksDiskFull',
    severity: 'critical',
    expr: diskFullExpression(context),
    for: '1m',
    summary:
      'The disk of {{ $labels.service }} on {{ $labels.host }} has {{ $value | humanize1024 }}B left, and StarRocks loads nothing more into it ({{ $labels.path }} in the container).',
    comment:
      'These are the limits of StarRocks itself (storage_flood_stage_usage_percent and …_left_capacity_bytes).',
  }),
};

const FORECAST_DAYS = 7;

/** Returns the days until StarRocks stops loading into a disk, if they are few at the pace of each of the last two days. */
function diskForecastExpression(context: AlertContext): string {
  const highest = (metric: string, offset = ''): string =>
    `max_over_time(${dataDiskSelector(context, metric)}[1h]${offset})`;
  const [free, dayAgo, twoDaysAgo] = ['', ' offset 1d', ' offset 2d'].map(offset =>
    highest('starrocks_be_disks_avail_capacity', offset),
  );

  const limits = loadLimits(context.lowestSettingValue);
  const reservedShare = (100 - Math.min(...limits.map(({ percent }) => percent))) / 100;
  const reservedGibibytes = Math.max(...limits.map(({ freeBytes }) => freeBytes)) / 2 ** 30;
  const room = `(${free}\n  - clamp_max(${reservedShare} * ${highest('starrocks_be_disks_total_capacity')}, ${reservedGibibytes} * 2^30) > 0)`;

  return [`${dayAgo}\n    - ${free}`, `${twoDaysAgo}\n    - ${dayAgo}`]
    .map(growth => `${room}\n  / (${growth} > 0) < ${FORECAST_DAYS}`)
    .join('\nand\n');
}

const DISK_FORECAST: HealthCheck<'be'> = {
  name: 'disk-forecast',
  subject: 'be',
  modes: 'shared-nothing',
  healthyStateText: 'room for a week of growth',
  warnsWhen: `when a data disk of a BE will be full within ${FORECAST_DAYS} days, at the pace of each of the last two days`,
  whyItMatters: 'Loads fail when it is full.',
  advice: MAKE_ROOM,
  settingDefaults: FLOOD_STAGE,
  leaderSettingDefaults: HARD_LIMIT,
  alert: context => ({
    name: 'StarRocksDiskFullSoon',
    severity: 'warning',
    expr: diskForecastExpression(context),
    for: '6h',
    summary:
      'At the pace of the last day, the disk of {{ $labels.service }} on {{ $labels.host }} takes no more loads in {{ $value | printf "%.1f" }} days ({{ $labels.path }} in the container).',
    comment:
      "Whole days are compared, so that nightly loads count. A single large load or a rebalancing fills only one of them.\nAn hour's highest value ignores compactions, and the 0 of a BE that has just started. Prometheus needs two days of data.",
  }),
};

export const CACHE_FULL: HealthCheck<'be'> = {
  name: 'cache-full',
  subject: 'be',
  modes: 'both',
  healthyStateText: 'room for its cache',
  warnsWhen: `when a disk with the cache of a compute node is more than ${100 * FILLING} % full`,
  whyItMatters:
    'The cache holds only copies, but queries get slower as it shrinks, and fail if they cannot spill.',
  advice: anyOf(
    manualWay('Delete files of other programs from that disk.', 'free-space'),
    way`Or lower ${yamlKeyUnder('be_conf', 'datacache_disk_size')}, or name a larger disk in ${yamlKey('cn.cache')}, and ${DEPLOY}.`,
  ),
  judge: ({ address, cacheDisks }) =>
    judgeReading(cacheDisks, `the disks of ${address}`, folderDisks => {
      const fillingDisk = folderDisks.find(isFilling);
      return fillingDisk === undefined ? null : warning(describeDisk(address, fillingDisk));
    }),
};

function brokenDiskPaths(samples: readonly MetricSample[]): KnownOrUnknown<string[]> {
  const states = samples.filter(
    ({ name, value }) => name === 'starrocks_be_disks_state' && Number.isFinite(value),
  );
  if (states.length === 0) return unknownWithReason('its metrics lack starrocks_be_disks_state');

  // Until its first report, a BE shows 0 for the state and for the size of every disk.
  const hasReported = samples.some(
    ({ name, value }) => name === 'starrocks_be_disks_total_capacity' && value > 0,
  );
  if (!hasReported) return unknownWithReason('it has not reported them since its start');

  const broken = states.filter(({ value }) => value === 0);
  return knownValue(broken.map(({ labels }) => labels['path'] ?? ''));
}

export const DISK_BROKEN: HealthCheck<'be'> = {
  name: 'disk-broken',
  subject: 'be',
  modes: 'both',
  healthyStateText: 'disks that work',
  failsWhen:
    'when the BE has given up a disk that it cannot read or write. With the default of `max_percentage_of_error_disk`, the BE exits instead',
  whyItMatters: 'StarRocks rebuilds its replicas on other disks, as far as there are others.',
  advice: manualWay(
    'Look for I/O errors in be.WARNING and `dmesg` there, and repair or replace the disk.',
  ),
  metricNames: ['starrocks_be_disks_state', 'starrocks_be_disks_total_capacity'],
  judge: ({ address, metrics }) =>
    judgeReading(metrics, `the metrics of the BE on ${address}`, samples =>
      judgeReading(
        brokenDiskPaths(samples),
        `the state of the disks of the BE on ${address}`,
        ([broken]) =>
          broken === undefined
            ? null
            : failure(`The BE on ${address} no longer uses the disk ${broken}.`),
      ),
    ),
  alert: ({ metricSelector }) => ({
    name: 'StarRocksDiskBroken',
    severity: 'critical',
    expr: `${metricSelector('starrocks_be_disks_state')} == 0`,
    for: '5m',
    summary:
      '{{ $labels.service }} on {{ $labels.host }} no longer uses a disk, because it cannot read or write it ({{ $labels.path }} in the container).',
    comment: 'A BE reports the state of its disks for the first time a minute after its start.',
  }),
};

const MANY_VERSIONS = 0.5;

const TABLET_VERSIONS: HealthCheck<'be'> = {
  name: 'tablet-versions',
  endangers: 'writes',
  subject: 'be',
  modes: 'shared-nothing',
  healthyStateText: 'tablets with few versions',
  warnsWhen: `when a tablet has ${100 * MANY_VERSIONS} % of \`tablet_max_versions\``,
  failsWhen: 'beyond that limit',
  whyItMatters: 'Loads add versions faster than compaction merges them, and fail at the limit.',
  advice: anyOf(
    manualWay(
      'Find the table: `SELECT TABLE_SCHEMA, TABLE_NAME, MAX(NUM_ROWSET) FROM information_schema.be_tablets JOIN information_schema.tables_config USING (TABLE_ID) GROUP BY 1, 2 ORDER BY 3 DESC LIMIT 5`. Load in fewer and larger batches, and look for `compaction` in be.WARNING.',
    ),
    way`To gain time, raise ${yamlKeyUnder('be_conf', 'tablet_max_versions')} and ${DEPLOY}.`,
  ),
  metricNames: ['starrocks_be_max_tablet_rowset_num'],
  settingDefaults: { tablet_max_versions: 1000 },
  judge: ({ address, metrics, runningSettingValue }) =>
    judgeReading(
      sampleValue(metrics, 'starrocks_be_max_tablet_rowset_num'),
      `the metrics of the BE on ${address}`,
      versions => {
        const limit = runningSettingValue('tablet_max_versions');
        const message = `A tablet of the BE on ${address} has ${versions} of at most ${limit} versions.`;

        if (versions > limit) return failure(message);
        return versions >= MANY_VERSIONS * limit ? warning(message) : null;
      },
    ),
  alert: ({ metricSelector, lowestSettingValue }) => ({
    name: 'StarRocksTooManyVersions',
    severity: 'warning',
    expr: `${metricSelector('starrocks_be_max_tablet_rowset_num')} >= ${MANY_VERSIONS} * ${lowestSettingValue('tablet_max_versions')}`,
    for: '2m',
    summary: `A tablet of {{ $labels.service }} on {{ $labels.host }} has {{ $value }} of at most ${lowestSettingValue('tablet_max_versions')} versions.`,
  }),
};

export const BACKEND_CHECKS: readonly HealthCheck<'be'>[] = [
  DISK_FILLING,
  DISK_FULL,
  DISK_FORECAST,
  CACHE_FULL,
  DISK_BROKEN,
  TABLET_VERSIONS,
];
