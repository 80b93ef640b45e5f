import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { withoutDeviationsThatWait } from '#deploy/planner/due/now/what-runs-now.ts';
import {
  isWaitForWindow,
  planInOpenWindow,
  stepsToApprove,
  withClosedWindow,
} from '#deploy/planner/due/waiting-work.ts';
import { approvalForPlan, unapprovedSteps } from '#deploy/planner/plan/approval.ts';
import { makePlan, type Plan } from '#deploy/planner/plan/plan.ts';
import { RunTracker } from '#deploy/planner/plan/run-tracker.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { restartWindowNotice } from '#deploy/planner/review/window-notice.ts';
import { heldBalanceDeviations, verifyCluster } from '#deploy/planner/verify/verify.ts';
import {
  allBackends,
  allFrontends,
  buildView,
  EMPTY_RUN_PROGRESS,
  readOnlyView,
} from '#deploy/planner/world/cluster-view.ts';
import { isServing } from '#deploy/planner/world/nodes/node-state.ts';
import { releaseAt } from '#deploy/planner/world/releases/running-release.ts';
import {
  failuresAmongPostponedChanges,
  stepTitle,
  stoppedNodes,
} from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { withOpenRuns } from '#deploy/run/records/open-run-recorder.ts';
import { recipe } from '../../../worlds/recipe.ts';
import { triple } from '../../../worlds/triple.ts';
import {
  becomes,
  cluster,
  deployed,
  emptyMachine,
  everything,
  type HostSketch,
  stopped,
  withBackends,
  withContainer,
  withFrontends,
  withMachine,
} from './worlds.ts';

const closed = withClosedWindow(everything);
const three = (each: HostSketch = {}, policy: Partial<ClusterJson> = {}) =>
  cluster([each, each, each], policy);
const four = (last: HostSketch) => cluster([{}, {}, {}, last]);
const NEWER = { version: '3.3.19' };

const stepsOf = (plan: Plan) => plan.waves.flatMap(wave => wave.steps);
const waitingNodes = ({ postponed }: Plan) =>
  postponed.filter(isWaitForWindow).map(({ host, service }) => `${host}/${service}`);

/** Also proves the plan, and that its approval and that of the rest together cover a deploy in an open window. */
function atNoon(
  desired: ClusterJson,
  world: World,
): { readonly does: string[]; readonly waiting: string[] } {
  const plan = makePlan(desired, world, closed);
  expect([plan.problems, provePlan(desired, world, closed, plan).problem]).toEqual([[], null]);

  const rest = planInOpenWindow(desired, plan.worldAfter, closed);
  const approval = approvalForPlan(desired, { digest: '', waves: [...plan.waves, ...rest.waves] });
  expect([rest.problems, rest.postponed]).toEqual([[], []]);
  expect(unapprovedSteps(approval, desired, stepsOf(makePlan(desired, world, everything)))).toEqual(
    [],
  );

  return { does: stepsToApprove(plan).map(stepTitle), waiting: waitingNodes(plan) };
}

const nodes = (service: string, ...hosts: number[]) =>
  hosts.map(host => `10.0.0.${host}/starrocks-${service}`);

/** Returns the cluster when a deploy in an open window has changed this many nodes. */
function halfway(desired: ClusterJson, nodeCount: number): World {
  const { waves } = makePlan(desired, becomes(desired, three()), everything);
  const wave = waves.filter(({ steps }) =>
    steps.some(({ action }) => ['restart', 'upgrade'].includes(action)),
  )[nodeCount];
  if (wave === undefined) throw new Error('the rollout is shorter');
  return wave.worldBefore;
}

/** Adds the record that the upgrade to `NEWER` has written at its start. */
function withUnfinishedUpgrade(world: World): World {
  const desired = three({}, NEWER);
  const before = becomes(desired, three());
  const origin = {
    mode: 'deploy',
    run: 'ada@laptop',
    actor: 'ada',
    commit: '',
    started: '2027-01-05T02:00:00Z',
  } as const;
  const steps = stepsOf(makePlan(desired, before, everything));
  const tracker = new RunTracker({ desired, request: everything, world: before, steps, origin });
  return withOpenRuns(world, tracker.begin(origin.started));
}

