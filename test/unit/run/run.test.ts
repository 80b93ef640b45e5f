import { afterEach, describe, expect, it, vi } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { checkBackupStatus } from '#deploy/features/backup/backup-status.ts';
import type { Step } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { MachineSession } from '#deploy/remote/machine/session/session.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { cluster, deployed, meets, withUnhealthy } from '../planner/plan/worlds.ts';
import { runOptions } from './run-options.ts';

/** A planner that restarts all FEs together wherever the real one restarts one. */
vi.resetModules();
vi.doMock(import('#deploy/planner/plan/next.ts'), async original => {
  const real = await original();
  return {
    ...real,
    decideNext: situation => {
      const decision = real.decideNext(situation);
      if (decision.kind !== 'wave') return decision;
      const everywhere = (step: Step) =>
        situation.desired.hosts.map(({ address: host }) => ({
          ...step,
          host,
          operations: step.operations.map(operation =>
            'host' in operation ? { ...operation, host } : operation,
          ),
        }));
      const together = (step: Step): Step[] =>
        step.action === 'restart' && step.service === 'starrocks-fe' ? everywhere(step) : [step];
      return { ...decision, steps: decision.steps.flatMap(together) };
    },
  };
});
/** As git names them once a leader shows their rows. */
let inHistory: CompiledHost[] = [];
vi.doMock(import('#deploy/remote/repository/leaving-hosts.ts'), () => ({
  findHostsAwaitingRemoval: async (_: string, __: ClusterJson, world: World) =>
    world.cluster.known ? inHistory : [],
}));
const { ClusterMachines } = await import('#deploy/run/machines/cluster-machines.ts');
const { executeRun } = await import('#deploy/run/run.ts');
// Other files run in this process, too, and need the real one.
vi.doUnmock('#deploy/planner/plan/next.ts');
vi.doUnmock('#deploy/remote/repository/leaving-hosts.ts');
vi.resetModules();

afterEach(() => {
  vi.restoreAllMocks();
  inHistory = [];
});

const both = (fe_conf: string, be_conf: string) =>
  cluster([{}, {}, {}].map(() => ({ fe_conf, be_conf })));
const changed = both('x', 'x');
const met = (was: ClusterJson): World => meets(changed, deployed(was));

const deploy = (doing: (string | null)[] = []): Promise<RunReport> =>
  executeRun(
    runOptions(changed, { onProgress: event => void doing.push(event.activity) }),
    checkBackupStatus,
  );

/** Every machine gives its lock, and answers as in this world. */
function lockable(world: World): void {
  vi.spyOn(ClusterMachines.prototype, 'holdCluster').mockReturnValue();
  vi.spyOn(ClusterMachines.prototype, 'open').mockImplementation(async ({ address }) => {
    const machine = world.hosts[address];
    if (machine?.known !== true) throw new Error(address);
    return {
      lock: async () => ({ locked: true, machine: machine.value }),
    } as unknown as MachineSession;
  });
}

it('a deploy begins only after StarRocks has repaired the unhealthy tablets that another run left', async () => {
  const world = withUnhealthy(met(both('x', '')), 5);
  vi.spyOn(ClusterMachines.prototype, 'connect').mockResolvedValue(world);
  lockable(world);
  vi.spyOn(ClusterMachines.prototype, 'observe')
    .mockResolvedValueOnce(world)
    .mockRejectedValue(new Error('enough seen'));
  const doing: (string | null)[] = [];
  await expect(deploy(doing)).rejects.toThrow('enough seen');
  expect(doing.at(-1)).toBe(
    'waiting while StarRocks repairs 5 tablets: shop.orders waits for new replicas',
  );
});

describe('an unsafe plan', () => {
  it('is refused with an explanation of what could go wrong, and no step begins', async () => {
    vi.spyOn(ClusterMachines.prototype, 'connect').mockResolvedValue(met(both('', 'x')));
    const doing: (string | null)[] = [];
    const { outcome, steps, problems } = await deploy(doing);
    // Nobody is told that it was found to be safe.
    expect(doing.filter(text => text?.startsWith('plan checked'))).toEqual([]);
    expect([outcome, new Set(steps.map(step => step.outcome))]).toEqual([
      'refused',
      new Set(['planned']),
    ]);
    expect(problems).toMatchSnapshot([{ code: 'E_PLAN_UNSAFE' }]);
  });

  it('is also refused if it became unsafe while the run waited for the lock', async () => {
    vi.spyOn(ClusterMachines.prototype, 'connect').mockResolvedValue(met(both('x', '')));
    lockable(met(both('', '')));
    vi.spyOn(ClusterMachines.prototype, 'observe').mockResolvedValue(met(both('', '')));
    const { outcome, problems } = await deploy();
    expect([outcome, problems.map(problem => problem.code)]).toEqual([
      'refused',
      ['E_PLAN_UNSAFE'],
    ]);
  });
});

it('a deploy starts over to include a machine being removed, if a leader appears only after it took the locks', async () => {
  const four = cluster([{}, {}, {}, {}].map(() => ({ fe_conf: 'x', be_conf: 'x' })));
  const led: World = { ...deployed(four), leaving_hosts: [] };
  const world = { ...led, hosts: Object.fromEntries(Object.entries(led.hosts).slice(0, 3)) };
  inHistory = four.hosts.slice(3);
  vi.spyOn(ClusterMachines.prototype, 'connect')
    .mockResolvedValueOnce({ ...world, cluster: unknownWithReason('no FE leads') })
    .mockResolvedValue(world);
  lockable(world);
  vi.spyOn(ClusterMachines.prototype, 'observe').mockResolvedValue(world);
  vi.spyOn(ClusterMachines.prototype, 'follow')
    .mockImplementationOnce(async seen => seen)
    .mockImplementationOnce(async (_, leaving) => {
      throw new Error(`followed ${leaving.map(({ address }) => address)}`);
    });
  await expect(deploy()).rejects.toThrow('followed 10.0.0.4');
});
