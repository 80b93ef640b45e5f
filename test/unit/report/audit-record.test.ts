import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { auditRecord } from '#deploy/report/audit-record.ts';
import { cluster, deployed, withContainer, withMachine } from '../planner/plan/worlds.ts';
import { report } from './sample.ts';

const declared = cluster([{}, {}, {}]);
const live = deployed(declared);
/** Rows as StarRocks shows them, of a cluster that had one node fewer then. */
const before = (): World => {
  if (!live.cluster.known) throw new Error('the model always knows');
  const { value } = live.cluster;
  const frontends = value.frontends
    .slice(0, 2)
    .map(row => ({ ...row, raw_columns: { IP: row.host, Alive: 'true' } }));
  const backends = value.backends
    .slice(0, 1)
    .map(row => ({ ...row, raw_columns: { IP: row.host, Alive: 'false' } }));
  return { ...live, cluster: knownValue({ ...value, frontends, backends }) };
};

describe('the record of a run', () => {
  it("keeps Docker's count of restarts and the kernel's kill, which a reboot clears", () => {
    const killed = withMachine(
      withContainer(live, '10.0.0.2', 'starrocks-be', { restarts: 2 }),
      '10.0.0.2',
      machine => ({
        ...machine,
        recent_exits: { 'starrocks-be': { kernel_line: 'Killed process 812' } },
      }),
    );
    expect(auditRecord(report({ mode: 'reboot' }), 'acme/infra', killed).notes).toEqual([
      expect.stringMatching(/starrocks-be on 10\.0\.0\.2 2 times\. Killed process 812$/),
    ]);
  });

  it('holds who, when, why, the commit and plan, every step with its times, and the nodes before and after', () => {
    const told = report({
      mode: 'restart',
      why: 'it felt slow',
      run: 'https://github.com/acme/infra/actions/runs/7',
      dangers: ['One warning.'],
      plan_digest: 'abc',
      commit: 'f00',
      outcome: 'failed',
      problems: [
        {
          code: 'E_NOT_READY',
          host: '10.88.0.11',
          step: 'wait',
          message: 'It is not ready.',
          hint: 'Wait.',
        },
      ],
    });
    expect(auditRecord(told, 'acme/infra', before())).toEqual({
      format: 1,
      cluster: told.cluster,
      mode: 'restart',
      outcome: 'failed',
      started: '2026-11-23T11:59:00.000Z',
      ended: '2026-11-23T12:00:13.000Z',
      run: 'https://github.com/acme/infra/actions/runs/7',
      actor: 'ada',
      repository: 'acme/infra',
      commit: 'f00',
      why: 'it felt slow',
      plan_digest: 'abc',
      steps: [
        {
          title: 'restart starrocks-be on 10.88.0.11',
          outcome: 'done',
          started: '2026-11-23T12:00:00.000Z',
          ended: '2026-11-23T12:00:12.345Z',
        },
      ],
      problems: ['E_NOT_READY: It is not ready.'],
      notes: ['One warning.'],
      before: {
        frontends: [
          { IP: '10.0.0.1', Alive: 'true' },
          { IP: '10.0.0.2', Alive: 'true' },
        ],
        backends: [{ IP: '10.0.0.1', Alive: 'false' }],
      },
      after: { frontends: told.frontends, backends: told.backends },
    });
    expect(told.frontends.length).toBe(3);
  });

  it('has empty node lists if the cluster could not be queried', () => {
    expect(auditRecord(report(), '', null).before).toEqual({ frontends: [], backends: [] });
  });
});
