import { isDeepStrictEqual } from 'node:util';
import { readmitWaveAfter } from '../rules/blacklist.ts';
import { waitsForDrainedMemory } from '../rules/memory.ts';
import { restartNextBackends } from '../rules/roll.ts';
import { needsCanaryBackend, restartWithNewRelease } from '../rules/upgrade.ts';
import { afterHeartbeats, withHealthyContainers } from '../world/after-heartbeats.ts';
import { pendingDataMoves } from '../world/data-moves.ts';
import { afterOperation, type Operation } from '../world/operation.ts';
import { type BeNode, type ClusterView, isNodeUp, needsNewDefinition } from '../world/situation.ts';
import type { PlannerDecision } from '../world/step.ts';
import { type BackendRow, type Known, known, nodeKey, type ObservedMachine, type World } from '../world/world.ts';

type WaveDecision = Extract<PlannerDecision, { kind: 'wave' }>;

/** Waves with the worlds at their start, and the world after the last one. */
interface Rollout {
  readonly waves: readonly (WaveDecision & { readonly meets: World })[];
  readonly end: World;
}

/**
 * Returns this wave and all that follow until every BE has its new definition; null if they must be decided one by one.
 * While all these BEs work, no wave affects the next one, so one view serves hundreds of waves.
 */
export function planBackendRollout(v: ClusterView, first: WaveDecision): Rollout | null {
  const differ = v.backends.filter(needsNewDefinition);
  if (v.request.intent !== 'converge' || needsCanaryBackend(v)) return null;
  if (differ.some(node => pendingDataMoves(node.service, node.machine).length > 0 || waitsForDrainedMemory(v, node)))
    return null;
  // The drain of a BE that stays is cancelled once it has its new definition.
  if (!differ.every(node => isNodeUp(node, v.memory) && node.row?.system_decommissioned === false)) return null;
  if (!isDeepStrictEqual(restartNextBackends(v, differ, restartWithNewRelease(v)), first)) return null;
  const decisions = decisionsOver(v, differ);
  if (decisions === null) return null;
  const actions = new Set(decisions.flatMap(({ steps }) => steps.map(step => step.action)));
  // Mixed actions mean that a release change may reverse its direction midway.
  if (actions.size - Number(actions.has('readmit')) > 1) return null;
  const hosts = [v.world.hosts];
  for (const decision of decisions) hosts.push(hostsAfter(decision, v, hosts.at(-1) ?? {}));
  const end = afterHeartbeats(v.desired, { ...v.world, hosts: hosts.at(-1) ?? {} });
  if (!isOnlyAbout(differ, v.world, end)) return null;
  let at = v.world;
  const waves = decisions.map((decision, index) => {
    const meets = at;
    at = { ...at, hosts: hosts[index + 1] ?? {}, cluster: rowsAfter(decision, v, at, end) };
    at = statementsOf(decision).reduce((world, statement) => afterOperation(statement, v.desired, world), at);
    return { ...decision, meets };
  });
  return { waves, end };
}

function decisionsOver(v: ClusterView, differ: readonly BeNode[]): readonly WaveDecision[] | null {
  const roll = restartWithNewRelease(v);
  const decisions: WaveDecision[] = [];
  for (let left = differ; left.length > 0; ) {
    const decision = restartNextBackends(v, left, roll);
    if (decision?.kind !== 'wave') return null;
    decisions.push(decision);
    const done = keysOf(decision);
    const readmission = readmitWaveAfter(decision.steps, left);
    if (readmission?.kind === 'wave') decisions.push(readmission);
    left = left.filter(node => !done.has(node.key));
  }
  return decisions;
}

const statementsOf = ({ steps }: WaveDecision): Operation[] =>
  steps.flatMap(step => step.operations).filter(({ kind }) => kind === 'sql');

const keysOf = ({ steps }: WaveDecision): ReadonlySet<string> =>
  new Set(steps.map(({ host, service }) => nodeKey(host ?? '', service ?? '')));

/** Whether only these BEs and their machines differ between the two worlds. */
function isOnlyAbout(nodes: readonly BeNode[], before: World, end: World): boolean {
  const rows = new Set(nodes.map(node => node.row));
  const hosts = new Set(nodes.map(node => node.host.address));
  return (
    isDeepStrictEqual(withoutBackends(before), withoutBackends(end)) &&
    rowsOf(before).every((row, at) => row === rowsOf(end)[at] || rows.has(row)) &&
    Object.keys(end.hosts).every(address => before.hosts[address] === end.hosts[address] || hosts.has(address))
  );
}

const rowsOf = ({ cluster }: World): readonly BackendRow[] => (cluster.known ? cluster.value.backends : []);

const withoutBackends = (world: World) => ({
  ...world,
  hosts: null,
  cluster: world.cluster.known ? { ...world.cluster.value, backends: null } : null,
});

/** Returns the machines after this wave, whose BEs answer again. */
function hostsAfter({ steps }: WaveDecision, { desired, world }: ClusterView, before: World['hosts']): World['hosts'] {
  const hosts = { ...before };
  for (const { host, operations } of steps) {
    const address = host ?? '';
    for (const operation of operations) {
      // Given all machines, `afterOperation` would copy their whole record.
      const alone = { ...world, hosts: { [address]: hosts[address] as Known<ObservedMachine> } };
      const machine = afterOperation(operation, desired, alone).hosts[address];
      if (machine?.known === true) hosts[address] = known(withHealthyContainers(machine.value, address, world.answers));
    }
  }
  return hosts;
}

/** Returns the rows after this wave: each of its BEs gets its row from the end of the rollout. */
function rowsAfter(decision: WaveDecision, v: ClusterView, { cluster }: World, end: World): World['cluster'] {
  if (!cluster.known) return cluster;
  const keys = keysOf(decision);
  const done = new Set(v.backends.filter(node => keys.has(node.key)).map(node => node.row));
  const backends = cluster.value.backends.map((row, at) => (done.has(row) ? (rowsOf(end)[at] ?? row) : row));
  return known({ ...cluster.value, backends });
}
