/** Metadata that is older than the data of the BEs, as after the FEs' machines have come back from snapshots. */
import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import { type Advice, anyOf, way } from '#compiler/base/way-out.ts';
import { type JudgedCheck, judgeHealth } from '#compiler/health/health-checks.ts';
import { OLDER_METADATA } from '#compiler/health/recovery-checks.ts';
import type { ClusterView } from '../cluster-view.ts';
import { dockerStop } from '../nodes/node-advice.ts';
import { planProblem, type Refusal } from '../refusal.ts';
import { machinesToCallLost, recoverCommand, recoveringFrontend } from './lost-majority.ts';

/** Returns the finding of the check `older-metadata`. A recovery compares the versions itself, and takes no writes meanwhile. */
export function judgeAgeOfMetadata(view: ClusterView): JudgedCheck[] {
  const tables = view.world.tables_behind_backends;
  if (tables === undefined || recoveringFrontend(view) !== undefined) return [];

  return judgeHealth('metadata', tables, view.desired).map(finding => ({
    ...finding,
    ...(finding.level === 'fail' && { advice: adviceToRecover(view) }),
  }));
}

/** Several followers need a person, who knows which snapshot is the newest. */
function adviceToRecover(view: ClusterView): Advice {
  const voters = view.rows?.frontends.filter(({ role }) => role !== 'OBSERVER') ?? [];
  const only = view.frontends.find(({ row }) => voters.length === 1 && row === voters[0]);
  if (only === undefined) return OLDER_METADATA.advice;

  const { address } = only.host;
  return anyOf(
    way`Run ${dockerStop(only)} on ${address} at once, and then ${recoverCommand(machinesToCallLost(view, [address]))}.`,
    'Afterwards, repeat the writes that clients have sent since that FE came back.',
  );
}

const refusalOf = ({ message, check, advice = check.advice }: JudgedCheck): Refusal =>
  planProblem('E_OLDER_METADATA', null, message, anyOf(check.whyItMatters, advice));

const hasFailed = ({ level }: JudgedCheck): boolean => level === 'fail';

export const olderMetadataProblems = (view: ClusterView): Refusal[] =>
  judgeAgeOfMetadata(view).filter(hasFailed).map(refusalOf);

/** The same for a backup or a restore, which has no view of the machines. */
export const findOlderMetadataProblem = (
  tables: KnownOrUnknown<readonly string[]>,
): Refusal | undefined => judgeHealth('metadata', tables).filter(hasFailed).map(refusalOf)[0];
