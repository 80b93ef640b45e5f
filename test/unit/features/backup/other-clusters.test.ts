import { describe, expect, it } from 'vitest';
import { checkBackupStatus } from '#deploy/features/backup/backup-status.ts';
import {
  type Backup,
  markBackupsOfOtherClusters,
} from '#deploy/features/backup/decide/manifest.ts';
import { parseExternalBackupSource } from '#deploy/remote/repository/external-backups.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import {
  clusterWithBucket,
  desired,
  fe,
  manifests,
  nobody,
  optionsOf,
  own,
  play,
  restored,
  run,
  s3,
  starrocks,
} from './cluster-with-bucket.ts';

clusterWithBucket();

const options = () => optionsOf(new AbortController().signal, false, nobody);

/** Makes a backup as the cluster with this id. @returns its name */
async function backUpAs(id: string): Promise<string> {
  play.id = id;
  expect((await run()).problems).toEqual([]);
  return (await manifests())[0]?.name ?? '';
}

describe('clusters with the same name that share a backup folder', () => {
  it('each delete only their own backups, and restore their own newest', async () => {
    play.keep = 1;
    const production = await backUpAs('1');
    const [proven, , drill] = [await backUpAs('2'), await backUpAs('2'), await backUpAs('2')];
    expect((await manifests()).map(({ name }) => name)).toEqual([drill, proven, production]);
    play.id = '1';
    expect((await restored({ scopeText: 'hr.people' }, { dryRun: true })).headline).toContain(
      production,
    );
  });

  it('a recreated cluster reports no backup of its own, and can restore that of the lost cluster', async () => {
    const lost = await backUpAs('1');
    play.id = '2';
    const { findings } = await checkBackupStatus(
      { ...options(), mode: 'status' },
      new ClusterMachines(options()),
    );
    expect(findings).toMatchObject([{ kind: 'no-new-backup', found: 'none' }]);
    expect(await restored({ scopeText: 'hr.people' })).toMatchObject({
      problems: [],
      dangers: expect.arrayContaining([
        expect.stringMatching(`^Another cluster of this name.* ${lost}`),
      ]),
    });
  });

  it('a new cluster refuses to choose between the backups of two others without --from', async () => {
    const production = await backUpAs('1');
    await backUpAs('2');
    play.id = '3';
    expect((await restored({ scopeText: 'hr.people' })).problems).toMatchObject([
      {
        code: 'E_RESTORE',
        detail: expect.arrayContaining([`  npm run restore -- hr.people --from ${production}`]),
      },
    ]);
    expect((await restored({ scopeText: 'hr.people', backupName: production })).problems).toEqual(
      [],
    );
  });
});

it('a backup without a cluster id counts as ours only if its metadata came from an FE that was our member then', () => {
  const backup = { name: '20261224T010000Z', metadata: { host: '10.0.0.1' } } as Backup;
  const isForeign = (host: string, joined: string) =>
    markBackupsOfOtherClusters([backup], {
      id: '1',
      frontends: [{ host, name: `${host}_9010_${Date.parse(joined)}` }],
    })[0]?.foreign;
  expect([
    isForeign('10.0.0.1', '2026-12-01'),
    isForeign('10.0.0.1', '2026-12-25'),
    isForeign('10.0.0.2', '2026-12-01'),
  ]).toEqual([undefined, true, true]);
});

describe('the backups of another cluster', () => {
  const keys = () => ({
    RESTORE_ACCESS_KEY: s3.reader.access_key,
    RESTORE_SECRET_KEY: s3.reader.secret_key,
  });

  it('can be restored with read-only keys, and the repository with those keys is dropped afterwards', async () => {
    await backUpAs('1');
    const before = own();
    const from = `s3://starrocks/${play.folder}/${desired.cluster}`;
    const staging = { ...desired, cluster: 'staging' };
    const externalBackups = parseExternalBackupSource(from, staging, {
      ...keys(),
      RESTORE_ENDPOINT: s3.endpoint,
    });
    starrocks.foundAnew();
    [play.id, fe.statements.length] = ['2', 0];
    const more = { desired: { ...options().desired, cluster: staging }, service_secrets: {} };
    const report = await restored(
      { scopeText: 'hr', backupName: from },
      { ...more, ...(externalBackups && { externalBackups }) },
    );
    expect([report.problems, starrocks.rowCounts]).toEqual([[], { hr: { people: 7 } }]);
    expect(report.dangers.join()).not.toContain('bucket');
    expect(fe.statements.filter(sql => sql.includes('REPOSITORY '))).toEqual([
      expect.stringMatching(
        `^CREATE REPOSITORY \`backup_${desired.cluster}\` .*${s3.reader.secret_key}`,
      ),
      `DROP REPOSITORY \`backup_${desired.cluster}\``,
    ]);
    expect(own()).toEqual(before);
  });

  it('are looked for at AWS if only a region is set, even if this cluster uses another endpoint', () => {
    const env = { ...keys(), RESTORE_REGION: 'eu-west-3' };
    const source = parseExternalBackupSource('s3://backups/shop', options().desired.cluster, env);
    expect(source?.properties).toEqual({ 'aws.s3.region': 'eu-west-3' });
  });

  it("are addressed by their s3:// folder, and use this cluster's S3 endpoint by default", () => {
    const { cluster } = options().desired;
    expect(parseExternalBackupSource('20261224T010000Z', cluster, {})).toBeNull();
    expect(
      parseExternalBackupSource('s3://backups/a/b/shop/20261224T010000Z/', cluster, keys()),
    ).toMatchObject({
      location: 's3://backups/a/b',
      cluster: 'shop',
      backupName: '20261224T010000Z',
      properties: { 'aws.s3.endpoint': s3.endpoint },
    });
    expect(parseExternalBackupSource('s3://backups/shop', cluster, keys())).toMatchObject({
      location: 's3://backups',
      backupName: '',
    });
    expect(() => parseExternalBackupSource('s3://backups', cluster, keys())).toThrow(
      'is neither the name of a backup',
    );
    expect(() => parseExternalBackupSource('s3://backups/shop', cluster, {})).toThrow(
      'has no keys for the backups of shop',
    );
    expect(() => parseExternalBackupSource('s3://backups/shop', desired, keys())).toThrow(
      'does not know which service',
    );
  });
});
