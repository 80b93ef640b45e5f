import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { assessmentFactsOf } from '#deploy/diagnose/assessment/facts-of-view.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { FULL_DEPLOY, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { FrontendRow } from '#deploy/planner/world/nodes/status-rows.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { rowsOf } from '../planner/plan/worlds.ts';
import { desired, FE, worldWith } from './sick.ts';

const THIRD = '10.0.0.3/starrocks-fe';
const OTHER_PORT = { edit_log_port: 9011 };
const STOPPED = { container: { state: 'exited' } } as const;
const RUNS_WITH_OTHER_PORT = { row: { ...OTHER_PORT, alive: true }, answer: knownValue(true) };

/** Returns each different advice once. */
function adviceIn(world: World, cluster = desired): string[] {
  const diagnoses = diagnoseCluster(cluster, world, new Map()).filter(
    ({ code }) => code === 'D_FE_PORTS_DIFFER',
  );
  return [...new Set(diagnoses.map(({ todo }) => todo))];
}

function withFurtherRow(world: World, changes: Partial<FrontendRow>): World {
  const rows = rowsOf(world);
  const further = rows.frontends.slice(1, 2).map(row => ({ ...row, ...OTHER_PORT, ...changes }));
  return { ...world, cluster: knownValue({ ...rows, frontends: [...rows.frontends, ...further] }) };
}

describe('an FE with another edit_log_port', () => {
  it('is to stop first if the others keep their majority, and to be dropped once it is dead', () => {
    expect(adviceIn(worldWith(FE, RUNS_WITH_OTHER_PORT))).toEqual([
      'The other FEs keep their majority: stop 10.0.0.2:9011 by hand, and look again.',
    ]);
    expect(adviceIn(worldWith(FE, { ...STOPPED, row: OTHER_PORT }))).toEqual([
      expect.stringMatching(
        /^Stop the FE with the other port, remove its row with .*drop.*, and run .*deploy/,
      ),
    ]);
  });

  describe('keeps running while another follower is down', () => {
    const KEEP_IT = [
      'Keep 10.0.0.3:9011 running for the majority. Repair the other FEs first, and look again.',
    ];
    const degraded = worldWith(FE, STOPPED);

    it('if it is alive', () => {
      expect(adviceIn(worldWith(THIRD, RUNS_WITH_OTHER_PORT, degraded))).toEqual(KEEP_IT);
    });

    it('if it answers, although the leader calls it dead', () => {
      expect(
        adviceIn(worldWith(THIRD, { row: OTHER_PORT, answer: knownValue(true) }, degraded)),
      ).toEqual(KEEP_IT);
    });

    it('if it has left cluster.yaml', () => {
      const leaving = JSON.stringify(desired.hosts.slice(2)).replaceAll(
        '"edit_log_port":9010',
        '"edit_log_port":9011',
      );
      const world = {
        ...worldWith(THIRD, RUNS_WITH_OTHER_PORT, degraded),
        leaving_hosts: JSON.parse(leaving),
      };
      expect(adviceIn(world, { ...desired, hosts: desired.hosts.slice(0, 2) })).toEqual(KEEP_IT);
    });
  });

  it('gets the same advice from a deploy, which never asks for the port of a minority', () => {
    const world = worldWith(FE, RUNS_WITH_OTHER_PORT);
    expect(makePlan(desired, world, FULL_DEPLOY).problems).toMatchObject([
      { code: 'E_FE_PORT_MOVED', hint: adviceIn(world)[0] },
    ]);
  });

  it('counts as one FE, and is not advised to register', () => {
    const world = worldWith(FE, RUNS_WITH_OTHER_PORT);
    const { frontends } = assessmentFactsOf(readOnlyView(desired, world));

    expect(frontends.map(({ address }) => address)).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.3']);
    expect(diagnoseCluster(desired, world, new Map()).map(({ code }) => code)).not.toContain(
      'D_WAITS_TO_BE_ADDED',
    );
  });

  it('gets its port into cluster.yaml if the majority has that port', () => {
    const world = worldWith(THIRD, RUNS_WITH_OTHER_PORT, worldWith(FE, RUNS_WITH_OTHER_PORT));
    expect(adviceIn(world)).toEqual([expect.stringContaining('by writing `edit_log_port: 9011`')]);
  });

  it('needs a new cluster if no port has a majority', () => {
    const third = { ...RUNS_WITH_OTHER_PORT, row: { edit_log_port: 9012, alive: true } };
    const world = worldWith(THIRD, third, worldWith(FE, RUNS_WITH_OTHER_PORT));
    expect(adviceIn(world)).toEqual([expect.stringMatching(/^No port has a majority/)]);
  });

  it('only loses its row if it is dead beside a live FE of the same machine', () => {
    const unhealthy = worldWith(FE, { row: { alive: true }, container: { health: 'unhealthy' } });
    expect(adviceIn(withFurtherRow(unhealthy, { alive: false }))).toEqual([
      expect.stringMatching(
        /^The FE with the other port is dead: remove its row with `[^`]*drop[^`]*`\.$/,
      ),
    ]);
  });

  it('is named in the advice for another FE', () => {
    const world = withFurtherRow(worldWith(FE, STOPPED), {
      host: '10.0.0.250',
      role: 'OBSERVER',
      alive: true,
    });
    expect(adviceIn(world)).toEqual([expect.stringContaining('stop 10.0.0.250:9011 by hand')]);
  });
});
