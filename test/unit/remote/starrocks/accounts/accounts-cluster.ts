/** Deploys `accounts` with the real compiler, planner and statements, over any connection to an FE. */
import { stringify } from 'yaml';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { compile } from '#compiler/compile.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { simulateClusterAtBaseCommit } from '#deploy/planner/review/review.ts';
import { NO_DECLARED_ACCOUNTS } from '#deploy/planner/world/accounts/observed-accounts.ts';
import { updateClusterRows } from '#deploy/planner/world/build-world.ts';
import {
  buildView,
  type ClusterView,
  EMPTY_RUN_PROGRESS,
  FULL_DEPLOY,
} from '#deploy/planner/world/cluster-view.ts';
import { type PostponedChange, stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { observeAccounts } from '#deploy/remote/starrocks/accounts/observe-accounts.ts';
import { sendAccountChanges } from '#deploy/remote/starrocks/accounts/send-account-changes.ts';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import {
  classifySqlError,
  SqlFailure,
  STARROCKS_ANSWERS,
} from '#deploy/remote/starrocks/session/sql-failure.ts';
import { alter } from '../../../../stand-in/fe/alter.ts';
import { foundedBy } from '../../../../stand-in/fe/cluster-state.ts';
import { authorize } from '../../../../stand-in/fe/privileges.ts';
import { databaseFolder } from '../../../../stand-in/fe/replicas.ts';
import { SqlError } from '../../../../stand-in/fe/sql-error.ts';
import { parseStatement } from '../../../../stand-in/fe/statement.ts';

const RELEASE = '4.1.10';

export function compiledWith(accounts: object | undefined, starrocks: object = {}): ClusterJson {
  const text = stringify({
    cluster: 'shop',
    starrocks: { version: RELEASE, ...starrocks },
    master_host: '10.0.0.1',
    default_replication_num: 1,
    hosts: ['10.0.0.1'],
    accounts,
  });
  const { clusterJson, diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
  if (clusterJson === null) throw new Error(diagnostics.map(({ message }) => message).join(' '));
  return clusterJson;
}

/** An FE of the stand-in in this process. @returns a function that gives a user a connection to it */
export function frontendInProcess(): (user?: string) => SqlConnection {
  let state = foundedBy('fe', '10.0.0.1', 9010, 'shared_nothing');

  const answer = (text: string, user: string) => {
    const statement = parseStatement(text, RELEASE);
    authorize(state, user, statement);
    if (statement.kind === 'askCatalog') return statement.answer(state, { user });
    if (statement.kind === 'showProc')
      return databaseFolder(state, statement.path.replace(/^\//, ''));
    state = alter(state, statement, [], { user, leader: 'fe' });
    return null;
  };

  return (user = 'root') => ({
    close: () => undefined,
    async query(text) {
      try {
        const { columns = [], rows = [] } = answer(text, user) ?? {};
        return rows.map(row =>
          Object.fromEntries(columns.map((column, at) => [column, row[at] ?? 'NULL'])),
        );
      } catch (error) {
        if (!(error instanceof SqlError)) throw error;
        throw new SqlFailure(
          classifySqlError(error.message),
          `${STARROCKS_ANSWERS}${error.message}`,
          user,
        );
      }
    },
  });
}

export interface AccountsDeploy {
  readonly titles: readonly string[];
  readonly postponed: readonly PostponedChange[];
  /** As the deploy has last seen the cluster. */
  readonly view: ClusterView;
}

export interface DeployOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly revertsSecrets?: boolean;
  /** Further keys under `starrocks`. */
  readonly starrocks?: object;
}

/** All declarations have the same machine. */
let healthyWorld: World | undefined;

/** Observes, decides and sends, as a run does, on a cluster whose nodes are as declared. */
export async function deployAccounts(
  sql: SqlConnection,
  accounts: object | undefined,
  { env = {}, revertsSecrets = false, starrocks }: DeployOptions = {},
): Promise<AccountsDeploy> {
  const desired = compiledWith(accounts, starrocks);
  healthyWorld ??= simulateClusterAtBaseCommit(desired, desired);
  const wanted = {
    declared: desired.accounts ?? NO_DECLARED_ACCOUNTS,
    passwords: new Map(Object.entries(env)),
    revertsSecrets,
  };
  const sent_changes: Record<string, string | null> = {};
  const titles: string[] = [];

  for (let round = 0; round < 10; round += 1) {
    const observed = { ...(await observeAccounts(sql, wanted)), sent_changes };
    const world = updateClusterRows(healthyWorld, () => ({ accounts: knownValue(observed) }));
    const view = buildView({ desired, world, request: FULL_DEPLOY, progress: EMPTY_RUN_PROGRESS });
    const decision = decideNext(view);
    if (decision.kind === 'done') return { titles, postponed: decision.postponed ?? [], view };
    if (decision.kind !== 'wave') throw new Error(`the planner says ${decision.kind}`);

    for (const step of decision.steps) {
      const [operation] = step.operations;
      if (operation?.kind !== 'sql' || !('account_changes' in operation.statement))
        throw new Error(`the plan would ${stepTitle(step)}`);

      titles.push(stepTitle(step));
      const results = await sendAccountChanges(sql, operation.statement.account_changes, wanted);
      Object.assign(sent_changes, Object.fromEntries(results));
    }
  }
  throw new Error(`the deploy does not end: ${titles.join('; ')}`);
}
