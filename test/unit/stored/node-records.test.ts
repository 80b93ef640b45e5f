import { afterEach, expect, it } from 'vitest';
import { NO_CACHED_FACTS } from '#deploy/remote/machine/observation/observation.ts';
import type { SessionOperation } from '#deploy/remote/machine/session/requests.ts';
import { type MachineSession, openMachineSession } from '#deploy/remote/machine/session/session.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import { cluster, describeOnMachines, Machine, shells } from '../remote/machine/machine.ts';
import {
  NODE_RECORD_SAMPLES,
  SAMPLE_CLOCK,
  SAMPLE_SETTINGS,
  SAMPLES_TO_READ,
} from './node-record-samples.ts';

const host = '127.0.0.77';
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

const WRITINGS: Readonly<Record<keyof typeof NODE_RECORD_SAMPLES, Writing>> = {
  switches: {
    operation: {
      kind: 'writeSwitches',
      host,
      switches: SAMPLE_SETTINGS,
      unhealthy_tablets_before: 3,
      reads_newer_journal: true,
    },
    deletion: {
      kind: 'writeSwitches',
      host,
      switches: null,
      unhealthy_tablets_before: null,
      reads_newer_journal: false,
    },
  },
  'image-guard': {
    operation: {
      kind: 'writeImageGuard',
      host,
      guard: { own_setting: true, newer_writer: '4.1.8' },
    },
    deletion: { kind: 'writeImageGuard', host, guard: null },
    flushes: 'state/fe/image-guard state/fe',
    claims: 'state/fe/',
  },
  'load-limit': {
    operation: {
      kind: 'writeLoadLimit',
      host,
      limit: { percent: 80, reserve_bytes: 50 * 2 ** 30 },
    },
    claims: 'state/fe/',
  },
  canary: {
    operation: {
      kind: 'writeCanary',
      host,
      canary: { version: '4.1.9', hosts: ['10.0.0.3', 'fd00::a'], was_worse: ['It crashed.'] },
    },
    deletion: { kind: 'writeCanary', host, canary: null },
    claims: 'state/fe/',
  },
  uncompared: {
    operation: { kind: 'writeUncompared', host, endpoints: ['10.0.0.1:9050', '[fd00::2]:9150'] },
    deletion: { kind: 'writeUncompared', host, endpoints: [] },
    flushes: '-f state/fe/uncompared',
  },
  'newest-release': { operation: { kind: 'writeNewestRelease', host, release: '4.1.8' } },
  draining: {
    operation: { kind: 'writeDrain', host, service, tablet_count: 120 },
    deletion: { kind: 'writeDrain', host, service, tablet_count: null },
  },
  blacklisted: {
    operation: { kind: 'writeBlacklisted', host, service, frontends: ['10.0.0.1', '10.0.0.2'] },
    deletion: { kind: 'writeBlacklisted', host, service, frontends: [] },
  },
  readers: {
    operation: { kind: 'writeReaders', host, service, readers: ['10.0.9.9', 'fd00::9'] },
    deletion: { kind: 'writeReaders', host, service, readers: [] },
    claims: 'state/be/',
  },
};

const writtenSamples = Object.entries(NODE_RECORD_SAMPLES).map(([name, sample]) => ({
  ...sample,
  ...WRITINGS[name as keyof typeof WRITINGS],
}));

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
