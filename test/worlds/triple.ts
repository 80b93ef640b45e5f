import { isDeepStrictEqual } from 'node:util';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { simulateRun } from '#deploy/planner/plan/plan.ts';
import type { SimulatedClusterState } from '#deploy/planner/prove/fault.ts';
import { removedServicesByHost } from '#deploy/planner/review/review.ts';
import { worldAfterHeartbeats, worldAfterWait } from '#deploy/planner/world/cluster-model.ts';
import { buildView, FULL_DEPLOY, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import { nodeServicesOf } from '#deploy/planner/world/nodes/placement.ts';
import {
  operationOutcomes,
  recordOperationInRunProgress,
  worldAfterOperation,
} from '#deploy/planner/world/operation.ts';
import {
  findNodeContainer,
  IN_MAINTENANCE,
  nodeKey,
  type World,
} from '#deploy/planner/world/world.ts';
import { emptyMachine, emptyWorld } from '../unit/planner/plan/worlds.ts';
import { damaged, newDiskUnmounted } from './damaged.ts';
import { declared } from './declared.ts';
import { readdressed } from './readdressed.ts';
import type { Recipe } from './recipe.ts';

/** The input of a run. */
export interface Triple {
  /** The compiled cluster.yaml from before the edits. */
  readonly was: ClusterJson;
  readonly desired: ClusterJson;
  readonly truth: SimulatedClusterState;
  /** True if an earlier run was killed. */
  readonly halfDone: boolean;
}

/** Every BE but a compute node has tablets, because nobody would miss an empty one. */
const TABLETS = 12;

export function triple(recipe: Recipe): Triple {
  const { was, now } = declared(recipe);
  if (recipe.fresh) {
    const world = inMaintenance(now, emptyWorld(now));
    return { was: now, desired: now, truth: { world, downMachinesByAddress: {} }, halfDone: false };
  }
  let truth: SimulatedClusterState = {
    world: filled(
      simulateRun(was, { ...emptyWorld(was), blacklists_by_fe: {} }, FULL_DEPLOY).worldAfter,
    ),
    downMachinesByAddress: {},
  };
  for (const damage of recipe.before) truth = damaged(was, truth, damage);
  truth = { ...truth, world: readdressed(was, now, towards(now, was, truth.world, recipe.live)) };
  const { killed } = recipe;
  if (killed !== null) truth = { ...truth, world: halfWay(now, truth.world, killed) };
  const [desired, earlier] = killed?.reverted === true ? [was, now] : [now, was];
  if (killed?.reverted === true)
    truth = { ...truth, world: towards(desired, earlier, truth.world, recipe.live) };
  for (const damage of recipe.after) truth = damaged(desired, truth, damage);
  for (const edit of recipe.edits) {
    if (edit.kind === 'data-moved' && edit.at % 4 === 0)
      truth = newDiskUnmounted(desired, truth, edit.at);
  }
  return {
    was: earlier,
    desired,
    truth: { ...truth, world: inMaintenance(desired, truth.world) },
    halfDone: killed !== null,
  };
}

function filled(world: World): World {
  if (!world.cluster.known) return world;
  const rows = world.cluster.value;
  const backends = rows.backends.map(row =>
    row.is_compute_node === true ? row : { ...row, tablet_num: TABLETS },
  );
  return { ...world, cluster: knownValue({ ...rows, backends }) };
}

/** Adds new machines, and lets nodes leave that are no longer declared but still known. */
function towards(desired: ClusterJson, was: ClusterJson, world: World, live: boolean): World {
  const added = desired.hosts
    .filter(host => world.hosts[host.address] === undefined)
    .map(host => [host.address, knownValue(emptyMachine())] as const);
  return {
    ...world,
    hosts: { ...world.hosts, ...Object.fromEntries(added) },
    leaving_hosts: removedServicesByHost(was, desired),
    live_changes_by_node: live ? liveBetween(was, desired, world) : {},
  };
}

/** Another conf of some nodes, and nothing else, can be set live: that of FEs if all have the same. */
function liveBetween(
  was: ClusterJson,
  { hosts }: ClusterJson,
  world: World,
): NonNullable<World['live_changes_by_node']> {
  const old = new Map(
    was.hosts.flatMap(host =>
      nodeServicesOf(host).map(one => [nodeKey(host.address, one.name), one]),
    ),
  );
  const alike = new Set(hosts.flatMap(({ fe }) => fe?.digest ?? [])).size === 1;
  const found = hosts.flatMap(host =>
    nodeServicesOf(host).flatMap(service => {
      const key = nodeKey(host.address, service.name);
      const before = old.get(key);
      const { digest: from, settings_being_changed = [] } =
        findNodeContainer(world.hosts, key) ?? {};
      const isSame = isDeepStrictEqual({ ...before, digest: service.digest }, service);
      if (
        !isSame ||
        from === undefined ||
        (from === service.digest && settings_being_changed.length === 0)
      )
        return [];
      if (service.kind === 'fe' && !alike) return [];
      const change = {
        from_digest: from,
        to_digest: service.digest,
        conf_path: `${service.name}.env`,
        settings: { a: '1' },
      };
      return [[key, change] as const];
    }),
  );
  return Object.fromEntries(found);
}

/** Plays a run that stops in the middle of its n-th operation, or at its end if it has fewer. */
function halfWay(desired: ClusterJson, start: World, killed: NonNullable<Recipe['killed']>): World {
  const progress = initialRunProgress(start);
  let world = inMaintenance(desired, start);
  let left = killed.operations;
  for (let turn = 0; turn < 300; turn += 1) {
    const decision = decideNext(buildView({ desired, world, request: FULL_DEPLOY, progress }));
    if (decision.kind === 'blocked' || decision.kind === 'done') return world;
    if (decision.kind === 'wait') {
      const settled = worldAfterWait(desired, world);
      if (JSON.stringify(settled) === JSON.stringify(world)) return world;
      world = settled;
      continue;
    }
    for (const operation of decision.steps.flatMap(step => step.operations)) {
      if (left === 0) {
        const { worldIfDone, statesIfCutOff } = operationOutcomes(operation, desired, world);
        // The next run comes later, and by then a stopped node answers nobody.
        return worldAfterHeartbeats(
          desired,
          [worldIfDone, ...statesIfCutOff][killed.torn % (statesIfCutOff.length + 1)] ??
            worldIfDone,
        );
      }
      left -= 1;
      recordOperationInRunProgress(progress, operation, world);
      world = worldAfterOperation(operation, desired, world);
    }
    world = worldAfterHeartbeats(desired, world);
  }
  return world;
}

/** Makes machines in maintenance and their nodes unknown. */
function inMaintenance(desired: ClusterJson, world: World): World {
  const addresses = desired.hosts.filter(host => host.maintenance).map(host => host.address);
  if (addresses.length === 0) return world;
  const hosts = Object.fromEntries(addresses.map(address => [address, IN_MAINTENANCE]));
  const answers = Object.entries(world.node_answers).filter(
    ([key]) => !addresses.includes(key.split('/')[0] ?? ''),
  );
  return {
    ...world,
    hosts: { ...world.hosts, ...hosts },
    node_answers: Object.fromEntries(answers),
  };
}
