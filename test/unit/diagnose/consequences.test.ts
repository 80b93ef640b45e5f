import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { diagnoseCluster, diagnoseFromLog } from '#deploy/diagnose/diagnose.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { ProbeAnswer } from '#deploy/remote/machine/observation/probe.ts';
import { cluster, deployed, emptyWorld, silent, withContainer } from '../planner/plan/worlds.ts';

/** The end of a real FE's log with `edit_log_type = LOCALLY` in fe.conf. */
const LOG = [
  '2026-12-24 08:00:00.000Z INFO (main|1) [StarRocksFEServer.start():120] StarRocks FE starting, version: 4.1.8',
  '2026-12-24 08:00:01.000Z ERROR (main|1) [EditLog.<init>():310] Invalid edit log type: LOCALLY',
].join('\n');

const NONE = 'no FE returned the leader’s rows';

/** FEs on these machines end soon after each start, and so no FE leads. */
function crashing(world: World, addresses: readonly string[]): World {
  const ending = {
    state: 'restarting',
    restarts: 5,
    exit: { code: 255, oom_killed: false },
  } as const;
  const after = addresses.reduce(
    (at, address) =>
      silent(withContainer(at, address, 'starrocks-fe', ending), `${address}/starrocks-fe`),
    world,
  );
  return { ...after, cluster: unknownWithReason(NONE) };
}

const logs = (...addresses: readonly string[]): Map<string, ProbeAnswer> =>
  new Map(
    addresses.map(address => [
      address,
      {
        containers: {},
        connectResultsByTarget: {},
        machineFacts: {},
        logs: [{ name: 'starrocks-fe/container.log', text: LOG }],
      },
    ]),
  );

describe('an FE that crashes because of its fe.conf', () => {
  const desired = cluster([{}], { default_replication_num: 1 });
  const world = crashing(deployed(desired), ['10.0.0.1']);

  it('is the only reported cause in a one-FE cluster, along with the conf change of this run', () => {
    const changes = new Map([['10.0.0.1/starrocks-fe', 'conf/fe/fe.conf differs']]);
    const found = diagnoseCluster(desired, world, logs('10.0.0.1'), changes);
    expect(found.map(({ node, code }) => [node, code])).toEqual([
      ['10.0.0.1/starrocks-fe', 'D_CONF'],
      ['10.0.0.1/starrocks-fe', 'D_CRASHES'],
    ]);
    expect(found[0]?.seen).toContain('Invalid edit log type: LOCALLY');
    expect(found[0]?.cause).toContain('conf/fe/fe.conf differs');
    expect(found[0]?.todo).toMatch(/^Revert that change and deploy/);
  });

  it('is not diagnosed as a lost majority by the run that waits for it', () => {
    const v = readOnlyView(desired, world);
    const [fe] = v.frontends;
    if (fe === undefined) throw new Error('it has an FE');
    expect(diagnoseFromLog(v, fe, LOG)?.code).toBe('D_CONF');
    expect(diagnoseFromLog(v, fe, '')).toBeNull();
  });

  it('is reported as the cause, instead of a lost majority or waiting BEs', () => {
    const three = cluster([{}, {}, {}]);
    const two = crashing(deployed(three), ['10.0.0.1', '10.0.0.2']);
    const alone = {
      ...two,
      node_answers: {
        ...two.node_answers,
        '10.0.0.3/starrocks-fe': unknownWithReason('no answer within 20 s'),
      },
    };
    const found = diagnoseCluster(three, alone, logs('10.0.0.1', '10.0.0.2'));
    expect(found.slice(0, 4).map(({ node, code }) => [node, code])).toEqual([
      ['10.0.0.1/starrocks-fe', 'D_CONF'],
      ['10.0.0.1/starrocks-fe', 'D_CRASHES'],
      ['10.0.0.2/starrocks-fe', 'D_CONF'],
      ['10.0.0.2/starrocks-fe', 'D_CRASHES'],
    ]);
    expect(found.map(one => one.code)).not.toContain('D_QUORUM_LOST');
    expect(found.filter(({ node }) => node.endsWith('-be'))).toEqual([]);
  });
});

it('a cluster that was never deployed gets a single diagnosis, D_NOT_DEPLOYED', () => {
  const desired = cluster([{}, {}, {}]);
  expect(diagnoseCluster(desired, emptyWorld(desired), new Map())).toMatchObject([
    { node: 'cluster', code: 'D_NOT_DEPLOYED' },
  ]);
});
