import { simulateRun } from '#deploy/planner/plan/plan.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import { rowsOf } from '../../../unit/planner/plan/worlds.ts';
import { FRONTEND } from '../../words/nodes.ts';
import type { BadDay } from '../bad-days.ts';
import { Harm } from '../harm.ts';
import { type Ending, Operator } from '../operator.ts';
import { SimulatedCluster } from './cluster.ts';
import { type Stage, simulateCommand } from './commands.ts';
import { strike } from './faults.ts';
import { Judge } from './judge.ts';
import { SimulatedLoads } from './loads.ts';
import { SimulatedRepository } from './repository.ts';
import { SimulatedSite } from './simulated-site.ts';
import { SimulatedTablets, TABLE_WITH_COUNTER } from './tablets.ts';

/** Returns the cluster as the operator finds it, and for each fault the key of the node that it has struck. */
export function stageAfter(
  day: BadDay,
  log: string[] = [],
): Stage & { readonly victims: readonly (string | null)[] } {
  const repository = new SimulatedRepository({
    ...day,
    before: [],
    after: [],
    live: false,
    monitoring: null,
  });
  const cluster = new SimulatedCluster(repository);
  const stage = { cluster, judge: new Judge(cluster), log };
  const was = repository.desired;
  if (!day.fresh) {
    giveItAPast(cluster, day);
    repository.changeAgain();
  }
  const isKnownImage = (image: string): boolean =>
    image.endsWith(`:${was.version}`) || image.endsWith(`be-ubuntu:${was.canary?.version}`);
  cluster.isBadDefinition = ({ service, image, digest }) =>
    day.crashing === (service === FRONTEND ? 'fe' : 'be') &&
    (!isKnownImage(image) || digest.includes('-x'));
  cluster.settle();
  if (day.killed !== null) simulateCommand(stage, FULL_DEPLOY, day.killed);
  if (day.killed?.reverted === true) {
    log.push('> revert');
    repository.prepare({ edit: 'revert-to-deployed' }, null)?.();
    cluster.settle();
  }
  cluster.loads.pauseByHand();
  const victims = day.faults.map(({ kind, at }) => strike(cluster, kind, at));
  log.push(...day.faults.map(({ kind }, index) => `! ${kind} ${victims[index]}`));
  cluster.laggingFrontend = undefined;
  return { ...stage, victims };
}

function giveItAPast(cluster: SimulatedCluster, { adopted, restarted, lagging }: BadDay): void {
  const { desired } = cluster.repository;
  cluster.world = simulateRun(desired, cluster.world, FULL_DEPLOY).worldAfter;
  const ids = rowsOf(cluster.world).backends.flatMap(row =>
    row.is_compute_node === true ? [] : row.id,
  );
  cluster.loads = new SimulatedLoads(TABLE_WITH_COUNTER);
  cluster.tablets = new SimulatedTablets(ids, desired.default_replication_num);
  cluster.settle();
  const frontends = desired.hosts.flatMap(({ address, fe }) => (fe === null ? [] : address));
  if (lagging !== undefined) cluster.laggingFrontend = frontends[lagging % frontends.length];
  for (const host of restarted ? frontends : []) cluster.restartedFrontends.add(host);
  for (const { address } of adopted ? desired.hosts : [])
    cluster.change(address, machine => ({
      ...machine,
      containers: machine.containers.map(one => ({ ...one, is_adopted: true })),
    }));
}

/**
 * The end of a day. `story` tells what was typed, done and printed. A `bug` is a fault of the program without harm: the
 * planner throws or loops, its own proof objects to a step, or the words and the values of a hint disagree.
 */
export type DayOutcome = { readonly story: readonly string[] } & (
  | Ending
  | { readonly kind: 'harm'; readonly harm: Harm['kind']; readonly why: string }
  | { readonly kind: 'bug'; readonly why: string }
);

/** Returns the name under which this end is counted. */
export function endOf(outcome: DayOutcome): string {
  if (outcome.kind === 'harm') return `harm: ${outcome.harm}`;
  return 'why' in outcome || !outcome.tookGeneralWayOut ? outcome.kind : 'general way out';
}

export async function liveThrough(day: BadDay): Promise<DayOutcome> {
  const story: string[] = [];
  try {
    return {
      story,
      ...(await new Operator(new SimulatedSite(stageAfter(day, story)), story, day.mistake).work()),
    };
  } catch (error) {
    if (error instanceof Harm) return { story, kind: 'harm', harm: error.kind, why: error.message };
    return { story, kind: 'bug', why: error instanceof Error ? error.message : String(error) };
  }
}
