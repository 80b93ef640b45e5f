import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { ACCEPTABLE_CHECK_NAMES, alertNameOf, HEALTH_CHECKS } from '../health/health-checks.ts';
import { acceptedLoadNames, acceptedViewNames } from '../health/load-check.ts';
import { isRollbackConsent } from '../releases/unknown-series.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** Refuses names under `accept_warnings` that are no health check, or one that only fails. */
export const checkAcceptedWarnings = ({ accept_warnings = [] }: UnvalidatedCluster): ClusterYamlFinding[] =>
  accept_warnings.flatMap((entry): ClusterYamlFinding[] => {
    if (entry === undefined || ACCEPTABLE_CHECK_NAMES.includes(entry.value)) return [];
    const { at, value } = entry;
    if (isRollbackConsent(value)) return [];
    if ([...acceptedLoadNames([value]), ...acceptedViewNames([value])].some(name => /^[^.]+\.[^.]+$/.test(name)))
      return [];
    const check = HEALTH_CHECKS.find(
      one => one.name === value || alertNameOf(one)?.toLowerCase() === value.toLowerCase(),
    );
    if (check !== undefined && !ACCEPTABLE_CHECK_NAMES.includes(check.name))
      return [
        {
          code: 'E_VALUE',
          at,
          message: `\`${value}\` is a failure, which cannot be accepted.`,
          hint: check.advice.hint,
        },
      ];
    if (value.startsWith('rollback-from'))
      return [
        {
          code: 'E_VALUE',
          at,
          message: `\`${value}\` names no series.`,
          hint: 'Write two numbers, as in `rollback-from/4.3`.',
        },
      ];
    const near = check?.name ?? nearestMatch(value, ACCEPTABLE_CHECK_NAMES, 3);
    const hint = near === undefined ? `These warn: ${ACCEPTABLE_CHECK_NAMES.join(', ')}.` : `Did you mean \`${near}\`?`;
    return [{ code: 'E_VALUE', at, message: `No health check has the name \`${value}\`.`, hint }];
  });
