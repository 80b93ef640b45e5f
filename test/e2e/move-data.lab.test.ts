import { afterAll, beforeAll, expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import {
  becomes,
  codesOf,
  column,
  laterOf,
  type Machine,
  problemsOf,
  titlesOf,
} from './cluster.ts';
import { killedAt } from './killed-runner.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();
const ON_DISK = {
  host: () => ({
    be: { storage: [{ path: '/data1/be' }] },
    folders: { fe_meta: '/data1/fe/meta' },
  }),
};

async function mountsOf(hosts: readonly Machine[]): Promise<string[]> {
  const format = '{{range .Mounts}}{{.Destination}} {{.Source}}{{"\\n"}}{{end}}';
  const seen = await Promise.all(
    hosts.map(host => host.run(`docker inspect --format '${format}' starrocks-fe starrocks-be`)),
  );
  return seen.flatMap(({ stdout }) =>
    stdout
      .split('\n')
      .filter(line => /\/(fe\/meta|be\/storage) /.test(line))
      .map(line => line.split(' ')[1] ?? ''),
  );
}

const PHASES = [
  /copy the data of starrocks-be/,
  /move the data of starrocks-be/,
  /rename the old data folder of starrocks-be/,
  /move the data of starrocks-fe/,
];

/** Three machines get a second disk. */
describeInLab('a cluster whose data is on the root disk', () => {
  let lab: Lab;
  let cluster: LabCluster;

  const everywhere = (command: string) => Promise.all(lab.hosts.map(host => host.run(command)));

  beforeAll(async () => {
    lab = await startLab({ hosts: 3, docker: true });
    await importStarRocks(lab, version);
    cluster = new LabCluster(lab, { version });
    cluster.declare();
    await cluster.deploy();
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });

  it('is warned of a move to the root disk, and refuses it where other machines or /etc/fstab show a missing disk', async () => {
    await everywhere('mkdir /data1');
    cluster.declare(ON_DISK);
    const before = await cluster.containers();
    const warned = await cluster.run('plan');
    expect([problemsOf(warned), laterOf(warned)]).toEqual([[], []]);
    expect(JSON.stringify(warned)).toContain('on the root disk');
    const others = lab.hosts.slice(1);
    await Promise.all(others.map(host => host.run('mount -t tmpfs tmpfs /data1')));
    const { problems, waiting = [] } = await cluster.run('plan');
    const missing = [...problems, ...waiting].filter(({ code }) => code === 'E_NOT_MOUNTED');
    expect(missing.map(({ host }) => host)).toEqual([lab.host(0).address]);
    await Promise.all(others.map(host => host.run('umount /data1')));
    await everywhere("echo 'tmpfs /data1 tmpfs nofail 0 0' >>/etc/fstab");
    expect(new Set(codesOf(await cluster.run('deploy')))).toEqual(new Set(['E_NOT_MOUNTED']));
    expect([
      await cluster.containers(),
      (await everywhere('ls /data1')).map(({ stdout }) => stdout),
    ]).toEqual([before, ['', '', '']]);
    await everywhere('mount /data1');
  });

  it('moves its data to another disk, although a run is killed in each phase', async () => {
    const ids = await cluster.clusterIds();
    cluster.declare(ON_DISK);
    for (const phase of PHASES) await killedAt(cluster.project, phase);
    const report = await cluster.deploy();
    expect([report.outcome, laterOf(report)]).toEqual(['changed', []]);
    expect(column(report.backends, 'Alive')).toEqual(['true', 'true', 'true']);
    expect(column(report.frontends, 'Alive')).toEqual(['true', 'true', 'true']);
    expect(new Set(column(report.frontends, 'ClusterId'))).toEqual(new Set(ids));
    const folders = lab.hosts.flatMap(() => ['/data1/fe/meta', '/data1/be']);
    expect((await mountsOf(lab.hosts)).sort()).toEqual(folders.sort());
  });

  it('keeps the old data folders with the suffix .moved after the move, and has nothing left to do', async () => {
    for (const host of lab.hosts) {
      const { stdout } = await host.run(`cd ${host.deployDir}/data && ls -d fe/meta* be/storage*`);
      expect(stdout.trim().split('\n')).toEqual(['be/storage.moved', 'fe/meta.moved']);
    }
    const report = await cluster.run('deploy');
    expect([report.outcome, titlesOf(report), problemsOf(report)]).toEqual(['unchanged', [], []]);
  });

  it('has every row that it acknowledged during the move, on all replicas', async () => {
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
  });

  it('starts no BE on the empty folder that a disk leaves when it is not mounted after a reboot', async () => {
    const [, , third] = lab.hosts;
    await third?.kill();
    await third?.boot();
    const log = async () =>
      (await third?.run('docker logs --tail 5 starrocks-be 2>&1'))?.stdout.includes('NOT STARTED');
    await becomes(log, true);
    await third?.run(`cd ${third.deployDir} && docker compose up -d`);
    await becomes(log, true);
    expect((await third?.run('ls /data1/be'))?.stdout).toBe('');
  });
});
