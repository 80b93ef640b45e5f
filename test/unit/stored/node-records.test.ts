import { afterEach, describe, expect, it } from 'vitest';
import { stateKey } from '#deploy/planner/prove/state-key.ts';
import type { NodeRecordName } from '#deploy/planner/world/machines/node-records.ts';
import { worldAfterOperation } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { NO_CACHED_FACTS } from '#deploy/remote/machine/observation/observation.ts';
import type { SessionOperation } from '#deploy/remote/machine/session/requests.ts';
import { type MachineSession, openMachineSession } from '#deploy/remote/machine/session/session.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import { cluster as clusterOf, deployed, machineOf } from '../planner/plan/worlds.ts';
import { cluster, describeOnMachines, Machine, shells } from '../remote/machine/machine.ts';
import {
  NODE_RECORD_SAMPLES,
  SAMPLE_CLOCK,
  SAMPLE_SETTINGS,
  SAMPLES_TO_READ,
} from './node-record-samples.ts';

const host = '10.0.0.1';
const service = 'starrocks-be';

interface Writing {
  readonly operation: SessionOperation;
  /** Absent for a record that is never deleted. */
  readonly deletion?: SessionOperation;
  /** The arguments of `sync`, with paths from deploy_dir. */
  readonly flushes?: string;
  /** The folder that state/own-paths gets. */
  readonly claims?: string;
}

const WRITINGS: Readonly<Record<NodeRecordName, Writing>> = {
  switches: {
    operation: {
      kind: 'writeRecord',
      name: 'switches',
      host,
      value: {
        switches: SAMPLE_SETTINGS,
        unhealthy_tablets_before: 3,
        reads_newer_journal: true,
      },
    },
    deletion: {
      kind: 'writeRecord',
      name: 'switches',
      host,
      value: {
        switches: null,
        unhealthy_tablets_before: null,
        reads_newer_journal: false,
      },
    },
  },
  'image-guard': {
    operation: {
      kind: 'writeRecord',
      name: 'image-guard',
      host,
      value: { own_setting: true, newer_writer: '4.1.8' },
    },
    deletion: { kind: 'writeRecord', name: 'image-guard', host, value: null },
    flushes: 'state/fe/image-guard state/fe',
    claims: 'state/fe/',
  },
  'load-limit': {
    operation: {
      kind: 'writeRecord',
      name: 'load-limit',
      host,
      value: { percent: 80, reserve_bytes: 50 * 2 ** 30 },
    },
    claims: 'state/fe/',
  },
  canary: {
    operation: {
      kind: 'writeRecord',
      name: 'canary',
      host,
      value: { version: '4.1.9', hosts: ['10.0.0.3', 'fd00::a'], was_worse: ['It crashed.'] },
    },
    deletion: { kind: 'writeRecord', name: 'canary', host, value: null },
    claims: 'state/fe/',
  },
  uncompared: {
    operation: {
      kind: 'writeRecord',
      name: 'uncompared',
      host,
      value: ['10.0.0.1:9050', '[fd00::2]:9150'],
    },
    deletion: { kind: 'writeRecord', name: 'uncompared', host, value: [] },
    flushes: '-f state/fe/uncompared',
  },
  'newest-release': {
    operation: { kind: 'writeRecord', name: 'newest-release', host, value: '4.1.8' },
  },
  draining: {
    operation: {
      kind: 'writeRecord',
      name: 'draining',
      host,
      service,
      value: { initial_tablet_count: 120, elapsed_seconds: 0 },
    },
    deletion: { kind: 'writeRecord', name: 'draining', host, service, value: null },
  },
  blacklisted: {
    operation: {
      kind: 'writeRecord',
      name: 'blacklisted',
      host,
      service,
      value: ['10.0.0.1', '10.0.0.2'],
    },
    deletion: { kind: 'writeRecord', name: 'blacklisted', host, service, value: [] },
  },
  readers: {
    operation: {
      kind: 'writeRecord',
      name: 'readers',
      host,
      service,
      value: ['10.0.9.9', 'fd00::9'],
    },
    deletion: { kind: 'writeRecord', name: 'readers', host, service, value: [] },
    claims: 'state/be/',
  },
};

