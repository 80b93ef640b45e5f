import { setTimeout as sleep } from 'node:timers/promises';
import { vi } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { checkBackupStatus } from '#deploy/features/backup/backup-status.ts';
import { type Operation, operationOutcomes } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { findRemovedLocationLabels } from '#deploy/remote/repository/earlier-settings.ts';
import { findHostsAwaitingRemoval } from '#deploy/remote/repository/leaving-hosts.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { executeRun } from '#deploy/run/run.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { patience } from '../lab/real-images.ts';
import { modelView } from './model-view.ts';

/**
 * An operation of a run, and each place where the world after it differs from the model: `path: MODEL, and it is SEEN`.
 */
export interface Traced {
  readonly operation: Operation;
  readonly answered: boolean;
  readonly deviations: readonly string[];
}

/** The text of `differences` for something that the model has but nobody saw. */
const GONE = 'it is undefined';

/** Time for a node to start, to send a heartbeat and to elect a leader. */
const REST_MS = patience(30_000);
const POLL_MS = 200;

/**
 * Runs one operation at a time. After each, waits until the world is stable, and checks the rows, the nodes and the
 * operation's machine. An operation that was answered must be done; another one may be cut off. At the end, machines
 * without an operation must be unchanged.
 */
export async function traced(
  options: RunOptions,
  meanwhile: (operation: Operation) => Promise<void> = async () => undefined,
): Promise<{ report: RunReport; trace: readonly Traced[] }> {
  const trace: Traced[] = [];
  const { cluster } = options.desired;
  let world = await lookAtAll(options);
  const real = ClusterMachines.prototype.run;
  let turn: Promise<unknown> = Promise.resolve();
  const spy = vi.spyOn(ClusterMachines.prototype, 'run').mockImplementation(function (
    this: ClusterMachines,
    operation,
  ) {
    const mine = turn.then(async () => {
      const [failure] = await Promise.all([
        real.call(this, operation, 'more').then(
          () => null,
          (error: unknown) => ({ error }),
        ),
        meanwhile(operation),
      ]);
      if (failure !== null && 'host' in operation) await waitUntilUnlocked(options, operation.host);
      const { worldIfDone, statesIfCutOff } = operationOutcomes(operation, cluster, world);
      const look = failure === null ? this.observe.bind(this) : () => lookAtAll(options);
      const allowed = failure === null ? [worldIfDone] : [worldIfDone, ...statesIfCutOff];
      const { after, deviations } = await rest(
        cluster,
        look,
        touched(this, operation),
        world,
        allowed,
      );
      trace.push({ operation, answered: failure === null, deviations });
      world = after;
      if (failure !== null) throw failure.error;
    });
    turn = mine.catch(() => undefined);
    return mine;
  });
  try {
    const report = await executeRun(options, checkBackupStatus);
    const end = modelView(cluster, await lookAtAll(options), world);
    // Nobody observes nodes that have left.
    const deviations = differences(modelView(cluster, world, world), end).filter(
      one => !one.endsWith(GONE),
    );
    if (deviations.length > 0) throw new Error(`after the run: ${deviations.join('\n')}`);
    return { report, trace };
  } finally {
    spy.mockRestore();
  }
}

/** Uses its own connections, so that it also sees machines that the run has not locked. Asks a busy one again. */
async function lookAtAll(options: RunOptions, again = 3): Promise<World> {
  const machines = new ClusterMachines(options);
  try {
    const seen = await machines.connect();
    if (again > 0 && Object.values(seen.hosts).some(answer => !answer.known))
      return lookAtAll(options, again - 1);
    const old_locations = await findRemovedLocationLabels(
      options.generatedFolder,
      options.desired.cluster,
      seen,
    );
    const leaving = await findHostsAwaitingRemoval(
      options.generatedFolder,
      options.desired.cluster,
      seen,
    );
    return await machines.follow({ ...seen, old_locations_by_host: old_locations }, leaving);
  } finally {
    await machines.close();
  }
}

/** A machine finishes an operation whose connection is cut, and holds its lock until then. Earlier states do not last. */
async function waitUntilUnlocked(options: RunOptions, host: string): Promise<void> {
  const end = performance.now() + REST_MS;
  while (performance.now() < end) {
    const answer = (await lookAtAll(options)).hosts[host];
    if (answer?.known === true && answer.value.lock === null) return;
    await sleep(POLL_MS);
  }
}

function touched(machines: ClusterMachines, operation: Operation): string[] {
  const about = operation.kind === 'sql' ? operation.statement : operation;
  return 'host' in about && machines.lockedHosts.has(about.host) ? [about.host] : [];
}

/** Waits until the world is one of the allowed ones. */
async function rest(
  desired: ClusterJson,
  look: ClusterMachines['observe'],
  machines: readonly string[],
  before: World,
  allowed: readonly World[],
): Promise<{ after: World; deviations: readonly string[] }> {
  const models = allowed.map(world => modelView(desired, world, before));
  const end = performance.now() + REST_MS;
  for (;;) {
    const after = await look(before, { machines, probedHosts: 'all' });
    const deviations = models.map(model => differences(model, modelView(desired, after, before)));
    const [fewest = []] = deviations.toSorted((a, b) => a.length - b.length);
    if (fewest.length === 0 || performance.now() > end) return { after, deviations: fewest };
    await sleep(POLL_MS);
  }
}

function differences(model: unknown, seen: unknown, path = ''): string[] {
  if (!isRecord(model) || !isRecord(seen)) {
    const [told, is] = [JSON.stringify(model), JSON.stringify(seen)];
    return told === is ? [] : [`${path}: ${told}, and it is ${is}`];
  }
  const keys = new Set([...Object.keys(model), ...Object.keys(seen)]);
  return [...keys].flatMap(key =>
    differences(model[key], seen[key], path === '' ? key : `${path} ${key}`),
  );
}

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
