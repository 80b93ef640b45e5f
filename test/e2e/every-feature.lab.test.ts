import * as fc from 'fast-check';
import { afterAll, afterEach, expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { findScheduledWork } from '#deploy/run/windows/scheduled-deploy.ts';
import { query } from '../faults/ask.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { patience } from '../lab/real-images.ts';
import { importProxies, importTools } from '../lab/tool-images.ts';
import { SEED } from '../seed.ts';
import { PATIENT_PLANNER } from './backup-commands.ts';
import { column, problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const FEATURES = [
  'password',
  'deploy user',
  'TLS',
  'backups',
  'proxy',
  'monitoring',
  'filter',
  'window',
  'run_as',
] as const;
type Feature = (typeof FEATURES)[number];

const [ORDER = []] = await fc.sample(
  fc.shuffledSubarray([...FEATURES], { minLength: FEATURES.length }),
  {
    numRuns: 1,
    seed: SEED,
  },
);

const version = storyRelease();
const PASSWORD = 'of root and of deploys';
const KEYSTORE = '/etc/starrocks/keystore.p12';

/** The window opens 12 hours after the story begins. */
const HOUR_MS = 3_600_000;
const opensAtMs = Math.floor(Date.now() / 60_000) * 60_000 + 12 * HOUR_MS;
const WINDOW = `${[opensAtMs, opensAtMs + 3 * HOUR_MS].map(ms => new Date(ms).toISOString().slice(11, 16)).join('-')} UTC`;

/** Two machines are the fewest with a filter between them. The first has the FE, and the second the proxy and the monitoring. */
describeInLab(`every feature, in the order of the seed ${SEED}`, () => {
  let cluster: LabCluster;
  let s3: BackupBucket;
  const added = new Set<Feature>();
  const hasPassword = (): boolean => added.has('password') || added.has('deploy user');

  inOwnLab({ machines: 2, version }, async (made, lab) => {
    [cluster, s3] = [made, await startBackupBucket(lab)];
    cluster.project.env = { ...s3.env, KEYSTORE_PASSWORD: 'changeit' };
    await importTools(lab);
    await importProxies(lab);
    await must(
      cluster.host(0),
      `mkdir -p /etc/starrocks && cd /etc/starrocks &&
      openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db -days 365 -keyout key.pem -out cert.pem 2>/dev/null &&
      openssl pkcs12 -export -inkey key.pem -in cert.pem -out ${KEYSTORE} -passout pass:changeit && chmod 644 ${KEYSTORE}`,
    );
  });

  afterEach(() => void vi.restoreAllMocks());
  afterAll(() => s3?.stop());

  function declare(defaults: object = {}): void {
    const second = cluster.host(1).address;
    if (hasPassword()) cluster.project.env['STARROCKS_PASSWORD'] = PASSWORD;

    cluster.declare({
      firewall: added.has('filter'),
      host: (_, index) => (index === 1 ? { fe: 'none' } : {}),
      defaults: {
        ...defaults,
        ...(added.has('run_as') && { run_as: '1000' }),
        ...(added.has('TLS') && {
          fe_files: { 'keystore.p12': KEYSTORE },
          fe_secrets: {
            ssl_keystore_password: 'KEYSTORE_PASSWORD',
            ssl_key_password: 'KEYSTORE_PASSWORD',
          },
          fe_conf: { ssl_keystore_location: '/opt/starrocks/fe/conf/keystore.p12' },
        }),
      },
      more: {
        allow_outage: true,
        starrocks: {
          version,
          password: hasPassword(),
          ...(added.has('deploy user') && { user: 'starrocks_ha' }),
        },
        ...(added.has('backups') && { backup: s3.backup }),
        ...(added.has('proxy') && { clients: { hosts: [second] } }),
        ...(added.has('monitoring') && { monitoring: { host: second } }),
        ...(added.has('window') && { restart_window: WINDOW }),
      },
    });
  }

  const asRoot = (statement: string) =>
    query(cluster.host(0).address, statement, {
      password: hasPassword() ? PASSWORD : '',
      tls: added.has('TLS'),
      limitMs: patience(30_000),
    });

  function expectGreen(report: RunReport): RunReport {
    const said = [
      ...problemsOf(report),
      ...report.findings.map(({ kind, found }) => `${kind}: ${found}`),
    ];
    expect(exitCodeOfReport(report), `${report.mode}: ${said.join('; ')}`).toBe(0);
    return report;
  }

  /** Does what `deploy --only-waiting` does when the window opens. Returns null if no step waits. */
  async function runWindow(): Promise<RunReport | null> {
    const realNow = Date.now;
    const aheadMs = opensAtMs - realNow();
    const clock = vi.spyOn(Date, 'now').mockImplementation(() => realNow() + aheadMs);

    const work = await findScheduledWork(cluster.project.input('deploy'), cluster.project.env);
    const report =
      work.kind === 'idle'
        ? null
        : await cluster.run('deploy', { ...work.input, windowUse: 'only-waiting' });
    clock.mockRestore();
    return report;
  }

  /** Deploys, and does what an exit code of 2 asks for: it grants the printed roles, or waits for the window. */
  async function deployUntilGreen(): Promise<void> {
    let report = await cluster.run('deploy');

    const missingRoles = report.findings.find(({ kind }) => kind === 'backup-roles-missing');
    if (missingRoles !== undefined) {
      expect([
        exitCodeOfReport(report),
        ORDER.indexOf('backups') > ORDER.indexOf('deploy user'),
      ]).toEqual([2, true]);
      for (const [statement] of missingRoles.hint.matchAll(/(GRANT|SET) [^;]+/g))
        await asRoot(statement);
      report = await cluster.run('deploy');
    }

    const waitsForWindow = report.waiting?.some(({ code }) => code === 'E_WINDOW') === true;
    expectGreen(waitsForWindow ? ((await runWindow()) ?? report) : report);
  }

  /** The stand-in of Prometheus scrapes nothing, so its machine asks each target. */
  async function expectMonitoring({ tools = [] }: RunReport): Promise<void> {
    expect(new Set(column(tools, 'State'))).toEqual(new Set(['answers']));

    const host = cluster.host(1);
    const folder = `${host.deployDir}/conf/prometheus`;
    const groups: { targets: string[] }[] = parse(await must(host, `cat ${folder}/targets.yml`));
    const targets = groups.flatMap(group => group.targets);
    expect(targets).toHaveLength(3);
    const login = `-u "starrocks_ha_metrics:$(cat ${folder}/password)"`;
    for (const target of targets)
      expect(
        await must(host, `curl -sf -m 20 --noproxy '*' ${login} http://${target}/metrics`),
      ).toContain('starrocks_');
    if (added.has('backups'))
      expect(await must(host, `cat ${folder}/backups.yml`)).toContain('record:');
  }

  async function runStandingJobs(): Promise<void> {
    if (added.has('backups')) {
      const backup = expectGreen(await cluster.run('backup'));
      expect(backup.results).toContainEqual({ item: 'table', name: 'sales.orders', kind: 'saved' });
      expectGreen(await cluster.project.run('backup', { prove: true }));
    }
    if (added.has('window')) expect(await runWindow()).toBeNull();

    const drift = expectGreen(await cluster.run('drift'));
    if (added.has('monitoring')) await expectMonitoring(drift);
  }

  it('begins with none of them, and a table', async () => {
    declare();
    await deployUntilGreen();
    await asRoot(PATIENT_PLANNER);
    await asRoot('CREATE DATABASE sales');
    await asRoot(
      'CREATE TABLE sales.orders (id BIGINT NOT NULL) PRIMARY KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 1 PROPERTIES ("replication_num" = "2")',
    );
    await asRoot('INSERT INTO sales.orders VALUES (7)');
  });

  it.each(ORDER)('adds %s, and every standing job runs', async feature => {
    added.add(feature);
    declare();

    await deployUntilGreen();

    await runStandingJobs();
  });

  it('restarts a node in the window with all of them', async () => {
    const before = await cluster.containers();
    declare({ fe_env: { ZONE: 'a' } });
    expect(exitCodeOfReport(await cluster.run('deploy'))).toBe(2);
    expect(await cluster.touchedSince(before)).toEqual([]);

    const report = await runWindow();

    expect(report && expectGreen(report).outcome).toBe('changed');
    expect(await cluster.touchedSince(before)).toEqual([`${cluster.host(0).address} starrocks-fe`]);
    await runStandingJobs();
  });

  epilogue(() => cluster);
});
