import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { nullOnDeployError } from '../../base/error.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import { type RunEnding, RunTracker, scopeOfRequest } from '../../planner/plan/run-tracker.ts';
import {
  abandonedRunWarning,
  isRunAlive,
  openRunsOf,
} from '../../planner/verify/unfinished-runs.ts';
import type { LastLeader, OpenRuns, RunOrigin } from '../../planner/world/runs/open-runs.ts';
import { takesOverFrom } from '../../planner/world/runs/succession.ts';
import type { Step } from '../../planner/world/step.ts';
import type { World } from '../../planner/world/world.ts';
import { recordOfOpenRun } from '../../report/audit-record.ts';
import type { RunReport } from '../../report/run-report.ts';
import { type FleetOperations, wrapFleet } from '../converge-types.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions } from '../run-state.ts';
import { awaitRecord, subjectOfRun } from './audit-records.ts';
import { keepTaskRecord } from './task-records.ts';

/** Whether this run would end the work of a stopped run, even without a step. */
export function takesOverStoppedRun({ desired, mode, request }: RunOptions, world: World): boolean {
  const view = { desired: desired.cluster, world };
  const runs = openRunsOf(view);
  if (runs.some(run => isRunAlive(view, run))) return false;

  return runs.some(run => takesOverFrom({ mode, scope: scopeOfRequest(request) }, run));
}

const now = (): string => new Date().toISOString();

/** Keeps the list of open runs up to date on the machines that a run has locked. */
export class OpenRunRecorder {
  readonly #options: RunOptions;
  readonly #machines: ClusterMachines;
  readonly #tracker: RunTracker;
  readonly #hosts: readonly CompiledHost[];
  #announcedWave: { readonly steps: readonly Step[]; readonly world: World } | null = null;

  private constructor(
    options: RunOptions,
    machines: ClusterMachines,
    world: World,
    tracker: RunTracker,
  ) {
    this.#options = options;
    this.#machines = machines;
    this.#tracker = tracker;
    this.#hosts = [...options.desired.cluster.hosts, ...world.leaving_hosts];
  }

  /** @param world as observed under the locks */
  static async create(
    options: RunOptions,
    machines: ClusterMachines,
    {
      world,
      plan,
      report,
    }: { readonly world: World; readonly plan: Plan; readonly report: RunReport },
  ): Promise<OpenRunRecorder> {
    const { desired, request, mode, provenance, authorization } = options;
    const subject = await subjectOfRun(options);
    const origin: RunOrigin = {
      ...provenance,
      mode,
      started: report.started,
      plan_digest: plan.digest,
      ...(authorization !== undefined && { authorization }),
      ...(report.why ? { why: report.why } : {}),
      ...(subject ? { subject } : {}),
      ...(report.headline ? { headline: report.headline } : {}),
    };

    const steps = plan.waves.flatMap(wave => wave.steps);
    const tracker = new RunTracker({ desired: desired.cluster, request, world, steps, origin });
    return new OpenRunRecorder(options, machines, world, tracker);
  }

  begin(): Promise<void> {
    return this.#write(this.#tracker.begin(now()), []);
  }

  /** A gate may still refuse these steps, so they are recorded only when `recordingWaves` sees their first operation. */
  announce(steps: readonly Step[], world: World, lastLeader: LastLeader | null): void {
    this.#announcedWave = { steps, world };
    if (lastLeader !== null) this.#tracker.rememberLeader(lastLeader);
  }

  recordingWaves(fleet: FleetOperations): FleetOperations {
    let recorded: Promise<void> | undefined;
    return wrapFleet(fleet, {
      run: async (operation, ...rest) => {
        if (this.#announcedWave !== null) {
          const { steps, world } = this.#announcedWave;
          this.#announcedWave = null;
          const addresses = steps.flatMap(({ host }) => host ?? []);
          recorded = this.#write(this.#tracker.beginWave(steps, world, now()), addresses);
        }
        await recorded;

        await fleet.run(operation, ...rest);
        // The run has locked that machine anew, and only a lock from before its last write counts as its own.
        if (operation.kind === 'reboot') await this.#write(this.#tracker.renew(now()), []);
      },
    });
  }

  /** Records that no FE could lead with these definitions. */
  recordFallback(digests: readonly string[]): Promise<void> {
    return this.#write(this.#tracker.fallBack(digests, now()), []);
  }

  /** Returns the list as the run leaves it, and warnings. The killed runs that it closes go into the history. */
  async end(
    ending: RunEnding,
  ): Promise<{ readonly list: OpenRuns; readonly notes: readonly string[] }> {
    const { desired, signal } = this.#options;
    const { connections, lockedHosts } = this.#machines;
    const list = this.#tracker.end(ending, now());

    const keepers = this.#hosts.filter(
      ({ address, fe }) => fe !== null && lockedHosts.has(address),
    );
    const keeping = this.#tracker.closedRuns
      .filter(({ has_ended }) => has_ended !== true)
      .map(run =>
        keepTaskRecord(
          connections,
          keepers,
          recordOfOpenRun(desired.cluster.cluster, run, 'stopped'),
        ),
      );
    const failedAddresses = Promise.all(keeping).then(addresses => [...new Set(addresses.flat())]);
    const notes = await awaitRecord(failedAddresses, signal);

    await this.#write(list, [...lockedHosts]);
    return { list, notes: [...this.#tracker.abandonedRuns.map(abandonedRunWarning), ...notes] };
  }

  /** Writes to the FE machines too. A session runs its requests in order, so the list is there before the next step. */
  async #write(list: OpenRuns, addresses: readonly string[]): Promise<void> {
    const { lockedHosts } = this.#machines;
    const hosts = this.#hosts.filter(
      ({ address, fe }) => lockedHosts.has(address) && (fe !== null || addresses.includes(address)),
    );
    const text = `${JSON.stringify(list)}\n`;
    const write = async (host: CompiledHost) =>
      (await this.#machines.open(host)).writeOpenRuns(text);
    await Promise.all(hosts.map(host => nullOnDeployError(write(host))));
  }
}

/** Returns the world in which every machine that has answered has this list. */
export const withOpenRuns = (world: World, open_runs: OpenRuns): World => ({
  ...world,
  hosts: Object.fromEntries(
    Object.entries(world.hosts).map(([address, answer]) => [
      address,
      answer.known ? { ...answer, value: { ...answer.value, open_runs } } : answer,
    ]),
  ),
});
