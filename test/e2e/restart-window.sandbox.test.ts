import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import { driftIssue } from '#deploy/report/drift-issue.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { withoutChangesOnTime } from '#deploy/report/window-waits.ts';
import type { ProgressCallback } from '#deploy/run/converge-types.ts';
import { encodeApproval } from '#deploy/run/inputs/approval.ts';
import { findScheduledWork } from '#deploy/run/windows/scheduled-deploy.ts';
import * as windowClock from '#deploy/run/windows/window-clock.ts';
import { manualPage, shBlock } from '../check/examples.ts';
import { becomes, codesOf, laterOf, problemsOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';
import { typeInTerminal } from './manual-terminal.ts';

/* The clock of the runs is set to noon or to the night. Each test continues from the one before. */

const cluster = await clusterInSandbox({ version: '3.3.18', env: { STANDIN_SPEED: '4' } });
const { project } = cluster;

const HOUR_MS = 3_600_000;
const realNow = Date.now;
/** The story's noon is the real time, and its window opens 12 hours later for three hours. */
const opensAtMs = Math.floor(realNow() / 60_000) * 60_000 + 12 * HOUR_MS;
const closesAtMs = opensAtMs + 3 * HOUR_MS;
const WINDOW = `${[opensAtMs, closesAtMs].map(ms => new Date(ms).toISOString().slice(11, 16)).join('-')} UTC`;

function setClock(timeMs: number): void {
  const aheadMs = timeMs - realNow();
  vi.spyOn(Date, 'now').mockImplementation(() => realNow() + aheadMs);
}

afterEach(() => void vi.restoreAllMocks());

const declare = (zone: string, more: object = {}): void =>
  cluster.declare({
    defaults: { be_env: { ZONE: zone } },
    more: { restart_window: WINDOW, ...more },
  });

const waitingOn = (code: string, ...hosts: number[]) =>
  hosts.map(index => `${code} ${cluster.host(index).address}`);
const restartCount = ({ steps }: RunReport): number =>
  steps.filter(({ title, outcome }) => /^(restart|upgrade) /.test(title) && outcome === 'done')
    .length;

/** Does what `deploy --only-waiting` does, in this process, whose clock is set. Returns the message of an idle run. */
async function scheduledRun(onProgress?: ProgressCallback): Promise<RunReport | string> {
  const work = await findScheduledWork(project.input('deploy'), {});
  if (work.kind === 'idle') return work.message;
  return project.run('deploy', { ...work.input, windowUse: 'only-waiting' }, onProgress);
}

async function scheduledDeploy(onProgress?: ProgressCallback): Promise<RunReport> {
  const report = await scheduledRun(onProgress);
  if (typeof report === 'string') throw new Error(report);
  return report;
}

/** Only the window sees this jump of the clock, because a run would take every heartbeat for hours old. */
function closeWindowAtFirstNode(): ProgressCallback {
  let isClosed = false;
  const { requestAtEachWave } = windowClock;
  vi.spyOn(windowClock, 'requestAtEachWave').mockImplementationOnce(options =>
    requestAtEachWave(options, () => (isClosed ? closesAtMs : Date.now())),
  );
  return ({ activity }) => {
    isClosed ||= /^(restart|upgrade) starrocks/.test(activity ?? '');
  };
}

function paste(commands: string, exitCode: number): Promise<string> {
  const HOME = join(project.folder, '.git', 'home');
  mkdirSync(HOME, { recursive: true });
  writeFileSync(join(HOME, '.gitconfig'), '[user]\nname = ada\nemail = ada@example.org\n');
  const { privateKey } = project.input('deploy').credentials as { readonly privateKey: string };
  return typeInTerminal(commands, {
    cwd: project.folder,
    env: { HOME, SSH_PRIVATE_KEY: privateKey },
    exitCode,
  });
}

it('at noon, a deploy sets a variable and leaves the restarts, which are no drift', async () => {
  declare('a');
  await cluster.deploy();
  declare('b', { variables: { query_timeout: 501 } });
  const before = await cluster.containers();

  const report = await cluster.deploy();

  expect([report.outcome, laterOf(report)]).toEqual(['differs', waitingOn('E_WINDOW', 0, 1, 2)]);
  expect(report.waiting?.[0]).toMatchObject({ due: new Date(opensAtMs).toISOString() });
  expect(report.steps).toContainEqual(
    expect.objectContaining({ reason: expect.stringContaining('501'), outcome: 'done' }),
  );
  expect([
    await cluster.touchedSince(before),
    exitCodeOfReport(await cluster.run('drift')),
  ]).toEqual([[], 0]);
});

it("the manual's timer has nothing to do at noon", async () => {
  const command = shBlock('windows.md', '--only-waiting');
  expect(manualPage('schedules.md')).toContain(command.replace('starrocks-ha', 'index.cjs'));
  expect(await paste(command, 0)).toContain('the restart window is closed');
});

it('a rollout that cannot end in the window does not begin, and has then missed it', async () => {
  setClock(closesAtMs - 60_000);
  const report = await scheduledDeploy();
  expect([restartCount(report), laterOf(report)]).toEqual([0, waitingOn('E_WINDOW', 0, 1, 2)]);

  setClock(closesAtMs);
  const drift = await cluster.run('drift');
  expect([exitCodeOfReport(drift), laterOf(drift)]).toEqual([
    2,
    waitingOn('E_WINDOW_MISSED', 0, 1, 2),
  ]);
});

it('restarts pause between two nodes when the window closes, and end in the next window', async () => {
  setClock(opensAtMs);
  const paused = await scheduledDeploy(closeWindowAtFirstNode());
  expect(problemsOf(paused)).toEqual([]);
  expect([paused.outcome, restartCount(paused), laterOf(paused).length]).toEqual(['differs', 1, 2]);

  setClock(closesAtMs);
  expect(exitCodeOfReport(await cluster.run('drift'))).toBe(0);

  setClock(opensAtMs + 24 * HOUR_MS);
  const rest = await scheduledDeploy();
  expect([rest.outcome, problemsOf(rest), restartCount(rest)]).toEqual(['changed', [], 2]);
  expect(await scheduledRun()).toContain('no approved step waits');
});

it('a `stop` ends the approval, so that the night does not start the node again', async () => {
  declare('stopped');
  await cluster.deploy();
  const node = { reason: 'a test', hosts: [cluster.host(2).address], service: 'starrocks-be' };
  await cluster.run('stop', node);

  setClock(opensAtMs);
  expect(await scheduledRun()).toContain('no approved step waits');

  vi.restoreAllMocks();
  await cluster.run('start', node);
});

/** Returns the arguments with which a run cancels itself when it reports this activity. */
function cancelledAt(activityPattern: RegExp): [ProgressCallback, AbortSignal] {
  const controller = new AbortController();
  return [
    ({ activity }) => void (activityPattern.test(activity ?? '') && controller.abort()),
    controller.signal,
  ];
}

async function cancelScheduledDeploy(activityPattern: RegExp): Promise<void> {
  const work = await findScheduledWork(project.input('deploy'), {});
  if (work.kind === 'idle') throw new Error(work.message);

  const input = { ...work.input, windowUse: 'only-waiting' } as const;
  expect(codesOf(await project.run('deploy', input, ...cancelledAt(activityPattern)))).toContain(
    'E_CANCELLED',
  );
}

it('a scheduled run that is cancelled before its first change is not tried again', async () => {
  declare('cancelled');
  await cluster.deploy();

  setClock(opensAtMs);
  await cancelScheduledDeploy(/^prepare /);
  expect(await scheduledRun()).toContain('no approved step waits');

  vi.restoreAllMocks();
  expect((await cluster.run('status')).dangers.join()).toContain('is not approved');
});

it("a rollout that is cancelled at its first node waits for a person's deploy, and then ends in the window", async () => {
  await cluster.deploy();
  setClock(opensAtMs);
  const begunEarlier = await findScheduledWork(project.input('deploy'), {});
  if (begunEarlier.kind === 'idle') throw new Error(begunEarlier.message);

  await cancelScheduledDeploy(/leader shows/);
  expect(await scheduledRun()).toMatch(
    /stopped at node 1 of 3\. No scheduled run changes a node until a person/,
  );

  const second = () => project.run('deploy', { ...begunEarlier.input, windowUse: 'only-waiting' });
  await becomes(async () => codesOf(await second()), ['E_NOT_APPROVED']);

  vi.restoreAllMocks();
  expect((await cluster.run('status')).dangers.join()).toContain('No scheduled run changes a node');
  expect(laterOf(await cluster.deploy())).toHaveLength(2);

  setClock(opensAtMs);
  expect(restartCount(await scheduledDeploy())).toBe(2);
});

it('a scheduled run that has read an approval does not use it once a person has deployed again', async () => {
  declare('read early');
  await cluster.deploy();
  setClock(opensAtMs);
  const work = await findScheduledWork(project.input('deploy'), {});
  if (work.kind === 'idle') throw new Error(work.message);

  vi.restoreAllMocks();
  declare('read later');
  await cluster.deploy();

  declare('read early');
  setClock(opensAtMs);
  const late = await project.run('deploy', { ...work.input, windowUse: 'only-waiting' });
  expect([problemsOf(late).join(), restartCount(late)]).toEqual([
    expect.stringContaining('replaced the approval'),
    0,
  ]);
});

it('a freeze ends the approval, also for a clone that has not seen the freeze', async () => {
  await cluster.deploy();
  declare('stopped', { restart_window: 'never' });
  await cluster.deploy();

  declare('stopped');
  setClock(opensAtMs);
  expect(await scheduledRun()).toContain('no approved step waits');
});

it('a deploy that would leave an unapproved step for the night is refused before its own steps', async () => {
  declare('c', { variables: { query_timeout: 502 } });
  const { approval } = await cluster.run('plan');
  if (approval === null) throw new Error('the plan has no approval');
  const steps = approval.steps.filter(({ host }) => host !== cluster.host(2).address);

  const report = await cluster.run('deploy', {
    encodedApproval: encodeApproval({ ...approval, steps }),
  });

  expect([report.outcome, codesOf(report)]).toEqual(['refused', ['E_NOT_APPROVED']]);
  expect(report.steps).toContainEqual(
    expect.objectContaining({ reason: expect.stringContaining('502') }),
  );
  expect(report.steps.filter(({ outcome }) => outcome !== 'planned')).toEqual([]);
});

it('a deploy that is held to a plan leaves no other steps for the night', async () => {
  declare('c');
  const { approval } = await cluster.run('plan');
  if (approval === null) throw new Error('the plan has no approval');

  const narrowed = await cluster.run('deploy', {
    encodedApproval: encodeApproval({ ...approval, steps: approval.steps.slice(1) }),
  });
  expect([narrowed.outcome, codesOf(narrowed)]).toEqual(['refused', ['E_NOT_APPROVED']]);
  expect(laterOf(await cluster.run('drift'))).toEqual(waitingOn('E_NOT_APPROVED', 0, 1, 2));

  expect(
    codesOf(await cluster.run('deploy', { encodedApproval: encodeApproval(approval) })),
  ).toEqual([]);
});

it('the night takes no step that has become necessary since the approval', async () => {
  await cluster.host(1).run('docker stop starrocks-fe');
  setClock(opensAtMs);

  const report = await scheduledDeploy();

  expect([codesOf(report), restartCount(report)]).toEqual([['E_NOT_APPROVED'], 0]);
  await cluster.run('start', { reason: 'a test' });
  await cluster.settles();
});

it('a change that is reverted and merged again needs a new approval', async () => {
  declare('b');
  declare('c');
  setClock(opensAtMs);
  expect(await scheduledRun()).toContain('approved for another commit');
});

it('a person overrides the window, but only with a reason', async () => {
  expect(await paste('starrocks-ha deploy --ignore-window --yes', 1)).toContain('E_NO_REASON');
  const before = await cluster.containers();

  await paste(shBlock('windows.md', '--ignore-window'), 0);

  expect(await cluster.touchedSince(before)).toHaveLength(3);
  expect(await paste('starrocks-ha history --details', 0)).toMatch(
    /the fix cannot wait.*ignores restart_window/s,
  );
});

it('a rollout that fails at night is not tried again, and its repair at noon does not wait', async () => {
  const be_conf = { custom_build_limit: 1.5, datacache_disk_threads: 65 };
  cluster.declare({
    defaults: { be_env: { ZONE: 'c' }, be_conf },
    more: { restart_window: WINDOW },
  });
  expect(await paste('starrocks-ha deploy', 2)).toContain('Do this?');

  setClock(opensAtMs);
  expect(codesOf(await scheduledDeploy())).toEqual(['E_NOT_READY']);
  expect(await scheduledRun()).toContain('no approved step waits');

  setClock(realNow());
  declare('c');
  expect((await cluster.deploy()).outcome).toBe('changed');
});

it('an upgrade waits at noon, and every command says only that', async () => {
  cluster.declare({
    version: '3.3.19',
    defaults: { be_env: { ZONE: 'c' } },
    more: { restart_window: WINDOW },
  });
  const noon = await cluster.deploy();
  expect([noon.outcome, restartCount(noon), exitCodeOfReport(await cluster.run('drift'))]).toEqual([
    'differs',
    0,
    0,
  ]);

  for (const report of [
    noon,
    await cluster.run('status'),
    await cluster.run('verify'),
    await cluster.run('drift'),
  ]) {
    expect(
      report.findings.map(({ kind }) => kind),
      report.mode,
    ).not.toContain('wrong-version');
    expect(laterOf(report).toSorted(), report.mode).toEqual(
      waitingOn('E_WINDOW', 0, 0, 1, 1, 2, 2),
    );
  }
});

it('nodes that lose their containers meanwhile get them back at noon, with the old release', async () => {
  const host = cluster.host(1);
  await host.run('docker stop starrocks-fe starrocks-be && docker rm starrocks-fe starrocks-be');
  const { approval } = await cluster.run('plan');
  if (approval === null) throw new Error('the plan has no approval');

  const report = await cluster.run('deploy', { encodedApproval: encodeApproval(approval) });

  expect([report.outcome, problemsOf(report), restartCount(report)]).toEqual(['differs', [], 0]);
  const rows = [...report.frontends, ...report.backends];
  expect(rows.map(row => [row['Alive'], row['Version']?.split('-')[0]])).toEqual(
    Array(6).fill(['true', '3.3.18']),
  );
});

it('that upgrade opens a drift issue only once it has missed its window', async () => {
  const issueNow = async () =>
    driftIssue(withoutChangesOnTime(await cluster.run('drift')), null, new Date().toISOString());
  expect(await issueNow()).toBeNull();

  setClock(closesAtMs);
  expect((await issueNow())?.body).toContain('has missed the restart window');
});

it('that upgrade is finished at night although the window closes', async () => {
  setClock(opensAtMs);
  const night = await scheduledDeploy(closeWindowAtFirstNode());
  expect([night.outcome, codesOf(night), restartCount(night)]).toEqual(['changed', [], 6]);
});

it('a restart by hand does not wait', async () => {
  const report = await cluster.run('restart', {
    reason: 'a test',
    hosts: [cluster.host(2).address],
    service: 'starrocks-be',
  });
  expect([report.outcome, restartCount(report)]).toEqual(['changed', 1]);
});

epilogue(() => cluster);
