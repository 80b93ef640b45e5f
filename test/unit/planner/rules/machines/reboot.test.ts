import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { type RunInput, requestOf } from '#deploy/run/prepare-run.ts';
import { cluster, deployed, plannedSteps, stopped, withMachine } from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const all: RunRequest = { hosts: null, service: null, intent: 'reboot' };
const only = (...hosts: number[]): RunRequest => ({
  ...all,
  hosts: new Set(hosts.map(host => `10.0.0.${host}`)),
});

function told(of: ClusterJson, world: World, request: RunRequest): string[] {
  const { problems } = makePlan(of, world, request);
  const steps = plannedSteps(of, world, request).filter(step => step.action !== 'track');
  return [...steps.map(stepTitle), ...problems.map(problem => problem.code)];
}

const reached = (
  world: World,
  host: number,
  reboot: NonNullable<ObservedMachine['reboot_phase']>,
): World => withMachine(world, `10.0.0.${host}`, machine => ({ ...machine, reboot_phase: reboot }));

/** The steps of one reboot: the machine with its nodes, which the run starts again. */
const whole = (host: number) => [
  `reboot 10.0.0.${host}`,
  `start starrocks-fe on 10.0.0.${host}`,
  `start starrocks-be on 10.0.0.${host}`,
];

describe('a reboot of machines', () => {
  it("handles one machine at a time, the leader's last, and starts all its nodes before the next", () => {
    expect(told(three, deployed(three), all)).toEqual([...whole(2), ...whole(3), ...whole(1)]);
    expect(told(three, deployed(three), only(3))).toEqual(whole(3));
  });

  it('waits for programs that inhibit the reboot, and then stops the FE before the BE', () => {
    const step = plannedSteps(three, deployed(three), only(2)).find(one => one.action === 'reboot');
    const operations = step?.operations.map(one =>
      'service' in one ? `${one.kind} ${one.service}` : one.kind,
    );
    expect(operations).toEqual([
      'awaitInhibitors',
      'stop starrocks-fe',
      'stop starrocks-be',
      'reboot',
    ]);
    expect(step?.gates.map(gate => gate.kind)).toEqual([
      'quorum-without',
      'replicas-without',
      'leader-elsewhere',
    ]);
  });

  it("runs the user's command unchanged on each machine right before it reboots", () => {
    const commandBeforeReboot = `apt-get -y upgrade && echo "it's $HOME"`;
    const steps = plannedSteps(three, deployed(three), { ...only(2, 3), commandBeforeReboot });
    expect(
      steps.filter(step => step.action === 'command' || step.action === 'reboot').map(stepTitle),
    ).toEqual([
      'run your command on 10.0.0.2',
      'reboot 10.0.0.2',
      'run your command on 10.0.0.3',
      'reboot 10.0.0.3',
    ]);
    expect(steps.find(step => step.action === 'command')?.operations).toEqual([
      { kind: 'runCommand', host: '10.0.0.2', command: commandBeforeReboot },
    ]);
  });

  it("shows the user's command without its secrets, and runs it with them", () => {
    const beforeRebootCommand = 'docker login -p pw-7Gk2x9';
    const input = { mode: 'reboot', hosts: ['10.0.0.2'], service: '', beforeRebootCommand };
    const desired = { cluster: three, filesByHost: new Map() };
    const request = requestOf(input as unknown as RunInput, desired, ['pw-7Gk2x9']);

    const steps = plannedSteps(three, deployed(three), request);
    expect(steps.find(step => step.action === 'command')).toMatchObject({
      reason: 'docker login -p ***',
      operations: [{ command: beforeRebootCommand }],
    });
  });

  it('resumes where a killed run stopped, and reboots no machine twice', () => {
    const world = reached(reached(deployed(three), 2, 'done'), 3, 'due');
    expect(told(three, world, all)).toEqual([...whole(3), ...whole(1)]);
    const back = stopped(
      stopped(reached(world, 3, 'back'), '10.0.0.3', 'starrocks-fe'),
      '10.0.0.3',
      'starrocks-be',
    );
    expect(told(three, back, only(2, 3))).toEqual(whole(3).slice(1));
  });

  it('reboots a machine again if the previous round of reboots has finished', () => {
    const done = [1, 2, 3].reduce((world, host) => reached(world, host, 'done'), deployed(three));
    expect(told(three, done, only(2))).toEqual(whole(2));
  });

  it('is refused, instead of waiting, while a BE of another machine is down', () => {
    const world = stopped(deployed(three), '10.0.0.1', 'starrocks-be');
    const away = withMachine(world, '10.0.0.1', machine => ({ ...machine, containers: [] }));
    expect(told(three, away, only(2))).toEqual(['E_GATE']);
  });

  it('refuses an outage that cluster.yaml does not allow', () => {
    const two = (allow_outage: boolean) =>
      cluster([{}, {}], { default_replication_num: 2, allow_outage });
    expect(told(two(false), deployed(two(false)), only(2))).toEqual(['E_OUTAGE']);
    expect(told(two(true), deployed(two(true)), only(2))).toEqual([
      'stop the leader on 10.0.0.1 first',
      'reboot 10.0.0.2',
      'start starrocks-fe on 10.0.0.1 again',
      ...whole(2).slice(1),
    ]);
  });

  it('is an outage for a machine with too many BEs, also if one of them is down already', () => {
    const crowded = cluster([{}, { be: 2 }, {}]);
    expect(told(crowded, stopped(deployed(crowded), '10.0.0.2', 'starrocks-be'), only(2))).toEqual([
      'E_OUTAGE',
    ]);
  });

  it('refuses a machine in maintenance, and one where the user may not reboot', () => {
    const resting = cluster([{}, {}, {}, { maintenance: true }]);
    expect(told(resting, deployed(resting), only(4))).toEqual(['E_MAINTENANCE']);
    const hosts = three.hosts.map(host => ({ ...host, ssh: { ...host.ssh, user: 'deploy' } }));
    expect(told({ ...three, hosts }, deployed(three), only(2))).toEqual(['E_REBOOT_RIGHTS']);
  });
});

