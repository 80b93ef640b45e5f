import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { becomes, codesOf, titlesOf } from './cluster.ts';
import type { ClusterOptions } from './cluster-yaml.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const NODES = 'starrocks-fe starrocks-be';
const MOUNT = 'mount --bind /disk /data1';
const reason = 'a test';

/** Each machine has a small disk for the metadata at /meta1, and a large one at /data1. /etc/fstab names neither. */
describeInLab('a cluster whose disks fill up or are missing', () => {
  let cluster: LabCluster;
  let leader: LabHost;
  let followers: readonly LabHost[] = [];
  let last: LabHost;
  let ofFirstLeader = {};

  const declare = (
    moved: readonly LabHost[],
    more: ClusterOptions['more'] = {},
    ofLast: object = {},
  ) =>
    cluster.declare({
      more,
      host: ({ address }) => ({
        be: { storage: [{ path: '/data1/be' }] },
        folders: {
          fe_meta: moved.some(one => one.address === address) ? '/data1/fe' : '/meta1/fe',
        },
        ...(address === leader?.address && ofFirstLeader),
        ...(address === last?.address && ofLast),
      }),
    });
  const reinstall = () => must(last, `docker rm -f ${NODES} && rm -rf ${last.deployDir}`);
  const rowOfLast = async () =>
    (await cluster.sql(leader, 'SHOW BACKENDS')).find(row => row['IP'] === last.address);

  inOwnLab({ machines: 3, version: storyRelease() }, async made => {
    cluster = made;
    const disks = `mkdir /disk /data1 /meta1 && ${MOUNT} && mount -t tmpfs -o size=50G meta /meta1`;
    await Promise.all(cluster.hosts.map(host => must(host, disks)));
    declare([]);
    await cluster.deploy();
    leader = await cluster.leader();
    followers = cluster.hosts.filter(host => host !== leader);
    last = followers.at(-1) ?? leader;
  });

  it('refuses to stop the only FE with free disk space, or to restart an FE whose disk is too full to start', async () => {
    const before = await cluster.containers();
    await Promise.all(followers.map(host => must(host, 'mount -o remount,size=4G /meta1')));
    const only = { reason, hosts: [leader.address], service: 'starrocks-fe' } as const;
    for (const verb of ['restart', 'stop'] as const)
      expect(codesOf(await cluster.run(verb, only))).toEqual(['E_GATE']);
    expect(codesOf(await cluster.run('restart', { reason }))).toEqual([
      'E_DISK_FULL',
      'E_DISK_FULL',
    ]);
    expect(await cluster.containers()).toEqual(before);
  });

  it('moves the metadata of two full FEs to a larger disk', async () => {
    declare(followers);
    const titles = titlesOf(await cluster.deploy());
    for (const { address } of followers)
      expect(titles).toContain(`move the data of starrocks-fe on ${address}`);
  });

  it('starts no empty BE on a reinstalled machine whose disk is not mounted, and the old BE once it is', async () => {
    const { BackendId } = (await rowOfLast()) ?? {};
    await reinstall();
    await must(last, 'umount /data1');
    await becomes(async () => (await rowOfLast())?.['Alive'], 'false');
    expect(codesOf(await cluster.run('deploy'))).toEqual(['E_NOT_MOUNTED', 'E_STORAGE_LOST']);
    expect(await must(last, 'ls /data1; docker ps -aq')).toBe('');

    // The next test finds this copy below the mount point.
    await must(
      last,
      `cp -a /disk/. /data1 && find /data1 -exec touch -h -d '1 hour ago' {} + && ${MOUNT}`,
    );
    await cluster.deploy();
    expect(await rowOfLast()).toMatchObject({ BackendId, Alive: 'true' });
  });

  it('starts no node on a stale copy of its data under the mount point, neither at boot nor after a reinstall', async () => {
    await must(last, `docker kill ${NODES} && umount /data1 && docker start ${NODES}`);
    const refusals =
      'for node in fe be; do docker logs --tail 3 starrocks-$node; done 2>&1 | grep "older copy" | wc -l';
    await becomes(async () => Number(await must(last, refusals)), 2);
    expect(codesOf(await cluster.run('deploy'))).toEqual(['E_OLDER_COPY', 'E_OLDER_COPY']);
    const { diagnoses } = await cluster.run('diagnose');
    expect(diagnoses.filter(({ code }) => code === 'D_OLDER_COPY')).toHaveLength(2);

    await reinstall();
    expect(codesOf(await cluster.run('deploy'))).toEqual(['E_OLDER_COPY', 'E_OLDER_COPY']);
    expect(await must(last, 'docker ps -aq')).toBe('');

    await must(last, MOUNT);
    await cluster.deploy();
  });

  it('stops a BE whose disk was emptied, and restarts no other BE before the leader knows what it lacks', async () => {
    // `rm -r` would race with the BE, which writes on.
    await must(last, 'mkdir /data1/gone && mv /data1/be/* /data1/gone');
    expect((await cluster.run('diagnose')).diagnoses.map(({ code }) => code)).toEqual([
      'D_DATA_LOST',
    ]);
    const stop = [`stop starrocks-be on ${last.address}`];
    for (const mode of ['plan', 'deploy'] as const) {
      const report = await cluster.run(mode);
      expect([codesOf(report), titlesOf(report)]).toEqual([['E_STORAGE_LOST'], stop]);
    }

    ofFirstLeader = { be_conf: { load_process_max_memory_limit_percent: 25 } };
    declare(followers, {}, { disks_lost: true });
    const atRestarts: ReturnType<typeof rowOfLast>[] = [];
    const report = await cluster.project.run('deploy', {}, ({ activity }) => {
      if (activity?.startsWith('restart ')) atRestarts.push(rowOfLast());
    });
    expect([codesOf(report), titlesOf(report).at(-1)]).toEqual([
      [],
      `restart starrocks-be on ${leader.address}`,
    ]);
    const { LastStartTime = '', Status = '' } = (await atRestarts[0]) ?? {};
    const reported = JSON.parse(Status).lastSuccessReportTabletsTime;
    expect(Date.parse(reported) - Date.parse(LastStartTime)).toBeGreaterThanOrEqual(50_000);
    await cluster.expectAllRows();
  });

  it('loses no row when one of two voting FEs restarts, because the leader stops before its majority is gone', async () => {
    declare(followers, { allow_outage: true }, { fe: 'observer' });
    await cluster.deploy();
    const leads = await cluster.leader();
    const hosts = cluster.hosts.flatMap(host =>
      host === leads || host === last ? [] : host.address,
    );
    const report = await cluster.run('restart', { reason, hosts, service: 'starrocks-fe' });
    expect([codesOf(report), titlesOf(report)]).toEqual([
      [],
      [
        `stop the leader on ${leads.address} first`,
        `restart starrocks-fe on ${hosts[0]}`,
        `start starrocks-fe on ${leads.address} again`,
      ],
    ]);
    await cluster.expectAllRows();
  });
});
