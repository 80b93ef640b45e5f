import { expect, it } from 'vitest';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { shBlock } from '../check/examples.ts';
import { query } from '../faults/ask.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { becomes, codesOf, column, problemsOf, titlesOf } from './cluster.ts';
import { killedAt } from './killed-runner.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import {
  advisedRecoveryOf,
  commandIn,
  HOME,
  META,
  RECOVERY_DEFAULTS,
  repairIn,
} from './recovery-commands.ts';
import { CLIENT_DATABASE } from './writing-client.ts';

const FRESH = `${CLIENT_DATABASE}.fresh`;
const PASSWORD = "it's a \\ & b";

/** The blocks of commands in the manual's section on root's password. */
const passwordSteps = (): string[] => [
  shBlock('passwords.md', 'add table'),
  shBlock('passwords.md', 'enable_auth_check'),
  shBlock('passwords.md', 'ALTER USER root'),
  shBlock('passwords.md', 'nft delete'),
];

describeInLab('the worst days of one cluster', () => {
  let cluster: LabCluster;
  let [a, b, c] = [] as unknown as [LabHost, LabHost, LabHost];

  const declare = (...hosts: LabHost[]) =>
    cluster.declare({ hosts, password: true, defaults: RECOVERY_DEFAULTS });

  inOwnLab({ machines: 5, version: storyRelease(), limits: { ssh: 8 } }, made => {
    cluster = made;
    [a, b, c] = [cluster.host(0), cluster.host(1), cluster.host(2)];
    cluster.project.env = { STARROCKS_PASSWORD: PASSWORD };
    declare(a, b, c);
  });

  const sql = (host: LabHost, statement: string, password = PASSWORD) =>
    query(host.address, statement, { password, limitMs: patience(10_000) });

  const repair = (words: string) => repairIn(cluster, words);
  const advisedRecovery = (code?: string) => advisedRecoveryOf(cluster, code);

  /** @param outcome `failed` if too few BEs are left for writes */
  async function expectRecovery(
    words: string,
    outcome: 'changed' | 'failed' = 'changed',
  ): Promise<RunReport> {
    const report = await repair(words);
    expect([problemsOf(report), report.outcome, column(report.frontends, 'Role')]).toEqual([
      [],
      outcome,
      ['LEADER'],
    ]);
    await cluster.expectAllRows();
    return report;
  }

  /** A write that gets a version twice is acknowledged too, so only further writes show that the versions were right. */
  async function expectFurtherRows(count = 6): Promise<void> {
    const client = await cluster.client();
    const wanted = client.written + count;
    await becomes(async () => client.written >= wanted, true);
    await cluster.expectAllRows();
  }

  async function expectThreeFrontendsAfterDeploy(): Promise<void> {
    const report = await repair('deploy');
    expect([problemsOf(report), column(report.frontends, 'Alive')]).toEqual([
      [],
      ['true', 'true', 'true'],
    ]);
    await expectFurtherRows();
  }

  const expectNoWrites = (host: LabHost) =>
    expect(sql(host, `INSERT INTO ${CLIENT_DATABASE}.orders VALUES (1)`)).rejects.toThrow(
      'disable_load_job',
    );

  const logLines = async (host: LabHost, text: string): Promise<number> =>
    Number((await host.run(`docker logs starrocks-fe 2>&1 | grep -c '${text}'`)).stdout);

  const healthOf = async (): Promise<string[]> =>
    (await repair('status')).findings.map(({ health, kind }) => `${health} ${kind}`);

  it('`recover` refuses a cluster with a leader', async () => {
    await expectThreeFrontendsAfterDeploy();
    expect(
      codesOf(await repair(`recover --lost ${a.address},${b.address} --reason mistake`)),
    ).toEqual(['E_RECOVER']);
  });

  it('a current survivor is reset once and has all rows, although the run and the FE are killed half way', async () => {
    await Promise.all([a.kill(), b.kill()]);
    // Like the start script of an older version, this one knows no recovery.
    await must(c, `sed -i '/^ *lay_recovery_conf$/d' ${HOME}/run/bin/fe-entrypoint.sh`);
    const words = await advisedRecovery();

    await killedAt(cluster.project, /waiting until the leader shows/, undefined, words);
    await becomes(() => must(c, `cat ${META}/image/starrocks-ha.recovery`), 'hold');
    await must(c, 'docker kill starrocks-fe');
    expect(codesOf(await repair('deploy'))).toContain('E_RECOVERING');

    await expectRecovery(words, 'failed');
    expect(await logLines(c, 'group has been reset')).toBe(1);
    expect(await must(c, `ls -d ${META}.copy-*-recover/bdb | wc -l`)).toBe('1');
  });

  it('the old machines return and stay out, the leader stays, and a deploy joins their nodes', async () => {
    const before = await cluster.containers([c]);
    await Promise.all([a.boot(), b.boot()]);
    for (const host of [a, b])
      await becomes(
        async () => (await logLines(host, 'leads the cluster without this FE')) > 0,
        true,
      );
    expect(await sql(c, 'SHOW BACKENDS')).toMatchObject([{ IP: c.address }]);
    await expectThreeFrontendsAfterDeploy();
    expect(await cluster.containers([c])).toEqual(before);
  });

  it('a survivor that lagged gets the missed rows back, and takes no write until a missed table is given up', async () => {
    await must(b, 'docker stop starrocks-fe');
    await sql(
      c,
      `CREATE TABLE ${FRESH} (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 1`,
    );
    await sql(c, `INSERT INTO ${FRESH} VALUES (1)`);
    await expectFurtherRows();
    await Promise.all(
      [a, c].map(host => must(host, `docker kill starrocks-fe && rm -r ${META}/*`)),
    );

    const stopped = await repair(await advisedRecovery());
    expect(codesOf(stopped), problemsOf(stopped).join()).toEqual(['E_RECOVERY_LOSS']);
    expect(stopped.steps.find(({ title }) => title.startsWith('raise'))?.reason).toContain(
      `${CLIENT_DATABASE}.stock`,
    );
    const [loss] = stopped.problems;
    const [, tablet] =
      /1 tablet of the unknown table \d+ with 1 row \((\d+)\)/.exec(String(loss?.detail)) ?? [];
    await must(b, `ls -d ${HOME}/data/be/storage/data/*/${tablet}`);
    await expectNoWrites(b);
    expect((await repair('diagnose')).diagnoses[0]?.code).toBe('D_RECOVERING');
    await cluster.expectAllRows();

    await expectRecovery(commandIn(loss?.hint));
    await expectThreeFrontendsAfterDeploy();
  });

  it("root's lost password is reset as the manual says, and no outsider logs in meanwhile", async () => {
    await sql(b, "SET PASSWORD = PASSWORD('nobody knows this')");
    await becomes(
      async () => /Reset a lost root password/.test(JSON.stringify(await repair('status'))),
      true,
    );
    const steps = passwordSteps();
    expect(steps).toHaveLength(4);
    for (const [at, commands] of steps.entries()) {
      await must(
        a,
        `printf '%s\\n' ${shellQuote(PASSWORD)} | bash -e -o pipefail -c ${shellQuote(commands)}`,
      );
      if (at === steps.length - 1) break;
      await expect(sql(a, 'SELECT 1', '')).rejects.toThrow('ECONNREFUSED');
      await expect(sql(b, 'SELECT 1', '')).rejects.toThrow('Access denied');
      // A proxy comes from a machine of the cluster, which may be this one.
      for (const from of [a, b])
        for (const port of [9030, 8030])
          expect((await from.run(`bash -c ': </dev/tcp/${a.address}/${port}'`)).stderr).toContain(
            'refused',
          );
    }
    await becomes(async () => (await repair('status')).outcome, 'converged');
    await expect(sql(a, 'SELECT 1', '')).rejects.toThrow('Access denied');
    await expectFurtherRows();
  });

  it('two whole machines are gone for good, the leader among them, and two new ones take their place', async () => {
    await Promise.all([a.kill(), b.kill()]);
    [a, b] = [cluster.host(3), cluster.host(4)];
    declare(c, a, b);
    const words = await advisedRecovery();
    const [first] = (await repair('diagnose')).diagnoses;
    expect([first?.code, commandIn(first?.todo)]).toEqual(['D_MAJORITY_LOST', words]);
    await expectRecovery(words, 'failed');
    await expectThreeFrontendsAfterDeploy();
    await becomes(async () => (await repair('deploy')).backends.length, 3);
  });

  it('all machines get new addresses, and the newest of three journals is taken', async () => {
    await must(c, 'docker stop starrocks-fe');
    await expectFurtherRows();
    await Promise.all([a, b, c].map(host => host.kill()));
    for (const host of [a, b, c])
      host.readdress(host.address.replace(/\d+$/, last => String(Number(last) + 100)));
    await Promise.all([a, b, c].map(host => host.boot()));
    declare(c, a, b);
    const report = await expectRecovery(await advisedRecovery('E_ADDRESS_MOVED'));
    expect(titlesOf(report)).toContain(`move the metadata on ${c.address} aside`);
    await expectThreeFrontendsAfterDeploy();
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
  });

  it('`status` sees an FE that somebody has reset by hand, and that asks for no password', async () => {
    const lines = 'bdbje_reset_election_group = true\\nenable_auth_check = false\\n';
    await must(c, `printf '${lines}' >>${HOME}/conf/fe/fe.conf && docker restart starrocks-fe`);
    await becomes(
      healthOf,
      expect.arrayContaining([
        'fail two-leaders',
        'fail recovery-setting',
        'warn no-authentication',
      ]),
    );
  });
});
