import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { contradictionsIn, opinionsOf } from '../../../worlds/contradictions.ts';
import { damaged } from '../../../worlds/damaged.ts';
import { DAMAGES, recipe } from '../../../worlds/recipe.ts';
import { triple } from '../../../worlds/triple.ts';
import { cluster, deployed, stopped, withoutRoom, withRows } from '../../planner/plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const running = withRows(deployed(three), rows => ({
  ...rows,
  backends: rows.backends.map(row => ({ ...row, tablet_num: 12 })),
}));

describe('status, diagnose, plan and the safety checks before a step', () => {
  it.each(DAMAGES)(
    'do not contradict each other on three machines, whichever one has this fault: %s',
    kind => {
      const found = [0, 1, 2, 3, 4, 5].flatMap(at => {
        const { world } = damaged(
          three,
          { world: running, downMachinesByAddress: {} },
          { kind, at },
        );
        return contradictionsIn(opinionsOf(three, world));
      });
      expect(found).toEqual([]);
    },
  );

  it('do not contradict each other in random cluster states', async () => {
    const agree = fc.property(recipe, one => {
      const { desired, truth } = triple(one);
      expect(contradictionsIn(opinionsOf(desired, truth.world))).toEqual([]);
    });
    await fc.assert(agree, { numRuns: 200 });
  });

  it('agree on a BE whose machine has a new address and has lost its storage', () => {
    const { desired, truth } = triple({
      hosts: [
        { fe: 'follower', be: 1, rack: 0 },
        { fe: null, be: 1, rack: 0 },
      ],
      replication: 3,
      allow_outage: false,
      password: false,
      shared_data: false,
      release: 0,
      fresh: false,
      edits: [{ kind: 'address-changed', at: 0 }],
      before: [{ kind: 'reinstalled', at: 8 }],
      killed: null,
      live: false,
      after: [],
      monitoring: null,
    });
    const opinions = opinionsOf(desired, truth.world);
    expect(opinions.diagnoses[0]?.code).toBe('D_DATA_LOST');
    expect(contradictionsIn(opinions)).toEqual([]);
  });

  it("are flagged by this test's contradiction check if one of them is made to miss a fault", () => {
    const well = opinionsOf(three, running);
    const sick = opinionsOf(
      three,
      withoutRoom(three, stopped(running, '10.0.0.3', 'starrocks-fe'), '10.0.0.3'),
    );
    const firsts = [
      { status: well.status },
      { diagnoses: well.diagnoses },
      { plan: well.plan },
      { v: well.v },
    ].map(blind => contradictionsIn({ ...sick, ...blind })[0]);
    expect(firsts).toEqual([
      expect.stringContaining('status finds no error there'),
      expect.stringContaining('diagnose finds nothing there'),
      expect.stringContaining('plan has nothing to do'),
      expect.stringContaining('the gate lets'),
    ]);
  });
});
