import { knownValue, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { SqlStatement } from '#deploy/planner/world/sql-operations.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  parseRoutineLoad,
  parseStoppedLoads,
} from '#deploy/remote/starrocks/loads/routine-load-rows.ts';

const REASONS = {
  outage: "ErrorReason{errCode = 4, msg='No alive backends'}",
  statement: "ErrorReason{errCode = 100, msg='User root pauses routine load job'}",
};

interface Job {
  readonly name: string;
  offset: number;
  /** null while the job runs; '' if only an earlier leader knew the reason. */
  pauseReason: string | null;
  /** Why no run may resume it. */
  mustStayPaused?: string;
}

/** Two routine loads into one table. StarRocks pauses them when they cannot write, and never resumes them by itself. */
export class SimulatedLoads {
  readonly table: string;
  readonly #jobs: Job[];
  #leader: string | null = null;

  /** @param table `database.table`; without it, the cluster has no job */
  constructor(table = '') {
    this.table = table;
    const names = table === '' ? [] : ['feed', 'side'];
    this.#jobs = names.map(name => ({
      name: `${table.split('.')[0]}.${name}`,
      offset: 0,
      pauseReason: null,
    }));
  }

  names(state: 'running' | 'paused'): string[] {
    return this.#jobs
      .filter(job => (job.pauseReason === null) === (state === 'running'))
      .map(({ name }) => name);
  }

  /** A person pauses the second job. StarRocks refuses that for a paused one. */
  pauseByHand(): void {
    const job = this.#jobs[1];
    if (job?.pauseReason === null && this.#leader !== null)
      Object.assign(job, {
        pauseReason: REASONS.statement,
        mustStayPaused: 'a person has paused it',
      });
  }

  /** @param leader null when the leader's process ends */
  follow(leader: string | null): void {
    for (const job of this.#jobs)
      if (leader !== this.#leader && job.pauseReason !== null) job.pauseReason = '';
    this.#leader = leader;
  }

  runTasks(result: 'written' | 'failed'): void {
    for (const job of this.#jobs.filter(one => one.pauseReason === null && this.#leader !== null)) {
      if (result === 'written') job.offset += 1;
      else job.pauseReason = REASONS.outage;
    }
  }

  /** Returns a clause for each job that the statement resumes, although it must stay paused. */
  apply(statement: SqlStatement): string[] {
    if (
      statement.kind === 'raiseVersions' &&
      statement.partitions.some(one => `${one.database}.${one.table}` === this.table)
    )
      for (const job of this.#jobs) job.mustStayPaused ??= 'its offsets are older than its rows';
    if (statement.kind !== 'pauseLoads' && statement.kind !== 'resumeLoads') return [];
    const jobs = this.#jobs.filter(({ name }) => statement.jobs.some(one => one.name === name));
    for (const job of jobs)
      job.pauseReason = statement.kind === 'pauseLoads' ? REASONS.statement : null;
    return jobs.flatMap(({ name, pauseReason, mustStayPaused }) =>
      pauseReason === null && mustStayPaused !== undefined
        ? `${name} is resumed, although ${mustStayPaused}`
        : [],
    );
  }

  /** Adds what a listing shows. @param first the run's first observation */
  shownIn(world: World, first: World = world): World {
    const is_cold_start = !first.cluster.known;
    if (!world.cluster.known || !world.cluster.value.backends.some(({ alive }) => alive))
      return { ...world, loads: { is_cold_start, jobs_by_kind: { 'routine load': NOT_READ } } };
    const [DB_NAME = '', TABLE_NAME = ''] = this.table.split('.');
    const rows = this.#jobs.map(({ name, offset, pauseReason }, at) => ({
      ID: String(at),
      DB_NAME,
      TABLE_NAME,
      NAME: name.slice(DB_NAME.length + 1),
      STATE: pauseReason === null ? 'RUNNING' : 'PAUSED',
      REASONS_OF_STATE_CHANGED: pauseReason ?? '',
      PROGRESS: `{"0":"${offset}"}`,
      CUSTOM_PROPERTIES: '{}',
      JOB_PROPERTIES: '{}',
      TIMESTAMP_PROGRESS: '{}',
    }));
    const none = knownValue([]);
    const jobs_by_kind = {
      'routine load': knownValue(rows.map(parseRoutineLoad)),
      pipe: none,
      'materialized view': none,
    };
    return {
      ...world,
      loads: { is_cold_start, jobs_by_kind },
      stopped_loads: knownValue(parseStoppedLoads(rows, 0)),
    };
  }
}
