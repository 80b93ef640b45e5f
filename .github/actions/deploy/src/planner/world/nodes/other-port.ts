/** All FEs share one edit_log_port. A deploy, `drop` and `diagnose` take the way back to that from this file. */
import { joinWithAnd } from '#compiler/base/message-text.ts';
import { type Advice, byHand, command, manualWay, waiting, way } from '#compiler/base/way-out.ts';
import type { ClusterNode, ClusterView, FeNode } from '../cluster-view.ts';
import { whyNoQuorumCanDrop } from '../gates/frontend-majority.ts';
import { memberEndpoint } from './member-rows.ts';
import { isShownAlive } from './member-state.ts';
import { RUN_DEPLOY } from './node-advice.ts';
import { isAnswering } from './node-state.ts';
import { oldPort } from './old-port.ts';
import { canSpareFrontends, quorumOfRows } from './quorum.ts';
import type { FrontendRow } from './status-rows.ts';

const STOP_IT = byHand('stop-container', 'stop the FE with the other port');
const LOOK_AGAIN = waiting('look again');
const NO_COMMON_PORT = manualWay(
  'No port has a majority of the followers. Deploy a new cluster, and move the data with BACKUP and RESTORE.',
);

export const describeOtherPort = ({ desired }: ClusterView, row: FrontendRow): string =>
  `The FE of ${row.host} is registered with edit_log_port ${row.edit_log_port}, and cluster.yaml says ${desired.fe_ports.edit_log_port}.`;

/** Returns the declared FE that this row stands for, although it has another port; undefined if there is none. */
export const frontendAtOtherPort = (
  { frontends }: ClusterView,
  row: FrontendRow,
): FeNode | undefined =>
  frontends.find(node => node.row === null && node.host.address === row.host);

export const hasRowWithOtherPort = (view: ClusterView, node: ClusterNode): boolean =>
  view.rows?.frontends.some(row => frontendAtOtherPort(view, row) === node) === true;

/** A row with another port belongs to no declared node, but the FE of its machine may answer. */
export function isFrontendOfRowRunning(view: ClusterView, row: FrontendRow): boolean {
  const node = frontendAtOtherPort(view, row);
  return isShownAlive(row) || (node !== undefined && isAnswering(node));
}

/**
 * Returns the next step towards one edit_log_port for all FEs, which is that of the majority. Running FEs are to stop
 * only if the others keep their majority without all of them, and to be dropped only after that.
 */
export function adviceForOtherPort(view: ClusterView): Advice {
  const rows = view.rows?.frontends ?? [];
  const strays = rows.filter(row => row.edit_log_port !== view.desired.fe_ports.edit_log_port);
  const running = strays.filter(row => isFrontendOfRowRunning(view, row));
  const dead = strays.filter(row => !running.includes(row));

  const ofMajority = rows.find(({ edit_log_port: port }) =>
    quorumOfRows(rows, row => row.edit_log_port === port).holdsWith('possible'),
  );
  if (ofMajority !== undefined && strays.includes(ofMajority))
    return way`An FE's edit_log_port is part of its identity, and all FEs share it: ${oldPort('edit_log_port', ofMajority.edit_log_port)}. Another port needs a new cluster: deploy it to other machines (or to another deploy_dir), and move the data with BACKUP and RESTORE.`;

  if (running.length === 0) return adviceToDropRows(view, dead);

  const endpoints = joinWithAnd(running.map(memberEndpoint));
  if (canSpareFrontends(view, running))
    return way`The other FEs keep their majority: ${byHand('stop-container', `stop ${endpoints} by hand`)}, and ${LOOK_AGAIN}.`;

  // A dead row counts as a voter, so a port may have the majority without it.
  const droppable = dead.filter(row => running.every(({ host }) => host !== row.host));
  if (droppable.length > 0 && droppable.every(row => whyNoQuorumCanDrop(view, row) === null))
    return way`Keep ${endpoints} running for the majority. Remove the dead rows with ${dropCommand(droppable)}, and ${LOOK_AGAIN}.`;

  return ofMajority === undefined
    ? NO_COMMON_PORT
    : way`Keep ${endpoints} running for the majority. ${byHand('other', 'Repair the other FEs first')}, and ${LOOK_AGAIN}.`;
}

/** Without its hosts and its service, `drop` would take every dead node that cluster.yaml does not name. */
const dropCommand = (rows: readonly FrontendRow[]) =>
  command(
    'drop',
    { host: [...new Set(rows.map(row => row.host))].join(','), service: 'starrocks-fe' },
    { reason: 'port' },
  );

const adviceToDropRows = (view: ClusterView, dead: readonly FrontendRow[]): Advice =>
  dead.some(row => frontendAtOtherPort(view, row) !== undefined)
    ? way`${STOP_IT}, remove its row with ${dropCommand(dead)}, and ${RUN_DEPLOY}.`
    : way`The FE with the other port is dead: remove its row with ${dropCommand(dead)}.`;
