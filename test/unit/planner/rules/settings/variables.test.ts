import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { exploreStates } from '#deploy/planner/prove/prove.ts';
import { reviewChange, simulateClusterAtBaseCommit } from '#deploy/planner/review/review.ts';
import { updateClusterRows } from '#deploy/planner/world/build-world.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import type { GlobalVariable } from '#deploy/planner/world/nodes/status-rows.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { plannedSteps } from '../../plan/worlds.ts';
import { side, three } from '../../review/sides.ts';

const declared = (variables: string) =>
  side(
    `cluster: analytics\nstarrocks: { version: 4.1.8 }\nmaster_host: ${three[0]}\nhosts: [${three}]\nvariables: { ${variables} }\n`,
  );

function headline(before: string, after: string): string {
  const [base, head] = [declared(before), declared(after)];
  return reviewChange({
    base: base.json,
    baseTextsByPath: base.files,
    head: head.json,
    headTextsByPath: head.files,
  }).headline;
}

function reasons(
  lines: string,
  found: Record<string, GlobalVariable>,
  old_variables: World['old_values_by_variable'] = {},
) {
  const { json } = declared(lines);
  const world = updateClusterRows(
    { ...simulateClusterAtBaseCommit(json, json), old_values_by_variable: old_variables },
    () => ({
      variables: found,
    }),
  );
  expect(
    exploreStates(json, world, FULL_DEPLOY, { maxFaults: 1, maxStates: 10_000 }).counterexample,
  ).toBeNull();
  return plannedSteps(json, world, FULL_DEPLOY).map(({ reason }) => reason);
}

const set = (value: string): GlobalVariable => ({ value, isDefault: false });

describe('global variables', () => {
  it.each([
    ['', 'query_timeout: 600', 'query_timeout 300 → 600'],
    [
      'query_timeout: 600',
      'query_timeout: 700, time_zone: UTC',
      'query_timeout 600 → 700, time_zone = UTC',
    ],
    ['query_timeout: 600', '', 'query_timeout 600 → default'],
  ])(
    'that a pull request changes from { %s } to { %s } restart no node',
    (before, after, change) => {
      expect(headline(before, after)).toBe(`sets ${change}; restarts no node`);
    },
  );

  it('are set by the plan that creates a new cluster', () => {
    const { json } = declared('query_timeout: 600');
    const { waves } = makePlan(json, simulateClusterAtBaseCommit(null, json), FULL_DEPLOY);
    expect(waves.map(({ title }) => title)).toContain('set global variables');
  });

  it('are not set again if StarRocks only shows the declared value in another form', () => {
    const lines =
      "enable_profile: on, sql_mode: 'pipes_as_concat,only_full_group_by', insert_max_filter_ratio: 1";
    const found = {
      enable_profile: set('true'),
      sql_mode: set('ONLY_FULL_GROUP_BY,PIPES_AS_CONCAT'),
      insert_max_filter_ratio: set('1.0'),
    };
    expect(reasons(lines, found)).toEqual([]);
  });

  it('are not set again if StarRocks shows sql_mode with the modes that the declared one implies', () => {
    const ansi = 'ANSI,ANSI_QUOTES,IGNORE_SPACE,ONLY_FULL_GROUP_BY,PIPES_AS_CONCAT,REAL_AS_FLOAT';
    expect(reasons('sql_mode: ansi', { sql_mode: set(ansi) })).toEqual([]);
    expect(reasons('sql_mode: ansi', { sql_mode: set(`${ansi},SORT_NULLS_LAST`) })).toHaveLength(1);
  });

  it('that were removed from cluster.yaml are reset only if their value came from cluster.yaml', () => {
    const old = { query_timeout: ['600', '300'] };
    expect(reasons('', { query_timeout: set('600') }, old)).toEqual([
      'query_timeout 600 → default',
    ]);
    expect(reasons('', { query_timeout: set('900') }, old)).toEqual([]);
    expect(reasons('', { query_timeout: { value: '300', isDefault: true } }, old)).toEqual([]);
  });
});
