import { isDeepStrictEqual } from 'node:util';
import { readmitAfter } from '../rules/blacklist.ts';
import { awaitsMemory } from '../rules/memory.ts';
import { rollBackends } from '../rules/roll.ts';
import { isTrial, towardsRelease } from '../rules/upgrade.ts';
import { afterHeartbeats, withHealth } from '../world/after-heartbeats.ts';
import { movesOf } from '../world/data-moves.ts';
import { afterOperation, type Operation } from '../world/operation.ts';
import { type BeNode, stale, up, type View } from '../world/situation.ts';
import type { Next } from '../world/step.ts';
import { type BackendRow, type HostWorld, type Known, known, nodeKey, type World } from '../world/world.ts';

type Decision = Extract<Next, { kind: 'wave' }>;

/** Waves with the worlds at their start, and the world after the last one. */
interface Rollout {
  readonly waves: readonly (Decision & { readonly meets: World })[];
  readonly end: World;
}

/**
 * Returns this wave and all that follow until every BE has its new definition; null if they must be decided one by one.
 * While all these BEs work, no wave affects the next one, so one view serves hundreds of waves.
 */
export function rollout(v: View, first: Decision): Rollout | null {
  const differ = v.backends.filter(stale);
  if (v.request.intent !== 'converge' || isTrial(v)) return null;
  if (differ.some(node => movesOf(node.service, node.machine).length > 0 || awaitsMemory(v, node))) return null;
  // The drain of a BE that stays is cancelled once it has its new definition.
  if (!differ.every(node => up(node, v.memory) && node.row?.system_decommissioned === false)) return null;
  if (!isDeepStrictEqual(rollBackends(v, differ, towardsRelease(v)), first)) return null;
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

function decisionsOver(v: View, differ: readonly BeNode[]): readonly Decision[] | null {
  const roll = towardsRelease(v);
  const decisions: Decision[] = [];
  for (let left = differ; left.length > 0; ) {
    const decision = rollBackends(v, left, roll);
    if (decision?.kind !== 'wave') return null;
    decisions.push(decision);
    const done = keysOf(decision);
    const readmission = readmitAfter(decision.steps, left);
    if (readmission?.kind === 'wave') decisions.push(readmission);
    left = left.filter(node => !done.has(node.key));
  }
  return decisions;
}

const statementsOf = ({ steps }: Decision): Operation[] =>
  steps.flatMap(step => step.operations).filter(({ kind }) => kind === 'sql');

const keysOf = ({ steps }: Decision): ReadonlySet<string> =>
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
  ...{ ...world, hosts: null },
  cluster: world.cluster.known ? { ...world.cluster.value, backends: null } : null,
});

/** Returns the machines after this wave, whose BEs answer again. */
function hostsAfter({ steps }: Decision, { desired, world }: View, before: World['hosts']): World['hosts'] {
  const hosts = { ...before };
  for (const { host, operations } of steps) {
    const address = host ?? '';
    for (const operation of operations) {
      // Given all machines, `afterOperation` would copy their whole record.
      const alone = { ...world, hosts: { [address]: hosts[address] as Known<HostWorld> } };
      const machine = afterOperation(operation, desired, alone).hosts[address];
      if (machine?.known === true) hosts[address] = known(withHealth(machine.value, address, world.answers));
    }
  }
  return hosts;
}

/** Returns the rows after this wave: each of its BEs gets its row from the end of the rollout. */
function rowsAfter(decision: Decision, v: View, { cluster }: World, end: World): World['cluster'] {
  if (!cluster.known) return cluster;
  const keys = keysOf(decision);
  const done = new Set(v.backends.filter(node => keys.has(node.key)).map(node => node.row));
  const backends = cluster.value.backends.map((row, at) => (done.has(row) ? (rowsOf(end)[at] ?? row) : row));
  return known({ ...cluster.value, backends });
}
