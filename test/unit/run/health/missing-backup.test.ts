import { afterEach, describe, expect, it, vi } from 'vitest';
import { knownValue, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '#deploy/base/error.ts';
import type { Verb } from '#deploy/base/verbs.ts';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import { MachineConnections } from '#deploy/remote/machine/session/connections.ts';
import { LiveReplicas } from '#deploy/remote/starrocks/live/replicas.ts';
import { hasUserData } from '#deploy/remote/starrocks/replicas/user-data.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { executeRun } from '#deploy/run/run.ts';
import { cluster, deployed, withBackends } from '../../planner/plan/worlds.ts';
import { three as hosts, side, yaml } from '../../planner/review/sides.ts';
import { runOptions } from '../run-options.ts';

afterEach(() => vi.restoreAllMocks());

const three = cluster([{}, {}, {}]);

async function warningsOf(mode: Verb, hasRows: boolean, desired: ClusterJson = three) {
  const world = withBackends(deployed(three), '10.0.0.1', { tablet_num: 3 });
  const table = {
    database: 'shop',
    table: 'orders',
    kind: 'whole',
    colocation_group: null,
  } as const;
  const listed = { ...table, fewest_replicas: 3, most_replicas: 3, ...(hasRows && { bytes: 24 }) };
  vi.spyOn(ClusterMachines.prototype, 'connect').mockResolvedValue({
    ...world,
    table_replication: mode === 'deploy' ? NOT_READ : knownValue([listed]),
  });
  vi.spyOn(LiveReplicas.prototype, 'hasUserData').mockResolvedValue(knownValue(hasRows));
  vi.spyOn(MachineConnections.prototype, 'exec').mockRejectedValue(
    new DeployError({ code: 'E_SSH_TIMEOUT', message: 'No answer.', hint: '' }),
  );

  const report = await executeRun(runOptions(desired, { mode }), async () => ({
    advice: [],
    findings: [],
  }));
  expect(exitCodeOfReport(report)).toBe(0);
  return report.dangers.filter(warning => warning.includes('no backup'));
}

describe.each(['status', 'drift', 'deploy'] as const)('`%s` without `backup`', mode => {
  it('warns once a table has rows, and still ends with 0', async () => {
    expect(await warningsOf(mode, false)).toEqual([]);
    expect(await warningsOf(mode, true)).toHaveLength(1);
  });
});

it('each line that the warning offers compiles, and ends the warning', async () => {
  const [warning = ''] = await warningsOf('status', true);
  const lines = warning.match(/(?<=`)backup: [^`]+/g) ?? [];
  expect(lines).toHaveLength(2);

  for (const line of lines) {
    const filled = line.replace('BUCKET', 'backups').replace('REGION', 'eu-central-1');
    const { backup, accept_warnings } = side(
      `${yaml(hosts).replace(/version: [\d.]+/, 'version: 4.1.8')}${filled}\n`,
    ).json;
    const decided = {
      ...three,
      ...(backup && { backup }),
      ...(accept_warnings && { accept_warnings }),
    };
    expect([line, backup !== undefined, await warningsOf('status', true, decided)]).toEqual([
      line,
      line !== 'backup: false',
      [],
    ]);
  }
  expect(() => side(`${yaml(hosts)}backup: true\n`)).toThrow();
});

it.each([
  ['shop', 'OLAP', '24B', true],
  ['shop', 'CLOUD_NATIVE', '1.5KB', true],
  ['shop', 'OLAP', '0B', false],
  ['shop', 'MATERIALIZED_VIEW', '24B', false],
  ['_statistics_', 'OLAP', '24B', false],
])(
  'in %s, a table of the type %s with %s counts as data: %s',
  async (DbName, Type, DataSize, counts) => {
    const answers: Record<string, Record<string, string>[]> = {
      "SHOW PROC '/dbs'": [{ DbId: '1', DbName }],
      "SHOW PROC '/dbs/1'": [{ TableId: '2', Type }],
      "SHOW PROC '/dbs/1/2/partitions'": [{ DataSize: '0B' }, { DataSize }],
    };
    expect(await hasUserData({ query: async sql => answers[sql] ?? [] })).toBe(counts);
  },
);
