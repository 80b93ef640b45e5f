import type { MonitoringKind, ToolKind, ToolName } from '../contract/cluster-json.ts';
import type { Host } from '../model/cluster.ts';

export const monitoringKinds = ['prometheus', 'alertmanager', 'grafana'] as const satisfies MonitoringKind[];

export const isMonitoringTool = (kind: ToolKind): boolean => monitoringKinds.some(one => one === kind);

export const toolKinds = [...monitoringKinds, 'haproxy', 'keepalived'] as const satisfies ToolKind[];

/** Returns the tools that the host runs beside FE and BE. */
export const toolsOnHost = ({ monitoring, proxy }: Host): readonly ToolKind[] => [
  ...(monitoring === null ? [] : monitoringKinds),
  ...(proxy === null ? [] : (['haproxy'] as const)),
  ...(proxy === null || proxy.address === null ? [] : (['keepalived'] as const)),
];

/** Name of a tool's service and of its container. */
export const toolServiceName = (kind: ToolKind): ToolName => `starrocks-${kind}`;

export const mapMonitoringKinds = <T>(value: (kind: MonitoringKind) => T): Record<MonitoringKind, T> => ({
  prometheus: value('prometheus'),
  alertmanager: value('alertmanager'),
  grafana: value('grafana'),
});
