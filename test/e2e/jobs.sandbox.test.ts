import { beforeAll, describe, expect, it } from 'vitest';
import { codesOf, problemsOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const version = '4.2.0';
const SPEED = 8;
const memory = (percent: number) => ({
  defaults: { be_conf: { load_process_max_memory_limit_percent: `${percent}` } },
});
const cluster = await clusterInSandbox({ version, env: { STANDIN_SPEED: `${SPEED}` } });

beforeAll(async () => {
  cluster.declare();
  await cluster.deploy();
});

/** Deploys while StarRocks is told every second to begin this job, until the run says that it is `doing` this. */
async function runDuring(job: string, last: string) {
  const leader = await cluster.leader();
  let begun = 0;
  const begin = () =>
    // StarRocks takes the name of a snapshot once.
    cluster.sql(leader, job.replace('*', `${Date.now()}`)).then(
      () => (begun = Date.now()),
      () => undefined,
    );
  await begin();
  const timer = setInterval(begin, 1000);
  const waits = new Set<string>();
  const report = await cluster.project
    .run('deploy', {}, ({ activity }) => {
      if (activity?.startsWith('waiting until these'))
        waits.add(activity.replace(/ \(since .*/, ''));
      if (activity?.startsWith(last)) clearInterval(timer);
    })
    .finally(() => clearInterval(timer));
  return { report, begun, waits: [...waits] };
}

describe('running backup jobs', () => {
  it('are waited for before a BE restarts, but failed backups delay nothing', async () => {
    const leader = await cluster.leader();
    for (const statement of [
      'CREATE REPOSITORY store WITH BROKER ON LOCATION "hdfs://name-node/backups"',
      'CREATE DATABASE old',
      'CREATE TABLE old.orders (id BIGINT)',
      'CREATE DATABASE sales',
      'CREATE TABLE sales.orders (id BIGINT)',
      'BACKUP SNAPSHOT old.monday TO store ON (orders)',
      'DROP TABLE IF EXISTS old.orders FORCE',
    ])
      await cluster.sql(leader, statement);
    await expect
      .poll(() => cluster.sql(leader, 'SHOW BACKUP'))
      .toMatchObject([{ State: 'CANCELLED' }]);
    cluster.declare(memory(20));
    const waiting = 'waiting until these have finished: 1 backup';
    const { report, waits } = await runDuring(
      'BACKUP SNAPSHOT sales.monday_* TO store ON (orders)',
      waiting,
    );
    expect([report.outcome, problemsOf(report), waits]).toEqual(['changed', [], [waiting]]);
    expect(report.dangers.join('\n')).not.toContain('backup');
  });
});

describe('ALTER jobs', () => {
  const run = (last: string) => runDuring('ALTER TABLE sales.orders ADD COLUMN note STRING', last);

  async function deployed(last: string) {
    const { report, begun } = await run(last);
    expect([report.outcome, problemsOf(report)]).toEqual(['changed', []]);
    const first = report.steps.find(({ title }) => title.startsWith('restart starrocks-be'));
    return { dangers: report.dangers.join('\n'), ms: Date.parse(first?.started ?? '') - begun };
  }

  it('are waited for before a BE restarts', async () => {
    cluster.declare(memory(21));
    const { dangers, ms } = await deployed('waiting until these have finished: 1 schema change');
    expect(ms).toBeGreaterThan(60_000 / SPEED);
    expect(dangers).not.toContain('schema change');
  });

  it('are named in the report if they take too long, and cluster.yaml sets interrupt_jobs: true', async () => {
    cluster.declare({ ...memory(22), more: { interrupt_jobs: true, timeouts: { jobs: 1 } } });
    const { dangers } = await deployed('never');
    expect(dangers).toContain('while these still ran: 1 schema change');
  });

  it('that take too long fail the run before it restarts a BE', async () => {
    cluster.declare({ ...memory(23), more: { timeouts: { jobs: 1 } } });
    const { report } = await run('never');
    expect([report.outcome, codesOf(report)]).toEqual(['failed', ['E_JOBS_RUNNING']]);
    expect(
      report.steps.filter(step => step.title.startsWith('restart ')).map(step => step.outcome),
    ).not.toContain('done');
  });
});

epilogue(() => cluster);
