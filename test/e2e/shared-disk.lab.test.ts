import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { isReal } from '../lab/real-images.ts';
import { becomes } from './cluster.ts';
import { runIn } from './command-line.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { streamLoad } from './stream-load.ts';

const DISK = '/small';
const TABLE = 'sales.orders';

/** The disk is in memory. It fills up by getting smaller, which StarRocks cannot tell from more data. */
describeInLab('one machine whose metadata and tablets share a small disk', () => {
  let cluster: LabCluster;

  inOwnLab({ machines: 1, version: storyRelease() }, made => {
    cluster = made;
  });

  const declare = (host = {}, more = {}) =>
    cluster.declare({
      host: () => ({ deploy_dir: `${DISK}/starrocks-ha`, ...host }),
      defaults: { be_conf: { report_disk_state_interval_seconds: '5' } },
      more,
    });
  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const onMachine = (script: string) => must(cluster.host(0), script);
  const setting = async (name: string) =>
    (await sql(`ADMIN SHOW FRONTEND CONFIG LIKE '${name}'`))[0]?.['Value'];
  const insert = () =>
    sql(`INSERT INTO ${TABLE} VALUES (1)`).then(
      () => 'stored',
      (error: Error) => error.message.replace(/.*(exceed limit usage).*/s, '$1'),
    );

  it('gets limits that leave room for the metadata, more labels, and no core files', async () => {
    await onMachine(`mkdir ${DISK} && mount -t tmpfs -o size=40G small ${DISK}`);
    declare();
    const { dangers } = await cluster.deploy();

    expect(dangers.join()).not.toContain('full disk');
    expect(await setting('storage_usage_hard_limit_reserve_bytes')).toBe(`${8 * 2 ** 30}`);
    expect(await setting('label_keep_max_num')).toBe('20000');
    // The image's own init runs before the start script, and keeps Docker's hard limit.
    for (const node of ['starrocks-fe', 'starrocks-be']) {
      const limits = await onMachine(
        `docker exec ${node} sh -c 'cat /proc/[0-9]*/limits 2>/dev/null | grep core'`,
      );
      expect(limits).toMatch(/size +0 +0 /);
    }

    await sql('CREATE DATABASE sales');
    await sql(`CREATE TABLE ${TABLE} (id BIGINT) DISTRIBUTED BY HASH (id) BUCKETS 1`);
    expect(await insert()).toBe('stored');
  });

  it("sets the limit again in an FE that runs with StarRocks' own, without a restart", async () => {
    const before = await cluster.containers();
    await sql('ADMIN SET FRONTEND CONFIG ("storage_usage_hard_limit_percent" = "95")');
    await sql(
      `ADMIN SET FRONTEND CONFIG ("storage_usage_hard_limit_reserve_bytes" = "${100 * 2 ** 30}")`,
    );

    await cluster.deploy();

    expect(await setting('storage_usage_hard_limit_reserve_bytes')).toBe(`${8 * 2 ** 30}`);
    expect(await cluster.touchedSince(before)).toEqual([]);
  });

  it('refuses loads while the FE still has room, and `status` says so', async () => {
    // More than a quarter is then used, and between 5 and 8 GiB are free.
    await onMachine(`fallocate -l 2200M ${DISK}/filler && mount -o remount,size=8400M ${DISK}`);

    // The stand-in shows the limits, and does not apply them.
    if (isReal) {
      await becomes(insert, 'exceed limit usage');
      expect(await streamLoad(`${cluster.host(0).address}:8030`, TABLE, '2')).toContain(
        'exceed limit usage',
      );
    }

    const { code, screen } = await runIn(cluster.project, 'status');
    expect([code, screen]).toEqual([
      1,
      expect.stringMatching(/writes:\s+the\s+health\s+check\s+disk-full\s+fails/),
    ]);
    const { findings } = await cluster.run('status');
    expect(findings.filter(({ health }) => health === 'fail').map(({ kind }) => kind)).toEqual([
      'disk-full',
    ]);
  });

  it('still reads and changes its metadata, and takes loads again when there is room', async () => {
    const [count] = await sql(`SELECT COUNT(DISTINCT id) AS found FROM ${TABLE} WHERE id <= 1`);
    expect(Number(count?.['found'])).toBe(1);
    await sql('CREATE DATABASE scratch');
    await sql('DROP DATABASE IF EXISTS scratch FORCE');

    await onMachine(`rm ${DISK}/filler && mount -o remount,size=40G ${DISK}`);
    await becomes(insert, 'stored');
    expect((await runIn(cluster.project, 'status')).code).toBe(0);
  });

  it('gets limits that also fit a large second disk, and keeps them over a restart', async () => {
    const limits = async () => [
      await setting('storage_usage_hard_limit_percent'),
      await setting('storage_usage_hard_limit_reserve_bytes'),
    ];
    const fitting = ['80', `${50 * 2 ** 30}`];
    await onMachine('mkdir /large && mount -t tmpfs -o size=1000G large /large');
    const storage = [{ path: `${DISK}/starrocks-ha/data/be/storage` }, { path: '/large/be' }];
    declare({ be: { storage } }, { allow_outage: true });

    await cluster.deploy();
    expect(await limits()).toEqual(fitting);

    const restart = await cluster.run('restart', { service: 'starrocks-fe', reason: 'the story' });
    expect([restart.problems, await limits()]).toEqual([[], fitting]);
    expect((await cluster.deploy()).steps).toEqual([]);
  });
});
