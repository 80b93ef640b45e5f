import { someNames } from '#compiler/diagnostics/counted.ts';
import { SINCE } from '#compiler/releases/release-table.ts';
import { blacklistings, blacklistOf, notedFrontends } from '../world/blacklists.ts';
import { runsAtLeast } from '../world/graceful-exit.ts';
import type { Operation } from '../world/operation.ts';
import { identityOf } from '../world/place.ts';
import { type BeNode, computing, holders, members, reachable, up, type View } from '../world/situation.ts';
import type { Next, Step } from '../world/step.ts';
import { nodeKey } from '../world/world.ts';
import { step, wave } from './rule.ts';

/*
 * Writes fail if their BE stops, and an FE keeps choosing a BE until the leader has missed its heartbeats. So before a
 * planned stop, each FE blacklists the BE, and the run waits for the running loads. The BE is readmitted when it works
 * again.
 */

/** Returns why the BE must stop without being blacklisted first, as one clause; null if no reason is known. */
export function whyNotBlacklisted(v: View, node: BeNode): string | null {
  const { blacklist_denied, low_replica_tables: tables } = v.world;
  if (blacklist_denied === true) return `\`GRANT BLACKLIST ON SYSTEM TO USER '${v.desired.user}'\` is missing`;
  if (computing(node)) {
    const isOld = members(v).some(fe => up(fe, v.memory) && !runsAtLeast(fe, SINCE.computeNodeBlacklist));
    return isOld ? `StarRocks before ${SINCE.computeNodeBlacklist} has no blacklist for compute nodes` : null;
  }
  // Tables with few replicas need the BE. They would fail for longer than its restart takes, and after a killed run
  // until the next run.
  if (tables === undefined) return null;
  if (!tables.known) return `it is unknown whether each table has three replicas (${tables.reason})`;
  return tables.value.length === 0 ? null : `tables have fewer than three replicas (${someNames(tables.value, 3)})`;
}

/** Returns the FEs that should blacklist the BE before it stops, except those where a person has done so already. */
function frontendsToTell(v: View, node: BeNode): readonly string[] {
  const { world } = v;
  if (world.blacklists === undefined || !up(node, v.memory) || whyNotBlacklisted(v, node) !== null) return [];
  const theirs = blacklistings(world, node).filter(({ by }) => by === 'person');
  return members(v)
    .map(({ host }) => host.address)
    .filter(address => blacklistOf(world, address) !== null && theirs.every(({ frontend }) => frontend !== address));
}

/** Returns the operations that take the BE out of queries and writes; [] if it is not up, or cannot be blacklisted. */
export function takeOut(v: View, node: BeNode): readonly Operation[] {
  const frontends = frontendsToTell(v, node);
  if (frontends.length === 0) return [];
  return [
    note(node, [...new Set([...notedFrontends(node), ...frontends])]),
    { kind: 'sql', statement: { kind: 'addToBlacklist', ...identityOf(node), frontends } },
    AWAIT_LOADS,
  ];
}

/** Returns the step with the operations that blacklist the BE in front. */
export const afterTakingOut = (v: View, node: BeNode, stop: Step): Step => ({
  ...stop,
  operations: [...takeOut(v, node), ...stop.operations],
});

const AWAIT_LOADS: Operation = { kind: 'sql', statement: { kind: 'awaitLoads' } };

const note = ({ host, service }: BeNode, frontends: readonly string[]): Operation => ({
  kind: 'writeBlacklisted',
  host: host.address,
  service: service.name,
  frontends,
});

/**
 * Returns the step that removes a run's blacklist entries. A load that began without the BE leaves that BE's replicas
 * outdated, so the step waits for these loads: only then do the tablets show whether the next BE may stop.
 * @param unread FEs that may still have an entry, and that the run cannot ask
 */
function readmitStep(node: BeNode, frontends: readonly string[], unread: readonly string[] = []): Step {
  const removal: Operation = {
    kind: 'sql',
    statement: { kind: 'removeFromBlacklist', ...identityOf(node), frontends },
  };
  const operations = [...(frontends.length === 0 ? [] : [removal]), AWAIT_LOADS, note(node, unread)];
  return step(node, 'readmit', 'it was taken out for a stop', operations);
}

const readmitWave = (steps: readonly Step[]): Next | null => wave('take BEs off the blacklist', steps);

/** Returns the wave that readmits the BEs that these steps blacklist; null if they blacklist none. */
export function readmitAfter(steps: readonly Step[], nodes: readonly BeNode[]): Next | null {
  const noted = new Map(
    steps
      .flatMap(({ operations }) => operations)
      .flatMap(one =>
        one.kind === 'writeBlacklisted' ? [[nodeKey(one.host, one.service), one.frontends] as const] : [],
      ),
  );
  return readmitWave(
    nodes.flatMap(node => {
      const frontends = noted.get(node.key);
      return frontends === undefined ? [] : readmitStep(node, frontends.toSorted());
    }),
  );
}

/** Removes the entries of this run and of killed ones, once their BEs work. */
export const readmitBackends = (v: View): Next | null => readmit(v, node => up(node, v.memory));

/** After a failure, removes the entries at once: a BE that Docker starts later must not stay blacklisted. */
export const readmitAfterFailure = (v: View): Next | null => readmit(v, () => true);

function readmit(v: View, isDue: (node: BeNode) => boolean): Next | null {
  if (v.rows === null) return null;
  const steps = holders(v).flatMap(node => {
    const noted = notedFrontends(node);
    if (noted.length === 0 || !reachable(node) || !isDue(node)) return [];
    const ours = blacklistings(v.world, node).flatMap(({ frontend, by }) => (by === 'run' ? frontend : []));
    const unread = ours.filter(frontend => blacklistOf(v.world, frontend) === null);
    const read = ours.filter(frontend => !unread.includes(frontend));
    return unread.length === noted.length ? [] : [readmitStep(node, read.toSorted(), unread)];
  });
  return readmitWave(steps);
}
