import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { type Route, routesFrom, routesOfLookFrom } from '#deploy/planner/conditions/routes.ts';
import type { Fleet } from '#deploy/planner/world/cluster-view.ts';
import { manyHosts } from '../../../bench/many-hosts.ts';
import { emptyMachine } from '../plan/worlds.ts';

const text = manyHosts(120, '4.1.8');
const { clusterJson: desired } = compile({ file: 'cluster.yaml', text, previous: null });
const hosts = desired?.hosts ?? [];
const fleet = {
  desired,
  machines: new Map(hosts.map(({ address }) => [address, emptyMachine()])),
} as Fleet;

const targetsOf = (routes: readonly Route[]) => new Set(routes.map(({ toAddress }) => toAddress));

it('in a look at 120 machines, an FE tries all others, and a BE the FEs and 97 others', () => {
  const targets = hosts.map(host => targetsOf(routesOfLookFrom(fleet, host)));
  expect(targets.map(({ size }) => size)).toEqual([119, 119, 119, ...Array(117).fill(100)]);

  const frontends = new Set(['10.0.0.1', '10.0.0.2', '10.0.0.3']);
  expect(targets.slice(3).filter(tried => !tried.isSupersetOf(frontends))).toEqual([]);
});

it('before a step, each of 120 machines tries all others', () => {
  const sizes = hosts.map(host => targetsOf(routesFrom(fleet, host, 'nodes')).size);
  expect(new Set(sizes)).toEqual(new Set([119]));
});
