import { backupOverdueSeconds } from '../contract/cluster-json.ts';
import { COMPACTION_SCORE } from '../health/object-storage-checks.ts';
import type { Cluster } from '../model/cluster.ts';
import { BACKUP_TIME_METRICS, RULES_LOADED_METRIC } from './alerts.ts';
import {
  type DashboardRow,
  dashboardUids,
  labelTablePanel,
  renderDashboard,
  statPanel,
  timeSeriesPanel,
  upDownTimelinePanel,
} from './grafana.ts';
import { seriesSelector } from './prometheus.ts';

/** Has no value without a leader, because the other FEs report 0. */
const compactionScore = (cluster: string): string =>
  `max by (cluster) (${seriesSelector(COMPACTION_SCORE, { cluster })}) and on (cluster) ${seriesSelector('node_info', { cluster, type: 'is_master' })}`;

/** Renders a metric with its labels, limited to the series that a dashboard shows. */
type SeriesSelector = (metric: string, labels?: Readonly<Record<string, string>>) => string;

const clusterSeries =
  (cluster: string): SeriesSelector =>
  (metric, labels = {}) =>
    seriesSelector(metric, { cluster, ...labels });

const firingAlerts = (
  series: SeriesSelector,
  labels: Readonly<Record<string, string>> = {},
): string => series('ALERTS', { alertstate: 'firing', ...labels });

const usedDiskShare = (series: SeriesSelector): string =>
  `max by (host, service) (1 - ${series('starrocks_be_disks_avail_capacity')} / ${series('starrocks_be_disks_total_capacity')})`;

/** Returns monitoring/overview.json, the dashboard that says whether the cluster is well, and if not, what is wrong. */
export function overviewDashboard(cluster: Cluster): string {
  const { name, shared_data } = cluster;
  const uids = dashboardUids(name);

  return renderDashboard({
    cluster: { shared_data },
    uid: uids.overview,
    title: `StarRocks ${name}: is it well?`,
    link: { title: 'Nodes', uid: uids.nodes },
    rows: [summaryRow(cluster), troublesRow(cluster), queriesRow(cluster), loadsRow(cluster)],
  });
}

function summaryRow({ name, backup, shared_data }: Cluster): DashboardRow {
  const nodes = shared_data === null ? 'BEs' : 'Compute nodes';
  const series = clusterSeries(name);
  const countDown = (labels: Readonly<Record<string, string>>): string =>
    `count by (cluster) (${series('up', labels)} == 0) or 0 * count by (cluster) (${series('up', labels)})`;
  const leader = series('node_info', { type: 'is_master' });
  const repairs = `sum by (cluster) (${series('starrocks_fe_scheduled_pending_tablet_num', { type: 'REPAIR' })} + ${series('starrocks_fe_scheduled_running_tablet_num', { type: 'REPAIR' })})`;

  return {
    heightGridUnits: 5,
    panels: [
      statPanel({
        title: 'Is it well?',
        modes: 'both',
        description: `No: somebody must act now. Nearly: there are only warnings, to look at today. Unknown: Prometheus has no targets, or has not loaded alerts.yml.${shared_data === null ? '' : ' Prometheus does not see the bucket: status and drift ask it.'}`,
        query: {
          expr: `max by (cluster) (2 * ${firingAlerts(series, { severity: 'critical' })} or ${firingAlerts(series)}) or 0 * ${series(RULES_LOADED_METRIC)}`,
        },
        labelsByValue: {
          0: { text: 'Yes', color: 'green' },
          1: { text: 'Nearly', color: 'yellow' },
          2: { text: 'No', color: 'red' },
        },
      }),
      statPanel({
        title: 'Leader',
        modes: 'both',
        description: 'The FE that leads the cluster.',
        query: {
          expr: `${leader} or on () label_replace(vector(0), "host", "none seen", "", "")`,
          legend: '{{host}}',
        },
        show: 'name',
        labelsByValue: { 0: { text: 'none seen', color: 'red' } },
      }),
      statPanel({
        title: 'FEs down',
        modes: 'both',
        description: 'FEs that do not answer Prometheus.',
        query: { expr: countDown({ service: 'starrocks-fe' }) },
        thresholds: { red: 1 },
      }),
      statPanel({
        title: `${nodes} down`,
        modes: 'both',
        description: `${nodes} that do not answer Prometheus.`,
        query: { expr: countDown({ role: 'be' }) },
        thresholds: { red: 1 },
      }),
      statPanel({
        title: 'Fullest disk',
        modes: 'both',
        description:
          shared_data === null
            ? 'StarRocks loads nothing more into a disk that is 95 % full.'
            : 'These disks hold only caches. The bucket is not measured.',
        query: { expr: `max(${usedDiskShare(series)})` },
        thresholds: { yellow: 0.9, red: 0.95 },
        unit: 'percentunit',
      }),
      statPanel({
        title: 'Tablet repairs',
        modes: 'shared-nothing',
        description:
          "Repairs that the leader has queued or runs, from release 3.5.6 on. It queues none that no BE can take: SHOW PROC '/statistic' counts all unhealthy tablets.",
        query: {
          // Show no value without a leader, which alone reports repairs. Also hide a 0 while a BE is down, because
          // it would look healthy.
          expr: `(${repairs} > 0 or ${repairs} unless on (cluster) ${series('up', { role: 'be' })} == 0) and on (cluster) ${leader}`,
        },
        thresholds: { yellow: 1 },
        noDataLabel: { text: 'not reported', color: 'gray' },
      }),
      statPanel({
        title: 'Compaction score',
        modes: 'shared-data',
        description:
          'The highest score of any partition. By default, loads slow down above 100, and fail above 2,000.',
        query: { expr: compactionScore(name) },
        thresholds: { yellow: 100, red: 2000 },
      }),
      ...(backup === null
        ? []
        : [
            statPanel({
              title: 'Last backup',
              modes: 'both',
              description: `How old it is. cluster.yaml wants one every ${backup.every}.`,
              query: { expr: `time() - ${series(BACKUP_TIME_METRICS.last)}` },
              thresholds: { yellow: backupOverdueSeconds(backup.every) },
              unit: 's',
              noDataLabel: { text: 'none seen', color: 'yellow' },
            }),
          ]),
    ],
  };
}

