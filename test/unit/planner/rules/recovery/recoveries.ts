import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { injectFault } from '#deploy/planner/prove/fault.ts';
import {
  buildView,
  EMPTY_RUN_PROGRESS,
  type RunRequest,
} from '#deploy/planner/world/cluster-view.ts';
import { NO_METADATA_GAP } from '#deploy/planner/world/recovery/recovery-facts.ts';
import type {
  LaggingPartition,
  MetadataGap,
} from '#deploy/planner/world/recovery/recovery-types.ts';
import type { StepAction } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, everything, plannedSteps, stopped } from '../../plan/worlds.ts';

export const [A, B, C, D, E] = [
  '10.0.0.1',
  '10.0.0.2',
  '10.0.0.3',
  '10.0.0.4',
  '10.0.0.5',
] as const;
export const FE = 'starrocks-fe';
export const three = cluster([{}, {}, {}]);
export const five = cluster([{}, {}, {}, {}, {}]);

export const recover = (...lost: string[]): RunRequest => ({
  ...everything,
  intent: 'recover',
  recovery: { lost: new Set(lost), acceptsLoss: false },
});
export const accepting: RunRequest = {
  ...recover(),
  recovery: { lost: new Set([A, B]), acceptsLoss: true },
};

export const leaderless = (world: World): World => ({
  ...world,
  cluster: unknownWithReason('no FE answers'),
});
export const struck = (
  desired: ClusterJson,
  kind: 'host-down' | 'metadata-lost',
  ...hosts: string[]
): World =>
  hosts.reduce(
    (world, host) =>
      injectFault({ kind, host }, desired, { world, downMachinesByAddress: {} }).world,
    deployed(desired),
  );

export const wiped = struck(three, 'metadata-lost', A, B);
export const dead = struck(three, 'host-down', A, B);
export const switchedOff = leaderless(
  [A, B, C].reduce((world, host) => stopped(world, host, FE), deployed(three)),
);
export const replaced: ClusterJson = { ...five, master_host: C, hosts: five.hosts.slice(2) };

export const codes = (world: World, request: RunRequest, desired = three) =>
  makePlan(desired, world, request).problems.map(({ code }) => code);
export const actions = (world: World, request = recover(A, B), desired = three) =>
  plannedSteps(desired, world, request).map(({ action, host }) => `${action} ${host}`);
export const next = (world: World, request = recover(A, B)) =>
  decideNext(buildView({ desired: three, world, request, progress: EMPTY_RUN_PROGRESS }));

export function waveOf(world: World, action: StepAction) {
  const wave = makePlan(three, world, recover(A, B)).waves.find(
    ({ steps }) => steps[0]?.action === action,
  );
  if (wave === undefined) throw new Error(`no step ${action}`);
  return wave;
}

/** C leads alone without taking writes, and has found this. */
export const holding = (gap: Partial<MetadataGap> = {}): World => ({
  ...waveOf(wiped, 'reopen').worldBefore,
  recovery: { gap: knownValue({ ...NO_METADATA_GAP, ...gap }) },
});
export const lagging = (state: LaggingPartition['state']): World =>
  holding({
    partitions: [
      { database: 'shop', table: 'orders', id: '7', fe_version: 2, be_version: 4, state },
    ],
  });
export const withStrangers = () =>
  holding({
    unknown_tablets: [{ owner: 'the unknown table 9', tablet_ids: ['11'], row_count: 5 }],
  });
