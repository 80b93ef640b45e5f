import { describe, expect, it } from 'vitest';
import { passwordHash } from '#deploy/base/safe-text/password-hash.ts';
import { importedAccounts } from '#deploy/features/look/imported-accounts.ts';
import { uncomparedLoginDeviations } from '#deploy/planner/verify/unread-accounts.ts';
import { dueAccountChanges } from '#deploy/planner/world/accounts/due-changes.ts';
import {
  accountsAsDeployed,
  NO_DECLARED_ACCOUNTS,
} from '#deploy/planner/world/accounts/observed-accounts.ts';
import { readResourceGroups } from '#deploy/remote/starrocks/accounts/resource-groups.ts';
import { readAccounts } from '#deploy/remote/starrocks/accounts/users-and-roles.ts';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import { SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import {
  type AccountsDeploy,
  compiledWith,
  type DeployOptions,
  deployAccounts,
  frontendInProcess,
} from './accounts-cluster.ts';
import { checkAnyDeclarationIsReached } from './any-declaration.ts';

const READ = 'SELECT ON ALL TABLES IN DATABASE sales';
const WRITE = 'INSERT ON ALL TABLES IN DATABASE sales';
const env = { REPORTS_PASSWORD: 'first secret' };
const reports = { password: 'REPORTS_PASSWORD', roles: ['analyst'] };
const TEAM = { roles: { analyst: [READ] }, users: { reports } };

/** Returns a cluster with the database `sales`, in which these statements have run. */
async function clusterAfter(...statements: readonly string[]) {
  const connect = frontendInProcess();
  const sql = connect();
  const byHand = async (...texts: readonly string[]): Promise<void> => {
    for (const text of texts) await sql.query(text);
  };
  await byHand('CREATE DATABASE sales', ...statements);

  return {
    sql,
    connect,
    byHand,
    deploy: (accounts: object | undefined, options: DeployOptions = {}) =>
      deployAccounts(sql, accounts, { env, ...options }),
    users: async () => (await readAccounts(sql)).users.map(({ name }) => name),
  };
}

const codesOf = ({ postponed }: AccountsDeploy): string[] => postponed.map(({ code }) => code);

/** Returns a connection that shows each statement to `hear` first, which may throw. */
const overheard = (sql: SqlConnection, hear: (text: string) => void): SqlConnection => ({
  ...sql,
  async query(text) {
    hear(text);
    return sql.query(text);
  },
});

it(
  'one deploy leads from any declaration to any other, and a second has nothing to do',
  { timeout: 60_000 },
  () => checkAnyDeclarationIsReached(frontendInProcess()(), 15),
);

describe('whose accounts a deploy changes', () => {
  it('drops a deleted user and role, each in a step that names the loss, and no other account', async () => {
    const { deploy, users } = await clusterAfter("CREATE USER ann IDENTIFIED BY 'hers'");
    await deploy(TEAM);

    expect((await deploy(undefined)).titles).toEqual([
      'drop the user reports, with the role analyst',
      `drop the role analyst, with ${READ}`,
    ]);
    expect(await users()).toEqual(['root', 'ann']);
  });

  it('names all that an existing account loses', async () => {
    const { deploy } = await clusterAfter(
      "CREATE USER reports IDENTIFIED BY 'old' DEFAULT ROLE db_admin",
      `GRANT ${WRITE} TO USER reports`,
    );
    expect((await deploy(TEAM)).titles).toEqual([
      'take over the user reports',
      'create the role analyst',
      'set the password of the user reports from REPORTS_PASSWORD',
      `grant to the role analyst (held by reports): ${READ}`,
      `grant to the user reports: the role analyst (${READ})`,
      `revoke from the user reports: the role db_admin; ${WRITE}`,
    ]);
  });

  it('keeps a user that was declared, but that no deploy has taken over', async () => {
    const { deploy, users } = await clusterAfter("CREATE USER reports IDENTIFIED BY 'old'");
    await deploy(TEAM, { env: {} });
    await deploy(undefined);
    expect(await users()).toContain('reports');
  });

  it('keeps a former account that has become the deploy user', async () => {
    const { deploy, users } = await clusterAfter();
    await deploy(TEAM);
    await deploy(undefined, { starrocks: { user: 'reports' } });
    expect(await users()).toContain('reports');
  });

  it('drops a deleted user again that a restore has brought back', async () => {
    const { deploy, byHand } = await clusterAfter();
    await deploy(TEAM);
    await deploy({ roles: TEAM.roles });
    await byHand("CREATE USER reports IDENTIFIED BY 'old'");
    expect((await deploy({ roles: TEAM.roles })).titles).toEqual(['drop the user reports']);
  });

  it('finishes or reverts a deploy that was killed at any statement', async () => {
    const declared = {
      ...TEAM,
      resource_groups: { bi: { users: ['reports'], cpu_weight: 1, mem_limit: '30%' } },
    };
    let kills = 0;
    for (let isKilled = true; isKilled; kills += 1) {
      for (const next of [declared, undefined]) {
        const { sql, deploy, users } = await clusterAfter();
        let changes = 0;
        const dying = overheard(sql, text => {
          if (!/^(SHOW|ADMIN)/.test(text) && changes++ === kills)
            throw new SqlFailure('closed', 'killed');
        });
        isKilled = await deployAccounts(dying, declared, { env }).then(
          () => false,
          () => true,
        );

        expect(codesOf(await deploy(next))).toEqual([]);
        expect((await deploy(next)).titles).toEqual([]);
        expect([
          await users(),
          (await readResourceGroups(sql)).some(({ name }) => name === 'bi'),
        ]).toEqual(next ? [['root', 'reports'], true] : [['root'], false]);
      }
    }
    expect(kills).toBeGreaterThan(8);
  });
});

it('resource groups give up their reserved cores before another group takes them', async () => {
  const { deploy } = await clusterAfter();
  const reserving = (exclusive_cpu_cores: number) => ({
    users: ['ann'],
    exclusive_cpu_cores,
    mem_limit: '30%',
  });
  await deploy({ resource_groups: { etl: reserving(2), old: reserving(1) } });

  const { titles } = await deploy({ resource_groups: { bi: reserving(2), etl: reserving(1) } });
  expect(titles.map(title => title.split(':')[0])).toEqual([
    'drop the resource group old',
    'change the resource group etl',
    'create the resource group bi',
  ]);
});

describe('a change by hand', () => {
  it.each([
    [`GRANT ${WRITE} TO USER reports`, `revoke from the user reports: ${WRITE}`],
    ['GRANT db_admin TO USER reports', 'revoke from the user reports: the role db_admin'],
    [
      `GRANT ${READ} TO ROLE analyst WITH GRANT OPTION`,
      `revoke from the role analyst (held by reports): the grant option for ${READ}`,
    ],
    [`REVOKE ${READ} FROM ROLE analyst`, `grant to the role analyst (held by reports): ${READ}`],
    [
      "ALTER USER reports IDENTIFIED BY 'mine'",
      'set the password of the user reports from REPORTS_PASSWORD',
    ],
    ['SET DEFAULT ROLE NONE TO reports', 'make the roles of the user reports active at login'],
  ])('is undone: %s', async (statement, title) => {
    const { deploy, byHand } = await clusterAfter();
    await deploy(TEAM);
    await byHand(statement);
    expect(await deploy(TEAM)).toMatchObject({ titles: [title], postponed: [] });
  });
});

describe('passwords', () => {
  const newer = { env: { REPORTS_PASSWORD: 'second secret' } };

  it('reach StarRocks only as hashes, and no plan or backup in any form', async () => {
    const { sql } = await clusterAfter();
    const sent: string[] = [];
    const { titles, view } = await deployAccounts(
      overheard(sql, text => sent.push(text)),
      TEAM,
      { env },
    );

    const hash = passwordHash(env.REPORTS_PASSWORD);
    expect(sent.join()).toContain(hash);
    expect(sent.join()).not.toContain(env.REPORTS_PASSWORD);
    expect(JSON.stringify([titles, view.world])).not.toMatch(
      new RegExp(`first secret|${hash.slice(1)}`),
    );
    expect((await readAccounts(sql)).roles.map(({ name }) => name)).toEqual(['public', 'analyst']);
  });

  it('stay out of an error that quotes the statement', async () => {
    const { sql } = await clusterAfter();
    const quoting = overheard(sql, text => {
      if (text.startsWith('CREATE USER')) throw new SqlFailure('refused', `No: ${text}`);
    });
    const { postponed } = await deployAccounts(quoting, TEAM, { env });
    expect(postponed[0]).toMatchObject({ code: 'E_ACCOUNT', broken: true });
    expect(JSON.stringify(postponed)).not.toContain(passwordHash(env.REPORTS_PASSWORD).slice(1));
  });

  it('do not come back from an outdated shell, unless a person says so', async () => {
    const { deploy } = await clusterAfter();
    await deploy(TEAM);
    await deploy(TEAM, newer);

    const outdated = await deploy(TEAM);
    expect([outdated.titles, codesOf(outdated)]).toEqual([[], ['E_SECRET_OUTDATED']]);
    expect((await deploy(TEAM, { revertsSecrets: true })).titles).toHaveLength(1);
    expect(codesOf(await deploy(TEAM, newer))).toEqual(['E_SECRET_OUTDATED']);
  });

  it('that a run lacks leave the user as it is, while the other accounts change', async () => {
    const { deploy } = await clusterAfter();
    await deploy(TEAM);

    const idle = await deploy(TEAM, { env: {} });
    expect(idle).toMatchObject({ titles: [], postponed: [] });
    expect(uncomparedLoginDeviations(idle.view)[0]?.message).toContain('lacks REPORTS_PASSWORD');

    const changed = await deploy(
      { roles: { analyst: [] }, users: { reports: { ...reports, roles: [] } } },
      { env: {} },
    );
    expect(changed.titles).toEqual([`revoke from the role analyst: ${READ}`]);
    expect(changed.postponed).toMatchObject([
      {
        code: 'E_SECRET_MISSING',
        message: expect.stringContaining('revoke from the user reports: the role analyst'),
      },
    ]);
  });

  it.each([
    [
      'a new host',
      { ...TEAM, users: { reports: { ...reports, host: '10.%' } } },
      'drop the user reports,',
    ],
    [
      'a renamed role',
      { roles: { reader: [READ] }, users: { reports: { ...reports, roles: ['reader'] } } },
      'drop the role analyst,',
    ],
  ])('that a run lacks let the user keep its access in spite of %s', async (_, declared, loss) => {
    const { sql, deploy } = await clusterAfter();
    await deploy(TEAM);

    const { postponed } = await deploy(declared, { env: {} });
    expect(postponed).toMatchObject([
      { code: 'E_SECRET_MISSING', message: expect.stringContaining(loss) },
    ]);
    expect((await readAccounts(sql)).users).toContainEqual(
      expect.objectContaining({ name: 'reports', host: '%', roles: ['analyst'] }),
    );

    expect((await deploy(declared)).titles).toContainEqual(expect.stringContaining(loss));
  });

  it('that a run lacks make it name every loss that waits, however many there are', async () => {
    const { deploy } = await clusterAfter();
    const names = [...'abcdefg'];
    const teamWith = (roles: readonly string[]) => ({
      ...TEAM,
      users: Object.fromEntries(names.map(name => [name, { ...reports, roles }])),
    });
    await deploy(teamWith(['analyst']));

    const { postponed } = await deploy(teamWith([]), { env: {} });
    expect(postponed[0]?.message.match(/(?<=revoke from the user )\w/g)).toEqual(names);
  });

  it('are compared with the record if the FE runs no scripts', async () => {
    const { sql } = await clusterAfter();
    const withoutScripts = overheard(sql, text => {
      if (text.startsWith('ADMIN EXECUTE'))
        throw new SqlFailure('refused', 'execute script on frontend is disabled');
    });
    await deployAccounts(withoutScripts, TEAM, { env });

    const idle = await deployAccounts(withoutScripts, TEAM, { env });
    expect(idle).toMatchObject({ titles: [], postponed: [] });
    expect(uncomparedLoginDeviations(idle.view)[0]?.message).toContain('disabled');
    expect((await deployAccounts(withoutScripts, TEAM, newer)).titles).toHaveLength(1);
  });
});

describe('what cannot be done now', () => {
  it('a grant on a missing object blocks nothing, is no step, and follows its object', async () => {
    const { deploy, byHand, users } = await clusterAfter();
    const declared = {
      ...TEAM,
      roles: { analyst: ['CREATE TABLE ON DATABASE hr', 'SELECT ON TABLE sales.later', READ] },
    };
    expect(codesOf(await deploy(declared))).toEqual(['E_GRANT_WAITS']);
    expect(await users()).toContain('reports');

    const again = await deploy(declared);
    expect([again.titles, codesOf(again), again.postponed[0]?.broken]).toEqual([
      [],
      ['E_GRANT_WAITS'],
      undefined,
    ]);

    await byHand('CREATE DATABASE hr');
    expect((await deploy(declared)).titles).toEqual([
      'grant to the role analyst (held by reports): CREATE TABLE ON DATABASE hr',
    ]);
  });

  it('a grant on a user and a resource group of the same commit needs no second deploy', async () => {
    const { deploy } = await clusterAfter();
    const declared = {
      roles: { analyst: ['IMPERSONATE ON USER reports', 'ALTER ON RESOURCE GROUP bi'] },
      users: { reports },
      resource_groups: { bi: { roles: ['analyst'], cpu_weight: 1, mem_limit: '30%' } },
    };
    expect(codesOf(await deploy(declared))).toEqual([]);
    expect((await deploy(declared)).titles).toEqual([]);
  });

  it('a limit of a resource group waits until every FE has the release that knows it', async () => {
    const resource_groups = { bi: { users: ['ann'], cpu_weight_percent: 5, mem_limit: '30%' } };
    const desired = compiledWith({ resource_groups });
    const observed = accountsAsDeployed(NO_DECLARED_ACCOUNTS, NO_DECLARED_ACCOUNTS);

    expect(dueAccountChanges(desired, observed, '4.0.18').heldBack).toMatchObject([
      { cause: 'release' },
    ]);
    expect(dueAccountChanges(desired, observed, '4.1.10').heldBack).toEqual([]);
  });

  it("a role that only root may grant leaves the user's other roles active", async () => {
    const { connect } = await clusterAfter(
      "CREATE USER deployer IDENTIFIED BY 'x' DEFAULT ROLE user_admin",
      'GRANT OPERATE ON SYSTEM TO USER deployer',
    );
    const declared = {
      ...TEAM,
      users: { reports: { ...reports, roles: ['analyst', 'cluster_admin'] } },
    };
    const { postponed, view } = await deployAccounts(connect('deployer'), declared, {
      env,
      starrocks: { user: 'deployer' },
    });

    expect(postponed).toMatchObject([
      { broken: true, message: expect.stringContaining('Only root') },
    ]);
    expect(view.rows?.accounts).toMatchObject({
      value: { users: [{ roles: ['analyst'], inactive_roles: [] }] },
    });
  });

  it('a deploy user makes the other changes, and its advice lets the next deploy make the rest', async () => {
    const { connect, byHand } = await clusterAfter(
      "CREATE USER deployer IDENTIFIED BY 'x' DEFAULT ROLE user_admin",
      'GRANT OPERATE ON SYSTEM TO USER deployer',
    );
    const declared = {
      ...TEAM,
      resource_groups: { bi: { users: ['reports'], cpu_weight: 1, mem_limit: '30%' } },
    };
    const deploy = () =>
      deployAccounts(connect('deployer'), declared, { env, starrocks: { user: 'deployer' } });

    const first = await deploy();
    expect(codesOf(first)).toEqual(['E_SQL_PRIVILEGE']);
    await byHand(...(/`(.+);`/.exec(first.postponed[0]?.hint ?? '')?.[1]?.split('; ') ?? []));
    expect(await deploy()).toMatchObject({
      titles: [expect.stringContaining('resource group bi')],
      postponed: [],
    });
  });
});

it('imported accounts compile, and their deploy changes no right', async () => {
  const { sql, deploy } = await clusterAfter(
    'CREATE ROLE analyst',
    `GRANT SELECT, INSERT ON ALL TABLES IN DATABASE sales TO ROLE analyst`,
    "CREATE USER 'reports'@'10.%' IDENTIFIED BY 'first secret' DEFAULT ROLE analyst",
    "CREATE USER ann IDENTIFIED WITH authentication_ldap_simple AS 'uid=ann,dc=example'",
    'GRANT OPERATE ON SYSTEM TO USER ann WITH GRANT OPTION',
    'CREATE USER guest',
    "CREATE RESOURCE GROUP bi TO (user='reports') WITH ('cpu_weight'='1', 'mem_limit'='30%')",
    "CREATE RESOURCE GROUP etl TO (db='sales') WITH ('cpu_weight'='1', 'mem_limit'='30%')",
  );
  const notes: string[] = [];
  const found = { ...(await readAccounts(sql)), groups: await readResourceGroups(sql) };
  const accounts = importedAccounts(found, { release: '4.1.10', loginUser: 'root' }, note =>
    notes.push(note),
  );

  expect(await deploy(accounts)).toMatchObject({
    titles: [
      'take over the users ann and reports@10.%, and the role analyst, and the resource group bi',
    ],
    postponed: [],
  });
  expect(notes.filter(note => note.includes('leaves out'))).toEqual([
    expect.stringContaining('guest@%, because it has no password'),
    expect.stringContaining('resource group etl'),
  ]);
});
