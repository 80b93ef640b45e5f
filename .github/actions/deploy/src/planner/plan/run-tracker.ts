import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../../base/error.ts';
import { pendingVersionChange } from '../rules/releases/release-turns.ts';
import { type RunRequest, readOnlyView } from '../world/cluster-view.ts';
import { clusterJsonDigest } from '../world/deployed-state.ts';
import { tablesToRaise, tablesToRaiseOnRecord } from '../world/replicas/replica-counts.ts';
import { qualifiedTableName } from '../world/replicas/replica-map.ts';
import type {
  LastLeader,
  OpenRun,
  OpenRuns,
  RunOrigin,
  RunScope,
} from '../world/runs/open-runs.ts';
import { RolloutCounter } from '../world/runs/rollout-counter.ts';
import {
  isOvertakenByOlderVersion,
  newestOpenRuns,
  takesOverFrom,
} from '../world/runs/succession.ts';
import { type Step, type StepAction, stepTitle, stoppedNodes } from '../world/step.ts';
import { findNodeContainer, nodeKey, type World } from '../world/world.ts';

export interface TrackedRun {
  readonly desired: ClusterJson;
  readonly request: RunRequest;
  /** As observed under the locks, before the first step. */
  readonly world: World;
  /** The steps of the plan. */
  readonly steps: readonly Step[];
  readonly origin: RunOrigin;
}

export interface RunEnding {
  /** The run has come to the end of its plan, without a failure or a cancellation. */
  readonly isComplete: boolean;
  /** The last observation; absent or null if there is none. */
  readonly world?: World | null;
  /** The faults that have kept it from doing all that was declared. */
  readonly faults: readonly (Pick<Problem, 'host'> & Partial<Pick<Problem, 'code' | 'step'>>)[];
}

/** A deploy that a scheduler repeats may fail every time, and each observation carries the list. */
const MAX_OPEN_RUNS = 10;

const JOINING_ACTIONS: ReadonlySet<StepAction> = new Set([
  'found',
  'join',
  'add',
  'rejoin',
  'register',
  'convert',
]);

/** The record of the loads has its own way to be finished. */
const changesCluster = ({ action }: Step): boolean => action !== 'prepare' && action !== 'watch';

const hostsOf = (steps: readonly Step[]): string[] => [
  ...new Set(steps.flatMap(({ host }) => host ?? [])),
];

export const scopeOfRequest = ({
  hosts,
  service,
  recovery,
  commandBeforeReboot,
}: RunRequest): RunScope => ({
  ...(hosts !== null && { hosts: [...hosts] }),
  ...(service !== null && { service }),
  ...(recovery !== undefined && recovery.lost.size > 0 && { lost: [...recovery.lost] }),
  ...(commandBeforeReboot ? { has_command: true } : {}),
});

/** Follows one run. Each method takes the time in ISO 8601, and returns the list that the machines must get then. */
export class RunTracker {
  readonly #generation: number;
  readonly #found: readonly OpenRun[];
  readonly #rollout: RolloutCounter;
  /** A deploy that this run continues, so that its count of nodes goes on. */
  readonly #continued: OpenRun | undefined;
  readonly #doneBefore: number;
  readonly #desired: ClusterJson;
  #tablesToRaise: readonly string[];
  #revision = 0;
  /** The titles of the first steps that change the cluster, until further steps begin. */
  #firstChanges: readonly string[] = [];
  #own: OpenRun;
  #earlier: readonly OpenRun[];

  constructor({ desired, request, world, steps, origin }: TrackedRun) {
    const found = newestOpenRuns(desired.cluster, world.hosts);
    this.#desired = desired;
    const endsRaise = request.intent === 'converge' && world.replica_raise === undefined;
    this.#tablesToRaise = endsRaise ? [] : tablesToRaiseOnRecord(desired, world);
    this.#noteTablesToRaise(world);
    this.#generation = (found?.generation ?? 0) + 1;
    // A run that plans twice finds itself.
    this.#found =
      found?.runs.filter(({ run, started }) => run !== origin.run || started !== origin.started) ??
      [];
    this.#earlier = this.#found
      .filter(run => !isOvertakenByOlderVersion(run, world.hosts))
      .slice(0, MAX_OPEN_RUNS - 1);

    const scope = scopeOfRequest(request);
    const cluster_json = clusterJsonDigest(desired);
    const previous = this.#earlier.find(
      run => run.mode === 'deploy' && takesOverFrom({ ...origin, scope }, run),
    );
    this.#continued = previous?.cluster_json === cluster_json ? previous : undefined;

    this.#rollout = new RolloutCounter(steps);
    this.#doneBefore = Math.max(
      0,
      (this.#continued?.position?.total ?? 0) - this.#rollout.position.total,
    );

