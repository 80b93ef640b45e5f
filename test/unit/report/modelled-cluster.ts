import { vi } from 'vitest';
import { knownValue, mapKnown } from '#compiler/base/known-or-unknown.ts';
import { DeployError } from '#deploy/base/error.ts';
import { VERB_DESCRIPTIONS, type Verb } from '#deploy/base/verbs.ts';
import { simulateClusterAtBaseCommit } from '#deploy/planner/review/review.ts';
import type { ClientInterruption } from '#deploy/planner/verify/interruption.ts';
import { serviceStoppedBy } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { MachineConnections } from '#deploy/remote/machine/session/connections.ts';
import type { MachineSession } from '#deploy/remote/machine/session/session.ts';
import type { DesiredState } from '#deploy/remote/repository/desired-state.ts';
import { LiveMembers } from '#deploy/remote/starrocks/live/members.ts';
import { LiveReplicas } from '#deploy/remote/starrocks/live/replicas.ts';
import { LiveSettings } from '#deploy/remote/starrocks/live/settings.ts';
import { LiveStatements } from '#deploy/remote/starrocks/live/statements.ts';
import { LiveVitals } from '#deploy/remote/starrocks/live/vitals.ts';
import type { RunningJobs } from '#deploy/remote/starrocks/loads/running-jobs.ts';
import { createLogProgressView } from '#deploy/report/progress.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { ClientProbes } from '#deploy/run/clients/client-probes.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { executeRun } from '#deploy/run/run.ts';
import { trackProgress } from '#deploy/run/waits/track-progress.ts';
import { Clock } from '../../backup-model/clock.ts';
import {
  machineOf,
  withBlacklists,
  withMachine,
  withRows,
  withTabletTotals,
} from '../planner/plan/worlds.ts';
import { side } from '../planner/review/sides.ts';
import { ModelFleet } from '../run/model-fleet.ts';
import { runOptions } from '../run/run-options.ts';
import { withColumns } from './days.ts';

export interface RunOutput {
  readonly report: RunReport;
  /** What the run writes to a standard error that is no terminal. */
  readonly progress: string;
}

const NO_GAP = { count: 0, longest_seconds: 0, leader: null };
const UNNOTICED: ClientInterruption = {
  probes: 4120,
  failed: {},
  reads: NO_GAP,
  writes: NO_GAP,
  be_reads: { tried: 180, failed: 0, pauses: NO_GAP },
};

const withCapacity = (world: World): World =>
  withRows(world, rows => ({
    ...rows,
    backends: rows.backends.map(row => ({
      ...row,
      raw_columns: {
        ...row.raw_columns,
        DataUsedCapacity: '40.000 GB',
        AvailCapacity: '590.000 GB',
        TotalCapacity: '1000.000 GB',
      },
    })),
  }));

/**
 * A deployed cluster whose machines are the planner's model. Everything above SSH and SQL is the program's own code. It
 * opens no socket.
 */
export class ModelledCluster {
  world: World;
  /** Returns the jobs that StarRocks runs now. */
  runningJobs = (): RunningJobs => ({ counts: new Map(), loads: [] });
  /** The tables of which the BEs have newer versions than the metadata. */
  tablesBehind: readonly string[] = [];
  readonly #desired: DesiredState;
  readonly #isEdited: boolean;
  readonly #clock = new Clock();

  /** @param edited cluster.yaml as the person has changed it since the deploy, without a commit */
  constructor(deployedYaml: string, edited = deployedYaml) {
    const before = side(deployedYaml);
    const { json, files } = side(edited, before);
    const filesOf = (all: typeof files, address: string): [string, string][] =>
      [...all].flatMap(([path, text]) =>
        path.startsWith(`hosts/${address}/`)
          ? [[path.slice(`hosts/${address}/`.length), text]]
          : [],
      );
    const filesByHost = new Map(
      json.hosts.map(({ address }) => [
        address,
        new Map(filesOf(files, address).map(([path, text]) => [path, Buffer.from(text)])),
      ]),
    );
    this.#desired = { cluster: json, filesByHost };
    this.#isEdited = edited !== deployedYaml;
    this.world = json.hosts
      .filter(({ maintenance }) => !maintenance)
      .reduce(
        (world, { address }) =>
          withMachine(world, address, machine => ({
            ...machine,
            differing_file_texts: Object.fromEntries(filesOf(before.files, address)),
          })),
        withBlacklists(json, simulateClusterAtBaseCommit(before.json, json)),
      );
  }

