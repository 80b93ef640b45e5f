import { describe, expect, it, vi } from 'vitest';
import { DeployError } from '#deploy/base/error.ts';
import { updateClusterRows } from '#deploy/planner/world/build-world.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import { MachineSessions } from '#deploy/remote/machine/session/sessions.ts';
import { SqlFailure, STARROCKS_ANSWERS } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { cluster, deployed, withMachine } from '../../planner/plan/worlds.ts';
import { A, accepting, B, recover } from '../../planner/rules/recovery/recoveries.ts';
import { problemOf } from '../../problem-of.ts';
import { runOptions } from '../run-options.ts';

/** A run that has reached nobody. */
const machines = () => new ClusterMachines(runOptions(cluster([{}, {}, {}])));

it('an SQL statement fails with E_NO_FE when no FE machine can be reached', async () => {
  const running = machines().run(
    { kind: 'sql', statement: { kind: 'createImage', phase: 'before' } },
    'more',
  );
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
  const statement = {
    kind: 'setSettings',
    node,
    settings: { qe_slow_log_ms: '3000' },
    ...of,
  } as const;
  await expect(all.run({ kind: 'sql', statement }, 'more')).rejects.toBe(refusal);
  expect(asked.mock.calls).toEqual([[{ kind: 'decline', host: '10.0.0.2', ...of }, 'more']]);
  vi.restoreAllMocks();
});

it('no statement is sent while the FE of another cluster would get it', async () => {
  const ours = deployed(cluster([{}, {}, {}]));
  const mixed = withMachine(ours, A, machine => ({
    ...machine,
    fe: { ...machine.fe, cluster_id: '99' },
  }));
  const theirs = updateClusterRows(ours, ({ frontends }) => ({
    answering_fe: A,
    frontends: frontends.map(row => ({ ...row, cluster_id: '99' })),
  }));
  const all = machines();
  const rows = vi.spyOn(all.liveCluster, 'readRows').mockResolvedValue(ours.cluster);
  const sent = vi.spyOn(all.liveCluster.statements, 'apply').mockResolvedValue();
  await all.observe(mixed, { machines: [], probedHosts: [] });
  const drop = () =>
    all.run({ kind: 'sql', statement: { kind: 'dropBackend', host: B, port: 9050 } }, 'more');
  rows.mockResolvedValueOnce(theirs.cluster);
  expect(await problemOf(drop())).toMatchSnapshot({ code: 'E_FOREIGN_CLUSTER_ID', host: A });
  expect(sent).not.toHaveBeenCalled();
  await drop();
  expect(sent).toHaveBeenCalledOnce();
});

describe('a counter that StarRocks refuses to raise in a recovery', () => {
  const counters = ['a', 'b'].map(table => ({ database: 'shop', table, highest_id: '7' }));

  function raise(request: RunRequest) {
    const all = new ClusterMachines({ ...runOptions(cluster([{}, {}, {}])), request });
    const sent = vi
      .spyOn(all.liveCluster.statements, 'apply')
      .mockRejectedValueOnce(
        new SqlFailure('refused', `${STARROCKS_ANSWERS}The table is in a schema change.`),
      )
      .mockResolvedValue();
    return {
      all,
      sent,
      done: all.run({ kind: 'sql', statement: { kind: 'raiseCounters', counters } }, 'more'),
    };
  }

  it('is a loss to accept, and the other counters are raised', async () => {
    const { done, sent } = raise(recover(A, B));
    expect(await problemOf(done)).toMatchSnapshot({ code: 'E_RECOVERY_LOSS' });
    expect(sent).toHaveBeenCalledTimes(2);
  });

  it('is only a warning once the loss is accepted', async () => {
    const { all, done } = raise(accepting);
    await done;
    expect(all.notes).toEqual([expect.stringMatching(/shop\.a .* schema change/)]);
  });
});

it('a recovery warns if the leader runs no script that skips ids, and fails if the answer is lost', async () => {
  const all = new ClusterMachines({ ...runOptions(cluster([{}, {}, {}])), request: accepting });
  vi.spyOn(all.liveCluster.statements, 'apply')
    .mockRejectedValueOnce(
      new SqlFailure('refused', `${STARROCKS_ANSWERS}execute script on frontend is disabled`),
    )
    .mockRejectedValueOnce(new SqlFailure('timeout', 'no answer'));
  const skip = () =>
    all.run({ kind: 'sql', statement: { kind: 'skipCatalogIds', highest_id: 7 } }, 'more');

  await skip();
  await expect(skip()).rejects.toThrow('no answer');
  expect(all.notes).toEqual([expect.stringMatching(/^Create no table .* is disabled\.$/)]);
});
