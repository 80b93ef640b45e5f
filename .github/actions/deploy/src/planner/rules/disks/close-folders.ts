import { abbreviateList } from '#compiler/base/message-text.ts';
import { foldersToClose } from '../../conditions/open-folders.ts';
import { type ClusterView, selectedMachines } from '../../world/cluster-view.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { runStepsDecisionOrNull } from '../rule.ts';
import { machineStep } from '../step-builders.ts';

/** Closes the data of nodes to the other accounts of their machine. The nodes run on. */
export function closeFoldersRule(view: ClusterView): PlannerDecision | null {
  const steps = selectedMachines(view).flatMap(({ host, machine }): Step[] => {
    const folders = foldersToClose(host, machine);
    if (folders.length === 0) return [];

    const reason = `every account can read ${abbreviateList(folders, 3)}`;
    return [
      machineStep(host.address, 'close', reason, [
        { kind: 'closeFolders', host: host.address, folders },
      ]),
    ];
  });

  return runStepsDecisionOrNull('close data folders to other accounts', steps);
}
