/** In a terminal, a person can accept an outage, or the end of running jobs, for one run. */
import type { Advice } from '#compiler/base/way-out.ts';
import type { Problem } from '../base/error.ts';
import type { Consent } from '../base/verbs.ts';
import type { RunReport } from '../report/run-report.ts';

export const HARM_QUESTIONS: Readonly<Record<Consent, string>> = {
  'allow-outage': 'Accept this outage for this run, and see the plan with it?',
  'interrupt-jobs': 'Interrupt these jobs in this run, and see the plan again?',
};

/** Whether the report holds something back that this consent would allow. */
export const offersConsent = (
  { problems, waiting = [] }: Pick<RunReport, 'problems' | 'waiting'>,
  consent: Consent,
): boolean =>
  [...problems, ...waiting].some((problem: Problem & Partial<Advice>) =>
    problem.ways_out
      ?.flat()
      .some(remedy => 'run' in remedy && remedy.options?.[consent] !== undefined),
  );
