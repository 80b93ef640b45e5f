import { describe, expect, it } from 'vitest';
import { drawOrdinaryDays, EDIT_KINDS, FEATURES } from '../../days/ordinary-days.ts';
import { type Evidence, judgeOrdinaryDay } from '../../days/ordinary-judge.ts';

describe('the ordinary days of a seed', () => {
  const offer = { hasNextRelease: true, hasObjectStorage: true };

  it('have every pair of a feature and a kind of edit within four turns, but for those that cannot occur', () => {
    const days = drawOrdinaryDays(1, 4 * EDIT_KINDS.length, offer);
    const pairs = new Set(
      days.flatMap(({ features, edits }) =>
        features.flatMap(feature => edits.map(({ kind }) => `${feature}, ${kind}`)),
      ),
    );
    const missing = FEATURES.flatMap(feature => EDIT_KINDS.map(kind => `${feature}, ${kind}`)).filter(
      pair => !pairs.has(pair),
    );
    expect(missing).toEqual(
      ['replication', 'data-moved', 'location', 'disk-added'].map(kind => `object storage, ${kind}`),
    );
    expect(new Set(days.map(({ hosts }) => hosts.length))).toEqual(new Set([1, 2, 3, 4, 5, 6]));
    expect(new Set(days.map(({ edits }) => edits.length))).toEqual(new Set([1, 2, 3]));
    expect(drawOrdinaryDays(1, 2, offer)).toEqual(days.slice(0, 2));
  });
});

describe('the judge of an ordinary day', () => {
  const done = { exitCode: 0, codes: [], nodes: [] };
  const before = {
    starts: { 'a starrocks-fe': '1', 'b starrocks-fe': '1' },
    clusterIds: ['7'],
    members: ['a follower'],
  };
  const kept: Evidence = {
    review: { exitCode: 2, codes: [], nodes: ['a starrocks-fe'] },
    deploy: done,
    plan: done,
    before,
    after: { ...before, starts: { ...before.starts, 'a starrocks-fe': '2' } },
    declared: ['a follower'],
    wrongRows: [],
  };
  const refused = { exitCode: 1, codes: ['E_OUTAGE'], nodes: [] };

  it('accepts a deploy that does what the review has shown, or refuses the same', () => {
    expect(judgeOrdinaryDay(kept)).toBeNull();
    expect(judgeOrdinaryDay({ ...kept, review: refused, deploy: refused, plan: refused, after: before })).toBeNull();
  });

  it.each<[string, Partial<Evidence>]>([
    ['lost-rows', { wrongRows: ['orders 3'] }],
    ['second-cluster', { after: { ...before, clusterIds: ['7', '8'] } }],
    ['other-answer', { deploy: refused }],
    ['other-answer', { deploy: { ...done, exitCode: 1 } }],
    ['other-answer', { review: refused }],
    ['other-answer', { review: refused, deploy: { ...refused, codes: ['E_GATE'] } }],
    ['unnamed-restart', { after: { ...before, starts: { ...before.starts, 'b starrocks-fe': '2' } } }],
    ['unnamed-restart', { after: { ...before, starts: {} } }],
    ['work-left', { plan: { ...done, nodes: ['a starrocks-fe'] } }],
    ['other-members', { declared: ['a follower', 'b follower'] }],
  ])('finds %s: %j', (kind, change) => {
    expect(judgeOrdinaryDay({ ...kept, ...change })?.kind).toBe(kind);
  });
});