  /** Runs a command to its end. @param hosts as `--hosts` gives them */
  async run(
    mode: Verb,
    { hosts = [] as readonly string[], dryRun = false, isScheduled = false } = {},
  ): Promise<RunOutput> {
    let progress = '';
    const options = runOptions(this.#desired.cluster, {
      mode,
      dryRun,
      ...(isScheduled && { windowUse: 'only-waiting' }),
      desired: this.#desired,
      provenance: {
        repository: 'this repository',
        commit: '',
        run: 'ada@laptop',
        actor: 'ada',
        uncommitted: this.#isEdited,
      },
      request: {
        hosts: hosts.length === 0 ? null : new Set(hosts),
        service: null,
        intent: VERB_DESCRIPTIONS[mode].intent,
      },
      onProgress: trackProgress(createLogProgressView({ write: text => (progress += text) })),
    });
    const fleet = this.#replaceMachines();
    try {
      const report = await this.#clock.rule(() =>
        executeRun(options, async () => ({ advice: [], findings: [] })),
      );
      this.world = fleet.world;
      return { report, progress };
    } finally {
      vi.restoreAllMocks();
    }
  }

  #replaceMachines(): ModelFleet {
    const fleet = new ModelFleet(this.#desired.cluster, this.world, Object.keys(this.world.hosts));
    const machines = ClusterMachines.prototype;
    vi.spyOn(machines, 'connect').mockResolvedValue(
      this.world.cluster.known ? withCapacity(withColumns(this.world)) : this.world,
    );
    vi.spyOn(machines, 'withReplicas').mockImplementation(async world => world);
    vi.spyOn(machines, 'observe').mockImplementation(last => {
      // The run has added facts to its first observation.
      if (fleet.done.length === 0) fleet.world = last;
      return fleet.observe();
    });
    vi.spyOn(machines, 'lockedHosts', 'get').mockReturnValue(fleet.lockedHosts);
    vi.spyOn(machines, 'record').mockResolvedValue([]);
    vi.spyOn(machines, 'holdCluster').mockReturnValue();
    vi.spyOn(machines, 'open').mockImplementation(async ({ address }) => {
      const lock = async () => ({ locked: true, machine: machineOf(fleet.world, address) });
      const write = async () => undefined;
      return { lock, markDeploy: write, writeOpenRuns: write } as unknown as MachineSession;
    });
    vi.spyOn(machines, 'run').mockImplementation(operation => {
      this.#clock.pass(1000);
      return fleet.run(operation);
    });
    const unasked = new DeployError({ code: 'E_SSH_TIMEOUT', message: 'No answer.', hint: '' });
    vi.spyOn(MachineConnections.prototype, 'exec').mockRejectedValue(unasked);
    vi.spyOn(LiveSettings.prototype, 'runningSettings').mockResolvedValue({});
    vi.spyOn(LiveStatements.prototype, 'showNewDisks').mockResolvedValue(knownValue(undefined));
    vi.spyOn(LiveVitals.prototype, 'read').mockResolvedValue({});
    vi.spyOn(LiveMembers.prototype, 'runningJobs').mockImplementation(async () =>
      knownValue(this.runningJobs()),
    );
    vi.spyOn(LiveReplicas.prototype, 'health').mockImplementation(async world => {
      const { tablet_health, table_replication } = withTabletTotals(world);
      if (tablet_health === undefined) throw new Error('no tablets');
      const isBackendDead =
        world.cluster.known && world.cluster.value.backends.some(({ alive }) => !alive);
      const lacking = isBackendDead ? { 'shop.orders': 30 } : {};
      const troubles = mapKnown(tablet_health.troubles, all => ({
        ...all,
        lacking_replica: lacking,
        missing_replicas: lacking,
      }));
      return { tablet_health: { ...tablet_health, troubles }, table_replication };
    });
    vi.spyOn(LiveReplicas.prototype, 'tablesBehindBackends').mockImplementation(async rows =>
      rows.known ? { tables_behind_backends: knownValue(this.tablesBehind) } : {},
    );
    vi.spyOn(ClientProbes.prototype, 'watch').mockImplementation(watched => watched);
    vi.spyOn(ClientProbes.prototype, 'end').mockImplementation(() =>
      fleet.done.some(operation => serviceStoppedBy(operation) !== null) ? UNNOTICED : null,
    );
    return fleet;
  }
}
