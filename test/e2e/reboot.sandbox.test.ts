import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import type { RunInput } from '#deploy/run/prepare-run.ts';
import { codesOf, column, titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const cluster = await clusterInSandbox();

beforeAll(async () => {
  cluster.declare();
  await cluster.deploy();
  await cluster.settles();
});

const boots = () => cluster.hosts.map(host => readFileSync(join(host.folder, 'boot-id'), 'utf8'));

/** Whether each host has rebooted since then. */
const rebootedSince = (before: readonly string[]) => boots().map((id, at) => id !== before[at]);

const reboot = (input: Partial<RunInput> = {}) =>
  cluster.run('reboot', { reason: 'a new kernel', ...input });

const rebootsOf = (report: Parameters<typeof titlesOf>[0]) =>
  titlesOf(report).filter(title => title.startsWith('reboot'));

describe('a reboot of machines', () => {
  const addresses = () => cluster.hosts.map(host => host.address);

  it('is only planned in a dry run, which reboots no machine', async () => {
    const before = boots();
    const report = await reboot({ dryRun: true, reason: '' });
    expect(report.outcome).toBe('differs');
    expect(rebootsOf(report)).toHaveLength(3);
    expect(rebootedSince(before)).toEqual([false, false, false]);
  });

  it('reboots the chosen machine, waits until its nodes are back, and touches no other machine, although a connection breaks', async () => {
    const [before, containers, second] = [boots(), await cluster.containers(), cluster.host(1)];
    const input = {
      hosts: [second.address],
      reason: 'a new kernel',
      beforeRebootCommand: `printf %s "it's $HOME" >patched`,
    };
    let isCut = false;
    const report = await cluster.project.run('reboot', input, ({ activity }) => {
      if (isCut || activity?.startsWith('start ') !== true) return;
      isCut = true;
      cluster.host(0).sever();
      cluster.host(0).mend();
    });
    expect([isCut, report.problems, report.dangers, report.outcome]).toEqual([
      true,
      [],
      [],
      'changed',
    ]);
    expect(rebootedSince(before)).toEqual([false, true, false]);
    expect(readFileSync(join(second.folder, 'patched'), 'utf8')).toBe(`it's ${second.folder}`);
    expect(await cluster.touchedSince(containers)).toEqual(
      ['be', 'fe'].map(kind => `${second.address} starrocks-${kind}`),
    );
    const { frontends, backends, findings } = await cluster.run('status');
    expect(findings.filter(({ severity }) => severity === 'error')).toEqual([]);
    for (const rows of [frontends, backends])
      expect(column(rows, 'Alive')).toEqual(['true', 'true', 'true']);
  });

  it('stops at a machine where the `before` command fails, and the next run reboots only the remaining ones', async () => {
    const before = boots();
    const leader = (await cluster.leader()).address;
    const [first, then] = addresses().filter(address => address !== leader);
    const command = `[ "\${HOME##*/}" != ${then} ] || { echo 'no such package'; exit 100; }`;
    const report = await reboot({ beforeRebootCommand: command });
    expect(codesOf(report)).toEqual(['E_COMMAND']);
    expect(report.problems[0]).toMatchObject({ host: then, detail: ['no such package'] });
    expect(rebootedSince(before)).toEqual(addresses().map(address => address === first));
    const next = await reboot();
    expect([next.problems, rebootsOf(next)]).toEqual([[], [`reboot ${then}`, `reboot ${leader}`]]);
    expect(rebootedSince(before)).toEqual([true, true, true]);
    await cluster.settles();
  });

  it('always leaves clients an FE that answers, and loses no row', async () => {
    const { interruption, problems } = await reboot({ checkWrites: true });
    expect([problems, interruption?.failed, interruption?.reads.count]).toEqual([[], {}, 0]);
    expect(interruption?.rows).toEqual({ written: expect.any(Number), lost: 0 });
  });
});

epilogue(() => cluster);
