import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { withClosedWindow } from '#deploy/planner/due/waiting-work.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { rolloutDangers, summarizeLivePlan } from '#deploy/planner/review/headline.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { pendingCanaryChanges, runningCanary } from '#deploy/planner/world/canary/canary.ts';
import { worldAfterHeartbeats } from '#deploy/planner/world/cluster-model.ts';
import { type RunRequest, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  type HostSketch,
  machineOf,
  meets,
  plannedSteps,
  rowsOf,
  stopped,
  story,
  tableWith,
  withMachine,
  withTables,
} from '../../plan/worlds.ts';

const [FE, BE] = ['starrocks-fe', 'starrocks-be'];
const [FIRST, SECOND, THIRD, FOURTH] = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4'];
const THREE: HostSketch[] = [{}, {}, {}];
const FIVE: HostSketch[] = [...THREE, { fe: null }, { fe: null }];
const CANARY = { version: '4.1.8', hosts: [THIRD] };

const declared = (policy: Partial<ClusterJson>, hosts = THREE): ClusterJson =>
  cluster(hosts, { version: '4.1.7', ...policy });
const [plain, withCanary, promoted] = [
  declared({}),
  declared({ canary: CANARY }),
  declared({ version: '4.1.8' }),
];

/** The world after a deploy, which must refuse nothing. */
function afterDeploy(desired: ClusterJson, world: World, request = everything): World {
  const plan = simulateRun(desired, meets(desired, world), request);
  expect([plan.problems, plan.isStuckWaiting]).toEqual([[], false]);
  return plan.worldAfter;
}

const resting = afterDeploy(withCanary, deployed(plain));

const releasesIn = (world: World): Record<'fe' | 'be', (string | null)[]> => ({
  fe: rowsOf(world).frontends.map(({ version }) => version),
  be: rowsOf(world).backends.map(({ version }) => version),
});
const AT_REST = { fe: ['4.1.7', '4.1.7', '4.1.7'], be: ['4.1.7', '4.1.7', '4.1.8'] };

const releaseSteps = (desired: ClusterJson, world: World, request = everything): string[] =>
  plannedSteps(desired, world, request)
    .filter(({ action }) => action === 'upgrade' || action === 'downgrade')
    .map(step => stepTitle(step));

const problemsOf = (desired: ClusterJson, world: World, request = everything) => {
  const { problems, postponed } = makePlan(desired, world, request);
  return [...problems, ...postponed];
};
const codesOf = (desired: ClusterJson, world: World, request = everything): string[] => [
  ...new Set(problemsOf(desired, world, request).map(({ code }) => code)),
];

const withoutContainer = (world: World, address: string, service: string): World =>
  withMachine(stopped(world, address, service), address, machine => ({
    ...machine,
    containers: machine.containers.filter(container => container.service !== service),
  }));

const away = (world: World, address: string): World => ({
  ...world,
  hosts: { ...world.hosts, [address]: unknownWithReason('no route to host') },
});

