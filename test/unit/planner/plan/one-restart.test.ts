import { afterEach, expect, it } from 'vitest';
import {
  CONTAINER_CHANGES,
  type ReleaseChangeNeedingNewContainer,
} from '#compiler/emit/kept-digests.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { diffSettingsAgainstMachines } from '#deploy/remote/repository/settings-diff.ts';
import { Compiled } from '../world/compiled.ts';

const changes = CONTAINER_CHANGES as ReleaseChangeNeedingNewContainer[];
const real = [...CONTAINER_CHANGES];
afterEach(() => void changes.splice(0, changes.length, ...real));

const SETTINGS = `defaults:
  fe_conf: { qe_slow_log_ms: 3000, qe_max_connection: 2000 }
  be_conf: { scanner_thread_pool_thread_num: 64, be_service_threads: 65 }
  fe_env: { TZ: UTC }
`;

/** How often a deploy stops each node. */
function restarts(after: Compiled, world: World): Record<string, number> {
  const { waves, problems, worldAfter } = makePlan(after.desired.cluster, world, FULL_DEPLOY);
  expect(problems).toEqual([]);
  expect(makePlan(after.desired.cluster, worldAfter, FULL_DEPLOY).waves).toEqual([]);
  const found: Record<string, number> = {};
  for (const { host, service, operations } of waves.flatMap(({ steps }) => steps)) {
    if (!operations.some(({ kind }) => kind === 'activate' || kind === 'restart')) continue;
    const key = `${host} ${service}`;
    found[key] = (found[key] ?? 0) + 1;
  }
  return found;
}

const each = (...services: readonly string[]) =>
  Object.fromEntries(
    ['192.168.1.10', '192.168.1.11', '192.168.1.12'].flatMap(host =>
      services.map(name => [`${host} ${name}`, 1]),
    ),
  );

it('each node restarts only once if a deploy combines an upgrade, a restart forced by this tool, and new settings', () => {
  const before = new Compiled('', { version: '4.1.8' });
  const reason = 'they leak passwords into their logs';
  changes.unshift(
    { release: '0.9.0', kind: 'fe', benefit: 'safe logs', forcedRestartReason: reason },
    { release: '0.9.0', kind: 'be', benefit: 'safe logs', forcedRestartReason: reason },
  );
  const after = new Compiled(SETTINGS, { version: '4.2.0' });
  expect(restarts(after, after.runningAs(before))).toEqual(each('starrocks-fe', 'starrocks-be'));
});

it('each node restarts only once if a deploy changes both dynamic settings and settings that need a restart', () => {
  const before = new Compiled();
  const after = new Compiled(SETTINGS);
  const world = after.runningAs(before);
  expect(
    restarts(after, { ...world, ...diffSettingsAgainstMachines(after.desired, world) }),
  ).toEqual(each('starrocks-fe', 'starrocks-be'));
});
