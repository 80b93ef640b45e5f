/** One cause may reach a report as a finding and as a problem. The report shows one of the two. */

import type { Problem } from '../base/error.ts';
import type { Deviation } from '../planner/verify/deviation.ts';
import { splitNodeKey } from './note.ts';
import type { RunReport } from './run-report.ts';

/** A health check that fails may also be the reason for a refusal, with the same words. */
const saysTheSame = ({ health, found }: Deviation, { message }: Problem): boolean =>
  health === 'fail' && found === message;

const isDownNodeOn = ({ kind, node }: Deviation, host: Problem['host']): boolean =>
  ['dead', 'silent'].includes(kind) && host === splitNodeKey(node ?? '').host;

/** The headline names the nodes of such a machine, and the tables have their rows. */
const followsFromDeadMachine = (finding: Deviation, { code, host }: Problem): boolean =>
  code === 'E_UNREACHABLE' && isDownNodeOn(finding, host);

export const isOnUnreachableMachine = (finding: Deviation, { diagnoses }: RunReport): boolean =>
  diagnoses.some(({ code, node }) => code === 'D_UNREACHABLE' && isDownNodeOn(finding, node));

export const isRepeatedByProblem = (finding: Deviation, { problems }: RunReport): boolean =>
  problems.some(
    problem => saysTheSame(finding, problem) || followsFromDeadMachine(finding, problem),
  );

export const withoutFailedChecks = (
  { findings }: RunReport,
  problems: readonly Problem[] = [],
): Problem[] =>
  problems.filter(problem => !findings.some(finding => saysTheSame(finding, problem)));