describe('while the window is closed', () => {
  it.each([
    ['a restart of BEs', three({ be_conf: 'x' }), three(), nodes('be', 1, 2, 3)],
    ['a restart of FEs', three({ fe_conf: 'x' }), three(), nodes('fe', 1, 2, 3)],
    ['a data move', cluster([{ data: '/data1' }, {}, {}]), three(), nodes('be', 1)],
    ['the drain of a BE', three(), four({ fe: null }), nodes('be', 4)],
    ['the removal of an FE', three(), four({ fe: 'observer', be: 0 }), nodes('fe', 4)],
    [
      'the removal of a compute node',
      three({ cn: '' }),
      cluster([{ cn: '' }, { cn: '' }, { cn: '' }, { fe: null, be: 0, cn: '' }]),
      nodes('cn', 4),
    ],
    ['a change of role', four({ fe: 'follower' }), four({ fe: 'observer' }), nodes('fe', 4)],
  ])('%s waits', (_name, desired, was, waiting) => {
    expect(atNoon(desired, becomes(desired, was))).toEqual({ does: [], waiting });
  });

  it('an upgrade waits as a whole, and leaves tablet balancing on', () => {
    const desired = three({}, NEWER);
    const world = becomes(desired, three());

    expect(atNoon(desired, world).waiting).toEqual([
      ...nodes('be', 1, 2, 3),
      ...nodes('fe', 1, 2, 3),
    ]);
    expect(makePlan(desired, world, closed).waves).toEqual([]);
  });

  it('a new BE joins while the restarts wait', () => {
    const desired = cluster([{ be_conf: 'x' }, {}, {}, { fe: null }]);
    expect(atNoon(desired, becomes(desired, three()))).toEqual({
      does: ['add starrocks-be on 10.0.0.4'],
      waiting: nodes('be', 1),
    });
  });

  it.each([
    ['restarts', three({ be_conf: 'x' }), nodes('be', 1, 3)],
    ['an upgrade', three({}, NEWER), [...nodes('be', 1, 2, 3), ...nodes('fe', 1, 2, 3)]],
  ])('a stopped BE starts, which does not begin %s', (_name, desired, waiting) => {
    const world = stopped(becomes(desired, three()), '10.0.0.2', 'starrocks-be');
    expect(atNoon(desired, world)).toEqual({ does: ['start starrocks-be on 10.0.0.2'], waiting });
  });

  it('a drained BE is removed', () => {
    const world = withBackends(becomes(three(), four({ fe: null })), '10.0.0.4', {
      system_decommissioned: true,
      tablet_num: 0,
    });
    expect(atNoon(three(), world)).toEqual({
      does: ['remove starrocks-be on 10.0.0.4'],
      waiting: [],
    });
  });

  it('a dead BE is drained without the working one that leaves too', () => {
    const was = cluster([{}, {}, {}, { fe: null }, { fe: null }]);
    const world = stopped(becomes(three(), was), '10.0.0.5', 'starrocks-be');

    const { does, waiting } = atNoon(three(), world);
    expect([does.filter(title => title.includes('10.0.0.4')), does[0], waiting]).toEqual([
      [],
      'drain starrocks-be on 10.0.0.5',
      nodes('be', 4),
    ]);
  });

  it('restarts that have begun pause', () => {
    const desired = three({ be_conf: 'x' });
    expect(atNoon(desired, halfway(desired, 1))).toEqual({ does: [], waiting: nodes('be', 2, 3) });
  });

  it.each([1, 3, 5])('an upgrade that has changed %i nodes is finished', nodeCount => {
    const desired = three({}, NEWER);
    const { does, waiting } = atNoon(desired, halfway(desired, nodeCount));
    expect([does.length, waiting]).toEqual([6 - nodeCount, []]);
  });

  it('an unfinished upgrade is rolled back', () => {
    const { does, waiting } = atNoon(three(), halfway(three({}, NEWER), 2));
    expect([does, waiting]).toEqual([
      ['downgrade starrocks-be on 10.0.0.1', 'downgrade starrocks-be on 10.0.0.2'],
      [],
    ]);
  });

  it('an upgrade whose last node does not come up is rolled back, although every container has the new release', () => {
    const { waves } = makePlan(three({}, NEWER), becomes(three({}, NEWER), three()), everything);
    const afterLastNode =
      waves[
        waves.findLastIndex(({ steps }) => steps.some(({ action }) => action === 'upgrade')) + 1
      ];
    if (afterLastNode === undefined) throw new Error('no wave follows the last node');
    const unheard = withFrontends(afterLastNode.worldBefore, host => host === '10.0.0.1', {
      version: '3.3.18-abc',
    });
    const world = stopped(withUnfinishedUpgrade(unheard), '10.0.0.1', 'starrocks-fe');

    const { does, waiting } = atNoon(three(), world);

    expect([does.filter(title => title.startsWith('downgrade')).length, waiting]).toEqual([6, []]);
  });

  it.each([
    ['all nodes work', (world: World) => world],
    ['a BE is down', (world: World) => stopped(world, '10.0.0.3', 'starrocks-be')],
  ])(
    'an upgrade that was cancelled before its first node waits, and balancing comes back, if %s',
    (_, trouble) => {
      const desired = three({}, NEWER);
      const world = trouble(withUnfinishedUpgrade(halfway(desired, 0)));
      expect(heldBalanceDeviations(desired, world)).toHaveLength(1);

      const { does, waiting } = atNoon(desired, world);

      expect([does.filter(title => title.startsWith('upgrade')), waiting.length]).toEqual([[], 6]);
      expect(heldBalanceDeviations(desired, makePlan(desired, world, closed).worldAfter)).toEqual(
        [],
      );
    },
  );

  it('the rollback of an upgrade waits if all nodes work with the new release, although its run was killed', () => {
    const { waves } = makePlan(three({}, NEWER), becomes(three({}, NEWER), three()), everything);
    const restoring = waves.find(({ steps }) => steps.some(({ action }) => action === 'resume'));
    if (restoring === undefined) throw new Error('no wave restores the balancing');

    const { does } = atNoon(three(), withUnfinishedUpgrade(restoring.worldBefore));
    expect(does.filter(title => title.startsWith('downgrade'))).toEqual([]);
  });

  it('the rollback of a finished upgrade waits', () => {
    expect(atNoon(three(), becomes(three(), three({}, NEWER))).does).toEqual([]);
  });

  it('no deploy of a random change stops a node that serves, unless a release change is under way', async () => {
    const leavesNodesAlone = fc.property(recipe, given => {
      const { desired, truth, halfDone } = triple(given);
      const plan = makePlan(desired, truth.world, closed);
      fc.pre(!halfDone && truth.world.cluster.known && plan.problems.length === 0);

      for (const { steps, worldBefore } of plan.waves) {
        const view = readOnlyView(desired, worldBefore);
        const serving = [...allFrontends(view), ...allBackends(view)].filter(
          node =>
            isServing(node) &&
            !(node.row !== null && 'tablet_num' in node.row && node.row.system_decommissioned),
        );
        const stoppedKeys = stoppedNodes(steps.flatMap(({ operations }) => operations));
        const harmed = serving.filter(({ key }) => stoppedKeys.has(key)).map(({ key }) => key);
        expect(harmed, steps.map(stepTitle).join()).toEqual([]);
      }
    });
    await fc.assert(leavesNodesAlone, { numRuns: 60, seed: 1 });
  });
});

