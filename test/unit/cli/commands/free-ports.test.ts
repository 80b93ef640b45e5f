import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { chooseFreePorts } from '#deploy/cli/commands/ports.ts';
import { cluster } from '../../planner/plan/worlds.ts';

const desired = cluster([{}, { be: 2 }, { fe: null }]);

/** New machines by their place, and the ports that others hold there. */
const machines = (of: ClusterJson, taken: Readonly<Record<number, readonly number[]>>) =>
  Object.entries(taken).map(([at, held]) => {
    const host = of.hosts[Number(at)];
    if (host === undefined) throw new Error(`there is no machine ${at}`);
    return { host, portsInUse: new Set(held) };
  });

const problem = (work: () => unknown) => {
  try {
    return work();
  } catch (error) {
    return error;
  }
};

describe('choosing free ports', () => {
  it('changes nothing if no configured port is in use', () => {
    expect(chooseFreePorts(desired, machines(desired, { 0: [22], 1: [22], 2: [] }))).toEqual({
      fe: {},
      be: [],
    });
  });

  it('moves a BE port to the next one that is neither in use nor planned on that machine', () => {
    expect(
      chooseFreePorts(desired, machines(desired, { 0: [], 1: [8040, 8042], 2: [9060] })),
    ).toEqual({
      fe: {},
      be: [
        { address: '10.0.0.2', index: 0, ports: { be_http_port: 8043 } },
        { address: '10.0.0.3', index: 0, ports: { be_port: 9061 } },
      ],
    });
  });

  it('moves an FE port to one that is free on every FE machine, because all FEs use the same ports', () => {
    expect(
      chooseFreePorts(desired, machines(desired, { 0: [9010], 1: [9011, 9012], 2: [9013] })),
    ).toEqual({
      fe: { edit_log_port: 9013 },
      be: [],
    });
  });

  it('refuses to move an FE port once an FE is deployed', () => {
    expect(problem(() => chooseFreePorts(desired, machines(desired, { 1: [9010] })))).toMatchObject(
      {
        problem: {
          code: 'E_FE_PORT_TAKEN',
          message: expect.stringContaining('edit_log_port 9010 is in use on 10.0.0.2'),
        },
      },
    );
  });

  it('fails with E_NO_FREE_PORT if all higher ports are in use', () => {
    const all = Array.from({ length: 65_536 - 9060 }, (_, at) => 9060 + at);
    expect(problem(() => chooseFreePorts(desired, machines(desired, { 2: all })))).toMatchObject({
      problem: { code: 'E_NO_FREE_PORT' },
    });
  });
});
