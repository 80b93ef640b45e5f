import { expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { assessDeclaredCluster } from '#deploy/diagnose/assessment/assessment.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { cluster, deployed, everything } from '../planner/plan/worlds.ts';

it('closed ports show nodes as down only on a machine that has run our commands', () => {
  const three = cluster([{}, {}, {}]);
  const halted = makePlan(three, deployed(three), { ...everything, intent: 'stop' }).worldAfter;
  const hosts = { ...halted.hosts, '10.0.0.1': unknownWithReason('This key is retired') };
  expect(
    assessDeclaredCluster(readOnlyView(three, { ...halted, hosts })).machines.slice(0, 2),
  ).toMatchObject([
    { fe: 'unknown', nodes: { silent: 'unknown' }, if_it_fails: { severity: 'unknown' } },
    { fe: 'down', if_it_fails: { why: 'it is down already' } },
  ]);
});