describe('while an upgrade waits for the window', () => {
  const HOST = '10.0.0.2';
  const desired = three({}, NEWER);
  const allNodes = [...nodes('be', 1, 2, 3), ...nodes('fe', 1, 2, 3)];
  const envOf = (tag: string, storage = './data/be-0/storage'): string =>
    [
      `FE_IMAGE=starrocks/fe-ubuntu:${tag}`,
      `FE_DIGEST=${three({}, { version: tag }).hosts[0]?.fe?.digest}`,
      `BE_IMAGE=starrocks/be-ubuntu:${tag}`,
      `BE_STORAGE_0=${storage}`,
      'BE_DIGEST=be-0-',
    ].join('\n');
  const composeOf = (kind: 'fe' | 'be', ...volumes: unknown[]): string => {
    const labels = { 'starrocks-ha.digest': kind === 'fe' ? 'fe-' : 'be-0-' };
    const definition = { image: `starrocks/${kind}-ubuntu:3.3.18`, labels, volumes };
    return JSON.stringify({ services: { [`starrocks-${kind}`]: definition } });
  };
  const STORAGE = {
    source: '/opt/starrocks-ha/data/be-0/storage',
    target: '/opt/starrocks/be/storage',
  };
  const OLD_FILES = { '.env': envOf('3.3.18') };

  /** The node has lost its container, and these files on its machine differ from the compiled ones. */
  const withoutContainer = (
    service: string,
    texts: Record<string, string>,
    world = becomes(desired, three()),
  ): World =>
    withMachine(stopped(world, HOST, service), HOST, machine => ({
      ...machine,
      containers: machine.containers.filter(container => container.service !== service),
      file_hashes: { 'docker-compose.yml': 'old', ...machine.file_hashes },
      differing_file_texts: texts,
    }));

  const releasesAfter = (world: World): string[] => {
    const view = readOnlyView(desired, makePlan(desired, world, closed).worldAfter);
    return [...view.frontends, ...view.backends].map(node =>
      isServing(node) ? `${releaseAt(node)}` : 'down',
    );
  };

  it.each([
    ['starrocks-be', 'add'],
    ['starrocks-fe', 'start'],
  ])(
    '%s gets its lost container back at once, with the release that the cluster runs',
    (service, action) => {
      const world = withoutContainer(service, OLD_FILES);

      expect(atNoon(desired, world)).toEqual({
        does: [`${action} ${service} on ${HOST}`],
        waiting: allNodes,
      });
      expect(releasesAfter(world)).toEqual(Array(6).fill('3.3.18'));
    },
  );

  it('the old definition is found in the Compose file, if another service has brought the new .env', () => {
    const world = withoutContainer('starrocks-be', {
      'docker-compose.yml': composeOf('be', STORAGE),
    });

    expect(releasesAfter(world)).toEqual(Array(6).fill('3.3.18'));
  });

  it('a BE gets its container back although the waiting commit gives it a further disk', () => {
    const larger = cluster([{}, { disks: 2 }, {}], NEWER);
    const texts = {
      ...OLD_FILES,
      'docker-compose.yml': composeOf('be', `\${BE_STORAGE_0}:${STORAGE.target}`),
    };

    const plan = makePlan(
      larger,
      withoutContainer('starrocks-be', texts, becomes(larger, three())),
      closed,
    );

    expect(stepsToApprove(plan).map(stepTitle)).toEqual([`add starrocks-be on ${HOST}`]);
  });

  it.each([
    ['starrocks-be', 'add'],
    ['starrocks-fe', 'start'],
  ])(
    '%s gets its container back although the deploy must skip another machine',
    (service, action) => {
      const lost = withoutContainer(service, OLD_FILES);
      const world = withMachine(stopped(lost, '10.0.0.3', 'starrocks-be'), '10.0.0.3', machine => ({
        ...machine,
        unmounted_folders: ['/opt/starrocks-ha'],
      }));

      const plan = makePlan(desired, world, closed);

      expect([plan.problems, stepsOf(plan).map(stepTitle)]).toEqual([
        [],
        [`${action} ${service} on ${HOST}`],
      ]);
      expect(failuresAmongPostponedChanges(plan.postponed)).toMatchObject([
        { code: 'E_NOT_MOUNTED', host: '10.0.0.3' },
      ]);
    },
  );

  it.each([
    ['in a closed window', closed, []],
    ['in an open window', everything, ['E_VERSION_AWAY']],
    [
      'with --hosts',
      { ...everything, hosts: new Set([HOST]) },
      ['E_VERSION_PART', 'E_VERSION_AWAY'],
    ],
  ])('a machine that is away blocks no repair %s', (_name, request, codes) => {
    const lost = withoutContainer('starrocks-be', OLD_FILES);
    const world = {
      ...lost,
      hosts: { ...lost.hosts, '10.0.0.3': unknownWithReason('no route to host') },
    };

    const plan = makePlan({ ...desired, restart_window: 'Sun 02:00-05:00 UTC' }, world, request);

    expect([plan.problems, stepsToApprove(plan).map(stepTitle)]).toEqual([
      [],
      [`add starrocks-be on ${HOST}`],
    ]);
    expect(
      plan.postponed.filter(change => !isWaitForWindow(change)).map(({ code }) => code),
    ).toEqual(codes);
  });

  describe('and no leader answers', () => {
    /** All FEs are down, and one has lost its container. The BEs work. */
    function withoutLeader(declared: ClusterJson, was: ClusterJson): World {
      const lost = withoutContainer(
        'starrocks-fe',
        { '.env': envOf(was.version) },
        becomes(declared, was),
      );
      const addresses = was.hosts.flatMap(({ address, fe }) => (fe === null ? [] : address));
      const world = addresses.reduce(
        (before, address) => stopped(before, address, 'starrocks-fe'),
        lost,
      );
      return { ...world, cluster: unknownWithReason('no FE answers') };
    }

    const oneFrontend = (policy: Partial<ClusterJson> = {}) =>
      cluster([{ fe: null }, {}, { fe: null }], {
        master_host: HOST,
        allow_outage: true,
        ...policy,
      });

    it.each([
      ['an upgrade', 'the only FE', oneFrontend(NEWER), oneFrontend()],
      ['a rollback', 'the only FE', oneFrontend(), oneFrontend(NEWER)],
      ['a rollback', 'one of three FEs', three(), three({}, NEWER)],
    ])('%s does not begin when %s gets its container back', (_change, _frontend, declared, was) => {
      const frontendHosts = was.hosts.filter(({ fe }) => fe !== null);

      const { does, waiting } = atNoon(declared, withoutLeader(declared, was));

      expect(does.toSorted()).toEqual(
        frontendHosts.map(({ address }) => `start starrocks-fe on ${address}`),
      );
      expect(waiting).toHaveLength(3 + frontendHosts.length);
    });

    it.each([
      ['Sun 02:00-05:00 UTC', [`downgrade starrocks-fe on ${HOST}`], []],
      ['never', [], ['E_NO_LEADER']],
    ])(
      'a release with which the only FE crashes is left only outside a freeze: %s',
      (restart_window, first, codes) => {
        const declared = oneFrontend({ restart_window });
        const down = stopped(becomes(declared, oneFrontend(NEWER)), HOST, 'starrocks-fe');
        const crashing = withContainer(down, HOST, 'starrocks-fe', {
          state: 'restarting',
          restarts: 5,
        });

        const plan = makePlan(
          declared,
          { ...crashing, cluster: unknownWithReason('no FE answers') },
          closed,
        );

        expect(stepsToApprove(plan).map(stepTitle).slice(0, 1)).toEqual(first);
        expect(plan.problems.map(({ code }) => code)).toEqual(codes);
      },
    );

    it.each([
      ['an upgrade', oneFrontend(NEWER), oneFrontend()],
      ['a rollback', oneFrontend(), oneFrontend(NEWER)],
    ])(
      '%s does not begin either if the only FE has lost its files too',
      (_change, declared, was) => {
        const world = withMachine(withoutLeader(declared, was), HOST, machine => ({
          ...machine,
          differing_file_texts: {},
        }));
        expect(makePlan(declared, world, closed).problems).toMatchObject([
          { code: 'E_NO_CONTAINER', hint: expect.stringContaining('--ignore-window') },
        ]);
      },
    );
  });

  it.each([
    ['has no earlier files', withoutContainer('starrocks-be', {})],
    [
      'has the files of another release',
      withoutContainer('starrocks-be', { '.env': envOf('3.3.17') }),
    ],
    [
      'has an image whose tag names no release',
      withoutContainer('starrocks-be', { '.env': envOf('latest') }),
    ],
    [
      'has a Compose file without the node',
      withoutContainer('starrocks-be', { ...OLD_FILES, 'docker-compose.yml': '' }),
    ],
    [
      'has the tablets in another folder than its files name',
      withoutContainer('starrocks-be', { '.env': envOf('3.3.18', '/old-disk/be') }),
    ],
    [
      'has the metadata in another folder than its files name',
      withoutContainer('starrocks-fe', {
        'docker-compose.yml': composeOf('fe', '/old-disk:/opt/starrocks/fe/meta'),
      }),
    ],
    [
      'has files with a disk that cluster.yaml no longer names',
      withoutContainer('starrocks-be', {
        'docker-compose.yml': composeOf('be', STORAGE, '/old-disk:/opt/starrocks/be/storage-1'),
      }),
    ],
    [
      'has lost the metadata too',
      withMachine(withoutContainer('starrocks-fe', OLD_FILES), HOST, machine => ({
        ...machine,
        fe: emptyMachine().fe,
      })),
    ],
  ])(
    'a deploy creates no container, and fails with both ways out, if the machine %s',
    (_name, world) => {
      const plan = makePlan(desired, world, closed);

      expect(stepsToApprove(plan)).toEqual([]);
      expect(failuresAmongPostponedChanges(plan.postponed)).toMatchObject([
        {
          code: 'E_NO_CONTAINER',
          host: HOST,
          ways_out: [
            [{ key: 'starrocks.version', value: '3.3.18' }, { run: 'deploy' }],
            [{ run: 'deploy' }],
          ],
        },
      ]);
    },
  );

  it.each<[string, HostSketch]>([
    ['starrocks-be', { fe: null }],
    ['starrocks-fe', { fe: 'observer', be: 0 }],
  ])(
    'no new machine replaces a dead %s, and the plan advises the old release',
    (service, sketch) => {
      const larger = cluster([{}, {}, {}, sketch, sketch], NEWER);
      const replaced = {
        ...larger,
        hosts: larger.hosts.filter(({ address }) => address !== '10.0.0.4'),
      };

      const plan = makePlan(
        replaced,
        stopped(becomes(replaced, four(sketch)), '10.0.0.4', service),
        closed,
      );

      const [failure] = [...plan.problems, ...failuresAmongPostponedChanges(plan.postponed)];
      expect([failure?.host, failure?.ways_out[0]?.[0]]).toMatchObject([
        '10.0.0.5',
        { value: '3.3.18' },
      ]);
    },
  );

  it('the old release is no deviation of the nodes that wait for the window, and stays one of all others', () => {
    const world = becomes(desired, three());
    const deviations = verifyCluster(desired, null, world, new Set()).filter(
      ({ kind }) => kind === 'wrong-version',
    );
    const nodesLeft = (at: World, request = closed) =>
      withoutDeviationsThatWait(
        buildView({ desired, world: at, request, progress: EMPTY_RUN_PROGRESS }),
        deviations,
      );

    expect(nodesLeft(world)).toEqual([]);
    expect(nodesLeft(stopped(world, HOST, 'starrocks-be'))).toEqual([]);
    expect(nodesLeft(world, everything)).toHaveLength(6);
    expect(nodesLeft(halfway(desired, 1))).toHaveLength(6);
  });
});

describe('a review', () => {
  const notice = (restart_window: string | undefined, each: HostSketch) => {
    const desired = three(each, restart_window === undefined ? {} : { restart_window });
    return restartWindowNotice(desired, becomes(desired, three(), deployed(three())));
  };

  it('says which nodes wait, and for which window', () => {
    expect(notice('Sun 02:00-05:00 UTC', { be_conf: 'x' })).toEqual([
      expect.stringMatching(/3 BEs waits for the window Sun 02:00/),
    ]);
    expect(notice('never', { fe_conf: 'x' })).toEqual([
      expect.stringMatching(/3 FEs waits for the end of the freeze/),
    ]);
  });

  it('says nothing without a window, or without a restart', () => {
    expect([notice(undefined, { be_conf: 'x' }), notice('never', { app: 'x' })]).toEqual([[], []]);
  });
});