describe("a run that executes on one of the cluster's machines", () => {
  const world = withMachine(deployed(three), '10.0.0.2', machine => ({
    ...machine,
    is_runner_machine: true,
  }));

  it('refuses to reboot its own machine, and says how to reboot the others', () => {
    expect(told(three, world, all)).toEqual(['E_OWN_MACHINE']);
    expect(makePlan(three, world, all).problems[0]?.hint).toContain('`--hosts 10.0.0.1,10.0.0.3`');
    expect(told(three, world, only(1, 3))).toEqual([...whole(3), ...whole(1)]);
  });

  it('starts the nodes that an earlier run stopped on its own machine, and reboots only the others', () => {
    const back = reached(reached(reached(world, 2, 'back'), 1, 'due'), 3, 'done');
    const down = stopped(stopped(back, '10.0.0.2', 'starrocks-fe'), '10.0.0.2', 'starrocks-be');
    expect(told(three, down, all)).toEqual([...whole(2).slice(1), ...whole(1)]);
    const done = [1, 2, 3].reduce((at, host) => reached(at, host, 'done'), world);
    expect(told(three, done, all)).toEqual(['E_OWN_MACHINE']);
  });

  it('starts a stopped BE on its own machine as usual if the run is a deploy, not a reboot', () => {
    const down = stopped(world, '10.0.0.2', 'starrocks-be');
    expect(told(three, down, { ...all, intent: 'converge' })).toEqual([
      'start starrocks-be on 10.0.0.2',
    ]);
  });
});

describe('the safety check of a reboot', () => {
  it('rejects rebooting two machines at once, and rebooting a machine whose nodes still run', () => {
    const world = [2, 3].reduce((at, host) => reached(at, host, 'due'), deployed(three));
    const steps = [2, 3].flatMap(host =>
      plannedSteps(three, world, only(host)).filter(one => one.action === 'reboot'),
    );
    expect(invariantViolations(three, { world, downMachinesByAddress: {} }, steps)).toEqual([
      'the quorum of followers is lost: 1 of 3 would be up, and 2 are needed',
      'replicas are lost: 2 BEs would be away, and replication allows 1',
    ]);
    const cut = steps.slice(0, 1).map(step => ({ ...step, operations: step.operations.slice(-1) }));
    expect(invariantViolations(three, { world, downMachinesByAddress: {} }, cut)).toEqual([
      'reboot 10.0.0.2: a reboot cuts off a node that runs',
    ]);
  });
});
