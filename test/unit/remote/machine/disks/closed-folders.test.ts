import { chmodSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { CompiledHost, MountedFolder } from '#compiler/contract/cluster-json.ts';
import { probesForMachineChecks } from '#deploy/diagnose/machine-checks.ts';
import { evaluateCondition } from '#deploy/planner/conditions/condition.ts';
import { foldersToClose, OPEN_FOLDER_CONDITIONS } from '#deploy/planner/conditions/open-folders.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { machineFixCommand } from '#deploy/remote/machine/machines/make-change.ts';
import {
  parseObservedMachine,
  readMachineStateCommand,
} from '#deploy/remote/machine/observation/observation.ts';
import { parseProbeAnswer, probeCommand } from '#deploy/remote/machine/observation/probe.ts';
import type { SessionOperation } from '#deploy/remote/machine/session/requests.ts';
import { openMachineSession } from '#deploy/remote/machine/session/session.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import { wellMachine } from '../../../planner/conditions/examined.ts';
import {
  BE_DIGEST,
  cluster,
  describeOnMachines,
  FE_DIGEST,
  HOST_DIGEST,
  Machine,
  shells,
} from '../machine.ts';

describeOnMachines(shells, 'the folders of nodes and other accounts, with', shell => {
  let machine: Machine;
  let host: CompiledHost;

  /** Paths of this suite are relative to the machine's root, and `deploy` is its deploy_dir. */
  const at = (path: string): string => join(machine.root, path);
  const folder = (use: MountedFolder['use'], path: string): MountedFolder => ({
    use,
    host: at(path),
    container: `/opt/starrocks/${use}`,
  });
  const openOnes = (...paths: readonly string[]): string[] =>
    paths.filter(path => statSync(at(path)).mode & 0o007);

  /** Creates files, and folders for paths that end with a slash, which every account may read. */
  function create(...paths: readonly string[]): void {
    for (const path of paths) {
      mkdirSync(path.endsWith('/') ? at(path) : dirname(at(path)), { recursive: true });
      if (!path.endsWith('/')) writeFileSync(at(path), '');
      for (let parent = dirname(`${path}x`); parent !== '.'; parent = dirname(parent))
        chmodSync(at(parent), 0o755);
    }
  }

  beforeEach(() => {
    machine = new Machine(shell, { commands: 'all' });
    const { fe, be } = machine.host;
    const ofFe = [
      folder('meta', 'disk/meta'),
      folder('state-copy', 'disk/meta.state'),
      folder('log', 'logs'),
    ];
    const ofBe = [
      folder('storage', 'disk/be'),
      folder('spill', 'spill'),
      folder('state-copy', 'deploy/data/be/state'),
    ];
    host = {
      ...machine.host,
      fe: fe && { ...fe, folders: ofFe },
      be: be.map(one => ({ ...one, folders: ofBe })),
    };
  });

  afterEach(() => machine.remove());

  async function run(...operations: readonly SessionOperation[]): Promise<void> {
    const session = await openMachineSession(machine.connection(), host, {
      cluster,
      filesByPath: machine.files,
      lockOwner: { run: 'run 1', actor: 'me', commit: 'abc' },
      repository: 'us/here',
      secrets: [],
      counters: newSshCounters(),
      cachedFacts: {
        clock_skew_ms: 0,
        docker: knownValue({ engine_version: '28.5.2', compose_version: '2.40.0' }),
        image_ids_by_reference: {},
      },
    });
    try {
      await session.lock();
      for (const operation of operations) await session.run(operation);
    } finally {
      await session.close();
    }
  }

  const deploy = (): Promise<void> =>
    run(
      { kind: 'stage', host: host.address, digest: HOST_DIGEST },
      { kind: 'writeState', host: host.address, peers: ['10.0.0.1'] },
      ...(host.fe === null ? [] : [activate('starrocks-fe', FE_DIGEST)]),
      activate('starrocks-be', BE_DIGEST),
    );

  const activate = (
    service: 'starrocks-fe' | 'starrocks-be',
    digest: string,
  ): SessionOperation => ({
    kind: 'activate',
    host: host.address,
    service,
    expected_digest: null,
    digest,
  });

  const NODE_FOLDERS = [
    'disk/meta',
    'disk/meta.state',
    'logs',
    'disk/be',
    'spill',
    'deploy/data/be/state',
  ];
  const STATE_FOLDERS = ['deploy/state/fe', 'deploy/state/be', 'deploy/state/history'];

  /** The machine as an earlier version has left it, without a record of its own paths. */
  const createOlderCluster = (): void =>
    create(
      ...[
        'deploy/docker-compose.yml',
        'deploy/.staged/',
        'deploy/state/deployed.json',
        'deploy/state/history/a.json',
      ],
      ...[
        'deploy/state/fe/member',
        'deploy/state/be/member',
        'deploy/data/be/state/member',
        'disk/meta.state/member',
      ],
      ...[
        'disk/meta/bdb/0.jdb',
        'disk/meta/image/VERSION',
        'logs/fe.audit.log.20270101-1',
        'logs/fe.log',
      ],
      ...['disk/be/cluster_id', 'disk/be/data/0/', 'spill/data/'],
    );

  describe('a deploy', () => {
    it('closes deploy_dir and every folder of a new node, and no parent', async () => {
      create('disk/lost+found/', 'disk/be/lost+found/');
      await deploy();
      expect(
        openOnes('deploy', ...NODE_FOLDERS, ...STATE_FOLDERS, 'deploy/data/fe/plugins', 'disk'),
      ).toEqual(['disk']);
    });

    it('leaves open what a BE with `run_as` must pass through or read', async () => {
      host = { ...host, fe: null };
      await deploy();
      const needed = ['deploy/state', 'deploy/state/fe', 'deploy/conf/be'];
      expect(openOnes('deploy', 'deploy/data/be/state', ...needed)).toEqual(needed);
    });

    it("closes no folder with somebody else's files, but its own folders in it", async () => {
      create('deploy/notes.txt', 'disk/be/theirs/', 'logs/syslog');
      await deploy();
      const shared = ['deploy', 'disk/be', 'disk/be/theirs', 'logs'];
      expect(openOnes(...shared, 'disk/be/data', 'disk/be/meta', ...STATE_FOLDERS)).toEqual(shared);
    });

    it('keeps the rights of the group of a prepared folder', async () => {
      create('logs/');
      chmodSync(at('logs'), 0o2775);
      await deploy();
      expect(statSync(at('logs')).mode & 0o777).toBe(0o770);
    });

    it('leaves an empty folder with the sticky bit open, because other accounts write there too', async () => {
      create('spill/');
      chmodSync(at('spill'), 0o1777);
      await deploy();
      expect(openOnes(...NODE_FOLDERS)).toEqual(['spill']);
    });

    it('does not take the folders of an existing cluster for new ones, even if its containers are gone', async () => {
      createOlderCluster();
      await deploy();
      const all = ['deploy', ...NODE_FOLDERS, ...STATE_FOLDERS];
      expect(openOnes(...all)).toEqual(all);
    });

    it('closes the new state folder of a node whose container had none, as an adopted one', async () => {
      machine.container('starrocks-be', BE_DIGEST, { running: false });
      create('deploy/docker-compose.yml');

      await deploy();

      expect(openOnes('deploy/state/be')).toEqual([]);
    });

    it('closes the new metadata folder of an FE that rejoins', async () => {
      await deploy();
      rmSync(join(machine.fake, 'box/starrocks-fe'), { recursive: true, force: true });
      await run({ kind: 'asideMetadata', host: host.address, reason: 'rejoin' });
      expect(openOnes('disk/meta')).toEqual([]);
    });
  });

  describe('a deploy to an older cluster', () => {
    beforeEach(() => {
      createOlderCluster();
      create('deploy/starrocks-fe.env', 'deploy/starrocks-be.env');
      writeFileSync(at('deploy/state/deployed.json'), '{}');
    });

    const observe = async (): Promise<ObservedMachine> =>
      parseObservedMachine(
        host,
        cluster,
        await machine.exec(readMachineStateCommand(host)),
        Date.now(),
      );

    /** Closes what a plan would, and returns what the next plan would close. */
    async function closeData(): Promise<string[]> {
      await run({
        kind: 'closeFolders',
        host: host.address,
        folders: foldersToClose(host, await observe()),
      });
      return foldersToClose(host, await observe());
    }

    it('closes data, state and copies of the metadata, but neither the logs nor the way to them', async () => {
      const copy = 'disk/meta.copy-20270101T000000Z-4.1.8';
      create(`${copy}/image/VERSION`, 'earlier-logs/fe.log');
      writeFileSync(at('deploy/state/own-paths'), `${at('logs')}/\n${at('earlier-logs')}/\n`);

      expect(await closeData()).toEqual([]);
      const others = ['deploy', 'deploy/state', 'disk', 'earlier-logs'];
      expect(openOnes(...others, ...NODE_FOLDERS, ...STATE_FOLDERS, copy)).toEqual([
        ...others,
        'logs',
      ]);
    });

    it.each([
      ["somebody else's files", 'disk/be/theirs/', ''],
      ['logs, although we have made it', 'disk/be/log/', 'disk/be/'],
    ])('leaves a folder with %s', async (_, content, recorded) => {
      create(content);
      writeFileSync(at('deploy/state/own-paths'), `${at(recorded)}\n`);
      expect(await closeData()).toEqual([]);
      expect(openOnes('disk/be', 'disk/meta')).toEqual(['disk/be']);
    });

    it.each(['isLent', 'hasOtherUser'])(
      'leaves a folder whose user it would lock out: %s',
      async reason => {
        const { open_folders = [], ...observed } = await observe();
        const inUse = open_folders.map(one => ({ ...one, [reason]: one.path !== at('spill') }));
        expect(foldersToClose(host, { ...observed, open_folders: inUse })).toEqual([at('spill')]);
      },
    );

    it('ends although a file system has no modes', async () => {
      machine.fakeCommand('chmod', 'exit 0');
      expect(await closeData()).toEqual([]);
      expect(openOnes('disk/meta')).toEqual(['disk/meta']);
    });
  });

  describe('`doctor`', () => {
    const deployed: Partial<ObservedMachine> = {
      last_deploy: { cluster: cluster.cluster, repository: '', commit: '', run: '', time: '' },
      file_hashes: { 'starrocks-fe.env': '', 'starrocks-be.env': '' },
    };

    /** Returns the results for our own folders, and for shared ones. */
    async function examine(seen = deployed) {
      const observed = { ...wellMachine(), ...seen };
      const fleet = {
        desired: { ...cluster, hosts: [host] },
        machines: new Map([[host.address, observed]]),
      };
      const questions = probesForMachineChecks(host, fleet).filter(
        ({ kind }) => kind === 'machine',
      );
      const probeAnswer = parseProbeAnswer(
        questions,
        (await machine.exec(probeCommand(questions))).stdout,
      );
      return OPEN_FOLDER_CONDITIONS.map(one =>
        evaluateCondition(one, { host, machine: observed, fleet, probeAnswer }),
      );
    }

    const levels = async (seen = deployed) => (await examine(seen)).map(result => result?.level);

    async function fix(): Promise<void> {
      const [own] = await examine();
      for (const change of own?.changes ?? [])
        expect((await machine.exec(machineFixCommand(change))).exitCode).toBe(0);
    }

    it('finds nothing after a first deploy', async () => {
      await deploy();
      expect(await levels()).toEqual(['ok', 'ok']);
    });

    it('finds nothing before a first deploy', async () => {
      create('deploy/', 'disk/be/', 'logs/syslog');
      expect(await levels({})).toEqual(['ok', 'ok']);
    });

    it('lists and closes the folders of an older cluster, with their copies', async () => {
      const copies = [
        'disk/meta.copy-20270101T000000Z-4.1.8',
        'disk/meta.aside-20270101T000000Z-rejoin',
        'old.moved',
      ];
      createOlderCluster();
      create(...copies.map(copy => `${copy}/image/VERSION`));
      writeFileSync(at('deploy/state/own-paths'), `${at('old.moved')}/\n`);
      const all = ['deploy', ...NODE_FOLDERS, ...STATE_FOLDERS, ...copies];

      const [own, shared] = await examine();
      expect([own?.level, shared?.level]).toEqual(['warn', 'ok']);
      expect(
        own?.alsoDoes
          ?.split(/,? /)
          .filter(word => word.startsWith('/'))
          .toSorted(),
      ).toEqual(all.map(at).toSorted());

      await fix();
      expect(openOnes(...all, 'disk', 'deploy/state')).toEqual(['disk', 'deploy/state']);
      expect(await levels()).toEqual(['ok', 'ok']);
    });

    it("leaves a folder with somebody else's files to a person", async () => {
      createOlderCluster();
      create('deploy/data/theirs/', 'logs/my; log', 'reused/theirs');
      writeFileSync(at('deploy/state/own-paths'), `${at('reused')}/\n`);

      await fix();
      expect(openOnes('deploy', 'reused', ...NODE_FOLDERS)).toEqual(['deploy', 'reused', 'logs']);
      const [own, shared] = await examine();
      expect(own?.level).toBe('ok');
      expect(shared).toMatchObject({
        level: 'warn',
        command: `sudo chmod o= ${at('deploy')} ${at('logs')}`,
      });
      expect(shared?.changes).toBeUndefined();
    });

    it("closes our folders in a deploy_dir with somebody else's files, and warns of that deploy_dir", async () => {
      const [meta, copy] = [
        'deploy/data/fe/meta',
        'deploy/data/fe/meta.copy-20270101T000000Z-4.1.8',
      ];
      host = {
        ...host,
        fe: host.fe && {
          ...host.fe,
          folders: [folder('meta', meta), folder('log', 'deploy/log/fe')],
        },
      };
      createOlderCluster();
      create(
        'deploy/notes.txt',
        `${meta}/bdb/0.jdb`,
        `${copy}/image/VERSION`,
        'deploy/log/fe/fe.audit.log',
      );

      await fix();

      expect(openOnes('deploy', meta, copy, 'deploy/log/fe', ...STATE_FOLDERS)).toEqual(['deploy']);
      const [own, shared] = await examine();
      expect([own?.level, shared?.level, shared?.command]).toEqual([
        'ok',
        'warn',
        `sudo chmod o= ${at('deploy')}`,
      ]);
    });

    it('closes a folder that a deploy has made, whatever it holds now', async () => {
      createOlderCluster();
      create('logs/heap.hprof');
      writeFileSync(at('deploy/state/own-paths'), `${at('logs')}/\n`);
      await fix();
      expect(openOnes('logs')).toEqual([]);
    });

    it('does not close the list of FEs on a machine without an FE, which a BE with `run_as` reads', async () => {
      host = { ...host, fe: null };
      await deploy();
      expect(await levels()).toEqual(['ok', 'ok']);
    });

    it('does not lock out an SSH user who is neither root nor the owner', async () => {
      createOlderCluster();
      machine.fakeCommand('id', 'echo 4711');
      const [own] = await examine();
      expect([own?.level, own?.changes]).toEqual(['unknown', undefined]);
    });
  });
});
