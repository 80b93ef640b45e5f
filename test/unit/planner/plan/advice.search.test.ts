import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { otherClusterProblems } from '#deploy/planner/conditions/access.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import type { BackendRow, FrontendRow } from '#deploy/planner/world/nodes/status-rows.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { recipe } from '../../../worlds/recipe.ts';
import { triple } from '../../../worlds/triple.ts';
import { withMachine } from './worlds.ts';

/** Words that tell people to take a node out of its cluster. */
const TAKES_OUT = /\b(?:drop|dropp?ed|drops|decommission|drain|drains|drained)\b/i;

type Row = FrontendRow | BackendRow;

const rowsOf = ({ cluster }: World): readonly Row[] =>
  cluster.known ? [...cluster.value.frontends, ...cluster.value.backends] : [];

/** A command for a machine names all its nodes, unless it is limited to the FE. */
function namesNode(text: string, row: Row): boolean {
  const { host } = row;
  const rest =
    'heartbeat_port' in row ? text.replaceAll(`--hosts ${host} --service starrocks-fe`, '') : text;
  return rest.includes(`${host}:`) || rest.includes(`--hosts ${host} `);
}

/** What people and other clusters do to the rows and machines that this program looks at. */
const surprise = fc.record({
  kind: fc.constantFrom('renamed', 'unknown', 'other cluster', 'other port', 'none'),
  at: fc.nat({ max: 30 }),
  looked_up: fc.boolean(),
});

function surprised(
  world: World,
  { kind, at, looked_up }: typeof surprise extends fc.Arbitrary<infer T> ? T : never,
) {
  const rows = rowsOf(world);
  const row = rows[at % Math.max(1, rows.length)];
  const changed = (change: (one: Row) => Row): World => {
    if (!world.cluster.known) return world;
    const { value } = world.cluster;
    const edit = <T extends Row>(all: readonly T[]): T[] =>
      all.map(one => (one === row ? (change(one) as T) : one));
    const names =
      looked_up && row !== undefined ? { ip_by_host_name: { 'node.example': row.host } } : {};
    return {
      ...world,
      cluster: knownValue({
        ...value,
        ...names,
        frontends: edit(value.frontends),
        backends: edit(value.backends),
      }),
    };
  };
  if (kind === 'renamed') return changed(one => ({ ...one, host: 'node.example' }));
  if (kind === 'unknown') return changed(one => ({ ...one, host: '10.9.9.9' }));
  if (kind === 'other port')
    return changed(one =>
      'heartbeat_port' in one ? { ...one, heartbeat_port: 9777 } : { ...one, edit_log_port: 9777 },
    );
  const [address] = Object.entries(world.hosts).flatMap(([host, answer]) =>
    answer.known ? [host] : [],
  );
  if (kind === 'none' || address === undefined) return world;
  const marker = { cluster: 'billing', repository: 'a/b', commit: '', run: '', time: '' };
  return withMachine(world, address, machine => ({ ...machine, last_deploy: marker }));
}

it('no advice proposes dropping or draining a live node, unless it was removed from cluster.yaml', async () => {
  let [seen, proposals] = [0, 0];
  const property = fc.property(recipe, surprise, (one, what) => {
    const { desired, truth } = triple(one);
    const world = surprised(truth.world, what);
    const { problems } = makePlan(desired, world, FULL_DEPLOY);
    const texts = [
      ...problems.map(({ message, hint }) => `${message} ${hint}`),
      ...verifyCluster(desired, null, world, new Set()).map(
        ({ node, found, hint }) => `${node} ${found} ${hint}`,
      ),
      ...diagnoseCluster(desired, world, new Map()).map(
        ({ node, seen, cause, todo }) => `${node} ${seen} ${cause} ${todo}`,
      ),
    ];
    const leaves = new Set(world.leaving_hosts.map(host => host.address));
    const alive = rowsOf(world).filter(row => row.alive && !leaves.has(row.host));
    seen += texts.length;
    for (const text of texts.filter(one => TAKES_OUT.test(one))) {
      proposals += 1;
      const hit = alive.find(row => namesNode(text, row));
      expect(hit === undefined ? null : text).toBeNull();
    }
    // Of a machine of another cluster, nothing else is said, and nothing of its neighbours.
    const others = otherClusterProblems(desired, world);
    if (others.length > 0)
      expect([...new Set(problems.map(({ code }) => code))]).toEqual(['E_OTHER_CLUSTER']);
  });
  await fc.assert(property, { numRuns: 1500 });
  expect(seen).toBeGreaterThan(1000);
  expect(proposals).toBeGreaterThan(10);
}, 240_000);
