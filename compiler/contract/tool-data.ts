import type { ToolKind } from './cluster-json.ts';

/**
 * The folder in the container where the official image of each tool keeps its data. HAProxy has only a socket there, and
 * keepalived its state.
 */
export const TOOL_DATA_FOLDERS: Readonly<Record<ToolKind, string>> = {
  prometheus: '/prometheus',
  alertmanager: '/alertmanager',
  grafana: '/var/lib/grafana',
  haproxy: '/var/lib/haproxy',
  keepalived: '/var/lib/keepalived',
};
