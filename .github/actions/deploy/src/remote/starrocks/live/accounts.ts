import {
  type KnownOrUnknown,
  knownValue,
  unknownWithCause,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { IncompleteStepError } from '../../../base/error.ts';
import type { AccountStep } from '../../../planner/world/accounts/account-steps.ts';
import {
  MAY_NOT_MANAGE_ACCOUNTS,
  type ObservedAccounts,
} from '../../../planner/world/accounts/observed-accounts.ts';
import type { ClusterStatusRows } from '../../../planner/world/nodes/status-rows.ts';
import { observeAccounts, type WantedAccounts } from '../accounts/observe-accounts.ts';
import { sendAccountChanges } from '../accounts/send-account-changes.ts';
import { sqlAccessToFe } from '../cluster-state.ts';
import type { SqlConnection } from '../session/client.ts';
import { FeChoice } from '../session/fe-choice.ts';
import { LEADER_ELECTION_RETRY_POLICY, withRetries } from '../session/retry.ts';
import { ANSWERED_BY_LEADER } from '../session/session-variables.ts';
import { bareStarRocksErrorText, SqlFailure } from '../session/sql-failure.ts';
import type { ClusterAccess } from './cluster-access.ts';

/** Reads and changes the accounts. It sends no statement unless the run has called `manage`. */
export class LiveAccounts {
  readonly #access: ClusterAccess;
  #wanted: WantedAccounts | null = null;
  #leader: string | null = null;
  /** A run observes the cluster many times, and reads the accounts again only after `forget` or a change. */
  #observed: KnownOrUnknown<ObservedAccounts> | null = null;
  readonly #sentChanges = new Map<string, string | null>();

  constructor(access: ClusterAccess) {
    this.#access = access;
  }

  get isManaged(): boolean {
    return this.#wanted !== null;
  }

  manage(wanted: WantedAccounts): void {
    this.#wanted = wanted;
    this.forget();
  }

  /** Call this when another run may have changed the accounts. */
  forget(): void {
    this.#observed = null;
  }

  /** Adds the accounts to the rows of a leader. */
  async addTo(rows: ClusterStatusRows): Promise<ClusterStatusRows> {
    if (this.#wanted === null) return rows;
    this.#leader = rows.leader ?? rows.answering_fe;

    const mayGetFurther = this.#observed?.known === false && this.#observed.cause === undefined;
    if (this.#observed === null || mayGetFurther)
      this.#observed = await this.#observe(this.#wanted);
    return { ...rows, accounts: this.#observed };
  }

  async #observe(wanted: WantedAccounts): Promise<KnownOrUnknown<ObservedAccounts>> {
    try {
      const observed = await this.#withLeader(sql => observeAccounts(sql, wanted));
      const sent_changes = Object.fromEntries(this.#sentChanges);
      return knownValue({ ...observed, ...(this.#sentChanges.size > 0 && { sent_changes }) });
    } catch (error) {
      if (!(error instanceof SqlFailure)) throw error;

      const reason = bareStarRocksErrorText(error.message);
      return error.kind === 'no-privilege'
        ? unknownWithCause(MAY_NOT_MANAGE_ACCOUNTS, reason)
        : unknownWithReason(reason);
    }
  }

  /**
   * Every change may arrive twice, so a lost answer only repeats the step.
   * @throws DeployError if no leader takes it; IncompleteStepError after a refused change or a cancellation
   */
  async apply({ account_changes }: AccountStep, signal?: AbortSignal): Promise<void> {
    const wanted = this.#wanted;
    if (wanted === null) throw new Error('the plan changes accounts that this run has not read');

    this.forget();
    const refusalsByKey = await withRetries(LEADER_ELECTION_RETRY_POLICY, () =>
      this.#withLeader(sql => sendAccountChanges(sql, account_changes, wanted, signal)),
    );
    for (const [key, refusal] of refusalsByKey) this.#sentChanges.set(key, refusal);

    const madeCount = [...refusalsByKey.values()].filter(refusal => refusal === null).length;
    if (madeCount < account_changes.length) throw new IncompleteStepError();
  }

  /** Each statement has the time limit, and the whole has none, because the work grows with the accounts. */
  async #withLeader<T>(work: (sql: SqlConnection) => Promise<T>): Promise<T> {
    const [route] = new FeChoice(() => this.#access.frontends(), this.#leader).inOrder();
    if (route === undefined) throw new SqlFailure('closed', 'No FE was reached.');

    const access = sqlAccessToFe(route, { ...this.#access.options, session: ANSWERED_BY_LEADER });
    const { sql } = await this.#access.sessions.lend(route.address, access);
    try {
      return await work(sql);
    } finally {
      sql.close();
    }
  }
}
