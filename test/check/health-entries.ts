import type { HealthCheck } from '#compiler/health/health-check.ts';
import { alertNameOf, HEALTH_CHECKS } from '#compiler/health/health-checks.ts';

function description(check: HealthCheck): string {
  const { name, warnsWhen: warns, failsWhen: fails, whyItMatters, frontendLoses } = check;
  const alert = alertNameOf(check);
  const costs = {
    vote: 'does not count toward the quorum',
    start: 'does not count toward the quorum, and is not restarted',
  };
  const sentences = [
    `${[warns && `Warns ${warns}`, fails && `${warns ? 'fails' : 'Fails'} ${fails}`].filter(Boolean).join(', and ')}.`,
    whyItMatters,
    frontendLoses && `An FE that fails ${costs[frontendLoses]}.`,
    alert && `Alert: \`${alert}\`.`,
  ];
  return `### ${name}\n\n${sentences.filter(Boolean).join(' ')}`;
}

/** Returns the manual's entry for each health check that commands run. */
export const healthChecksText = (): string =>
  [
    '## Checks of all commands',
    ...HEALTH_CHECKS.filter(({ judge }) => judge !== undefined).map(
      check => `${description(check)}\n\n${check.advice.hint}`,
    ),
  ].join('\n\n');

export const alertOnlyChecksText = (): string =>
  [
    '## Checks that only Prometheus has',
    'They need the history of a metric, and each alert says what to do. Commands report a node that is down at once.',
    ...HEALTH_CHECKS.filter(({ judge }) => judge === undefined).map(description),
  ].join('\n\n');
