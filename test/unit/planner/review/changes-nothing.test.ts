import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { type SchemaKey, schemaKeys } from '#compiler/schema/keys.ts';
import { simulateRun } from '#deploy/planner/plan/plan.ts';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { worldOfEmptyMachines } from '#deploy/planner/world/build-world.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import { memoize } from '#deploy/planner/world/memoize.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { editsOf, editsOfDefault, holdsOnly, pullRequestOf } from '../../compiler/front/edits.ts';
import { withFilter, withNetwork } from '../rules/firewall/filter-worlds.ts';
import { sides, three, yaml } from './sides.ts';

const deploy = (desired: ClusterJson, world: World = worldOfEmptyMachines(desired)): World =>
  simulateRun(desired, world, FULL_DEPLOY).worldAfter;

/** Gives the first machine a filter of 0.12.0, and a caller from each entry of `allow` on a port of nodes. */
function withBrokers(desired: ClusterJson, world: World): World {
  const answer = world.hosts[desired.master_host];
  const filter = answer?.known ? answer.value.packet_filter?.filter : undefined;
  if (filter === undefined) return world;

  const connected = filter.allow.map(address => ({ address, port: 9020 }));
  return withFilter(withNetwork(world, desired.master_host, { connected }), desired.master_host, {
    filter: { ...filter, allow_opens_all_ports: true },
  });
}

/** The same commit is deployed on all of these clusters, and a review cannot tell them apart. */
const pastsOf = memoize((desired: ClusterJson): Record<string, World> => {
  const { firewall: _, password_by_default: __, ...rest } = desired;
  return {
    'a new cluster': deploy(desired),
    'one without a filter and a password': deploy(desired, deploy({ ...rest, password_env: null })),
    'one of 0.12.0 with brokers': deploy(desired, withBrokers(desired, deploy(desired))),
  };
});

function expectNoHiddenStep(pullRequest: ReturnType<typeof sides>): void {
  const { base, head } = pullRequest;
  if (isDeepStrictEqual(base, head)) return;

  const { changesNothing, headline } = reviewChange(pullRequest);
  if (base === null || !(changesNothing || headline.includes('changes nothing'))) return;

  for (const [past, world] of Object.entries(pastsOf(base))) {
    const { waves } = simulateRun(head, world, FULL_DEPLOY);
    expect(waves.flatMap(({ steps }) => steps).map(stepTitle), past).toEqual([]);
  }
}

const withFirewall = (value: string) => yaml(three, `firewall: ${value}\n`);

describe('a review that says "changes nothing" is followed by no step', () => {
  // A host's keys are also under `defaults`, and the default ports of a compute node are those of the BE beside it.
  const keys = schemaKeys().filter(key => !holdsOnly(key) && !/\.cn\.ports\./.test(key.path));
  const hasTwin = (path: string) =>
    keys.some(key => key.path === path.replace('hosts[]', 'defaults') && key.path !== path);

  /** edit-class.test.ts shows that the review has a step for each edit of the other classes. */
  const mayLookIdle = ({ changeImpact }: SchemaKey) =>
    ['none', 'live', 'refresh'].includes(changeImpact?.class ?? '');

  it.each(keys.filter(({ path }) => !hasTwin(path)).map(key => [key.path, key] as const))(
    'for %s',
    (_path, key) => {
      for (const edited of [...(mayLookIdle(key) ? editsOf(key) : []), ...editsOfDefault(key)])
        expectNoHiddenStep(pullRequestOf(edited));
    },
  );

  it('for `trusted: []` beside `allow`', () =>
    expectNoHiddenStep(
      sides(
        withFirewall('{ allow: [10.5.0.9] }'),
        withFirewall('{ allow: [10.5.0.9], trusted: [] }'),
      ),
    ));
});

describe('a review says who is locked out', () => {
  const dangersOf = (base: string, head: string) => reviewChange(sides(base, head)).dangers;

  it('by the first `firewall: true`', () => {
    expect(dangersOf(yaml(three), withFirewall('true'))).toEqual([
      expect.stringContaining('Loaders, readers and a Prometheus lose'),
    ]);
    expect(dangersOf(withFirewall('false'), withFirewall('true'))).toEqual([
      expect.stringContaining('lose the ports 8040, 8060, 9060'),
    ]);
  });

  it('by the revert of an entry, and what a new entry gives away', () => {
    const [one, two] = [
      withFirewall('{ loaders: [10.5.0.1] }'),
      withFirewall('{ loaders: [10.5.0.1], trusted: [10.5.0.2] }'),
    ];
    expect(dangersOf(one, withFirewall('true'))).toEqual([
      'These computers lose ports: 10.5.0.1 (8040).',
    ]);
    expect(dangersOf(one, two)).toEqual(['Without a login, 10.5.0.2 can then act as root.']);
  });

  it.each(['', ', password: false'])('by `password: true`, after "%s"', before => {
    const withKeys = (keys: string) => yaml(three).replace('3.3.18', `3.3.18${keys}`);
    expect(dangersOf(withKeys(before), withKeys(', password: true')).join()).toContain(
      'programs that log in without one fail',
    );
  });

  it('by the update from 0.12.0, although cluster.yaml stays the same', () => {
    const text = withFirewall('{ allow: [10.5.0.0/24] }');
    const same = sides(text, text);
    const oldRules =
      same.baseTextsByPath.get('firewall.nft')?.replaceAll(/.*latest.*\n/g, '') ?? '';
    const update = reviewChange({
      ...same,
      baseTextsByPath: new Map([...same.baseTextsByPath, ['firewall.nft', oldRules]]),
    });

    expect([reviewChange(same).changesNothing, update.changesNothing]).toEqual([true, false]);
    expect(update.headline).toMatch(/changes the packet filter on .*restarts no node/);
    expect(update.dangers).toEqual([
      expect.stringContaining('10.5.0.0/24 (9010, 9020, 9050, 9070)'),
    ]);
  });
});
