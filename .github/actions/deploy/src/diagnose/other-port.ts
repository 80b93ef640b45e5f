import { joinWithAnd } from '#compiler/diagnostics/message-text.ts';
import { type Advice, byHand, command, manualWay, waiting, way } from '#compiler/health/way-out.ts';
import type { ClusterView } from '../planner/world/cluster-view.ts';
import { memberEndpoint } from '../planner/world/nodes/member-rows.ts';
import { isShownAlive } from '../planner/world/nodes/member-state.ts';
import { RUN_DEPLOY } from '../planner/world/nodes/node-advice.ts';
import { isAnswering } from '../planner/world/nodes/node-state.ts';
import { canSpareFrontends, quorumOfRows } from '../planner/world/nodes/quorum.ts';
import type { FrontendRow } from '../planner/world/nodes/status-rows.ts';
import { otherEditLogPort } from '../planner/world/nodes/unmatched-members.ts';
import type { NodeEvidence } from './evidence.ts';

const STOP_IT = byHand('stop-container', 'stop the FE with the other port');
const DROP_ITS_ROW = command('drop', {}, { reason: 'port' });
const LOOK_AGAIN = waiting('look again');
const NO_COMMON_PORT = manualWay(
  'No port has a majority of the followers. Deploy a new cluster, and move the data with BACKUP and RESTORE.',
);

/**
 * Returns the next step towards one edit_log_port for all FEs. A running FE is to stop only if the others keep their
 * majority, and to be dropped only after that.
 */
export function adviceForOtherPort({ view, node }: NodeEvidence): Advice {
  const rows = view.rows?.frontends ?? [];
  const hasDeclaredPort = (row: FrontendRow): boolean => row.edit_log_port === view.desired.fe_ports.edit_log_port;
  const running = rows.filter(row => !hasDeclaredPort(row) && isRunning(view, row));

  if (running.length === 0) {
    return isShownAlive(node.row)
      ? way`The FE with the other port is dead: remove its row with ${DROP_ITS_ROW}.`
      : way`${STOP_IT}, remove its row with ${DROP_ITS_ROW}, and ${RUN_DEPLOY}.`;
  }

  const endpoints = joinWithAnd(running.map(memberEndpoint));
  if (canSpareFrontends(view, running))
    return way`The other FEs keep their majority: ${byHand('stop-container', `stop ${endpoints} by hand`)}, and ${LOOK_AGAIN}.`;

  const ofMajority = rows.find(({ edit_log_port: port }) =>
    quorumOfRows(rows, row => row.edit_log_port === port).holdsWith('possible'),
  );
  if (ofMajority === undefined) return NO_COMMON_PORT;
  if (!hasDeclaredPort(ofMajority)) return otherEditLogPort(view, ofMajority);

  return way`Keep ${endpoints} running for the majority. ${byHand('other', 'Repair the other FEs first')}, and ${LOOK_AGAIN}.`;
}

/** A row with another port belongs to no declared node, but the FE of its machine may answer. */
const isRunning = ({ frontends }: ClusterView, row: FrontendRow): boolean =>
  isShownAlive(row) || frontends.some(node => node.row === null && node.host.address === row.host && isAnswering(node));