function troublesRow({ name }: Cluster): DashboardRow {
  const series = clusterSeries(name);
  // The table of alerts takes the host from the label `backend`, because an alert about a BE that is being removed has
  // no label `host`. This pattern strips the port, and the brackets of an IPv6 address. The table also groups the
  // alerts, because a disk alert fires once for each disk.
  const hostOfBackend = String.raw`\\[?([^\\]]+)\\]?:[0-9]+`;
  const alerts = `count by (cluster, severity, alertname, host, service) (label_replace(${firingAlerts(series)}, "host", "$1", "backend", "${hostOfBackend}"))`;
  // Show only ten nodes: after a rollout over a large cluster, the names of all would overlap.
  const wereDown = `bottomk(10, avg_over_time(${series('up')}[$__range] @ end()) < 1)`;

  return {
    heightGridUnits: 8,
    panels: [
      labelTablePanel({
        title: 'What is wrong',
        modes: 'both',
        description:
          'Alerts that fire now. What to do next is in the description of each alert, in Prometheus.',
        query: { expr: alerts },
        columns: {
          severity: {
            title: 'Severity',
            widthPixels: 80,
            colorsByValue: { critical: 'red', warning: 'yellow' },
          },
          alertname: { title: 'Alert' },
          host: { title: 'Host', widthPixels: 130 },
          service: { title: 'Service', widthPixels: 110 },
        },
        sortedBy: 'Severity',
        noDataText: 'No alert fires.',
      }),
      upDownTimelinePanel({
        title: 'Nodes that were down',
        modes: 'both',
        description:
          'The ten FEs and BEs that did not answer Prometheus for the longest time. Those that always answered are left out.',
        query: {
          expr: `${series('up')} and ${wereDown} or label_replace(min by (cluster) (${series('up')}) unless on (cluster) ${wereDown}, "host", "none", "", "")`,
          legend: '{{host}} {{service}}',
        },
      }),
    ],
  };
}

function queriesRow({ name }: Cluster): DashboardRow {
  const series = clusterSeries(name);

  return {
    heightGridUnits: 8,
    panels: [
      timeSeriesPanel({
        title: 'Queries',
        modes: 'both',
        description: 'Queries per second on each FE.',
        queries: [
          {
            expr: `rate(${series('starrocks_fe_query_total')}[$__rate_interval])`,
            legend: '{{host}}',
          },
        ],
        unit: 'reqps',
      }),
      timeSeriesPanel({
        title: 'Failed queries',
        modes: 'both',
        description: 'Queries per second that ended with an error.',
        queries: [
          {
            expr: `rate(${series('starrocks_fe_query_err')}[$__rate_interval])`,
            legend: '{{host}}',
          },
        ],
        unit: 'reqps',
      }),
      timeSeriesPanel({
        title: 'Slow queries',
        modes: 'both',
        description: 'One query in a hundred takes longer than this.',
        queries: [
          {
            expr: series('starrocks_fe_query_latency_ms', { quantile: '0.99' }),
            legend: '{{host}}',
          },
        ],
        unit: 'ms',
      }),
    ],
  };
}

