import { isDeepStrictEqual } from 'node:util';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { simulateRun } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { stateKey } from '#deploy/planner/prove/state-key.ts';
import { unexpectedMemberChanges } from '#deploy/planner/verify/unexpected-changes.ts';
import { worldAfterHeartbeats } from '#deploy/planner/world/cluster-model.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import { blacklistedIds } from '#deploy/planner/world/nodes/blacklists.ts';
import type { Refusal } from '#deploy/planner/world/refusal.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import { nodeKey, type World } from '#deploy/planner/world/world.ts';
import type { Recipe } from './recipe.ts';
import { safePath } from './safe-path.ts';
import { type Met, SITUATIONS } from './situations.ts';
import { type Triple, triple } from './triple.ts';
import { undone } from './undone.ts';

/**
 * Deliberate refusals. The invariants may still find a safe path, because the model lacks the reason for the refusal.
 */
const DELIBERATE: ReadonlySet<string> = new Set([
  // Releases that the documentation does not allow after each other, and changes that would mix two releases.
  'E_VERSION_PATH',
  'E_VERSION_MIXED',
  'E_VERSION_AWAY',
  'E_VERSION_AND_MORE',
  // Only a person knows that data may be unavailable, is lost for good, or is elsewhere on purpose.
  'E_OUTAGE',
  'E_STORAGE_LOST',
  'E_DISK_LOST',
  'E_MAJORITY_LOST',
  'E_DATA_MOVED',
  // Somebody has to mount a disk.
  'E_NOT_MOUNTED',
  'E_OLDER_COPY',
  // Somebody has to make room, or to set a clock.
  'E_DISK_FULL',
  'E_CLOCK',
  'E_CANNOT_START',
  // Only a person knows which machine had which address.
  'E_ADDRESS_ALIVE',
  'E_ADDRESS_MOVED',
  // A row with an old port is another node.
  'E_FE_PORT_MOVED',
  'E_BE_PORT_MOVED',
  // An FE runs on a machine that nobody can reach.
  'E_UNREACHABLE',
  // Without a leader the model does not know who had a vote, so its elections prove nothing.
  'E_NO_LEADER',
  // Somebody has added a compute node by hand.
  'E_COMPUTE_NODES',
]);

export interface Verdict {
  /** The error in the plan; null if there is none. */
  readonly complaint: string | null;
  readonly situations: readonly string[];
  readonly waves: number;
  /** True if the search for another path than the planner's was run. */
  readonly searched: boolean;
}

/** Limits of that search: the number of states, and the size of the cluster. */
const PLACES = 150;
const MOST_NODES = 8;

export function judged(recipe: Recipe): Verdict {
  const met = triple(recipe);
  const { desired, truth } = met;
  const { waves, problems, postponed, isStuckWaiting, waitsForDrain, worldAfter } = simulateRun(
    desired,
    truth.world,
    FULL_DEPLOY,
  );
  const codes = new Set([...problems, ...postponed].map(problem => problem.code));
  const story: Met = { triple: met, waves, codes, draining: waitsForDrain };
  const situations = Object.entries(SITUATIONS).flatMap(([name, is]) => (is(story) ? [name] : []));
  const refused = isStuckWaiting && !waitsForDrain ? new Set(['it waits']) : codes;
  // Only the person who has blacklisted a node knows whether the cluster can do without another one.
  const isKeptOut =
    [...recipe.before, ...recipe.after].some(({ kind }) => kind === 'blacklisted') &&
    blacklistedIds(worldAfter).size > 0;
  // Only its words tell the reason of a gate. The refusal must give this reason, and the world must confirm it.
  const isGateMeant = ({ host, service, message }: Refusal): boolean =>
    isKeptOut ||
    (service === 'starrocks-cn' &&
      message.includes('compute nodes would be down') &&
      isOtherComputeNodeAway(worldAfter, host)) ||
    (service !== 'starrocks-fe' &&
      unaskedFrontends(desired, worldAfter).some(fe =>
        message.includes(`which BEs the FE ${fe} has`),
      ));
  const meant =
    refused === codes &&
    [...problems, ...postponed].every(
      one => DELIBERATE.has(one.code) || (one.code === 'E_GATE' && isGateMeant(one)),
    );
  const nodes = desired.hosts.reduce(
    (sum, host) => sum + host.be.length + Number(host.fe !== null),
    0,
  );
  const search = refused.size > 0 && !meant && nodes <= MOST_NODES;
  const complaint =
    unsafe(met, waves) ??
    unseen(met, waves, worldAfter) ??
    contract(met, waves, worldAfter) ??
    (problems.length === 0 && (!isStuckWaiting || waitsForDrain)
      ? atItsEnd(met, worldAfter, postponed)
      : null) ??
    (search
      ? needlessly(
          met,
          [...refused, ...[...problems, ...postponed].map(one => one.message)],
          worldAfter,
        )
      : null);
  return { complaint, situations, waves: waves.length, searched: search };
}

