import { abbreviateList } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  byHand,
  command,
  DEPLOY,
  RUN_AGAIN,
  way,
  yamlKey,
} from '#compiler/base/way-out.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { adviceToAllowOutage } from '../world/consent.ts';
import { DIAGNOSE } from '../world/nodes/node-advice.ts';
import { adviceForFailedElection } from '../world/recovery/lost-majority.ts';
import { planProblem, type Refusal } from '../world/refusal.ts';
import type { PlannerDecision } from '../world/step.ts';

type Wait = Extract<PlannerDecision, { kind: 'wait' }>;

/** Returns the problem with which a run ends when the limit of this wait is over. */
export function timeoutProblem(view: ClusterView, wait: Wait): Refusal {
  const { reason, limit_seconds, limit_key, replica_obstacle: obstacle, hosts_to_observe } = wait;

  const limitSetting = limit_key === null ? '' : ` (\`timeouts.${limit_key}\`)`;
  const cause = obstacle === undefined ? '' : `: ${obstacle}`;
  const message = `Timed out after ${limit_seconds} s${limitSetting} waiting until ${reason}${cause}.`;

  const advice =
    obstacle === undefined
      ? anyOf(DIAGNOSE, adviceForFailedElection(view), wait.advice ?? null)
      : adviceForTablets(view);
  return {
    ...planProblem('E_NOT_READY', hosts_to_observe[0] ?? null, message, advice),
    step: 'wait',
  };
}

function adviceForTablets(view: ClusterView): Advice {
  const { replicas } = view.world;
  if (!replicas.known)
    return way`Check the load on the leader. If it is only slow, raise ${yamlKey('timeouts.query')} and ${RUN_AGAIN}.`;

  const waitLonger = way`To wait longer, raise ${yamlKey('timeouts.be_ready')}.`;

  const laggingTables = Object.keys(replicas.value.versions_behind_by_table).sort();
  if (laggingTables.length > 0) {
    const pauseLoads = byHand('other', `pause the loads into ${abbreviateList(laggingTables, 2)}`);
    return anyOf(
      way`New writes can leave a repaired replica behind again. ${pauseLoads}, then ${DEPLOY} again.`,
      waitLonger,
    );
  }

  const repairOrAllowOutage = anyOf(
    way`${command('status')} names the damage. Give these tables as many working BEs as they have replicas.`,
    adviceToAllowOutage(view),
  );
  return anyOf(repairOrAllowOutage, waitLonger);
}
