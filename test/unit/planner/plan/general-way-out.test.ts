import { describe, expect, it } from 'vitest';
import { DEPLOY, way } from '#compiler/base/way-out.ts';
import { withGeneralWayOut } from '#deploy/planner/plan/general-way-out.ts';
import { planProblem } from '#deploy/planner/world/refusal.ts';
import { cluster, deployed, emptyWorld, stopped } from './worlds.ts';

const was = cluster([{}, {}, {}]);
const changed = cluster([{ be_conf: 'x' }, {}, {}]);
const healthy = deployed(was);
const broken = stopped(healthy, '10.0.0.2', 'starrocks-be');
const refusals = ['10.0.0.1', '10.0.0.2'].map(host =>
  planProblem('E_GATE', host, 'No.', way`${DEPLOY} later.`),
);

describe('the general way out', () => {
  it('is offered once, after all others, if a change has met a fault', () => {
    const [first, last] = withGeneralWayOut(refusals, changed, broken);
    expect(first).toBe(refusals[0]);
    expect(last).toMatchObject({
      hint: 'Deploy later. If nothing else helps, revert to the last deployed commit, repair, then change again.',
      ways_out: [[{ run: 'deploy' }], [{ edit: 'revert-to-deployed' }, { run: 'deploy' }]],
    });
  });

  it('is not offered instead of the consent to a loss, which only a recovery can ask for', () => {
    const consent = [
      planProblem('E_RECOVERY_LOSS', '10.0.0.1', 'Rows may be lost.', way`${DEPLOY} later.`),
    ];
    expect(withGeneralWayOut(consent, changed, broken)).toEqual(consent);
  });

  it.each([
    ['without a change', was, broken],
    ['without a fault', changed, healthy],
    ['before the first deploy', was, emptyWorld(was)],
  ])('is not offered %s', (_, desired, world) => {
    expect(withGeneralWayOut(refusals, desired, world)).toEqual(refusals);
  });
});
