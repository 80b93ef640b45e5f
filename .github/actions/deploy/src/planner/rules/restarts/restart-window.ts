import { type Advice, anyOf, command, waiting, way } from '#compiler/base/way-out.ts';
import { waitsForWindow } from '../../due/now/what-runs-now.ts';
import {
  frontendRoleDiffers,
  isSelectedAndReachable,
  needsNewContainerDefinition,
} from '../../world/cluster-view.ts';
import { stopProblem } from '../../world/refusal.ts';
import { postponeChanges, type Rule } from '../rule.ts';

export const IGNORE_WINDOW = command('deploy', {}, { 'ignore-window': '', reason: 'urgent' });

export const adviceForClosedWindow = (whenToGoOn: string): Advice =>
  anyOf(way`${waiting(whenToGoOn)}.`, way`If it cannot wait, run ${IGNORE_WINDOW}.`);

/** Lists the nodes that the other rules have left alone. The run adds their steps, and when these are due. */
export const postponeUntilWindowRule: Rule = view => {
  if (view.request.isWindowClosed !== true) return null;

  const changing = [
    ...view.backends.filter(needsNewContainerDefinition),
    ...view.frontends.filter(
      node =>
        needsNewContainerDefinition(node) ||
        (isSelectedAndReachable(node) && frontendRoleDiffers(node)),
    ),
    ...view.leavingFrontends.filter(node => node.isSelectedForRun),
    ...view.leavingBackends.filter(
      node => node.isSelectedForRun && node.row?.system_decommissioned === false,
    ),
  ];

  const problems = changing
    .filter(node => waitsForWindow(view, node))
    .map(node => {
      const message = `The change of ${node.service.name} on ${node.host.address} waits for the restart window.`;
      return stopProblem(
        node,
        'E_WINDOW',
        message,
        adviceForClosedWindow('deploy while the window is open'),
      );
    });
  return problems.length === 0 ? null : postponeChanges(problems);
};
