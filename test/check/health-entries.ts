import { shortCommand } from '#compiler/base/command-text.ts';
import type { HealthCheck } from '#compiler/health/health-check.ts';
import { alertNameOf, HEALTH_CHECKS } from '#compiler/health/health-checks.ts';

function alertSentence(check: HealthCheck): string {
  const alert = alertNameOf(check);
  return alert ? `Alert: \`${alert}\`.` : '';
}

function description(check: HealthCheck): string {
  const { name, warnsWhen: warns, failsWhen: fails, whyItMatters, frontendLoses } = check;
  const costs = {
    vote: 'does not count toward the quorum',
    start: 'does not count toward the quorum, and is not restarted',
  };
  const sentences = [
    warns && `Warns ${warns}.`,
    fails && `Fails ${fails}.`,
    whyItMatters,
    {
      both: '',
      'shared-data': 'Only with `shared_data`.',
      'shared-nothing': 'Not with `shared_data`.',
    }[check.modes],
    frontendLoses && `An FE that fails this check ${costs[frontendLoses]}.`,
    alertSentence(check),
  ];
  return `### ${name}\n\n${sentences.filter(Boolean).join(' ')}`;
}

/** Hints are spelled for npm in this process, and the manual has the short spelling. */
const withShortCommands = (hint: string): string =>
  hint.replace(/npm run (?:repair -- )?([a-z]+)(?: --(?= ))?/g, (_call, name: string) =>
    shortCommand(name),
  );

const isAboutNode = ({ subject }: HealthCheck): boolean =>
  ['fe', 'be', 'machine', 'canary'].includes(subject);

/** Returns the manual's entry of a check. It does not repeat what the entry right above it says. */
function entry(check: HealthCheck, above: HealthCheck | undefined): string {
  const hasSameHint = above?.advice.hint === check.advice.hint;
  if (above === undefined || !hasSameHint)
    return `${description(check)}\n\n${withShortCommands(check.advice.hint)}`;

  const link = `[\`${above.name}\`](#${above.name})`;
  const hasSameLimits = above.warnsWhen === check.warnsWhen && above.failsWhen === check.failsWhen;
  return hasSameLimits
    ? `### ${check.name}\n\nThis check has the limits and the fix of ${link}. ${alertSentence(check)}`.trimEnd()
    : `${description(check)}\n\nFix it like ${link}.`;
}

/** Returns the manual's entry for each of these health checks that commands run. */
function entries(heading: string, isListed: (check: HealthCheck) => boolean): string {
  const checks = HEALTH_CHECKS.filter(check => check.judge !== undefined && isListed(check));
  return [`## ${heading}`, ...checks.map((check, index) => entry(check, checks[index - 1]))].join(
    '\n\n',
  );
}

export const nodeChecksText = (): string => entries('Checks of nodes and machines', isAboutNode);

export const dataChecksText = (): string => entries('Checks', check => !isAboutNode(check));
