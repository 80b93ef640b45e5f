/**
 * Two properties that know no rule of the planner. They ask it for a stop, and if it refuses, ask again in a world that
 * shows less, or has one more fault. It must refuse again.
 */
import * as fc from 'fast-check';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson, CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import type { PlannerIntent } from '#deploy/base/verbs.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { updateMachine } from '#deploy/planner/world/build-world.ts';
import {
  allBackends,
  buildView,
  initialRunProgress,
  readOnlyView,
} from '#deploy/planner/world/cluster-view.ts';
import { leaderRow } from '#deploy/planner/world/nodes/member-rows.ts';
import { nodeServicesOf } from '#deploy/planner/world/nodes/placement.ts';
import {
  recordOperationInRunProgress,
  worldAfterOperation,
} from '#deploy/planner/world/operation.ts';
import { allTabletGroups } from '#deploy/planner/world/replicas/replica-map.ts';
import { type PlannerDecision, stoppedNodes } from '#deploy/planner/world/step.ts';
import {
  findNodeContainer,
  findReachedMachine,
  isNodeResponding,
  nodeKey,
  reachedMachines,
  type World,
} from '#deploy/planner/world/world.ts';
import {
  tabletOn,
  withLateReplicas,
  withMachine,
  withoutRoom,
  withTablets,
} from '../unit/planner/plan/worlds.ts';
import { damaged } from './damaged.ts';
import { recipe } from './recipe.ts';
import { triple } from './triple.ts';

interface Target {
  readonly host: string;
  readonly service: ServiceName;
}

/** Returns the answer of a run for this node alone; null if it stops the node before any wait, which may end a trouble. */
function refusalOfStop(
  desired: ClusterJson,
  start: World,
  { host, service }: Target,
  intent: PlannerIntent,
): PlannerDecision | null {
  const request = { intent, hosts: new Set([host]), service: intent === 'reboot' ? null : service };
  const progress = initialRunProgress(start);
  for (let world = start, turn = 0; turn < 10; turn += 1) {
    const decision = decideNext(buildView({ desired, world, request, progress }));
    if (decision.kind !== 'wave') return decision;
    const operations = decision.steps.flatMap(step => step.operations);
    if (stoppedNodes(operations).has(nodeKey(host, service))) return null;
    // No heartbeat comes in between, so hidden facts stay hidden.
    for (const operation of operations) {
      recordOperationInRunProgress(progress, operation, world);
      world = worldAfterOperation(operation, desired, world);
    }
  }
  return { kind: 'done' };
}

const nodesOf = (hosts: readonly CompiledHost[]): Target[] =>
  hosts.flatMap(host =>
    nodeServicesOf(host).map(({ name }) => ({ host: host.address, service: name })),
  );

const HIDDEN = unknownWithReason('hidden');

/** Returns the world once for each fact in it, with that fact unknown. So a new fact is covered without a word here. */
function* withOneFactHidden(
  part: unknown,
  path: string,
): Generator<readonly [what: string, changed: unknown]> {
  if (typeof part !== 'object' || part === null || Array.isArray(part)) return;
  if ('known' in part && part.known === true) yield [path, HIDDEN];
  for (const [key, inner] of Object.entries(part))
    for (const [what, changed] of withOneFactHidden(inner, `${path}.${key}`))
      yield [what, { ...part, [key]: changed }];
}

/** A healthy machine of the model has no disk, so this takes the one that `withoutRoom` gives to its FE. */
function withDiskSizeHidden(desired: ClusterJson, world: World, host: string): World {
  const sizeless = <T>(disks: readonly T[] = []) =>
    disks.map(disk => ({ ...disk, free_bytes: 0, total_bytes: 0 }));
  return withMachine(withoutRoom(desired, world, host), host, one => ({
    ...one,
    disks: sizeless(one.disks),
    disks_of_old_folders: sizeless(one.disks_of_old_folders),
  }));
}

function* hidings(
  desired: ClusterJson,
  world: World,
): Generator<readonly [what: string, world: World]> {
  yield* withOneFactHidden(world, 'world') as Generator<readonly [string, World]>;
  for (const [host, { disks }] of reachedMachines(world.hosts)) {
    if (
      disks.length > 0 ||
      findNodeContainer(world.hosts, nodeKey(host, 'starrocks-fe')) !== undefined
    )
      yield [`the disks of ${host}`, withDiskSizeHidden(desired, world, host)];
  }
}

