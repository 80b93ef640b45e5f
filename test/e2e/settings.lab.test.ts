import { expect, it } from 'vitest';
import { parse } from 'yaml';
import type { RunReport } from '#deploy/report/run-report.ts';
import { query } from '../faults/ask.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { patience } from '../lab/real-images.ts';
import { becomes } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { imported } from './imported.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

/** Three machines have an FE and a BE. Each test continues from the one before, and none restarts a node. */
describeInLab('a deploy of live settings and global variables', () => {
  let cluster: LabCluster;
  let containers: string[];
  let fe_conf: object = { max_running_txn_num_per_db: 1500 };
  const declare = (variables?: object): void =>
    cluster.declare({
      defaults: { fe_conf, be_conf: { streaming_load_max_mb: 10240 } },
      more: { variables },
    });

  inOwnLab({ machines: 3, version: storyRelease() }, async made => {
    cluster = made;
    declare();
    await cluster.deploy();
    containers = await cluster.containers();
  });

  const knownHosts = (): string =>
    cluster.hosts.map(({ address, hostKey }) => `${address} ${hostKey}\n`).join('');
  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const onEachFe = (statement: string) =>
    Promise.all(
      cluster.hosts.map(async host => (await cluster.sql(host, statement))[0]?.['Value']),
    );
  const ofFes = (name: string) => onEachFe(`ADMIN SHOW FRONTEND CONFIG LIKE '${name}'`);
  const ofBes = async (name: string) =>
    (
      await sql(`SELECT NAME, VALUE FROM information_schema.be_configs WHERE NAME IN ('${name}')`)
    ).map(row => row['VALUE']);
  const setOnFes = (name: string, value: number) =>
    sql(`ADMIN SET FRONTEND CONFIG ("${name}" = "${value}")`);
  /** A follower replays a change a moment after the leader. */
  const expectVariable = (name: string, value: string) => {
    const withHidden = { setUp: 'SET enable_show_all_variables = true', limitMs: patience(30_000) };
    const on = async ({ address }: LabCluster['hosts'][number]) =>
      (await query(address, 'SHOW GLOBAL VARIABLES', withHidden)).find(
        row => row['Variable_name'] === name,
      )?.['Value'];
    return becomes(() => Promise.all(cluster.hosts.map(on)), [value, value, value]);
  };
  const verdict = ({ outcome, findings, waiting = [] }: RunReport) => ({
    outcome,
    findings,
    waiting,
  });
  const AS_DECLARED = { outcome: 'converged', findings: [], waiting: [] };

  it('shows no drift on a new cluster into which a client writes', async () => {
    expect(verdict(await cluster.run('drift'))).toEqual(AS_DECLARED);
    expect(verdict(await cluster.run('status'))).toEqual(AS_DECLARED);
  });

  it('reports declared values that somebody has changed, and sets them back', async () => {
    await setOnFes('max_running_txn_num_per_db', 5000);
    const id = (await sql('SHOW BACKENDS'))[1]?.['BackendId'];
    await sql(
      `UPDATE information_schema.be_configs SET VALUE = '20480' WHERE NAME = 'streaming_load_max_mb' AND BE_ID = ${id}`,
    );
    const { outcome, headline } = await cluster.run('drift');
    expect([outcome, headline]).toEqual([
      'differs',
      'sets max_running_txn_num_per_db 5000 → 1500 live on 3 FEs; sets streaming_load_max_mb 20480 → 10240 live on 1 BE; restarts no node',
    ]);
    const leader = await cluster.leader();
    const { waves, steps } = await cluster.deploy();
    expect([waves[0]?.title, steps[0]?.host]).toEqual([
      'try settings on one node first',
      leader.address,
    ]);
    expect(await ofFes('max_running_txn_num_per_db')).toEqual(['1500', '1500', '1500']);
    expect(await ofBes('streaming_load_max_mb')).toEqual(['10240', '10240', '10240']);
    expect(verdict(await cluster.run('drift'))).toEqual(AS_DECLARED);
  });

  it('warns about a value set by hand that is not in cluster.yaml, keeps it, and says that a restart would lose it', async () => {
    await setOnFes('max_routine_load_task_num_per_be', 64);
    const toKeep =
      'To keep it, write `max_routine_load_task_num_per_be: 64` under `fe_conf` in cluster.yaml.';
    const { outcome, findings } = await cluster.deploy();
    expect([outcome, findings]).toMatchObject([
      'unchanged',
      [{ kind: 'set-by-hand', severity: 'warning', hint: expect.stringContaining(toKeep) }],
    ]);
    const { dangers } = await cluster.run('restart', { dryRun: true, reason: 'a test' });
    expect(dangers).toContainEqual(
      expect.stringMatching(/^max_routine_load_task_num_per_be = 64 .* is lost /),
    );
    expect(await ofFes('max_routine_load_task_num_per_be')).toEqual(['64', '64', '64']);
    await setOnFes('max_routine_load_task_num_per_be', 16);
  });

  it('sets global variables, and changes them', async () => {
    declare({ query_timeout: 600, enable_profile: 'on' });
    expect((await cluster.deploy()).headline).toBe(
      'sets query_timeout 300 → 600, enable_profile false → on; restarts no node',
    );
    await expectVariable('enable_profile', 'true');
    declare({ query_timeout: 700, time_zone: 'Europe/Berlin', enable_profile: 'on' });
    await cluster.deploy();
    await expectVariable('query_timeout', '700');
    await expectVariable('time_zone', 'Europe/Berlin');
    expect(verdict(await cluster.run('drift'))).toEqual(AS_DECLARED);
  });

  it('sets a variable back that somebody has changed', async () => {
    await sql('SET GLOBAL query_timeout = 5000');
    await expectVariable('query_timeout', '5000');
    expect((await cluster.run('drift')).headline).toBe(
      'sets query_timeout 5000 → 700; restarts no node',
    );
    await cluster.deploy();
    await expectVariable('query_timeout', '700');
  });

  it.each([
    [
      'Mars/Olympus',
      /^StarRocks refuses time_zone = Mars\/Olympus: Unknown or incorrect time zone/,
    ],
    ['+8:00', /^StarRocks shows time_zone = \+8:00 as \+08:00/],
  ])('changes no variable if the time zone is %s', async (time_zone, message) => {
    declare({ query_timeout: 800, time_zone, enable_profile: 'on' });
    const { problems } = await cluster.run('deploy');
    expect(problems).toMatchObject([
      { code: 'E_VARIABLE', message: expect.stringMatching(message) },
    ]);
    await expectVariable('query_timeout', '700');
    await expectVariable('time_zone', 'Europe/Berlin');
  });

  it('is captured by `import`, which writes live settings and non-default variables into cluster.yaml', async () => {
    fe_conf = { ...fe_conf, tablet_create_timeout_second: 120 };
    const follower_query_forward_mode = 'leader';
    declare({
      query_timeout: 700,
      time_zone: 'Europe/Berlin',
      enable_profile: 'on',
      follower_query_forward_mode,
    });
    await cluster.deploy();
    const { clusterYaml } = await imported(cluster, knownHosts());
    expect(clusterYaml).toMatch(/tablet_create_timeout_second: "?120/);
    expect(parse(clusterYaml ?? '').variables).toEqual({
      enable_profile: true,
      follower_query_forward_mode,
      query_timeout: 700,
      time_zone: 'Europe/Berlin',
    });
  });

  it('resets a variable that is removed from cluster.yaml, and leaves alone a variable that was never declared', async () => {
    await sql("SET GLOBAL activate_all_roles_on_login = 'true'");
    declare();
    await cluster.deploy();
    await expectVariable('query_timeout', '300');
    await expectVariable('enable_profile', 'false');
    await expectVariable('follower_query_forward_mode', 'DEFAULT');
    await expectVariable('activate_all_roles_on_login', 'true');
    expect(verdict(await cluster.run('drift'))).toEqual(AS_DECLARED);
    expect(await cluster.touchedSince(containers)).toEqual([]);
  });

  epilogue(() => cluster);
});
