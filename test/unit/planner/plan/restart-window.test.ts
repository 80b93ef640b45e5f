import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { approvalForPlan, unapprovedSteps } from '#deploy/planner/plan/approval.ts';
import { makePlan, type Plan } from '#deploy/planner/plan/plan.ts';
import {
  isWaitForWindow,
  planInOpenWindow,
  stepsToApprove,
  withClosedWindow,
} from '#deploy/planner/plan/window-plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { restartWindowNotice } from '#deploy/planner/review/window-notice.ts';
import { allBackends, allFrontends, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { isServing } from '#deploy/planner/world/nodes/node-state.ts';
import { stepTitle, stoppedNodes } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { recipe } from '../../../worlds/recipe.ts';
import { triple } from '../../../worlds/triple.ts';
import { becomes, cluster, deployed, everything, type HostSketch, stopped, withBackends } from './worlds.ts';

const closed = withClosedWindow(everything);
const three = (each: HostSketch = {}, policy: Partial<ClusterJson> = {}) => cluster([each, each, each], policy);
const four = (last: HostSketch) => cluster([{}, {}, {}, last]);
const NEWER = { version: '3.3.19' };

const stepsOf = (plan: Plan) => plan.waves.flatMap(wave => wave.steps);
const waitingNodes = ({ postponed }: Plan) =>
  postponed.filter(isWaitForWindow).map(({ host, service }) => `${host}/${service}`);

/** Also proves the plan, and that its approval and that of the rest together cover a deploy in an open window. */
function atNoon(desired: ClusterJson, world: World): { readonly does: string[]; readonly waiting: string[] } {
  const plan = makePlan(desired, world, closed);
  expect([plan.problems, provePlan(desired, world, closed, plan).problem]).toEqual([[], null]);

  const rest = planInOpenWindow(desired, plan.worldAfter, closed);
  const approval = approvalForPlan(desired, { digest: '', waves: [...plan.waves, ...rest.waves] });
  expect([rest.problems, rest.postponed]).toEqual([[], []]);
  expect(unapprovedSteps(approval, desired, stepsOf(makePlan(desired, world, everything)))).toEqual([]);

  return { does: stepsToApprove(plan).map(stepTitle), waiting: waitingNodes(plan) };
}

const nodes = (service: string, ...hosts: number[]) => hosts.map(host => `10.0.0.${host}/starrocks-${service}`);

/** Returns the cluster when a deploy in an open window has changed this many nodes. */
function halfway(desired: ClusterJson, nodeCount: number): World {
  const { waves } = makePlan(desired, becomes(desired, three()), everything);
  const wave = waves.filter(({ steps }) => steps.some(({ action }) => ['restart', 'upgrade'].includes(action)))[
    nodeCount
  ];
  if (wave === undefined) throw new Error('the rollout is shorter');
  return wave.worldBefore;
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

    expect(atNoon(desired, world).waiting).toEqual([...nodes('be', 1, 2, 3), ...nodes('fe', 1, 2, 3)]);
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
    expect(atNoon(three(), world)).toEqual({ does: ['remove starrocks-be on 10.0.0.4'], waiting: [] });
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
    expect([does, waiting]).toEqual([['downgrade starrocks-be on 10.0.0.1', 'downgrade starrocks-be on 10.0.0.2'], []]);
  });

  it('the rollback of a finished upgrade waits', () => {
    expect(atNoon(three(), becomes(three(), three({}, NEWER))).does).toEqual([]);
  });

  it('no deploy of a random change stops a node that serves, unless a release change is under way', () => {
    const leavesNodesAlone = fc.property(recipe, given => {
      const { desired, truth, halfDone } = triple(given);
      const plan = makePlan(desired, truth.world, closed);
      fc.pre(!halfDone && truth.world.cluster.known && plan.problems.length === 0);

      for (const { steps, worldBefore } of plan.waves) {
        const view = readOnlyView(desired, worldBefore);
        const serving = [...allFrontends(view), ...allBackends(view)].filter(
          node => isServing(node) && !(node.row !== null && 'tablet_num' in node.row && node.row.system_decommissioned),
        );
        const stoppedKeys = stoppedNodes(steps.flatMap(({ operations }) => operations));
        const harmed = serving.filter(({ key }) => stoppedKeys.has(key)).map(({ key }) => key);
        expect(harmed, steps.map(stepTitle).join()).toEqual([]);
      }
    });
    fc.assert(leavesNodesAlone, { numRuns: 60, seed: 1 });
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
    expect(notice('never', { fe_conf: 'x' })).toEqual([expect.stringMatching(/3 FEs waits for the end of the freeze/)]);
  });

  it('says nothing without a window, or without a restart', () => {
    expect([notice(undefined, { be_conf: 'x' }), notice('never', { app: 'x' })]).toEqual([[], []]);
  });
});
