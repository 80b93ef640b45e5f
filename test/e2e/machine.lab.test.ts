import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import type { Problem } from '#deploy/base/error.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, type LabHost, startLab, users } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { independentTests } from '../story-runner.ts';
import { codesOf, column, problemsOf } from './cluster.ts';
import type { ClusterOptions } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { copyByHand } from './first.ts';
import { imported } from './imported.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

describeInLab('a real machine', () => {
  let lab: Lab;
  let cluster: LabCluster;
  let host: LabHost;

  beforeAll(async () => {
    lab = await startLab({ hosts: 1, docker: true });
    // Images without variables of their own: adopt compares those of a container that somebody started.
    await importStarRocks(lab, version, {});
    cluster = new LabCluster(lab, { version });
    host = cluster.host(0);
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });

  /** Each message must say what to do. */
  describe('with a fault', () => {
    independentTests();

    afterEach(async () => {
      await cluster.wipe();
      await host.run('rm -rf /srv/*');
    });

    const deploy = async (options: ClusterOptions = {}): Promise<readonly Problem[]> => {
      cluster.declare(options);
      const { problems } = await cluster.run('deploy');
      for (const { message, hint } of problems) {
        expect(hint).not.toBe('');
        expect(message).not.toMatch(/\n\s+at /);
      }
      return problems;
    };

    it('fails the deploy with a hint if its Docker is stopped, and nothing is written there', async () => {
      await host.stopDocker();
      const problems = await deploy();
      await host.startDocker();
      expect(problems.map(problem => problem.code)).toContain('E_DOCKER');
      expect((await host.run('ls -A /opt')).stdout).not.toContain('starrocks-ha');
    });

    it('fails the deploy with install instructions if it has no Docker, and nothing is written there', async () => {
      const programs = '/usr/local/bin/docker /usr/bin/docker';
      await host.run(
        `for one in ${programs}; do [ ! -e $one ] || mount --bind /dev/null $one; done`,
      );
      const problems = await deploy();
      await host.run(`umount ${programs}`);
      expect(problems.map(problem => [problem.code, problem.message])).toEqual([
        [
          'E_DOCKER',
          expect.stringContaining(`cannot be used on ${host.address}: docker is not installed.`),
        ],
      ]);
      expect(problems[0]?.hint).toMatch(/^Install Docker Engine and the Compose plugin/);
      expect((await host.run('ls -A /opt')).stdout).not.toContain('starrocks-ha');
    });

    it('is refused if its host key differs from known_hosts, until that entry is replaced', async () => {
      const known = join(cluster.project.folder, 'known_hosts');
      const unpinned = { host: () => ({ ssh: { host_key: undefined } }) };
      await writeFile(known, lab.knownHosts);
      expect((await host.run('cd /etc/ssh && cp -p lab_host_key lab_host_key.old')).code).toBe(0);
      const made = await host.run(
        'cd /etc/ssh && rm lab_host_key && ssh-keygen -q -t ed25519 -N "" -f lab_host_key && kill -HUP $(pgrep -o -x sshd) && cut -d " " -f 1,2 lab_host_key.pub && ssh-keygen -l -f lab_host_key.pub',
      );
      const [key = '', print = ''] = made.stdout.split('\n');
      const [, shown = ''] = print.split(' ');
      const refused = await deploy(unpinned);
      await writeFile(known, `${host.address} ${key}\n`);
      const trusted = await cluster.run('plan');
      await host.run(
        'cd /etc/ssh && mv lab_host_key.old lab_host_key && kill -HUP $(pgrep -o -x sshd)',
      );
      await rm(known);
      expect(refused.map(problem => problem.code)).toEqual(['E_HOST_KEY_CHANGED']);
      expect(refused[0]?.message).toMatch(
        new RegExp(
          `shows the ssh-ed25519 host key ${RegExp.escape(shown)}, but known_hosts has SHA256:\\S+: another machine answers`,
        ),
      );
      expect(refused[0]?.hint).toMatch(
        /only if the machine was reinstalled: delete its lines .* `npm run trust`/,
      );
      expect([trusted.problems, trusted.outcome]).toEqual([[], 'differs']);
    });

    it('fails the deploy if it cannot pull the image, and no container is created', async () => {
      const problems = await deploy({
        more: { images: { fe: 'localhost:1/no-such-image:1.0.0' } },
      });
      expect(problems.map(problem => problem.code)).toEqual([
        expect.stringMatching(/^E_(IMAGE|REGISTRY)$/),
      ]);
      expect((await host.run('docker ps -aq')).stdout).toBe('');
    });

    it('fails the deploy with E_NOT_ROOT alone if its SSH user is not root, even if that user may use Docker', async () => {
      const options = { defaults: { deploy_dir: '/srv/starrocks', ssh: { user: users.plain } } };
      const message = expect.stringContaining(`${users.plain} is not root on ${host.address}.`);
      const problems = await deploy(options);
      expect(problems).toMatchObject([
        { code: 'E_NOT_ROOT', message, hint: expect.stringContaining('sudo: true') },
      ]);
      await host.run(`mkdir -p /srv/starrocks && usermod -aG docker ${users.plain}`);
      const permitted = await deploy(options);
      await host.run(`gpasswd -d ${users.plain} docker`);
      expect(permitted).toMatchObject([{ code: 'E_NOT_ROOT', message }]);
    });

    it('fails the deploy with a hint to run `dmesg` if its deploy folder is on a read-only disk', async () => {
      await host.run('mkdir -p /srv/fixed && mount -t tmpfs -o ro tmpfs /srv/fixed');
      const problems = await deploy({ defaults: { deploy_dir: '/srv/fixed' } });
      await host.run('umount /srv/fixed');
      expect(problems.map(problem => [problem.code, problem.message])).toEqual([
        [
          'E_READ_ONLY',
          expect.stringContaining(
            `/srv/fixed on ${host.address} is on a file system that is mounted`,
          ),
        ],
      ]);
      expect(problems[0]?.hint).toContain('`dmesg`');
      expect((await host.run('docker ps -aq')).stdout).toBe('');
    });

    it('fails the deploy if its disk is full, and no container is created', async () => {
      await host.run(
        'mkdir -p /srv/full && mount -t tmpfs -o size=64k tmpfs /srv/full && head -c 60000 /dev/zero > /srv/full/filler',
      );
      const problems = await deploy({
        defaults: { deploy_dir: '/srv/full', fe: 'none' },
        host: () => ({ fe: 'follower' }),
      });
      await host.run('umount /srv/full');
      expect(problems.map(problem => problem.code)).toEqual([
        expect.stringMatching(/^E_DISK_FULL$/),
      ]);
      expect((await host.run('docker ps -aq')).stdout).toBe('');
    });

    it('fails the deploy with the last lines of the log if its FE does not become ready in time', async () => {
      const problems = await deploy({ more: { timeouts: { fe_ready: 1 } } });
      expect(problems.map(problem => problem.code)).toEqual(['E_NOT_READY']);
      expect(problems[0]?.detail?.join('\n')).toContain('fe-entrypoint: founding the cluster');
    });
  });

  describe('with a cluster that somebody made with plain `docker run` commands', () => {
    const waits = { timeout: patience(60_000), interval: 500 };

    beforeAll(async () => {
      cluster.declare(outage);
      await copyByHand(cluster, host);
      await runByHand('fe', 'meta', '--host_type IP');
      const sql = (statement: string) => cluster.sql(host, statement);
      await vi.waitFor(() => sql(`ALTER SYSTEM ADD BACKEND '${host.address}:9050'`), waits);
      await runByHand('be', 'storage');
      await vi.waitFor(
        async () => expect(column(await sql('SHOW BACKENDS'), 'Alive')).toEqual(['true']),
        waits,
      );
      await cluster.client();
    });

    const outage = { more: { allow_outage: true } };

    async function runByHand(kind: 'fe' | 'be', data: string, more = ''): Promise<void> {
      const [there, inside] = [host.deployDir, `/opt/starrocks/${kind}`];
      const { code, stderr } = await host.run(
        `mkdir -p ${there}/data/${kind}/${data} && docker run -d --name starrocks-${kind} --network host ` +
          `--restart unless-stopped --env-file ${there}/starrocks-${kind}.env ` +
          `-v ${there}/conf/${kind}/${kind}.conf:${inside}/conf/${kind}.conf ` +
          `-v ${there}/data/${kind}/${data}:${inside}/${data} ` +
          `starrocks/${kind}-ubuntu:${version} ${inside}/bin/start_${kind}.sh --logconsole ${more}`,
      );
      expect(code, stderr).toBe(0);
    }

    it('is left alone by a deploy, which suggests `adopt`', async () => {
      const before = await cluster.containers();
      const report = await cluster.run('deploy');
      expect([report.outcome, codesOf(report)]).toEqual(['refused', ['E_FOREIGN_STARROCKS']]);
      expect(report.problems[0]?.hint).toContain('adopt');
      expect(await cluster.containers()).toEqual(before);
    });

    it('is imported into a complete cluster.yaml, with which it can be adopted', async () => {
      const before = await cluster.containers();
      const { clusterYaml, notes } = await imported(cluster, lab.knownHosts);
      expect(notes).toEqual([]);
      cluster.project.compile(clusterYaml.replace('cluster: starrocks', 'cluster: lab'));
      const report = await cluster.run('adopt', { dryRun: true, reason: 'a test' });
      expect([report.problems, report.waves.at(-1)?.steps.length]).toEqual([[], 2]);
      expect(await cluster.containers()).toEqual(before);
    });

    it('is not adopted while its fe.conf differs from cluster.yaml, and the error names the setting', async () => {
      cluster.declare({ ...outage, defaults: { fe_conf: { qe_slow_log_ms: '777' } } });
      const report = await cluster.run('adopt', { reason: 'a test' });
      expect(report.outcome).toBe('refused');
      expect(problemsOf(report).join()).toContain(
        'fe.conf: qe_slow_log_ms is unset instead of 777',
      );
    });

    it('is adopted without a restart when nothing differs, and then matches cluster.yaml', async () => {
      cluster.declare(outage);
      const before = await cluster.containers();
      const report = await cluster.run('adopt', { reason: 'from hand to git' });
      expect([report.outcome, report.problems]).toEqual(['changed', []]);
      expect((await cluster.deploy()).outcome).toMatch(/^(unchanged|changed)$/);
      expect(await cluster.containers()).toEqual(before);
      expect((await cluster.run('plan')).outcome).toBe('converged');
    });

    it('is changed by normal deploys after its adoption, and keeps its data', async () => {
      const before = await cluster.clusterIds();
      cluster.declare({
        ...outage,
        defaults: { be_conf: { load_process_max_memory_limit_percent: '20' } },
      });
      const report = await cluster.deploy();
      expect([report.outcome, column(report.backends, 'Alive')]).toEqual(['changed', ['true']]);
      expect(await cluster.clusterIds()).toEqual(before);
    });

    epilogue(() => cluster);
  });
});
