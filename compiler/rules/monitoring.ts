import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import type { MonitoringSettings } from '../model/cluster.ts';
import { recordPerMonitoringTool } from '../monitoring/service-kinds.ts';
import { topLevelSchemas } from '../schema/cluster-yaml.ts';
import { applyDefaults, type ConfLines } from '../schema/settings.ts';
import { type Located, textValue } from '../source/node.ts';
import { checkAddressIsListedInHosts, isLoopback } from './addresses.ts';
import { checkFileEntries, containerFiles } from './container-files.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** Returns the monitoring settings if this address is the monitoring host; otherwise null. */
export function monitoringOnHost(
  address: string,
  draft: UnvalidatedCluster,
): MonitoringSettings | null {
  const { monitoring } = draft;
  if (monitoring?.host?.value !== address) return null;

  const { open, ports, retention } = applyDefaults(topLevelSchemas.monitoring, monitoring);
  // The hosts of a sandbox share one computer, and each has a loopback address of its own.
  const loopback = isLoopback(address) ? address : '127.0.0.1';
  return {
    addresses: recordPerMonitoringTool(kind => (open.includes(kind) ? address : loopback)),
    ports,
    retention,
    alertmanager_files: containerFiles(monitoring.alertmanager_files, 'alertmanager'),
  };
}

/**
 * Returns the ports of Prometheus, Alertmanager and Grafana on this host by name, for the check for port collisions.
 */
export function monitoringPorts(
  address: string,
  draft: UnvalidatedCluster,
): Readonly<Record<string, Located<number>>> {
  const { monitoring } = draft;
  const ports = monitoringOnHost(address, draft)?.ports;
  const at = monitoring?.host?.at;
  if (monitoring === undefined || ports === undefined || at === undefined) return {};

  return recordPerMonitoringTool(name => monitoring.ports[name] ?? { value: ports[name], at });
}

export function checkMonitoring(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const { monitoring } = draft;
  if (monitoring === undefined) return [];

  const { host, alertmanager_files: files } = monitoring;
  return [
    ...(host === undefined
      ? []
      : checkAddressIsListedInHosts(host, draft, {
          code: 'E_MONITORING_HOST',
          yamlKeyPath: 'monitoring.host',
        })),
    ...checkFileEntries(files, 'alertmanager'),
    ...checkAlertmanagerSecrets(files),
  ];
}

/**
 * Matches the keys of alertmanager.yml that hold a secret. Each has a variant that reads a file, like `api_key_file`.
 */
const SECRET_KEY =
  /\b(\w*(?:password|secret|token|token_id|credentials|(?:api|routing|service|user)_key|webhook_url|slack_api_url)|api_url(?=["']?\s*:\s*["']?https:\/\/hooks\.slack))["']?\s*:\s*[^\s#]/;

/** Returns the first key with a secret in the text of a file of Alertmanager. */
export const findAlertmanagerSecret = (file: string): string | undefined =>
  SECRET_KEY.exec(file)?.[1];

function checkAlertmanagerSecrets(files: ConfLines): ClusterYamlFinding[] {
  return files.flatMap(({ value }): ClusterYamlFinding[] => {
    const key = findAlertmanagerSecret(textValue(value)?.value ?? '');
    if (key === undefined) return [];

    const message = `\`${key}\` would be in git, where everybody who can read this repository can read it.`;
    const hint = `Write \`${key}_file: /etc/alertmanager/NAME\`, and under \`alertmanager_files\` \`NAME: PATH\` with the path of a file on the machine.`;
    return [{ code: 'E_PASSWORD', at: value.at, message, hint }];
  });
}