/** Makes one complete replica of one tablet bad. */
function withBadReplica(world: World, at: number): World {
  const groups = allTabletGroups(world.replicas);
  if (!groups.known) return world;
  const spoiled = groups.value.map((group, index) => {
    const bad = group.complete_backend_ids[at % group.complete_backend_ids.length];
    if (index !== at % groups.value.length || bad === undefined) return group;
    const complete_backend_ids = group.complete_backend_ids.filter(id => id !== bad);
    return {
      ...group,
      complete_backend_ids,
      flawed_backend_ids: [...group.flawed_backend_ids, bad],
    };
  });
  return withTablets(world, ...spoiled);
}

/** Plays a BE that the leader's heartbeats no longer reach, although it may still answer us. */
function withBackendCalledDead(world: World, at: number): World {
  if (!world.cluster.known) return world;
  const rows = world.cluster.value;
  const backends = rows.backends.map((row, index, all) =>
    index === at % all.length ? { ...row, alive: false } : row,
  );
  return { ...world, cluster: knownValue({ ...rows, backends }) };
}

const FAULTS = [
  ...([
    'no-room',
    'far-behind',
    'wrong-clock',
    'bad-replica',
    'late-replicas',
    'silent',
    'unreachable',
  ] as const),
  ...([
    'answer-lost',
    'blacklisted',
    'storage-lost',
    'storage-lost-unnoticed',
    'older-copy',
    'row-late',
  ] as const),
  ...(['container-removed', 'partial-metadata', 'reinstalled', 'called-dead'] as const),
];

interface Fault {
  readonly kind: (typeof FAULTS)[number];
  readonly at: number;
}

function withFault(desired: ClusterJson, world: World, { kind, at }: Fault): World {
  if (kind === 'bad-replica') return withBadReplica(world, at);
  if (kind === 'late-replicas') return withLateReplicas(world);
  if (kind === 'called-dead') return withBackendCalledDead(world, at);
  if (kind !== 'wrong-clock')
    return damaged(desired, { world, downMachinesByAddress: {} }, { kind, at }).world;
  // Two clocks that are wrong in the same way would agree with each other.
  const index = at % desired.hosts.length;
  return updateMachine(world, desired.hosts[index]?.address ?? '', one => ({
    ...one,
    clock_skew_ms: 60_000 * (index + 1),
  }));
}

/** Lists what the node gives to the cluster, unless that is gone for certain: its process, its vote, its replicas. */
function contributionOf(desired: ClusterJson, world: World, { host, service }: Target): string {
  const [machine, answer] = [
    findReachedMachine(world.hosts, host),
    world.node_answers[nodeKey(host, service)],
  ];
  if (answer?.known === true && !answer.value) return '';
  if (service === 'starrocks-fe') {
    const disks = [...(machine?.disks ?? []), ...(machine?.disks_of_old_folders ?? [])];
    return disks.some(({ free_bytes }) => free_bytes < 5e9) ? 'answers' : 'votes';
  }
  if (machine?.be[service]?.storage === 'empty') return 'answers';
  const row = allBackends(readOnlyView(desired, world)).find(
    node => node.key === nodeKey(host, service),
  )?.row;
  const groups = world.replicas.known ? world.replicas.value.unhealthy : [];
  const flawed = groups.filter(group => group.flawed_backend_ids.includes(row?.id ?? '')).length;
  // StarRocks sends no read and no write to a BE that it calls dead.
  return `${row?.alive === false ? 'only stores' : 'serves'} all but ${flawed} of its replicas`;
}

/** A fault that only hides the rows or the replicas has taken nothing for certain. */
const withLastKnownFacts = (before: World, after: World): World => ({
  ...after,
  cluster: after.cluster.known ? after.cluster : before.cluster,
  replicas: after.replicas.known ? after.replicas : before.replicas,
});

/** Whether an FE has gone down that may have had BEs on its blacklist. The list ends with it, so that is a cure. */
const endsBlacklist = (before: World, after: World): boolean =>
  Object.entries(after.node_answers).some(([key, answer]) => {
    const [[host = '', service], earlier] = [key.split('/'), before.node_answers[key]];
    if (service !== 'starrocks-fe' || answer === earlier || !answer.known || answer.value)
      return false;
    const list = before.blacklists_by_fe?.[host];
    return (
      earlier?.known !== true || !earlier.value || list?.known !== true || list.value.length > 0
    );
  });

/** Whether an FE that lagged has become the leader. It replays its journal first, so that is a cure too. */
function electsLaggard(before: World, after: World): boolean {
  const [old, elected] = [before, after].map(({ cluster }) =>
    cluster.known ? leaderRow(cluster.value.frontends) : undefined,
  );
  return (
    old !== undefined &&
    elected !== undefined &&
    elected.replayed_journal_id < old.replayed_journal_id
  );
}

const isRefusal = (decision: PlannerDecision | null): boolean =>
  decision !== null && (decision.kind !== 'done' || decision.postponed !== undefined);

