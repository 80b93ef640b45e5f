import { describe, expect, it } from 'vitest';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { nullOnDeployError } from '#deploy/base/error.ts';
import { pendingDataMoves } from '#deploy/planner/world/disks/data-moves.ts';
import type { MachineOperation } from '#deploy/planner/world/machine-operations.ts';
import { firstRefusedOperation } from '#deploy/planner/world/machines/machine-refusals.ts';
import { ClusterMachines, initialObservedState } from '#deploy/run/machines/cluster-machines.ts';
import { machineOf } from '../unit/planner/plan/worlds.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';

const cluster = await clusterInSandbox({ hosts: 1 });
const { address: host, deployDir } = cluster.host(0);

type Attempt = readonly [
  answer: 'refused' | 'done',
  kind: MachineOperation['kind'],
  fields?: object,
];

/** Sends each operation to the machine, with the right values for its BE unless `fields` has others. */
async function expectAnswers(attempts: readonly Attempt[]): Promise<void> {
  const options = await cluster.project.prepare('deploy');
  const desired = options.desired.cluster;
  const [declared] = desired.hosts;
  const be = declared?.be[0];
  if (declared === undefined || be === undefined) throw new Error('no BE is declared');
  const machines = new ClusterMachines(options);
  try {
    await machines.connect();
    await (await machines.open(declared)).lock();
    for (const [answer, kind, fields] of attempts) {
      const world = initialObservedState(await machines.observeMachines(), null);
      const machine = machineOf(world, host);
      const container = machine.containers.find(({ service }) => service === be.name);
      const operation = {
        kind,
        host,
        ...(!kind.endsWith('Metadata') && { service: be.name }),
        digest: be.digest,
        image: be.image,
        expected_digest: container?.digest ?? null,
        started_at: container?.started_at,
        conf_path: 'conf/be/be.conf',
        folders: pendingDataMoves(be, machine),
        ...fields,
      } as MachineOperation;
      const isDone = (await nullOnDeployError(machines.run(operation, 'more'))) !== null;
      expect({
        kind,
        machine: isDone ? 'done' : 'refused',
        model: firstRefusedOperation([operation], desired, world) === null ? 'done' : 'refused',
      }).toEqual({ kind, machine: answer, model: answer });
    }
  } finally {
    await machines.close();
  }
}

const other = { expected_digest: 'f'.repeat(64) };

describe("a machine and the planner's model refuse the same operations", () => {
  it('without files, an image or a container', async () => {
    cluster.declare();
    await expectAnswers([
      ['refused', 'refresh'],
      ['refused', 'restart', other],
      ['refused', 'adopt', { container_id: 'gone' }],
      ['done', 'stop', other],
      ['done', 'removeContainer', other],
      ['done', 'stage'],
      ['refused', 'activate'],
    ]);
  });

  it('on the data of a node that runs', async () => {
    await cluster.deploy();
    await expectAnswers([
      ['refused', 'removeContainer'],
      ['refused', 'asideMetadata', { reason: 'test' }],
      ['refused', 'asideStorage'],
      ['refused', 'forgetDisks'],
    ]);
  });

  it('with changed files that were not uploaded', async () => {
    cluster.declare({ defaults: { be_conf: { tablet_max_versions: 900 } } });
    await expectAnswers([
      ['refused', 'activate'],
      ['refused', 'settle'],
      ['done', 'stage'],
    ]);
  });

  it('on another container or process than the expected one', () =>
    expectAnswers([
      ['refused', 'activate', other],
      ['refused', 'stop', other],
      ['refused', 'restart', other],
      ['refused', 'decline', other],
      ['refused', 'limitMemory', { ...other, bytes: 2 ** 31 }],
      ['refused', 'copyMetadata', { ...other, release: RECOMMENDED_RELEASE }],
      ['refused', 'announce', { started_at: 'earlier', setting_names: ['tablet_max_versions'] }],
      ['refused', 'settle', { started_at: 'earlier' }],
      ['done', 'settle'],
    ]));

  it('when the steps of a data move come out of order', async () => {
    const copies = [{ path: `${deployDir}-disk` }];
    cluster.declare({ defaults: { root_disk: true, be: { storage: copies } } });
    await expectAnswers([
      ['done', 'stage'],
      ['refused', 'activate'],
      ['refused', 'moveData'],
      ['done', 'copyData', { tablet_count: 1 }],
      ['refused', 'activate'],
      ['refused', 'leaveData', { copies }],
      ['done', 'moveData'],
      ['done', 'activate'],
      ['done', 'leaveData', { copies }],
    ]);
  });
});
