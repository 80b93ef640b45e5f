import {
  type KnownOrUnknown,
  mapKnown,
  NOT_READ,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { DeployError } from '../../../base/error.ts';
import {
  canListLoads,
  type LoadJob,
  type LoadKind,
  loadNames,
  withLoadListings,
} from '../../../planner/world/loads/load-jobs.ts';
import type { LoadStatement } from '../../../planner/world/sql-operations.ts';
import type { World } from '../../../planner/world/world.ts';
import { LIST_VIEW_REFRESHES, LOAD_LISTINGS, parseStoppedViews } from '../loads/read-load-jobs.ts';
import { parseStoppedLoads } from '../loads/routine-load-rows.ts';
import type { SqlRow } from '../session/rows.ts';
import { bareStarRocksErrorText, classifySqlError } from '../session/sql-failure.ts';
import type { ClusterAccess } from './cluster-access.ts';

type LeaderAccess = Pick<ClusterAccess, 'askLeader' | 'routeForBackendQuery'>;

/** Lists, pauses and resumes the jobs that write into tables. A listing is `NOT_READ` while no BE could run it. */
export class LiveLoads {
  readonly #access: LeaderAccess;
  readonly #errorsById = new Map<string, LoadJob['statement_error']>();

  constructor(access: LeaderAccess) {
    this.#access = access;
  }

  /** Returns the world with a new listing of these kinds. The rows of routine loads also feed their health check. */
  async withListed(world: World, kinds: readonly LoadKind[]): Promise<World> {
    const answers = await Promise.all(
      kinds.map(async kind => ({
        kind,
        rows: await this.#list(world, LOAD_LISTINGS[kind].statement),
      })),
    );

    const listings = answers.map(({ kind, rows }) => [
      kind,
      mapKnown(rows, knownRows => this.#jobsIn(knownRows, kind)),
    ]);
    const routine = answers.find(({ kind }) => kind === 'routine load');
    return {
      ...withLoadListings(world, Object.fromEntries(listings)),
      ...(routine && {
        stopped_loads: mapKnown(routine.rows, rows => parseStoppedLoads(rows, Date.now())),
      }),
    };
  }

  async viewHealth(world: World): Promise<Pick<World, 'stopped_views'>> {
    return {
      stopped_views: mapKnown(await this.#list(world, LIST_VIEW_REFRESHES), parseStoppedViews),
    };
  }

  /** Tries every job. The next listing has the error of each. @throws DeployError E_LOADS if any has failed */
  async apply({ kind, jobs }: LoadStatement, leader: string | null): Promise<void> {
    for (const { id, source, resume_statement } of jobs) {
      const statement = kind === 'resumeLoads' ? resume_statement : (source?.pause_statement ?? '');
      const answer = await this.#access.askLeader(leader, sql => sql.query(statement));
      this.#errorsById.set(id, answer.known ? undefined : statementError(answer.reason));
    }

    const failed = jobs.filter(({ id }) => this.#errorsById.get(id) !== undefined);
    if (failed.length > 0)
      throw new DeployError({
        code: 'E_LOADS',
        message: `StarRocks did not change ${loadNames(failed)}.`,
        hint: '',
      });
  }

  #jobsIn(rows: readonly SqlRow[], kind: LoadKind): LoadJob[] {
    const jobs = rows
      .map(LOAD_LISTINGS[kind].parse)
      .toSorted((a, b) => Number(a.id) - Number(b.id));
    return jobs.map(job => {
      const statement_error = this.#errorsById.get(job.id);
      return { ...job, ...(statement_error && { statement_error }) };
    });
  }

  async #list(world: World, statement: string): Promise<KnownOrUnknown<readonly SqlRow[]>> {
    if (
      !world.cluster.known ||
      !canListLoads(world) ||
      !this.#access.routeForBackendQuery(world).known
    )
      return NOT_READ;

    const rows = await this.#access.askLeader(world.cluster.value.leader, sql =>
      sql.query(statement),
    );
    return rows.known ? rows : unknownWithReason(bareStarRocksErrorText(rows.reason));
  }
}

const statementError = (reason: string): LoadJob['statement_error'] =>
  classifySqlError(reason) === 'no-privilege'
    ? { text: 'the deploy user lacks INSERT on its table', is_permanent: true }
    : { text: bareStarRocksErrorText(reason), is_permanent: false };
