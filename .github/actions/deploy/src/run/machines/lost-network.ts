import { quoteCommand } from '#compiler/base/command-text.ts';
import { makeProblem, type Problem } from '../../base/error.ts';
import type { RunState } from '../run-state.ts';

/**
 * Returns what a run may still say after all its connections have ended. Its findings about nodes only show that it
 * could not see them, and so does the advice of its problems.
 */
export function stateAfterLostNetwork({
  problems,
  records,
}: RunState): Pick<RunState, 'problems' | 'findings'> {
  const isStillTrue = ({ code }: Problem): boolean => code === 'E_LOCK_LOST';
  const halfDoneWarning = ` A step may be half done: a node may stay stopped, or a BE on the blacklist, until the next ${quoteCommand('deploy')}.`;
  const networkProblem = makeProblem({
    code: 'E_CONNECTION_LOST',
    message:
      'This run has lost its own network: its connections to all machines have ended. It cannot tell how the cluster is.',
    hint: `Check this computer's network, VPN and jump host, then run ${quoteCommand('status')}.${records.length > 0 ? halfDoneWarning : ''}`,
    detail: problems.filter(problem => !isStillTrue(problem)).map(({ message }) => message),
  });

  return { problems: [networkProblem, ...problems.filter(isStillTrue)], findings: [] };
}
