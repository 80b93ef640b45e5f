import { afterAll, beforeAll, expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { storyRelease } from '../lab/real-images.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { type Cluster, problemsOf } from './cluster.ts';
import { LabCluster } from './lab-cluster.ts';

const version = storyRelease('4.1.8');

/** What a person would miss. */
async function treasures(cluster: Cluster): Promise<object> {
  const ask = (sql: string) => cluster.sql(cluster.host(0), sql);
  return {
    rows: await ask('SELECT COUNT(DISTINCT id) AS found FROM sales.orders WHERE id <= 99'),
    grants: await ask("SHOW GRANTS FOR 'ann'@'%'"),
  };
}

describeInLab('backups on real machines', () => {
  let lab: Lab;
  let cluster: LabCluster;
  let s3: S3Server;

  beforeAll(async () => {
    lab = await startLab({ hosts: 2, docker: true });
    await importStarRocks(lab, version, { ...QUICK, STANDIN_TABLES: 'none' });
    cluster = new LabCluster(lab, { version });
    // The machines reach this one at the first address of their network.
    s3 = await startS3({ address: lab.subnet.replace('.0/24', '.1'), bucket: 'backups' });
  });

  afterAll(async () => {
    await s3?.stop();
    cluster?.remove();
    await lab?.stop();
  });

  it('all machines are lost, and new ones have every row and grant', async () => {
    cluster.project.env = { BACKUP_ID: s3.keys.access_key, BACKUP_KEY: s3.keys.secret_key };
    const backup = {
      ...{ location: 's3://backups/lab', properties: { 'aws.s3.endpoint': s3.endpoint } },
      secrets: { 'aws.s3.access_key': 'BACKUP_ID', 'aws.s3.secret_key': 'BACKUP_KEY' },
    };
    cluster.declare({ more: { backup } });
    await cluster.deploy();
    for (const statement of [
      'CREATE DATABASE sales',
      'CREATE TABLE IF NOT EXISTS sales.orders (id BIGINT) PROPERTIES ("replication_num" = "1")',
      ...[7, 8, 9].map(id => `INSERT INTO sales.orders VALUES (${id})`),
      "CREATE USER ann IDENTIFIED BY 'hidden'",
      'GRANT SELECT ON ALL TABLES IN DATABASE sales TO USER ann',
    ])
      await cluster.sql(cluster.host(0), statement);
    const before = await treasures(cluster);
    const made = await cluster.run('backup');
    expect([made.outcome, problemsOf(made)]).toEqual(['changed', []]);
    await cluster.wipe();
    // Everything comes back only where nothing is, so no client writes here yet.
    expect((await cluster.run('deploy')).outcome).toBe('changed');
    const restored = await cluster.project.restore('all');
    expect([restored.outcome, problemsOf(restored)]).toEqual(['changed', []]);
    expect(await treasures(cluster)).toEqual(before);
    expect(restored.dangers.join()).toContain("These users cannot log in before they get new passwords: 'ann'@'%'.");
  });
});
