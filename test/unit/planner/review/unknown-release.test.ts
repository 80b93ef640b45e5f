import { describe, expect, it } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { confirmationQuestion } from '#deploy/report/run-screen.ts';
import { diagnose, withLine, withVersion } from '../../compiler/front/diagnose.ts';
import { expectDiagnostics } from '../../compiler/front/expect-diagnostics.ts';
import { analyticsYaml } from '../../report/days.ts';
import { ModelledCluster } from '../../report/modelled-cluster.ts';
import { sides } from './sides.ts';

const yaml = (version: string, more = ''): string => analyticsYaml(3, { version, more });
const reviewOf = (base: string | null, head: string) => reviewChange(sides(base, head));
const planOf = async (base: string, head: string) =>
  (await new ModelledCluster(base, head).run('deploy', { dryRun: true })).report;

const LIVE_SETTING = 'defaults: { fe_conf: { qe_slow_log_ms: 3000 } }\n';
const CONSENT = 'accept_warnings: [rollback-from/4.3]\n';

describe('a series that is newer than the program', () => {
  it('is a warning of the compiler, and a new patch of a known series is none', () => {
    expectDiagnostics(diagnose(withVersion('4.3.0')), ['2:23 W_VERSION_UNKNOWN']);
    expect(diagnose(withVersion('4.2.99'))).toEqual([]);
  });

  it.each(['4.3.0', '5.0.0'])(
    'can be upgraded to, with one warning that %s may have no way back',
    async version => {
      const review = reviewOf(yaml('4.2.99'), yaml(version));
      expect(review.problems).toEqual([]);
      expect(review.dangers.filter(danger => danger.includes('does not know'))).toMatchSnapshot();

      const plan = await planOf(yaml('4.2.99'), yaml(version));
      expect(plan.dangers).toContainEqual(expect.stringContaining('will refuse to roll back'));
      expect(confirmationQuestion(plan)).toContain('may be unable to read the metadata');
    },
  );

  it.each([
    ['a new cluster', null],
    ['a new patch', yaml('9.9.1')],
  ])('is named in the review of %s', (_change, base) => {
    const { dangers } = reviewOf(base, yaml('9.9.2'));
    expect(dangers.filter(danger => danger.includes('does not know StarRocks 9.9'))).toHaveLength(
      1,
    );
  });

  it('is named by a plan that has nothing to do', async () => {
    const { report } = await new ModelledCluster(yaml('9.9.1')).run('plan');
    expect(report.advice).toContainEqual(expect.stringContaining('does not know StarRocks 9.9'));
  });

  it('cannot be rolled back from, and the refusal names the ways out', () => {
    const { problems } = reviewOf(yaml('4.3.0'), yaml('4.2.99'));
    expect(problems.map(({ code }) => code)).toEqual(['E_VERSION_PATH']);
    expect(problems[0]?.hint).toMatch(
      /Update starrocks-ha.*`rollback-from\/4.3` to `accept_warnings`/,
    );
  });

  it('has a consent that still compiles once the series is known, but must name a series', () => {
    expect(diagnose(withLine(CONSENT.replace('4.3', '4.1')))).toEqual([]);
    expect(diagnose(withLine(CONSENT.replace('4.3', '4.x')))).toEqual([
      expect.stringContaining('names no series'),
    ]);
  });
});

describe('a restart for a setting', () => {
  const reasonsFor = (version: string, edit: string): string[] =>
    reviewOf(yaml(version), yaml(version, edit)).dangers.filter(danger =>
      danger.includes('while it runs'),
    );

  it.each(['9.9.0', '3.2.16'])('says that the live settings of %s are unknown', version => {
    expect(reasonsFor(version, LIVE_SETTING)).toEqual([
      expect.stringContaining('Every changed setting restarts'),
    ]);
  });

  it('needs no such reason in a known series, and neither does a restart for something else', () => {
    expect(reasonsFor('4.1.8', 'defaults: { fe_conf: { qe_max_connection: 4096 } }\n')).toEqual([]);
    expect(reasonsFor('9.9.0', 'defaults: { resources: { fe_heap: 6G } }\n')).toEqual([]);
  });
});

it('the upgrade from 3.2 to 3.3 warns that no deploy can undo it', () => {
  expect(reviewOf(yaml('3.2.16'), yaml('3.3.22')).dangers).toContainEqual(
    expect.stringContaining('A deploy will refuse to roll back from 3.3.22 to 3.2.16'),
  );
});
