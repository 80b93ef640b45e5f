import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createOrUpdateStorageVolume } from '#deploy/remote/starrocks/object-storage/storage-volume.ts';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import { logInToFe } from '#deploy/remote/starrocks/session/login.ts';
import {
  checkDeployRights,
  createDeployUser,
  createUserStatements,
  readMissingBackupRoles,
} from '#deploy/remote/starrocks/settings/deploy-user.ts';
import {
  countWrittenRows,
  sendWriteCheckStatement,
} from '#deploy/remote/starrocks/write-check-tables.ts';
import { alter } from '../../../../stand-in/fe/alter.ts';
import { addBackend, type ClusterState, foundedBy } from '../../../../stand-in/fe/cluster-state.ts';
import { activeRoles, authorize } from '../../../../stand-in/fe/privileges.ts';
import { parseStatement } from '../../../../stand-in/fe/statement.ts';
import { countedRows } from '../../../../stand-in/fe/written-tables.ts';
import { type FakeFe, fakeFe } from '../fake-fe.ts';

const USER = 'deployer';
const STATEMENTS = createUserStatements({
  user: USER,
  identifiedClause: `WITH mysql_native_password AS '*${'0'.repeat(40)}'`,
  isSharedData: true,
});

/** Each right that is granted by itself, and the statements without it. */
const GRANTS = STATEMENTS.flatMap((statement, at) => {
  const [, list = '', on = ''] = /^GRANT (.+?) (ON .+)$/.exec(statement) ?? [];
  return list.split(', ').flatMap((privilege, _, all) => {
    const others = all.filter(one => one !== privilege).join(', ') || 'NOTHING';
    return privilege === ''
      ? []
      : [{ privilege, on, statements: STATEMENTS.with(at, `GRANT ${others} ${on}`) }];
  });
});

/** A cluster on object storage, with one node. It knows users and their rights. */
class Rights {
  #state: ClusterState;

  constructor() {
    const founded = addBackend(
      foundedBy('one', '10.0.0.1', 9010, 'shared_data'),
      '10.0.0.1',
      9050,
      'compute node',
    );
    const backends = founded.backends.map(one => ({ ...one, alive: true }));
    this.#state = { ...founded, backends, default_volume: 'first' };
  }