function loadsRow({ name }: Cluster): DashboardRow {
  const series = clusterSeries(name);
  const diskUsed = usedDiskShare(series);

  return {
    heightGridUnits: 8,
    panels: [
      timeSeriesPanel({
        title: 'Loads',
        modes: 'both',
        description: 'Transactions per second that became visible, and that failed.',
        queries: [
          {
            expr: `sum(rate(${series('starrocks_fe_txn_success')}[$__rate_interval]))`,
            legend: 'loaded',
          },
          {
            expr: `sum(rate(${series('starrocks_fe_txn_failed')}[$__rate_interval]))`,
            legend: 'failed',
          },
        ],
        unit: 'ops',
        colorsBySeries: { loaded: 'green', failed: 'red' },
      }),
      timeSeriesPanel({
        title: 'Fullest disks',
        modes: 'both',
        description:
          'The fullest disk of each node, for the five fullest nodes. The data cache may take up to 90 %.',
        queries: [
          {
            expr: `${diskUsed} and topk(5, last_over_time(${diskUsed}[$__range:1m] @ end()))`,
            legend: '{{host}} {{service}}',
          },
        ],
        unit: 'percentunit',
        max: 1,
      }),
      timeSeriesPanel({
        title: 'Routine loads',
        modes: 'both',
        description: 'A paused routine load loads nothing until somebody resumes it.',
        queries: [
          {
            expr: `max by (state) (${seriesSelector('starrocks_fe_routine_load_jobs', { cluster: name }, ['state!~"STOPPED|CANCELLED"'])})`,
            legend: '{{state}}',
          },
        ],
        unit: 'none',
        colorsBySeries: {
          RUNNING: 'green',
          NEED_SCHEDULE: 'blue',
          UNSTABLE: 'yellow',
          PAUSED: 'red',
        },
      }),
    ],
  };
}

/** Matches the `backend` label of the chosen hosts. An IPv6 address has brackets there. */
const OF_CHOSEN_HOSTS = String.raw`backend=~"\\[?($host)\\]?:.+"`;

/** Selects the series of the chosen hosts, which Grafana fills in as a regular expression. */
const chosenHostSeries =
  (cluster: string): SeriesSelector =>
  (metric, labels = {}) =>
    seriesSelector(metric, { cluster, ...labels }, ['host=~"$host"']);

const perSecond = (selector: string): string => `rate(${selector}[$__rate_interval])`;

const backendTitle = ({ shared_data }: Cluster): string =>
  shared_data === null ? 'BE' : 'Compute node';

const BACKEND_LEGEND = '{{host}} {{service}}';

/** Returns monitoring/nodes.json, the dashboard that shows what each FE and BE is busy with. */
export function nodesDashboard(cluster: Cluster): string {
  const { name, shared_data } = cluster;
  const uids = dashboardUids(name);
  const hostsQuery = `label_values(${seriesSelector('up', { cluster: name })}, host)`;

  return renderDashboard({
    cluster: { shared_data },
    uid: uids.nodes,
    title: `StarRocks ${name}: nodes`,
    link: { title: 'Is it well?', uid: uids.overview },
    dropDown: { name: 'host', label: 'Host', valuesQuery: hostsQuery },
    rows: [
      frontendsRow(cluster),
      cpuAndMemoryRow(cluster),
      disksAndScansRow(cluster),
      storedDataRow(cluster),
    ],
  });
}

