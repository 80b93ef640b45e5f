import type { FrontendRow } from '../../../planner/world/nodes/status-rows.ts';
import type { OpenTransaction } from '../../../planner/world/replicas/drain-facts.ts';
import { queryFeOrNull } from '../cluster-state.ts';
import { readUnfinishedTransactions } from '../loads/open-transactions.ts';
import { type PostponedExit, postponeExit } from '../nodes/graceful-exit.ts';
import type { SqlConnection } from '../session/client.ts';
import { parseFrontendRows } from '../session/rows.ts';
import { ANSWERED_BY_LEADER } from '../session/session-variables.ts';
import type { ClusterAccess } from './cluster-access.ts';

/** Clients wait for these answers, and an FE without a leader may hang. */
const ANSWER_MS = 5000;

/**
 * The questions of a run while clients wait for a change of the leader. Each goes through the FE `via` to the leader, and
 * its answer is null if that fails.
 */
export class LiveLeaderChange {
  readonly #access: ClusterAccess;

  constructor(access: ClusterAccess) {
    this.#access = access;
  }

  /** Returns a function that tells the tables of a Stream Load. The list of transactions has none before a load is prepared. */
  async tablesOfLoads(
    via: string,
  ): Promise<(load: Pick<OpenTransaction, 'database' | 'label'>) => string[]> {
    const rows = await this.#ask(via, sql => sql.query("SHOW PROC '/stream_loads'"));
    return ({ database, label }) =>
      (rows ?? []).flatMap(row =>
        row['Label'] === label && row['DbName'] === database.name ? row['TableName'] || [] : [],
      );
  }

  unfinishedTransactions(
    via: string,
    databases: Parameters<typeof readUnfinishedTransactions>[1],
  ): Promise<OpenTransaction[] | null> {
    return this.#ask(via, sql => readUnfinishedTransactions(sql, databases));
  }

  frontends(via: string): Promise<FrontendRow[] | null> {
    return this.#ask(via, async sql => parseFrontendRows(await sql.query('SHOW FRONTENDS')));
  }

  /** Returns the time of the last heartbeat of each living BE and compute node, by its id. */
  heartbeats(via: string): Promise<ReadonlyMap<string, string> | null> {
    return this.#ask(via, async sql => {
      const rows = [
        ...(await sql.query('SHOW BACKENDS')),
        ...(await sql.query('SHOW COMPUTE NODES')),
      ];
      return new Map(
        rows
          .filter(row => row['Alive'] === 'true')
          .map(row => [row['BackendId'] ?? row['ComputeNodeId'] ?? '', row['LastHeartbeat'] ?? '']),
      );
    });
  }

  /** Returns null if the FE takes no login. */
  async postponeExit(address: string): Promise<PostponedExit | null> {
    const route = this.#access.routes.findRoute(address);
    const options = { ...this.#access.options, timeoutMs: ANSWER_MS };
    return route === undefined ? null : postponeExit(route, options).catch(() => null);
  }

  async #ask<T>(via: string, work: (sql: SqlConnection) => Promise<T>): Promise<T | null> {
    const route = this.#access.routes.findRoute(via);
    const options = { ...this.#access.options, timeoutMs: ANSWER_MS, session: ANSWERED_BY_LEADER };
    return route === undefined ? null : queryFeOrNull(route, options, work);
  }
}
