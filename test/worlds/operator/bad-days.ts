import fc from 'fast-check';
import { simulateRun } from '#deploy/planner/plan/plan.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import { rowsOf } from '../../unit/planner/plan/worlds.ts';
import { drafts } from '../declared.ts';
import { type Recipe, recipe } from '../recipe.ts';
import { FRONTEND, SimulatedCluster } from './cluster.ts';
import { simulateCommand } from './commands.ts';
import { LASTING_FAULTS, type LastingFault, strike } from './faults.ts';
import { type Ending, SimulatedOperator } from './operator.ts';
import { SimulatedRepository } from './repository.ts';
import { SimulatedTablets } from './tablets.ts';

/** A change that is interrupted, and the faults that strike before anybody looks. */
export interface BadDay
  extends Pick<
    Recipe,
    'hosts' | 'replication' | 'allow_outage' | 'password' | 'shared_data' | 'release' | 'fresh' | 'edits' | 'killed'
  > {
  /** The nodes of this kind crash with the new release or the new settings. It counts as one of the two faults. */
  readonly crashing: 'fe' | 'be' | null;
  readonly faults: readonly { readonly kind: LastingFault; readonly at: number }[];
}

const fault = fc.record({
  kind: fc.constantFrom<LastingFault>(
    'machine-dies',
    'machine-dies',
    ...(Object.keys(LASTING_FAULTS) as LastingFault[]),
  ),
  at: fc.nat({ max: 59 }),
});

export const badDay: fc.Arbitrary<BadDay> = fc
  .record({
    recipe,
    /** Half of the clusters begin with the usual three machines. */
    isUsual: fc.boolean(),
    operations: fc.nat({ max: 60 }),
    crashing: fc.constantFrom(null, null, null, null, 'fe', 'be'),
    faults: fc.array(fault, { minLength: 2, maxLength: 2 }),
    faultCount: fc.constantFrom(2, 2, 2, 1, 1, 0),
  })
  .map(
    ({
      recipe: { before: _, after: __, live: ___, monitoring: ____, ...drawn },
      isUsual,
      operations,
      crashing,
      faults,
      faultCount,
    }) => ({
      ...drawn,
      ...(isUsual && { hosts: [...THREE_MACHINES, ...drawn.hosts.slice(3)], replication: 3 }),
      killed: drawn.killed ?? { operations, torn: 0, reverted: false },
      crashing,
      faults: faults.slice(crashing === null ? 0 : 1, faultCount),
    }),
  );

export const THREE_MACHINES: Recipe['hosts'] = [0, 0, 0].map(rack => ({ fe: 'follower', be: 1, rack }));

/** Returns the cluster as the operator finds it. */
export function clusterAfter(day: BadDay, log: string[] = []): SimulatedCluster {
  const whole: Recipe = { ...day, before: [], after: [], live: false, monitoring: null };
  const repository = new SimulatedRepository(whole);
  const cluster = new SimulatedCluster(repository);
  const was = repository.desired;
  if (!day.fresh) {
    cluster.world = simulateRun(was, cluster.world, FULL_DEPLOY).worldAfter;
    const ids = rowsOf(cluster.world).backends.flatMap(row => (row.is_compute_node === true ? [] : row.id));
    cluster.tablets = new SimulatedTablets(ids, was.default_replication_num);
    repository.commit(drafts(whole).now);
  }
  cluster.isBadDefinition = ({ service, image, digest }) =>
    day.crashing === (service === FRONTEND ? 'fe' : 'be') &&
    (!image.endsWith(`:${was.version}`) || digest.includes('-x'));
  cluster.settle();
  if (day.killed !== null) simulateCommand(cluster, FULL_DEPLOY, log, day.killed);
  if (day.killed?.reverted === true) {
    log.push('> revert');
    repository.commit(drafts(whole).was);
    cluster.settle();
  }
  for (const { kind, at } of day.faults) log.push(`! ${kind} ${strike(cluster, kind, at)}`);
  return cluster;
}

/** The end of a day, or why it has none. `story` tells what was typed, done and printed. */
export type DayOutcome = { readonly story: readonly string[] } & (
  | Ending
  | { readonly kind: 'failure'; readonly why: string }
);

export function liveThrough(day: BadDay): DayOutcome {
  const story: string[] = [];
  try {
    return { story, ...new SimulatedOperator(clusterAfter(day, story), story).work() };
  } catch (error) {
    return { story, kind: 'failure', why: error instanceof Error ? error.message : String(error) };
  }
}

/** The same seed gives the same days. */
export const drawBadDays = (seed: number, count: number): BadDay[] =>
  fc.sample(badDay, { seed, numRuns: count, unbiased: true });