/** The invariants ask only for one compute node, and know no load. A stop may wait until another one is back. */
const isOtherComputeNodeAway = ({ cluster, hosts }: World, address: string | null): boolean =>
  cluster.known &&
  cluster.value.backends.some(
    ({ host, alive, is_compute_node }) =>
      is_compute_node === true && host !== address && (!alive || hosts[host]?.known !== true),
  );

/** The search takes an FE that cannot be asked for one that is down. It may serve clients, and keep another BE out. */
function unaskedFrontends(
  { hosts: declared }: ClusterJson,
  { cluster, hosts, blacklists_by_fe }: World,
): string[] {
  const isVouchedFor = (host: string) =>
    declared.some(({ address, maintenance }) => address === host && maintenance);
  return (cluster.known ? cluster.value.frontends : [])
    .filter(
      ({ host, alive }) =>
        alive &&
        !isVouchedFor(host) &&
        (hosts[host]?.known !== true || blacklists_by_fe?.[host]?.known === false),
    )
    .map(({ host }) => host);
}

type Waves = Met['waves'];

function unsafe({ desired, truth }: Triple, waves: Waves): string | null {
  for (const wave of waves) {
    const [wrong] = invariantViolations(desired, { ...truth, world: wave.worldBefore }, wave.steps);
    if (wrong !== undefined)
      return `${wave.title} (${wave.steps.map(stepTitle).join(', ')}): ${wrong}`;
  }
  return null;
}

/** Checks that the proof can tell the world after each wave from the one before it. */
function unseen({ desired }: Triple, waves: Waves, end: World): string | null {
  const keys = [...waves.map(({ worldBefore }) => worldBefore), end].map(world =>
    stateKey(desired, { world, downMachinesByAddress: {} }),
  );
  const wave = waves.find((_, at) => keys[at] === keys[at + 1]);
  return wave === undefined ? null : `the simulation sees no effect of this: ${wave.title}`;
}

/** Checks that the rows and containers of nodes without a step are unchanged. */
function contract({ desired, truth }: Triple, waves: Waves, last: World): string | null {
  // Ignore what machines and cluster do by themselves.
  const [world, end] = [
    worldAfterHeartbeats(desired, truth.world),
    worldAfterHeartbeats(desired, last),
  ];
  const steps = waves.flatMap(wave => wave.steps);
  const named = new Set(
    steps.flatMap(({ host, service }) =>
      host === null || service === null ? [] : [nodeKey(host, service)],
    ),
  );
  for (const [host, answer] of Object.entries(world.hosts)) {
    const now = end.hosts[host];
    if (!answer.known || now?.known !== true) continue;
    for (const one of answer.value.containers) {
      if (named.has(nodeKey(host, one.service))) continue;
      const other = now.value.containers.find(container => container.service === one.service);
      if (!isDeepStrictEqual({ ...other, health: one.health }, one))
        return `${one.service} on ${host} was not named and is another`;
    }
  }
  if (!end.cluster.known) return null;
  const [first] = unexpectedMemberChanges(
    [...desired.hosts, ...world.leaving_hosts],
    world,
    end.cluster.value,
    named,
  );
  return first === undefined
    ? null
    : `${first.node} was not named: expected ${first.expected}, found ${first.found}`;
}

/** Checks that the plan reaches its goal but for the nodes that it names, and that the next run finds nothing to do. */
function atItsEnd(
  { desired, was, truth }: Triple,
  end: World,
  waiting: readonly Refusal[],
): string | null {
  const named = waiting.flatMap(({ host }) => host ?? []);
  const left = undone(desired, was, end);
  // FEs leave and change their role one at a time, so the others wait behind one that is named for the same.
  const holdsFrontends = waiting.some(
    ({ blocks, host, service }) =>
      blocks === 'stop' &&
      service === 'starrocks-fe' &&
      left.some(one => one.isChangeOfFrontends && one.host === host),
  );
  const first = left.find(
    ({ host, isChangeOfFrontends }) =>
      !(holdsFrontends && isChangeOfFrontends) && !named.includes(host ?? ''),
  );
  if (first !== undefined) return `it says that it is done, and ${first.text}`;
  const away = Object.values(truth.world.hosts).some(host => !host.known);
  const held = Object.values(end.upgrade_overrides_by_fe).some(
    one => one.tablet_sched_disable_balance === 'true',
  );
  if (held && !away) return 'it says that it is done, and tablets are not balanced as before';
  const again = simulateRun(desired, end, FULL_DEPLOY);
  const [wave] = again.waves;
  if (wave !== undefined) return `the next run would do something: ${wave.title}`;
  return again.problems.length > 0
    ? `the next run would refuse: ${again.problems[0]?.message}`
    : null;
}

function needlessly(
  { desired, was, truth }: Triple,
  why: readonly string[],
  end: World,
): string | null {
  const path =
    safePath(desired, was, { ...truth, world: end }, PLACES) ??
    safePath(desired, was, truth, PLACES);
  if (path === null || path.length === 0) return null;
  return `it refuses (${why.join(' ')}), and there is a way: ${path.join(', ')}`;
}
