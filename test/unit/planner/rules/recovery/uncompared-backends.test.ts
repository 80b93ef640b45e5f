import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { recoveryDangers } from '#deploy/planner/rules/recovery/recovery-losses.ts';
import { nodeStep } from '#deploy/planner/rules/step-builders.ts';
import { updateClusterRows } from '#deploy/planner/world/build-world.ts';
import { worldAfterHeartbeats } from '#deploy/planner/world/cluster-model.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { BeData } from '#deploy/planner/world/disks/node-data.ts';
import { sqlOperationForNode } from '#deploy/planner/world/operation.ts';
import { NO_METADATA_GAP } from '#deploy/planner/world/recovery/recovery-facts.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  everything,
  machineOf,
  meets,
  plannedSteps,
  rowsOf,
  stopped,
  story,
  withBackends,
  withDisksLost,
  withMachine,
  withoutBackends,
} from '../../plan/worlds.ts';
import {
  A,
  actions,
  B,
  C,
  codes,
  D,
  dead,
  holding,
  next,
  recover,
  struck,
  three,
  waveOf,
  wiped,
} from './recoveries.ts';

const BE = 'starrocks-be';
const path = three.hosts[2]?.be[0]?.folders[0]?.host ?? '';

const withData = (world: World, host: string, change: Partial<BeData>): World =>
  withMachine(stopped(world, host, BE), host, machine => ({
    ...machine,
    be: { [BE]: { ...(machine.be[BE] as BeData), ...change } },
  }));

const emptied = (unmounted: boolean): Partial<BeData> => ({
  storage: 'empty',
  cluster_id: null,
  lost_folders: [{ path, unmounted }],
});
const oneOfTwoEmptied = (unmounted: boolean): Partial<BeData> => ({
  storage: 'partial',
  lost_folders: [{ path, unmounted }],
});

const backendHosts = (world: World): string[] => rowsOf(world).backends.map(({ host }) => host);

function provenPlan(desired: ClusterJson, world: World, request = recover(A, B)) {
  const plan = makePlan(desired, world, request);
  expect([plan.problems, provePlan(desired, world, request, plan).problem]).toEqual([[], null]);
  return plan;
}

describe('a BE that `recover` cannot compare', () => {
  const givenUp = withDisksLost(three, C);

  it('refuses the run while fstab has an unmounted disk for it, whatever a person calls lost', () => {
    for (const change of [emptied(true), oneOfTwoEmptied(true)]) {
      const world = withData(dead, C, change);
      expect([codes(world, recover(A, B, C)), codes(world, recover(A, B), givenUp)]).toEqual([
        ['E_UNCOMPARED'],
        ['E_UNCOMPARED'],
      ]);
    }
    expect(
      makePlan(three, withData(dead, C, emptied(true)), recover(A, B)).problems,
    ).toMatchSnapshot();
  });

  it('refuses the run while a folder is empty that had data, before the recovery and during it', () => {
    for (const world of [dead, holding()])
      for (const change of [emptied(false), oneOfTwoEmptied(false)])
        expect(codes(withData(world, C, change), recover(A, B, C))).toEqual(['E_UNCOMPARED']);
    expect(
      makePlan(three, withData(dead, C, emptied(false)), recover(A, B)).problems,
    ).toMatchSnapshot();
  });

  it('is dropped if cluster.yaml says that all its data is lost', () => {
    const { worldAfter } = provenPlan(givenUp, withData(wiped, C, emptied(false)));
    expect(backendHosts(worldAfter)).toEqual([A, B]);
    expect(backendHosts(provenPlan(givenUp, worldAfter, everything).worldAfter)).toEqual([A, B, C]);
  });

  it('starts with its other disk, and is compared, if cluster.yaml says that one is lost', () => {
    const world = withData(dead, C, oneOfTwoEmptied(false));
    expect(actions(world, recover(A, B), givenUp).slice(2, 4)).toEqual([
      `forget ${C}`,
      `wake ${C}`,
    ]);
    expect(backendHosts(provenPlan(givenUp, world).worldAfter)).toEqual([C]);
  });

  it.each<[string, () => World]>([
    [
      'has an older copy',
      () =>
        withData(holding(), C, {
          possibly_older_folders: [{ path, evidence: 'stamp', epoch_seconds: 9 }],
        }),
    ],
    ['has the data of another cluster', () => withData(holding(), C, { cluster_id: '42' })],
    [
      'is unknown to the metadata',
      () =>
        updateClusterRows(holding(), ({ backends }) => ({
          backends: backends.filter(row => row.host !== C),
        })),
    ],
    [
      'is empty without a record',
      () =>
        withBackends(
          withData(holding(), C, { storage: 'empty', cluster_id: null, joined_cluster_id: null }),
          C,
          {
            tablet_num: 9,
          },
        ),
    ],
  ])('is given up only if --lost names it, when it %s', (_, make) => {
    expect(makePlan(three, make(), recover(A, B)).problems).toMatchObject([
      { code: 'E_UNCOMPARED', host: C, hint: expect.stringContaining(`--lost ${A},${B},${C} `) },
    ]);
    const { worldAfter } = provenPlan(three, make(), recover(A, B, C));
    expect([backendHosts(worldAfter), machineOf(worldAfter, C).be[BE]?.storage]).toEqual([
      [A, B],
      'empty',
    ]);
  });

  it('is named in the plan, and is no member any more when writes begin', () => {
    expect(recoveryDangers(dead, plannedSteps(three, dead, recover(A, B))).at(-1)).toContain(
      `${A}:9050, ${B}:9050`,
    );
    expect(backendHosts(waveOf(dead, 'reopen').worldBefore)).toEqual([C]);
    expect(story(three, dead, recover(A, B))).toMatchSnapshot();
  });

  it('is dropped although no commit names it', () => {
    const world = updateClusterRows(holding(), ({ backends }) => ({
      backends: backends.map(({ last_tablet_report: _, ...row }, at) =>
        at === 0 ? { ...row, host: D, alive: false } : (backends[at] ?? row),
      ),
    }));
    expect(backendHosts(makePlan(three, world, recover(A, B, D)).worldAfter)).toEqual([B, C]);
  });

  it('stays a member until a person has accepted the losses', () => {
    const gap = knownValue({ ...NO_METADATA_GAP, tables_without_replica: ['shop.orders'] });
    expect(next({ ...waveOf(dead, 'record').worldBefore, recovery: { gap } })).toMatchObject({
      problems: [{ code: 'E_RECOVERY_LOSS' }],
    });
  });
});

