import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { nodeStep, restartOperation } from '#deploy/planner/rules/step-builders.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { BeData } from '#deploy/planner/world/disks/node-data.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, everything, stopped, story, withMachine } from '../../plan/worlds.ts';
import { A, B, C, dead, recover, three } from '../recovery/recoveries.ts';

const BE = 'starrocks-be';
const member = { storage: 'whole', cluster_id: 'new', joined_cluster_id: 'new' } as const;
const withData = (world: World, data: BeData): World =>
  withMachine(world, C, machine => ({ ...machine, be: { [BE]: data } }));

describe('a BE whose data is on another disk of its machine', () => {
  const givingUp = {
    ...three,
    hosts: three.hosts.map(host => ({ ...host, disks_lost: true as const })),
  };
  const emptied = (world: World): World =>
    withData(stopped(world, C, BE), {
      ...member,
      storage: 'empty',
      cluster_id: null,
      lost_folders: [{ path: '/data1/be', unmounted: false }],
    });
  const misplaced = (world: World): World =>
    withMachine(emptied(world), C, machine => ({
      ...machine,
      misplaced_folders: [{ service: BE, path: '/data1/be', found_in: '/data2/be' }],
    }));

  it('is not given up, not even with `disks_lost`', () => {
    expect(
      story(givingUp, emptied(deployed(three)), everything)
        .flat()
        .join(),
    ).toContain('give up the lost data');
    const { waves, postponed } = makePlan(givingUp, misplaced(deployed(three)), everything);
    expect(waves).toEqual([]);
    expect(postponed).toMatchSnapshot([{ code: 'E_MISPLACED', host: C, broken: true }]);
  });

  it.each(['start', 'restart', 'rejoin', 'reboot'] as const)('refuses `%s`', intent => {
    const request = {
      intent,
      hosts: new Set([C]),
      service: intent === 'reboot' ? null : BE,
    } as const;
    const { waves, problems } = makePlan(three, misplaced(deployed(three)), request);
    expect([waves, problems.map(({ code }) => code)]).toEqual([[], ['E_MISPLACED']]);
  });

  it('refuses `recover`, which would drop it', () => {
    expect(makePlan(givingUp, misplaced(dead), recover(A, B)).problems).toMatchObject([
      { code: 'E_MISPLACED' },
    ]);
  });

  it('must not start, says the proof', () => {
    const world = misplaced(deployed(three));
    const steps = readOnlyView(three, world)
      .backends.slice(2)
      .map(node => nodeStep(node, 'wake', '', [restartOperation(node)]));
    expect(
      invariantViolations(three, { world, downMachinesByAddress: {} }, steps).join(),
    ).toContain('changed places');
  });
});

it('a deploy marks the folders of a running BE that has no id, once and without a restart', () => {
  const desired = cluster([{}, {}, {}]);
  const world = withData(deployed(desired), { ...member, is_unclaimed: true });
  const plan = makePlan(desired, world, everything);
  const { waves, worldAfter } = plan;
  expect(provePlan(desired, world, everything, plan).problem).toBeNull();
  expect(waves.flatMap(({ steps }) => steps.flatMap(({ operations }) => operations))).toMatchObject(
    [{ kind: 'claimFolders', host: C, service: BE }],
  );
  expect(makePlan(desired, worldAfter, everything).waves).toEqual([]);
});
