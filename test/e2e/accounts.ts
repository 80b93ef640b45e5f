/** The story of `accounts`, for the sandbox and the lab. Its judge logs in as each user, and knows only what that user can do. */
import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { query } from '../faults/ask.ts';
import { patience } from '../lab/real-images.ts';
import { becomes, type Cluster, codesOf, problemsOf, titlesOf } from './cluster.ts';
import { killedAt } from './killed-runner.ts';
import { formsOf } from './secret-forms.ts';

interface Stage {
  readonly cluster: Cluster;
  /** The key `backup` of cluster.yaml, and the variables with the bucket's keys. */
  readonly backup: object;
  readonly bucketKeys: Readonly<Record<string, string>>;
}

const READ = 'SELECT ON ALL TABLES IN DATABASE sales';
const WRITE = 'INSERT ON ALL TABLES IN DATABASE sales';
const LATER = 'SELECT ON TABLE hr.people';

const [FIRST, SECOND, OF_LOADER] = ["reports' first", 'reports" second', 'of the loader'];
const reports = { password: 'REPORTS_PASSWORD', roles: ['analyst'] };
const loader = { password: 'LOADER_PASSWORD', privileges: [WRITE] };
const resource_groups = { bi: { users: ['reports'], cpu_weight: 1, mem_limit: '30%' } };

const teamWith = (analyst: readonly string[], users: object = { reports }) => ({
  roles: { analyst },
  users,
  resource_groups,
});

const createTable = (name: string): string =>
  `CREATE TABLE ${name} (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 1`;

const ATTEMPTS = {
  read: 'SELECT COUNT(DISTINCT id) AS found FROM sales.orders WHERE id <= 99',
  write: 'INSERT INTO sales.orders VALUES (1)',
  administer: 'SHOW ROLES',
};

const waitingOf = ({ waiting = [] }: RunReport): string[] => waiting.map(({ code }) => code);

