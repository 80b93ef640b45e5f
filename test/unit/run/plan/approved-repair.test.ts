import { expect, it } from 'vitest';
import { approvalForPlan } from '#deploy/planner/plan/approval.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { checkPlanIsApproved, isSupersededByNewerCommit } from '#deploy/run/plan/planning.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { cluster, emptyWorld, everything } from '../../planner/plan/worlds.ts';

it('a repair fails with E_NOT_APPROVED, and does not count as superseded, if generated/ changed after its approval', () => {
  const desired = cluster([{}]);
  const plan = makePlan(desired, emptyWorld(desired), everything);
  const approved = approvalForPlan(desired, plan);
  const options = (mode: string, drain: number) =>
    ({
      mode,
      approval: approved,
      desired: { cluster: { ...desired, timeouts: { ...desired.timeouts, drain } } },
    }) as RunOptions;
  expect(checkPlanIsApproved(options('start', desired.timeouts.drain), plan)).toBeNull();
  expect(checkPlanIsApproved(options('start', 77), plan)).toMatchObject({ code: 'E_NOT_APPROVED' });
  expect(['start', 'deploy'].map(mode => isSupersededByNewerCommit(options(mode, 77)))).toEqual([
    false,
    true,
  ]);
});
