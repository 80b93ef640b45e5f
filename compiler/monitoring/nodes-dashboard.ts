import type { Cluster } from '../model/cluster.ts';
import { dashboardUids, renderDashboard, timeSeriesPanel } from './grafana.ts';
import { seriesSelector } from './promql.ts';

/** Matches the `backend` label of the chosen hosts. An IPv6 address has brackets there. */
const OF_CHOSEN_HOSTS = String.raw`backend=~"\\[?($host)\\]?:.+"`;

/** Returns monitoring/nodes.json, the dashboard that shows what each FE and BE is busy with. */
export function nodesDashboard({ name }: Cluster): string {
  // Grafana fills in the chosen hosts as a regular expression.
  const of = (metric: string, labels: Readonly<Record<string, string>> = {}): string =>
    seriesSelector(metric, { cluster: name, ...labels }, ['host=~"$host"']);
  const all = (metric: string): string => seriesSelector(metric, { cluster: name });
  const be = '{{host}} {{service}}';
  const perSecond = (selector: string): string => `rate(${selector}[$__rate_interval])`;
  const uids = dashboardUids(name);
  return renderDashboard({
    uid: uids.nodes,
    title: `StarRocks ${name}: nodes`,

    link: { title: 'Is it well?', uid: uids.overview },
    choice: { name: 'host', label: 'Host', values: `label_values(${all('up')}, host)` },
    rows: [
      {
        height: 8,
        panels: [
          timeSeriesPanel({
            title: 'FE: heap',
            description: 'Used part of the JVM heap. Near 100 %, raise resources.fe_heap in cluster.yaml.',
            queries: [
              {
                expr: `${of('jvm_heap_size_bytes', { service: 'starrocks-fe', type: 'used' })} / ignoring (type) ${of('jvm_heap_size_bytes', { service: 'starrocks-fe', type: 'max' })}`,
                legend: '{{host}}',
              },
            ],
            unit: 'percentunit',
            max: 1,
          }),
          timeSeriesPanel({
            title: 'FE: connections',
            description: 'Clients that are connected to each FE.',
            queries: [{ expr: of('starrocks_fe_connection_total'), legend: '{{host}}' }],
            unit: 'none',
          }),
          timeSeriesPanel({
            title: 'FE: metadata behind the leader',
            description: 'Journal entries that the FE has not received yet.',
            queries: [
              {
                expr: `max by (cluster) (${all('starrocks_fe_max_journal_id')}) - on (cluster) group_right ${of('starrocks_fe_max_journal_id')}`,
                legend: '{{host}}',
              },
            ],
            unit: 'none',
          }),
        ],
      },
      {
        height: 8,
        panels: [
          timeSeriesPanel({
            title: 'BE: CPU of the machine',
            description: 'Busy part of all cores.',
            queries: [
              {
                expr: `1 - sum by (host, service) (${perSecond(of('starrocks_be_cpu', { mode: 'idle' }))}) / sum by (host, service) (${perSecond(of('starrocks_be_cpu'))})`,
                legend: be,
              },
            ],
            legend: 'ranking',
            unit: 'percentunit',
            max: 1,
          }),
          timeSeriesPanel({
            title: 'BE: memory',
            description: 'Memory of the BE, as it counts it against its mem_limit.',
            queries: [{ expr: of('starrocks_be_process_mem_bytes'), legend: be }],
            legend: 'ranking',
            unit: 'bytes',
          }),
        ],
      },
      {
        height: 8,
        panels: [
          timeSeriesPanel({
            title: 'BE: busiest disk',
            description: 'Part of the time in which the busiest disk of the machine was busy.',
            queries: [{ expr: of('starrocks_be_max_disk_io_util_percent'), legend: be }],
            legend: 'ranking',
            unit: 'percent',
            max: 100,
          }),
          timeSeriesPanel({
            title: 'BE: data read by queries',
            description: 'Bytes per second.',
            queries: [{ expr: perSecond(of('starrocks_be_query_scan_bytes')), legend: be }],
            legend: 'ranking',
            unit: 'Bps',
          }),
        ],
      },
      {
        height: 8,
        panels: [
          timeSeriesPanel({
            title: 'BE: data loaded',
            description: 'Bytes per second.',
            queries: [{ expr: perSecond(of('starrocks_be_load_bytes')), legend: be }],
            legend: 'ranking',
            unit: 'Bps',
          }),
          timeSeriesPanel({
            title: 'BE: tablets',
            description: 'The number falls while a BE drains. Each BE has its heartbeat_service_port here.',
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
      },
    ],
  });
}
