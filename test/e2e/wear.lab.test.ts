import { type Connection, createConnection } from 'mysql2/promise';
import { expect, it } from 'vitest';
import { driftIssue } from '#deploy/report/drift-issue.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { becomes, QUERY_PORT } from './cluster.ts';
import { LAB_DEFAULTS } from './cluster-yaml.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const KEYSTORE = '/etc/starrocks/keystore.p12';

/** Three machines, with a small disk each for metadata and data. Each trouble ends as its advice says. */
describeInLab('the health checks of a running cluster', () => {
  let cluster: LabCluster;
  inOwnLab({ machines: 3, version: storyRelease() }, own => {
    cluster = own;
  });

  const declare = ({ fe_conf = {}, be_conf = {}, fe_heap = '512M', more = {} } = {}) =>
    cluster.declare({
      more,
      defaults: {
        resources: { ...LAB_DEFAULTS.resources, fe_heap, memory: '3G' },
        folders: { fe_meta: '/meta/fe' },
        be: { storage: [{ path: '/data/be' }] },
        fe_files: { 'keystore.p12': KEYSTORE },
        fe_secrets: {
          ssl_keystore_password: 'KEYSTORE_PASSWORD',
          ssl_key_password: 'KEYSTORE_PASSWORD',
        },
        fe_conf: {
          qe_max_connection: 50,
          ssl_keystore_location: '/opt/starrocks/fe/conf/keystore.p12',
          ...fe_conf,
        },
        be_conf,
      },
    });

  const issueCertificate = (host: LabHost, days: number) =>
    must(
      host,
      `mkdir -p /etc/starrocks && cd /etc/starrocks &&
      openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db -days ${days} -keyout key.pem -out cert.pem 2>/dev/null &&
      openssl pkcs12 -export -inkey key.pem -in cert.pem -out ${KEYSTORE} -passout pass:changeit && chmod 644 ${KEYSTORE}`,
    );

  /** The stand-in has no heap and no versions, so it is told their metrics. */
  const playMetrics = (host: LabHost, kind: 'fe' | 'be', samples: object) =>
    must(
      host,
      `echo '${JSON.stringify(samples)}' | docker exec -i starrocks-${kind} sh -c 'cat >/opt/starrocks/${kind}/metrics.json'`,
    );

  const connect = (host: LabHost) =>
    createConnection({ host: host.address, port: QUERY_PORT, user: 'root' });

  const troublesOf = ({ findings, diagnoses }: RunReport): string[] =>
    [
      ...new Set([
        ...findings.flatMap(({ kind, health }) =>
          health === undefined ? [] : `${health} ${kind}`,
        ),
        ...diagnoses.flatMap(({ check }) => (check === undefined ? [] : `fail ${check}`)),
      ]),
    ].sort();

  const driftFinds = (...troubles: string[]) =>
    becomes(async () => troublesOf(await cluster.run('drift')), troubles);

  /** Waits until `drift` finds these troubles. Then all commands must find the same, and the issue must name them. */
  async function allCommandsFind(...troubles: string[]) {
    await driftFinds(...troubles);
    const reports: RunReport[] = [];
    for (const mode of ['drift', 'status', 'diagnose', 'plan'] as const)
      reports.push(await cluster.run(mode));
    expect(reports.map(troublesOf)).toEqual(reports.map(() => troubles));
    const [drift, , diagnose] = reports as [RunReport, RunReport, RunReport];
    const issue = driftIssue(drift, null, drift.ended)?.body ?? '';
    for (const trouble of troubles) expect(issue).toContain(`${trouble.split(' ')[1]}: `);
    return {
      issue,
      outcomes: reports.map(({ outcome }) => outcome),
      codes: diagnose.diagnoses.map(({ code }) => code),
    };
  }

  const ALL_PASS = ['converged', 'converged', 'converged', 'converged'];
  const ALL_FAIL = ['differs', 'failed', 'differs', 'failed'];

  async function isWellAgain() {
    await driftFinds();
    await cluster.expectAllRows();
  }

  it('report nothing on a new cluster', async () => {
    for (const host of cluster.hosts) {
      await must(
        host,
        'mkdir /meta /data && mount -t tmpfs -o size=20G meta /meta && mount -t tmpfs -o size=1G data /data',
      );
      await issueCertificate(host, host === cluster.host(1) ? 10 : 90);
    }
    cluster.project.env['KEYSTORE_PASSWORD'] = 'changeit';
    declare({ more: { accept_warnings: ['certificate'] } });
    await cluster.deploy();
    const { issue, outcomes } = await allCommandsFind();
    expect([issue, outcomes]).toEqual(['', ALL_PASS]);
  });

  it('warn of an expiring certificate until its FE has restarted with a new one', async () => {
    declare();
    const { issue, outcomes } = await allCommandsFind('warn certificate');
    expect(outcomes).toEqual(ALL_PASS);
    expect(issue).toContain(
      `The certificate of the FE on ${cluster.host(1).address} expires in 9 days.`,
    );
    await issueCertificate(cluster.host(1), 90);
    const restart = await cluster.run('restart', {
      service: 'starrocks-fe',
      hosts: [cluster.host(1).address],
      reason: 'a new certificate',
    });
    expect(restart.outcome).toBe('changed');
    await isWellAgain();
  });

  it('warn in `plan` of conf keys that the FEs and BEs do not know', async () => {
    declare({
      fe_conf: { enable_ssl: true },
      be_conf: { made_up_by_a_guide: 1, sys_log_roll_num: 5 },
    });
    const plan = await cluster.run('plan');
    expect(troublesOf(plan)).toEqual(['warn unknown-be-setting', 'warn unknown-fe-setting']);
    expect(new Set(plan.findings.map(({ found }) => found.split('know ')[1]))).toEqual(
      new Set(['enable_ssl.', 'made_up_by_a_guide.']),
    );
    declare();
    await isWellAgain();
  });

  it('warn of a filling metadata disk, and fail before the FE would stop', async () => {
    const resize = (size: string) => must(cluster.host(2), `mount -o remount,size=${size} /meta`);
    await resize('8G');
    expect((await allCommandsFind('warn meta-disk')).outcomes).toEqual(ALL_PASS);
    await resize('4G');
    expect(await allCommandsFind('fail meta-disk')).toMatchObject({
      outcomes: ALL_FAIL,
      codes: ['D_META_DISK'],
    });
    await resize('20G');
    await cluster.settles();
    await isWellAgain();
  });

  it('warn of a filling data disk, and fail when StarRocks would refuse loads', async () => {
    const fill = (percent: number) =>
      must(
        cluster.host(1),
        `rm -f /data/filler; fallocate -l $((1048576 * ${percent} / 100 - $(df -Pk /data | awk 'NR == 2 { print $3 }')))K /data/filler`,
      );
    await fill(92);
    expect((await allCommandsFind('warn disk-filling')).outcomes).toEqual(ALL_PASS);
    await fill(96);
    expect(await allCommandsFind('fail disk-full')).toMatchObject({
      outcomes: ALL_FAIL,
      codes: ['D_STORAGE_DISK'],
    });
    await must(cluster.host(1), 'rm /data/filler');
    await isWellAgain();
  });

  it('warn that an FE has few connections left while clients can still connect', async () => {
    const idle: Connection[] = [];
    try {
      while (idle.length < 40) idle.push(await connect(cluster.host(1)));
      expect((await allCommandsFind('warn connections')).issue).toMatch(
        /has \d+ of 50 connections left/,
      );
    } finally {
      for (const connection of idle) connection.destroy();
    }
    await isWellAgain();
  });

  it("warn that a user has no connection left until that user's limit is raised", async () => {
    const host = cluster.host(1);
    const setLimit = (limit: number) =>
      cluster.sql(host, `SET PROPERTY FOR 'app' 'max_user_connections' = '${limit}'`);
    await cluster.sql(host, "CREATE USER 'app' IDENTIFIED BY 'of-a-test'");
    await setLimit(5);
    const idle: Connection[] = [];
    try {
      while (idle.length < 5)
        idle.push(
          await createConnection({
            host: host.address,
            port: QUERY_PORT,
            user: 'app',
            password: 'of-a-test',
          }),
        );
      expect((await allCommandsFind('warn user-connections')).issue).toContain(
        'app has 0 of 5 connections',
      );
      await setLimit(20);
      await isWellAgain();
    } finally {
      for (const connection of idle) connection.destroy();
    }
  });

  it('warn of a tablet with many versions until tablet_max_versions is raised', async () => {
    const compaction = (threads: number) =>
      cluster.sql(
        cluster.host(0),
        `UPDATE information_schema.be_configs SET VALUE = '${threads}' WHERE NAME = 'max_compaction_concurrency'`,
      );
    const pileUpVersions = async () => {
      await compaction(0);
      const session = await connect(cluster.host(0));
      await session.query('CREATE DATABASE events');
      await session.query(
        'CREATE TABLE events.clicks (id BIGINT) DISTRIBUTED BY HASH(id) BUCKETS 1',
      );
      for (let id = 0; id < 100; id++)
        await session.query(`INSERT INTO events.clicks VALUES (${id})`);
      session.destroy();
    };
    declare({ be_conf: { tablet_max_versions: 200 } });
    await cluster.deploy();
    await (isReal
      ? pileUpVersions()
      : playMetrics(cluster.host(0), 'be', { starrocks_be_max_tablet_rowset_num: 120 }));
    expect((await allCommandsFind('warn tablet-versions')).issue).toMatch(
      /has 1\d\d of at most 200 versions/,
    );
    declare({ be_conf: { tablet_max_versions: 5000 } });
    await cluster.deploy();
    await isWellAgain();
    if (isReal) await compaction(-1);
  });

  it('name the table whose only replica is on a stopped BE, and warn of the journal kept for a stopped FE', async () => {
    const be_conf = { tablet_max_versions: 5000 };
    const fe_conf = { edit_log_roll_num: 20 };
    declare({ fe_conf, be_conf, more: { accept_warnings: ['checkpoint'] } });
    await cluster.deploy();
    const leader = await cluster.leader();
    const sql = (statement: string) => cluster.sql(leader, statement);
    await sql('ADMIN SET FRONTEND CONFIG ("tablet_sched_be_down_tolerate_time_s" = "10")');
    const holder = await cluster.createSingleReplica(leader);
    await must(holder, 'docker stop -t 1 starrocks-be');
    await must(
      cluster.hosts.find(host => host !== leader) as LabHost,
      'docker stop -t 1 starrocks-fe',
    );
    await driftFinds(
      'fail unreadable-tablets',
      'warn few-replicas',
      'warn journal-kept',
      'warn missing-replicas',
    );
    const { diagnoses } = await cluster.run('diagnose');
    expect(diagnoses).toContainEqual(
      expect.objectContaining({
        code: 'D_HEALTH',
        seen: '1 tablet has no readable replica, in scratch.single.',
      }),
    );
    await cluster.run('start', { reason: 'the advice says so' });
    await cluster.settles();
    await driftFinds('warn few-replicas');
    await cluster.sql(await cluster.leader(), 'DROP TABLE IF EXISTS `scratch`.`single` FORCE');
    await isWellAgain();
  });

  it('warn of a nearly full FE heap while the FE still answers, until a deploy raises the heap', async () => {
    const leader = await cluster.leader();
    const host = cluster.hosts.find(one => one !== leader) as LabHost;
    const session = await connect(host);
    session.on('error', () => undefined);
    await (isReal
      ? fillHeap(host, session)
      : playMetrics(host, 'fe', {
          'jvm_heap_size_bytes{type="used"}': 0.95 * 2 ** 30,
          'jvm_old_size_bytes{type="used"}': 0.92 * 2 ** 30,
        }));
    await driftFinds('warn heap');
    expect(await cluster.sql(host, 'SELECT 1')).toHaveLength(1);
    declare({ fe_heap: '768M', be_conf: { tablet_max_versions: 5000 } });
    await cluster.deploy();
    session.destroy();
    await isWellAgain();
  });
});

/**
 * Keeps texts in variables of one session until a full collection leaves 87 % of the heap, or 91 % are old. A session
 * has at most 1,024 variables.
 */
async function fillHeap(host: LabHost, session: Connection): Promise<void> {
  // An FE needs a second for a statement of this length, so it makes the copies itself.
  await session.query(`SET @filler = '${'x'.repeat(500_000)}'`);
  for (let count = 0; count < 100; count++) {
    const text = await (await fetch(`http://${host.address}:8030/metrics`)).text();
    const value = (sample: string) => Number(text.split(`\n${sample} `)[1]?.split('\n')[0]);
    const old = value('jvm_old_size_bytes{type="used"}') / value('jvm_heap_size_bytes{type="max"}');
    if (old >= (value('jvm_old_gc{type="count"}') > 0 ? 0.87 : 0.91)) return;
    for (let at = 0; at < 10; at++)
      await session.query(`SET @text_${count}_${at} = concat(@filler, '${at}')`);
  }
}
