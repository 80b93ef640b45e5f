import { expect, it } from 'vitest';
import { driftRows } from '#deploy/report/drift-issue.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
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

  expect(report.outcome).toBe(outcome);
  for (const render of [renderRunSummaryScreen, renderRunAsPlainText]) {
    const text = render(report, 'never').replace(/\s+/g, ' ');
    expect(text.match(/docker stop starrocks-fe/g), text).toHaveLength(1);
  }
  if (verb === 'drift')
    expect(driftRows(report)).toMatchObject([
      { description: expect.stringMatching(/docker stop/) },
    ]);
});
