import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { NODE_PROCESS } from '../lab/official-images.ts';
import { hasRelease, unpackRelease } from '../old-release.ts';
import { problemsOf } from './cluster.ts';
import { runIn } from './command-line.ts';
import { compileAfterUpdate } from './compile-after-update.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const RUN = '/opt/starrocks/run';

const CAP_NET_RAW = 1n << 13n;

/** The index of each node's machine, its container, and its own folders in state/. */
const NODES = [
  [0, 'starrocks-fe', ['fe']],
  [0, 'starrocks-be', ['be']],
  [0, 'starrocks-be-1', ['be-1']],
  [1, 'starrocks-cn', ['be-cn', 'cn']],
] as const;

function story(): void {
  let cluster: LabCluster;

  inOwnLab({ machines: 2, version: storyRelease() }, made => {
    cluster = made;
    cluster.project.env = { OF_FE: 'secret-of-the-fe', OF_BE: 'secret-of-the-bes' };
  });

  const declare = (): void =>
    cluster.declare({
      firewall: 'default',
      host: (_, index) => (index === 0 ? { be: { count: 2 } } : { fe: 'none', be: 'none', cn: {} }),
      defaults: {
        run_as: '1000',
        resources: { memory: '8G', fe_heap: '512M' },
        fe_secrets: { FE_SECRET: 'OF_FE' },
        be_secrets: { BE_SECRET: 'OF_BE' },
      },
      more: { allow_outage: true, default_replication_num: 1 },
    });

  /** Returns the words that a script prints in a container, as root. */
  const printedIn = async (machine: number, container: string, script: string): Promise<string[]> =>
    (await must(cluster.host(machine), `docker exec ${container} sh -c '${script}'`))
      .split(/\s+/)
      .filter(Boolean);

  const visibleSecrets = (machine: number, container: string) =>
    printedIn(machine, container, `cd ${RUN}/state && ls */secrets`);

  const openDataFolders = (): Promise<string> =>
    must(
      cluster.host(0),
      `cd ${cluster.host(0).deployDir} && find data/*/* state/*/ -maxdepth 0 -perm /o=rwx`,
    );

  it('version 0.10.0 leaves the data open, and lets a BE read the secrets of all nodes', async () => {
    const { project } = cluster;
    const oldProgram = mkdtempSync(join(tmpdir(), 'starrocks-ha-source-'));
    unpackRelease('0.10.0', oldProgram);
    const bundle = join(oldProgram, '.github/actions/deploy/dist/index.cjs');
    declare();
    rmSync(project.generated, { recursive: true });

    expect(await runIn({ folder: project.folder, env: {}, bundle }, 'compile')).toMatchObject({
      code: 0,
    });
    project.commit('Compile with 0.10.0');
    const oldClone = {
      folder: project.folder,
      env: project.env,
      keepKey: () => project.keepKey(),
      bundle,
    };
    const { code, screen } = await runIn(oldClone, 'deploy', '--yes');
    rmSync(oldProgram, { recursive: true });

    expect(code, screen).toBe(0);
    expect(await openDataFolders()).toContain('data/fe/meta');
    expect(await visibleSecrets(0, 'starrocks-be')).toContain('fe/secrets');
  });

  it('a deploy closes the data, keeps an ACL, leaves the logs open, and restarts no node', async () => {
    const host = cluster.host(0);
    await must(host, `setfacl -m u:4711:rx ${host.deployDir}/data/fe/meta`);
    const before = await cluster.containers();

    await compileAfterUpdate(cluster.project);
    expect(problemsOf(await cluster.run('deploy'))).toEqual([]);

    expect(await openDataFolders()).toBe('');
    expect(await cluster.containers()).toEqual(before);
    const listAs = (uid: number, folder: string) =>
      must(
        host,
        `setpriv --reuid ${uid} --regid ${uid} --clear-groups ls ${host.deployDir}/${folder}`,
      );
    expect(await listAs(4711, 'data/fe/meta')).toContain('image');
    expect(await listAs(65_534, 'log/fe')).toContain('fe.log');
  });

  it('the old containers start with the new scripts', async () => {
    await must(cluster.host(0), 'docker restart starrocks-be-1');
    expect(problemsOf(await cluster.run('start', { reason: 'the story' }))).toEqual([]);
  });

  it('after `restart`, a node sees only its own state, writes no program or setting, and gains no privilege', async () => {
    expect(problemsOf(await cluster.run('restart', { reason: 'the story' }))).toEqual([]);

    for (const [machine, container, ownFolders] of NODES) {
      const writable = `for folder in ${RUN}/bin ${RUN}/conf/*; do ! touch $folder/new || echo $folder; done`;
      expect(await printedIn(machine, container, `ls ${RUN}/state`), container).toEqual(ownFolders);
      expect(await visibleSecrets(machine, container), container).toEqual([
        `${ownFolders.at(-1)}/secrets`,
      ]);
      expect(await printedIn(machine, container, writable), container).toEqual([]);
      const status = await printedIn(
        machine,
        container,
        `grep -E "^(Uid|NoNewPrivs)" ${NODE_PROCESS}/status`,
      );
      expect(status.join(' '), container).toMatch(/^Uid: 1000 .* NoNewPrivs: 1$/);
      const [, capabilities] = await printedIn(machine, container, 'grep ^CapBnd /proc/1/status');
      expect(BigInt(`0x${capabilities}`) & CAP_NET_RAW, container).toBe(0n);
    }
  });

  it('the next deploy has nothing to do', async () => {
    const { waves, problems } = await cluster.run('plan');
    expect([waves, problems]).toEqual([[], []]);
  });

  epilogue(() => cluster);
}

describeInLab('the containers and folders of an older cluster', () =>
  describe.skipIf(!hasRelease('0.10.0'))('after an update', story),
);
