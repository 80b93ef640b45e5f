/** Decides which commands in a terminal, a timer or another CI system send a message. */
import { DeployError } from '../base/error.ts';
import { VERB_DESCRIPTIONS, VERB_NAMES, type Verb } from '../base/verbs.ts';
import { Team } from '../features/notify/team.ts';
import { mayTellTeam } from '../remote/repository/secrets.ts';
import type { RunReport } from '../report/run-report.ts';
import { canPromptUser, isCiJob, withProgressHidden } from './ask.ts';
import { printNotice } from './output.ts';

interface CommandOptions {
  readonly generated?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly hosts?: string;
}

export const teamInTerminal = (generatedFolder: string): Team | null =>
  Team.of({
    generatedFolder,
    env: process.env,
    warn: text => printNotice(`warning: ${text}`),
    isAttended: canPromptUser(),
  });

function teamOfCommand(mode: Verb, { generated, dryRun = false }: CommandOptions): Team | null {
  // In CI, a plan that fails holds a deploy up. Elsewhere, it only answers a person's question.
  const isQuestion = VERB_DESCRIPTIONS[mode].isPreview === true && !isCiJob();
  const isSilent = generated === undefined || isQuestion || !mayTellTeam({ mode, dryRun });
  return isSilent ? null : teamInTerminal(generated);
}

export async function tellTeamOfReport(report: RunReport, options: CommandOptions): Promise<void> {
  const team = teamOfCommand(report.mode, options);
  if (team === null) return;

  await withProgressHidden(() =>
    VERB_DESCRIPTIONS[report.mode].watchesDrift
      ? team.tellOfDriftByFile(report, options.hosts ? 'some hosts' : 'whole cluster')
      : team.tellOfRun(report),
  );
}

/**
 * Tells of a command that has ended without a report. A DeployError comes before any change, so one that a person reads
 * before agreeing to anything, such as a mistyped option, stays with that person.
 */
export async function tellTeamOfError(
  error: unknown,
  { name, onlyReads }: { readonly name: string; readonly onlyReads: boolean },
  options: CommandOptions,
): Promise<void> {
  const mode = VERB_NAMES.find(verb => verb === name);
  if (mode === undefined || (onlyReads && VERB_DESCRIPTIONS[mode].kind === 'change')) return;

  const staysWithPerson = error instanceof DeployError && canPromptUser() && options.yes !== true;
  if (!staysWithPerson) await teamOfCommand(mode, options)?.tellOfError(mode, error);
}
