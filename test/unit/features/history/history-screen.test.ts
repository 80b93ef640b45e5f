import { describe, expect, it } from 'vitest';
import { historySince, renderHistory } from '#deploy/features/history/history-screen.ts';
import type { MachineTraces } from '#deploy/features/history/traces.ts';
import { findUnrecordedEvents } from '#deploy/features/history/unrecorded-events.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { auditRecord, changeOfRun, type StoredRecord } from '#deploy/report/audit-record.ts';
import {
  cluster,
  deployed,
  withContainer,
  withFrontends,
  withMachine,
} from '../../planner/plan/worlds.ts';
import { report } from '../../report/sample.ts';

const desired = cluster([{}, {}, {}]);
const hosts = desired.hosts.map(({ address }) => address);
const iso = (clock: string): string => `2030-03-04T${clock}:00.000Z`;
const ms = (clock: string): number => Date.parse(iso(clock));
const nowMs = ms('23:00');
const noRows = { frontends: [], backends: [] };

/** A run that takes the first ten minutes of this hour. */
const runAt = (hour: number, more: Partial<StoredRecord> = {}): StoredRecord => ({
  ...auditRecord(
    report({ run: 'ada@laptop', actor: 'ada', why: null, plan_digest: 'abc' }),
    '',
    null,
  ),
  started: iso(`${hour}:00`),
  ended: iso(`${hour}:10`),
  after: noRows,
  hosts,
  ...more,
});
const step = (title: string) => ({
  title,
  outcome: 'done',
  started: iso('10:00'),
  ended: iso('10:00'),
});

describe('the screen of history', () => {
  const setting = runAt(11, {
    headline: 'sets qe_slow_log_ms 5000 → 3000 live on 3 FEs',
    subject: 'Log more',
  });
  const lines = (runs: readonly StoredRecord[], layout: 'screen' | 'list' = 'screen'): string[] =>
    renderHistory({ runs, events: [], gaps: [] }, layout, nowMs).trimEnd().split('\n');
  const hours = Array.from({ length: 11 }, (_, at) => 12 + at);

  it('has two lines for a run', () => {
    expect(lines([setting]).slice(0, 3)).toEqual([
      'Mar 04 11:00  sets qe_slow_log_ms 5000 → 3000 live on 3 FEs',
      '              by ada@laptop (deploy: changed): Log more',
      '',
    ]);
  });

  it('explains no run by a commit that lacks its changes', () => {
    expect(lines([{ ...setting, uncommitted: true }])[1]).toMatch(/: uncommitted changes$/);
  });

  it('fits into a terminal whatever the texts are, and counts what it leaves out', () => {
    const text = `\u001b[2J\n${'word '.repeat(90)}`;
    const screen = lines(hours.map(hour => runAt(hour, { headline: text, why: text })));
    expect(screen.length).toBeLessThanOrEqual(22);
    expect(screen.filter(line => line.length > 80 || line.includes('\u001b'))).toEqual([]);
    expect(screen).toContainEqual(expect.stringContaining('and 7 more'));
  });

  it('keeps a deploy in sight after many calls of exec on 30 machines', () => {
    const many = Array.from({ length: 30 }, (_, at) => `10.0.0.${at + 1}`);
    const runs = [
      ...hours.map(hour => runAt(hour, { mode: 'exec', steps: [step('run df')], hosts: many })),
      setting,
    ];
    expect([lines(runs)[0], lines(runs)[2]]).toEqual([
      'Mar 04 22:00  run df on 10.0.0.1–30',
      lines([setting])[0],
    ]);
    expect(lines(runs, 'list').filter(line => line.includes('run df'))).toHaveLength(11);
  });

  it('names the releases of an upgrade whose record has no headline', () => {
    const rows = (Version: string) => ({ frontends: [{ Version }], backends: [{ Version }] });
    expect(
      changeOfRun(runAt(10, { before: rows('4.1.7-abc'), after: rows('4.1.8-def') })),
    ).toContain('4.1.7 → 4.1.8');
  });

  it('keeps a run that reaches into the chosen time', () => {
    expect(
      historySince({ runs: [setting, runAt(10)], events: [], gaps: [] }, ms('11:05')).runs,
    ).toEqual([setting]);
  });
});

