/** A scheduled run is an ordinary deploy, which is held to the approval that an earlier deploy has left for it. */

import { presentOpening } from '../../base/window-times.ts';
import { runThatHoldsSchedule, SCHEDULE_IS_HELD } from '../../planner/due/held-schedule.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import { readDeclaredState } from '../../remote/repository/declared-state.ts';
import { personOfRun } from '../../report/audit-record.ts';
import { encodeApproval } from '../inputs/approval.ts';
import { clusterMachinesForHosts } from '../machines/cluster-machines.ts';
import { prepareRunWithoutSql, type RunInput } from '../prepare-run.ts';
import {
  type ApprovalRecord,
  frontendHostsOf,
  isForThisCheckout,
  readApprovalRecord,
} from './window-record.ts';

export type ScheduledWork =
  | { readonly kind: 'deploy'; readonly input: Pick<RunInput, 'encodedApproval' | 'reason'> }
  | { readonly kind: 'idle'; readonly cluster: string; readonly message: string };

/** Finds out whether approved steps are due now. While the window is closed, it contacts no machine. @throws DeployError */
export async function findScheduledWork(
  input: RunInput,
  env: ProcessEnvironment,
): Promise<ScheduledWork> {
  const { cluster, restart_window } = (
    await readDeclaredState(input.clusterFile, input.generatedFolder)
  ).desired.cluster;
  const idle = (why: string): ScheduledWork => ({
    kind: 'idle',
    cluster,
    message: `${cluster}: ${why}`,
  });

  if (restart_window === undefined)
    return idle('cluster.yaml has no restart_window, so no step waits for one.');
  if (presentOpening(restart_window, Date.now()) === null)
    return idle('the restart window is closed.');

  const options = await prepareRunWithoutSql({ ...input, mode: 'status' }, env);
  await using machines = clusterMachinesForHosts(frontendHostsOf(options), options);
  const hosts = await machines.observeMachines();
  const record = await readApprovalRecord(options, machines);
  if (record === null) return idle('no approved step waits for the restart window.');
  if (!(await isForThisCheckout(options, record)))
    return idle(
      'the waiting steps were approved for another commit. This commit needs a deploy of its own.',
    );

  if (Date.now() < Date.parse(record.waiting_steps.opens))
    return idle('the waiting steps were announced for a later window.');

  const unfinished = runThatHoldsSchedule(options.desired.cluster, { hosts });
  if (unfinished !== undefined)
    return idle(`${unfinished.statement} ${SCHEDULE_IS_HELD} ${unfinished.hint}`);

  const encodedApproval = encodeApproval(record.waiting_steps.approval);
  return { kind: 'deploy', input: { encodedApproval, reason: reasonOf(record) } };
}

function reasonOf(record: ApprovalRecord): string {
  const { authorization = `Started by ${personOfRun(record)}.`, started } = record;
  return `The deploy of ${started.slice(0, 16).replace('T', ' ')} UTC left these steps for the restart window. ${authorization}`;
}
