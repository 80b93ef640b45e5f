import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { expect, it } from 'vitest';
import { $ } from 'zx';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { program } from '../program.ts';
import { codesOf, problemsOf, QUERY_PORT, titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const [FIRST, OF_ROOT, OF_USER] = ['of the first deploy', 'of root', 'of deploys'] as const;

/** Deploys have a StarRocks user of their own. The tests build on one another. */
const cluster = await clusterInSandbox();
cluster.project.env = { STARROCKS_PASSWORD: FIRST };

const declare = (user: string | null) =>
  cluster.declare({
    more: {
      starrocks: {
        version: RECOMMENDED_RELEASE,
        ...(user === null ? { password: true } : { user }),
      },
    },
  });

/** Runs a statement as this user. */
async function sql(user: string, password: string, statement: string): Promise<void> {
  const connection = await createConnection({
    host: cluster.host(0).address,
    port: QUERY_PORT,
    user,
    password,
  });
  await connection.query(statement).finally(() => connection.destroy());
}

it('the first deploy creates the StarRocks user for deploys, with the same password as root', async () => {
  declare('starrocks_ha');
  const report = await cluster.deploy();
  expect(titlesOf(report).filter(title => /password|user/.test(title))).toEqual([
    "set root's password",
    'create the StarRocks user for deploys',
  ]);
  expect(report.dangers).toContainEqual(
    expect.stringContaining('starrocks_ha and root have the same password'),
  );
  for (const user of ['starrocks_ha', 'root']) await sql(user, FIRST, 'SHOW FRONTENDS');
});

it('`password` changes the password of the deploy user and not that of root', async () => {
  cluster.project.env = { STARROCKS_PASSWORD: FIRST, STARROCKS_PASSWORD_NEW: OF_USER };
  const report = await cluster.run('password');
  expect([report.outcome, titlesOf(report)]).toEqual(['changed', ["set starrocks_ha's password"]]);
  expect(report.todo).toMatch(/root still accepts the old password: .*--root/);
  await sql('root', FIRST, 'SHOW FRONTENDS');
  cluster.project.env = { STARROCKS_PASSWORD: OF_USER };
  expect(titlesOf(await cluster.deploy())).toEqual([]);
});

it('`password --root` changes the password of root and not that of the deploy user', async () => {
  const { project } = cluster;
  const changeRoot = async (old: string) => {
    const files = [
      '--generated',
      project.generated,
      '--cluster',
      join(project.folder, 'cluster.yaml'),
    ];
    const env = {
      ...process.env,
      ...project.env,
      STARROCKS_ROOT_PASSWORD: old,
      STARROCKS_ROOT_PASSWORD_NEW: OF_ROOT,
    };
    const words = [
      ...program(),
      'password',
      '--root',
      '--yes',
      ...files,
      '--identity',
      project.keepKey(),
    ];
    return $({ quiet: true, nothrow: true, env })`${process.execPath} ${words}`;
  };

  const refused = await changeRoot(OF_USER);
  expect([refused.exitCode, refused.text()]).toEqual([
    1,
    expect.stringMatching(/E_PASSWORD_WRONG.*STARROCKS_ROOT_PASSWORD/s),
  ]);

  const changed = await changeRoot(FIRST);
  expect(changed.exitCode, changed.text()).toBe(0);
  await expect(sql('root', FIRST, 'SELECT 1')).rejects.toThrow('Access denied');
  await sql('root', OF_ROOT, 'SELECT 1');
  await sql('starrocks_ha', OF_USER, 'SELECT 1');
});

it('the deploy user restarts nodes and checks writes without the password of root', async () => {
  const report = await cluster.run('restart', {
    service: 'starrocks-fe',
    checkWrites: true,
    reason: 'a test',
  });
  expect(problemsOf(report)).toEqual([]);
  expect(report.interruption?.rows?.lost).toBe(0);
  expect(report.interruption?.rows?.written).toBeGreaterThan(0);
});

it('a restart by a user who lacks a privilege is refused before anything stops, with the GRANT to run', async () => {
  await sql('root', OF_ROOT, `CREATE USER weak IDENTIFIED BY '${OF_USER}'`);
  await sql('root', OF_ROOT, 'GRANT OPERATE ON SYSTEM TO USER weak');
  declare('weak');
  const before = await cluster.containers();
  const [problem] = (await cluster.run('restart', { reason: 'a test' })).problems;
  expect(problem).toMatchObject({
    code: 'E_SQL_PRIVILEGE',
    hint: "Run as root: `GRANT cluster_admin TO 'weak'`, then `SET DEFAULT ROLE ALL TO 'weak'`.",
  });
  expect(await cluster.touchedSince(before)).toEqual([]);
});

it('a deploy with the password of root creates a new deploy user on a running cluster', async () => {
  declare('another');
  expect(codesOf(await cluster.run('deploy'))).toEqual(['E_PASSWORD_WRONG']);
  cluster.project.env = { STARROCKS_PASSWORD: OF_ROOT };
  const before = await cluster.containers();
  expect(titlesOf(await cluster.deploy())).toEqual(['create the StarRocks user for deploys']);
  await sql('another', OF_ROOT, 'SHOW FRONTENDS');
  expect(await cluster.touchedSince(before)).toEqual([]);
});

it('root gets a password again although the deploy user exists already', async () => {
  await sql('root', OF_ROOT, "ALTER USER root IDENTIFIED BY ''");
  const report = await cluster.deploy();
  expect(titlesOf(report)).toEqual(["set root's password"]);
  expect(report.dangers).toContainEqual(
    expect.stringContaining('another and root have the same password'),
  );
  await expect(sql('root', '', 'SELECT 1')).rejects.toThrow('Access denied');
  expect(titlesOf(await cluster.deploy())).toEqual([]);
});

it('switching from the deploy user back to root needs no step and restarts nothing', async () => {
  declare(null);
  const before = await cluster.containers();
  expect(titlesOf(await cluster.deploy())).toEqual([]);
  expect(await cluster.touchedSince(before)).toEqual([]);
});

epilogue(() => cluster);
