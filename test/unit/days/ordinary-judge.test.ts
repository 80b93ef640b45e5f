import { describe, expect, it } from 'vitest';
import { type CommitResult, commitsToCompare, regressionsOf } from '../../days/life-results.ts';
import { type Answer, type Evidence, judgeCommit, type Seen } from '../../days/ordinary-judge.ts';

describe('the judge of a commit', () => {
  const done: Answer = { exitCode: 0, objections: [], nodes: [] };
  const refused = (code = 'E_OUTAGE', host = 'a'): Answer => ({
    exitCode: 1,
    objections: [{ code, host }],
    nodes: [],
  });
  const shape = { members: ['a follower', 'a backend'], machines: ['a'], features: ['TLS'] };
  const before: Seen = {
    ...shape,
    starts: { 'a starrocks-fe': '1', 'b starrocks-fe': '1' },
    clusterIds: ['7'],
    backendIds: { 'a:9050': '10001' },
  };
  const restart = {
    before,
    after: { ...before, starts: { ...before.starts, 'a starrocks-fe': '2' } },
    named: ['a starrocks-fe'],
  };
  const kept: Evidence = {
    review: { ...done, exitCode: 2, nodes: restart.named },
    deploy: done,
    blindSpots: [],
    isImpossible: false,
    effects: [restart],
    deadEnd: null,
    plan: done,
    found: shape,
    declared: shape,
    clusterId: '7',
    wrongRows: [],
  };
  const bothRefuse = { review: refused(), deploy: refused() };
  const atClone = {
    review: refused(),
    deploy: refused('E_CLONE', 'c'),
    blindSpots: [{ host: 'c' }],
  };
  const later = (change: Partial<Seen>) => ({
    effects: [restart, { ...restart, after: { ...before, ...change } }],
  });
  const kindsOf = (change: Partial<Evidence>) =>
    judgeCommit({ ...kept, ...change }).map(({ kind }) => kind);

  it.each<[string, Partial<Evidence>]>([
    ['a deploy that does what the review has shown', {}],
    ['a foreseen refusal whose way out leads to the declared state', bothRefuse],
    ['the refusal of an impossible change', { ...bothRefuse, isImpossible: true }],
    ['a refusal that no review can foresee', { deploy: refused(), blindSpots: [{ host: 'a' }] }],
    [
      'a foreseen refusal that follows the refusal of a clone',
      { ...atClone, allCodes: ['E_CLONE', 'E_OUTAGE'] },
    ],
    ['a BE that leaves', later({ backendIds: {} })],
    ['any restart by an earlier version', { review: null, effects: [{ ...restart, named: null }] }],
  ])('accepts %s', (_, change) => expect(kindsOf(change)).toEqual([]));

  it.each<[string, string, Partial<Evidence>]>([
    ['lost-rows', 'a row is gone', { wrongRows: ['orders 3'] }],
    ['second-cluster', 'one FE has another id', later({ clusterIds: ['7', '8'] })],
    ['other-identity', 'a BE was registered again', later({ backendIds: { 'a:9050': '10002' } })],
    [
      'unnamed-restart',
      'a bystander restarts',
      later({ starts: { ...before.starts, 'b starrocks-fe': '2' } }),
    ],
    ['unnamed-restart', 'a bystander stops', later({ starts: {} })],
    ['dead-end', 'a foreseen refusal has no way out', { ...bothRefuse, deadEnd: 'E_OUTAGE' }],
    [
      'dead-end',
      'an unforeseeable one has none',
      { deploy: refused(), blindSpots: [{ host: 'a' }], deadEnd: 'E_OUTAGE' },
    ],
    ['other-answer', 'only the deploy refuses', { deploy: refused() }],
    [
      'other-answer',
      'a foreseen refusal does not follow a clone',
      { ...atClone, allCodes: ['E_CLONE'] },
    ],
    ['other-answer', 'only the review refuses', { review: refused() }],
    ['other-answer', 'the codes differ', { review: refused(), deploy: refused('E_GATE') }],
    ['other-answer', 'the deploy fails without a code', { deploy: { ...done, exitCode: 1 } }],
    [
      'other-answer',
      'a refusal ends with 0',
      { review: refused(), deploy: { ...refused(), exitCode: 0 } },
    ],
    [
      'other-answer',
      'the blind spot is elsewhere',
      { deploy: refused(), blindSpots: [{ host: 'b' }, { code: 'E_GATE' }] },
    ],
    ['other-answer', 'an impossible change is deployed', { isImpossible: true }],
    ['work-left', 'a second plan has a step', { plan: { ...done, nodes: ['a starrocks-fe'] } }],
    ['work-left', 'a way out leaves a refusal', { ...bothRefuse, plan: refused() }],
    [
      'other-members',
      'a second BE is missing',
      { declared: { ...shape, members: [...shape.members, 'a backend'] } },
    ],
    [
      'other-members',
      'a proxy runs on a removed machine',
      { found: { ...shape, machines: ['a', 'c'] } },
    ],
    ['other-features', 'TLS stays on', { declared: { ...shape, features: [] } }],
  ])('finds %s if %s', (kind, _, change) => expect(kindsOf(change)).toEqual([kind]));

  it('names the worst breach first', () => {
    const all = { deploy: refused(), deadEnd: 'E_OUTAGE', wrongRows: ['orders 3'] };
    expect(kindsOf(all)).toEqual(['lost-rows', 'dead-end', 'other-answer']);
  });
});

describe('the comparison with an earlier version', () => {
  type End = CommitResult['end'];
  const ended = (end: End, codes = ['E_NEW']): CommitResult => ({
    what: '',
    end,
    why: '',
    codes,
    seconds: 0,
    rows: 0,
  });
  const played = (end: End, changes = '', codes?: string[]) => ({
    results: [ended(end, codes)],
    changes,
  });

  it.each<[End, End, number]>([
    ['deployed', 'way out', 1],
    ['way out', 'dead-end', 1],
    ['not played', 'way out', 1],
    ['way out', 'way out', 0],
    ['way out', 'deployed', 0],
    ['lost-rows', 'way out', 0],
  ])('finds in "%s" then and "%s" now %i faults', (then, now, count) => {
    expect(regressionsOf(played(now), played(then), [])).toHaveLength(count);
  });

  it('accepts an exception only for its code, with a way out, and with a line that is new in the list of changes', () => {
    const changes = '- A deploy now\n  refuses that.';
    const count = (now: ReturnType<typeof played>, earlier = played('deployed')) =>
      regressionsOf(now, earlier, [{ code: 'E_NEW', line: 'now refuses that' }]).length;
    expect(count(played('way out', changes))).toBe(0);
    expect(count(played('way out'))).toBe(1);
    expect(count(played('dead-end', changes))).toBe(1);
    expect(count(played('way out', changes, ['E_NEW', 'E_GATE']))).toBe(1);
    expect(count(played('way out', changes), played('deployed', changes))).toBe(1);
  });

  it('goes as far as the last commit that one deploy has not completed', () => {
    const ends: End[] = ['dead-end', 'deployed', 'way out', 'deployed'];
    expect(commitsToCompare(ends.map(end => ended(end)))).toBe(3);
    expect(commitsToCompare([ended('deployed')])).toBe(0);
  });
});
