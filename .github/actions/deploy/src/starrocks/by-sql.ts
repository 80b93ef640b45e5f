import { hostPort } from '#compiler/contract/address.ts';
import type { DeclaringStatement } from '../world/by-sql/table.ts';
import { variableIs } from '../world/by-sql/variables.ts';
import { type ClusterRows, isAt } from '../world/world.ts';
import type { Sql } from './client.ts';
import { readGlobals, setGlobals } from './global-variables.ts';
import { type Login, type SqlAccess, setPassword } from './login.ts';
import { createUser } from './rights.ts';
import { backendRows } from './rows.ts';
import { SqlFailure } from './sql-failure.ts';
import { conflict, statementText } from './statements.ts';
import { readVolume, writeVolume } from './storage-volume.ts';

/**
 * Statements whose effect the cluster keeps in its metadata. Live settings are the exception: see `applyLiveSettings`.
 */
type Stored = Exclude<DeclaringStatement, { readonly kind: 'setSettings' }>;

/** Declared state that an observation reads besides the rows of the nodes. */
export interface ToRead extends Pick<SqlAccess, 'volume'> {
  /** Names of global variables. */
  readonly variables?: readonly string[];
}

/** Reads and applies one entry of world/by-sql/table.ts. */
interface SqlSide<S> {
  /** Reads this entry's state. Absent if the login or the rows of the nodes already show that state. */
  read?(session: Login, wanted: ToRead): Promise<Partial<ClusterRows>>;
  /** Whether StarRocks shows the effect of the statement. @throws DeployError E_SQL_CONFLICT if it contradicts it */
  isDone(session: Login, access: SqlAccess, statement: S): boolean | Promise<boolean>;
  send(sql: Sql, access: SqlAccess, statement: S): Promise<unknown>;
}

const SIDES: { readonly [S in Stored as S['kind']]: SqlSide<S> } = {
  setRootPassword: {
    isDone: ({ root_open }) => !root_open,
    send: async (sql, { password }) => password && setPassword(sql, password),
  },
  createUser: {
    isDone: ({ user_missing }) => !user_missing,
    send: async (sql, { user, password, volume }) =>
      password && createUser(sql, { user, password, isShared: volume !== undefined }),
  },
  setVolume: {
    read: async ({ sql }, { volume }) => (volume === undefined ? {} : { volume: await readVolume(sql, volume) }),
    async isDone({ sql }, { volume }) {
      if (volume === undefined) return true;
      const row = await readVolume(sql, volume);
      if (row !== null && row.location !== volume.location)
        throw conflict(`the storage volume ${row.name} is at ${row.location}`);
      return row?.current === true && row.is_default;
    },
    send: async (sql, { volume }) => volume && writeVolume(sql, volume),
  },
  setLocation: {
    async isDone({ sql }, _, statement) {
      const row = backendRows(await sql.query('SHOW BACKENDS')).find(one => isAt(one, statement));
      if (row === undefined) throw conflict(`the BE ${hostPort(statement.host, statement.port)} is not registered`);
      return row.location === statement.location;
    },
    send: (sql, _, statement) => sql.query(statementText(statement)),
  },
  setVariables: {
    async read({ sql }, { variables: names = [] }) {
      if (names.length === 0) return {};
      return { variables: Object.fromEntries([...(await readGlobals(sql))].filter(([name]) => names.includes(name))) };
    },
    async isDone({ sql }, _, { values }) {
      const found = await readGlobals(sql);
      return Object.entries(values).every(([name, value]) => variableIs(name, found.get(name), value));
    },
    send: (sql, _, statement) => setGlobals(sql, statement),
  },
};

export const isStored = (statement: { readonly kind: string }): statement is Stored => statement.kind in SIDES;

export const sqlSideOf = ({ kind }: Stored): SqlSide<Stored> => SIDES[kind];

/** Reads the state of all entries. An entry whose statement fails is left out. */
export async function readDeclared(session: Login, wanted: ToRead): Promise<Partial<ClusterRows>> {
  const found = {};
  for (const side of Object.values(SIDES)) {
    try {
      Object.assign(found, await side.read?.(session, wanted));
    } catch (error) {
      if (!(error instanceof SqlFailure)) throw error;
    }
  }
  return found;
}
