import { expect, it } from 'vitest';
import { $ } from 'zx';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { program } from '../program.ts';
import { becomes, codesOf, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { CLIENT_DATABASE } from './writing-client.ts';

const META = '/opt/starrocks-ha/data/fe/meta';
const STORAGE = '/opt/starrocks-ha/data/be/storage';
const SINGLE = `${CLIENT_DATABASE}.single`;

const replicaStatusOf = (table: string): string =>
  `ADMIN SHOW REPLICA STATUS FROM \`${CLIENT_DATABASE}\`.\`${table}\` WHERE STATUS != "MISSING"`;

/** StarRocks would otherwise let minutes pass before it copies a missing replica. */
const QUICK_REPAIRS = {
  tablet_sched_checker_interval_seconds: '2',
  tablet_sched_repair_delay_factor_second: '1',
  tablet_sched_consecutive_full_clone_delay_sec: '1',
};

describeInLab('nodes whose files are damaged', () => {
  let cluster: LabCluster;
  let damaged: LabHost;

  inOwnLab({ machines: 3, version: storyRelease(), limits: { be_ready: patience(120) } }, made => {
    cluster = made;
    cluster.declare({ defaults: { fe_conf: QUICK_REPAIRS } });
    return cluster.deploy();
  });

  /** Runs `npm run repair -- WORDS` in the clone. */
  async function repair(
    words: readonly string[],
  ): Promise<{ readonly code: number | null; readonly said: string }> {
    const cwd = cluster.project.folder;
    const all = [...program(), ...words, '--yes', '--identity', cluster.project.keepKey()];
    const { exitCode, stdall } = await $({
      cwd,
      nothrow: true,
      quiet: true,
    })`${process.execPath} ${all}`;
    return { code: exitCode, said: stdall };
  }

  /** Waits until `diagnose` names this cause first, and returns the words of the command that it advises. */
  async function advisedFor(node: string, code: string, seen: RegExp): Promise<string[]> {
    let said = '';
    const first = async () => {
      // Each diagnosis is one line, and indented lines below it.
      const all = (await repair(['diagnose'])).said.match(/^\S+: D_.*(?:\n .*)*/gm) ?? [];
      said = all.filter(one => one.startsWith(`${node}: `)).join('\n');
      return said.split(' ')[1];
    };
    await becomes(first, code);
    expect(said).toMatch(seen);
    expect(said).not.toMatch(/a minute|ulimit/);
    const [, command = ''] = /`npm run repair -- (rejoin [^`]+)`/.exec(said) ?? [];
    return command.split(' ');
  }

  async function expectHealthyWithAllRows(): Promise<void> {
    await becomes(async () => (await cluster.run('diagnose')).diagnoses, []);
    await cluster.expectAllRows();
  }

  const checksums = (host: LabHost, files: string) =>
    must(host, `sha256sum ${files} | cut -c 1-64 | sort`);

  it('the first FE rejoins with the command that diagnose advises, and its damaged journal is kept', async () => {
    const host = cluster.host(0);
    await must(host, 'docker stop starrocks-fe');
    await must(
      host,
      `for one in ${META}/bdb/*.jdb; do yes | head -c 4096 | dd of=$one conv=notrunc 2>&1; done`,
    );
    await must(host, 'docker start starrocks-fe');
    await cluster.elects(host);
    const words = await advisedFor(
      `${host.address}/starrocks-fe`,
      'D_JOURNAL_DAMAGED',
      /Log is invalid|checksum/i,
    );
    const [journal, before] = [
      await checksums(host, `${META}/bdb/00000000.jdb`),
      await cluster.containers(),
    ];

    const { code, said } = await repair(words);

    expect(code, said).toBe(0);
    expect(said).toContain(`rm -rf ${META}.aside-*-rejoin`);
    expect(await checksums(host, `${META}.aside-*-rejoin/bdb/00000000.jdb`)).toBe(journal);
    expect(await cluster.touchedSince(before)).toEqual([`${host.address} starrocks-fe`]);
    expect(await cluster.clusterIds()).toHaveLength(1);
    await expectHealthyWithAllRows();
  });

  const rejoinBe = (dryRun: boolean) =>
    cluster.run('rejoin', {
      hosts: [damaged.address],
      service: 'starrocks-be',
      reason: 'damaged',
      dryRun,
    });

  it('`rejoin` refuses a BE with damaged tablet headers while it holds the only replica of a table', async () => {
    const leader = await cluster.leader();
    await cluster.sql(
      leader,
      `CREATE TABLE IF NOT EXISTS ${SINGLE} (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 1 PROPERTIES ("replication_num" = "1")`,
    );
    await cluster.sql(leader, `INSERT INTO ${SINGLE} VALUES (1)`);
    const [replica] = await cluster.sql(leader, replicaStatusOf('single'));
    const backends = await cluster.sql(leader, 'SHOW BACKENDS');
    damaged = cluster.at(backends.find(row => row['BackendId'] === replica?.['BackendId'])?.['IP']);
    // A BE writes the headers into .sst files when it starts again.
    await must(damaged, 'docker restart -t 1 starrocks-be');
    await becomes(async () => (await damaged.run(`ls ${STORAGE}/meta/*.sst`)).code, 0);
    await cluster.settles();
    await must(damaged, 'docker stop -t 1 starrocks-be');
    await must(
      damaged,
      `for one in ${STORAGE}/meta/*.sst; do truncate -s $(($(wc -c <$one) / 2)) $one; done`,
    );
    await must(damaged, 'docker start starrocks-be');
    const words = await advisedFor(
      `${damaged.address}/starrocks-be`,
      'D_TABLETS_DAMAGED',
      /file is too short/,
    );
    // The other BEs count only when they have run for a minute.
    const reason = async () =>
      (await rejoinBe(true)).problems.map(({ message }) => message.split(' of ').at(-1));
    await becomes(reason, [`${SINGLE}.`]);

    const { code, said } = await repair(words);

    expect(code, said).toBe(1);
    expect(said).toContain('E_ONLY_REPLICA');
    expect(await must(damaged, `ls ${STORAGE}`)).not.toContain('aside');
  });

  it(
    "once it holds no table's only replica, the damaged BE rejoins as diagnose advises and gets its tablets back",
    async () => {
      const leader = await cluster.leader();
      await cluster.sql(leader, `DROP TABLE IF EXISTS ${SINGLE} FORCE`);
      const words = await advisedFor(
        `${damaged.address}/starrocks-be`,
        'D_TABLETS_DAMAGED',
        /file is too short/,
      );
      const [headers, before] = [
        await checksums(damaged, `${STORAGE}/meta/*.sst`),
        await cluster.containers(),
      ];
      expect(titlesOf(await rejoinBe(true))).toEqual([`rejoin starrocks-be on ${damaged.address}`]);

      const { code, said } = await repair(words);

      expect(code, said).toBe(0);
      const aside = `${STORAGE}/starrocks-ha-moved.aside-*`;
      expect(said).toContain(`rm -rf ${aside}`);
      expect(await checksums(damaged, `${aside}/meta/*.sst`)).toBe(headers);
      expect(await cluster.touchedSince(before)).toEqual([`${damaged.address} starrocks-be`]);
      expect(
        new Set((await cluster.sql(leader, replicaStatusOf('orders'))).map(row => row['BackendId']))
          .size,
      ).toBe(3);
      await expectHealthyWithAllRows();
    },
    patience(300_000),
  );

  it('a second `rejoin` has nothing to do, and all replicas have the same rows', async () => {
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
    const again = await rejoinBe(false);
    expect([codesOf(again), titlesOf(again)]).toEqual([[], []]);
  });

  epilogue(() => cluster);
});
