import { expect, test } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { assessDeclaredCluster } from '#deploy/diagnose/assessment/assessment.ts';
import { clusterFindings } from '#deploy/features/look/findings.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { parseTabletTotals } from '#deploy/remote/starrocks/tablets/statistic.ts';
import { cluster as seen } from '../../features/look/seen.ts';
import { cluster, deployed, withRows, withTabletTotals } from '../../planner/plan/worlds.ts';
import { transcript } from './transcript.ts';

const counts = parseTabletTotals(transcript('4.1/proc-statistic-draining.tsv'));

test("unhealthy tablets of StarRocks' own database are counted apart", () => {
  expect(counts).toEqual(
    knownValue({ total: 150, unhealthy: 107, unhealthy_internal: 79, inconsistent: 0 }),
  );
});

test("`status` counts only the unhealthy tablets outside StarRocks' own database", () => {
  const desired = cluster([{}, {}, {}]);
  const world = withRows(
    withTabletTotals(deployed(desired), counts.known ? counts.value : {}),
    rows => ({
      ...rows,
      backends: rows.backends.map(row => ({ ...row, tablet_num: 110 })),
    }),
  );
  const [first] = assessDeclaredCluster(readOnlyView(desired, world)).machines;
  expect(first?.if_it_fails).toEqual({
    severity: 'unknown',
    why: 'not known: 28 unhealthy tablets',
  });
});

test("the `look` command only warns if all unhealthy tablets are StarRocks' own, as on a new cluster", () => {
  const found = (unhealthy: number) =>
    clusterFindings(
      seen(3, { tablets: knownValue({ total: 144, unhealthy, unhealthy_internal: 50 }) }),
    );
  expect(found(50)).toMatchObject([
    { level: 'warning', text: expect.stringContaining('_statistics_') },
  ]);
  expect(found(53)).toMatchObject([
    { level: 'bad', text: expect.stringMatching(/^53 of 144 tablets are unhealthy/) },
  ]);
});
