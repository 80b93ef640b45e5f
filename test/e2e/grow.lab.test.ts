import { expect, it, vi } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { patience } from '../lab/real-images.ts';
import { runIn } from './command-line.ts';
import { epilogue } from './epilogue.ts';
import { SURVIVES } from './epilogue-predictions.ts';
import { inOwnLab, type LabCluster, QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const SPREAD = 'DISTRIBUTED BY HASH (id) BUCKETS 2';
const HALVES = 'PARTITION p1 VALUES LESS THAN ("11"), PARTITION p2 VALUES LESS THAN ("100")';
const COLOCATED = 'PROPERTIES ("colocate_with" = "parts")';

/** None names its replicas, so each gets the default of the day on which it is created. */
const TABLES = {
  'sales.customers': SPREAD,
  'sales.orders': `PARTITION BY RANGE (id) (${HALVES}) ${SPREAD}`,
  'sales.parts': `${SPREAD} ${COLOCATED}`,
  'sales.suppliers': `${SPREAD} ${COLOCATED}`,
};

const statementsIn = (text: string): string[] => text.match(/^[A-Z].*;$/gm) ?? [];

describeInLab('a cluster that grows from one machine to three', () => {
  const defaults = { fe_conf: QUICK_TABLET_REPAIR };
  let cluster: LabCluster;
  /** What the deploy has printed before and after its line "Wait until". */
  let [now, later] = ['', ''];

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const status = async (): Promise<string> => (await runIn(cluster.project, 'status')).screen;

  inOwnLab({ machines: 3, version: storyRelease() }, async made => {
    cluster = made;
    cluster.declare({ hosts: [cluster.host(0)], defaults, more: { default_replication_num: 1 } });
    await cluster.deploy();
    await sql('CREATE DATABASE sales');
    for (const [table, shape] of Object.entries(TABLES)) {
      await sql(
        `CREATE TABLE ${table} (id BIGINT NOT NULL, amount BIGINT) DUPLICATE KEY (id) ${shape}`,
      );
      await sql(`INSERT INTO ${table} SELECT g, 7 * g FROM TABLE(generate_series(1, 20)) t(g)`);
    }
  });

  it('the deploy raises the plain tables, and ends with 2 and statements for the colocated ones', async () => {
    cluster.declare({ defaults, more: { default_replication_num: 3, allow_outage: true } });
    const { code, screen } = await runIn(cluster.project, 'deploy', '--yes');
    expect(code, screen).toBe(2);
    for (const table of ['sales.customers', 'sales.orders']) {
      const replicas = await sql(`ADMIN SHOW REPLICA STATUS FROM \`${table.replace('.', '`.`')}\``);
      expect(replicas.length, table).toBe(3 * new Set(replicas.map(row => row['TabletId'])).size);
    }

    [now = '', later = ''] = screen.split(/^-- Wait until/m);
    expect([statementsIn(now).length, statementsIn(later).length], screen).not.toContain(0);
    expect(await status()).not.toContain(SURVIVES);
  });

  it('these statements alone lead to a `status` that says that the cluster survives the loss of any machine', async () => {
    for (const statement of statementsIn(now)) await sql(statement);
    const waits = { timeout: patience(120_000), interval: patience(1000) };
    await vi.waitFor(async () => expect(await status()).toContain(SURVIVES), waits);
  });

  it('the last statements put the colocated tables back into their group', async () => {
    for (const statement of statementsIn(later)) await sql(statement);
    for (const table of ['sales.parts', 'sales.suppliers'])
      expect((await sql(`SHOW CREATE TABLE ${table}`))[0]?.['Create Table']).toContain(
        '"colocate_with" = "parts"',
      );
  });

  epilogue(() => cluster);
});
