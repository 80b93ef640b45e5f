import { describe, expect, it } from 'vitest';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { analyticsYaml } from '../../../report/days.ts';
import { ModelledCluster } from '../../../report/modelled-cluster.ts';
import { cluster, deployed, everything, meets } from '../../plan/worlds.ts';
import { sides } from '../../review/sides.ts';

const upgraded = analyticsYaml(3, { version: '4.3.0' });
const rolledBack = (consent: string): string =>
  analyticsYaml(3, { version: '4.2.99', more: `accept_warnings: [${consent}]\n` });

describe('a rollback from an unknown series', () => {
  it('runs with the consent that its refusal names, and the review warns of it', async () => {
    const review = reviewChange(sides(upgraded, rolledBack('rollback-from/4.3')));
    expect(review.problems).toEqual([]);
    expect(review.dangers).toContainEqual(expect.stringContaining('its FEs will not start'));

    const { report } = await new ModelledCluster(upgraded, rolledBack('rollback-from/4.3')).run(
      'deploy',
    );
    expect(report.problems).toEqual([]);
    expect(report.frontends).toHaveLength(3);
  });

  it('is still refused with the consent for another series', () => {
    const { problems } = reviewChange(sides(upgraded, rolledBack('rollback-from/4.4')));
    expect(problems.map(({ code }) => code)).toEqual(['E_VERSION_PATH']);
  });

  it('needs no consent while the leader has the old release, because the newer FEs rejoin', () => {
    const older = cluster([{}, {}, {}], { version: '4.2.99' });
    const newer = cluster([{}, {}, {}], { version: '4.3.0' });
    const { waves } = simulateRun(newer, meets(newer, deployed(older)), everything);
    const lastFrontendWave = waves.findLast(({ steps }) =>
      steps.some(({ action, service }) => action === 'upgrade' && service === 'starrocks-fe'),
    );
    if (lastFrontendWave === undefined) throw new Error('the upgrade changes no FE');

    const plan = makePlan(older, meets(older, lastFrontendWave.worldBefore), everything);
    expect(plan.problems).toEqual([]);
    const operations = plan.waves.flatMap(({ steps }) => steps.flatMap(step => step.operations));
    expect(operations.filter(({ kind }) => kind === 'asideMetadata')).toHaveLength(2);
  });
});
