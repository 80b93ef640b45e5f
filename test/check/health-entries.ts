import type { HealthCheck } from '#compiler/health/health-check.ts';
import { HEALTH_CHECKS } from '#compiler/health/health-checks.ts';

const alertOf = ({ alert }: HealthCheck): string | undefined => alert?.({ of: () => '', setting: () => 0 }).name;

function entry(check: HealthCheck): string {
  const { name, warns, fails, why, wayOut, costsFrontend } = check;
  const alert = alertOf(check);
  const costs = {
    vote: 'does not count for the majority',
    start: 'does not count for the majority, and is not restarted',
  };
  const sentences = [
    `${[warns && `Warns ${warns}`, fails && `${warns ? 'fails' : 'Fails'} ${fails}`].filter(Boolean).join(', and ')}.`,
    why,
    costsFrontend && `An FE that fails ${costs[costsFrontend]}.`,
    alert && `Alert: \`${alert}\`.`,
  ];
  return `### ${name}\n\n${sentences.filter(Boolean).join(' ')}\n\n${wayOut}`;
}

/** Returns the manual's entry for each health check. */
export const healthChecksText = (): string =>
  [
    '## Checks of all commands',
    ...HEALTH_CHECKS.filter(({ judge }) => judge !== undefined).map(entry),
    '## Checks that only Prometheus has',
    'They need the history of a metric. Commands report a node that is down at once.',
    ...HEALTH_CHECKS.filter(({ judge }) => judge === undefined).map(entry),
  ].join('\n\n');
