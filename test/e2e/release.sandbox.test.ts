import { describe, expect, it } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { codesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { killedAt } from './killed-runner.ts';
import { expectRelease, goesBack, switches } from './release.ts';

const [older, newer] = ['3.4.10', '3.5.6'];

/** One cluster whose release goes up and down. Each test continues from the one before. */
const cluster = await clusterInSandbox({ env: { STANDIN_TABLETS: '60' } });

const changes = (report: RunReport): string[] =>
  report.steps
    .filter(step => step.outcome === 'done' && /^(up|down)grade/.test(step.title))
    .map(step => step.title);

/** As the operator of this cluster likes it. */
const usual = {
  max_scheduling_tablets: '2000',
  max_balancing_tablets: '100',
  disable_balance: 'false',
  disable_colocate_balance: 'true',
};

async function expectSwitches(expected: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, value] of Object.entries(expected)) {
    expect([name, ...(await switches(cluster, name))]).toEqual([name, value, value, value]);
  }
}

describe(`a cluster that runs ${older}`, { timeout: 240_000 }, () => {
  it('is upgraded to the next minor version: BEs, followers, then the leader, with a metadata copy on each FE', async () => {
    cluster.declare({ version: older });
    await cluster.deploy();
    for (const [name, value] of Object.entries(usual)) {
      await cluster.sql(
        cluster.host(0),
        `ADMIN SET FRONTEND CONFIG ("tablet_sched_${name}" = "${value}")`,
      );
    }
    cluster.declare({ version: newer });
    const report = await cluster.deploy();
    const [leader, ...others] = cluster.hosts.map(host => host.address);
    expect(changes(report)).toEqual([
      ...[leader, ...others].map(address => `upgrade starrocks-be on ${address}`),
      ...[...others, leader].map(address => `upgrade starrocks-fe on ${address}`),
    ]);
    expect([report.outcome, report.findings]).toEqual(['changed', []]);
    const copies = await Promise.all(
      cluster.hosts.map(host => host.run(`ls -d ${host.deployDir}/data/fe/meta.copy*`)),
    );
    for (const { stdout } of copies) expect(stdout).toMatch(/^\S+\/meta\.copy-\w+-3\.4\.10\n$/);
  });

  it('has its tablet balancing settings restored on every FE after the upgrade, and nothing left to do', async () => {
    await expectSwitches(usual);
    await expectRelease(cluster, newer);
    expect((await cluster.run('deploy')).outcome).toBe('unchanged');
  });

  it('refuses to skip a minor version, or to combine a version change with a role change, before any step', async () => {
    const refused = async () => {
      const report = await cluster.run('deploy');
      return [report.outcome, codesOf(report), report.steps];
    };
    cluster.declare({ version: '3.3.18' });
    expect(await refused()).toEqual(['refused', ['E_VERSION_PATH'], []]);
    cluster.declare({
      version: older,
      host: one => (one === cluster.host(2) ? { fe: 'observer' } : {}),
    });
    expect(await refused()).toEqual(['refused', ['E_VERSION_AND_MORE'], []]);
  });

  goesBack(() => cluster, older);

  it('stops an upgrade after the first BE if the new version does not start, and restores tablet balancing', async () => {
    cluster.declare({
      version: newer,
      defaults: { be_conf: { custom_build_limit: 1.5 } },
      more: { timeouts: { be_ready: 20 } },
    });
    const before = await cluster.containers();
    await killedAt(cluster.project, /^upgrade starrocks-be on/m);
    await expectSwitches({
      ...usual,
      max_scheduling_tablets: '0',
      max_balancing_tablets: '0',
      disable_balance: 'true',
    });
    expect((await cluster.run('deploy')).outcome).toBe('failed');
    expect(await cluster.touchedSince(before)).toEqual([expect.stringMatching(/ starrocks-be$/)]);
    await expectSwitches(usual);
  });
});
