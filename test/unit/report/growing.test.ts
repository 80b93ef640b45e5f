import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { healthDeviations } from '#deploy/planner/verify/health-deviations.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import {
  statementsToLowerReplicas,
  statementsToRaiseReplicas,
  tablesBelowDefaultReplicas,
} from '#deploy/planner/world/replicas/replica-counts.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { splitStatements } from '#deploy/remote/starrocks/session/split-statements.ts';
import { jobSummary } from '#deploy/report/job-summary.ts';
import { availabilityImpactPhrases } from '#deploy/report/phases.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import { confirmationQuestion, renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { buildRunReport } from '#deploy/run/make-report.ts';
import { newRunState } from '#deploy/run/run-state.ts';
import {
  becomes,
  cluster,
  deployed,
  tableWith,
  withTables,
  withTabletTotals,
} from '../planner/plan/worlds.ts';
import { runOptions } from '../run/run-options.ts';
import { reportOf } from './days.ts';

const three = cluster([{}, {}, {}]);
const parts = { colocation_group: { name: 'parts', table_count: 2 } };
const OLD_TABLES = [
  tableWith('tpch.nation', 1),
  tableWith('tpch.orders', 1, { kind: 'partitioned', most_replicas: 3 }),
  tableWith('tpch.part', 1, parts),
  tableWith('tpch.partsupp', 1, parts),
];
const healthy = withTabletTotals(deployed(three));
const grown = withTables(healthy, tableWith('live.events', 3), ...OLD_TABLES);

const status = (world: World, desired = three) => ({
  ...reportOf('status', desired, world),
  advice: [],
});
const SURVIVES = 'survives the loss of any one machine';

describe('a cluster that has grown from one machine to three', () => {
  it('has a status that names the tables which a failure would cost', () => {
    expect(renderRunSummaryScreen(status(grown), 'never')).toMatchSnapshot();
  });

  it('gets statements for these tables alone, in the details and in the summary on GitHub', () => {
    const report = status(grown);
    expect(report.statements).toMatchSnapshot();
    for (const page of [renderRunAsPlainText(report, 'never'), jobSummary(report)])
      expect(page).toContain(`\n${report.statements?.join('\n')}\n`);
  });

  it('gets no statements if cluster.yaml accepts the warning, and still learns what a failure costs', () => {
    const report = status(grown, { ...three, accept_warnings: ['few-replicas'] });
    expect([report.findings, report.statements]).toEqual([[], undefined]);
    expect(report.machines?.map(({ if_it_fails }) => if_it_fails.severity)).toEqual([
      'outage',
      'outage',
      'outage',
    ]);
  });

  it.each<[string, World, boolean]>([
    ['all tables have three replicas', withTables(healthy, tableWith('tpch.nation', 3)), true],
    ['a table keeps one', grown, false],
    ['a table keeps two', withTables(healthy, tableWith('tpch.nation', 2)), false],
    ['StarRocks still copies', withTabletTotals(healthy, { unhealthy: 4 }), false],
    [
      'the partitions were not read',
      { ...healthy, table_replication: unknownWithReason('too slow') },
      false,
    ],
  ])('is called safe only if it is: %s', (_, world, isSafe) => {
    expect(renderRunSummaryScreen(status(world), 'never').includes(SURVIVES)).toBe(isSafe);
  });

  it.each<[string, World, string]>([
    ['a table is left', grown, 'differs'],
    [
      'the tables could not be read',
      { ...healthy, table_replication: unknownWithReason('too slow') },
      'differs',
    ],
    ['all tables are raised', withTables(healthy, tableWith('tpch.nation', 3)), 'unchanged'],
  ])('ends the deploy of its growth well only if no table is left: %s', (_, after, outcome) => {
    const world: World = { ...after, replica_raise: 'sent' };
    const findings = healthDeviations(readOnlyView(three, world));
    const state = { ...newRunState(), worldBefore: world, world, findings };
    expect(buildRunReport(runOptions(three), { unreached: new Map() }, state).outcome).toBe(
      outcome,
    );
  });

  it('has plans that count the replicas of its tables, and call that no outage of the whole cluster', () => {
    const changed = cluster([{ be_conf: 'x' }, {}, {}], { allow_outage: true });
    const plan = reportOf('deploy', changed, withTables(becomes(changed, three), ...OLD_TABLES));
    expect(plan.waves.flatMap(({ impact }) => availabilityImpactPhrases(impact))).toContain(
      '1 BE away, 0 of 1 replicas left in tpch.nation and 3 more',
    );
    expect(confirmationQuestion(plan)).toBe('Do this?');
  });
});

it('a cluster on object storage has no table with too few replicas', () => {
  const shared_data = { location: 's3://lake/a', properties: {}, secrets: {} };
  expect(tablesBelowDefaultReplicas({ ...three, shared_data }, OLD_TABLES)).toEqual([]);
});

describe('a machine that is declared and not yet deployed', () => {
  it('is a difference, and no failure', () => {
    const four = cluster([{}, {}, {}, {}]);
    const world = becomes(four, three);
    const asked = { '10.0.0.4/starrocks-fe': false, '10.0.0.4/starrocks-be': false };
    const answers = Object.fromEntries(
      Object.entries(asked).map(([key, value]) => [key, { known: true, value } as const]),
    );
    const { outcome, findings } = status(
      { ...world, node_answers: { ...world.node_answers, ...answers } },
      four,
    );
    expect([outcome, findings.map(({ kind, severity }) => `${severity} ${kind}`)]).toEqual([
      'differs',
      ['warning missing', 'warning missing'],
    ]);
  });
});

describe('the statements that change the replicas of tables', () => {
  it('lower no partition that has more than the default', () => {
    expect(statementsToRaiseReplicas([tableWith('a.b', 1, { most_replicas: 5 })], 3)).toEqual([
      'ALTER TABLE `a`.`b` MODIFY PARTITION (*) SET ("replication_num" = "5");',
    ]);
  });

  it('give colocated tables a new group if a dropped table keeps the old one at its count', () => {
    expect(statementsToRaiseReplicas([tableWith('tpch.part', 1, parts)], 3).at(-1)).toBe(
      'ALTER TABLE `tpch`.`part` SET ("colocate_with" = "parts_3");',
    );
  });

  it('take colocated tables out of their group to lower them too', () => {
    expect(
      statementsToLowerReplicas([tableWith('a.b', 3, parts), tableWith('a.c', 3, parts)], 2),
    ).toMatchSnapshot();
  });

  it('keep names as text', () => {
    const name = 'x`";\nDROP DATABASE d; --\\';
    const tables = [
      tableWith('order.x', 1, { table: name, colocation_group: { name, table_count: 2 } }),
      tableWith('order.y', 1, { table: name, kind: 'view' }),
    ];
    const { statements } = splitStatements(statementsToRaiseReplicas(tables, 3).join('\n'));
    expect(statements).toHaveLength(3);
    expect(statements).toMatchSnapshot();
  });
});
