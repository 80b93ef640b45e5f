import { expect, it } from 'vitest';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { analyticsYaml } from './days.ts';
import { ModelledCluster } from './modelled-cluster.ts';

it.each([
  ['status', 'failed'],
  ['drift', 'differs'],
  ['plan', 'refused'],
  ['deploy', 'refused'],
  ['restart', 'refused'],
] as const)('`%s` names older metadata and its way out once', async (verb, outcome) => {
  const cluster = new ModelledCluster(analyticsYaml(3));
  cluster.tablesBehind = ['shop.orders'];

  const { report } = await cluster.run(verb);

  const screen = renderRunSummaryScreen(report, 'never').replace(/\s+/g, ' ');
  expect(report.outcome).toBe(outcome);
  expect(screen.match(/docker stop starrocks-fe/g), screen).toHaveLength(1);
});