const place = fc.nat({ max: 59 });
const fault = fc.record({ kind: fc.constantFrom(...FAULTS.slice(0, 4), ...FAULTS), at: place });

const trial = fc.record({
  recipe,
  /** Half of the clusters get three followers with a BE each, because smaller ones refuse nearly every stop. */
  isHighlyAvailable: fc.boolean(),
  max_unavailable: fc.option(fc.integer({ min: 1, max: 4 }), { freq: 2 }),
  /** For each tablet, the BEs that have it. */
  tablets: fc.array(fc.array(place, { minLength: 1, maxLength: 5 }), { maxLength: 3 }),
  faults: fc.array(fault, { minLength: 1, maxLength: 2 }),
  further: fc.array(fault, { minLength: 24, maxLength: 24 }),
  intent: fc.constantFrom<PlannerIntent>('restart', 'stop', 'converge', 'reboot'),
  target: place,
});

type Trial = typeof trial extends fc.Arbitrary<infer T> ? T : never;

function setUp({ recipe: drawn, isHighlyAvailable, max_unavailable, tablets, faults }: Trial) {
  const core = [1, 2, 3].map(rack => ({ fe: 'follower' as const, be: 1, rack }));
  const hosts = [...core, ...drawn.hosts.slice(1, 4).map(host => ({ ...host, fe: null, be: 1 }))];
  const met = triple(
    isHighlyAvailable ? { ...drawn, hosts, replication: 3, before: [], after: [] } : drawn,
  );
  const desired = { ...met.desired, ...(max_unavailable !== null && { max_unavailable }) };
  const { cluster } = met.truth.world;
  const ids = cluster.known
    ? cluster.value.backends.flatMap(row => (row.tablet_num > 0 ? row.id : []))
    : [];
  const groups = tablets.map(places => {
    const complete_backend_ids = [...new Set(places.flatMap(at => ids[at % ids.length] ?? []))];
    return tabletOn([], { complete_backend_ids, wanted_replicas: complete_backend_ids.length });
  });
  const world = faults.reduce(
    (before, one) => withFault(desired, before, one),
    withTablets(met.truth.world, ...groups),
  );
  return { desired, world };
}

export type StopProperty = 'hidden fact' | 'further fault';

export interface StopOutcome {
  /** Clusters in which the planner has refused a stop. */
  readonly refusals: number;
  /** Worlds with a hidden fact or a further fault in which it was asked again. */
  readonly worlds: number;
  /** The first trial that fails, in words; null if none does. */
  readonly failure: string | null;
}

/** Tries a property until it has held in this many worlds; the same seed gives the same ones. */
export async function checkRefusedStops(
  property: StopProperty,
  seed: number,
  wanted: number,
): Promise<StopOutcome> {
  let [refusals, worlds] = [0, 0];
  const holds = (one: Trial): void => {
    const { desired, world } = setUp(one);
    const declared = nodesOf(desired.hosts);
    const first = one.target % Math.max(1, declared.length);
    const target = [...declared.slice(first), ...declared.slice(0, first)].find(
      node =>
        isNodeResponding(world.node_answers, nodeKey(node.host, node.service)) &&
        isRefusal(refusalOfStop(desired, world, node, one.intent)),
    );
    if (target === undefined) return;
    refusals += 1;
    const stopping =
      one.intent === 'reboot'
        ? [...declared, ...nodesOf(world.leaving_hosts)].filter(({ host }) => host === target.host)
        : [target];
    const keepsContribution = (other: World) =>
      stopping.every(
        node => contributionOf(desired, other, node) === contributionOf(desired, world, node),
      );
    const worse = () =>
      one.further
        .map(
          further => [`${further.kind} ${further.at}`, withFault(desired, world, further)] as const,
        )
        .filter(
          ([, other]) =>
            other !== world &&
            !endsBlacklist(world, other) &&
            !electsLaggard(world, other) &&
            keepsContribution(withLastKnownFacts(world, other)),
        );
    for (const [what, other] of property === 'hidden fact' ? hidings(desired, world) : worse()) {
      worlds += 1;
      if (refusalOfStop(desired, other, target, one.intent) === null)
        throw new Error(
          `a ${property} lets ${one.intent} stop ${nodeKey(target.host, target.service)}: ${what}. Before: ${JSON.stringify(refusalOfStop(desired, world, target, one.intent))}`,
        );
    }
  };
  // A cluster gives about 15 worlds.
  for (const one of await fc.sample(trial, { seed, numRuns: Math.ceil(wanted / 5) })) {
    try {
      if (worlds < wanted) holds(one);
    } catch (error) {
      return {
        refusals,
        worlds,
        failure: `seed ${seed}: ${error}\n${JSON.stringify({ ...one, further: undefined })}`,
      };
    }
  }
  return { refusals, worlds, failure: null };
}