  as(user: string): SqlConnection {
    const query = async (text: string) => {
      const statement = parseStatement(text, '4.1.8');
      authorize(this.#state, user, statement);
      if (statement.kind === 'select') {
        const roles = activeRoles(this.#state.users[user]);
        const answerTo = (column: string) =>
          roles.some(role => column.includes(role)) ? '1' : '0';
        return [Object.fromEntries(statement.columns.map(column => [column, answerTo(column)]))];
      }
      if (statement.kind === 'showBlacklist') return [];
      if (statement.kind === 'countRows')
        return [{ found: countedRows(this.#state, statement).rows[0]?.[0] ?? '' }];
      this.#state = alter(this.#state, statement, [], { user, leader: '10.0.0.1' });
      return [];
    };
    return { query, close: () => undefined };
  }
}

/** Everything of a deploy that needs a right. */
async function deployAs(user: string, rights: Rights): Promise<void> {
  const sql = rights.as(user);
  await checkDeployRights(sql, user);
  for (const text of ['ALTER SYSTEM ADD BACKEND "10.0.0.2:9050"', 'ALTER SYSTEM CREATE IMAGE'])
    await sql.query(text);
  await sql.query('ADMIN SET FRONTEND CONFIG ("tablet_sched_disable_balance" = "true")');
  await sql.query('SHOW BACKEND BLACKLIST');
  await createOrUpdateStorageVolume(sql, {
    location: 's3://lake/a',
    properties: {},
    secrets: { 'aws.s3.access_key': 'a', 'aws.s3.secret_key': 'b' },
  });
  await sendWriteCheckStatement(sql, { kind: 'dropRows' }, user);
  await sendWriteCheckStatement(sql, { kind: 'createRows', replicas: 1, backends: 1 }, user);
  await sendWriteCheckStatement(sql, { kind: 'writeRow', rowNumber: 1 }, user);
  expect(await countWrittenRows(sql, 'inserts', 1)).toBe(1);
  await sendWriteCheckStatement(sql, { kind: 'dropRows' }, user);
}

async function created(statements: readonly string[]): Promise<Rights> {
  const rights = new Rights();
  for (const statement of statements) await rights.as('root').query(statement);
  return rights;
}

describe('the StarRocks user for deploys', () => {
  it('may do everything that a deploy does', async () => {
    await deployAs(USER, await created(STATEMENTS));
  });

  it.each(GRANTS)(
    'cannot deploy without the privilege $privilege $on',
    async ({ privilege, statements }) => {
      await expect(deployAs(USER, await created(statements))).rejects.toThrow(
        `the ${privilege} privilege(s)`,
      );
    },
  );

  it('cannot add or remove nodes without the role cluster_admin', async () => {
    const statements = STATEMENTS.map(statement => statement.replace('cluster_admin, ', ''));
    await expect(deployAs(USER, await created(statements))).rejects.toThrow(
      'deployer may not add or remove nodes',
    );
  });

  it("cannot read other users' tables", async () => {
    const sql = (await created(STATEMENTS)).as(USER);
    await expect(
      sql.query('SELECT COUNT(DISTINCT id) AS found FROM shop.orders WHERE id <= 1'),
    ).rejects.toThrow('Access denied');
  });
});

describe('the roles for backups', () => {
  const missingAfter = async (statements: readonly string[], user = USER) =>
    readMissingBackupRoles((await created(statements)).as(user));

  it('come with a user who is created for a cluster with backups, and with no other', async () => {
    const newUser = { user: USER, identifiedClause: "BY 'x'", isSharedData: false };
    expect(await missingAfter(createUserStatements({ ...newUser, makesBackups: true }))).toEqual(
      [],
    );
    expect(await missingAfter(createUserStatements(newUser))).toEqual(['db_admin', 'user_admin']);
  });

  it('count only if they are active', async () => {
    const granted = [...STATEMENTS, `GRANT db_admin TO '${USER}'`];
    expect(await missingAfter(granted)).toEqual(['db_admin', 'user_admin']);
    expect(await missingAfter([...granted, `SET DEFAULT ROLE ALL TO '${USER}'`])).toEqual([
      'user_admin',
    ]);
  });

  it('are not asked of a user with the role root', async () => {
    expect(await missingAfter([], 'root')).toEqual([]);
  });
});

describe('the error for a deploy user that is not set up correctly', () => {
  let fe: FakeFe;
  beforeEach(async () => {
    fe = await fakeFe();
  });
  afterEach(() => fe.close());

  const check = async () => {
    const { sql } = await logInToFe({
      connect: fe.connect,
      user: USER,
      password: null,
      timeoutMs: 5000,
    });
    return checkDeployRights(sql, USER).finally(() => sql.close());
  };

  it('names the GRANT statement for a missing privilege', async () => {
    fe.answer = () => ({
      error:
        'Access denied; you need (at least one of) the OPERATE privilege(s) on SYSTEM for this operation. Please ask the admin.',
    });
    await expect(check()).rejects.toMatchObject({
      problem: {
        code: 'E_SQL_PRIVILEGE',
        hint: "Run as root: `GRANT OPERATE ON SYSTEM TO USER 'deployer'`.",
      },
    });
  });

  it('advises SET DEFAULT ROLE if the needed role is not active', async () => {
    fe.answer = () => [
      { "is_role_in_session('cluster_admin')": '0', "is_role_in_session('root')": '0' },
    ];
    await expect(check()).rejects.toMatchObject({
      problem: { hint: expect.stringContaining("`SET DEFAULT ROLE ALL TO 'deployer'`") },
    });
  });

  it('says so if the user already exists with another password', async () => {
    fe.answer = sql =>
      sql.startsWith('CREATE USER')
        ? { error: "Getting analyzing error. Detail message: user 'deployer'@'%' already exists!." }
        : 'ok';
    const { sql } = await logInToFe({
      connect: fe.connect,
      user: 'root',
      password: null,
      timeoutMs: 5000,
    });
    await expect(
      createDeployUser(sql, { user: USER, password: 'x', isSharedData: false }),
    ).rejects.toMatchObject({
      problem: { code: 'E_PASSWORD_WRONG', message: expect.stringContaining('deployer exists') },
    });
    sql.close();
  });
});
