import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { buildView } from '#deploy/planner/world/cluster-view.ts';
import { type SafetyGate, whyGateFails } from '#deploy/planner/world/gates/gates.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  everything,
  type HostSketch,
  heardAt,
  meets,
  uploaded,
} from '../../plan/worlds.ts';

const three: HostSketch[] = [{}, {}, {}];
const memory = { started_nodes: {}, unhealthy_tablets_before: 0 };

/** Thirteen seconds before the last beat. */
const late = (...keys: string[]) =>
  Object.fromEntries(keys.map(key => [key, '2026-11-23 12:00:02']));

/** A deployed cluster of three, all files of `desired` uploaded. */
const met = (desired: ClusterJson, lates: Readonly<Record<string, string>>): World =>
  heardAt(
    uploaded(desired, meets(desired, deployed(cluster(three)))),
    '2026-11-23 12:00:15',
    lates,
  );

/** What is done next, or why nothing is. */
function said(desired: ClusterJson, world: World): string {
  const decision = decideNext(buildView({ desired, world, request: everything, progress: memory }));
  if (decision.kind === 'wave') return decision.steps.map(stepTitle).join(', ');
  return decision.kind === 'wait' ? `wait until ${decision.reason}` : decision.kind;
}

const gate = (one: SafetyGate, world: World): string | null =>
  whyGateFails(
    one,
    buildView({ desired: cluster(three), world, request: everything, progress: memory }),
  );

describe('a node that misses heartbeats, but is still shown alive and answers probes', () => {
  it.each([
    ['fe', 'starrocks-fe'],
    ['be', 'starrocks-be'],
  ])('blocks stopping any other %s', (kind, service) => {
    const desired = cluster([{}, { [`${kind}_conf`]: 'x' }, {}]);
    expect(said(desired, met(desired, late(`10.0.0.3/${service}`)))).toBe(
      `wait until the leader shows 10.0.0.3/${service} alive`,
    );
  });

  it('counts as unhealthy in the majority, replica and health preconditions of a step', () => {
    const world = met(cluster(three), late('10.0.0.3/starrocks-fe', '10.0.0.3/starrocks-be'));
    expect(gate({ kind: 'quorum-without', node: '10.0.0.2/starrocks-fe' }, world)).toBe(
      'without 10.0.0.2, 1 of 3 followers remain, but a quorum needs 2 (not healthy: 10.0.0.3)',
    );
    expect(gate({ kind: 'replicas-without', nodes: ['10.0.0.2/starrocks-be'] }, world)).toBe(
      '2 BEs would be down (10.0.0.3/starrocks-be, 10.0.0.2/starrocks-be), but 3 replicas allow only 1',
    );
    expect(gate({ kind: 'others-healthy', nodes: ['10.0.0.2/starrocks-fe'] }, world)).toBe(
      '10.0.0.3/starrocks-fe is not healthy',
    );
  });

  it('still counts as healthy up to two heartbeats late, and heartbeat times of dead nodes are ignored', () => {
    const world = met(cluster(three), { '10.0.0.3/starrocks-fe': '2026-11-23 12:00:03' });
    expect(gate({ kind: 'quorum-without', node: '10.0.0.2/starrocks-fe' }, world)).toBe(null);
    if (!world.cluster.known) throw new Error(world.cluster.reason);
    const [row] = world.cluster.value.backends;
    if (row === undefined) throw new Error('no BE');
    const dead = { ...row, host: '10.0.0.9', alive: false, last_heartbeat: '2026-11-23 12:59:59' };
    const backends = [...world.cluster.value.backends, dead];
    const clockSetBack = { ...world, cluster: knownValue({ ...world.cluster.value, backends }) };
    expect(gate({ kind: 'others-healthy', nodes: ['10.0.0.9/starrocks-be'] }, clockSetBack)).toBe(
      null,
    );
  });

  it.each([
    ['fe', 'starrocks-fe'],
    ['be', 'starrocks-be'],
  ])('is the first %s to be restarted in a rollout', (kind, service) => {
    const desired = cluster(three.map(() => ({ [`${kind}_conf`]: 'x' })));
    expect(said(desired, met(desired, late(`10.0.0.3/${service}`)))).toBe(
      `restart ${service} on 10.0.0.3`,
    );
  });

  it('counts as down in the safety check of a plan that restarts another node', () => {
    const desired = cluster([{}, { fe_conf: 'x', be_conf: 'x' }, {}]);
    const world = met(desired, {});
    const cutOff = met(desired, late('10.0.0.3/starrocks-fe', '10.0.0.3/starrocks-be'));
    const restart = (service: 'starrocks-fe' | 'starrocks-be') =>
      [world, cutOff].flatMap(at =>
        invariantViolations(desired, { world: at, downMachinesByAddress: {} }, [
          {
            action: 'restart',
            host: '10.0.0.2',
            service,
            reason: 'a test',
            operations: [{ kind: 'restart', host: '10.0.0.2', service, expected_digest: '' }],
            gates: [],
            outage: null,
          },
        ]),
      );
    expect(restart('starrocks-fe')).toEqual([
      'the quorum of followers is lost: 1 of 3 would be up, and 2 are needed',
    ]);
    expect(restart('starrocks-be')).toEqual([
      'replicas are lost: 2 BEs would be away, and replication allows 1',
    ]);
  });
});
