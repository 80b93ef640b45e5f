import { expect, it } from 'vitest';
import { approvalAfterRun } from '#deploy/planner/due/approval-after-run.ts';
import { type DueFacts, whatIsDue } from '#deploy/planner/due/due.ts';
import { approvalStateOf, dueSummary } from '#deploy/planner/due/due-texts.ts';
import { findWaitingWork } from '#deploy/planner/due/waiting-work.ts';
import { becomes, cluster, stopped } from './worlds.ts';

const FRIDAY_MS = Date.parse('2027-01-08T12:00:00Z');
const MONDAY_MS = Date.parse('2027-01-11T12:00:00Z');

const each = { be_conf: 'x' };
const desired = cluster([each, each, each], { restart_window: 'Sun 02:00-05:00 UTC' });
const world = becomes(desired, cluster([{}, {}, {}]));
const work = findWaitingWork(desired, world) ?? expect.unreachable();
const ending = { kind: 'approves', secrets: ['NAMED'] } as const;
const saved = approvalAfterRun(null, {
  desired,
  world,
  ending,
  work,
  isDraining: false,
  nowMs: FRIDAY_MS,
});

const due = (facts: Partial<DueFacts>) =>
  whatIsDue(work, { desired, world, saved, changedSecrets: [], nowMs: FRIDAY_MS, ...facts });

it.each<[string, Partial<DueFacts>, string, string]>([
  [
    'nothing has happened',
    { changedSecrets: ['NAMED'] },
    'approved',
    'the restart window of Sun 2027-01-10 02:00 UTC.',
  ],
  [
    'another secret has a new value',
    { changedSecrets: ['OTHER'] },
    'not approved',
    'The secret in OTHER has changed',
  ],
  [
    'an FE is down',
    { world: stopped(world, '10.0.0.2', 'starrocks-fe') },
    'not approved',
    'start starrocks-fe on 10.0.0.2',
  ],
  ['the records cannot be read', { saved: 'unread' }, 'unknown', 'may not be approved'],
])(
  'if %s since the deploy, the answer is that of the scheduled run',
  (_name, facts, state, words) => {
    expect([approvalStateOf(due(facts)), dueSummary(due(facts))]).toEqual([
      state,
      expect.stringContaining(words),
    ]);
  },
);

it('after a missed window, the work is due in the next', () => {
  expect(due({ nowMs: MONDAY_MS })).toMatchObject({
    missedOpening: { opensAtMs: Date.parse('2027-01-10T02:00:00Z') },
    opening: { opensAtMs: Date.parse('2027-01-17T02:00:00Z') },
  });
});
