import { anyOf } from '#compiler/base/way-out.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { healthFindingsOf } from '../world/health/cluster-health.ts';
import type { HealthFinding } from '../world/health/health-finding.ts';
import type { Deviation } from './deviation.ts';

/** Returns what the health checks find. A failure is an error; a warning and an unreadable fact are warnings. */
export function healthDeviations(view: ClusterView): Deviation[] {
  const findings = healthFindingsOf(view);
  const troubles = findings.filter(({ level }) => level !== 'unknown');

  // Several checks read the same fact, and one sentence says that it is unreadable.
  const unread = findings.filter(({ level }) => level === 'unknown');
  const distinctUnread = new Map(
    unread.map(finding => [`${finding.node} ${finding.message}`, finding]),
  );

  return [
    ...troubles.map(troubleDeviation),
    ...[...distinctUnread.values()].map(unreadFactDeviation),
  ];
}

const troubleDeviation = ({
  check,
  level,
  node,
  message,
  advice,
  isDueToMaintenance,
}: HealthFinding): Deviation => ({
  kind: check.name,
  severity: level === 'fail' ? 'error' : 'warning',
  node,
  expected: check.healthyStateText,
  found: message,
  ...anyOf(check.whyItMatters, advice ?? check.advice),
  health: level,
  ...(isDueToMaintenance && { in_maintenance: true }),
});

const unreadFactDeviation = ({ check, node, message }: HealthFinding): Deviation => ({
  kind: 'health-unread',
  severity: 'warning',
  node,
  expected: check.healthyStateText,
  found: message,
  hint: 'Look again later.',
  health: 'unknown',
});
