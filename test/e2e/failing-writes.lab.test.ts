import { expect, it } from 'vitest';
import { query } from '../faults/ask.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { becomes } from './cluster.ts';
import { outputIn } from './command-line.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const dayAfter = (days: number): string =>
  new Date(Date.now() + days * 86_400_000).toISOString().slice(0, 10);
const [TODAY, TOMORROW] = [dayAfter(0), dayAfter(1)];

const plainTable = (name: string, replicas: number, properties = ''): string =>
  `CREATE TABLE witness.${name} (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 3 PROPERTIES ("replication_num" = "${replicas}"${properties})`;

/** The stand-in has no partitions by date and no refreshes, and places no table by its group. */
const onlyOnRealNodes = <T>(...items: readonly T[]): readonly T[] => (isReal ? items : []);

const SET_UP = [
  'CREATE DATABASE witness',
  plainTable('orders', 3),
  plainTable('ledger', 3, ', "write_quorum" = "ALL"'),
  ...onlyOnRealNodes(
    // Tables with two replicas have a spare BE, as those with three have in a cluster of four.
    plainTable('loose', 2, ', "write_quorum" = "ONE"'),
    plainTable('grouped', 2, ', "write_quorum" = "ONE", "colocate_with" = "pairs"'),
    `CREATE TABLE witness.events (day DATE NOT NULL, id BIGINT) PARTITION BY date_trunc('day', day) DISTRIBUTED BY HASH (id) BUCKETS 1 PROPERTIES ("replication_num" = "3")`,
    `INSERT INTO witness.events VALUES ('${TODAY}', 1)`,
    'CREATE MATERIALIZED VIEW witness.totals DISTRIBUTED BY HASH (id) BUCKETS 1 REFRESH DEFERRED MANUAL PROPERTIES ("replication_num" = "3") AS SELECT id, COUNT(*) AS n FROM witness.orders GROUP BY id',
  ),
];

interface Trial {
  readonly statement: string;
  readonly table: string;
  /** The part of the assessment that predicts it. */
  readonly ability: 'reads' | 'writes' | 'new_partitions';
  readonly worksWithoutOneBackend: boolean;
}

const trial = (ability: Trial['ability'], fate: 'works' | 'fails', statement: string): Trial => ({
  statement,
  table: /witness\.\w+/.exec(statement)?.[0] ?? '',
  ability,
  worksWithoutOneBackend: fate === 'works',
});

const TRIALS: readonly Trial[] = [
  trial('reads', 'works', 'SELECT * FROM witness.orders LIMIT 100000000'),
  trial('writes', 'works', 'INSERT INTO witness.orders VALUES (1)'),
  trial('writes', 'fails', 'INSERT INTO witness.ledger VALUES (1)'),
  trial('new_partitions', 'fails', 'INSERT OVERWRITE witness.orders VALUES (2)'),
  ...onlyOnRealNodes(
    trial(
      'reads',
      'works',
      'SELECT COUNT(*) FROM witness.orders o JOIN witness.events e ON o.id = e.id',
    ),
    trial('writes', 'works', `INSERT INTO witness.events VALUES ('${TODAY}', 2)`),
    trial('new_partitions', 'fails', `INSERT INTO witness.events VALUES ('${TOMORROW}', 3)`),
    trial(
      'new_partitions',
      'fails',
      'REFRESH MATERIALIZED VIEW witness.totals FORCE WITH SYNC MODE',
    ),
    trial('writes', 'works', 'INSERT INTO witness.loose VALUES (1), (2), (3), (4), (5), (6)'),
    trial('writes', 'works', 'INSERT INTO witness.grouped VALUES (1), (2), (3), (4), (5), (6)'),
    trial('new_partitions', 'works', 'INSERT OVERWRITE witness.loose VALUES (7)'),
    trial('new_partitions', 'fails', 'INSERT OVERWRITE witness.grouped VALUES (7)'),
  ),
];

describeInLab('the verdict beside a client that tries each kind of write', () => {
  let cluster: LabCluster;

  inOwnLab({ machines: 3, version: storyRelease() }, async made => {
    cluster = made;
    cluster.declare();
    await cluster.deploy();
    for (const statement of SET_UP) await cluster.sql(cluster.host(0), statement);
  });

  const livingBackends = async () =>
    (await cluster.sql(cluster.host(0), 'SHOW BACKENDS')).filter(row => row['Alive'] === 'true')
      .length;

  async function succeeds({ statement }: Trial): Promise<boolean> {
    const answer = await query(cluster.host(0).address, statement, {
      limitMs: patience(20_000),
    }).then(
      () => null,
      (error: Error) => error.message,
    );
    process.stdout.write(`${statement}: ${answer?.slice(0, 200) ?? 'OK'}\n`);
    return answer === null;
  }

  it('`status` of the healthy cluster knows the table that needs all its replicas', async () => {
    const { machines = [], assessment } = await cluster.run('status');
    expect(assessment).toMatchObject({
      new_partitions: { answer: 'yes' },
      survives_any_loss: false,
    });
    expect(machines.map(({ if_it_fails }) => if_it_fails.why)).toEqual(
      Array(3).fill('loads may fail: witness.ledger'),
    );
  });

  it('with one of three BEs down, `status` and `look` name the writes that fail', async () => {
    await cluster.host(2).run('docker kill starrocks-be');
    await becomes(livingBackends, 2);

    const status = await cluster.run('status');
    const verdict = status.assessment?.verdict.join(' ') ?? '';
    const look = await outputIn(cluster.project, ['look', cluster.host(0).address, '--no-ssh']);
    process.stdout.write(`status: ${verdict}\nlook: ${look.stdout}\n`);

    expect.soft(status.outcome).toBe('failed');
    for (const text of [verdict, look.stdout.replaceAll('\n', ' ')]) {
      expect.soft(text).toContain('cannot take writes into witness.ledger: the BE on');
      expect
        .soft(text)
        .toContain('INSERT OVERWRITE, refreshes of views and loads that need a new partition fail');
      if (isReal)
        expect
          .soft(text)
          .toContain(`witness.events needs a new partition for rows from ${TOMORROW} on.`);
    }

    for (const one of TRIALS) {
      const { failing, at_risk } = status.assessment?.[one.ability] ?? expect.unreachable();
      const isPromised = [failing, at_risk].every(
        tables => tables !== 'all' && !tables.includes(one.table),
      );
      const isRuledOut = failing === 'all' || failing.includes(one.table);
      const works = one.worksWithoutOneBackend;
      expect
        .soft({ works: await succeeds(one), isPromised, isRuledOut }, one.statement)
        .toEqual({ works, isPromised: works, isRuledOut: !works });
    }
  });

  it('once the BE is back, each of those statements works', async () => {
    await cluster.host(2).run('docker start starrocks-be');
    await becomes(livingBackends, 3);

    for (const one of TRIALS.filter(({ worksWithoutOneBackend }) => !worksWithoutOneBackend))
      await becomes(() => succeeds(one), true);
    await cluster.settles();
  });

  epilogue(() => cluster);
});
