import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { reviewChange } from '#deploy/planner/review/review.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, stopped, withContainer, withMachine } from '../../plan/worlds.ts';
import { three as addresses, sides, yaml } from '../../review/sides.ts';
import {
  A,
  actions,
  B,
  C,
  codes,
  dead,
  FE,
  leaderless,
  recover,
  three,
  wiped,
} from './recoveries.ts';

describe('FEs that have come back from a snapshot', () => {
  const lone = cluster([{ be: 0 }, { fe: null }], { default_replication_num: 1 });
  const restored = leaderless(stopped(deployed(lone), A, FE));

  it('are compared with the BEs by the command that the refusal prints, if there is only one', () => {
    expect(makePlan(lone, restored, recover()).problems).toMatchObject([
      { code: 'E_RECOVER', hint: expect.stringContaining(`recover --lost ${A} `) },
    ]);
    expect(actions(restored, recover(A), lone).slice(-2)).toEqual([`reopen ${A}`, `conclude ${A}`]);
    expect(
      provePlan(lone, restored, recover(A), makePlan(lone, restored, recover(A))).problem,
    ).toBeNull();
  });

  it('are not recovered while the only one runs, because it may be about to lead', () => {
    expect(codes(withContainer(restored, A, FE, { state: 'running' }), recover(A), lone)).toEqual([
      'E_RECOVER',
    ]);
  });

  it('are recovered once all but one have their metadata renamed, if there are several', () => {
    expect(actions(stopped(wiped, C, FE), recover(A, B, C)).at(-1)).toBe(`conclude ${C}`);
  });
});

it('a machine whose BE may answer at its old address is told to stop that container, not to switch itself off', () => {
  const [old, service] = ['10.9.9.9', 'starrocks-be'];
  const differing_file_texts = { 'starrocks-be.env': `HOST_IP=${old}\n` };
  const moved = withMachine(dead, C, machine => ({
    ...machine,
    file_hashes: {},
    differing_file_texts,
  }));
  const outsiders = [{ kind: 'be', host: old, port: 8040, asked_from: C, state: 'alive' }] as const;
  const firstRemedy = (world: World) =>
    makePlan(three, { ...world, recovery: { outsiders } }, recover(A, B)).problems[0]
      ?.ways_out[0]?.[0];
  expect(firstRemedy(moved)).toEqual({ fix: 'stop-container', host: C, service });
  // A BE that still answers there is that of another machine.
  expect(firstRemedy(stopped(moved, C, service))).toEqual({ fix: 'other', host: C });
  expect(codes(stopped(moved, C, service), recover(A, B))).toEqual([]);
});

it('the review of new addresses for all machines names `recover`', () => {
  const before = yaml(addresses);
  expect(
    reviewChange(sides(before, before.replaceAll('192.168.1.', '10.0.0.'))).problems,
  ).toMatchObject([{ code: 'E_FOUNDING_REFUSED', hint: expect.stringContaining('`recover`') }]);
});