const writtenSamples = Object.entries(NODE_RECORD_SAMPLES).map(([name, sample]) => ({
  ...sample,
  ...WRITINGS[name as NodeRecordName],
}));

describe('in the simulation,', () => {
  const desired = clusterOf([{}]);
  const before = deployed(desired);
  const keyOf = (world: World): string => stateKey(desired, { world, downMachinesByAddress: {} });

  it.each(writtenSamples)(
    '$path has the value that a machine reports',
    ({ operation, observed }) => {
      const after = worldAfterOperation(operation, desired, before);

      expect(machineOf(after, host)).toMatchObject(observed);
    },
  );

  it('each record but that of a drain makes a new state for the proof', () => {
    const unnoticed = writtenSamples.filter(
      ({ operation }) => keyOf(worldAfterOperation(operation, desired, before)) === keyOf(before),
    );

    expect(unnoticed.map(({ path }) => path)).toEqual(['state/be/draining']);
  });
});

describeOnMachines(shells, 'the records of nodes, with', shell => {
  let machine: Machine;
  let session: MachineSession;

  async function lockNewMachine(): Promise<void> {
    machine = new Machine(shell);
    machine.fakeCommand('date', `echo ${SAMPLE_CLOCK}`);
    machine.fakeCommand('sync', 'echo "$*" >>"$FAKE/flushes"');
    session = await openMachineSession(machine.connection(), machine.host, {
      cluster,
      filesByPath: machine.files,
      lockOwner: { run: 'run 1', actor: 'me', commit: 'abc' },
      repository: 'us/here',
      secrets: [],
      counters: newSshCounters(),
      cachedFacts: NO_CACHED_FACTS,
    });
    await session.lock();
  }

  const place = (path: string, text: string): void => machine.set(`../deploy/${path}`, text);
  const fromDeployDir = (text: string | null): string | undefined =>
    text?.replaceAll(`${machine.deploy}/`, '').trim();

  afterEach(async () => {
    await session.close();
    machine.remove();
  });

  it.each(writtenSamples)('$path is written as its sample, and read back', async sample => {
    await lockNewMachine();
    place('data/fe/meta/image/ROLE', 'role=FOLLOWER');
    const { fe, be } = await session.observe();

    await session.run(sample.operation);
    expect(machine.read(sample.path)).toBe(sample.text);
    expect(fromDeployDir(machine.said('flushes'))).toBe(sample.flushes);
    expect(fromDeployDir(machine.read('state/own-paths'))).toBe(sample.claims);
    expect(await session.observe()).toMatchObject(sample.observed);

    if (sample.deletion === undefined) return;
    await session.run(sample.deletion);
    expect(machine.read(sample.path)).toBeNull();
    const after = await session.observe();
    expect([after.fe, after.be]).toEqual([fe, be]);
  });

  it.each(SAMPLES_TO_READ)('$path is read from $text', async ({ path, text, observed }) => {
    await lockNewMachine();
    place(path, text);

    expect(await session.observe()).toMatchObject(observed);
  });

  it('has-written counts only beside the image guard, and is deleted with it', async () => {
    await lockNewMachine();
    place('state/fe/has-written', '');
    expect((await session.observe()).fe.state).not.toHaveProperty('has_written_under_guard');

    const { operation, deletion = operation } = WRITINGS['image-guard'];
    await session.run(operation);
    expect((await session.observe()).fe.state.has_written_under_guard).toBe(true);

    await session.run(deletion);
    expect(machine.read('state/fe/has-written')).toBeNull();
  });

  it('the newest release is not written into a folder without metadata', async () => {
    await lockNewMachine();

    await expect(session.run(WRITINGS['newest-release'].operation)).rejects.toThrow(
      'data/fe/meta holds no metadata',
    );
    expect(machine.tree()).toEqual([]);
  });
});
