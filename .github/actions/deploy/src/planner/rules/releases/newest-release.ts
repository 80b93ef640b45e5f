import { isAtLeast } from '#compiler/releases/release-table.ts';
import { type FeNode, isSelectedAndReachable } from '../../world/cluster-view.ts';
import { pendingDataMoves } from '../../world/disks/data-moves.ts';
import { isServing } from '../../world/nodes/node-state.ts';
import { newestReleaseEverRun } from '../../world/releases/metadata-writer.ts';
import { type Rule, runStepsDecisionOrNull } from '../rule.ts';
import { nodeStep } from '../step-builders.ts';
import { isNewerThanDeclared, pendingVersionChange } from './release-turns.ts';

/**
 * After a rollback, saves in every FE's metadata the release that the cluster has left. Its limits also bind later
 * rollbacks, when people have deleted the metadata copies or replaced the machines.
 */
export const saveNewestReleaseRule: Rule = view => {
  const release = newestReleaseEverRun(view);
  if (
    release === null ||
    !isNewerThanDeclared(view, release) ||
    pendingVersionChange(view) !== null
  )
    return null;

  const hasRecord = ({ machine }: FeNode) => {
    const recorded = machine?.fe.newest_release_run;
    return recorded !== undefined && isAtLeast(recorded, release);
  };
  const usesDeclaredFolder = (node: FeNode) =>
    pendingDataMoves(node.service, node.machine).length === 0;

  const steps = view.frontends
    .filter(
      node => isSelectedAndReachable(node) && isServing(node) && node.state.data === 'current',
    )
    .filter(node => usesDeclaredFolder(node) && !hasRecord(node))
    .map(node =>
      nodeStep(node, 'memo', `the cluster has run ${release}`, [
        { kind: 'writeRecord', name: 'newest-release', host: node.host.address, value: release },
      ]),
    );
  return runStepsDecisionOrNull('save the newest release that the cluster has run', steps);
};
