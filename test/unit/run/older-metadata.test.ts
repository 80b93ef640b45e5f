import { expect, it } from 'vitest';
import { analyticsYaml } from '../report/days.ts';
import { ModelledCluster } from '../report/modelled-cluster.ts';

it.each(['start', 'deploy'] as const)(
  '`%s` fails if the leader that it has started has older metadata than the BEs',
  async verb => {
    const cluster = new ModelledCluster(analyticsYaml(3));
    await cluster.run('stop');
    cluster.tablesBehind = ['shop.orders'];

    const { outcome, findings } = (await cluster.run(verb)).report;

    expect([outcome, findings.map(({ kind }) => kind)]).toEqual(['failed', ['older-metadata']]);
  },
);
