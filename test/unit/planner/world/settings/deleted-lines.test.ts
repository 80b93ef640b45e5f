import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { sqlVariableDefault } from '#compiler/releases/known-settings.ts';
import {
  declaredBeSettingNames,
  findAnswersBeyondTables,
  type RunningSettings,
} from '#deploy/planner/world/settings/setting-drift.ts';
import {
  desiredAndDeployedFileReaders,
  diffSettingsAgainstMachines,
} from '#deploy/remote/repository/settings-diff.ts';
import { Compiled } from '../compiled.ts';

const TIMEOUT = 'object_storage_request_timeout_ms';
const keyOf = (kind: string): string => `192.168.1.10/starrocks-${kind}`;

function deleting(kind: 'fe' | 'be', line: string, version: string) {
  const after = new Compiled('', { version });
  const before = new Compiled(`defaults: { ${kind}_conf: { ${line} } }\n`, { version });
  return { desired: after.desired, world: after.runningAs(before) };
}

/** Returns the values that the first node gets live when the line is deleted, or `restart`. */
function outcome(kind: 'fe' | 'be', line: string, version: string, running: RunningSettings = {}) {
  const { desired, world } = deleting(kind, line, version);
  const answers = findAnswersBeyondTables(desired.cluster, world, running);
  const changes = diffSettingsAgainstMachines(desired, world, answers).live_changes_by_node;
  return changes?.[keyOf(kind)]?.settings ?? 'restart';
}

const beWithDefault = (defaultValue: string): RunningSettings => ({
  [keyOf('be')]: knownValue([{ name: TIMEOUT, aliases: [], value: '30000', defaultValue }]),
});

describe('a deleted line', () => {
  it('gives the default of the patch that the node runs', () => {
    expect(outcome('be', `${TIMEOUT}: 30000`, '4.1.4')).toEqual({ [TIMEOUT]: '-1' });
    expect(outcome('be', `${TIMEOUT}: 30000`, '4.1.8')).toEqual({ [TIMEOUT]: '10000' });
    expect(outcome('fe', 'enable_online_optimize_table: true', '4.1.8')).toEqual({
      enable_online_optimize_table: 'false',
    });
  });

  it.each(['4.1.99', '4.1.5'])(
    'restarts the nodes of %s, whose source the table lacks',
    version => {
      expect(outcome('be', `${TIMEOUT}: 30000`, version)).toBe('restart');
      expect(outcome('fe', 'qe_slow_log_ms: 3000', version)).toBe('restart');
    },
  );

  it('restarts an FE that computes the default', () => {
    expect(outcome('fe', 'iceberg_worker_num_threads: 3', '4.1.8')).toBe('restart');
  });

  it.each(['4.1.8', '4.1.99'])('gives a BE of %s the default that it reports itself', version => {
    expect(outcome('be', `${TIMEOUT}: 30000`, version, beWithDefault('777'))).toEqual({
      [TIMEOUT]: '777',
    });
  });

  it('restarts a BE whose own default cannot be sent, and gives it no value of the table', () => {
    expect(outcome('be', `${TIMEOUT}: 30000`, '4.1.8', beWithDefault('${TIMEOUT}'))).toBe(
      'restart',
    );
  });

  it('restarts an FE that reports a release which the table lacks, whatever cluster.yaml says', () => {
    const { desired, world } = deleting('fe', 'qe_slow_log_ms: 3000', '4.1.8');
    if (!world.cluster.known) throw new Error('the cluster must answer');
    const rows = world.cluster.value;
    const frontends = rows.frontends.map(row => ({ ...row, version: '4.1.99-abcdef0' }));
    const reported = { ...world, cluster: knownValue({ ...rows, frontends }) };

    const answers = findAnswersBeyondTables(desired.cluster, reported, {});
    expect(diffSettingsAgainstMachines(desired, reported, answers).live_changes_by_node).toEqual(
      {},
    );
  });

  it('is among the settings for which the BEs are asked', () => {
    const { desired, world } = deleting('be', `${TIMEOUT}: 30000`, '4.1.8');
    const texts = desiredAndDeployedFileReaders(desired, world);
    expect(declaredBeSettingNames(desired.cluster, world, texts)).toContain(TIMEOUT);
  });
});

it('a written value is set live in a patch that is newer than the table, with no guess for its rollback', () => {
  const version = '4.1.99';
  const after = new Compiled('defaults: { fe_conf: { qe_slow_log_ms: 3000 } }\n', { version });
  const world = after.runningAs(new Compiled('', { version }));
  const change = diffSettingsAgainstMachines(after.desired, world).live_changes_by_node?.[
    keyOf('fe')
  ];

  expect([change?.settings, change?.rollback_values]).toEqual([{ qe_slow_log_ms: '3000' }, {}]);
});

it('a review assumes the default of a variable only in a release of the table', () => {
  expect(sqlVariableDefault('query_timeout', '3.5.21')).toBe('300');
  expect(sqlVariableDefault('enable_adaptive_sink_dop', '4.1.8')).toBe('true');
  expect(sqlVariableDefault('query_timeout', '4.1.99')).toBeUndefined();
});
