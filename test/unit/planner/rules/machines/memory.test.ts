import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { reviewChange } from '#deploy/planner/review/review.ts';
import type { Container } from '#deploy/planner/world/machines/observed-machine.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { diffSettingsAgainstMachines } from '#deploy/remote/repository/settings-diff.ts';
import { everything, withContainer } from '../../plan/worlds.ts';
import { sides, three, yaml } from '../../review/sides.ts';
import { Compiled } from '../../world/compiled.ts';

const HOST = '192.168.1.12';
const GB = 2 ** 30;
const FIVE = 'resources: { memory: 5G }';

/** Four machines, of which the third one has an FE and these keys. */
const hosts = (keys: string): string[] => [
  ...three.slice(0, 2),
  `{ address: ${HOST}, ${keys} }`,
  '{ address: 192.168.1.13, fe: none }',
];

function change(was: string, now: string, container: Partial<Container>) {
  const compiled = new Compiled('', { hosts: hosts(now) });
  const { desired } = compiled;
  const seen = withContainer(
    compiled.runningAs(new Compiled('', { hosts: hosts(was) })),
    HOST,
    'starrocks-fe',
    container,
  );
  const world: World = { ...seen, ...diffSettingsAgainstMachines(desired, seen) };
  const plan = makePlan(desired.cluster, world, everything);
  expect(provePlan(desired.cluster, world, everything, plan).problem).toBeNull();
  return plan.waves
    .flatMap(({ steps }) => steps)
    .filter(({ service }) => service !== null)
    .map(step => `${stepTitle(step).replace(` on ${HOST}`, '')}: ${step.reason}`);
}

const LEAVES = [
  'drain starrocks-be: it is no longer in cluster.yaml',
  'remove starrocks-be: once it holds no tablets',
];

describe('the FE of a machine whose BE is removed', () => {
  it('gets the memory of that BE once it is gone, without a restart', () => {
    expect(change(FIVE, `${FIVE}, be: none`, { memory_limit_bytes: 2 * GB })).toEqual([
      ...LEAVES,
      'change settings of starrocks-fe live: memory limit 2G → 5G',
    ]);
  });

  it('gets its lower memory limit back before a BE is added again', () => {
    expect(change(`${FIVE}, be: none`, FIVE, { memory_limit_bytes: 5 * GB })).toEqual([
      'change settings of starrocks-fe live: memory limit 5G → 2G',
      'add starrocks-be: it is not registered',
    ]);
  });

  it('restarts for a larger heap only once the BE is gone', () => {
    expect(change('fe: follower', 'be: none', {})).toEqual([
      ...LEAVES,
      'restart starrocks-fe: heap 4G → 8G',
    ]);
  });

  it('is shown in the pull request review as getting its new memory limit without a restart', () => {
    const { headline } = reviewChange(sides(yaml(hosts(FIVE)), yaml(hosts(`${FIVE}, be: none`))));
    expect(headline).toMatch(/sets memory limit 2G → 5G live on 1 FE; .*restarts no node$/);
  });
});

describe('a node whose memory limit changes is restarted', () => {
  it('if another container setting changes too', () => {
    const steps = change(FIVE, `be: none, ${FIVE}, ulimits: { nofile: 70000 }`, {
      memory_limit_bytes: 2 * GB,
    });
    expect(steps.at(-1)).toBe('restart starrocks-fe: nofile 655350 → 70000');
  });

  it('if its container has refused the new limit, and the plan says why', () => {
    const now = `${FIVE}, be: none`;
    const declines =
      new Compiled('', { hosts: hosts(now) }).desired.cluster.hosts[2]?.fe?.digest ?? '';
    expect(
      change(FIVE, now, { memory_limit_bytes: 2 * GB, digest_needing_restart: declines }).at(-1),
    ).toBe('restart starrocks-fe: memory limit 2G → 5G');
  });

  it('if the limit is removed, which Docker cannot do on a running container', () => {
    const heap = 'be: none, resources: { fe_heap: 1G';
    expect(change(`${heap}, memory: 5G }`, `${heap} }`, { memory_limit_bytes: 5 * GB })).toEqual([
      'restart starrocks-fe: memory limit 5G → none',
    ]);
  });
});
