import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { simulateRun } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { exploreStates } from '#deploy/planner/prove/prove.ts';
import { buildView } from '#deploy/planner/world/cluster-view.ts';
import { timedOutAnswer } from '#deploy/planner/world/nodes/member-rows.ts';
import { worldAfterOperation } from '#deploy/planner/world/operation.ts';
import type { Step } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  emptyWorld,
  everything,
  meets,
  stopped,
  withMachine,
  withRows,
  withUnhealthy,
} from '../plan/worlds.ts';

const replicas = { default_replication_num: 5 };
const five = cluster([{}, {}, {}, { fe: null }, { fe: null }], replicas);
const newer = cluster([{}, {}, {}, { fe: null }, { fe: null }], { ...replicas, version: '3.4.10' });

/** What the checker says of the planner's own way, without any fault. */
function expectNoStory(desired: ClusterJson, world: World): void {
  const { counterexample } = exploreStates(desired, world, everything, {
    maxFaults: 0,
    maxStates: 10_000,
  });
  expect(counterexample, counterexample?.join('\n')).toBeNull();
}

describe('the plan safety checker finds nothing wrong', () => {
  it('with an upgrade where two BEs may be down at once', () => {
    expectNoStory(newer, meets(newer, deployed(five)));
  });

  it('with a downgrade where two BEs may be down at once', () => {
    expectNoStory(five, meets(five, deployed(newer)));
  });

  it('with custom image tags and one injected fault', () => {
    const mine = {
      ...five,
      hosts: five.hosts.map(host => ({
        ...host,
        fe: host.fe === null ? null : { ...host.fe, image: 'mirror.example/fe:1.0.0' },
      })),
    };
    expect(
      exploreStates(mine, emptyWorld(mine), everything, { maxFaults: 1, maxStates: 20_000 })
        .counterexample,
    ).toBeNull();
  });

  it('with an FE that joins beside a BE of the old release that was dropped by hand and leaves', () => {
    const was = cluster([{ be: 0 }, { be: 0 }, { be: 0 }, { be: 0 }, {}]);
    const wanted = cluster([{ be: 0 }, { be: 0 }, { be: 0 }, { be: 0 }, { be: 0 }], {
      version: '3.4.10',
    });
    const dropped = withRows(becomes(wanted, was), rows => ({
      ...rows,
      backends: rows.backends.filter(row => row.host !== '10.0.0.5'),
    }));
    const lost = withMachine(stopped(dropped, '10.0.0.4', 'starrocks-fe'), '10.0.0.4', machine => ({
      ...machine,
      fe: { ...machine.fe, metadata: 'partial' },
    }));
    expectNoStory(wanted, lost);
  });

  it('with the upgrade steps that the planner chooses while tablets are unhealthy', () => {
    const { waves } = simulateRun(newer, meets(newer, deployed(five)), everything);
    const told = waves.flatMap(({ worldBefore: world }) => {
      let at = withUnhealthy(world, 7);
      const progress = {
        started_nodes: {},
        unhealthy_tablets_before: 2,
        images_before_checkpoint: { before: {} },
      };
      // First they may be repaired; then comes what this is about.
      for (let turn = 0; turn < 3; turn += 1) {
        const decision = decideNext(
          buildView({ desired: newer, world: at, request: everything, progress }),
        );
        if (decision.kind !== 'wave') return [];
        const wrong = invariantViolations(
          newer,
          { world: at, downMachinesByAddress: {}, unhealthy_tablets_before: 2 },
          decision.steps,
        );
        if (wrong.length > 0) return wrong;
        for (const operation of decision.steps.flatMap(step => step.operations))
          at = worldAfterOperation(operation, newer, at);
      }
      return [];
    });
    expect(waves.length).toBeGreaterThan(10);
    expect(told).toEqual([]);
  });
});

describe('the plan safety checker reports', () => {
  const world = () => meets(newer, deployed(five));
  const both = (['10.0.0.4', '10.0.0.5'] as const).map(
    (host): Step => ({
      action: 'upgrade',
      host,
      service: 'starrocks-be',
      reason: '',
      gates: [],
      outage: null,
      operations: [
        {
          kind: 'activate',
          host,
          service: 'starrocks-be',
          expected_digest: 'be-0-',
          digest: 'be-0--3.4.10',
        },
      ],
    }),
  );

  it('two BEs that are the first to upgrade at the same time', () => {
    expect(
      invariantViolations(newer, { world: world(), downMachinesByAddress: {} }, both),
    ).toContain('2 BEs try 3.4.10 at once, and none has run it yet');
  });

  it('a BE that is stopped while tablets are unhealthy', () => {
    const torn = withUnhealthy(world(), 7);
    expect(
      invariantViolations(
        newer,
        { world: torn, downMachinesByAddress: {}, unhealthy_tablets_before: 2 },
        both.slice(0, 1),
      ),
    ).toContain('replicas are lost: 7 tablets are not whole, 2 were before');
  });
});

it('the plan safety checker does not count an FE that timed out towards the majority', () => {
  const world = deployed(five);
  const fe = { host: '10.0.0.2', service: 'starrocks-fe' } as const;
  const operations = [{ kind: 'stop', ...fe, expected_digest: '' }] as const;
  const steps: Step[] = [
    { action: 'stop', ...fe, reason: '', gates: [], outage: null, operations },
  ];
  const answers = { ...world.node_answers, '10.0.0.3/starrocks-fe': timedOutAnswer(20_000) };
  const lostQuorum = (at: World) =>
    invariantViolations(five, { world: at, downMachinesByAddress: {} }, steps).filter(one =>
      /majority|quorum/.test(one),
    );
  expect([
    lostQuorum(world).length,
    lostQuorum({ ...world, node_answers: answers }).length,
  ]).toEqual([0, 1]);
});