export function tellAccountsStory(stage: () => Stage): void {
  const sql = (statement: string) => stage().cluster.sql(stage().cluster.host(0), statement);
  const declare = (accounts: object): void =>
    stage().cluster.declare({ more: { accounts, backup: stage().backup } });
  const setPasswords = (ofReports: string): void => {
    stage().cluster.project.env = {
      ...stage().bucketKeys,
      REPORTS_PASSWORD: ofReports,
      LOADER_PASSWORD: OF_LOADER,
    };
  };
  const git = (...words: string[]): string =>
    execFileSync('git', words, { cwd: stage().cluster.project.folder, encoding: 'utf8' }).trim();

  /** Returns what the user can do in a new session, or `no login`. Any other error than a refusal fails the test. */
  async function abilitiesOf(user: string, password: string): Promise<string[]> {
    const login = { user, password, limitMs: patience(30_000) };
    const abilities: string[] = [];
    for (const [name, statement] of Object.entries(ATTEMPTS)) {
      const refusal = await query(stage().cluster.host(0).address, statement, login).then(
        () => null,
        (error: Error) => error.message,
      );
      if (refusal === null) abilities.push(name);
      else if (/Access denied for user/i.test(refusal)) return ['no login'];
      else expect(refusal).toMatch(/Access denied/);
    }
    return abilities;
  }

  /** The privileges of the user's role and its own, as StarRocks lists them. */
  async function grantsOfReports(): Promise<string[]> {
    const rows = [
      ...(await sql("SHOW GRANTS FOR 'reports'@'%'")),
      ...(await sql('SHOW GRANTS FOR ROLE analyst')),
    ];
    const lines = rows.flatMap(row => {
      const [, list = '', object = ''] =
        /^GRANT (.+?)( ON .+)? TO /.exec(row['Grants'] ?? '') ?? [];
      return list.split(', ').map(entry => `${entry}${object}`);
    });
    return lines.sort();
  }

  async function expectReports(
    password: string,
    abilities: readonly string[],
    privileges: readonly string[],
  ): Promise<void> {
    expect(await abilitiesOf('reports', password)).toEqual(abilities);
    expect(await grantsOfReports()).toEqual(["'analyst'", ...privileges].sort());
  }

  it('a first deploy creates the accounts, and leaves a grant due whose database is missing', async () => {
    const { cluster } = stage();
    setPasswords(FIRST);
    declare(teamWith([READ]));
    expect(waitingOf(await cluster.deploy())).toEqual(['E_GRANT_WAITS']);
    expect(waitingOf(await cluster.run('status'))).toEqual(['E_GRANT_WAITS']);

    for (const statement of [
      'CREATE DATABASE sales',
      createTable('sales.orders'),
      "CREATE USER ann IDENTIFIED BY 'hers'",
      `GRANT ${READ} TO USER ann`,
    ])
      await sql(statement);
    expect(titlesOf(await cluster.deploy())).toEqual([
      `grant to the role analyst (held by reports): ${READ}`,
    ]);
    await expectReports(FIRST, ['read'], [READ]);
    expect((await cluster.deploy()).outcome).toBe('unchanged');
  });

  it('a grant and its revocation restart no node, and an outdated checkout brings nothing back', async () => {
    const { cluster } = stage();
    const containers = await cluster.containers();
    declare(teamWith([READ, WRITE, LATER]));
    expect(waitingOf(await cluster.deploy())).toEqual(['E_GRANT_WAITS']);
    await expectReports(FIRST, ['read', 'write'], [READ, WRITE]);

    declare(teamWith([READ]));
    expect(titlesOf(await cluster.deploy())).toEqual([
      `revoke from the role analyst (held by reports): ${WRITE}`,
    ]);

    git('checkout', '-q', 'HEAD^');
    expect(codesOf(await cluster.run('deploy'))).toEqual(['E_NOT_A_DESCENDANT']);
    git('checkout', '-q', 'main');
    await expectReports(FIRST, ['read'], [READ]);
    expect(await cluster.touchedSince(containers)).toEqual([]);
  });

  it('a step that StarRocks refuses has failed, and holds no other step back', async () => {
    const { cluster } = stage();
    const bi = { ...resource_groups.bi, cpu_weight: 100_000 };
    declare({ ...teamWith([READ, WRITE]), resource_groups: { bi } });
    const { outcome, steps } = await cluster.run('deploy');
    expect([outcome, steps.map(step => step.outcome)]).toEqual(['failed', ['failed', 'done']]);
    await expectReports(FIRST, ['read', 'write'], [READ, WRITE]);

    declare(teamWith([READ]));
    await cluster.deploy();
  });

  it('changes by hand are drift, which a deploy undoes', async () => {
    const { cluster } = stage();
    for (const statement of [
      'GRANT user_admin TO USER reports',
      'SET DEFAULT ROLE user_admin TO reports',
      "ALTER USER reports IDENTIFIED BY 'mine'",
    ])
      await sql(statement);
    expect(await abilitiesOf('reports', 'mine')).toEqual(['administer']);

    const drift = await cluster.run('drift');
    expect([drift.outcome, drift.waves.flatMap(({ steps }) => steps).length]).toEqual([
      'differs',
      3,
    ]);
    await cluster.deploy();
    await expectReports(FIRST, ['read'], [READ]);
    expect(await abilitiesOf('reports', 'mine')).toEqual(['no login']);
  });

  it('a deploy sets a new password, which an outdated or a missing variable does not undo', async () => {
    const { cluster } = stage();
    setPasswords(SECOND);
    const changed = await cluster.deploy();
    expect(await abilitiesOf('reports', FIRST)).toEqual(['no login']);

    setPasswords(FIRST);
    expect(waitingOf(await cluster.deploy())).toEqual(['E_SECRET_OUTDATED']);
    setPasswords('');
    expect((await cluster.deploy()).findings.map(({ message }) => message).join()).toContain(
      'lacks REPORTS_PASSWORD',
    );
    setPasswords(SECOND);
    await expectReports(SECOND, ['read'], [READ]);

    const files = await Promise.all(
      cluster.hosts.map(host =>
        host.run(`find ${host.deployDir}/log ${host.deployDir}/state -type f -exec cat {} +`),
      ),
    );
    const written = [
      JSON.stringify(changed),
      git('log', '-p'),
      ...files.map(({ stdout }) => stdout),
    ].join('\n');
    expect(written).toContain('ALTER USER');
    expect([FIRST, SECOND].flatMap(formsOf).filter(form => written.includes(form))).toEqual([]);
  });

  it('the next deploy finishes a killed one, and the revert drops its user', async () => {
    const { cluster } = stage();
    declare(teamWith([READ, WRITE], { reports, loader }));
    await killedAt(cluster.project, /create the user loader[\s\S]*create the user loader/);
    await becomes(async () => (await cluster.run('drift')).outcome === 'locked', false);
    await cluster.deploy();
    await expectReports(SECOND, ['read', 'write'], [READ, WRITE]);
    expect(await abilitiesOf('loader', OF_LOADER)).toEqual(['write']);

    git('revert', '--no-commit', 'HEAD');
    cluster.project.commit('revert');
    expect(titlesOf(await cluster.deploy())).toContain(`drop the user loader, with ${WRITE}`);
    await expectReports(SECOND, ['read'], [READ]);
    expect(await abilitiesOf('loader', OF_LOADER)).toEqual(['no login']);
    expect(await abilitiesOf('ann', 'hers')).toEqual(['read']);
  });

  it('after a restore, a deploy brings the password back', async () => {
    const { cluster } = stage();
    expect(problemsOf(await cluster.run('backup'))).toEqual([]);
    await cluster.wipe();
    // Without its variable, the deploy does not create the user, so the restore does.
    setPasswords('');
    expect(waitingOf(await cluster.run('deploy'))).toContain('E_SECRET_MISSING');
    expect(problemsOf(await cluster.project.restore('all'))).toEqual([]);
    expect(await abilitiesOf('reports', SECOND)).toEqual(['no login']);

    setPasswords(SECOND);
    await cluster.deploy();
    await expectReports(SECOND, ['read'], [READ]);
    expect((await cluster.deploy()).outcome).toBe('unchanged');
  });
}
