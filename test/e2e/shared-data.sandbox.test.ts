import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { column, problemsOf, titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';
import { NEXT_PATCH } from './played-releases.ts';

/** Three machines with an FE and a compute node each, and an S3 server on an address of its own. */
const cluster = await clusterInSandbox();
let s3: S3Server;
let region = 'us-east-1';

const KEYS = { S3_ID: 'of-a-test', S3_KEY: 'secret-of-the-bucket' };

const serve = (secret_key: string): Promise<S3Server> =>
  startS3({ address: '127.0.64.9', bucket: 'lake', keys: { access_key: KEYS.S3_ID, secret_key } });

beforeAll(async () => {
  s3 = await serve(KEYS.S3_KEY);
  cluster.project.env = { ...KEYS };
});

afterAll(() => s3?.stop());

const declare = (
  bucket = 'lake',
  version = RECOMMENDED_RELEASE,
  conf: Readonly<Record<string, string>> = {},
  backups = '',
): void =>
  cluster.declare({
    version,
    more: {
      default_replication_num: 1,
      ...(backups !== '' && {
        backup: {
          location: backups,
          properties: { 'aws.s3.endpoint': s3.endpoint },
          secrets: { 'aws.s3.access_key': 'S3_ID', 'aws.s3.secret_key': 'S3_KEY' },
        },
      }),
      shared_data: {
        location: `s3://${bucket}/starrocks`,
        properties: { 'aws.s3.endpoint': s3.endpoint, 'aws.s3.region': region },
        secrets: { 'aws.s3.access_key': 'S3_ID', 'aws.s3.secret_key': 'S3_KEY' },
      },
    },
    host: () => ({ cn: { be_conf: conf } }),
  });

/** Returns the titles of the steps about a service, so without uploads and notes. */
const nodes = (report: RunReport): string[] =>
  titlesOf(report).filter(title => title.includes('starrocks-'));
const running = () => cluster.hosts.flatMap(host => host.engine.containers);

describe('a cluster on object storage', () => {
  it('is not created while its bucket does not exist, or its S3 key is wrong', async () => {
    declare('nowhere');
    expect(problemsOf(await cluster.run('deploy'))).toEqual([
      expect.stringContaining('The bucket nowhere does not exist'),
    ]);
    declare();
    cluster.project.env = { ...KEYS, S3_KEY: 'another' };
    expect(problemsOf(await cluster.run('deploy'))).toEqual([
      expect.stringContaining('answers 403'),
    ]);
    cluster.project.env = { ...KEYS };
    expect(running()).toEqual([]);
  });

  it('is created with its storage volume, and compute nodes join', async () => {
    const report = await cluster.deploy();
    expect(column(report.compute_nodes ?? [], 'Alive')).toEqual(['true', 'true', 'true']);
    expect(report.backends).toEqual([]);
    const [volume] = await cluster.sql(cluster.host(0), 'DESC STORAGE VOLUME default_volume');
    expect(volume).toMatchObject({
      IsDefault: 'true',
      Location: 's3://lake/starrocks',
      Enabled: 'true',
    });
    expect(volume?.['Params']).toContain('"aws.s3.enable_path_style_access":"true"');
    await cluster.sql(cluster.host(0), 'CREATE DATABASE d');
    expect((await cluster.deploy()).outcome).toBe('unchanged');
    expect((await cluster.run('status')).outcome).toBe('converged');
  });

  it('is backed up by a cluster snapshot in the backup location', async () => {
    declare('lake', RECOMMENDED_RELEASE, {}, 's3://lake/snapshots');
    await cluster.deploy();
    const report = await cluster.run('backup');
    expect([report.outcome, problemsOf(report)]).toEqual(['changed', []]);
    expect(report.steps[0]?.reason).toMatch(/^as of \d{4}-/);
    expect((await cluster.run('status')).outcome).toBe('converged');
    declare();
  });

  it('gets a new S3 key by SQL, but only a key that can write to the bucket', async () => {
    cluster.project.env = { ...KEYS, S3_KEY: 'another' };
    expect(problemsOf(await cluster.run('deploy'))).toEqual([
      expect.stringContaining('answers 403'),
    ]);
    await s3.stop();
    s3 = await serve('another');
    expect(titlesOf(await cluster.deploy())).toEqual(['set the storage volume']);
    expect((await cluster.deploy()).outcome).toBe('unchanged');
  });

  it('keeps the new key if a deploy has the replaced one, and holds back only the properties', async () => {
    cluster.project.env = { ...KEYS };
    expect(await cluster.deploy()).toMatchObject({
      outcome: 'differs',
      steps: [],
      waiting: [
        {
          message: expect.stringMatching(/^S3_ID and S3_KEY are outdated/),
          hint: expect.stringContaining('--revert-secrets'),
        },
      ],
    });
    region = 'eu-west-1';
    declare();
    expect(await cluster.run('deploy')).toMatchObject({
      steps: [],
      waiting: [
        { code: 'E_SECRET_OUTDATED', message: expect.stringContaining('new properties') },
        { code: 'E_SECRET_OUTDATED' },
      ],
    });
    region = 'us-east-1';
  });

  it('gives the snapshots no replaced key', async () => {
    await s3.stop();
    s3 = await serve(KEYS.S3_KEY);
    declare('lake', RECOMMENDED_RELEASE, {}, 's3://lake/snapshots');
    const changes = () =>
      cluster.hosts.flatMap(
        ({ deployDir }) =>
          readFileSync(`${deployDir}/log/fe/fe.audit.log`, 'utf8').match(
            /ALTER STORAGE VOLUME .backup/g,
          ) ?? [],
      );
    expect(await cluster.run('backup')).toMatchObject({
      outcome: 'differs',
      dangers: expect.arrayContaining([
        expect.stringMatching(/are outdated.*backup.*--revert-secrets/),
      ]),
    });
    expect(changes()).toEqual([]);
  });

  it('goes back to the replaced key on purpose, and says that the snapshots lack it', async () => {
    expect(await cluster.run('deploy', { revertsSecrets: true })).toMatchObject({
      outcome: 'changed',
      record: { headline: expect.stringContaining('replaces the bucket keys (S3_ID, S3_KEY)') },
      dangers: [expect.stringContaining('gives the snapshots no new keys')],
    });
  });

  it('fails its health check while the bucket refuses, and only `diagnose` writes', async () => {
    const failing = async (mode: 'status' | 'drift') =>
      (await cluster.run(mode)).findings.filter(({ kind }) => kind === 'bucket');
    s3.fault = method => (method === 'GET' ? undefined : 403);
    expect([await failing('status'), await failing('drift')]).toEqual([[], []]);
    expect((await cluster.run('diagnose')).diagnoses).toMatchObject([{ check: 'bucket' }]);

    s3.fault = () => 403;
    for (const mode of ['status', 'drift'] as const)
      expect(await failing(mode)).toMatchObject([{ severity: 'error' }]);
    expect((await cluster.deploy()).outcome).toBe('unchanged');
    s3.fault = () => undefined;
  });

  it.each([{}, { ...KEYS, S3_KEY: 'of somebody else' }])(
    'says that the login was not tested with the keys %j',
    async env => {
      declare();
      cluster.project.env = env;
      const { advice, findings } = await cluster.run('status');
      cluster.project.env = { ...KEYS };
      expect([
        advice.filter(text => text.includes('was not tested')).length,
        findings.filter(({ kind }) => kind === 'bucket'),
      ]).toEqual([1, []]);
    },
  );

  it('moves to another server as the manual says, but not before its objects', async () => {
    const old = s3;
    old.write('starrocks/db1/rows.dat', 'rows');
    s3 = await startS3({ address: '127.0.64.10', bucket: 'lake', keys: old.keys });
    expect(problemsOf(await cluster.run('stop', { reason: 'move' }))).toEqual([]);
    declare();
    const refused = await cluster.run('deploy');
    expect(problemsOf(refused)).toEqual([
      expect.stringContaining('such as starrocks/db1/rows.dat'),
    ]);
    expect(
      refused.steps.filter(
        ({ title, outcome }) => title.includes('starrocks-cn') && outcome === 'done',
      ),
    ).toEqual([]);

    s3.write('starrocks/db1/rows.dat', 'rows');
    expect((await cluster.deploy()).headline).toContain(
      `endpoint ${old.endpoint} → ${s3.endpoint}`,
    );
    await old.stop();
    // The servers of one process share their keys, so the old one has revoked those of the new one.
    s3.addKeys(s3.keys);
  });

  it('restarts its compute nodes one after the other', async () => {
    declare('lake', RECOMMENDED_RELEASE, { be_service_threads: '65' });
    const restarts = cluster.hosts.map(({ address }) => `restart starrocks-cn on ${address}`);
    expect(nodes(await cluster.deploy())).toEqual(restarts);
  });

  it('refuses to move its data to another bucket', async () => {
    declare('other');
    expect(problemsOf(await cluster.run('deploy'))).toEqual([
      expect.stringContaining('keeps its data in s3://lake'),
    ]);
    declare();
  });

  it('is upgraded, compute nodes first, once both metadata images are on every FE', async () => {
    declare('lake', NEXT_PATCH);
    // FEs write the second image only if something has changed.
    await cluster.sql(cluster.host(0), 'CREATE DATABASE e');
    const upgrades = nodes(await cluster.deploy()).filter(title => title.startsWith('upgrade'));
    expect(upgrades.map(title => title.split(' ')[1])).toEqual([
      'starrocks-cn',
      'starrocks-cn',
      'starrocks-cn',
      'starrocks-fe',
      'starrocks-fe',
      'starrocks-fe',
    ]);
  });
});

epilogue(() => cluster);
