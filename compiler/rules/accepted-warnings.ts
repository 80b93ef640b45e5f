import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { isTableConsent } from '../health/accepted-tables.ts';
import { canaryConsent, isCanaryConsent } from '../health/canary-check.ts';
import { ACCEPTABLE_CHECK_NAMES, alertNameOf, HEALTH_CHECKS } from '../health/health-checks.ts';
import { acceptedLoadNames, acceptedViewNames } from '../health/load-check.ts';
import { isRollbackConsent } from '../releases/unknown-series.ts';
import type { Located } from '../source/node.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** Refuses names under `accept_warnings` that are no health check, or one that only fails. */
export const checkAcceptedWarnings = ({
  accept_warnings = [],
}: UnvalidatedCluster): ClusterYamlFinding[] =>
  accept_warnings.flatMap(entry => (entry === undefined ? [] : checkAcceptedName(entry)));

function checkAcceptedName({ value, at }: Located<string>): ClusterYamlFinding[] {
  const isConsent = isRollbackConsent(value) || isCanaryConsent(value) || isTableConsent(value);
  if (ACCEPTABLE_CHECK_NAMES.includes(value) || isConsent || namesLoadOrView(value)) return [];

  const refuse = (message: string, hint: string): ClusterYamlFinding[] => [
    { code: 'E_VALUE', at, message, hint },
  ];
  if (/^canary(\/|$)/.test(value))
    return refuse(
      `\`${value}\` names no release.`,
      `Write three numbers, as in \`${canaryConsent('4.1.8')}\`.`,
    );

  if (value.includes('*'))
    return refuse(
      `\`${value}\` has a pattern, which only \`few-replicas\` takes.`,
      'Write one entry for each name.',
    );

  const namedCheck = HEALTH_CHECKS.find(
    check => check.name === value || alertNameOf(check)?.toLowerCase() === value.toLowerCase(),
  );
  if (namedCheck !== undefined && !ACCEPTABLE_CHECK_NAMES.includes(namedCheck.name))
    return refuse(`\`${value}\` is a failure, which cannot be accepted.`, namedCheck.advice.hint);
  if (value.startsWith('rollback-from'))
    return refuse(`\`${value}\` names no series.`, 'Write two numbers, as in `rollback-from/4.3`.');

  const nearest = namedCheck?.name ?? nearestMatch(value, ACCEPTABLE_CHECK_NAMES, 3);
  const hint =
    nearest === undefined
      ? `These warn: ${ACCEPTABLE_CHECK_NAMES.join(', ')}.`
      : `Did you mean \`${nearest}\`?`;
  return refuse(`No health check has the name \`${value}\`.`, hint);
}

/** Whether the entry accepts the warning about a single load or view, which it names as `DATABASE.NAME`. */
function namesLoadOrView(entry: string): boolean {
  const names = [...acceptedLoadNames([entry]), ...acceptedViewNames([entry])];
  return names.some(name => /^[^.*]+\.[^.*]+$/.test(name));
}
