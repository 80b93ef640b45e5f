import { expect, it } from 'vitest';
import { query } from '../faults/ask.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { becomes, codesOf, column, problemsOf, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { advisedRecoveryOf, HOME, META, RECOVERY_DEFAULTS, repairIn } from './recovery-commands.ts';

const STORAGE = `${HOME}/data/be/storage`;
const TICKETS = 'desk.tickets';
const ROWS_PER_PHASE = 6;

describeInLab('a survivor that has lagged, and whose BE lacks its disk', () => {
  let cluster: LabCluster;
  let [burnt, wiped, survivor] = [] as unknown as [LabHost, LabHost, LabHost];
  let [command, acknowledged, lostTabletId] = ['', 0, 0];

  inOwnLab({ machines: 3, version: storyRelease(), limits: { ssh: 8 } }, made => {
    cluster = made;
    [burnt, wiped, survivor] = [cluster.host(0), cluster.host(1), cluster.host(2)];
    cluster.declare({ defaults: RECOVERY_DEFAULTS });
  });

  const sql = (host: LabHost, statement: string) =>
    query(host.address, statement, { limitMs: patience(20_000) });

  /** Inserts rows that get their key from StarRocks. A row that gets the key of another one replaces it. */
  async function expectFurtherTickets(host: LabHost): Promise<void> {
    for (let row = 0; row < ROWS_PER_PHASE; row += 1)
      await sql(host, `INSERT INTO ${TICKETS} VALUES (DEFAULT, ${++acknowledged})`);
    const count = `SELECT COUNT(DISTINCT id) AS found FROM ${TICKETS} WHERE id <= ${Number.MAX_SAFE_INTEGER}`;
    expect(await sql(host, count)).toEqual([{ found: String(acknowledged) }]);
  }

  /** Returns the id of the new table's only tablet. */
  async function createTable(host: LabHost, name: string): Promise<number> {
    const placement = 'DISTRIBUTED BY HASH (id) BUCKETS 1 PROPERTIES ("replication_num" = "2")';
    await sql(host, `CREATE TABLE ${name} (id BIGINT) ${placement}`);
    return Number((await sql(host, `SHOW TABLET FROM ${name}`))[0]?.['TabletId']);
  }

  it('misses rows and their AUTO_INCREMENT ids, and then the other FEs and one BE are lost', async () => {
    await cluster.deploy();
    await sql(survivor, 'CREATE DATABASE desk');
    const columns = '(id BIGINT NOT NULL AUTO_INCREMENT, n BIGINT) PRIMARY KEY (id)';
    await sql(survivor, `CREATE TABLE ${TICKETS} ${columns} DISTRIBUTED BY HASH (id) BUCKETS 1`);
    // One row, because StarRocks hides the rows of a partition that the survivor knows as empty.
    await sql(survivor, `INSERT INTO ${TICKETS} VALUES (DEFAULT, ${++acknowledged})`);
    await must(survivor, 'docker stop starrocks-fe');
    await expectFurtherTickets(burnt);
    // Real FEs reserve ids by the thousand, and a busy day uses up several thousands.
    if (isReal) {
      await sql(burnt, "ADMIN EXECUTE ON FRONTEND '9000.times { globalState.getNextId() }'");
      lostTabletId = await createTable(burnt, 'desk.lost');
    }
    const client = await cluster.client();
    const wanted = client.written + 2;
    await becomes(async () => client.written >= wanted, true);
    // A write that is under way when the FEs go could reach only some tablets.
    await client.end();
    await Promise.all([
      burnt.kill(),
      must(wiped, `docker kill starrocks-fe starrocks-be && rm -r ${META}/*`),
    ]);
    command = await advisedRecoveryOf(cluster);
  });

  it('`recover` changes nothing while the disk is missing', async () => {
    await must(survivor, `docker kill starrocks-be && mount -t tmpfs none ${STORAGE}`);
    const refused = await repairIn(cluster, command);
    expect([codesOf(refused), refused.outcome]).toEqual([['E_UNCOMPARED'], 'refused']);
    await must(survivor, `umount ${STORAGE}`);
  });

  it('with the disk, all rows are back, and new rows count and replace none', async () => {
    let report = await repairIn(cluster, command);
    // StarRocks creates tables of its own in its first minutes.
    if (codesOf(report).includes('E_RECOVERY_LOSS')) {
      expect(
        report.problems[0]?.detail?.filter(loss => !/_statistics_|unknown table/.test(loss)),
      ).toEqual([]);
      report = await repairIn(cluster, `${command} --accept-loss`);
    }
    expect(problemsOf(report)).toEqual([]);
    expect(JSON.stringify(report)).not.toContain('could not be listed');
    expect(column(report.backends, 'IP').sort()).toEqual([wiped.address, survivor.address]);
    await (await cluster.client()).resume();
    await cluster.expectAllRows();
    await expectFurtherTickets(survivor);
    if (isReal) expect(await createTable(survivor, 'desk.later')).toBeGreaterThan(lostTabletId);
  });

  it('the lost machine returns, and its BE joins only without its old data', async () => {
    await burnt.boot();
    const report = await repairIn(cluster, 'deploy');
    expect(problemsOf(report)).toEqual([]);
    expect(titlesOf(report)).toContain(
      `move the old data of starrocks-be on ${burnt.address} aside`,
    );
    await must(burnt, `ls ${STORAGE}/starrocks-ha-moved.aside-*/cluster_id`);
    await must(survivor, `test ! -e ${HOME}/state/fe/uncompared`);
    await expectFurtherTickets(survivor);
  });

  epilogue(() => cluster);
});