describe('events without a run', () => {
  const quiet = deployed(desired);
  const be = (change: Parameters<typeof withContainer>[3]) =>
    withContainer(quiet, '10.0.0.2', 'starrocks-be', change);
  const restarted = be({ started_at: iso('12:05') });
  function events(
    world: World,
    later: readonly StoredRecord[] = [],
    traces: Partial<MachineTraces> = {},
  ): string[] {
    const none = {
      bootMs: ms('01:00'),
      writtenMsByPath: new Map(),
      electionsMs: [],
      changes: [],
      unreadLogs: [],
    };
    const tracesByAddress = new Map([['10.0.0.2', { ...none, ...traces }]]);
    const texts = { declaredText: () => 'a = 1', deployedText: () => undefined };
    const facts = {
      view: readOnlyView(desired, world),
      texts,
      secrets: [],
      runs: [...later, runAt(10)],
      tracesByAddress,
      nowMs,
    };
    return findUnrecordedEvents(facts).map(
      ({ text, latestMs, isTimeKnown }) =>
        `${isTimeKnown ? new Date(latestMs).toISOString().slice(11, 16) : '?'} ${text}`,
    );
  }
  const RESTART = ['12:05 starrocks-be on 10.0.0.2 restarted'];

  it('include a restart, unless a rollout on that machine was under way', () => {
    expect(events(restarted)).toEqual(RESTART);
    expect(events(restarted, [runAt(12)])).toEqual([]);
    expect(events(restarted, [runAt(12, { hosts: ['10.0.0.1'] })])).toEqual(RESTART);
    expect(events(restarted, [runAt(12, { mode: 'backup', plan_digest: null })])).toEqual(RESTART);
  });

  it('leave out the work of a run that still holds its lock', () => {
    const lock = { run: 'ada@laptop', actor: 'ada', commit: '', since: iso('12:00') };
    expect(events(withMachine(restarted, '10.0.0.1', machine => ({ ...machine, lock })))).toEqual(
      [],
    );
  });

  it('leave out what the last step of a killed run has done, and nothing else', () => {
    const killedAt = (title: string) => [
      runAt(12, {
        outcome: 'started',
        progress: 'stopped at node 2 of 6',
        ended: iso('12:02'),
        steps: [step(title)],
      }),
    ];
    expect(events(restarted, killedAt('upgrade starrocks-be on 10.0.0.2'))).toEqual([]);
    expect(events(restarted, killedAt('upgrade starrocks-fe on 10.0.0.2'))).toEqual(RESTART);
    expect(
      events(be({ started_at: iso('13:00') }), killedAt('upgrade starrocks-be on 10.0.0.2')),
    ).toHaveLength(1);
    expect(events(restarted, killedAt('reboot 10.0.0.2'), { bootMs: ms('12:04') })).toEqual([]);
  });

  it("allow for a machine's wrong clock", () => {
    const ahead = withMachine(restarted, '10.0.0.2', machine => ({
      ...machine,
      clock_skew_ms: 7_200_000,
    }));
    expect(events(ahead)).toEqual([]);
  });

  it('include a restart of a container that a deploy has replaced since', () => {
    const row = { IP: '10.0.0.2', HeartbeatPort: '9050', LastStartTime: '2030-03-04 12:05:00' };
    const deploy = runAt(14, { before: { frontends: [], backends: [row] } });
    expect(events(be({ started_at: iso('14:05') }), [deploy])).toEqual(RESTART);
  });

  it('include a crash, even during a run', () => {
    expect(events(be({ started_at: iso('10:05'), restarts: 2 }))).toEqual([
      expect.stringMatching(/^10:05 .*crashed.*2/),
    ]);
  });

  it('have one entry for a boot and the starts after it, and none for `reboot`', () => {
    expect(events(restarted, [], { bootMs: ms('12:04') })).toEqual(['12:04 10.0.0.2 booted']);
    expect(events(restarted, [runAt(12, { mode: 'reboot' })], { bootMs: ms('12:04') })).toEqual([]);
  });

  it('include a node that is down, unless `stop` has stopped it', () => {
    const down = be({ state: 'exited', started_at: iso('10:05') });
    const stop = (host: string) =>
      runAt(12, { mode: 'stop', steps: [step(`stop starrocks-be on ${host}`)] });
    expect(events(down, [stop('10.0.0.21')])).toEqual([expect.stringContaining('is down')]);
    expect(events(down, [stop('10.0.0.2')])).toEqual([]);
  });

  it('include an edited file with its lines, but without a secret', () => {
    const path = 'conf/be/be.conf';
    const file = {
      service: 'starrocks-be',
      path,
      current_text: 'a = 2\nssl_password = x',
      loaded_text: null,
      uploaded_text: 'a = 1',
    };
    const edited = withMachine(quiet, '10.0.0.2', machine => ({
      ...machine,
      edited_files: [file],
    }));
    expect(events(edited, [], { writtenMsByPath: new Map([[path, ms('13:00')]]) })).toEqual([
      `13:00 ${path} on 10.0.0.2 was edited by hand: a 1 → 2, a change to ssl_password`,
    ]);
  });

  it('include a new leader once, with the time from its log if that has one', () => {
    const leads = (IP: string) => ({ IP, Role: 'LEADER' });
    const world = withFrontends(quiet, () => true, { raw_columns: leads('10.0.0.2') });
    const left = (leader: string) => [
      runAt(11, { after: { frontends: [leads(leader)], backends: [] } }),
    ];
    const text = 'the FE on 10.0.0.2 became the leader';
    expect(events(world, left('10.0.0.1'))).toEqual([`? ${text}`]);
    expect(events(world, left('10.0.0.1'), { electionsMs: [ms('13:00')] })).toEqual([
      `13:00 ${text}`,
    ]);
    expect(events(world, left('10.0.0.2'), { electionsMs: [ms('11:05')] })).toEqual([]);
  });
});
