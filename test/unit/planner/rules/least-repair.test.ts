import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { Advice } from '#compiler/base/way-out.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { HEALTH_CHECKS } from '#compiler/health/health-checks.ts';
import { KNOWN_CAUSES } from '#deploy/diagnose/causes.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { collectNodeEvidence } from '#deploy/diagnose/evidence.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { summarizeLivePlan } from '#deploy/planner/review/headline.ts';
import { limitAdvice } from '#deploy/planner/rules/least-repair.ts';
import { FULL_DEPLOY, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { placeOfNode } from '#deploy/planner/world/refusal.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { adviceAsMarkdown, setPlaceOnGitHub } from '#deploy/report/github-advice.ts';
import { requestOfRemedy } from '../../../worlds/remedies.ts';
import { becomes, cluster, deployed, plannedSteps, stopped, withMachine } from '../plan/worlds.ts';

const running = cluster([{}, {}, {}]);
const changed = { fe_conf: 'later', be_conf: 'later' };
const waiting = cluster([changed, changed, changed]);

const removed = (world: World, address: string, service = 'starrocks-be'): World =>
  withMachine(stopped(world, address, service), address, machine => ({
    ...machine,
    containers: machine.containers.filter(container => container.service !== service),
  }));

const diagnosesOf = (desired: ClusterJson, world: World) =>
  diagnoseCluster(desired, world, new Map()).filter(({ code }) =>
    ['D_NOT_DEPLOYED', 'D_STOPPED'].includes(code),
  );

/** Follows the first way out, and returns the steps that are about a node. */
function stepsOfRepair(desired: ClusterJson, world: World): string[] {
  const [remedy] = diagnosesOf(desired, world)[0]?.ways_out?.[0] ?? [];
  const request = remedy !== undefined && 'run' in remedy ? requestOfRemedy(remedy) : null;
  if (request === null) throw new Error('the advice has no command');

  const { problems, waves } = makePlan(desired, world, request);
  expect(problems).toEqual([]);
  return waves.flatMap(({ steps }) =>
    steps.filter(({ service }) => service !== null).map(stepTitle),
  );
}

describe('while a change of all nodes waits, the advised repair', () => {
  const world = becomes(waiting, running);

  it('creates a removed container, and restarts no other node', () => {
    expect(stepsOfRepair(waiting, removed(world, '10.0.0.3'))).toEqual([
      'add starrocks-be on 10.0.0.3',
    ]);
  });

  it('is one command for all nodes with the same trouble, in a terminal and in the form', () => {
    const [first, second] = diagnosesOf(waiting, removed(removed(world, '10.0.0.3'), '10.0.0.2'));
    expect([first?.todo, second?.todo]).toEqual(
      Array(2).fill('Run `npm run deploy -- --hosts 10.0.0.2,10.0.0.3 --service starrocks-be`.'),
    );

    setPlaceOnGitHub({
      repositoryUrl: null,
      clusterFolder: '',
      clusterYamlPath: 'cluster.yaml',
      branch: 'main',
    });
    const onGitHub = adviceAsMarkdown(first?.todo ?? '', first?.ways_out);
    setPlaceOnGitHub(null);
    expect(onGitHub).toContain('verb `deploy`, hosts `10.0.0.2,10.0.0.3`, service `starrocks-be`');
  });

  it('only starts a stopped node', () => {
    expect(stepsOfRepair(waiting, stopped(world, '10.0.0.2', 'starrocks-fe'))).toEqual([
      'start starrocks-fe on 10.0.0.2',
    ]);
  });

  it('is what `start` advises for a removed container', () => {
    const { problems, postponed } = makePlan(waiting, removed(world, '10.0.0.3'), {
      ...FULL_DEPLOY,
      intent: 'start',
    });
    expect([...problems, ...postponed].map(({ ways_out }) => ways_out)).toEqual([
      [[{ run: 'deploy', host: '10.0.0.3', service: 'starrocks-be' }]],
    ]);
  });
});

it('says that the deploy changes the release, because no part of the cluster can do without that', () => {
  const newer = cluster([{}, {}, {}], { version: '4.1.8' });
  const world = removed(becomes(newer, cluster([{}, {}, {}], { version: '4.1.7' })), '10.0.0.3');
  expect(diagnosesOf(newer, world)).toMatchObject([
    {
      todo: 'Run `npm run deploy`. That deploy also brings 4.1.8 to all nodes.',
      ways_out: [[{ run: 'deploy' }]],
    },
  ]);
});

it('leaves no cause and no check of a node with a command for all nodes, unless cluster.yaml changes too', () => {
  const view = readOnlyView(running, stopped(deployed(running), '10.0.0.2', 'starrocks-be'));
  const [, node] = view.backends;
  if (node === undefined) throw new Error('there is no second BE');

  const evidence = collectNodeEvidence(view, node, new Map());
  const all: [string, Advice][] = [
    ...KNOWN_CAUSES.map(({ code, advice }): [string, Advice] => [
      code,
      typeof advice === 'function' ? advice(evidence) : advice,
    ]),
    ...HEALTH_CHECKS.filter(({ subject }) => ['fe', 'be', 'machine'].includes(subject)).map(
      ({ name, advice }): [string, Advice] => [name, advice],
    ),
  ];
  const unlimited = all.filter(([, advice]) =>
    limitAdvice(view, advice, [placeOfNode(node)])
      .ways_out.filter(way => !way.some(remedy => 'edit' in remedy))
      .flat()
      .some(
        remedy =>
          'run' in remedy && /^(deploy|start|restart|register)$/.test(remedy.run) && !remedy.host,
      ),
  );

  // An unfinished run has its own advice, and a new address concerns the other machines too.
  expect(unlimited.map(([name]) => name)).toEqual(['D_OLD_ADDRESS', 'D_STOPPED']);
});

describe('titles say what is done', () => {
  const [older, newer] = ['4.1.7', '4.1.8'].map(version => cluster([{}, {}, {}], { version })) as [
    ClusterJson,
    ClusterJson,
  ];

  it('when an upgrade allows tablet repair, and when it deletes its notes', () => {
    const world = becomes(newer, older);
    const steps = plannedSteps(newer, world);
    expect(steps.filter(({ reason }) => / restored$/.test(reason)).map(stepTitle)).toEqual(
      Array(6).fill(expect.stringMatching(/^delete the saved /)),
    );

    const holds = plannedSteps(newer, {
      ...world,
      replicas: unknownWithReason('timed out'),
    }).filter(({ reason }) => reason === 'allow tablet repair');
    expect(new Set(holds.map(stepTitle))).toEqual(
      new Set(['allow tablet repair, with balancing off']),
    );
  });

  it('in the headline of a rejoin', () => {
    const world = stopped(deployed(running), '10.0.0.2', 'starrocks-fe');
    const steps = plannedSteps(running, world, {
      intent: 'rejoin',
      hosts: new Set(['10.0.0.2']),
      service: 'starrocks-fe',
    });
    expect(summarizeLivePlan(running, world, steps).headline).toBe(
      'moves the data of starrocks-fe on 10.0.0.2 aside, and lets it copy everything from the others',
    );
  });
});
