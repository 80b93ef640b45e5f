import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import {
  statementWithRegisteredAddress,
  withBackendAddressesFromConfig,
} from '#deploy/planner/world/nodes/renamed-members.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, everything, rowsOf, withRows } from '../../plan/worlds.ts';

const desired = cluster([{}, {}, {}]);
const healthy = deployed(desired);

/** Somebody ran `ALTER SYSTEM MODIFY BACKEND HOST "10.0.0.2" TO NAME`. */
const called = (name: string, names: Readonly<Record<string, string>>): World =>
  withRows(healthy, rows => {
    const backends = rows.backends.map(row =>
      row.host === '10.0.0.2' ? { ...row, host: name } : row,
    );
    return withBackendAddressesFromConfig(
      { ...rows, backends, ip_by_host_name: names },
      desired.hosts,
    );
  });

describe('a BE that is registered by a host name that resolves to its machine', () => {
  const world = called('be2.example', { 'be2.example': '10.0.0.2' });

  it('is matched to the BE in cluster.yaml, so the plan is empty', () => {
    const [, second] = rowsOf(world).backends;
    expect([second?.host, second?.registered_host]).toEqual(['10.0.0.2', 'be2.example']);
    expect(makePlan(desired, world, everything)).toMatchObject({ waves: [], problems: [] });
  });

  it('is addressed by its registered name in SQL statements', () => {
    const drain = { kind: 'decommissionBackend', host: '10.0.0.2', port: 9050 } as const;
    expect(statementWithRegisteredAddress(drain, rowsOf(world))).toEqual({
      ...drain,
      host: 'be2.example',
    });
    expect(statementWithRegisteredAddress({ ...drain, host: '10.0.0.1' }, rowsOf(world)).host).toBe(
      '10.0.0.1',
    );
  });

  it('is not matched if the name resolves to another address or to none', () => {
    for (const names of [{ 'be2.example': '10.0.0.9' }, {}]) {
      const rows = rowsOf(called('be2.example', names));
      expect(rows.backends.map(({ host }) => host)).toContain('be2.example');
    }
  });

  it('is not started without data, because its start script would register it a second time', () => {
    const answer = world.hosts['10.0.0.2'];
    if (answer?.known !== true) throw new Error('the machine answers');
    const be = {
      'starrocks-be': { storage: 'empty' as const, cluster_id: null, joined_cluster_id: null },
    };
    const containers = answer.value.containers.filter(({ service }) => service !== 'starrocks-be');
    const empty = {
      ...world,
      hosts: { ...world.hosts, '10.0.0.2': knownValue({ ...answer.value, be, containers }) },
    };
    const { waves, problems } = makePlan(desired, empty, everything);
    expect([waves, problems.map(({ code, host }) => [code, host])]).toEqual([
      [],
      [['E_RENAMED', '10.0.0.2']],
    ]);
    expect(problems[0]?.hint).toContain('MODIFY BACKEND HOST "be2.example" TO "10.0.0.2"');
  });
});
