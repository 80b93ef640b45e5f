import type { Finding } from '../diagnostics/finding.ts';
import type { Monitoring } from '../model/cluster.ts';
import { ofEachMonitor } from '../monitoring/tool-kinds.ts';
import { keys } from '../schema/cluster-yaml.ts';
import { type Lines, settle } from '../schema/settings.ts';
import { text } from '../source/node.ts';
import type { Placed } from '../source/span.ts';
import { checkEntries, containerFiles } from './container-files.ts';
import { checkDeclared } from './declared-host.ts';
import type { Draft } from './draft.ts';

/** Returns the monitoring settings if this address is the monitoring host; otherwise null. */
export function monitoringOn(address: string, draft: Draft): Monitoring | null {
  const { monitoring } = draft;
  if (monitoring?.host?.value !== address) return null;
  const { ports, retention } = settle(keys.monitoring, monitoring);
  return { ports, retention, alertmanager_files: containerFiles(monitoring.alertmanager_files, 'alertmanager') };
}

/** Ports of the host's monitoring by name, for the check against those of its other services. */
export function monitoringPorts(address: string, draft: Draft): Readonly<Record<string, Placed<number>>> {
  const { monitoring } = draft;
  const ports = monitoringOn(address, draft)?.ports;
  const at = monitoring?.host?.at;
  if (monitoring === undefined || ports === undefined || at === undefined) return {};
  return ofEachMonitor(name => monitoring.ports[name] ?? { value: ports[name], at });
}

export function checkMonitoring(draft: Draft): Finding[] {
  const { monitoring } = draft;
  if (monitoring === undefined) return [];
  const { host, alertmanager_files: files } = monitoring;
  return [
    ...(host === undefined ? [] : checkDeclared(host, draft, { code: 'E_MONITORING_HOST', key: 'monitoring.host' })),
    ...checkEntries(files, 'alertmanager'),
    ...inGit(files),
  ];
}

/** Keys of alertmanager.yml with a secret. Each has a twin that names a file: `api_key_file`. */
const secretKey =
  /\b(\w*(?:password|secret|token|token_id|credentials|(?:api|routing|service|user)_key|webhook_url|slack_api_url)|api_url(?=["']?\s*:\s*["']?https:\/\/hooks\.slack))["']?\s*:\s*[^\s#]/;

/** Returns the first key with a secret in the text of a file of Alertmanager. */
export const secretOfAlertmanager = (file: string): string | undefined => secretKey.exec(file)?.[1];

function inGit(files: Lines): Finding[] {
  return files.flatMap(({ value }): Finding[] => {
    const key = secretOfAlertmanager(text(value)?.value ?? '');
    if (key === undefined) return [];
    const message = `\`${key}\` would be in git, where everybody who can read this repository can read it.`;
    const hint = `Write \`${key}_file: /etc/alertmanager/NAME\`, and under \`alertmanager_files\` \`NAME: PATH\` with the path of a file on the machine.`;
    return [{ code: 'E_PASSWORD', at: value.at, message, hint }];
  });
}