describe('the start of a canary', () => {
  it('upgrades only its BE, with balancing off for no longer than that', () => {
    expect(story(withCanary, deployed(plain)).map(([title]) => title)).toEqual([
      `prepare ${THIRD}`,
      `save on ${FIRST} which BEs are a canary`,
      `save the tablet balancing settings on ${FIRST}`,
      'switch tablet balancing off',
      `upgrade ${BE} on ${THIRD}`,
      'restore tablet balancing',
      `delete the saved tablet balancing settings on ${FIRST}`,
    ]);
    expect(releasesIn(resting)).toEqual(AT_REST);
  });

  it('upgrades the compute nodes of its machines too', () => {
    const hosts = [{ cn: '' }, { cn: '' }, { cn: '' }];
    expect(
      releaseSteps(declared({ canary: CANARY }, hosts), deployed(declared({}, hosts))),
    ).toEqual([`upgrade ${BE} on ${THIRD}`, `upgrade starrocks-cn on ${THIRD}`]);
  });

  it('lets one BE try the release alone, although two may stop together', () => {
    const hosts = FIVE.map((host, at) => ({ ...host, location: `rack:${Math.min(at, 2)}` }));
    const canary = { version: '4.1.8', hosts: [THIRD, FOURTH, '10.0.0.5'] };
    const waves = story(
      declared({ canary, max_unavailable: 3 }, hosts),
      deployed(declared({}, hosts)),
    ).map(titles => titles.filter(title => title.startsWith('upgrade')).length);
    expect(waves.filter(count => count > 0)).toEqual([1, 2]);
  });

  it('is refused for a part of the cluster, without a machine, and together with a removal', () => {
    const [world, five] = [deployed(plain), declared({}, FIVE)];
    const part = { ...everything, hosts: new Set([THIRD]) };
    const smaller = declared({ canary: CANARY }, FIVE.slice(0, 4));
    expect(
      [
        ...problemsOf(withCanary, world, part),
        ...problemsOf(withCanary, away(world, SECOND)),
        ...problemsOf(smaller, becomes(smaller, five)),
      ].map(({ code, message, hint }) => `${code} ${message} ${hint}`),
    ).toMatchSnapshot();
    expect(releaseSteps(withCanary, away(world, SECOND))).toEqual([]);
  });

  it('waits if its restart would cause an outage', () => {
    const one = (policy: Partial<ClusterJson>) =>
      declared({ default_replication_num: 1, ...policy }, [{}]);
    const canary = { version: '4.1.8', hosts: [FIRST] };
    expect(codesOf(one({ canary }), deployed(one({})))).toEqual(['E_OUTAGE']);
  });

  it('is refused if its own image brings another release', () => {
    const image = 'reg:5000/be:4.1.8-own';
    const own = {
      ...withCanary,
      hosts: withCanary.hosts.map(host =>
        host.address === THIRD ? { ...host, be: host.be.map(be => ({ ...be, image })) } : host,
      ),
    };
    const world = withMachine(deployed(plain), THIRD, machine => ({
      ...machine,
      image_ids_by_reference: { ...machine.image_ids_by_reference, [image]: 'sha256:own' },
      versions_by_image_id: { 'sha256:own': '4.1.7' },
    }));
    expect(problemsOf(own, world)).toMatchObject([
      {
        code: 'E_VERSION_IMAGE',
        message: expect.stringContaining('`starrocks.canary.version` is 4.1.8'),
        hint: expect.stringContaining('starrocks.canary.image'),
      },
    ]);
  });

  it('names the tables whose majority of replicas it may hold', () => {
    const world = withTables(deployed(plain), tableWith('a.single', 1), tableWith('a.triple', 3));
    const desired = { ...withCanary, allow_outage: true };
    const dangers = rolloutDangers(desired, world, makePlan(desired, world, everything).waves);
    expect(dangers.filter(danger => danger.includes('canary'))).toEqual([
      'The canary may hold the majority of the replicas of a.single. If its release fails, loads there fail too.',
    ]);
  });

  it('never runs two series ahead of an FE, although the file changes both releases', () => {
    const at = (version: string, release: string) =>
      declared({ version, canary: { version: release, hosts: [THIRD] } });
    const [older, newer] = [at('3.5.21', '4.0.18'), at('4.0.18', '4.1.8')];
    expect(codesOf(newer, deployed(older))).toEqual(['E_VERSION_PATH']);
    expect(codesOf(older, deployed(newer))).toEqual(['E_VERSION_PATH']);
  });
});

