import { expect, it } from 'vitest';
import { ModelledCluster } from '../../report/modelled-cluster.ts';

const yaml = (maintenance: boolean, more = ''): string => `cluster: shop
starrocks: { version: 4.1.8 }
master_host: 10.0.0.1
default_replication_num: 1
hosts:
  - 10.0.0.1
  - { address: 10.0.0.2, fe: observer, maintenance: ${maintenance} }
${more}`;

const VARIABLE = 'variables: { query_timeout: 77 }';

it.each([
  ['refuses steps while half of the FE machines are away', yaml(true, VARIABLE), ['E_NO_MAJORITY']],
  ['needs no lock without steps', yaml(true), []],
  ['accepts the steps once the machine is back', yaml(false, VARIABLE), []],
])('`plan` %s', async (_, edited, codes) => {
  const { report } = await new ModelledCluster(yaml(false), edited).run('plan');
  expect(report.problems.map(({ code }) => code)).toEqual(codes);
});
