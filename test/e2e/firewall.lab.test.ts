import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { $ } from 'zx';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import {
  allowOnly,
  type Rule,
  rulesOfReadme,
  type Tried,
  triedConnections,
} from '../lab/firewall.ts';
import { type Lab, type LabHost, startLab } from '../lab/lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { Cluster, column, problemsOf } from './cluster.ts';
import { runIn } from './command-line.ts';
import { epilogue } from './epilogue.ts';
import { QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();
const ROWS = 60;

const nameOf = ({ from, to, port }: Rule): string => `${from} to ${to}: ${port}`;
const allows = ({ sources, targets, port }: Rule, one: Tried): boolean =>
  port === one.port && sources.includes(one.source) && targets.includes(one.target);

/** Two machines have only an FE, and three only a BE, so that no rule can stand in for another. */
describeInLab('a cluster behind firewalls that pass only the rules of generated/README.md', () => {
  let lab: Lab;
  let cluster: Cluster<LabHost>;
  let s3: BackupBucket;
  let rules: readonly Rule[];

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const rowsOfJoin = async (): Promise<string[]> =>
    (
      await sql(
        'SELECT COUNT(*) AS n FROM sales.orders a JOIN [shuffle] sales.orders b ON a.id = b.id + 1',
      )
    ).map(row => `${row['n']}`);

  function declare(machines: number): void {
    const roles = [{ be: 'none' }, { fe: 'observer', be: 'none' }];
    cluster.declare({
      hosts: cluster.hosts.slice(0, machines),
      host: host =>
        roles[cluster.hosts.findIndex(({ address }) => address === host.address)] ?? { fe: 'none' },
      defaults: { fe_conf: QUICK_TABLET_REPAIR },
      more: {
        default_replication_num: 2,
        backup: s3.backup,
        timeouts: { drain: patience(120_000) / 1000 },
      },
    });
  }

  function readRules(): Rule[] {
    const readme = readFileSync(join(cluster.project.generated, 'README.md'), 'utf8');
    return rulesOfReadme(readme, lab.subnet.replace('.0/24', '.1'));
  }

  beforeAll(async () => {
    lab = await startLab({ hosts: 5, docker: true });
    await importStarRocks(lab, version, { ...QUICK, STANDIN_TABLES: 'none' });
    // The program's own limit: with a closed port, `doctor` waits for 4 of the 10 seconds that other stories allow.
    cluster = new Cluster(lab, { version, limits: isReal ? {} : { query: 20 } });
    s3 = await startBackupBucket(lab);
    cluster.project.env = s3.env;
    declare(5);
    rules = readRules();
    await allowOnly(lab.hosts, rules);
  });

  afterAll(async () => {
    await s3?.stop();
    cluster?.remove();
    await lab?.stop();
  });

  it('bootstraps, takes a Stream Load, and joins over all BEs', async () => {
    await cluster.deploy();
    // The deploy has tried every port itself. From here on, only the nodes connect to each other.
    await allowOnly(lab.hosts, rules);
    await sql('CREATE DATABASE sales');
    await sql(
      'CREATE TABLE sales.orders (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 3',
    );
    const input = Array.from({ length: ROWS }, (_, at) => `${at + 1}\n`).join('');
    const url = `http://${cluster.host(1).address}:8030/api/sales/orders/_stream_load`;
    const curl = [
      '-sS',
      '--noproxy',
      '*',
      '--location-trusted',
      '-u',
      'root:',
      '-H',
      'Expect: 100-continue',
    ];
    const { stdout } = await $({ input })`curl ${curl} -X PUT --data-binary @- ${url}`;
    expect(JSON.parse(stdout)).toMatchObject({ Status: 'Success' });
    // The stand-in knows no joins.
    if (isReal) expect(await rowsOfJoin()).toEqual([`${ROWS - 1}`]);
  });

  it('drains a BE, and keeps its rows', async () => {
    declare(4);
    const { backends, waiting = [] } = await cluster.deploy();
    expect(waiting).toEqual([]);
    expect(column(backends, 'IP')).not.toContain(cluster.host(4).address);
    expect(await sql('SELECT * FROM sales.orders ORDER BY id')).toHaveLength(ROWS);
  });

  it('makes a backup', async () => {
    const made = await cluster.run('backup');
    expect([made.outcome, problemsOf(made)]).toEqual(['changed', []]);
  });

  it('has tried no connection that the table lacks', async () => {
    const tried = await triedConnections(lab.hosts);
    const used = rules.filter(rule => tried.some(one => allows(rule, one))).map(nameOf);
    if (isReal) process.stdout.write(`Rules that were used:\n${used.join('\n')}\n`);
    expect(tried.filter(one => !rules.some(rule => allows(rule, one)))).toEqual([]);
    // The BEs of the stand-in copy no files, and send each other no rows.
    const amongBackends = isReal
      ? [8040, 8060, 9060].map(port => `BE machines to BE machines: ${port}`)
      : [];
    expect(used).toEqual(
      expect.arrayContaining(['FE machines to BE machines: 9050', ...amongBackends]),
    );
  });

  it('`doctor` names each port between the machines when it alone is closed', async () => {
    const all = readRules();
    const expectBlocked = async (wanted: readonly string[], closed: string) => {
      const { screen } = await runIn(cluster.project, 'doctor', '--details');
      const named = new Set(screen.match(/[\d.]+:\d+(?= \(\w+_port\))/g));
      expect([...named].toSorted(), `${closed}\n${screen}`).toEqual(wanted);
    };
    const between = all.filter(({ from }) => from.endsWith(' machines'));
    expect(between).toHaveLength(14);
    for (const closed of between) {
      await allowOnly(
        lab.hosts,
        all.filter(rule => rule !== closed),
      );
      const wanted = closed.targets.map(target => `${target}:${closed.port}`);
      await expectBlocked(wanted, nameOf(closed));
    }
    await allowOnly(lab.hosts, all);
    await expectBlocked([], 'no port');
  });

  epilogue(() => cluster);
});