describe('a canary at rest', () => {
  it('leaves a deploy nothing to do, and is no deviation', () => {
    expect(story(withCanary, resting)).toEqual([]);
    expect(verifyCluster(withCanary, null, resting, new Set())).toEqual([]);
  });

  it('is a deviation if its BE has the release of the others', () => {
    expect(verifyCluster(withCanary, null, deployed(plain), new Set())).toContainEqual(
      expect.objectContaining({ kind: 'wrong-version', node: `${THIRD}/${BE}` }),
    );
  });

  it.each(['restart', 'reboot'] as const)('keeps its release in a %s', intent => {
    const request: RunRequest = { ...everything, intent };
    expect(plannedSteps(withCanary, resting, request).some(({ host }) => host === THIRD)).toBe(
      true,
    );
    expect(releasesIn(afterDeploy(withCanary, resting, request))).toEqual(AT_REST);
  });

  it.each([
    [THIRD, BE],
    [SECOND, BE],
    [SECOND, FE],
  ])('lets a deploy for %s alone replace the lost container of %s', (address, service) => {
    const request = { ...everything, hosts: new Set([address]) };
    const repaired = afterDeploy(withCanary, withoutContainer(resting, address, service), request);
    expect([releasesIn(repaired), story(withCanary, repaired)]).toEqual([AT_REST, []]);
  });

  it('lets a deploy restart all nodes for a setting, and add machines', () => {
    const hosts = FIVE.map(host => ({ ...host, fe_conf: 'x', be_conf: 'x' }));
    const desired = declared({ canary: CANARY }, hosts);
    const grown = afterDeploy(desired, resting);
    expect(releasesIn(grown)).toEqual({ ...AT_REST, be: [...AT_REST.be, '4.1.7', '4.1.7'] });
    expect(story(desired, grown)).toEqual([]);
  });
});

describe('the end of a canary', () => {
  it('is a promotion that restarts every other node, the BEs first', () => {
    expect(releaseSteps(promoted, resting)).toEqual([
      `upgrade ${BE} on ${FIRST}`,
      `upgrade ${BE} on ${SECOND}`,
      `upgrade ${FE} on ${SECOND}`,
      `upgrade ${FE} on ${THIRD}`,
      `upgrade ${FE} on ${FIRST}`,
    ]);
    expect(
      plannedSteps(promoted, resting).filter(step => step.host === THIRD && step.service === BE),
    ).toEqual([]);
  });

  it.each([
    ['promotion', promoted, 'promotes the canary: upgrades StarRocks from 4.1.7 to 4.1.8'],
    ['way back', plain, `takes back the canary of StarRocks 4.1.8 on ${THIRD}`],
  ])('is named in the plan of its %s, which leaves no record', (_, desired, words) => {
    const { headline } = summarizeLivePlan(desired, resting, plannedSteps(desired, resting));
    expect(headline.split(';')[0]).toBe(words);
    expect(machineOf(resting, FIRST).fe.state.canary).toEqual(CANARY);
    expect(machineOf(afterDeploy(desired, resting), FIRST).fe.state.canary).toBeUndefined();
  });

  it('is not what an interrupted upgrade looks like', () => {
    const view = readOnlyView(promoted, afterFirstUpgrade(promoted, deployed(plain)));
    expect([runningCanary(view), pendingCanaryChanges(view)]).toEqual([null, []]);
  });

  it('needs only its own machines on the way back', () => {
    const [five, back] = [declared({ canary: CANARY }, FIVE), declared({}, FIVE)];
    const crashed = stopped(deployed(five), THIRD, BE);
    expect(releaseSteps(back, away(crashed, FOURTH))).toEqual([`downgrade ${BE} on ${THIRD}`]);
  });

  it('can be given up while its machine is away, and goes back when that returns', () => {
    const [five, back] = [declared({ canary: CANARY }, FIVE), declared({}, FIVE)];
    const running = afterDeploy(five, deployed(back));
    const dead = away(stopped(running, THIRD, BE), THIRD);

    expect([codesOf(back, dead), releaseSteps(back, dead)]).toEqual([[], []]);
    expect(machineOf(afterDeploy(back, dead), FIRST).fe.state.canary).toEqual(CANARY);
    expect(releaseSteps(back, running)).toEqual([`downgrade ${BE} on ${THIRD}`]);
    expect(codesOf(declared({ version: CANARY.version }, FIVE), dead)).toEqual(['E_VERSION_AWAY']);
  });

  it('is no way back if its BEs have written data that the older release cannot read', () => {
    const canary = { version: '4.2.0', hosts: [THIRD] };
    const world = {
      ...deployed(declared({ version: '4.1.9', canary })),
      irreversible_settings: knownValue(['enable_binary_plain_delta_offset']),
    };
    expect(codesOf(declared({ version: '4.1.9' }), world)).toEqual(['E_VERSION_PATH']);
    expect(codesOf(declared({ version: '4.1.9', canary }), world)).toEqual([]);
  });
});

