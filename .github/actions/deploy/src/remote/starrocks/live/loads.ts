import { type KnownOrUnknown, NOT_READ } from '#compiler/contract/known-or-unknown.ts';
import type { StoppedLoad } from '#compiler/health/health-check.ts';
import type { LoadJob, LoadKind } from '../../../planner/world/load-jobs.ts';
import type { World } from '../../../planner/world/world.ts';
import type { SqlConnection } from '../client.ts';
import { readLoadJobs } from '../read-load-jobs.ts';
import { LIST_ROUTINE_LOADS, parseStoppedLoads } from '../routine-load-rows.ts';
import type { ClusterAccess } from './cluster-access.ts';

/** Lists and resumes the jobs that write into tables. Answers are `NOT_READ` while no BE could run the query. */
export class LiveLoads {
  readonly #access: ClusterAccess;

  constructor(access: ClusterAccess) {
    this.#access = access;
  }

  list(world: World, kind: LoadKind): Promise<KnownOrUnknown<LoadJob[]>> {
    return this.#ask(world, sql => readLoadJobs(sql, kind));
  }

  stopped(world: World): Promise<KnownOrUnknown<StoppedLoad[]>> {
    return this.#ask(world, async sql => parseStoppedLoads(await sql.query(LIST_ROUTINE_LOADS), Date.now()));
  }

  /** Sends the statement that pauses or resumes a job. The answer is unknown if that fails. */
  send(world: World, statement: string): Promise<KnownOrUnknown<unknown>> {
    return this.#ask(world, sql => sql.query(statement));
  }

  async #ask<T>(world: World, work: (sql: SqlConnection) => Promise<T>): Promise<KnownOrUnknown<T>> {
    if (!world.cluster.known || !this.#access.wayToBackends(world).known) return NOT_READ;
    const { leader, backends } = world.cluster.value;
    const isServed = backends.some(({ alive }) => alive);
    return leader !== null && isServed ? this.#access.askLeader(leader, work) : NOT_READ;
  }
}