    const goal = this.#continued?.goal ?? goalOf(desired, world, steps);
    this.#own = {
      ...origin,
      updated: origin.started,
      cluster_json,
      scope,
      ...(goal !== null && { goal }),
      planned_hosts: hostsOf(steps),
      changed_hosts: [],
      has_changed_cluster: false,
      last_steps: [],
      stopped_nodes: {},
      joining_nodes: steps.flatMap(({ action, host, service }) =>
        JOINING_ACTIONS.has(action) && host !== null && service !== null
          ? nodeKey(host, service)
          : [],
      ),
    };
  }

  /** The runs that this one has taken off the list. */
  get closedRuns(): readonly OpenRun[] {
    return this.#found.filter(run => !this.#earlier.includes(run));
  }

  /** The rolling restarts and reboots that this deploy has closed. It starts their nodes, but does not do their rest. */
  get abandonedRuns(): readonly OpenRun[] {
    if (this.#own.mode !== 'deploy') return [];
    return this.closedRuns.filter(({ mode }) => mode === 'restart' || mode === 'reboot');
  }

  begin(now: string): OpenRuns {
    return this.#update({}, now);
  }

  /** @param world as observed right before these steps */
  beginWave(steps: readonly Step[], { hosts }: World, now: string): OpenRuns {
    this.#rollout.begin(steps);

    this.#firstChanges = this.#own.has_changed_cluster
      ? []
      : steps.filter(changesCluster).map(stepTitle);

    const notBackYet = Object.entries(this.#own.stopped_nodes).filter(
      ([key]) => findNodeContainer(hosts, key)?.state !== 'running',
    );
    const stopping = [...stoppedNodes(steps.flatMap(({ operations }) => operations))].flatMap(
      key => {
        const container = findNodeContainer(hosts, key);
        return container?.state === 'running' ? [[key, container.started_at] as const] : [];
      },
    );

    return this.#update(
      {
        changed_hosts: [...new Set([...this.#own.changed_hosts, ...hostsOf(steps)])],
        has_changed_cluster: this.#own.has_changed_cluster || steps.some(changesCluster),
        last_steps: steps.map(stepTitle),
        stopped_nodes: Object.fromEntries([...notBackYet, ...stopping]),
      },
      now,
    );
  }

  /** Says that the run is still at its last steps. */
  renew(now: string): OpenRuns {
    return this.#update({}, now);
  }

  /** The next list names this leader. */
  rememberLeader(last_leader: LastLeader): void {
    this.#own = { ...this.#own, last_leader };
  }

  /** Says that the run has taken these FE definitions back. After a killed run, that may be its only change. */
  fallBack(digests_unable_to_lead: readonly string[], now: string): OpenRuns {
    return this.#update({ digests_unable_to_lead, has_changed_cluster: true }, now);
  }

  end({ isComplete, faults, world }: RunEnding, now: string): OpenRuns {
    if (world != null) this.#noteTablesToRaise(world);

    if (!isComplete)
      return this.#own.has_changed_cluster && !this.#hasOnlyWaitedForJobs(faults)
        ? this.#update({ has_ended: true }, now)
        : this.#list(this.#earlier);

    const isHeldUp = ({ planned_hosts }: OpenRun) =>
      faults.some(({ host }) => planned_hosts.includes(host ?? ''));
    this.#earlier = this.#earlier.filter(run => !takesOverFrom(this.#own, run) || isHeldUp(run));

    // A machine may have failed before its turn. A run that continues another one has come further than that.
    const isPartlyDone =
      this.#rollout.position.last < this.#rollout.position.total && isHeldUp(this.#own);
    const staysOpen =
      isPartlyDone || (this.#continued !== undefined && this.#earlier.includes(this.#continued));
    return staysOpen && this.#own.has_changed_cluster
      ? this.#update({ has_ended: true }, now)
      : this.#list(this.#earlier);
  }

  #noteTablesToRaise(world: World): void {
    if (world.replica_raise === undefined) return;
    this.#tablesToRaise =
      tablesToRaise(this.#desired, world)?.map(qualifiedTableName) ?? this.#tablesToRaise;
  }

  /** Such steps have stopped no node. The run has taken their BEs off the blacklist, or else it has a further fault. */
  #hasOnlyWaitedForJobs(faults: RunEnding['faults']): boolean {
    return (
      this.#firstChanges.length > 0 &&
      faults.every(({ code }) => code === 'E_JOBS_RUNNING') &&
      this.#firstChanges.every(title => faults.some(({ step }) => step === title))
    );
  }

  #update(changes: Partial<OpenRun>, updated: string): OpenRuns {
    this.#own = { ...this.#own, ...changes, ...this.#position(), updated };
    return this.#list([this.#own, ...this.#earlier]);
  }

  #position(): Pick<OpenRun, 'position'> {
    const { noun, first, last, total } = this.#rollout.position;
    if (last === 0 && this.#continued?.position !== undefined)
      return { position: this.#continued.position };

    const before = this.#doneBefore;
    const position = { noun, first: first + before, last: last + before, total: total + before };
    return position.total > 1 ? { position } : {};
  }

  #list(runs: readonly OpenRun[]): OpenRuns {
    this.#revision += 1;
    return {
      format: 1,
      cluster: this.#desired.cluster,
      generation: this.#generation,
      revision: this.#revision,
      ...(this.#tablesToRaise.length > 0 && { tables_to_raise: this.#tablesToRaise }),
      runs,
    };
  }
}

function goalOf(
  desired: ClusterJson,
  world: World,
  steps: readonly Step[],
): NonNullable<OpenRun['goal']> | null {
  const release = desired.version;
  if (steps.some(({ action }) => action === 'found')) return { kind: 'bootstrap', release };
  if (!steps.some(({ action }) => action === 'upgrade' || action === 'downgrade')) return null;

  const change = pendingVersionChange(readOnlyView(desired, world));
  return change === null ? null : { kind: change.direction, release: change.toRelease };
}
