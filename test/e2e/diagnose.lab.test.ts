import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { $ } from 'zx';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { Diagnosis } from '#deploy/diagnose/diagnosis.ts';
import type { checkAsJson } from '#deploy/diagnose/machine-checks.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { freeze, must, showDockerDiskAsFull, silenceNameServers } from '../lab/hardship.ts';
import { type Lab, type LabHost, startLab, users } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { becomes, type Cluster, codesOf, opens } from './cluster.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

/** Causes real faults on real machines; `diagnose` must name each cause. */
describeInLab('diagnosing real machines', () => {
  let lab: Lab;
  let cluster: LabCluster;

  const host = (index: number): LabHost => cluster.host(index);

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

  const diagnoses = async (node: string): Promise<Diagnosis[]> => {
    const { diagnoses: all } = await cluster.run('diagnose');
    for (const { cause, todo } of all) {
      expect(cause).not.toBe('');
      expect(todo).not.toBe('');
    }
    return all.filter(one => one.node === node);
  };
  const codes = async (node: string): Promise<string[]> =>
    (await diagnoses(node)).map(one => one.code);
  /** Uses the checkout of a person who logs in to the last machine without sudo rights. */
  const withoutSudo = async <T>(use: (other: Cluster['project']) => Promise<T>): Promise<T> => {
    const other = new LabCluster(lab, { version });
    try {
      other.declare({
        host: one => (one === host(2) ? { ssh: { user: users.plain, sudo: true } } : {}),
      });
      return await use(other.project);
    } finally {
      other.remove();
    }
  };
  const doctor = (): Promise<ReturnType<typeof checkAsJson>[]> =>
    withoutSudo(async other => {
      const files = [
        '--cluster',
        join(other.folder, 'cluster.yaml'),
        '--generated',
        other.generated,
      ];
      const { stdout } = await $({
        env: { ...process.env, SSH_PRIVATE_KEY: lab.privateKey },
        nothrow: true,
      })`npm run --silent doctor -- --json ${files} --known-hosts ${join(other.folder, 'known_hosts')}`;
      return JSON.parse(stdout);
    });
  const eventually = (node: string, code: string) =>
    becomes(async () => (await codes(node)).includes(code), true);
  const well = () => becomes(async () => (await cluster.run('diagnose')).diagnoses, []);
  /** Waits for this diagnosis, runs the command of its advice on the machine, and answers its questions with yes. */
  const followAdvice = async (machine: LabHost, service: string, code: string): Promise<void> => {
    const node = `${machine.address}/${service}`;
    await eventually(node, code);
    const advice = (await diagnoses(node)).find(one => one.code === code)?.todo;
    await must(machine, `yes | { ${advice?.split('`')[1]}; }`);
  };

  it('finds nothing in a healthy cluster', well);

  it('advises a command for a full Docker disk that removes old releases, and no image of a stopped node', async () => {
    const images = () => must(host(1), "docker images --format '{{.Repository}}:{{.Tag}}' | sort");
    const needed = await images();
    await must(
      host(1),
      'tar -c -C /etc hostname | docker import - starrocks/be-ubuntu:3.2.0; docker stop starrocks-be',
    );
    const showRoom = await showDockerDiskAsFull(host(1));
    await followAdvice(host(1), 'starrocks-be', 'D_ENGINE_DISK');
    await showRoom();
    expect(await images()).toBe(needed);
    await must(host(1), 'docker start starrocks-be');
    await well();
  });

  it('advises a command after which an FE no longer waits for a silent name server', async () => {
    const leader = await cluster.leader();
    const machine = leader === host(1) ? host(2) : host(1);
    await must(
      machine,
      `lines=$(sed 's/^${machine.address} /127.0.1.1 /' /etc/hosts); echo "$lines" >/etc/hosts`,
    );
    const answerAgain = await silenceNameServers(machine);
    const thaw = await freeze(machine, 'starrocks-fe');
    await followAdvice(machine, 'starrocks-fe', 'D_REVERSE_LOOKUP');
    expect(await codes(`${machine.address}/starrocks-fe`)).not.toContain('D_REVERSE_LOOKUP');
    await thaw();
    await well();
    await answerAgain();
  });

  it('names an SSH user who may not use sudo', async () => {
    const { diagnoses: found } = await withoutSudo(other => other.run('diagnose'));
    expect(found.map(one => [one.node, one.code])).toEqual([[host(2).address, 'D_SUDO']]);
  });

  it('names a BE that somebody stopped, and the process that holds the port of another BE', async () => {
    await Promise.all([host(1), host(2)].map(one => one.run('docker stop starrocks-be')));
    const { stdout: pid } = await host(2).run(
      'cd /tmp; nohup python3 -m http.server 9050 >/dev/null 2>&1 & echo $!',
    );
    await opens(host(2), 9050);
    await host(2).run('docker start starrocks-be');
    const found = await cluster.run('diagnose');
    await host(1).run('docker start starrocks-be');
    // A BE that is only starting ignores the signal, because it is process 1 of its container.
    await host(2).run(`kill ${Number(pid)}; docker restart -t 1 starrocks-be`);
    expect(found.diagnoses.slice(0, 2)).toMatchObject([
      { node: `${host(1).address}/starrocks-be`, code: 'D_STOPPED' },
      {
        node: `${host(2).address}/starrocks-be`,
        code: 'D_PORT_TAKEN',
        seen: expect.stringMatching(/^port 9050 is held by python3 \(\d+\)$/),
      },
    ]);
    await well();
  });

  it('names a BE that the kernel killed for lack of memory, and storage that belongs to another cluster', async () => {
    const limited = (memory: string) =>
      host(1).run(
        `docker stop -t 1 starrocks-be; docker update --memory ${memory} --memory-swap ${memory} starrocks-be && docker start starrocks-be`,
      );
    const storageOf = (id: string) =>
      host(2).run(
        `docker stop -t 1 starrocks-be; cd /opt/starrocks-ha/data/be/storage; ${id} cluster_id; docker start starrocks-be`,
      );
    // This is less than any of its processes needs.
    await Promise.all([
      limited('8m'),
      storageOf(`cp cluster_id /root/kept; printf 424242-${version} >`),
    ]);
    await eventually(`${host(1).address}/starrocks-be`, 'D_OOM');
    await eventually(`${host(2).address}/starrocks-be`, 'D_CLUSTER_ID');
    await Promise.all([limited('2g'), storageOf('cp /root/kept')]);
    await well();
  });

  it('names a blocked network route from a BE to the leader', async () => {
    const leader = await cluster.leader();
    const other = lab.hosts.find(one => one !== leader);
    if (other === undefined) throw new Error('there is a follower');
    // Both ways are cut: a third FE that reaches all would take the lead, and the BE would be alive again.
    const routes = async (verb: 'add' | 'del') => {
      for (const one of lab.hosts)
        if (one !== other) await other.run(`ip route ${verb} unreachable ${one.address}/32`);
    };
    await routes('add');
    await eventually(`${other.address}/starrocks-be`, 'D_BLOCKED');
    const [blocked] = (await diagnoses(`${other.address}/starrocks-be`)).filter(
      one => one.code === 'D_BLOCKED',
    );
    await routes('del');
    expect(blocked?.seen).toContain(
      `${other.address} cannot reach ${leader.address}:9030 (query_port)`,
    );
    await well();
  });

  it('names a stopped Docker Engine', async () => {
    await host(1).stopDocker();
    const found = await codes(host(1).address);
    const missing = await doctor();
    await host(1).startDocker();
    expect(found).toEqual(['D_DOCKER']);
    expect(missing.filter(one => one.level === 'fail' && one.host !== 'here')).toEqual([
      expect.objectContaining({
        host: host(2).address,
        check: 'reached over SSH',
        seen: expect.stringMatching(/sudo/),
      }),
      expect.objectContaining({
        host: host(1).address,
        check: 'Docker Engine',
        mend: expect.stringMatching(/^sudo systemctl enable --now docker /),
      }),
    ]);
    await well();
  });

  describe('with an FE that does not run', () => {
    const there = '/opt/starrocks-ha';
    const meta = `${there}/data/fe/meta`;
    const storage = `${there}/data/be/storage`;
    const script = `${there}/run/bin/fe-entrypoint.sh`;
    const fe = () => `${host(1).address}/starrocks-fe`;
    /** The cluster goes on, because two of three FEs still run. */
    const started = async (broken: string): Promise<void> => {
      const { code, stderr } = await host(1).run(
        `set -e; docker stop starrocks-fe; ${broken}; docker start starrocks-fe`,
      );
      expect([code, stderr]).toEqual([0, '']);
    };

    it('names a wrong clock, and an FE that is registered with another edit_log_port', async () => {
      const stranger = `${host(1).address.replace(/\d+$/, '250')}:9011`;
      const date = '/usr/local/bin/date';
      const fast =
        'case $* in +%s) echo "$(($(/usr/bin/date +%s) + 60))" ;; *) exec /usr/bin/date "$@" ;; esac';
      await host(1).run(
        `printf '#!/bin/sh\\n%s\\n' '${fast}' >${date}; chmod +x ${date}; docker stop starrocks-fe`,
      );
      await cluster.elects(host(1));
      const leader = await cluster.leader();
      await cluster.sql(leader, `ALTER SYSTEM ADD OBSERVER "${stranger}"`);
      const found = await diagnoses(fe());
      await cluster.sql(leader, `ALTER SYSTEM DROP OBSERVER "${stranger}"`);
      await host(1).run(`rm ${date}`);
      expect(Object.fromEntries(found.map(one => [one.code, one.seen]))).toMatchObject({
        D_CLOCK: expect.stringMatching(/^The clock of \S+ is (59|60|61)\.\d s away from that of /),
        D_FE_PORTS_DIFFER: expect.stringMatching(
          /^edit_log_port differs between the FEs: (9010, 9011|9011, 9010)$/,
        ),
      });
    });

    it('names a metadata folder that the FE may not write', async () => {
      try {
        await started(`chattr -R +i ${meta}`);
        await eventually(fe(), 'D_PERMISSION');
      } finally {
        // Otherwise nobody could remove the lab.
        await host(1).run(`chattr -R -i ${meta}`);
      }
    });

    it('names disks that are too small, and a CPU without AVX2 for the BE', async () => {
      await host(1).run('docker stop starrocks-fe starrocks-be');
      for (const folder of [meta, storage]) await host(1).fillDisk(folder, 64 * 2 ** 20);
      await host(1).run(
        "sed 's/avx2//' /proc/cpuinfo >/root/cpuinfo; mount --bind /root/cpuinfo /proc/cpuinfo",
      );
      await host(1).run('docker start starrocks-fe');
      await eventually(fe(), 'D_META_DISK');
      expect(await codes(`${host(1).address}/starrocks-be`)).toEqual([
        'D_NO_AVX2',
        'D_STORAGE_DISK',
        'D_STOPPED',
      ]);
      await host(1).run(`docker stop starrocks-fe; umount ${meta} ${storage} /proc/cpuinfo`);
      await host(1).run('docker start starrocks-be');
    });

    it('names a wrong --helper that somebody gave to an FE that has metadata', async () => {
      const helper = `${host(1).address.replace(/\d+$/, '250')}:9010`;
      await started(
        `cp ${script} /root/script; sed -i 's/^      start$/      start --helper ${helper}/' ${script}`,
      );
      await eventually(fe(), 'D_WRONG_HELPER');
      await started(`cp /root/script ${script}`);
      await well();
    });
  });

  it('names a machine that is off the network', async () => {
    await host(2).partition();
    const found = await codes(host(2).address);
    await host(2).heal();
    expect(found).toEqual(['D_UNREACHABLE']);
    await well();
  });

  it('names a lost FE majority', async () => {
    await Promise.all([host(1), host(2)].map(one => one.run('docker stop starrocks-fe')));
    const lost = { code: 'D_QUORUM_LOST', seen: '1 of 3 followers run, and 2 are needed' };
    // The remaining FE needs a moment to notice.
    await expect
      .poll(() => diagnoses(`${host(0).address}/starrocks-fe`), {
        timeout: patience(60_000),
        interval: 1000,
      })
      .toContainEqual(expect.objectContaining(lost));
    await Promise.all([host(1), host(2)].map(one => one.run('docker start starrocks-fe')));
    await well();
  });

  it('runs automatically after a failed deploy, and names ulimits that Docker may not raise', async () => {
    cluster.declare({ defaults: { ulimits: { nofile: 655_350, nproc: 4096 } } });
    const report = await cluster.run('deploy');
    expect(codesOf(report)).toEqual(['E_ULIMIT']);
    expect(report.diagnoses.map(one => one.code)).toContain('D_ULIMIT');
  });

  it('with `logs` returns the FE container log of every machine', async () => {
    const { logs } = await cluster.run('logs');
    for (const one of lab.hosts) {
      const { text = '' } =
        logs.find(({ name }) => name === `${one.address}/starrocks-fe/container.log`) ?? {};
      // A real FE writes so much that its start is no longer among the last lines.
      const line =
        text.split('\n').findLast(said => said.includes(' INFO ')) ?? 'no line of the FE';
      expect(
        await must(one, `docker logs starrocks-fe 2>&1 | grep -F -m 1 -e ${shellQuote(line)}`),
      ).toBe(line.trim());
    }
  });
});
