import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import { hasChanges } from '#deploy/report/run-result.ts';
import { codesOf, column, laterOf, problemsOf, titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';

/** One cluster in which each restart of a BE is an outage. Each test continues from the one before. */
const cluster = await clusterInSandbox({ hosts: 4 });

const declare = (hosts: number, percent: string, more = {}): void =>
  cluster.declare({
    hosts: cluster.hosts.slice(0, hosts),
    defaults: { be_conf: { load_process_max_memory_limit_percent: percent } },
    more: { default_replication_num: 2, ...more },
  });
const later = (...hosts: number[]) => hosts.map(index => `E_OUTAGE ${cluster.host(index).address}`);
const confOf = (index: number) =>
  readFileSync(join(cluster.host(index).deployDir, 'conf/be/be.conf'), 'utf8');

describe('a cluster with two replicas of each tablet', () => {
  it('starts a stopped BE, and postpones the restarts of the other BEs, which would cause an outage', async () => {
    declare(3, '20');
    await cluster.deploy();
    const stopped = cluster.host(2);
    await stopped.run('docker stop starrocks-be');
    declare(3, '25');
    const before = await cluster.containers();
    const report = await cluster.run('deploy');
    expect([report.outcome, exitCodeOfReport(report), problemsOf(report)]).toEqual([
      'differs',
      2,
      [],
    ]);
    expect(titlesOf(report)).toContain(`start starrocks-be on ${stopped.address}`);
    expect(await cluster.touchedSince(before)).toEqual([`${stopped.address} starrocks-be`]);
    expect(laterOf(report)).toEqual(later(0, 1));
    expect(renderRunAsPlainText(report, 'never')).toContain('To accept the outage once, run');
    expect([0, 1, 2].map(index => confOf(index).includes('25'))).toEqual([false, false, true]);
  });

  it('grows by a machine while the restarts stay postponed', async () => {
    declare(4, '25');
    const report = await cluster.run('deploy');
    expect([report.outcome, problemsOf(report), laterOf(report)]).toEqual([
      'differs',
      [],
      later(0, 1),
    ]);
    expect(column(report.backends, 'Alive')).toEqual(['true', 'true', 'true', 'true']);
  });

  it('is not changed by the next deploy, which lists the same postponed restarts', async () => {
    const before = await cluster.files();
    const report = await cluster.run('deploy');
    expect([report.outcome, titlesOf(report), laterOf(report)]).toEqual([
      'differs',
      [],
      later(0, 1),
    ]);
    expect(await cluster.files()).toEqual(before);
  });

  it('restarts the remaining BEs once cluster.yaml allows an outage', async () => {
    declare(4, '25', { allow_outage: true });
    const report = await cluster.deploy();
    expect([report.outcome, laterOf(report)]).toEqual(['changed', []]);
    expect(titlesOf(report).filter(title => title.startsWith('restart'))).toEqual(
      [0, 1].map(index => `restart starrocks-be on ${cluster.host(index).address}`),
    );
  });

  it('fails a deploy with E_MEMORY for a machine with too little memory, after changing all other machines', async () => {
    const small = cluster.host(3);
    cluster.declare({
      defaults: { be_conf: { load_process_max_memory_limit_percent: '30' } },
      host: host => (host === small ? { resources: { memory: '900000G', fe_heap: '512M' } } : {}),
      more: { default_replication_num: 2, allow_outage: true },
    });
    const before = await cluster.containers();
    const plan = await cluster.run('plan');
    expect([plan.outcome, codesOf(plan), hasChanges(plan)]).toEqual([
      'refused',
      ['E_MEMORY'],
      true,
    ]);
    const report = await cluster.run('deploy');
    expect([report.outcome, exitCodeOfReport(report), codesOf(report), laterOf(report)]).toEqual([
      'failed',
      1,
      ['E_MEMORY'],
      [],
    ]);
    expect(report.problems[0]?.host).toBe(small.address);
    const others = [0, 1, 2].map(index => `${cluster.host(index).address} starrocks-be`);
    expect(await cluster.touchedSince(before)).toEqual(others);
    const again = await cluster.run('deploy');
    expect([again.outcome, codesOf(again), titlesOf(again)]).toEqual(['refused', ['E_MEMORY'], []]);
  });
});
