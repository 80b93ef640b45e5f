import { expect, it, vi } from 'vitest';
import { DeployError } from '#deploy/base/error.ts';
import { MachineSessions } from '#deploy/remote/machine/sessions.ts';
import { ClusterMachines } from '#deploy/run/cluster-machines.ts';
import { cluster } from '../planner/plan/worlds.ts';
import { problemOf } from '../problem-of.ts';
import { runOptions } from './run-options.ts';

/** A run that has reached nobody. */
const machines = () => new ClusterMachines(runOptions(cluster([{}, {}, {}])));

it('an SQL statement fails with E_NO_FE when no FE machine can be reached', async () => {
  const running = machines().run({ kind: 'sql', statement: { kind: 'createImage', phase: 'before' } }, 'more');
  expect(await problemOf(running)).toMatchSnapshot({ code: 'E_NO_FE' });
});

it('nothing is done to a machine whose lock this run does not hold', async () => {
  const running = machines().run(
    { kind: 'stop', host: '10.0.0.2', service: 'starrocks-fe', expected_digest: '' },
    'observe',
  );
  expect(await problemOf(running)).toMatchSnapshot({ code: 'E_NOT_LOCKED', host: '10.0.0.2' });
});

it("a node's refusal of a setting is recorded on its machine, and the error is passed on", async () => {
  const asked = vi.spyOn(MachineSessions.prototype, 'run').mockResolvedValue();
  const all = machines();
  const refusal = new DeployError({ code: 'E_SETTING', message: 'It still has 5000.', hint: '' });
  vi.spyOn(all.liveCluster.statements, 'apply').mockRejectedValue(refusal);
  const of = { service: 'starrocks-fe', expected_digest: 'old', digest: 'new' } as const;
  const node = { host: '10.0.0.2', port: 9010 };
  const statement = { kind: 'setSettings', node, settings: { qe_slow_log_ms: '3000' }, ...of } as const;
  await expect(all.run({ kind: 'sql', statement }, 'more')).rejects.toBe(refusal);
  expect(asked.mock.calls).toEqual([[{ kind: 'decline', host: '10.0.0.2', ...of }, 'more']]);
  vi.restoreAllMocks();
});
