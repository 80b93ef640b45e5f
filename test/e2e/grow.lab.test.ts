import { expect, it, vi } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { patience } from '../lab/real-images.ts';
import { codesOf, problemsOf } from './cluster.ts';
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

  const declareOneMachine = (more = {}) =>
    cluster.declare({
      hosts: [cluster.host(0)],
      defaults,
      more: { default_replication_num: 1, allow_outage: true, ...more },
    });
  const backendStarts = async () => (await sql('SHOW BACKENDS')).map(row => row['LastStartTime']);

  /** Takes a step of the load of one row. Without a terminal, curl reads root's empty password from its input. */
  async function stepOfLoad(id: number, verb: 'begin' | 'load' | 'commit'): Promise<void> {
    const headers = ['Expect: 100-continue', 'db: sales', 'table: customers', `label: row-${id}`];
    const request = verb === 'load' ? `-X PUT --data-binary '${id}\t1'` : '-X POST';
    const url = `http://${cluster.host(0).address}:8030/api/transaction/${verb}`;
    const curl = `curl --location-trusted -u root -H '${headers.join("' -H '")}' ${request} ${url}`;
    const answer = await must(cluster.host(0), `echo | no_proxy='*' setsid --wait ${curl}`);
    expect(JSON.parse(answer), answer).toMatchObject({ Status: 'OK' });
  }

  async function beginLoad(id: number): Promise<void> {
    await stepOfLoad(id, 'begin');
    await stepOfLoad(id, 'load');
  }

  /** Runs a command on the first machine's BE, and commits the load only when the command says that it is `waiting`. */
  async function runBesideLoad(id: number, mode: 'restart' | 'stop', waiting: RegExp) {
    let commit: Promise<unknown> | undefined;
    const report = await cluster.project.run(mode, firstBackend(), ({ activity }) => {
      if (waiting.test(activity ?? ''))
        commit ??= stepOfLoad(id, 'commit').then(
          () => 'committed',
          (error: unknown) => error,
        );
    });
    expect([problemsOf(report), await commit]).toEqual([[], 'committed']);

    const rows = await sql('SELECT * FROM sales.customers LIMIT 1000');
    expect(rows.filter(row => row['id'] === String(id))).toHaveLength(1);
  }

  const firstBackend = () =>
    ({ hosts: [cluster.host(0).address], service: 'starrocks-be', reason: 'the story' }) as const;

  inOwnLab({ machines: 3, version: storyRelease() }, async made => {
    cluster = made;
    declareOneMachine();
    await cluster.deploy();
    await sql('CREATE DATABASE sales');
    for (const [table, shape] of Object.entries(TABLES)) {
      await sql(
        `CREATE TABLE ${table} (id BIGINT NOT NULL, amount BIGINT) DUPLICATE KEY (id) ${shape}`,
      );
      await sql(`INSERT INTO ${table} SELECT g, 7 * g FROM TABLE(generate_series(1, 20)) t(g)`);
    }
  });

  it('the only BE, which cannot be blacklisted, does not restart under a short load', async () => {
    declareOneMachine({ timeouts: { jobs: 1 } });
    await cluster.deploy();
    const startsBefore = await backendStarts();
    await beginLoad(21);

    const report = await cluster.run('restart', firstBackend());

    expect([codesOf(report), await backendStarts()]).toEqual([['E_JOBS_RUNNING'], startsBefore]);
    expect(report.problems[0]?.message).toContain('the load row-21 in sales');
  });

  it('it restarts when that load has become long, and has then been committed', async () => {
    declareOneMachine();
    const startsBefore = await backendStarts();

    await runBesideLoad(21, 'restart', /have finished: the load row-21/);

    expect(await backendStarts()).not.toEqual(startsBefore);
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

  it('`stop` blacklists a BE, and lets a short load finish first', async () => {
    await beginLoad(22);

    await runBesideLoad(22, 'stop', /left, the oldest row-22/);

    const entries = await sql('SHOW BACKEND BLACKLIST');
    expect(entries.map(row => row['AddBlackListType'])).not.toContain('MANUAL');
    expect(problemsOf(await cluster.run('start', firstBackend()))).toEqual([]);
  });

  it('without `allow_outage`, no BE restarts beside a table with `write_quorum` ALL', async () => {
    cluster.declare({ defaults, more: { default_replication_num: 3 } });
    await sql(
      `CREATE TABLE sales.ledger (id BIGINT NOT NULL) DUPLICATE KEY (id) ${SPREAD} PROPERTIES ("write_quorum" = "ALL")`,
    );
    await sql('INSERT INTO sales.ledger VALUES (1)');

    const { problems } = await cluster.run('restart', firstBackend());

    expect(problems).toMatchObject([
      { code: 'E_OUTAGE', message: expect.stringContaining('all their replicas: sales.ledger.') },
    ]);
    await sql('DROP TABLE IF EXISTS sales.ledger FORCE');
  });

  epilogue(() => cluster);
});
