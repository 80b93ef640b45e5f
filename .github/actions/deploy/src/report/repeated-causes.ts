/** A health check that fails may also be the reason for a refusal, with the same words. A report shows one of the two. */

import type { Problem } from '../base/error.ts';
import type { Deviation } from '../planner/verify/deviation.ts';
import type { RunReport } from './run-report.ts';

const saysTheSame = ({ health, found }: Deviation, { message }: Problem): boolean =>
  health === 'fail' && found === message;

export const isRepeatedByProblem = (finding: Deviation, { problems }: RunReport): boolean =>
  problems.some(problem => saysTheSame(finding, problem));

export const withoutFailedChecks = (
  { findings }: RunReport,
  problems: readonly Problem[] = [],
): Problem[] =>
  problems.filter(problem => !findings.some(finding => saysTheSame(finding, problem)));
