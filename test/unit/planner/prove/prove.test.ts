import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { exploreStates, provePlan } from '#deploy/planner/prove/prove.ts';
import { newBackendRow, newFrontendRow } from '#deploy/planner/world/build-world.ts';
import { SQL_RECONCILERS_BY_ACTION } from '#deploy/planner/world/by-sql/reconcilers.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import { IPV4_MAPPED_PREFIX } from '#deploy/planner/world/nodes/status-rows.ts';
import type { Step } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  emptyWorld,
  everything,
  meets,
  plannedSteps,
  stopped,
  withBackends,
  withMachine,
  withRows,
} from '../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const changed = cluster([{}, {}, {}].map(() => ({ fe_conf: 'x', be_conf: 'x' })));
const world = meets(changed, deployed(three));
const large = (conf: string) =>
  cluster([{}, {}, {}, ...Array.from({ length: 20 }, () => ({ fe: null, be_conf: conf }))]);
const met = meets(large('x'), deployed(large('')));

describe('the safety proof of a plan', () => {
  it('tries a fault at every point of the plan before it runs', () => {
    expect(provePlan(changed, world, everything, makePlan(changed, world, everything))).toEqual({
      coverageText: 'no step can cost data, even after a failure',
      problem: null,
    });
  });

  it('only checks step by step for a large cluster, and says so', () => {
    const found = provePlan(large('x'), met, everything, makePlan(large('x'), met, everything));
    expect(found).toEqual({
      coverageText:
        'no step can cost data; 26 nodes are too many to try each failure between the steps',
      problem: null,
    });
  });

  it('refuses a plan that stops two BEs at once where only one may be down, and shows the steps', () => {
    const [upload, first, second] = makePlan(large('x'), met, everything).waves;
    if (upload === undefined || first === undefined || second === undefined)
      throw new Error('too short');
    const together = { ...first, steps: [...first.steps, ...second.steps] };
    expect(
      provePlan(large('x'), met, everything, { waves: [upload, together] }).problem,
    ).toMatchSnapshot({
      code: 'E_PLAN_UNSAFE',
      host: null,
      step: 'prove',
    });
  });

  it('is skipped for a requested stop of the cluster', () => {
    expect(
      provePlan(three, deployed(three), { ...everything, intent: 'stop' }, { waves: [] })
        .coverageText,
    ).toBeNull();
  });

  it('reports restarting followers together as a lost majority', () => {
    const steps = plannedSteps(changed, world);
    const frontends = steps.filter(
      step => step.action === 'restart' && step.service === 'starrocks-fe',
    );
    expect(invariantViolations(changed, { world, downMachinesByAddress: {} }, frontends)).toEqual([
      'the quorum of followers is lost: 0 of 3 would be up, and 2 are needed',
    ]);
  });

  it('reports two followers that join at once if there is data, even if they register themselves', () => {
    const first = makePlan(three, emptyWorld(three), everything).waves.find(({ title }) =>
      title.startsWith('join'),
    );
    if (first === undefined) throw new Error('no FE joins');
    const [join] = first.steps;
    const steps = ['10.0.0.2', '10.0.0.3'].map(host => ({
      ...(join as Step),
      operations: [
        {
          kind: 'activate',
          host,
          service: 'starrocks-fe',
          expected_digest: null,
          digest: '',
        } as const,
      ],
    }));
    const found = (tablets: number, some: readonly Step[]) =>
      invariantViolations(
        three,
        {
          world: withRows(first.worldBefore, rows => ({
            ...rows,
            has_tablets: knownValue(tablets !== 0),
          })),
          downMachinesByAddress: {},
        },
        some,
      );
    expect([found(0, steps), found(1, steps.slice(1)), found(1, steps)]).toEqual([
      [],
      [],
      ['2 followers join at the same time'],
    ]);
  });

  it('reports creating a second cluster after the only FE lost its metadata', () => {
    const alone = cluster([{}]);
    const lost = withMachine(
      stopped(deployed(alone), '10.0.0.1', 'starrocks-fe'),
      '10.0.0.1',
      machine => ({
        ...machine,
        fe: { ...machine.fe, metadata: 'empty', cluster_id: null },
      }),
    );
    const steps = plannedSteps(alone, emptyWorld(alone));
    const met = {
      world: { ...lost, cluster: unknownWithReason('no FE answers') },
      downMachinesByAddress: {},
    };
    expect(
      invariantViolations(
        alone,
        met,
        steps.filter(step => step.action === 'found'),
      ),
    ).toEqual([
      'bootstrap the cluster on 10.0.0.1: an FE with empty metadata and nobody to join bootstraps a second cluster',
    ]);
  });
});

describe('the safety proof', () => {
  const lake = (cn: string) =>
    cluster(
      [1, 2, 3].map(() => ({ be: 0, cn })),
      {
        default_replication_num: 1,
        shared_data: { location: 's3://lake', properties: {}, secrets: {} },
      },
    );
  const otherVolume = withRows(meets(lake('b'), deployed(lake('a'))), rows => ({
    ...rows,
    volume: { name: 'volume', location: 's3://lake', is_default: true, is_up_to_date: false },
  }));
  const labelled = cluster([1, 2, 3].map(rack => ({ be_conf: 'x', location: `rack:${rack}` })));
  const dead = ['10.0.0.8', '10.0.0.9'];
  const withStrangers = withRows(deployed(three), rows => ({
    ...rows,
    frontends: [
      ...rows.frontends,
      ...dead.map(host => newFrontendRow(host, 9010, 'OBSERVER', 'new')),
    ],
    backends: [...rows.backends, ...dead.map(host => newBackendRow(host, 9050))],
  }));

  it.each<[string, ClusterJson, World, RunRequest]>([
    ['that founds a cluster on object storage', lake('a'), emptyWorld(lake('a')), everything],
    ['behind a step that sets only the volume', lake('b'), otherVolume, everything],
    ['behind a step that sets only labels', labelled, meets(labelled, deployed(three)), everything],
    [
      'behind a step that only finishes a change of address',
      changed,
      withBackends(world, '10.0.0.2', { registered_host: `${IPV4_MAPPED_PREFIX}10.0.0.2` }),
      everything,
    ],
    [
      'that drops rows of machines which nobody declares',
      three,
      withStrangers,
      { ...everything, intent: 'drop', hosts: new Set(dead) },
    ],
  ])('does not end early, but checks every step of a plan %s', (_, desired, met, request) => {
    const { waves } = makePlan(desired, met, request);
    expect(waves.length).toBeGreaterThan(2);
    expect(
      exploreStates(desired, met, request, { maxFaults: 0, maxStates: 100, safetyOnly: true }),
    ).toEqual({
      checkedStates: waves.length + 1,
      exhaustive: true,
      counterexample: null,
    });
  });

  it('refuses a plan if it sees no effect of a step', () => {
    const blind = vi
      .spyOn(SQL_RECONCILERS_BY_ACTION.volume, 'worldAfter')
      .mockImplementation(same => same);
    onTestFinished(() => blind.mockRestore());
    expect(provePlan(lake('b'), otherVolume, everything, { waves: [] }).problem).toMatchObject({
      code: 'E_PLAN_UNSAFE',
      hint: expect.stringContaining('a bug in this tool'),
      detail: [
        '1. prepare 10.0.0.1, prepare 10.0.0.2, prepare 10.0.0.3',
        '2. the run would set the storage volume',
        '3. the simulation sees no effect of a step, so it cannot judge the steps after it',
      ],
    });
  });
});
