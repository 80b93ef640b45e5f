/*
 * A deploy that leaves steps for the restart window keeps their approval on the FE machines, as a record in the history.
 * A scheduled run finds it there, on GitHub or anywhere else, and only people who may deploy can write it.
 */

import { plural } from '#compiler/base/message-text.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import { createLogMasker } from '../../base/safe-text/mask-logs.ts';
import type { SavedApproval } from '../../planner/due/due.ts';
import { type Approval, desiredStateDigest } from '../../planner/plan/approval.ts';
import { majority } from '../../planner/world/nodes/member-rows.ts';
import { stepTitle } from '../../planner/world/step.ts';
import {
  gitOutput,
  gitPathOfGeneratedFile,
  isCommitId,
} from '../../remote/repository/git-history.ts';
import { commandRecord } from '../../report/audit-record.ts';
import type { AuditRecord } from '../../report/run-report.ts';
import { isApproval } from '../inputs/approval.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import { readRecordsOfHosts } from '../records/audit-records.ts';
import { keepTaskRecord } from '../records/task-records.ts';
import type { RunOptions } from '../run-state.ts';

/** Approved steps, and the opening of the window in which they are due. */
interface WaitingSteps {
  readonly format: 1;
  readonly approval: Approval;
  /** ISO 8601. */
  readonly opens: string;
  readonly closes: string;
}

/** Only the newest of these records counts. With `waiting_steps: null`, it ends the approval of the one before. */
interface WindowRecord extends AuditRecord {
  readonly waiting_steps: WaitingSteps | null;
}

export type ApprovalRecord = WindowRecord & { readonly waiting_steps: WaitingSteps };

const waitingStepsOf = ({
  opening: { opensAtMs, closesAtMs },
  approval,
}: SavedApproval): WaitingSteps => ({
  format: 1,
  approval,
  opens: new Date(opensAtMs).toISOString(),
  closes: new Date(closesAtMs).toISOString(),
});

export const frontendHostsOf = ({ desired }: RunOptions): CompiledHost[] =>
  desired.cluster.hosts.filter(({ fe }) => fe !== null);

const reachedFrontendHosts = (
  options: RunOptions,
  { unreached }: ClusterMachines,
): CompiledHost[] =>
  frontendHostsOf(options).filter(
    ({ address, maintenance }) => !maintenance && !unreached.has(address),
  );

/** Writers and readers both need a majority, so that a reader meets the newest record. */
function requireMajority(options: RunOptions, hostCount: number, doing: string): void {
  const allCount = frontendHostsOf(options).length;
  if (hostCount >= majority(allCount)) return;

  throw new DeployError({
    code: 'E_NO_MAJORITY',
    message: `Only ${hostCount} of ${plural(allCount, 'FE host')} could ${doing} the steps that wait for the restart window.`,
    hint: 'Check that the FE hosts answer, and that their deploy_dir has free space. Then run this again.',
  });
}

/** Returns the approval that is in force, for whichever commit; null if none is. @throws DeployError E_NO_MAJORITY */
export async function readApprovalRecord(
  options: RunOptions,
  machines: ClusterMachines,
): Promise<ApprovalRecord | null> {
  const records: AuditRecord[] = await readRecordsOfHosts(machines, frontendHostsOf(options));
  requireMajority(options, reachedFrontendHosts(options, machines).length, 'tell');

  const newest = records.find((record): record is WindowRecord => 'waiting_steps' in record);
  const steps = newest?.waiting_steps;
  return newest !== undefined && steps?.format === 1 && isApproval(steps.approval)
    ? { ...newest, waiting_steps: steps }
    : null;
}

/** Returns the approval that is in force as the planner reads it; null if none is. @throws DeployError E_NO_MAJORITY */
export async function readSavedApproval(
  options: RunOptions,
  machines: ClusterMachines,
): Promise<SavedApproval | null> {
  const record = await readApprovalRecord(options, machines);
  if (record === null) return null;

  const { approval, opens, closes } = record.waiting_steps;
  const opening = { opensAtMs: Date.parse(opens), closesAtMs: Date.parse(closes) };
  return { approval, opening, isForThisCheckout: await isForThisCheckout(options, record) };
}

/** Whether the approval is for this checkout. A later commit that changes generated/ needs its own, even if it is reverted. */
export async function isForThisCheckout(
  options: RunOptions,
  record: ApprovalRecord,
): Promise<boolean> {
  const { commit, waiting_steps } = record;
  if (waiting_steps.approval.tree !== desiredStateDigest(options.desired.cluster)) return false;
  if (commit === null) return true;
  if (!isCommitId(commit)) return false;

  // A single later change is the approved one itself, which was committed or merged after its deploy.
  const { generatedFolder } = options;
  const range = [`${commit}..HEAD`, '--', gitPathOfGeneratedFile(generatedFolder, 'cluster.json')];
  const changeCount = await gitOutput(
    generatedFolder,
    'rev-list',
    '--count',
    '--first-parent',
    ...range,
  );
  return changeCount !== null && Number(changeCount) <= 1;
}

/** @param saved null to end the approval that is in force @throws DeployError E_NO_MAJORITY */
export async function writeWindowRecord(
  options: RunOptions,
  machines: ClusterMachines,
  saved: SavedApproval | null,
): Promise<void> {
  const steps = saved && waitingStepsOf(saved);
  const { desired, provenance, reason, authorization } = options;
  const now = new Date().toISOString();
  const approved = steps?.approval.steps ?? [];

  const summary = commandRecord(
    {
      cluster: desired.cluster.cluster,
      mode: 'deploy',
      outcome: steps === null ? 'done' : 'differs',
      started: now,
      ended: now,
      steps: approved.map(step => ({
        title: stepTitle(step),
        outcome: 'planned',
        started: null,
        ended: null,
      })),
    },
    provenance,
  );
  const record: WindowRecord = {
    ...summary,
    why: reason && createLogMasker(options.secrets)(reason),
    ...(authorization !== undefined && { authorization }),
    ...(provenance.uncommitted === true && { uncommitted: true }),
    headline: `leaves ${steps === null ? 'no step' : plural(approved.length, 'approved step')} for the restart window`,
    waiting_steps: steps,
  };

  const hosts = reachedFrontendHosts(options, machines);
  const unwritten = await keepTaskRecord(machines.connections, hosts, record);
  requireMajority(options, hosts.length - unwritten.length, 'save');
}
