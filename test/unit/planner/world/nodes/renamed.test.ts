import { describe, expect, it } from 'vitest';
import type { PlannerIntent } from '#deploy/base/verbs.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import type { ClusterStatusRows } from '#deploy/planner/world/nodes/status-rows.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { nodeStatementText } from '#deploy/remote/starrocks/nodes/node-statements.ts';
import { cluster, deployed, everything, stopped, withRows } from '../../plan/worlds.ts';

const desired = cluster([{}, {}, {}]);
const healthy = deployed(desired);

/** Somebody ran ALTER SYSTEM MODIFY … HOST, as StarRocks' page on host names says. */
const called = (
  world: World,
  kind: 'frontends' | 'backends',
  names: Readonly<Record<string, string>>,
  change: Partial<ClusterStatusRows> = {},
): World =>
  withRows(world, rows => ({
    ...rows,
    [kind]: rows[kind].map(row => ({ ...row, host: names[row.host] ?? row.host })),
    ...change,
  }));

const refused = (
  world: World,
  wanted = desired,
  intent: PlannerIntent = 'converge',
  hosts: ReadonlySet<string> | null = null,
) => {
  const { waves, problems } = makePlan(wanted, world, { ...everything, intent, hosts });
  return {
    waves,
    problems: problems.map(({ code, host, message, hint }) => ({ code, host, message, hint })),
  };
};

describe('a declared node that is registered by a host name instead of its address', () => {
  it('stops the plan if it is a BE, and the error gives the statement that renames it back', () => {
    expect(refused(called(healthy, 'backends', { '10.0.0.2': 'be2.example' }))).toEqual({
      waves: [],
      problems: [
        {
          code: 'E_RENAMED',
          host: '10.0.0.2',
          message: 'The BE of 10.0.0.2 is registered by a name, be2.example:9050.',
          hint: expect.stringContaining(
            '`ALTER SYSTEM MODIFY BACKEND HOST "be2.example" TO "10.0.0.2"`',
          ),
        },
      ],
    });
  });

  it('is identified by resolving the name on the leader’s machine, or else all candidates are listed', () => {
    const names = { '10.0.0.2': 'be2.example', '10.0.0.3': 'be3.example' };
    const unknown = refused(called(healthy, 'backends', names)).problems;
    expect(unknown.map(one => one.message)).toEqual([
      'A BE is registered by a name, be2.example:9050. It may be that of 10.0.0.2 or 10.0.0.3.',
      'A BE is registered by a name, be3.example:9050. It may be that of 10.0.0.2 or 10.0.0.3.',
    ]);
    const looked = { ip_by_host_name: { 'be2.example': '10.0.0.2', 'be3.example': '10.0.0.3' } };
    const known = refused(called(healthy, 'backends', names, looked)).problems;
    expect(known.map(({ host, hint }) => [host, / TO "([\d.]+)"/.exec(hint)?.[1]])).toEqual([
      ['10.0.0.2', '10.0.0.2'],
      ['10.0.0.3', '10.0.0.3'],
    ]);
  });

  it('is reported as an unknown member if the name resolves to another machine', () => {
    const world = called(
      healthy,
      'backends',
      { '10.0.0.2': 'be9.example' },
      { ip_by_host_name: { 'be9.example': '10.0.0.9' } },
    );
    expect(refused(world).problems.map(one => one.code)).toEqual(['E_UNKNOWN_MEMBER']);
  });

  it('that no commit lists can be removed only after a commit, and the hint says so', () => {
    const world = called(healthy, 'backends', { '10.0.0.2': '10.0.0.9' });
    expect(refused(world).problems).toMatchObject([
      { code: 'E_UNKNOWN_MEMBER', hint: expect.stringContaining('commit that change first') },
    ]);
  });

  it('gets the hint to stop it first if it is a running FE, because StarRocks renames only stopped FEs', () => {
    const rename = 'ALTER SYSTEM MODIFY FRONTEND HOST "fe2.example" TO "10.0.0.2"';
    const [alive] = refused(called(healthy, 'frontends', { '10.0.0.2': 'fe2.example' })).problems;
    expect(alive?.code).toBe('E_RENAMED');
    expect(alive?.hint).toMatch(
      /repair -- stop --hosts 10\.0\.0\.2 --service starrocks-fe .*MODIFY FRONTEND HOST/,
    );
    const still = called(stopped(healthy, '10.0.0.2', 'starrocks-fe'), 'frontends', {
      '10.0.0.2': 'fe2.example',
    });
    expect(refused(still).problems[0]?.hint).toBe(
      `Give it back the address that cluster.yaml has, \`${rename}\`, and deploy.`,
    );
  });

  it('gets the hint to stop it and then drop it if it is a compute node', () => {
    const wanted = cluster([{}, {}, { be: 0, cn: '' }], { default_replication_num: 2 });
    const world = deployed(wanted);
    const names = { '10.0.0.3': 'cn3.example' };
    const [alive] = refused(called(world, 'backends', names), wanted).problems;
    expect([alive?.code, alive?.hint]).toEqual([
      'E_RENAMED',
      expect.stringContaining('Stop it with `npm run repair'),
    ]);
    expect(alive?.hint).not.toMatch(/drop/i);
    const still = called(stopped(world, '10.0.0.3', 'starrocks-cn'), 'backends', names);
    expect(refused(still, wanted).problems[0]?.hint).toContain(
      'repair -- drop --hosts cn3.example',
    );
    const { waves } = refused(still, wanted, 'drop', new Set(['cn3.example']));
    const [operation] = waves.flatMap(wave => wave.steps).flatMap(step => step.operations);
    if (operation?.kind !== 'sql' || operation.statement.kind !== 'dropComputeNode')
      throw new Error('it is a statement about a node');
    expect(nodeStatementText(operation.statement)).toBe(
      'ALTER SYSTEM DROP COMPUTE NODE "cn3.example:9052"',
    );
  });

  it.each(['register', 'drop'] as const)(
    'makes `%s` refuse with E_RENAMED and change nothing',
    intent => {
      const world = called(healthy, 'backends', { '10.0.0.2': 'be2.example' });
      const { waves, problems } = refused(world, desired, intent);
      expect([waves, problems.map(one => one.code)]).toEqual([[], ['E_RENAMED']]);
    },
  );
});
