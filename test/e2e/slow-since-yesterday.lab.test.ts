import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { query } from '../faults/ask.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { patience } from '../lab/real-images.ts';
import { becomes } from './cluster.ts';
import { outputIn } from './command-line.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { formsOf } from './secret-forms.ts';

const [older, newer] = storyReleases();
const PASSWORD = 'Root-Passw0rd-of-the-story';
/** The person who collects the logs does not have this key. */
const BUCKET_KEY = 'bucket/Key+of-an-analyst';

describeInLab('a cluster that has been slow since yesterday', () => {
  let cluster: LabCluster;
  const declare = (version: string, qe_slow_log_ms: number): void =>
    cluster.declare({ version, password: true, defaults: { fe_conf: { qe_slow_log_ms } } });
  const sql = (statement: string) =>
    query(cluster.host(0).address, statement, { password: PASSWORD, limitMs: patience(30_000) });

  inOwnLab(
    { machines: 3, version: older, next: newer, limits: { ssh: 20, query: 30 } },
    async made => {
      cluster = made;
      cluster.project.env = {
        STARROCKS_PASSWORD: PASSWORD,
        GIT_AUTHOR_NAME: 'ann',
        HOSTNAME: 'laptop',
      };
      declare(older, 5000);
      await cluster.deploy();
    },
  );

  it('gets a slow query, and mistyped statements with secrets', async () => {
    await sql('SELECT sleep(6)');
    await expect(
      sql(`SELEKT * FROM FILES("fs.s3a.secret.key" = "${BUCKET_KEY}")`),
    ).rejects.toThrow();
    await expect(sql(`SELEKT '${PASSWORD}'`)).rejects.toThrow();
  });

  it('is upgraded', async () => {
    declare(newer, 5000);
    await cluster.deploy();
  });

  it('gets a setting, loses a BE to kill -9, and is changed by SQL', async () => {
    declare(newer, 3000);
    await cluster.deploy();
    const victim = cluster.host(1);
    await victim.run(
      "docker exec starrocks-be sh -c 'kill -9 $(cat /opt/starrocks/be/bin/be.pid)'",
    );
    const state =
      "docker inspect --format '{{.RestartCount}} {{.State.Health.Status}}' starrocks-be";
    await becomes(async () => (await victim.run(state)).stdout.trim(), '1 healthy');
    await cluster.settles();
    await sql('ADMIN SET FRONTEND CONFIG ("max_running_txn_num_per_db" = "777")');
  });

  it('shows all four on one screen of history, and nothing else without a run', async () => {
    const { exitCode, stdout } = await outputIn(cluster.project, ['history']);
    process.stdout.write(`\n$ starrocks-ha history\n${stdout}`);
    const lines = stdout.trimEnd().split('\n');
    expect([exitCode, lines.length <= 22, lines.filter(line => line.length > 80)]).toEqual([
      0,
      true,
      [],
    ]);
    const entries = stdout
      .split(/^\w{3} \d\d \d\d:\d\d/m)
      .map(entry => entry.replaceAll(/\s+/g, ' '));
    expect(entries).toEqual([
      '',
      expect.stringContaining('no run: max_running_txn_num_per_db 1000 → 777'),
      expect.stringContaining(`no run: starrocks-be on ${cluster.host(1).address} crashed`),
      expect.stringMatching(/qe_slow_log_ms 5000 → 3000.* by ann@laptop/),
      expect.stringMatching(`${older}.*${newer}.* by ann@laptop`),
      expect.stringContaining('bootstraps'),
    ]);
  });

  it('has a folder for support with the slow query, and without the password and the key', async () => {
    const folder = join(cluster.project.folder, 'support');
    const { exitCode, stderr } = await outputIn(cluster.project, [
      'logs',
      '--since',
      '1d',
      '--out',
      folder,
    ]);
    expect([exitCode, stderr]).toEqual([0, expect.stringContaining('own data')]);
    const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
    process.stdout.write(
      `\n$ starrocks-ha logs --since 1d --out support\n${stderr}\n${read('index.txt')}`,
    );
    expect(read(`${cluster.host(0).address}/starrocks-fe/fe.audit.log`)).toMatch(
      /\|Stmt=SELECT sleep\(6\)/i,
    );
    expect(read('index.txt')).toContain('Nothing was cut');
    const texts = readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter(name => statSync(join(folder, name)).isFile())
      .map(read);
    expect(
      [PASSWORD, BUCKET_KEY]
        .flatMap(one => formsOf(one))
        .filter(form => texts.some(text => text.includes(form))),
    ).toEqual([]);
    const onMachine = await cluster
      .host(0)
      .run(
        'cat /opt/starrocks-ha/log/fe/fe.audit.log /opt/starrocks-ha/log/fe/fe.log | grep SELEKT',
      );
    expect(
      onMachine.stdout,
      'the logs on the machine, which must have something to mask',
    ).toContain(PASSWORD);
    await sql('ADMIN SET FRONTEND CONFIG ("max_running_txn_num_per_db" = "1000")');
  });

  epilogue(() => cluster);
});