describe('a BE that `recover` has dropped, and that returns', () => {
  const returned = (): World => {
    const { worldAfter } = makePlan(three, dead, recover(A, B));
    const hosts = { ...wiped.hosts, [C]: knownValue(machineOf(worldAfter, C)) };
    return worldAfterHeartbeats(three, { ...worldAfter, hosts });
  };

  it('joins only after a deploy has moved its data aside, and is then forgotten', () => {
    const { waves, worldAfter } = provenPlan(three, returned(), everything);
    const ofBackends = waves.flatMap(({ steps }) => steps).filter(({ service }) => service === BE);
    expect(ofBackends.map(({ action, host }) => `${action} ${host}`)).toEqual([
      `clear ${A}`,
      `clear ${B}`,
      `add ${A}`,
      `add ${B}`,
    ]);
    expect(machineOf(worldAfter, C).fe.state.uncompared_backends).toBeUndefined();
  });

  it('is moved aside under another port too, and the proof demands that', () => {
    const moved = {
      ...three,
      hosts: three.hosts.map(host =>
        host.address === A
          ? {
              ...host,
              be: host.be.map(be => ({
                ...be,
                ports: { ...be.ports, heartbeat_service_port: 29_950 },
              })),
            }
          : host,
      ),
    };
    const steps = provenPlan(moved, returned(), everything).waves.flatMap(wave => wave.steps);
    expect(
      steps.filter(({ service, host }) => service === BE && host === A).map(({ action }) => action),
    ).toEqual(['clear', 'add']);
    const register = readOnlyView(moved, returned())
      .backends.slice(0, 1)
      .map(node => nodeStep(node, 'register', '', [sqlOperationForNode(node, 'addBackend')]));
    expect(
      invariantViolations(moved, { world: returned(), downMachinesByAddress: {} }, register).join(),
    ).toContain('a recovery has not compared');
  });

  it('is refused by `register`, and by the proof', () => {
    expect(codes(returned(), { ...everything, intent: 'register' })).toEqual([
      'E_UNCOMPARED',
      'E_UNCOMPARED',
    ]);
    const steps = readOnlyView(three, returned())
      .backends.slice(0, 1)
      .map(node => nodeStep(node, 'register', '', [sqlOperationForNode(node, 'addBackend')]));
    expect(
      invariantViolations(three, { world: returned(), downMachinesByAddress: {} }, steps).join(),
    ).toContain('a recovery has not compared');
  });
});

describe('the record of BEs that never return', () => {
  const withRecord = (uncompared_backends: string[]): World =>
    [A, B, C].reduce(
      (world, host) =>
        withMachine(world, host, one => ({
          ...one,
          fe: { ...one.fe, state: { ...one.fe.state, uncompared_backends } },
        })),
      deployed(three),
    );
  const reasonsToClear = (world: World) =>
    plannedSteps(three, withoutBackends(world, B)).flatMap(({ action, reason }) =>
      action === 'clear' ? reason : [],
    );

  it('costs members and new BEs nothing', () => {
    const grown = cluster([{}, {}, {}, { fe: null }]);
    expect(actions(meets(grown, withRecord(['10.9.9.9:9050'])), everything, grown)).toEqual([
      `prepare ${D}`,
      `add ${D}`,
    ]);
  });

  it('is named as the reason why an unregistered BE joins empty, until a person deletes it', () => {
    expect(reasonsToClear(withRecord(['10.9.9.9:9050']))).toEqual([
      expect.stringContaining('10.9.9.9:9050'),
    ]);
    expect(reasonsToClear(withRecord([]))).toEqual([]);
  });
});

it('compute nodes start with an empty cache before a recovered FE takes writes, and lost ones are dropped', () => {
  const shared = cluster(
    [{}, {}, {}].map(() => ({ be: 0, cn: '' })),
    {
      default_replication_num: 1,
      shared_data: { location: 's3://lake', properties: {}, secrets: {} },
    },
  );
  const request = { ...recover(), recovery: { lost: new Set([A, B]), acceptsLoss: true } };
  const { waves, worldAfter } = makePlan(shared, struck(shared, 'host-down', A, B), recover(A, B));
  const ofCache = waves
    .flatMap(({ steps }) => steps)
    .filter(({ service }) => service === 'starrocks-cn');
  expect(ofCache).toMatchObject([
    { host: C, operations: [{ kind: 'stop' }, { kind: 'asideStorage' }, { kind: 'restart' }] },
  ]);
  expect(backendHosts(provenPlan(shared, worldAfter, request).worldAfter)).toEqual([C]);
});
