import { describe, expect, it } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { cluster, deployed, emptyWorld, plannedSteps, withRows } from '../../plan/worlds.ts';
import { side, sides, three, yaml } from '../../review/sides.ts';

const written = cluster([{}, {}, {}], { password_env: 'STARROCKS_PASSWORD' });
const byDefault = { ...written, password_by_default: true } as const;

const actionsOf = (...given: Parameters<typeof plannedSteps>) =>
  plannedSteps(...given).map(({ action }) => action);

describe("root's password", () => {
  const open = withRows(deployed(written), rows => ({ ...rows, root_lacks_password: true }));

  it.each([
    ['', 'STARROCKS_PASSWORD', true],
    [', password: true', 'STARROCKS_PASSWORD', undefined],
    [', user: deployer', 'STARROCKS_PASSWORD', undefined],
    [', password: false', null, undefined],
  ])('with `{ version%s }` is read from %s', (keys, variable, isByDefault) => {
    const { json } = side(
      `cluster: a\nstarrocks: { version: 4.1.8${keys} }\nmaster_host: ${three[0]}\nhosts: [${three}]\n`,
    );
    expect([json.password_env, json.password_by_default]).toEqual([variable, isByDefault]);
  });

  it('is set by default in a new cluster, before another node starts', () => {
    const actions = actionsOf(byDefault, emptyWorld(byDefault)).filter(
      action => action !== 'prepare',
    );
    expect(actions.slice(0, 2)).toEqual(['found', 'password']);
  });

  it('is set by default after a killed bootstrap', () => {
    const killed = withRows(open, rows => ({ ...rows, root_has_bootstrap_password: true }));
    expect(actionsOf(byDefault, killed)).toEqual(['password']);
  });

  it('is set on a running cluster only if cluster.yaml says so', () => {
    expect([actionsOf(byDefault, open), actionsOf(written, open)]).toEqual([[], ['password']]);
  });

  it('needs a decision if a running cluster has none', () => {
    const decisions = (world: typeof open) =>
      verifyCluster(byDefault, null, world, new Set()).filter(
        ({ needs_decision }) => needs_decision,
      );
    expect([decisions(open), decisions(deployed(written))]).toMatchSnapshot([
      [{ severity: 'warning' }],
      [],
    ]);
  });

  it('is no step in the review of an update, which announces the decision', () => {
    const withKeys = (keys: string) =>
      yaml(three).replace(/starrocks: .*/, `starrocks: { version: 4.1.8${keys} }`);
    const review = JSON.stringify(reviewChange(sides(withKeys(', password: false'), withKeys(''))));
    expect(review).toContain('each ends with exit code 2');
    expect(review).not.toContain("root's password");
    expect(
      JSON.stringify(reviewChange(sides(withKeys(''), withKeys(', password: true')))),
    ).toContain("root's password");
  });
});
