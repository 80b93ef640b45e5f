import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { prepareMachines } from '#deploy/cli/prepare-machines.ts';
import { MachineExaminer } from '#deploy/run/machines/machine-examiner.ts';
import { shBlock } from '../check/examples.ts';
import { query } from '../faults/ask.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { type LabHost, users } from '../lab/lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { hasRelease, unpackRelease } from '../old-release.ts';
import { PATIENT_PLANNER } from './backup-commands.ts';
import { column, problemsOf } from './cluster.ts';
import { type Clone, outputIn, runIn } from './command-line.ts';
import { compileAfterUpdate } from './compile-after-update.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { allRowsOf } from './writing-client.ts';

const CHECK = 'folders are closed to other accounts';
const PASSWORD = 'of-root-7Kq2';
const IDS = ['1', '2', '3', '4'];
const NOBODY = 'setpriv --reuid 65534 --regid 65534 --clear-groups';
const OUTER_FOLDERS = {
  root_disk: true,
  folders: { fe_meta: '/disk/meta', fe_log: '/disk/fe-log', be_log: '/disk/be-log' },
  be: { storage: [{ path: '/disk/be' }] },
};

describeInLab('the other accounts of a machine', () => {
  let cluster: LabCluster;
  let s3: BackupBucket;

  inOwnLab({ machines: 2, version: storyRelease() }, async (made, lab) => {
    [cluster, s3] = [made, await startBackupBucket(lab)];
    cluster.project.env = { ...s3.env, STARROCKS_PASSWORD: PASSWORD };
  });

  afterAll(() => s3?.stop());

  const sql = (statement: string) =>
    query(cluster.host(0).address, statement, { password: PASSWORD, limitMs: patience(30_000) });

  /**
   * Declares an FE and a BE with folders outside of `deploy_dir`, and a second BE. One of both machines has `run_as`, and
   * its SSH user is not root, so that only sudo lets a run into the closed folders.
   */
  function declare(indexWithRunAs: number, firewall: false | 'default' = false): void {
    cluster.declare({
      firewall,
      password: true,
      host: (_, index) => ({
        ...(index === 0 ? OUTER_FOLDERS : { fe: 'none' }),
        ...(index === indexWithRunAs && { run_as: '1000', ssh: { user: users.sudo, sudo: true } }),
      }),
      more: {
        allow_outage: true,
        default_replication_num: 1,
        backup: { ...s3.backup, location: `s3://backups/lab-${indexWithRunAs}` },
      },
    });
  }

  async function loadTable(): Promise<void> {
    await sql(PATIENT_PLANNER);
    await sql('CREATE DATABASE sales');
    await sql(
      'CREATE TABLE IF NOT EXISTS sales.orders (id BIGINT NOT NULL) PRIMARY KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 2 PROPERTIES ("replication_num" = "1")',
    );
    for (const id of IDS) await sql(`INSERT INTO sales.orders VALUES (${id})`);
  }

  /** Root lists the files, so a folder that only hides their names does not count as closed. */
  async function readableOn(host: LabHost): Promise<string[]> {
    const printReadable = `sh -c 'for file; do [ ! -r "$file" ] || echo "$file"; done' sh`;
    const printed = await must(
      host,
      `find ${host.deployDir} /disk -type f 2>/dev/null | ${NOBODY} xargs ${printReadable}`,
    );
    return printed.split('\n').filter(Boolean);
  }

  const readableFiles = async (): Promise<string[]> =>
    (await Promise.all(cluster.hosts.map(readableOn))).flat();

  /** Returns the level of the check on each machine. */
  async function doctorSays(): Promise<string[]> {
    const { stdout } = await outputIn(cluster.project, ['doctor', '--json']);
    const checks: readonly { check: string; level: string }[] = JSON.parse(stdout);
    return checks.flatMap(({ check, level }) => (check === CHECK ? level : []));
  }

  /** The other fixes of `doctor --fix` would change the kernel that a lab shares with this machine. */
  async function fixOnlyFolders(): Promise<void> {
    const examiner = new MachineExaminer(await cluster.project.prepare('status'));
    try {
      const seen = await examiner.look();
      const machines = seen.machines.map(one => ({
        ...one,
        conditionResults: one.conditionResults.filter(({ name }) => name === CHECK),
      }));
      await prepareMachines(examiner, { ...seen, machines }, { yes: true, fix: true });
    } finally {
      await examiner[Symbol.asyncDispose]();
    }
  }

  async function passesRestartAndBackup(): Promise<void> {
    const before = await cluster.containers();
    expect(problemsOf(await cluster.run('restart', { reason: 'the story' }))).toEqual([]);
    expect(await cluster.touchedSince(before)).toHaveLength(3);
    expect(problemsOf(await cluster.run('backup'))).toEqual([]);

    expect(column(await sql(allRowsOf('sales.orders')), 'id').toSorted()).toEqual(IDS);
    expect(await readableFiles()).toEqual([]);
  }

  describe('a new cluster', () => {
    it('lets them read no file, and `doctor` agrees', async () => {
      declare(0);
      expect(problemsOf(await cluster.run('deploy'))).toEqual([]);
      await loadTable();

      expect(await readableFiles()).toEqual([]);
      expect(await doctorSays()).toEqual(['ok', 'ok']);
    });

    // The stand-in serves only the pages that this program reads.
    if (isReal)
      it('asks for a login on its HTTP ports as security.md says', async () => {
        const host = cluster.host(0);
        const statusOf = async (target: string): Promise<number> =>
          Number(
            await must(
              host,
              `curl --noproxy '*' -s -o /dev/null -w '%{http_code}' 'http://${host.address}:${target}'`,
            ),
          );

        for (const target of ['8030/', '8030/log', '8030/api/show_proc?path=/', '8040/varz'])
          expect(await statusOf(target), target).toBe(401);
        for (const target of [
          '8030/metrics',
          '8030/api/show_meta_info?action=SHOW_DB_SIZE',
          '8060/status',
        ])
          expect(await statusOf(target), target).toBe(200);
      });

    it("lets a log shipper read the logs and no data, after the manual's command", async () => {
      const host = cluster.host(1);
      const command = shBlock('security.md', 'setfacl')
        .replaceAll('sudo ', '')
        .replaceAll('vector', '65534');
      await must(host, command);

      const readable = await readableOn(host);
      expect(readable).toContainEqual(expect.stringContaining('/log/be/be.INFO'));
      expect(readable.filter(file => /\/(data|state\/(be|history))\//.test(file))).toEqual([]);
      expect(await doctorSays()).toEqual(['ok', 'ok']);
      await must(host, `setfacl -b ${host.deployDir} ${host.deployDir}/log/*`);
    });

    it('passes a restart and a backup, and stays closed', passesRestartAndBackup);
  });

  describe.skipIf(!hasRelease('0.10.0'))('a cluster that version 0.10.0 has deployed', () => {
    let oldProgram: string;
    let containers: readonly string[];

    beforeAll(() => {
      oldProgram = mkdtempSync(join(tmpdir(), 'starrocks-ha-source-'));
    });

    afterAll(() => rmSync(oldProgram, { recursive: true, force: true }));

    it('lets them read its journal and tablets until a deploy with this version, and its audit log after it', async () => {
      await cluster.wipe();
      await must(cluster.host(0), 'rm -rf /disk');
      unpackRelease('0.10.0', oldProgram);
      const { project } = cluster;
      const bundle = join(oldProgram, '.github/actions/deploy/dist/index.cjs');
      const oldClone: Clone = {
        folder: project.folder,
        env: project.env,
        keepKey: () => project.keepKey(),
        bundle,
      };
      declare(1, 'default');
      rmSync(project.generated, { recursive: true });
      expect(await runIn({ folder: project.folder, env: {}, bundle }, 'compile')).toMatchObject({
        code: 0,
      });
      project.commit('Compile with 0.10.0');
      const { code, screen } = await runIn(oldClone, 'deploy', '--yes');
      expect(code, screen).toBe(0);
      await loadTable();
      containers = await cluster.containers();

      // The stand-in writes no file with the metadata of tablets.
      const storageFile = isReal ? /^\/disk\/be\/meta\//m : /^\/disk\/be\/cluster_id$/m;
      const dataFiles = [/^\/disk\/meta\/bdb\//m, storageFile, /data\/be\/storage\//];
      const readableBefore = (await readableFiles()).join('\n');
      for (const file of dataFiles) expect(readableBefore).toMatch(file);

      await compileAfterUpdate(project);
      expect(problemsOf(await cluster.run('deploy'))).toEqual([]);

      const readable = (await readableFiles()).join('\n');
      for (const file of dataFiles) expect(readable).not.toMatch(file);
      expect(readable).toMatch(/fe\.audit\.log/);
      expect(await doctorSays()).toEqual(['warn', 'warn']);
    });

    it('`doctor --fix` closes the folders, and no node restarts', async () => {
      await fixOnlyFolders();

      expect(await readableFiles()).toEqual([]);
      expect(await doctorSays()).toEqual(['ok', 'ok']);
      expect(await cluster.containers()).toEqual(containers);
    });

    it('passes a restart and a backup, and stays closed', passesRestartAndBackup);
  });

  epilogue(() => cluster);
});
