import { hostPort } from '#compiler/contract/address.ts';
import {
  type SqlReconcilerStatement,
  variableHasValue,
} from '../../../planner/world/by-sql/reconcilers.ts';
import { type ClusterStatusRows, isBackendAt } from '../../../planner/world/nodes/status-rows.ts';
import { nodeStatementText, sqlConflictError } from '../nodes/node-statements.ts';
import {
  createOrUpdateStorageVolume,
  readStorageVolume,
} from '../object-storage/storage-volume.ts';
import type { SqlConnection } from '../session/client.ts';
import { type FeConnectionSettings, type FeLoginResult, setPassword } from '../session/login.ts';
import { parseBackendRows } from '../session/rows.ts';
import { SqlFailure } from '../session/sql-failure.ts';
import { createDeployUser } from './deploy-user.ts';
import { readGlobalVariables, setGlobalVariables } from './global-variables.ts';

/**
 * The statements that set something that StarRocks stores in its metadata, such as a password or a global variable.
 * Settings of running nodes are not stored, and go through `applyLiveSettings` instead. Each table gets
 * statements of its own for its replicas, and so does each account.
 */
type StoredStatement = Exclude<
  SqlReconcilerStatement,
  { readonly kind: 'setSettings' | 'raiseReplicas' | 'grantAccess' | 'revokeAccess' }
>;

/**
 * Names the storage volume and the global variables to read from a cluster, in addition to its lists of FEs and BEs.
 */
export interface VolumeAndVariablesToRead extends Pick<FeConnectionSettings, 'volume'> {
  /** Names of global variables. */
  readonly variableNames?: readonly string[];
}

/** How one kind of SQL-managed state is read, checked and set. planner/world/by-sql/reconcilers.ts lists the kinds. */
interface StatementHandler<S> {
  /** Reads the current state from StarRocks. Absent if the login, SHOW FRONTENDS or SHOW BACKENDS already shows it. */
  read?(
    session: FeLoginResult,
    toRead: VolumeAndVariablesToRead,
  ): Promise<Partial<ClusterStatusRows>>;
  /** Whether StarRocks shows the effect of the statement. @throws DeployError E_SQL_CONFLICT if it contradicts it */
  isDone(
    session: FeLoginResult,
    access: FeConnectionSettings,
    statement: S,
  ): boolean | Promise<boolean>;
  send(sql: SqlConnection, access: FeConnectionSettings, statement: S): Promise<unknown>;
}

const HANDLERS: { readonly [S in StoredStatement as S['kind']]: StatementHandler<S> } = {
  setRootPassword: {
    isDone: ({ root_lacks_password }) => !root_lacks_password,
    send: async (sql, { password }) => password && setPassword(sql, password),
  },
  createUser: {
    isDone: ({ deploy_user_missing }) => !deploy_user_missing,
    send: async (sql, { user, password, volume, makesBackups }, { manages }) =>
      password &&
      createDeployUser(sql, {
        user,
        password,
        isSharedData: volume !== undefined,
        makesBackups,
        manages,
      }),
  },
  setVolume: {
    read: async ({ sql }, { volume }) =>
      volume === undefined ? {} : { volume: await readStorageVolume(sql, volume) },
    async isDone({ sql }, { volume }) {
      if (volume === undefined) return true;

      const row = await readStorageVolume(sql, volume);
      if (row !== null && row.location !== volume.location)
        throw sqlConflictError(`the storage volume ${row.name} is at ${row.location}`);
      return row?.is_up_to_date === true && row.is_default;
    },
    send: async (sql, { volume }) => volume && createOrUpdateStorageVolume(sql, volume),
  },
  setLocation: {
    async isDone({ sql }, _, statement) {
      const row = parseBackendRows(await sql.query('SHOW BACKENDS')).find(backend =>
        isBackendAt(backend, statement),
      );
      if (row === undefined)
        throw sqlConflictError(
          `the BE ${hostPort(statement.host, statement.port)} is not registered`,
        );
      return row.location === statement.location;
    },
    send: (sql, _, statement) => sql.query(nodeStatementText(statement)),
  },
  setVariables: {
    async read({ sql }, { variableNames: names = [] }) {
      if (names.length === 0) return {};

      const variables = [...(await readGlobalVariables(sql))];
      return { variables: Object.fromEntries(variables.filter(([name]) => names.includes(name))) };
    },
    async isDone({ sql }, _, { valuesByName }) {
      const variables = await readGlobalVariables(sql);
      return Object.entries(valuesByName).every(([name, value]) =>
        variableHasValue(name, variables.get(name), value),
      );
    },
    send: (sql, _, statement) => setGlobalVariables(sql, statement),
  },
};

export const changesClusterMetadata = (statement: {
  readonly kind: string;
}): statement is StoredStatement => statement.kind in HANDLERS;

export const metadataStatementHandlerFor = ({
  kind,
}: StoredStatement): StatementHandler<StoredStatement> => HANDLERS[kind];

/** Reads the state that is managed by SQL, such as global variables. Leaves out any part whose query fails. */
export async function readVolumeAndGlobalVariables(
  session: FeLoginResult,
  toRead: VolumeAndVariablesToRead,
): Promise<Partial<ClusterStatusRows>> {
  const state = {};
  for (const handler of Object.values(HANDLERS)) {
    try {
      Object.assign(state, await handler.read?.(session, toRead));
    } catch (error) {
      if (!(error instanceof SqlFailure)) throw error;
    }
  }
  return state;
}
