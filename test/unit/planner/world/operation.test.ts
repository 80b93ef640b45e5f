import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { stateKey } from '#deploy/planner/prove/state-key.ts';
import { worldAfterHeartbeats } from '#deploy/planner/world/cluster-model.ts';
import { FULL_DEPLOY, type RunRequest } from '#deploy/planner/world/cluster-view.ts';
import { operationOutcomes } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { becomes, cluster, deployed, emptyWorld, stopped } from '../plan/worlds.ts';

describe("the planner's simulation of a cluster", () => {
  it('elects no observer as leader, and does not count observers towards the majority', () => {
    const desired = cluster([{}, { fe: 'observer' }, { fe: 'observer' }]);
    const off = stopped(deployed(desired), '10.0.0.1', 'starrocks-fe');
    expect(
      worldAfterHeartbeats(desired, { ...off, cluster: unknownWithReason('nobody leads') }).cluster
        .known,
    ).toBe(false);
  });

  it('keeps the old version on nodes that are being removed', () => {
    const now = cluster([{}, {}, {}], { version: '3.4.10' });
    const { cluster: found } = worldAfterHeartbeats(now, becomes(now, cluster([{}, {}, {}, {}])));
    if (!found.known) throw new Error(found.reason);
    const { frontends, backends } = found.value;
    const versions = [...frontends, ...backends]
      .filter(row => row.host === '10.0.0.4')
      .map(row => row.version);
    expect(versions).toEqual(['3.3.18', '3.3.18']);
  });
});

describe('each operation that is planned', () => {
  const three = cluster([{}, {}, {}]);
  const next = cluster([{}, {}, {}], { version: '3.4.10' });
  const reboot: RunRequest = { ...FULL_DEPLOY, intent: 'reboot' };
  it.each<[string, ClusterJson, World, RunRequest]>([
    ['in a bootstrap', three, emptyWorld(three), FULL_DEPLOY],
    ['in an upgrade', next, becomes(next, three), FULL_DEPLOY],
    ['when a machine leaves', three, becomes(three, cluster([{}, {}, {}, {}])), FULL_DEPLOY],
    ['in a reboot', three, deployed(three), reboot],
  ])(
    '%s may be repeated after a broken connection: the second time changes nothing',
    (_, desired, world, request) => {
      const key = (at: World) => stateKey(desired, { world: at, downMachinesByAddress: {} });
      const changed = makePlan(desired, world, request).waves.flatMap(({ worldBefore, steps }) => {
        let at = worldBefore;
        return steps
          .flatMap(step => step.operations)
          .filter(operation => {
            at = operationOutcomes(operation, desired, at).worldIfDone;
            // Another image of the metadata does no harm.
            const isImage = operation.kind === 'sql' && operation.statement.kind === 'createImage';
            return (
              !isImage && key(at) !== key(operationOutcomes(operation, desired, at).worldIfDone)
            );
          });
      });
      expect(changed).toEqual([]);
    },
  );
});

describe("an interrupted statement, in the planner's simulation,", () => {
  it('may have switched tablet balancing off on some FEs only', () => {
    const three = cluster([{}, {}, {}]);
    const world = deployed(three);
    const [before] = Object.values(world.upgrade_overrides_by_fe);
    if (before === undefined) throw new Error('no FE has switches');
    const switches = { ...before, tablet_sched_disable_balance: 'true' };
    const { statesIfCutOff } = operationOutcomes(
      { kind: 'sql', statement: { kind: 'setSwitches', switches } },
      three,
      world,
    );
    const off = statesIfCutOff.map(one =>
      Object.values(one.upgrade_overrides_by_fe).filter(
        it => it.tablet_sched_disable_balance === 'true',
      ),
    );
    expect(off.map(all => all.length)).toEqual([0, 1, 2]);
  });
});
