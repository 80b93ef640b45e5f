import { describe, expect, it } from 'vitest';
import { KNOWN_CAUSES } from '#deploy/diagnose/causes.ts';
import { collectNodeEvidence } from '#deploy/diagnose/evidence.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { BEGINNING, STOPPED } from './failed-starts.ts';
import { HEALTHY_LIFE, HEALTHY_STARTS, healthyStart, RELEASES } from './healthy-starts.ts';
import { answersWith, BE, desired, FE, type Sickness, worldWith } from './sick.ts';

/** Codes of every cause that speaks, not only of the three that are shown. */
function spoken(key: string, sickness: Sickness): string[] {
  const v = readOnlyView(desired, worldWith(key, sickness));
  const node = [...v.frontends, ...v.backends].find(one => one.key === key);
  if (node === undefined) throw new Error(`there is no ${key}`);
  const evidence = collectNodeEvidence(v, node, answersWith(key, sickness));
  return KNOWN_CAUSES.filter(cause => cause.symptom(evidence) !== null).map(cause => cause.code);
}

/** The leader has lost this node for a reason that its log does not tell. */
describe('diagnose finds no failure cause in the healthy log of', () => {
  describe.each(HEALTHY_STARTS)('%s', which => {
    const key = which.startsWith('an FE') ? FE : BE;

    it.each(RELEASES)('StarRocks %s', release => {
      const log = healthyStart(which, release);
      expect(log).not.toBe('');
      expect(spoken(key, { log })).toEqual([]);
      expect(spoken(key, { log: `${log}\n${log}` })).toEqual([]);
    });

    it('any release, while no FE answers', () => {
      const silent = RELEASES.flatMap(release =>
        spoken(key, { log: healthyStart(which, release), silence: 'no FE answers' }),
      );
      expect(silent).toEqual([]);
    });
  });

  it('a BE that was stopped, and starts as another user with few open files', () => {
    expect(spoken(BE, { log: `${STOPPED}\n${BEGINNING}` })).toEqual([]);
  });

  it.each([FE, BE])('%s that has been up, and whose users make mistakes', key => {
    expect(spoken(key, { log: `INFO FE started successfully\n${HEALTHY_LIFE}` })).toEqual([]);
  });
});
