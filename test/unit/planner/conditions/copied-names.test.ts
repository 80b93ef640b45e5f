import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { probesForPreflightChecks } from '#deploy/diagnose/machine-checks.ts';
import { type ConditionResult, evaluateCondition } from '#deploy/planner/conditions/condition.ts';
import { CONTAINER_HOSTS_FILE_IS_CURRENT } from '#deploy/planner/conditions/host-names.ts';
import type { StepAction } from '#deploy/planner/world/step.ts';
import { reachedMachines, type World } from '#deploy/planner/world/world.ts';
import { machineFixCommand } from '#deploy/remote/machine/machines/make-change.ts';
import {
  type ProbeQuestion,
  parseProbeAnswer,
  probeCommand,
} from '#deploy/remote/machine/observation/probe.ts';
import { Machine } from '../../remote/machine/machine.ts';
import { cluster, deployed, emptyMachine } from '../plan/worlds.ts';

const addressed = cluster([{}, {}, {}]);
const named: ClusterJson = JSON.parse(
  JSON.stringify(addressed).replaceAll(/10\.0\.0\.([123])/g, 'db-$1'),
);
const running = deployed(named);
const withNew = (world: World, address: string): World => ({
  ...world,
  hosts: { ...world.hosts, [address]: knownValue(emptyMachine()) },
});

const ALL = '10.0.0.1 db-1\n10.0.0.2 db-2\n10.0.0.3 db-3\n';

describe('the copy of /etc/hosts in a running container', () => {
  let machine: Machine;
  let copy: string;

  beforeEach(() => {
    machine = new Machine('dash', { commands: 'all' });
    machine.variables['MACHINE_ROOT'] = machine.root;
    copy = join(machine.root, 'copy');
    mkdirSync(join(machine.root, 'etc'));
    writeFileSync(join(machine.root, 'etc/hosts'), ALL);
    machine.fakeCommand(
      'getent',
      'case $2 in db-?) echo "10.0.0.${2#db-} STREAM" ;; *) exit 2 ;; esac',
    );
    const containers = ['true /starrocks-fe', 'false /starrocks-be', 'true /theirs'].map(
      one => `'${one} ${copy}'`,
    );
    machine.fakeCommand(
      'docker',
      `case $1 in ps) echo 1a ;; inspect) printf '%s\\n' ${containers.join(' ')} ;; esac`,
    );
  });
  afterEach(() => machine.remove());

  /** Judges the first machine. */
  async function found(world = running, compose = ''): Promise<ConditionResult | null> {
    const [host] = named.hosts;
    const machines = reachedMachines(world.hosts);
    const there = machines.get('db-1');
    if (host === undefined || there === undefined) throw new Error('there is a machine');
    const hostNames = named.hosts.map(({ address }) => address);
    const asked: ProbeQuestion[] = [
      { kind: 'machine', address: 'db-1', deployFolder: '/', beforeTask: 'change', hostNames },
    ];
    const probeAnswer = parseProbeAnswer(asked, (await machine.exec(probeCommand(asked))).stdout);
    const files = new Map([['docker-compose.yml', Buffer.from(compose)]]);
    return evaluateCondition(CONTAINER_HOSTS_FILE_IS_CURRENT, {
      host,
      machine: there,
      fleet: { desired: named, machines },
      probeAnswer,
      files,
    });
  }

  it('causes a warning if it lacks a name or has an old address, and is corrected in place', async () => {
    writeFileSync(
      copy,
      '10.0.0.1 db-1 # this machine, not db-2\n10.0.0.7 db-2\n10.0.0.9 db-2.kafka',
    );
    const { ino } = statSync(copy);
    const one = await found();
    expect([one?.level, one?.says]).toEqual([
      'warn',
      expect.stringMatching(
        /^On db-1, the address of db-2.* db-3 is old or missing in starrocks-fe\. /,
      ),
    ]);
    for (const change of one?.changes ?? []) await machine.exec(machineFixCommand(change));
    expect([readFileSync(copy, 'utf8'), statSync(copy).ino]).toEqual([
      '10.0.0.2 db-2\n10.0.0.3 db-3\n10.0.0.1 db-1 # this machine, not db-2\n10.0.0.9 db-2.kafka\n',
      ino,
    ]);
    expect((await found())?.level).toBe('ok');
  });

  it('blocks a deploy if it lacks the name of a new machine', async () => {
    writeFileSync(copy, '10.0.0.2 db-2\n');
    expect((await found(withNew(running, 'db-3')))?.code).toBe('E_NAMES');
  });

  it('may lack a name that DNS resolves, but causes a warning for an outdated line', async () => {
    writeFileSync(join(machine.root, 'etc/hosts'), '');
    writeFileSync(copy, '10.0.0.2 db-2\n');
    expect((await found())?.level).toBe('ok');
    writeFileSync(copy, '10.0.0.7 db-2\n');
    expect((await found())?.level).toBe('warn');
  });

  it('may have a different address that comes from `extra_hosts`', async () => {
    writeFileSync(copy, `10.9.9.2 db-2\n${ALL}`);
    expect((await found(running, '      - 10.9.9.2 db-2\n'))?.level).toBe('ok');
  });
});

describe('the host name check before a deploy', () => {
  /** Returns the task for which each machine is asked. */
  function asked(desired: ClusterJson, world: World, action: StepAction, host: string): string[] {
    const step = {
      action,
      host,
      service: 'starrocks-be' as const,
      reason: '',
      operations: [],
      gates: [],
      outage: null,
    };
    return [...probesForPreflightChecks(desired, world, [{ steps: [step] }])].flatMap(
      ([address, all]) =>
        all.flatMap(one => (one.kind === 'machine' ? [`${address} ${one.beforeTask}`] : [])),
    );
  }

  it('probes every machine when a new machine is added', () => {
    expect(asked(named, withNew(running, 'db-3'), 'add', 'db-3')).toEqual([
      'db-1 start',
      'db-2 start',
      'db-3 add',
    ]);
  });

  it('probes the containers of every machine, even if a node only starts', () => {
    expect(asked(named, running, 'start', 'db-3')).toEqual([
      'db-1 change',
      'db-2 change',
      'db-3 change',
    ]);
  });

  it('probes no other machine in a cluster of IP addresses, and none for an empty plan', () => {
    expect(asked(addressed, withNew(deployed(addressed), '10.0.0.3'), 'add', '10.0.0.3')).toEqual([
      '10.0.0.3 add',
    ]);
    expect(probesForPreflightChecks(named, running, []).size).toBe(0);
  });
});
