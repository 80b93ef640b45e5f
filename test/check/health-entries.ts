import { shortCommand } from '#compiler/diagnostics/command-text.ts';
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
    { both: '', 'shared-data': 'Only with `shared_data`.', 'shared-nothing': 'Not with `shared_data`.' }[check.modes],
    frontendLoses && `An FE that fails this check ${costs[frontendLoses]}.`,
    alert && `Alert: \`${alert}\`.`,
  ];
  return `### ${name}\n\n${sentences.filter(Boolean).join(' ')}`;
}

/** Hints are spelled for npm in this process, and the manual has the short spelling. */
const withShortCommands = (hint: string): string =>
  hint.replace(/npm run (?:repair -- )?([a-z]+)(?: --(?= ))?/g, (_call, name: string) => shortCommand(name));

const isAboutNode = ({ subject }: HealthCheck): boolean => ['fe', 'be', 'machine'].includes(subject);

/** Returns the manual's entry for each of these health checks that commands run. */
const entries = (heading: string, isListed: (check: HealthCheck) => boolean): string =>
  [
    `## ${heading}`,
    ...HEALTH_CHECKS.filter(check => check.judge !== undefined && isListed(check)).map(
      check => `${description(check)}\n\n${withShortCommands(check.advice.hint)}`,
    ),
  ].join('\n\n');

export const nodeChecksText = (): string => entries('Checks of nodes and machines', isAboutNode);

export const dataChecksText = (): string => entries('Checks', check => !isAboutNode(check));

export const alertOnlyChecksText = (): string =>
  [
    '## Checks that only Prometheus has',
    'These checks need the history of a metric, and each alert says what to do. Commands report a node that is down at once.',
    ...HEALTH_CHECKS.filter(({ judge }) => judge === undefined).map(description),
  ].join('\n\n');