function frontendsRow({ name }: Cluster): DashboardRow {
  const series = chosenHostSeries(name);
  const journalsOfAllFes = seriesSelector('starrocks_fe_max_journal_id', { cluster: name });

  return {
    heightGridUnits: 8,
    panels: [
      timeSeriesPanel({
        title: 'FE: heap',
        modes: 'both',
        description:
          'Used part of the JVM heap. Near 100 %, raise resources.fe_heap in cluster.yaml.',
        queries: [
          {
            expr: `${series('jvm_heap_size_bytes', { service: 'starrocks-fe', type: 'used' })} / ignoring (type) ${series('jvm_heap_size_bytes', { service: 'starrocks-fe', type: 'max' })}`,
            legend: '{{host}}',
          },
        ],
        unit: 'percentunit',
        max: 1,
      }),
      timeSeriesPanel({
        title: 'FE: connections',
        modes: 'both',
        description: 'Clients that are connected to each FE.',
        queries: [{ expr: series('starrocks_fe_connection_total'), legend: '{{host}}' }],
        unit: 'none',
      }),
      timeSeriesPanel({
        title: 'FE: metadata behind the leader',
        modes: 'both',
        description: 'Journal entries that the FE has not received yet.',
        queries: [
          {
            expr: `max by (cluster) (${journalsOfAllFes}) - on (cluster) group_right ${series('starrocks_fe_max_journal_id')}`,
            legend: '{{host}}',
          },
        ],
        unit: 'none',
      }),
    ],
  };
}

function cpuAndMemoryRow(cluster: Cluster): DashboardRow {
  const series = chosenHostSeries(cluster.name);
  const node = backendTitle(cluster);

  return {
    heightGridUnits: 8,
    panels: [
      timeSeriesPanel({
        title: `${node}: CPU of the machine`,
        modes: 'both',
        description: 'Busy part of all cores.',
        queries: [
          {
            expr: `1 - sum by (host, service) (${perSecond(series('starrocks_be_cpu', { mode: 'idle' }))}) / sum by (host, service) (${perSecond(series('starrocks_be_cpu'))})`,
            legend: BACKEND_LEGEND,
          },
        ],
        legend: 'ranking',
        unit: 'percentunit',
        max: 1,
      }),
      timeSeriesPanel({
        title: `${node}: memory`,
        modes: 'both',
        description: 'Memory of the node, as it counts it against its mem_limit.',
        queries: [{ expr: series('starrocks_be_process_mem_bytes'), legend: BACKEND_LEGEND }],
        legend: 'ranking',
        unit: 'bytes',
      }),
    ],
  };
}

function disksAndScansRow(cluster: Cluster): DashboardRow {
  const series = chosenHostSeries(cluster.name);
  const node = backendTitle(cluster);

  return {
    heightGridUnits: 8,
    panels: [
      timeSeriesPanel({
        title: `${node}: busiest disk`,
        modes: 'both',
        description: 'Part of the time in which the busiest disk of the machine was busy.',
        queries: [
          { expr: series('starrocks_be_max_disk_io_util_percent'), legend: BACKEND_LEGEND },
        ],
        legend: 'ranking',
        unit: 'percent',
        max: 100,
      }),
      timeSeriesPanel({
        title: `${node}: data read by queries`,
        modes: 'both',
        description: 'Bytes per second.',
        queries: [
          { expr: perSecond(series('starrocks_be_query_scan_bytes')), legend: BACKEND_LEGEND },
        ],
        legend: 'ranking',
        unit: 'Bps',
      }),
    ],
  };
}

function storedDataRow(cluster: Cluster): DashboardRow {
  const { name } = cluster;
  const series = chosenHostSeries(name);
  const node = backendTitle(cluster);

  return {
    heightGridUnits: 8,
    panels: [
      timeSeriesPanel({
        title: `${node}: data loaded`,
        modes: 'both',
        description: 'Bytes per second.',
        queries: [{ expr: perSecond(series('starrocks_be_load_bytes')), legend: BACKEND_LEGEND }],
        legend: 'ranking',
        unit: 'Bps',
      }),
      timeSeriesPanel({
        title: 'Compaction score',
        modes: 'shared-data',
        description: 'The highest score of any partition. It rises while loads outrun compaction.',
        queries: [{ expr: compactionScore(name), legend: 'score' }],
        unit: 'none',
      }),
      timeSeriesPanel({
        title: 'BE: tablets',
        modes: 'shared-nothing',
        description:
          'The number falls while a BE drains. Each BE has its heartbeat_service_port here.',
        queries: [
          {
            // Show the counts only while the cluster has a leader: without one, every FE reports 0 tablets.
            expr: `max by (cluster, backend) (${seriesSelector('starrocks_fe_tablet_num', { cluster: name }, [OF_CHOSEN_HOSTS])}) and on (cluster) ${seriesSelector('node_info', { cluster: name, type: 'is_master' })}`,
            legend: '{{backend}}',
          },
        ],
        legend: 'ranking',
        unit: 'none',
      }),
    ],
  };
}
