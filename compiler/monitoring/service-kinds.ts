import type {
  AuxiliaryServiceKind,
  AuxiliaryServiceName,
  MonitoringKind,
} from '../contract/cluster-json.ts';
import type { Host } from '../model/cluster.ts';

export const monitoringKinds = [
  'prometheus',
  'alertmanager',
  'grafana',
] as const satisfies MonitoringKind[];

export const isMonitoringTool = (kind: AuxiliaryServiceKind): boolean =>
  monitoringKinds.some(tool => tool === kind);

export const auxiliaryServiceKinds = [
  ...monitoringKinds,
  'haproxy',
  'keepalived',
] as const satisfies AuxiliaryServiceKind[];

/** Returns the tools that the host runs beside FE and BE. */
export const auxiliaryServicesOnHost = ({
  monitoring,
  proxy,
}: Host): readonly AuxiliaryServiceKind[] => [
  ...(monitoring === null ? [] : monitoringKinds),
  ...(proxy === null ? [] : (['haproxy'] as const)),
  ...(proxy === null || proxy.address === null ? [] : (['keepalived'] as const)),
];

/** Name of a tool's service and of its container. */
export const auxiliaryServiceName = (kind: AuxiliaryServiceKind): AuxiliaryServiceName =>
  `starrocks-${kind}`;

export const recordPerMonitoringTool = <T>(
  value: (kind: MonitoringKind) => T,
): Record<MonitoringKind, T> => ({
  prometheus: value('prometheus'),
  alertmanager: value('alertmanager'),
  grafana: value('grafana'),
});
