import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { healthAlertRules } from '#compiler/monitoring/alerts.ts';
import { MONITORING_PATHS } from '#compiler/monitoring/standalone-files.ts';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { bootstrap, type Machine, openSite, type Site, until } from '../stand-in/machine.ts';
import { describeWithPrometheus, Prometheus } from './prometheus.ts';

/** The rules wait for minutes, and this Prometheus lives so many times as fast. */
const HASTE = 120;

/** Shortens every `5m` of a rule, and what Grafana fills in for a dashboard. */
const hastened = (text: string): string =>
  text
    .replaceAll(/\$__(rate_interval|range)/g, '10m')
    .replace(/\b(\d+)m\b/g, (_all, minutes: string) => `${(Number(minutes) * 60_000) / HASTE}ms`)
    .replace(/\b15s\b/g, '500ms')
    // The forecast for disks looks back for days.
    .replaceAll('[1h]', '[1500ms]')
    .replace(/offset (\d)d\b/g, (_all, days: string) => `offset ${3 * Number(days)}s`)
    .replaceAll('for: 6h', 'for: 1s');

interface Panel {
  readonly title: string;
  readonly targets: readonly { readonly expr: string }[];
}

/** Three FEs and four BEs, the fourth of which cluster.yaml no longer names. Each test continues from the one before. */
describeWithPrometheus('a Prometheus that runs with generated/monitoring/', () => {
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-monitoring-'));
  let site: Site;
  let prometheus: Prometheus;
  let one: Machine;
  let two: Machine;
  let three: Machine;
  let leaving: Machine;

  beforeAll(async () => {
    site = await openSite(190, RECOMMENDED_RELEASE, { STANDIN_TABLETS: '60' });
    [one, two, three, leaving] = [
      site.machine(1),
      site.machine(2),
      site.machine(3),
      site.machine(4),
    ];
    writeMonitoring([one, two, three]);
    prometheus = new Prometheus(join(folder, MONITORING_PATHS.config), one.address);
    await bootstrap(site, 3);
    for (const machine of [one, two, three, leaving]) {
      machine.start('be');
      await one.sql(`ALTER SYSTEM ADD BACKEND "${machine.heartbeat}"`);
    }
  });

  afterAll(async () => {
    await prometheus?.stop();
    await site?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  function writeMonitoring(machines: readonly Machine[]): void {
    const hosts = machines.map(({ address }) => `  - ${address}\n`).join('');
    const text = `cluster: sandbox\nstarrocks: { version: ${RECOMMENDED_RELEASE} }\nmaster_host: ${machines[0]?.address}\nhosts:\n${hosts}`;
    const { files } = compile({ file: 'cluster.yaml', text, previous: null });
    for (const path of Object.values(MONITORING_PATHS)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), hastened(files?.get(path)?.text ?? ''));
    }
  }

  /** Plays what the stand-in cannot do; see wantedValues. */
  const play = (
    machine: Machine,
    kind: 'fe' | 'be',
    samples: Readonly<Record<string, number>>,
  ): void => writeFileSync(machine.path(kind, 'metrics.json'), JSON.stringify(samples));

  const firing = async (): Promise<string[]> =>
    (await prometheus.query('ALERTS{alertstate="firing"}')).map(
      ({ metric }) => metric['alertname'] ?? '',
    );

  /** Alerts for which a test here has made the cause. */
  const caused = new Set<string>();
  async function untilFired(...names: readonly string[]): Promise<void> {
    // Some alerts end while others still wait.
    const silent = new Set(names);
    await until(
      'every alert has fired',
      async () => {
        for (const name of await firing()) silent.delete(name);
        if (silent.size > 0) throw new Error(`silent: ${[...silent].join(', ')}`);
        return true;
      },
      90_000,
    );
    for (const name of names) caused.add(name);
  }

  const panelsOf = (file: 'overview' | 'nodes'): readonly Panel[] =>
    JSON.parse(readFileSync(join(folder, MONITORING_PATHS[file]), 'utf8')).panels;
  async function shownBy(title: string): Promise<string | undefined> {
    const panel = panelsOf('overview').find(candidate => candidate.title === title);
    return (await prometheus.query(panel?.targets[0]?.expr ?? ''))[0]?.value[1];
  }

  it('scrapes every FE and BE, and fires no alert for a healthy cluster', async () => {
    await until('six nodes answer', async () => (await prometheus.query('up == 1')).length === 6);
    await until(
      'the dashboard says that all is well',
      async () => (await shownBy('Is it well?')) === '0',
    );
    // Nodes were down until they had started.
    await expect.poll(firing).toEqual([]);
  });

  it('fires alerts for full and broken disks, failing loads, a lagging follower, lost heartbeats and a stuck drain', async () => {
    // A BE without tablets is drained at once.
    await until('the fourth BE has tablets', async () =>
      (await one.sql('SHOW BACKENDS')).some(
        row => row['IP'] === leaving.address && Number(row['TabletNum']) > 0,
      ),
    );
    // Nothing moves while the other BEs accept no tablets.
    await one.sql('ADMIN SET FRONTEND CONFIG ("tablet_sched_max_scheduling_tablets" = "0")');
    await one.sql(`ALTER SYSTEM DECOMMISSION BACKEND "${leaving.heartbeat}"`);
    const total = { starrocks_be_disks_total_capacity: 2 ** 40 };
    play(one, 'be', { ...total, starrocks_be_disks_avail_capacity: 2 ** 40 * 0.08 });
    play(two, 'be', { ...total, starrocks_be_disks_avail_capacity: 2 ** 30 });
    play(three, 'be', { starrocks_be_disks_state: 0 });
    play(one, 'fe', {
      'node_info{type="be_node_num", state="alive"}': 3,
      starrocks_fe_txn_begin: 1000,
      starrocks_fe_txn_failed: 500,
      'starrocks_fe_routine_load_jobs{is_leader="true", state="PAUSED"}': 1,
    });
    play(three, 'fe', { starrocks_fe_max_journal_id: 1 });
    await untilFired(
      'StarRocksDiskFilling',
      'StarRocksDiskFull',
      'StarRocksDiskBroken',
      'StarRocksLoadsFail',
      'StarRocksRoutineLoadPaused',
      'StarRocksFollowerBehind',
      'StarRocksBeWithoutHeartbeat',
      'StarRocksDrainStuck',
    );
  });

  it('fires for a disk that keeps filling up', async () => {
    const begun = performance.now();
    const filling = setInterval(() => {
      const freeShare = 0.9 - (((performance.now() - begun) / 20_000) % 0.8);
      play(three, 'be', {
        starrocks_be_disks_total_capacity: 2 ** 40,
        starrocks_be_disks_avail_capacity: Math.round(2 ** 40 * freeShare),
      });
    }, 250);
    await untilFired('StarRocksDiskFullSoon').finally(() => clearInterval(filling));
  });

  it('fires alerts for a stalled checkpoint, a full FE heap, few free connections and too many tablet versions', async () => {
    play(one, 'fe', { starrocks_fe_meta_log_count: 9e6 });
    play(two, 'fe', { 'jvm_heap_size_bytes{type="used"}': 0.98 * 2 ** 30 });
    play(three, 'fe', { starrocks_fe_connection_total: 4000 });
    play(one, 'be', { starrocks_be_max_tablet_rowset_num: 600 });
    await untilFired(
      'StarRocksCheckpointStandsStill',
      'StarRocksHeapFull',
      'StarRocksConnectionsScarce',
      'StarRocksTooManyVersions',
    );
  });

  it('fires when a machine is lost, and its tablets lack a replica', async () => {
    for (const machine of [one, two, three])
      for (const kind of ['fe', 'be'] as const) play(machine, kind, {});
    await one.sql(`CANCEL DECOMMISSION BACKEND "${leaving.heartbeat}"`);
    await Promise.all([three.kill('fe'), three.kill('be')]);
    await untilFired('StarRocksFeDown', 'StarRocksBeDown', 'StarRocksUnhealthyTablets');
    expect([await shownBy('FEs down'), await shownBy('BEs down')]).toEqual(['1', '1']);
  });

  it('returns data for every query of the Grafana dashboards', async () => {
    const panels = [...panelsOf('overview'), ...panelsOf('nodes')];
    const empty: string[] = [];
    for (const { title, targets } of panels)
      for (const { expr } of targets)
        if ((await prometheus.query(expr.replaceAll('$host', '.*'))).length === 0)
          empty.push(title);
    expect([panels.length, empty]).toEqual([23, []]);
  });

  it('fires for an FE and a BE that crash again and again', async () => {
    // The rule samples `up` at fixed times. A state that lasts for only one late scrape can fall between two of them.
    const isUp = (service: string, value: number) =>
      until(`up is ${value} for ${service}`, async () => {
        const up = `up{host="${three.address}", service="starrocks-${service}"}`;
        const found = await prometheus.query(hastened(`last_over_time(${up}[2m:15s]) == ${value}`));
        return found.length === 1;
      });
    const crash = async (kind: 'fe' | 'be'): Promise<void> => {
      for (let count = 0; count < 3; count += 1) {
        three.start(kind);
        await isUp(kind, 1);
        await three.kill(kind);
        await isUp(kind, 0);
      }
      await untilFired(kind === 'fe' ? 'StarRocksFeCrashes' : 'StarRocksBeCrashes');
    };
    await Promise.all([crash('fe'), crash('be')]);
  });

  it('fires when too few followers are left for a leader', async () => {
    await two.kill('fe');
    await untilFired('StarRocksNoLeader');
  });

  it('has fired every alert rule in the tests of this suite', () => {
    expect(
      healthAlertRules({
        name: 'sandbox',
        hosts: [],
        accept_warnings: [],
        shared_data: null,
      }).filter(({ name }) => !caused.has(name)),
    ).toEqual([]);
  });
});