/** The world in which a run has changed the release of one node, and is about to change the next. */
function afterFirstUpgrade(desired: ClusterJson, world: World): World {
  const [, second] = simulateRun(desired, world, everything).waves.filter(({ steps }) =>
    steps.some(({ action }) => action === 'upgrade'),
  );
  if (second === undefined) throw new Error('the plan has no second upgrade');
  return second.worldBefore;
}

describe.each(['Sun 02:00-05:00 UTC', 'freeze'])('under the closed restart window %s', window => {
  const closed = withClosedWindow(everything);
  const waiting = (desired: ClusterJson): ClusterJson => ({ ...desired, restart_window: window });

  it.each([
    ['start', withCanary, deployed(plain)],
    ['promotion', promoted, resting],
    ['way back', plain, resting],
  ])('the %s of a canary waits, however often a deploy runs', (_, desired, world) => {
    const later = afterDeploy(
      waiting(desired),
      afterDeploy(waiting(desired), world, closed),
      closed,
    );
    expect(releasesIn(later)).toEqual(releasesIn(world));
    expect(codesOf(waiting(desired), later, closed)).toEqual(['E_WINDOW']);
    expect(releaseSteps(waiting(desired), later)).toEqual(releaseSteps(desired, world));
  });

  it('a setting waits beside a canary', () => {
    const desired = declared(
      { canary: CANARY },
      THREE.map(() => ({ be_conf: 'x' })),
    );
    expect(problemsOf(waiting(desired), resting, closed).map(({ code }) => code)).toEqual([
      'E_WINDOW',
      'E_WINDOW',
      'E_WINDOW',
    ]);
  });

  it('a promotion that has begun goes on', () => {
    const world = afterFirstUpgrade(promoted, resting);
    expect(releaseSteps(waiting(promoted), world, closed)).toHaveLength(4);
  });

  it('a canary that is down is taken back at once, and one that works is not', () => {
    const canary = { version: '4.1.8', hosts: [THIRD, FOURTH] };
    const world = stopped(deployed(declared({ canary }, FIVE)), FOURTH, BE);
    const back = waiting(declared({}, FIVE));
    expect(releaseSteps(back, world, closed)).toEqual([`downgrade ${BE} on ${FOURTH}`]);
    expect(codesOf(back, afterDeploy(back, world, closed), closed)).toEqual(['E_WINDOW']);
  });

  it.each([
    ['the canary, while its promotion waits', promoted, resting, THIRD, BE],
    ['an FE, while a start waits', withCanary, deployed(plain), SECOND, FE],
    ['another BE, while the way back waits', plain, resting, SECOND, BE],
  ])('a deploy replaces the lost container of %s', (_, desired, world, address, service) => {
    const lost = worldAfterHeartbeats(desired, withoutContainer(world, address, service));
    const repaired = afterDeploy(waiting(desired), lost, closed);
    expect(machineOf(repaired, address).containers).toHaveLength(2);
    expect(releasesIn(repaired)).toEqual(releasesIn(world));
    expect(codesOf(waiting(desired), repaired, closed)).toEqual(['E_WINDOW']);
  });
});

it.each([
  ['start', withCanary, deployed(plain)],
  ['promotion', promoted, resting],
  ['way back', plain, resting],
  ['move', declared({ canary: { ...CANARY, hosts: [SECOND] } }), resting],
])('the %s of a canary is safe with a fault at any moment', (_, desired, world) => {
  const plan = makePlan(desired, world, everything);
  expect(provePlan(desired, world, everything, plan).problem).toBeNull();
});
