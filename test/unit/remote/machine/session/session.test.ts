import { execFileSync, spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { Duplex, Transform } from 'node:stream';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { DeployError } from '#deploy/base/error.ts';
import { loadRecordOf, loadRecordText } from '#deploy/planner/world/loads/load-record.ts';
import {
  type SettingsOverriddenForUpgrade,
  UPGRADE_SETTING_NAMES,
} from '#deploy/planner/world/releases/upgrade-overrides.ts';
import {
  type CachedMachineFacts,
  parseObservedMachine,
  readMachineStateCommand,
} from '#deploy/remote/machine/observation/observation.ts';
import historyScript from '#deploy/remote/machine/records/history.sh';
import { splitAuditRecords } from '#deploy/remote/machine/records/history.ts';
import type { SessionOperation } from '#deploy/remote/machine/session/requests.ts';
import {
  type MachineSession,
  openMachineSession,
  SESSION_SCRIPT,
} from '#deploy/remote/machine/session/session.ts';
import type { SshConnection } from '#deploy/remote/ssh/connection.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import unlockScript from '#deploy/run/machines/unlock.sh';
import { emptyWorld } from '../../../planner/plan/worlds.ts';
import { hostileTexts } from '../../../planner/review/hostile.ts';
import { problemOf } from '../../../problem-of.ts';
import {
  BE_DIGEST,
  cluster,
  describeOnMachines,
  FE_DIGEST,
  HOST_DIGEST,
  Machine,
  sha256,
  shells,
} from '../machine.ts';

const seenBefore: CachedMachineFacts = {
  clock_skew_ms: 0,
  docker: knownValue({ engine_version: '28.5.2', compose_version: '2.40.0' }),
  image_ids_by_reference: {},
};

/** What a run that no test asks about brings along. */
const nobodys = (files: Machine['files']) => ({
  cluster,
  filesByPath: files,
  lockOwner: { run: '', actor: '', commit: '' },
  repository: '',
  secrets: [],
  counters: newSshCounters(),
  cachedFacts: seenBefore,
});

const hostile = `it's "$(touch pwned)" \`id\` -n é 漢 \\ * 
new line`;

type OnHost = SessionOperation;
const at = '127.0.0.77';
const stage: OnHost = { kind: 'stage', host: at, digest: HOST_DIGEST };
const activate = (
  service: 'starrocks-fe' | 'starrocks-be',
  expects: string | null = null,
): OnHost => ({
  kind: 'activate',
  host: at,
  service,
  expected_digest: expects,
  digest: service === 'starrocks-fe' ? FE_DIGEST : BE_DIGEST,
});

const machines: Machine[] = [];
const sessions: MachineSession[] = [];
afterEach(async () => {
  await Promise.all(sessions.splice(0).map(session => session.close()));
  for (const machine of machines.splice(0)) machine.remove();
});

function machine(...given: ConstructorParameters<typeof Machine>): Machine {
  const made = new Machine(...given);
  machines.push(made);
  return made;
}

async function session(
  on: Machine,
  more: { run?: string; silenceSeconds?: number; before?: CachedMachineFacts } = {},
  host = on.host,
): Promise<MachineSession> {
  const opened = await openMachineSession(on.connection(), host, {
    cluster,
    filesByPath: on.files,
    lockOwner: { run: more.run ?? 'run 1', actor: 'me', commit: 'abc' },
    repository: 'us/here',
    secrets: ['hunter22'],
    counters: newSshCounters(),
    cachedFacts: more.before ?? seenBefore,
    ...(more.silenceSeconds === undefined ? {} : { idleLimitSeconds: more.silenceSeconds }),
  });
  sessions.push(opened);
  return opened;
}

async function locked(on: Machine, host = on.host): Promise<MachineSession> {
  const opened = await session(on, {}, host);
  expect(await opened.lock()).toMatchObject({ locked: true });
  return opened;
}

/** A machine whose answers come only when what is asked after them was sent: whoever waits for one first, waits for ever. */
function tardy(on: Machine, after: Readonly<Record<string, string>>) {
  const sent: string[] = [];
  const heard = new EventEmitter();
  const up = () =>
    new Transform({
      transform: (chunk: Buffer, _encoding, done) => {
        sent.push(
          ...[...chunk.toString().matchAll(/(?:^|\.)([a-z]+) \d+ \d+\n/gi)].map(
            ([, op = '']) => op,
          ),
        );
        heard.emit('more');
        done(null, chunk);
      },
    });
  const down = () =>
    new Transform({
      transform: (chunk: Buffer, _encoding, done) => {
        const [answered = ''] = headOf(chunk.toString()).slice(1);
        const wanted = after[answered];
        const look = () => {
          if (wanted !== undefined && !sent.includes(wanted)) return void heard.once('more', look);
          done(null, chunk);
        };
        look();
      },
    });
  const open: SshConnection['open'] = async command => {
    const { stream, stderr } = await on.connection().open(command);
    const [asking, answering] = [up(), down()];
    asking.pipe(stream).pipe(answering);
    // @ts-expect-error Node documents a pair of its own streams here, but its types have only web streams.
    return { stream: Duplex.from({ readable: answering, writable: asking }), stderr };
  };
  return { connection: { ...on.connection(), open }, sent: () => sent };
}

/** Nonce, operation and exit code of an answer. */
function headOf(answer: string): string[] {
  const line = answer.trim();
  const head = line.startsWith('= ')
    ? line.slice(2)
    : Buffer.from(line, 'base64').toString('utf8', 0, 64);
  return head.trimEnd().split(' ');
}

describeOnMachines(shells, "a deploy's shell session on a machine with", shell => {
  describe('uploading', () => {
    it('puts the files into a staging folder, and leaves the files in use untouched', async () => {
      const m = machine(shell);
      const s = await locked(m);
      await s.run(stage);
      expect(m.tree()).toEqual(
        m.host.files.map(file => `.staged/${HOST_DIGEST}/${file.path}`).sort(),
      );
      expect(m.read(`.staged/${HOST_DIGEST}/conf/fe/fe.conf`)).toBe('http_port = 8030\n');
    });

    it('can be repeated, and repairs a damaged staging folder', async () => {
      const m = machine(shell);
      const s = await locked(m);
      await s.run(stage);
      const before = m.tree();
      await s.run(stage);
      writeFileSync(join(m.deploy, '.staged', HOST_DIGEST, '.env'), 'spoilt');
      await s.run(stage);
      expect(m.tree()).toEqual(before);
      expect(m.read(`.staged/${HOST_DIGEST}/.env`)).toBe('FE_IMAGE=x\n');
    });

    it('refuses an upload that arrived damaged, and does not list it as staged', async () => {
      const m = machine(shell);
      m.files.set('.env', Buffer.from('damaged on the way'));
      const s = await locked(m);
      expect((await problemOf(s.run(stage))).detail?.join()).toMatch(/arrived damaged/);
      expect((await s.observe()).staged_digests).toEqual([]);
    });

    it('does not ask Docker for its version again if it is cached, and asks if it is not', async () => {
      const m = machine(shell);
      const asked = () => m.calls.filter(call => /^version|^compose.version/.test(call)).length;
      expect((await (await session(m)).observe()).docker).toEqual(seenBefore.docker);
      expect(asked()).toBe(0);
      const unseen = await session(m, {
        before: {
          clock_skew_ms: 0,
          docker: unknownWithReason('its daemon is not running'),
          image_ids_by_reference: {},
        },
      });
      expect((await unseen.observe()).docker).toEqual(seenBefore.docker);
      expect(asked()).toBe(2);
    });

    it('does not inspect an image again that is cached as present, but does inspect a missing one', async () => {
      const m = machine(shell);
      m.set('pulled', '');
      const [fe, be] = ['starrocks/fe-ubuntu:3.3.18', 'starrocks/be-ubuntu:3.3.18'] as const;
      const s = await session(m, {
        before: { ...seenBefore, image_ids_by_reference: { [fe]: 'sha256:seen', [be]: null } },
      });
      expect((await s.observe()).image_ids_by_reference).toEqual({
        [fe]: 'sha256:seen',
        [be]: `sha256:${be}`,
      });
      expect(m.calls.filter(call => call.startsWith('image'))).toEqual([
        `image|inspect|--format|{{.Id}}|${be}|`,
      ]);
    });

    it.each([
      ['clears those of earlier deploys away when there are many, but not young ones', 6, 3],
      ['leaves a few where they are', 5, 5],
    ])('checks for old staging folders, and %s', async (_, there, stay) => {
      const m = machine(shell);
      const names = Array.from({ length: there }, (_one, at) => sha256(`upload ${at}`));
      for (const name of names) mkdirSync(join(m.deploy, '.staged', name), { recursive: true });
      for (const old of names.slice(3))
        utimesSync(join(m.deploy, '.staged', old), new Date(0), new Date(0));
      await (await locked(m)).run(stage);
      expect(readdirSync(join(m.deploy, '.staged')).sort()).toEqual(
        [HOST_DIGEST, ...names.slice(0, stay)].sort(),
      );
    });
  });

  describe('activating a service', () => {
    it('installs its files and the shared ones, writes the deploy marker, and starts only that service', async () => {
      const m = machine(shell);
      m.set('next', FE_DIGEST);
      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-fe'));
      expect(m.tree().filter(path => !path.startsWith('.staged/'))).toEqual([
        '.env',
        'conf/fe/fe.conf',
        'docker-compose.yml',
        'run/bin/fe-entrypoint.sh',
        'state/definitions',
        'state/deployed.json',
        'state/own-paths',
      ]);
      expect(JSON.parse(m.read('state/deployed.json') ?? '')).toMatchObject({
        cluster: 'analytics',
        repository: 'us/here',
        commit: 'abc',
        run: 'run 1',
      });
      expect(m.changes).toEqual([
        `compose|--project-directory|${m.deploy}|up|-d|--no-deps|--pull|never|starrocks-fe|`,
      ]);
    });

    it('does nothing if the wanted container already runs', async () => {
      const m = machine(shell);
      m.container('starrocks-fe', FE_DIGEST);
      const s = await locked(m);
      await s.run(activate('starrocks-fe', sha256('old')));
      expect(m.changes).toEqual([]);
    });

    it('replaces a container that mounts all of state/, and leaves the deploy marker as it is', async () => {
      const m = machine(shell);
      m.container('starrocks-be', BE_DIGEST, {
        mounts: `/opt/starrocks/run/state ${m.deploy}/state\n`,
      });
      m.set('next', BE_DIGEST);
      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-be', BE_DIGEST));
      expect(m.changes).toEqual([expect.stringMatching(/^compose.*\|up\|-d\|.*starrocks-be\|$/)]);
      expect(m.read('state/deployed.json')).toBeNull();
    });

    it('tells each BE the FEs of its machine and the ids of the other members, but follows no link', async () => {
      const m = machine(shell);
      const records = {
        'fe/peers': '10.0.0.3',
        'fe/secrets': 'A=b',
        'be-3/starrocks-ha.owner': 'retired',
      };
      const members = ['be', 'be-1', 'be-2'].map(name => [`${name}/member`, '7']);
      const owners = ['be', 'be-1'].map(name => [`${name}/starrocks-ha.owner`, `id-of-${name}\n`]);
      for (const [path, text = ''] of [...Object.entries(records), ...members, ...owners])
        m.set(`../deploy/state/${path}`, text);
      symlinkSync('../fe/secrets', join(m.deploy, 'state/be-2/starrocks-ha.owner'));
      m.set('next', BE_DIGEST);

      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-be'));
      expect(m.read('state/be/neighbours')).toBe('peer 10.0.0.3\nowner id-of-be-1\n');

      await s.run({ kind: 'writeState', host: at, peers: ['10.0.0.4'] });
      expect(m.read('state/be-1/neighbours')).toBe('peer 10.0.0.4\nowner id-of-be\n');

      rmSync(join(m.deploy, 'state/be-1/member'));
      await s.run({
        kind: 'restart',
        host: at,
        service: 'starrocks-be',
        expected_digest: BE_DIGEST,
      });
      expect(m.read('state/be/neighbours')).toBe('peer 10.0.0.4\n');
    });

    it('writes no file to which a container has put a link into its state', async () => {
      const m = machine(shell);
      m.set('../deploy/state/be/member', '7');
      m.set('../deploy/state/fe/member', '7');
      m.set('program', 'ours');
      for (const path of ['fe/peers', 'be/neighbours'])
        symlinkSync(join(m.fake, 'program'), join(m.deploy, `state/${path}.starrocks-ha-new`));

      await (await locked(m)).run({ kind: 'writeState', host: at, peers: ['10.0.0.4'] });
      expect([m.said('program'), m.read('state/be/neighbours')]).toEqual([
        'ours',
        'peer 10.0.0.4\n',
      ]);
    });

    it('unpauses a paused container, which Docker shows as running', async () => {
      const m = machine(shell);
      m.container('starrocks-fe', FE_DIGEST);
      const s = await locked(m);
      await s.run(activate('starrocks-fe', FE_DIGEST));
      expect(m.calls).toContain('unpause|starrocks-fe|');
    });

    it("keeps the machine's environment variables from overriding .env or the Compose file", async () => {
      const m = machine(shell);
      Object.assign(m.variables, {
        FE_IMAGE: 'theirs',
        COMPOSE_FILE: '/theirs.yml',
        DOCKER_HOST: 'unix:///x',
      });
      m.set('next', FE_DIGEST);
      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-fe'));
      const variables = readFileSync(join(m.fake, 'variables'), 'utf8');
      expect(variables).toContain('DOCKER_HOST');
      expect(variables).not.toMatch(/FE_IMAGE|COMPOSE_FILE|theirs/);
    });

    it('starts the same container again if it is stopped', async () => {
      const m = machine(shell);
      m.container('starrocks-fe', FE_DIGEST, { running: false });
      m.set('next', FE_DIGEST);
      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-fe', FE_DIGEST));
      expect(m.changes).toHaveLength(1);
    });

    it.each([
      ['another container than was seen', sha256('seen'), sha256('found'), 'E_SWAP'],
      ['a container where none was seen', null, sha256('found'), 'E_SWAP'],
      ['none where one was seen', sha256('seen'), null, 'E_SWAP'],
      ['a container of somebody else', null, '', 'E_NAME_TAKEN'],
    ])('refuses if it finds %s, and installs no file', async (_, expects, found, code) => {
      const m = machine(shell);
      if (found !== null) m.container('starrocks-fe', found);
      const s = await locked(m);
      await s.run(stage);
      expect((await problemOf(s.run(activate('starrocks-fe', expects)))).code).toBe(code);
      expect(m.changes).toEqual([]);
      expect(m.read('.env')).toBeNull();
    });

    it('does not mistake an image with the service’s name for a container', async () => {
      const m = machine(shell);
      m.set('image/starrocks-fe', '');
      m.set('next', FE_DIGEST);
      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-fe'));
      expect(m.changes).toHaveLength(1);
    });

    it('refuses to mount another data folder than the container has', async () => {
      const m = machine(shell);
      const old = sha256('old');
      const mounts = `/opt/starrocks/be/storage /disk1/be\n/opt/starrocks/be/storage-1 ${m.deploy}/data/be/second\n`;
      m.container('starrocks-be', old, { mounts });
      const s = await locked(m);
      await s.run(stage);
      const refused = await problemOf(s.run(activate('starrocks-be', old)));
      expect(refused.code).toBe('E_DATA_MOVED');
      expect(refused.detail?.join()).toContain(
        `lies in /disk1/be, and ${m.deploy}/data/be/storage`,
      );
      expect(m.changes).toEqual([]);
    });

    describe('of a BE from which disks are removed', () => {
      const old = sha256('old');
      /** Its container has two disks beside the two of cluster.yaml. */
      async function withDisks(disks: readonly string[]) {
        const m = machine(shell);
        const first = `/opt/starrocks/be/storage ${m.deploy}/data/be/storage`;
        const others = disks.map(
          (disk, at) => `/opt/starrocks/be/storage-${at + 2} ${m.root}/${disk}`,
        );
        m.container('starrocks-be', old, { mounts: `${[first, ...others].join('\n')}\n` });
        m.set('next', BE_DIGEST);
        for (const disk of disks) mkdirSync(join(m.root, disk, 'data/7'), { recursive: true });
        for (const disk of disks) writeFileSync(join(m.root, disk, 'cluster_id'), '12345-3.3.18');
        const s = await locked(m);
        await s.run(stage);
        return { m, activated: () => s.run(activate('starrocks-be', old)) };
      }

      it('keeps the removed disks that hold no tablets, and marks them as retired', async () => {
        const { m, activated } = await withDisks(['disk2', 'disk3']);
        await activated();
        expect(m.changes.map(words => words.split('|')[0])).toEqual(['stop', 'compose']);
        for (const disk of ['disk2', 'disk3']) {
          expect(JSON.parse(readFileSync(join(m.root, `${disk}.retired`), 'utf8'))).toMatchObject({
            cluster: 'analytics',
          });
          expect(readdirSync(join(m.root, disk))).toEqual(['cluster_id', 'data']);
        }
      });

      it.each([
        ['in which a tablet is', (disk: string) => mkdirSync(join(disk, 'data/7/10042'))],
        ['that is not mounted', (disk: string) => renameSync(disk, `${disk}.elsewhere`)],
        ['that no BE has made', (disk: string) => rmSync(join(disk, 'cluster_id'))],
      ])('refuses to remove a disk %s, and touches nothing', async (_, happens) => {
        const { m, activated } = await withDisks(['disk2', 'disk3']);
        happens(join(m.root, 'disk3'));
        const refused = await problemOf(activated());
        expect([refused.code, refused.detail?.join()]).toEqual([
          'E_DATA_MOVED',
          expect.stringContaining(`${m.root}/disk3`),
        ]);
        expect([m.changes, m.read('.env')]).toEqual([[], null]);
      });

      it('starts the old container again if a tablet arrives on a removed disk at the last moment', async () => {
        const { m, activated } = await withDisks(['disk2']);
        m.set('comes', join(m.root, 'disk2/data/7/10042'));
        expect((await problemOf(activated())).code).toBe('E_DATA_MOVED');
        expect(m.changes.map(words => words.split('|')[0])).toEqual(['stop', 'start']);
        expect([m.read('.env'), existsSync(join(m.root, 'disk2.retired'))]).toEqual([null, false]);
      });
    });

    it('copies the Java UDF jars out of the old container, only once', async () => {
      const m = machine(shell);
      const old = sha256('old');
      m.container('starrocks-be', old);
      m.set('next', BE_DIGEST);
      m.set('box/starrocks-be/opt/starrocks/be/lib/udf/24/24.abc.jar', 'jar');
      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-be', old));
      expect(m.read('state/be/udf/24/24.abc.jar')).toBe('jar');
      m.container('starrocks-be', old);
      await s.run(activate('starrocks-be', old));
      expect(m.calls.filter(call => call.startsWith('cp|'))).toHaveLength(1);
    });

    it('replaces a container that has no Java UDF folder, and saves no jars', async () => {
      const m = machine(shell);
      const old = sha256('old');
      m.container('starrocks-be', old);
      m.set('next', BE_DIGEST);
      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-be', old));
      expect(m.tree().filter(path => path.includes('udf'))).toEqual([]);
    });

    it('replaces the container if the data folders are unchanged', async () => {
      const m = machine(shell);
      const old = sha256('old');
      m.container('starrocks-be', old, {
        mounts: `/opt/starrocks/be/storage ${m.deploy}/data/be/storage\n/x /y\n`,
      });
      m.set('next', BE_DIGEST);
      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-be', old));
      expect(m.changes).toHaveLength(1);
    });

    it('changes no file when one of them cannot be written', async () => {
      const m = machine(shell);
      const s = await locked(m);
      await s.run(stage);
      writeFileSync(join(m.deploy, '.env'), 'old\n');
      writeFileSync(join(m.deploy, 'run'), 'a file where a folder belongs');
      expect((await problemOf(s.run(activate('starrocks-fe')))).message).toContain(
        'no file was changed',
      );
      expect(m.read('.env')).toBe('old\n');
      expect(m.tree().filter(path => path.endsWith('-new'))).toEqual([]);
      expect(m.changes).toEqual([]);
    });

    it('says what is missing when the upload is not there', async () => {
      const m = machine(shell);
      expect((await problemOf((await locked(m)).run(activate('starrocks-fe')))).message).toContain(
        'is missing',
      );
    });

    it('binds a new container to its NUMA nodes before it starts', async () => {
      const m = machine(shell);
      const be = m.host.be.map(one => ({ ...one, memory_nodes: '0,2-3' }));
      m.set('next', BE_DIGEST);
      const s = await locked(m, { ...m.host, be });
      await s.run(stage);
      await s.run(activate('starrocks-be'));
      const up = `compose|--project-directory|${m.deploy}|up`;
      expect(m.changes).toEqual([
        `${up}|--no-start|--no-deps|--pull|never|starrocks-be|`,
        'update|--cpuset-mems|0,2-3|starrocks-be|',
        `${up}|-d|--no-deps|--pull|never|starrocks-be|`,
      ]);
    });

    describe('the fallback of an FE', () => {
      const [LED, OTHER] = [sha256('led'), sha256('other')];
      const CONF = 'conf/fe/fe.conf';
      const SECRETS = 'state/fe/secrets';

      async function running() {
        const one = machine(shell);
        const opened = await locked(one);
        await opened.run(stage);
        const put = (path: string, text: string) => {
          mkdirSync(dirname(join(one.deploy, path)), { recursive: true });
          writeFileSync(join(one.deploy, path), text);
        };
        put('docker-compose.yml', `source: ./${SECRETS}\n`);
        put(SECRETS, 'SECRET_A=replaced\n');

        /** Replaces a container that has this digest and this conf, by one that needs no secrets. */
        const redefine = async (digest: string, conf: string, leader_digest?: string) => {
          put(CONF, conf);
          one.container('starrocks-fe', digest);
          one.set('next', FE_DIGEST);
          await opened.run({
            ...activate('starrocks-fe', digest),
            ...(leader_digest && { leader_digest }),
          });
          rmSync(join(one.deploy, SECRETS), { force: true });
        };
        const fallBack = async (leader_digest: string, through = opened) => {
          one.set('next', LED);
          await through.run({ kind: 'fallBack', host: at, service: 'starrocks-fe', leader_digest });
          return [one.said('box/starrocks-fe/digest')?.trim(), one.read(CONF)];
        };
        return { one, opened, redefine, fallBack };
      }
      const UNTOUCHED = [FE_DIGEST, 'http_port = 8030\n'];

      it('gets the files and secrets from before the first change under that leader', async () => {
        const { one, redefine, fallBack } = await running();
        await redefine(LED, 'has led', LED);
        await redefine(OTHER, 'has never led', LED);
        expect(one.tree().filter(path => one.read(path)?.includes('SECRET_A'))).toEqual([]);

        expect(await fallBack(LED)).toEqual([LED, 'has led']);
        expect(one.read(SECRETS)).toBe('SECRET_A=replaced\n');
      });

      it('ignores a copy that was made under another leader', async () => {
        const { redefine, fallBack } = await running();
        await redefine(LED, 'has led', LED);
        expect(await fallBack(OTHER)).toEqual(UNTOUCHED);
      });

      it('does not return across a change that an FE cannot take back', async () => {
        const { redefine, fallBack } = await running();
        await redefine(LED, 'has led', LED);
        await redefine(OTHER, 'of the earlier release');
        expect(await fallBack(LED)).toEqual(UNTOUCHED);
      });

      it('does not return to a definition whose secrets an earlier run has deleted', async () => {
        const { one, opened, redefine, fallBack } = await running();
        await redefine(LED, 'has led', LED);
        await opened.close();
        expect(await fallBack(LED, await locked(one))).toEqual(UNTOUCHED);
      });
    });

    it('creates a lost container from the files in place, starts none, and replaces none', async () => {
      const m = machine(shell);
      const be = m.host.be.map(one => ({ ...one, memory_nodes: '1' }));
      const s = await locked(m, { ...m.host, be });
      const lost = { kind: 'recreate', host: at, image: 'old', digest: BE_DIGEST } as const;
      m.container('starrocks-fe', FE_DIGEST);
      m.set('next', BE_DIGEST);

      await s.run({ ...lost, service: 'starrocks-fe' });
      await s.run({ ...lost, service: 'starrocks-be' });

      expect(m.changes).toEqual([
        `compose|--project-directory|${m.deploy}|up|--no-start|--no-deps|--pull|never|starrocks-be|`,
        'update|--cpuset-mems|1|starrocks-be|',
      ]);
    });

    const ownPaths = (m: Machine, below: string): string[] =>
      (m.read('state/own-paths') ?? '')
        .split('\n')
        .flatMap(line => line.split(`${m.deploy}/${below}`)[1] ?? []);

    it('records a missing folder as ours, and in a filled one only the missing names of the node', async () => {
      const m = machine(shell);
      mkdirSync(join(m.deploy, 'data/be/storage/data'), { recursive: true });
      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-be'));
      expect(ownPaths(m, 'data/be/second')).toEqual(['/']);
      expect(ownPaths(m, 'data/be/storage/')).toEqual([
        'meta',
        'starrocks-ha.stamp',
        'starrocks-ha.owner',
        'cluster_id',
      ]);
    });

    it.each([
      ['keeps the record of a folder that the node uses', true],
      ['forgets a folder that was filled while the node did not use it', false],
    ])('%s', async (_, isMounted) => {
      const m = machine(shell);
      const folder = join(m.deploy, 'data/fe/plugins');
      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-fe'));
      mkdirSync(join(folder, 'audit'), { recursive: true });
      m.container('starrocks-fe', FE_DIGEST, {
        running: false,
        mounts: isMounted ? `/plugins ${folder}\n` : '',
      });
      await s.run(activate('starrocks-fe', FE_DIGEST));
      expect(ownPaths(m, 'data/fe/plugins')).toEqual(isMounted ? ['/'] : []);
    });

    it('records no more of metadata that moves aside than was ours before', async () => {
      const m = machine(shell);
      mkdirSync(join(m.deploy, 'data/fe/meta/image'), { recursive: true });
      const s = await locked(m);
      await s.run(stage);
      await s.run(activate('starrocks-fe'));
      m.container('starrocks-fe', FE_DIGEST, { running: false });
      await s.run({ kind: 'asideMetadata', host: at, reason: 'rejoin' });
      expect(ownPaths(m, 'data/fe/meta.aside-')).toEqual([expect.stringMatching(/-rejoin\/bdb$/)]);
    });

    it("reports the cause from Docker's output when Compose fails", async () => {
      const m = machine(shell);
      m.set(
        'no-up',
        'Error response from daemon: error setting rlimit type 7: operation not permitted\n',
      );
      const s = await locked(m);
      await s.run(stage);
      const refused = await problemOf(s.run(activate('starrocks-fe')));
      expect(refused).toMatchObject({ code: 'E_ULIMIT', host: at, step: 'starting starrocks-fe' });
    });
  });

  it.each<[string, OnHost]>([
    ['activate', activate('starrocks-fe')],
    ['stop', { kind: 'stop', host: at, service: 'starrocks-fe', expected_digest: FE_DIGEST }],
    ['asideMetadata', { kind: 'asideMetadata', host: at, reason: 'x' }],
  ])(
    '%s fails with E_DOCKER_DOWN if Docker does not answer, instead of assuming that no container exists',
    async (_, operation) => {
      const m = machine(shell);
      const s = await locked(m);
      await s.run(stage);
      mkdirSync(join(m.deploy, 'data/fe/meta'), { recursive: true });
      for (const said of [
        'Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?',
        'failed to connect to the docker API at unix:///var/run/docker.sock; check if the path is correct and if the daemon is running: dial unix /var/run/docker.sock: connect: no such file or directory',
      ]) {
        m.set('said', `${said}\n`);
        expect((await problemOf(s.run(operation))).code).toBe('E_DOCKER_DOWN');
      }
      expect(m.read('.env')).toBeNull();
      expect(readdirSync(join(m.deploy, 'data/fe'))).toEqual(['meta']);
    },
  );

  it('refreshes files of every service and restarts none', async () => {
    const m = machine(shell);
    const s = await locked(m);
    await s.run(stage);
    await s.run({ kind: 'refresh', host: at, digest: HOST_DIGEST });
    expect(m.host.files.map(file => m.read(file.path))).toEqual([...m.files.values()].map(String));
    expect(m.read('state/deployed.json')).not.toBeNull();
    expect(m.changes).toEqual([]);
  });

  it('puts a file in place of the empty folder that Docker has created, but deletes no other folder', async () => {
    const m = machine(shell);
    for (const file of m.host.files) mkdirSync(join(m.deploy, file.path), { recursive: true });
    writeFileSync(join(m.deploy, '.env/mine'), 'kept');
    const s = await locked(m);
    await s.run(stage);
    const refresh = { kind: 'refresh', host: at, digest: HOST_DIGEST } as const;
    await expect(s.run(refresh)).rejects.toThrow('.env cannot be written');
    expect(m.read('.env/mine')).toBe('kept');

    rmSync(join(m.deploy, '.env/mine'));
    await s.run(refresh);
    expect(m.host.files.map(file => m.read(file.path))).toEqual([...m.files.values()].map(String));
  });

  describe('docker-compose.yml', () => {
    const compose = (image: string, label = '${DIGEST}') =>
      `services:\n${['fe', 'be'].map(name => `  starrocks-${name}:\n    image: ${image}-${name}\n    labels:\n      digest: ${label}\n`).join('')}`;
    const block = (text: string, service: string): string =>
      new RegExp(`  starrocks-${service}:\\n(    .*\\n)*`).exec(text)?.[0] ?? '';

    /** A machine whose containers were made from older files, and with newer ones uploaded. */
    async function updated() {
      const one = machine(shell);
      const text = Buffer.from(compose('new'));
      one.files.set('docker-compose.yml', text);
      const files = one.host.files.map(file =>
        file.path === 'docker-compose.yml' ? { ...file, sha256: sha256(text) } : file,
      );
      const host = { ...one.host, files };
      mkdirSync(one.deploy, { recursive: true });
      writeFileSync(join(one.deploy, 'docker-compose.yml'), compose('old'));
      writeFileSync(join(one.deploy, '.env'), 'DIGEST=old\n');
      // As `docker compose config` would print them.
      writeFileSync(join(one.deploy, 'config'), `name: x\n${compose('old', 'old')}`);
      const opened = await locked(one, host);
      await opened.run(stage);
      writeFileSync(
        join(one.deploy, '.staged', HOST_DIGEST, 'config'),
        `name: x\n${compose('new', 'new')}`,
      );
      return { one, opened, host, compiled: text.toString() };
    }

    it('keeps the old definitions of containers that keep running, so `docker compose up -d` restarts none', async () => {
      const { one, opened, host } = await updated();
      await opened.run({ kind: 'refresh', host: at, digest: HOST_DIGEST });
      expect(one.read('docker-compose.yml')).toBe(compose('old', 'old'));
      expect(one.read('.env')).toBe('FE_IMAGE=x\n');
      // An observation takes it for what was compiled, until somebody edits it.
      const seen = async () => (await opened.observe()).file_hashes['docker-compose.yml'];
      const compiled = host.files.find(({ path }) => path === 'docker-compose.yml')?.sha256;
      expect(await seen()).toBe(compiled);
      writeFileSync(join(one.deploy, 'docker-compose.yml'), compose('mine'));
      expect(await seen()).toBe(sha256(compose('mine')));
    });

    it.each(['docker-compose.yml', '.env'])(
      'is restored to the compiled version after somebody has edited %s',
      async path => {
        const { one, opened, compiled } = await updated();
        const refresh = { kind: 'refresh', host: at, digest: HOST_DIGEST } as const;
        await opened.run(refresh);
        writeFileSync(join(one.deploy, path), `${one.read(path)}# mine\n`);
        writeFileSync(join(one.deploy, 'config'), `name: x\n${compose('mine', 'mine')}`);
        await opened.run(refresh);
        expect([one.read('docker-compose.yml'), one.read('.env')]).toEqual([
          compiled,
          'FE_IMAGE=x\n',
        ]);
      },
    );

    it('gets the new definition of a service with its new container', async () => {
      const { one, opened, compiled } = await updated();
      one.container('starrocks-fe', sha256('old fe'));
      one.set('next', FE_DIGEST);
      await opened.run(activate('starrocks-fe', sha256('old fe')));
      const there = one.read('docker-compose.yml') ?? '';
      expect(block(there, 'fe')).toBe(block(compiled, 'fe'));
      expect(block(there, 'be')).toBe(block(compose('old', 'old'), 'be'));
      // Compose made something else of the files that are there now.
      writeFileSync(join(one.deploy, 'config'), `name: x\n${there.replaceAll('${DIGEST}', 'new')}`);
      one.container('starrocks-be', sha256('old be'));
      one.set('next', BE_DIGEST);
      await opened.run(activate('starrocks-be', sha256('old be')));
      expect(one.read('docker-compose.yml')).toBe(compiled);
    });
  });

  it('rewrites a deployed file only if its content or mode differs', async () => {
    const m = machine(shell);
    const s = await locked(m);
    await s.run(stage);
    await s.run({ kind: 'refresh', host: at, digest: HOST_DIGEST });
    const long_ago = new Date('2020-01-01T00:00:00Z');
    const [kept, edited, script] = [
      'conf/fe/fe.conf',
      'conf/be/be.conf',
      'run/bin/fe-entrypoint.sh',
    ] as const;
    writeFileSync(join(m.deploy, edited), 'by hand');
    chmodSync(join(m.deploy, script), 0o644);
    for (const path of [kept, edited, script]) utimesSync(join(m.deploy, path), long_ago, long_ago);
    await s.run({ kind: 'refresh', host: at, digest: HOST_DIGEST });
    const written = [kept, edited, script].filter(
      path => statSync(join(m.deploy, path)).mtimeMs !== long_ago.getTime(),
    );
    expect(written).toEqual([edited, script]);
    expect([m.read(edited), statSync(join(m.deploy, script)).mode & 0o777]).toEqual([
      'be_port = 9060\n',
      0o755,
    ]);
  });

  it('writes the list of FEs, even an empty one, into both copies of the state folder', async () => {
    const m = machine(shell);
    const s = await locked(m);
    await s.run({ kind: 'writeState', host: at, peers: ['10.0.0.1', hostile] });
    expect(m.read('state/fe/peers')).toBe(`10.0.0.1\n${hostile}\n`);
    expect(m.read('data/fe/state/peers')).toBe(`10.0.0.1\n${hostile}\n`);
    await s.run({ kind: 'writeState', host: at, peers: [] });
    expect(m.read('state/fe/peers')).toBe('');
  });

  it("writes the list of FEs next to the BE's data on a machine without an FE", async () => {
    const m = machine(shell);
    const s = await locked(m, { ...m.host, fe: null });
    await s.run({ kind: 'writeState', host: at, peers: ['10.0.0.1', '10.0.0.3'] });
    expect(m.tree()).toEqual(['data/be/state/peers', 'state/fe/peers', 'state/own-paths']);
    expect(m.read('data/be/state/peers')).toBe('10.0.0.1\n10.0.0.3\n');
    expect(m.read('state/fe/peers')).toBe('10.0.0.1\n10.0.0.3\n');
  });

  it('saves the tablet balancing settings for an upgrade, and deletes them again', async () => {
    const m = machine(shell);
    const s = await locked(m);
    const switches = Object.fromEntries(
      UPGRADE_SETTING_NAMES.map((key, at) => [key, at < 2 ? '500' : 'false']),
    ) as SettingsOverriddenForUpgrade;
    await s.run({
      kind: 'writeRecord',
      name: 'switches',
      host: at,
      value: {
        switches,
        unhealthy_tablets_before: 3,
        reads_newer_journal: true,
      },
    });
    expect(m.read('state/fe/switches')).toBe(
      'tablet_sched_max_scheduling_tablets 500\ntablet_sched_max_balancing_tablets 500\n' +
        'tablet_sched_disable_balance false\ntablet_sched_disable_colocate_balance false\n' +
        'metadata_ignore_unknown_operation_type false\nunhealthy 3\nreads_newer true\n',
    );
    await s.run({
      kind: 'writeRecord',
      name: 'switches',
      host: at,
      value: {
        switches: null,
        unhealthy_tablets_before: null,
        reads_newer_journal: false,
      },
    });
    await s.run({
      kind: 'writeRecord',
      name: 'switches',
      host: at,
      value: {
        switches: null,
        unhealthy_tablets_before: null,
        reads_newer_journal: false,
      },
    });
    expect(m.read('state/fe/switches')).toBeNull();
  });

  it('records the start time and tablet count of a decommission, and deletes the record again', async () => {
    const m = machine(shell);
    const s = await locked(m);
    await s.run({
      kind: 'writeRecord',
      name: 'draining',
      host: at,
      service: 'starrocks-be',
      value: { initial_tablet_count: 120, elapsed_seconds: 0 },
    });
    expect(m.read('state/be/draining')).toMatch(/^120 \d{10}\n$/);
    expect((await s.observe()).be['starrocks-be']?.drain).toMatchObject({
      initial_tablet_count: 120,
    });
    await s.run({
      kind: 'writeRecord',
      name: 'draining',
      host: at,
      service: 'starrocks-be',
      value: null,
    });
    expect(m.read('state/be/draining')).toBeNull();
    expect((await s.observe()).be['starrocks-be']?.drain).toBeUndefined();
  });

  it('saves the limit for full disks as the start script reads it', async () => {
    const m = machine(shell);
    const s = await locked(m);
    const limit = { percent: 80, reserve_bytes: 50 * 2 ** 30 };
    await s.run({ kind: 'writeRecord', name: 'load-limit', host: at, value: limit });
    expect(m.read('state/fe/load-limit')).toBe('format 1 80 53687091200\n');
    expect((await s.observe()).fe.state.load_limit).toEqual(limit);
  });

  it('records the BEs that a recovery has not compared, and deletes the record again', async () => {
    const s = await locked(machine(shell));
    const endpoints = ['10.0.0.1:9050', '[fd00::2]:9150'];
    await s.run({ kind: 'writeRecord', name: 'uncompared', host: at, value: endpoints });
    expect((await s.observe()).fe.state.uncompared_backends).toEqual(endpoints);
    await s.run({ kind: 'writeRecord', name: 'uncompared', host: at, value: [] });
    expect((await s.observe()).fe.state.uncompared_backends).toBeUndefined();
  });

  it('writes the id of a running BE, its blacklist entries, and the record of loads', async () => {
    const m = machine(shell);
    const service = 'starrocks-be';
    m.container(service, BE_DIGEST);
    m.set('../deploy/data/be/storage/cluster_id', '7-4.1.8');
    const s = await locked(m);

    await s.run({
      kind: 'claimFolders',
      host: at,
      service,
      folders: [join(m.deploy, 'data/be/storage')],
    });
    expect(m.read('state/be/starrocks-ha.owner')).toMatch(/^[\w-]{36}\n$/);
    expect(m.read('data/be/storage/starrocks-ha.owner')).toBe(
      m.read('state/be/starrocks-ha.owner'),
    );

    await s.run({
      kind: 'writeRecord',
      name: 'blacklisted',
      host: at,
      service,
      value: ['10.0.0.1', '10.0.0.2'],
    });
    expect(m.read('state/be/blacklisted')).toBe('10.0.0.1 10.0.0.2\n');

    const record = { ...loadRecordOf(emptyWorld(cluster)), format: 2, cluster_id: '7' } as const;
    await s.run({ kind: 'writeLoads', host: at, record });
    expect(m.read('state/fe/loads')).toBe(`${loadRecordText(record)}\n`);
  });

  it('saves each phase of a recovery, and changes none while the disk cannot be flushed', async () => {
    const m = machine(shell);
    const record = 'data/fe/meta/image/starrocks-ha.recovery';
    m.set('../deploy/data/fe/meta/image/ROLE', 'role=FOLLOWER');
    const s = await locked(m);
    await s.run({ kind: 'writeRecovery', host: at, phase: 'reset' });

    m.fakeCommand('sync', 'exit 1');
    await expect(s.run({ kind: 'writeRecovery', host: at, phase: null })).rejects.toThrow(
      'cannot be written',
    );
    expect(m.read(record)).toBe('reset\n');

    rmSync(join(m.root, 'bin/sync'));
    await s.run({ kind: 'writeRecovery', host: at, phase: null });
    expect(m.read(record)).toBeNull();
  });

  it('records the guard of metadata images with the own setting and a newer writer, and deletes it again', async () => {
    const m = machine(shell);
    const s = await locked(m);
    for (const guard of [
      { own_setting: false },
      { own_setting: true, newer_writer: '4.2.0-rc01' },
    ]) {
      await s.run({ kind: 'writeRecord', name: 'image-guard', host: at, value: guard });
      expect((await s.observe()).fe).toMatchObject({
        image_journal_id: null,
        state: { image_guard: guard },
      });
    }
    expect(m.read('state/fe/image-guard')).toBe('format 1\nown true\nwriter 4.2.0-rc01\n');
    await s.run({ kind: 'writeRecord', name: 'image-guard', host: at, value: null });
    expect((await s.observe()).fe.state.image_guard).toBeUndefined();
  });

  describe('moving the storage of a BE aside', () => {
    const STORAGE = 'data/be/storage';
    const members = ['state/be/member', 'data/be/state/member'];
    const aside = (m: Machine): OnHost => ({
      kind: 'asideStorage',
      host: at,
      service: 'starrocks-be',
      folders: [join(m.deploy, STORAGE)],
    });
    const having = (...files: string[]) => {
      const m = machine(shell);
      for (const file of [...members, ...files.map(one => `${STORAGE}/${one}`)]) {
        mkdirSync(dirname(join(m.deploy, file)), { recursive: true });
        writeFileSync(join(m.deploy, file), '7\n');
      }
      return m;
    };
    const listed = (m: Machine, folder = '') => readdirSync(join(m.deploy, STORAGE, folder)).sort();
    const DATED = expect.stringMatching(/^starrocks-ha-moved\.aside-\d{8}T\d{6}Z$/);

    it('moves every file into a dated subfolder, clears the membership record, and can be repeated', async () => {
      const m = having('cluster_id', 'data/0/1.dat', '.hidden', 'lost+found/1');
      const s = await locked(m);
      await s.run(aside(m));
      await s.run(aside(m));
      expect(listed(m)).toEqual(['lost+found', DATED]);
      expect(listed(m, listed(m)[1])).toEqual(['.hidden', 'cluster_id', 'data']);
      expect(members.map(file => m.read(file))).toEqual([null, null]);
      expect((await s.observe()).be['starrocks-be']).toMatchObject({
        storage: 'empty',
        joined_cluster_id: null,
      });
    });

    it('finishes a move that a power loss has cut off, in the same folder', async () => {
      const m = having('starrocks-ha-moved.aside/cluster_id', 'data/0/1.dat');
      await (await locked(m)).run(aside(m));
      expect(listed(m)).toEqual([DATED]);
      expect(listed(m, listed(m)[0])).toEqual(['cluster_id', 'data']);
    });

    it('fails instead of overwriting a file, and keeps the membership record', async () => {
      const m = having('starrocks-ha-moved.aside/cluster_id', 'cluster_id');
      expect((await problemOf((await locked(m)).run(aside(m)))).message).toContain(
        'cannot be moved aside',
      );
      expect([`${STORAGE}/cluster_id`, ...members].map(file => m.read(file))).toEqual([
        '7\n',
        '7\n',
        '7\n',
      ]);
    });

    it('is refused while the BE runs', async () => {
      const m = having('cluster_id');
      m.container('starrocks-be', BE_DIGEST);
      expect((await problemOf((await locked(m)).run(aside(m)))).message).toContain(
        'starrocks-be runs',
      );
      expect(listed(m)).toEqual(['cluster_id']);
    });
  });

  describe('forgetting lost disks', () => {
    const second = (m: Machine) => join(m.deploy, 'data/be/second');
    const forget = (...folders: string[]): OnHost => ({
      kind: 'forgetDisks',
      host: at,
      service: 'starrocks-be',
      folders,
    });
    const paths = ['/opt/starrocks/be/storage', '/opt/starrocks/be/storage-1'];
    const copies = ['state/be/member', 'data/be/state/member'];
    const remembering = () => {
      const m = machine(shell);
      for (const copy of copies) {
        mkdirSync(dirname(join(m.deploy, copy)), { recursive: true });
        writeFileSync(join(m.deploy, copy), `7\n${paths.join('\n')}\n`);
      }
      mkdirSync(second(m), { recursive: true });
      return m;
    };

    it('removes only those disks from both membership records, and deletes the records with the last disk', async () => {
      const m = remembering();
      const s = await locked(m);
      await s.run(forget(second(m)));
      expect(copies.map(copy => m.read(copy))).toEqual([`7\n${paths[0]}\n`, `7\n${paths[0]}\n`]);
      await s.run(forget(join(m.deploy, 'data/be/storage')));
      expect(copies.map(copy => m.read(copy))).toEqual([null, null]);
    });

    it('is refused while the BE runs, and when the disk has data again', async () => {
      const m = remembering();
      m.container('starrocks-be', BE_DIGEST);
      const s = await locked(m);
      expect((await problemOf(s.run(forget(second(m))))).detail?.join()).toContain(
        'starrocks-be runs',
      );
      m.container('starrocks-be', BE_DIGEST, { running: false });
      writeFileSync(join(second(m), 'cluster_id'), '7-3.3.18');
      expect((await problemOf(s.run(forget(second(m))))).detail?.join()).toContain(
        'has data again',
      );
      expect(m.read(copies[0] ?? '')).toContain(paths[1]);
    });
  });

  describe('copying metadata', () => {
    const copy: OnHost = {
      kind: 'copyMetadata',
      host: at,
      release: '3.3.18',
      expected_digest: FE_DIGEST,
    };
    const copies = (m: Machine) =>
      readdirSync(join(m.deploy, 'data/fe')).filter(name => name !== 'meta');
    const filled = (m: Machine) => {
      mkdirSync(join(m.deploy, 'data/fe/meta/image'), { recursive: true });
      writeFileSync(join(m.deploy, 'data/fe/meta/image/ROLE'), 'role');
      m.container('starrocks-fe', FE_DIGEST);
    };

    it('stops the FE first, and leaves a copy named after the date and release next to the folder', async () => {
      const m = machine(shell);
      filled(m);
      const s = await locked(m);
      expect((await problemOf(s.run({ ...copy, expected_digest: BE_DIGEST }))).code).toBe('E_SWAP');
      expect([m.changes, copies(m)]).toEqual([[], []]);
      await s.run(copy);
      expect(m.changes).toEqual([expect.stringMatching(/^stop\|starrocks-fe/)]);
      const [name] = copies(m);
      expect(copies(m)).toEqual([expect.stringMatching(/^meta\.copy-\d{8}T\d{6}Z-3\.3\.18$/)]);
      expect(m.read(`data/fe/${name}/image/ROLE`)).toBe('role');
      expect(m.read('data/fe/meta/image/ROLE')).toBe('role');
    });

    it('shows the releases of the copies of this very metadata, and the recorded newest release', async () => {
      const m = machine(shell);
      const metadata = (folder: string, clusterId: number, image: number) => {
        mkdirSync(join(m.deploy, 'data/fe', folder, 'image/v2'), { recursive: true });
        writeFileSync(
          join(m.deploy, 'data/fe', folder, 'image/VERSION'),
          `clusterId=${clusterId}\n`,
        );
        writeFileSync(join(m.deploy, 'data/fe', folder, `image/v2/image.${image}`), '');
      };
      filled(m);
      metadata('meta', 7, 50);
      metadata('meta.copy-20260101T000000Z-4.1.8', 7, 20);
      metadata('meta.copy-20260102T000000Z-4.2.0', 8, 20);
      metadata('meta.copy-20260103T000000Z-4.2.1', 7, 90);
      metadata('meta.copy-of-mine', 7, 20);
      const s = await locked(m);
      await s.run({ kind: 'writeRecord', name: 'newest-release', host: at, value: '4.1.8' });
      await s.run(copy);
      expect((await s.observe()).fe).toMatchObject({
        cluster_id: '7',
        image_journal_id: 50,
        newest_release_run: '4.1.8',
        metadata_copies: [
          { release: '4.1.8', image_journal_id: 20 },
          { release: '3.3.18', image_journal_id: 50 },
        ],
      });
    });

    it('saves which BEs are a canary, and forgets it', async () => {
      const m = machine(shell);
      filled(m);
      const s = await locked(m);
      const canary = {
        version: '4.2.0-rc01',
        hosts: ['10.0.0.2', 'fd00::a', 'be-3.internal'],
        was_worse: ['fd00::a/starrocks-be holds 60 % of its memory.'],
      };
      await s.run({ kind: 'writeRecord', name: 'canary', host: at, value: canary });
      expect((await s.observe()).fe.state.canary).toEqual(canary);
      await s.run({ kind: 'writeRecord', name: 'canary', host: at, value: null });
      expect((await s.observe()).fe.state.canary).toBeUndefined();
    });

    it('forgets that the FE has written metadata, because that was with the release that it leaves', async () => {
      const m = machine(shell);
      filled(m);
      const s = await locked(m);
      await s.run({
        kind: 'writeRecord',
        name: 'image-guard',
        host: at,
        value: { own_setting: false },
      });
      writeFileSync(join(m.deploy, 'state/fe/has-written'), '');
      expect((await s.observe()).fe.state.has_written_under_guard).toBe(true);
      await s.run(copy);
      expect((await s.observe()).fe.state.has_written_under_guard).toBeUndefined();
    });

    it('makes no second copy of unchanged metadata, and deletes the remains of an interrupted copy', async () => {
      const m = machine(shell);
      filled(m);
      mkdirSync(join(m.deploy, 'data/fe/meta.copying/image'), { recursive: true });
      const s = await locked(m);
      await s.run(copy);
      await s.run(copy);
      const [name = ''] = copies(m);
      expect(copies(m)).toEqual([name]);
      const older = join(m.deploy, 'data/fe/meta.copy-20260101T000000Z-3.3.18');
      renameSync(join(m.deploy, 'data/fe', name), older);
      utimesSync(older, 1, 1);
      await s.run(copy);
      expect(copies(m)).toHaveLength(2);
    });

    it('fails before it stops the FE if the disk has too little space', async () => {
      const m = machine(shell);
      filled(m);
      m.fakeCommand('df', 'echo Filesystem; echo /dev/sda 100 60 40 60% /');
      expect(await problemOf((await locked(m)).run(copy))).toMatchObject({
        code: 'E_DISK_SHORT',
        host: at,
      });
      expect(m.changes).toEqual([]);
      expect(copies(m)).toEqual([]);
    });

    it('starts the FE again if the copy fails', async () => {
      const m = machine(shell);
      filled(m);
      m.fakeCommand('cp', 'echo "cp: cannot read" >&2; exit 1');
      await problemOf((await locked(m)).run(copy));
      expect(m.changes.map(call => call.split('|')[0])).toEqual(['stop', 'start']);
      expect(m.read('data/fe/meta/image/ROLE')).toBe('role');
    });
  });

  describe('moving metadata aside', () => {
    const aside: OnHost = { kind: 'asideMetadata', host: at, reason: 'ROLE without VERSION' };
    const filled = (m: Machine) => {
      mkdirSync(join(m.deploy, 'data/fe/meta/image'), { recursive: true });
      writeFileSync(join(m.deploy, 'data/fe/meta/image/ROLE'), 'role');
      mkdirSync(join(m.deploy, 'state/fe'), { recursive: true });
      for (const name of ['joining', 'refused'])
        writeFileSync(join(m.deploy, 'state/fe', name), '');
    };

    it('renames the folder to a dated name, deletes no metadata, and clears the marker of an unfinished join', async () => {
      const m = machine(shell);
      filled(m);
      await (await locked(m)).run(aside);
      const [meta, moved] = readdirSync(join(m.deploy, 'data/fe')).sort();
      expect(meta).toBe('meta');
      expect(moved).toMatch(/^meta\.aside-\d{8}T\d{6}Z-ROLE-without-VERSION$/);
      expect(readdirSync(join(m.deploy, 'data/fe/meta'))).toEqual([]);
      expect(m.read(`data/fe/${moved}/image/ROLE`)).toBe('role');
      expect(readdirSync(join(m.deploy, 'state/fe'))).toEqual([]);
    });

    it('is refused while the FE runs', async () => {
      const m = machine(shell);
      filled(m);
      m.container('starrocks-fe', FE_DIGEST);
      expect((await problemOf((await locked(m)).run(aside))).message).toContain('the FE runs');
      expect(m.read('data/fe/meta/image/ROLE')).toBe('role');
    });

    it('does nothing if there is no metadata', async () => {
      const m = machine(shell);
      await (await locked(m)).run(aside);
      expect(existsSync(join(m.deploy, 'data'))).toBe(false);
    });
  });

  it('stops a container only if it runs and is the one that the plan expects', async () => {
    const m = machine(shell);
    m.container('starrocks-be', BE_DIGEST);
    const s = await locked(m);
    const stop: OnHost = {
      kind: 'stop',
      host: at,
      service: 'starrocks-be',
      expected_digest: BE_DIGEST,
    };
    expect((await problemOf(s.run({ ...stop, expected_digest: FE_DIGEST }))).code).toBe('E_SWAP');
    expect(m.changes).toEqual([]);
    await s.run(stop);
    await s.run(stop);
    await s.run({ ...stop, service: 'starrocks-fe' });
    expect(m.changes).toEqual(['stop|starrocks-be|']);
  });

  describe('the graceful exit of an FE', () => {
    const fe = { host: at, service: 'starrocks-fe', expected_digest: sha256('old') } as const;
    /** What each makes of docker's verbs, once the FE was asked to end. */
    const operations: readonly { kind: string; operation: OnHost; verbs: string[] }[] = [
      {
        kind: 'activate',
        operation: { ...fe, kind: 'activate', digest: FE_DIGEST },
        verbs: ['stop', 'compose'],
      },
      { kind: 'stop', operation: { ...fe, kind: 'stop' }, verbs: ['stop'] },
      { kind: 'restart', operation: { ...fe, kind: 'restart' }, verbs: ['stop', 'start'] },
      {
        kind: 'copyMetadata',
        operation: { ...fe, kind: 'copyMetadata', release: '3.5.6' },
        verbs: ['stop'],
      },
    ];
    const gracefully = (operation: OnHost): OnHost => ({ ...operation, graceful: true }) as OnHost;
    /** What docker was told, after the session has taken care of a running FE. */
    async function told(operation: OnHost, prepare: (m: Machine) => void = () => undefined) {
      const m = machine(shell);
      mkdirSync(join(m.deploy, 'data/fe/meta'), { recursive: true });
      m.container('starrocks-fe', fe.expected_digest);
      m.set('next', FE_DIGEST);
      prepare(m);
      const s = await locked(m);
      await s.run(stage);
      const before = m.calls.length;
      const ended = await s.run(operation).then(
        () => 'done',
        (error: DeployError) => error.problem.code,
      );
      const calls = m.calls.slice(before).map(call => call.split('|'));
      return { ended, calls: calls.filter(([verb]) => verb !== 'inspect'), m };
    }

    it.each(operations)(
      'is requested with SIGUSR1 before Docker stops the container: $kind',
      async ({ operation, verbs }) => {
        const { ended, calls } = await told(gracefully(operation));
        expect([ended, calls.map(([verb]) => verb)]).toEqual(['done', ['exec', ...verbs]]);
        expect(calls[0]?.slice(0, 4)).toEqual(['exec', 'starrocks-fe', 'sh', '-c']);
        expect(calls[0]?.[4]).toContain('kill -USR1 "$fe"');
      },
    );

    it.each(operations)(
      'is followed by a normal stop if the FE does not exit: $kind',
      async ({ operation, verbs }) => {
        const { ended, calls } = await told(gracefully(operation), m => m.set('ends', '1'));
        expect([ended, calls.map(([verb]) => verb)]).toEqual(['done', ['exec', ...verbs]]);
      },
    );

    it('signals the container again if it has just restarted and misses the first stop signal', async () => {
      const { ended, calls } = await told(gracefully({ ...fe, kind: 'stop' }), m =>
        m.set('deaf', ''),
      );
      expect([ended, calls.map(([verb]) => verb)]).toEqual(['done', ['exec', 'stop', 'kill']]);
    });

    it('may take 90 s, and then the container is stopped', async () => {
      const hangs = `case "$2 $3" in "docker exec") echo "$1" >"$FAKE/limit"; exit 124 ;; esac; shift; exec "$@"`;
      const stopping = gracefully({ ...fe, kind: 'stop' });
      const { ended, calls, m } = await told(stopping, one => one.fakeCommand('timeout', hangs));
      expect([ended, calls.map(([verb]) => verb)]).toEqual(['done', ['stop']]);
      expect(readFileSync(join(m.fake, 'limit'), 'utf8')).toBe('90\n');
    });

    it('is followed by a start of the old container if Compose cannot replace it', async () => {
      const operation = gracefully({ ...fe, kind: 'activate', digest: FE_DIGEST });
      const { ended, calls } = await told(operation, m =>
        m.set('no-up', 'error setting rlimit type 7\n'),
      );
      expect([ended, calls.map(([verb]) => verb)]).toEqual([
        'E_ULIMIT',
        ['exec', 'stop', 'compose', 'start'],
      ]);
    });

    it.each(operations)(
      'is skipped unless the operation asks for it: $kind',
      async ({ kind, operation, verbs }) => {
        const { calls } = await told(operation);
        expect(calls.map(([verb]) => verb)).toEqual(
          kind === 'restart' ? ['restart'] : verbs.slice(-1),
        );
      },
    );
  });

  it.each([
    { kind: 'stop', verbs: ['stop'] },
    { kind: 'restart', verbs: ['stop', 'start'] },
  ] as const)(
    'sends HAProxy a TERM first, because an old container ignores the stop signal of its image: $kind',
    async ({ kind, verbs }) => {
      const m = machine(shell);
      const expected_digest = sha256('old');
      m.container('starrocks-haproxy', expected_digest);
      const s = await locked(m);
      const before = m.calls.length;

      await s.run({ kind, host: at, service: 'starrocks-haproxy', expected_digest });

      expect(m.calls.slice(before).filter(call => !call.startsWith('inspect'))).toEqual(
        ['kill|--signal|TERM', ...verbs].map(words => `${words}|starrocks-haproxy|`),
      );
    },
  );

  it('writes the secrets of a service for its next start, where only this user can read them', async () => {
    const m = machine(shell);
    const withSecrets = {
      ...m.host,
      be: m.host.be.map(be => ({ ...be, secrets: { SECRET_A: 'A', SECRET_B: 'B' } })),
    };
    const opened = async (A: string): Promise<MachineSession> => {
      const s = await openMachineSession(m.connection(), withSecrets, {
        ...nobodys(m.files),
        service_secrets: { A, B: hostile.replace('\n', '') },
      });
      sessions.push(s);
      await s.lock();
      return s;
    };
    const kept = join(m.host.deploy_dir, 'state/be/secrets');
    const s = await opened('one = $1 # ');
    await s.run(stage);
    await s.run(activate('starrocks-be'));
    expect(readFileSync(kept, 'utf8')).toBe(
      `SECRET_A=one = $1 # \nSECRET_B=${hostile.replace('\n', '')}\n`,
    );
    expect(statSync(kept).mode & 0o777).toBe(0o600);
    expect(statSync(dirname(kept)).mode & 0o777).toBe(0o750);
    await s.run(activate('starrocks-fe'));
    expect(existsSync(join(m.host.deploy_dir, 'state/fe/secrets'))).toBe(false);
    await s.close();
    m.container('starrocks-be', BE_DIGEST);
    await (await opened('two')).run({
      kind: 'restart',
      host: at,
      service: 'starrocks-be',
      expected_digest: BE_DIGEST,
    });
    expect(readFileSync(kept, 'utf8')).toContain('SECRET_A=two\n');
  });

  it('does not stop a container if a file that its replacement mounts is missing, and names the file', async () => {
    const m = machine(shell);
    const missing = join(m.host.deploy_dir, 'keystore p12');
    m.container('starrocks-be', 'old');
    const s = await locked(m);
    await s.run(stage);
    const staged = join(m.host.deploy_dir, '.staged', HOST_DIGEST, 'docker-compose.yml');
    writeFileSync(staged, `      - type: bind\n        source: ${missing}\n`);
    const before = m.read('docker-compose.yml');
    expect((await problemOf(s.run(activate('starrocks-be', 'old')))).message).toContain(
      `${missing} is missing there`,
    );
    expect([m.changes, m.read('docker-compose.yml')]).toEqual([[], before]);
    writeFileSync(missing, '');
    await s.run(activate('starrocks-be', 'old'));
  });

  it('starts a container although a file is missing that only another service mounts', async () => {
    const m = machine(shell);
    m.container('starrocks-be', 'old');
    const s = await locked(m);
    await s.run(stage);
    const staged = join(m.host.deploy_dir, '.staged', HOST_DIGEST, 'docker-compose.yml');
    const mountingMissingFile = (service: string) =>
      `  ${service}:\n    volumes:\n      - type: bind\n        source: /no/file\n`;

    writeFileSync(staged, `  starrocks-fe:\n${mountingMissingFile('starrocks-be')}`);
    expect((await problemOf(s.run(activate('starrocks-be', 'old')))).message).toContain(
      '/no/file is missing there',
    );
    writeFileSync(staged, `${mountingMissingFile('starrocks-fe')}  starrocks-be:\n`);
    await s.run(activate('starrocks-be', 'old'));
  });

  it('notes the content of the mounted files with which a container restarts', async () => {
    const m = machine(shell);
    const file = join(m.root, 'keystore');
    m.container('starrocks-be', BE_DIGEST);
    const s = await locked(m);
    writeFileSync(file, 'renewed');
    writeFileSync(
      join(m.deploy, 'docker-compose.yml'),
      `      - type: bind\n        source: ${file}\n`,
    );
    await s.run({ kind: 'restart', host: at, service: 'starrocks-be', expected_digest: BE_DIGEST });
    expect(m.read('state/be/mounted.sha256')?.trim()).toBe(`${sha256('renewed')}  ${file}`);
  });

  it('restarts a container only if it is the one that the plan expects', async () => {
    const m = machine(shell);
    m.container('starrocks-be', BE_DIGEST);
    const s = await locked(m);
    const restart = (expects: string): OnHost => ({
      kind: 'restart',
      host: at,
      service: 'starrocks-be',
      expected_digest: expects,
    });
    expect((await problemOf(s.run(restart('other')))).code).toBe('E_SWAP');
    expect(m.changes).toEqual([]);
    await s.run(restart(BE_DIGEST));
    expect(m.changes).toEqual(['restart|starrocks-be|']);
  });

  it('adopts a hand-made container without a restart, and only if its id is the expected one', async () => {
    const m = machine(shell);
    const made = 'e'.repeat(64);
    m.set('box/starrocks-be/running', 'true\n');
    m.set('box/starrocks-be/id', made);
    m.set('box/starrocks-be/mounts', '');
    const s = await locked(m);
    await s.run(stage);
    const adopt = (container: string): OnHost => ({
      kind: 'adopt',
      host: at,
      service: 'starrocks-be',
      container_id: container,
      digest: BE_DIGEST,
    });
    expect((await problemOf(s.run(adopt('f'.repeat(64))))).code).toBe('E_SWAP');
    expect(m.read('state/adopted')).toBeNull();
    await s.run(adopt(made));
    await s.run(adopt(made));
    expect([m.read('state/adopted'), m.changes]).toEqual([
      `starrocks-be ${made} ${BE_DIGEST}\n`,
      [],
    ]);
    // From now on it carries that digest: it can be restarted, and is replaced only by who has seen it.
    await s.run({ kind: 'restart', host: at, service: 'starrocks-be', expected_digest: BE_DIGEST });
    expect(m.changes).toEqual(['restart|starrocks-be|']);
  });

  it('removes a container only if it is stopped and is the one that the plan expects', async () => {
    const m = machine(shell);
    m.container('starrocks-be', BE_DIGEST);
    const s = await locked(m);
    const seen = { host: at, service: 'starrocks-be', expected_digest: BE_DIGEST } as const;
    const remove: OnHost = { kind: 'removeContainer', ...seen };
    expect((await problemOf(s.run(remove))).message).toContain('runs');
    await s.run({ kind: 'stop', ...seen });
    expect((await problemOf(s.run({ ...remove, expected_digest: FE_DIGEST }))).code).toBe('E_SWAP');
    await s.run(remove);
    await s.run(remove);
    expect(m.changes).toEqual(['stop|starrocks-be|', 'rm|starrocks-be|']);
  });

  it.each<[string, OnHost, string | null, boolean]>([
    ['go when it starts without them', activate('starrocks-be', BE_DIGEST), '[]', false],
    [
      'go with its container',
      { kind: 'removeContainer', host: at, service: 'starrocks-be', expected_digest: BE_DIGEST },
      null,
      false,
    ],
    [
      'go if an earlier version has left them',
      { kind: 'refresh', host: at, digest: HOST_DIGEST },
      '[]',
      false,
    ],
    [
      'stay while its container reads them',
      activate('starrocks-fe'),
      '/opt/starrocks/run/state/be/secrets',
      true,
    ],
    ['stay if Docker does not answer', activate('starrocks-fe'), null, true],
  ])('the secrets of a BE %s', async (_, operation, inspected, stay) => {
    const m = machine(shell);
    const s = await locked(m);
    await s.run(stage);
    m.container('starrocks-be', BE_DIGEST, { running: false });
    if (inspected !== null) m.set('inspect', inspected);
    mkdirSync(join(m.deploy, 'state/be'), { recursive: true });
    writeFileSync(join(m.deploy, 'state/be/secrets'), 'SECRET_A=one\n');
    await s.run(operation);
    expect(m.read('state/be/secrets') !== null).toBe(stay);
  });

  it('takes a replaced hand edit for loaded only if the node has no record of its start', async () => {
    const m = machine(shell);
    const s = await locked(m);
    const refresh: OnHost = { kind: 'refresh', host: at, digest: HOST_DIGEST };
    await s.run(stage);
    await s.run(refresh);
    mkdirSync(join(m.deploy, 'state/fe'));
    for (const text of ['first', 'second']) {
      writeFileSync(join(m.deploy, 'conf/fe/fe.conf'), text);
      await s.run(refresh);
    }
    expect(m.read('state/fe/started.conf')).toBe('first');
  });

  it('marks the existing data folders of a removed service as retired, and skips missing ones', async () => {
    const m = machine(shell);
    const s = await locked(m);
    mkdirSync(join(m.deploy, 'data/be/storage'), { recursive: true });
    const folders = ['data/be/storage', 'data/be-1/storage'].map(folder => join(m.deploy, folder));
    await s.run({ kind: 'retire', host: at, service: 'starrocks-be', folders });
    expect(JSON.parse(m.read('data/be/storage.retired') ?? '')).toMatchObject({
      run: 'run 1',
      commit: 'abc',
    });
    expect([existsSync(folders[0] ?? ''), m.read('data/be-1/storage.retired')]).toEqual([
      true,
      null,
    ]);
  });

  describe('rebooting the machine', () => {
    const plan: OnHost = { kind: 'planReboot', host: at };
    const reboot: OnHost = { kind: 'reboot', host: at, services: ['starrocks-fe'] };

    function bootable() {
      const m = machine(shell);
      const file = join(m.root, 'boot-id');
      Object.assign(m.variables, { BOOT_ID_FILE: file, REBOOT_SECONDS: '0' });
      const boots = (id: string) => writeFileSync(file, `${id}\n`);
      boots('one');
      return { m, boots, reboots: () => existsSync(join(m.fake, 'reboots')) };
    }

    it("is tracked as due, back and done by the kernel's boot id, and the record expires later", async () => {
      const { m, boots } = bootable();
      const s = await locked(m);
      expect((await s.observe()).reboot_phase).toBeUndefined();
      await s.run(plan);
      expect((await s.observe()).reboot_phase).toBe('due');
      boots('two');
      expect((await s.observe()).reboot_phase).toBe('back');
      await s.run({ kind: 'endReboot', host: at });
      expect((await s.observe()).reboot_phase).toBe('done');
      writeFileSync(join(m.deploy, 'state/reboot'), 'done 1700000000\n');
      expect((await s.observe()).reboot_phase).toBeUndefined();
    });

    it('happens only if a reboot is due, and starts the services again if the machine does not go down', async () => {
      const { m, boots, reboots } = bootable();
      mkdirSync(join(m.fake, 'box/starrocks-fe'));
      const s = await locked(m);
      await s.run(plan);
      boots('two');
      await expect(s.run(reboot)).rejects.toMatchObject({ problem: { code: 'E_SWAP' } });
      expect(reboots()).toBe(false);
      await s.run(plan);
      await expect(s.run(reboot)).rejects.toThrow('the machine did not go down');
      expect(readFileSync(join(m.fake, 'reboots'), 'utf8')).toBe('systemctl reboot\n');
      expect(readFileSync(join(m.fake, 'box/starrocks-fe/running'), 'utf8')).toBe('true\n');
    });

    it('is marked done when a node is stopped after the machine is back, so that stop is not blamed on it', async () => {
      const { m, boots } = bootable();
      m.container('starrocks-fe', FE_DIGEST);
      const s = await locked(m);
      const stop: OnHost = {
        kind: 'stop',
        host: at,
        service: 'starrocks-fe',
        expected_digest: FE_DIGEST,
      };
      await s.run(plan);
      await s.run(stop);
      expect((await s.observe()).reboot_phase).toBe('due');
      boots('two');
      m.container('starrocks-fe', FE_DIGEST);
      expect((await s.observe()).reboot_phase).toBe('back');
      await s.run(stop);
      expect((await s.observe()).reboot_phase).toBe('done');
    });

    it('detects by the boot id that the run itself executes on that machine', async () => {
      const { m } = bootable();
      const s = await locked(m);
      expect((await s.observe()).is_runner_machine).toBeUndefined();
      vi.stubEnv('BOOT_ID_FILE', m.variables['BOOT_ID_FILE']);
      expect((await s.observe()).is_runner_machine).toBe(true);
      vi.unstubAllEnvs();
    });

    const held = {
      'systemd 242 and later': `WHO            UID USER PID  COMM            WHAT           WHY                            MODE
NetworkManager 0   root 812  NetworkManager  sleep          NetworkManager turns off       delay
Unattended     0   root 1126 unattended-upgr shutdown       Stop ongoing upgrades          delay
APT            0   root 4711 apt-get         shutdown:sleep APT changes packages           block

3 inhibitors listed.
`,
      'an older systemd': `     Who: Unattended Upgrades Shutdown (UID 0/root, PID 1126/unattended-upgr)
    What: shutdown
     Why: Stop ongoing upgrades or perform upgrades before shutdown
    Mode: delay

     Who: APT (UID 0/root, PID 4711/apt-get)
    What: shutdown
     Why: APT changes packages
    Mode: block

2 inhibitors listed.
`,
    };

    it.each(Object.entries(held))(
      'waits for shutdown inhibitors, and names them at the timeout, with %s',
      async (_, list) => {
        const { m } = bootable();
        m.set('inhibitors', list);
        m.fakeCommand('systemd-inhibit', `cat '${m.fake}/inhibitors'`);
        m.variables['INHIBITOR_SECONDS'] = '0';
        const wait: OnHost = { kind: 'awaitInhibitors', host: at };
        const first = await locked(m);
        const refused = await problemOf(first.run(wait));
        await first.close();
        expect(refused).toMatchObject({
          code: 'E_INHIBITED',
          detail: [expect.stringMatching(/^E_INHIBITED +.*APT.*4711/)],
        });
        m.variables['INHIBITOR_SECONDS'] = '60';
        m.fakeCommand('systemd-inhibit', `cat '${m.fake}/inhibitors' && rm '${m.fake}/inhibitors'`);
        await (await locked(m)).run(wait);
        expect(existsSync(join(m.fake, 'inhibitors'))).toBe(false);
      },
    );

    it("first runs the user's command unchanged, and reports its last lines if it fails", async () => {
      const { m } = bootable();
      const s = await locked(m);
      const file = join(m.root, 'told');
      await s.run({
        kind: 'runCommand',
        host: at,
        command: `printf %s "it's \\$HOME 漢" >'${file}'\ntrue`,
      });
      expect(readFileSync(file, 'utf8')).toBe("it's $HOME 漢");
      const command = 'for i in 1 2 3; do echo "line $i"; done; echo hunter22 >&2; exit 7';
      await expect(s.run({ kind: 'runCommand', host: at, command })).rejects.toMatchObject({
        problem: { code: 'E_COMMAND', host: at, detail: ['line 1', 'line 2', 'line 3', '***'] },
      });
    });
  });

  it('keeps the records of the newest fifty runs', async () => {
    const m = machine(shell);
    const history = join(m.deploy, 'state/history');
    mkdirSync(history, { recursive: true });
    for (let run = 10; run < 70; run += 1)
      writeFileSync(join(history, `20260101T0000${run}Z-old.json`), '{}\n');
    await (await locked(m)).record('{"format":1}\n');
    const kept = readdirSync(history).sort();
    expect([kept.length, kept[0]]).toEqual([50, '20260101T000021Z-old.json']);
    expect(m.read(`state/history/${kept.at(-1)}`)).toBe('{"format":1}\n');
  });

  it('pulls an image that is missing, not one that is there, and explains a failure', async () => {
    const m = machine(shell);
    const s = await locked(m);
    const pull: OnHost = { kind: 'pull', host: at, image: 'starrocks/fe:9' };
    await s.run(pull);
    m.set('no-pull', 'manifest for starrocks/fe:9 not found: manifest unknown\n');
    expect((await problemOf(s.run(pull))).code).toBe('E_IMAGE');
    m.set('pulled', '');
    await s.run(pull);
    expect(m.changes).toEqual(['pull|--quiet|starrocks/fe:9|', 'pull|--quiet|starrocks/fe:9|']);
  });

  it('logs in to the registry for one pull, and keeps no password', async () => {
    const m = machine(shell);
    const registry_login = { registry: 'mirror:5000', user: 'ci', password_env: 'TOKEN' };
    const opened = await openMachineSession(m.connection(), m.host, {
      ...nobodys(m.files),
      cluster: { ...cluster, registry_login },
      service_secrets: { TOKEN: 'hunter22' },
    });
    sessions.push(opened);
    await opened.lock();
    await opened.run({ kind: 'pull', host: at, image: 'starrocks/fe:9' });
    expect(m.said('login')).toBeNull();
    await opened.run({ kind: 'pull', host: at, image: 'mirror:5000/starrocks/fe:9' });
    expect(JSON.parse(m.said('login') ?? '')).toEqual({
      auths: { 'mirror:5000': { auth: btoa('ci:hunter22') } },
    });
    const folder = /^--config\|([^|]+)\|pull/m.exec(m.calls.join('\n'))?.[1] ?? '';
    expect(folder).toMatch(/^\/.*\/login$/);
    expect(existsSync(folder)).toBe(false);
    expect(m.calls.join('\n')).not.toContain(btoa('ci:hunter22'));
  });

  it('reads the last log lines, without secrets', async () => {
    const m = machine(shell);
    const text = await (await session(m)).logs('starrocks-be', 5);
    expect(text).toContain('out of starrocks-be');
    expect(text).toContain('err of starrocks-be tells ***');
  });

  it('reads the same machine state as the standalone script does', async () => {
    const m = machine(shell);
    mkdirSync(join(m.deploy, 'é “x”'), { recursive: true });
    writeFileSync(join(m.deploy, 'é “x”/y'), '');
    const world = await (await locked(m)).observe();
    const first = parseObservedMachine(
      m.host,
      cluster,
      await m.exec(readMachineStateCommand(m.host)),
      0,
    );
    // Who has the lock a session knows without a look.
    expect(first.lock).toMatchObject({ run: 'run 1', actor: 'me', commit: 'abc' });
    const apart = { lock: null, disks: expect.anything() };
    expect(world).toEqual({ ...first, ...apart });
    expect(Object.keys(world.file_hashes)).toEqual(['é “x”/y']);
  });

  describe('the deploy lock', () => {
    it('is held by one run at a time, shows its owner to a waiting run, and is freed when the session ends', async () => {
      const m = machine(shell);
      const first = await session(m, { run: hostile });
      const second = await session(m, { run: 'run 2' });
      expect(await first.lock()).toMatchObject({ locked: true });
      expect(await first.lock()).toMatchObject({ locked: true });
      expect(await second.lock()).toMatchObject({
        locked: false,
        owner: { run: hostile, actor: 'me' },
      });
      await first.close();
      expect(await second.lock()).toMatchObject({ locked: true });
    });

    it('is needed for everything that changes the machine', async () => {
      const m = machine(shell);
      const s = await session(m);
      for (const operation of [stage, activate('starrocks-fe')]) {
        expect((await problemOf(s.run(operation))).message).toContain('does not hold the lock');
      }
      expect(m.tree()).toEqual([]);
    });

    it('is free when the runner is gone', async () => {
      const m = machine(shell);
      await locked(m);
      m.children[0]?.stdin?.destroy();
      const second = await session(m);
      await vi.waitFor(
        async () => expect(await second.lock()).toMatchObject({ locked: true }),
        10_000,
      );
    });

    it('stays held while a command started by a killed session still runs', async () => {
      const m = machine(shell);
      m.set('next', FE_DIGEST);
      const first = await locked(m);
      await first.run(stage);
      execFileSync('mkfifo', [join(m.fake, 'hold')]);
      const begun = problemOf(first.run(activate('starrocks-fe')));
      await vi.waitFor(() => expect(m.changes).toHaveLength(1), 10_000);
      const second = await session(m);
      m.children[0]?.kill('SIGKILL');
      m.children[0]?.stdin?.destroy();
      m.children[0]?.stdout?.destroy();
      expect((await begun).code).toBe('E_CONNECTION_LOST');
      expect(await second.lock()).toMatchObject({ locked: false });
      // Opening the pipe for writing lets compose go on.
      const release = spawn('sh', ['-c', 'echo >"$1"', 'sh', join(m.fake, 'hold')]);
      await once(release, 'close');
      await vi.waitFor(
        async () => expect(await second.lock()).toMatchObject({ locked: true }),
        10_000,
      );
    });

    it('is shown by the unlock script with its owner and whether that process is alive', async () => {
      const m = machine(shell);
      const look = async () => {
        const { stdout } = await m.exec(
          `sh -c ${shellQuote(unlockScript)} sh ${shellQuote(m.deploy)} look`,
        );
        return stdout.split('\n').slice(2, -1);
      };
      expect(await look()).toEqual(['state free']);
      await locked(m);
      const held = await look();
      expect(held[0]).toMatch(/^owner \{.*"run":"run 1"/);
      expect(held).toContain(
        `process ${m.children[1]?.pid} ${/bash 5|CentOS/.test(shell) ? 'bash' : 'sh'}`,
      );
      expect(held.at(-1)).toBe('state alive');
    });

    it('is released by a session that gets no request within its idle limit', async () => {
      const m = machine(shell);
      const first = await session(m, { silenceSeconds: 1 });
      await first.lock();
      await vi.waitFor(() => expect(m.children[0]?.exitCode).toEqual(expect.any(Number)), 5_000);
      expect((await problemOf(first.observe())).code).toBe('E_CONNECTION_LOST');
      expect(await (await session(m)).lock()).toMatchObject({ locked: true });
    });
  });

  it('has an idle limit of 60 s, and is pinged every 10 s', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    try {
      const m = machine(shell);
      const { connection, sent } = tardy(m, {});
      const commands: string[] = [];
      const open: SshConnection['open'] = command => {
        commands.push(command);
        return connection.open(command);
      };
      const s = await openMachineSession({ ...connection, open }, m.host, nobodys(m.files));
      vi.advanceTimersByTime(60_000);
      await s.close();
      expect(sent()).toEqual(['load', ...Array.from({ length: 6 }, () => 'ping'), 'release']);
      expect(commands).toEqual([expect.stringContaining(` ${shellQuote(m.deploy)} '60' `)]);
    } finally {
      vi.useRealTimers();
    }
  });

  it('passes quotes and shell metacharacters through every argument unchanged', async () => {
    const m = machine(shell, { folder: `de$(touch pwned)ploy's "dir" é` });
    m.set('next', FE_DIGEST);
    const s = await session(m, { run: hostile });
    await s.lock();
    await s.run(stage);
    await s.run(activate('starrocks-fe'));
    await s.run({ kind: 'writeState', host: at, peers: [hostile, '-n', ''] });
    await s.run({ kind: 'pull', host: at, image: hostile });
    mkdirSync(join(m.deploy, 'data/fe/meta'), { recursive: true });
    m.container('starrocks-fe', FE_DIGEST, { running: false });
    await s.run({ kind: 'asideMetadata', host: at, reason: `${hostile}/../../x` });
    expect(JSON.parse(m.read('state/deployed.json') ?? '').run).toBe(hostile);
    expect(m.read('state/fe/peers')).toBe(`${hostile}\n-n\n\n`);
    expect(m.calls.join('\n')).toContain(`pull|--quiet|${hostile}|`);
    expect((await s.observe()).last_deploy?.run).toBe(hostile);
    for (const place of [m.root, m.deploy, '/'])
      expect(existsSync(join(place, 'pwned'))).toBe(false);
  });

  it('stores text with special characters in the run history, and reads it back unchanged', async () => {
    const m = machine(shell);
    const s = await locked(m);
    const record = JSON.stringify({ why: hostileTexts });
    await s.record(`${record}\n`);
    const { stdout } = await m.exec(
      `sh -c ${shellQuote(historyScript)} sh ${shellQuote(m.deploy)}`,
    );
    expect(splitAuditRecords(stdout)).toEqual([`${record}\n`]);
  });

  it('leaves no temporary folder behind', async () => {
    const m = machine(shell);
    const s = await locked(m);
    await s.run(stage);
    expect(readdirSync(m.temporary)).toHaveLength(1);
    await s.close();
    expect(readdirSync(m.temporary)).toEqual([]);
  });

  it('fails with E_PERMISSION, and does not hang, if the deploy folder is not writable', async () => {
    const m = machine(shell, { visitor: true });
    mkdirSync(m.deploy);
    chmodSync(m.deploy, 0o555);
    const s = await session(m);
    expect(await problemOf(s.lock())).toMatchObject({
      code: 'E_PERMISSION',
      host: at,
      step: 'lock',
    });
  });

  describe('a request', () => {
    const block = (...words: string[]) => words.map(word => `${word}\n`).join('');
    const request = (op: string, block = '') =>
      `${`${op} ${block.length} 0\n${block}`.padEnd(2047)}.`;
    const raw = (m: Machine) => {
      const child = spawn(
        join(m.root, 'bin/sh'),
        ['-c', SESSION_SCRIPT, 'sh', 'N', m.deploy, '5', '/'],
        {
          env: { PATH: `${join(m.root, 'bin')}:${process.env['PATH']}`, FAKE: m.fake },
        },
      );
      let said = '';
      child.stdout.on('data', chunk => {
        said += chunk;
      });
      return { child, said: () => said };
    };
    const lock = request('lock', block('owner={}'));

    it('that is truncated at any point is not executed', async () => {
      const m = machine(shell);
      m.container('starrocks-be', BE_DIGEST);
      const whole = request(
        'stop',
        block('service=starrocks-be', `seen_digest=${BE_DIGEST}`, 'exit_seconds=0'),
      );
      for (const length of [5, 30, 64, whole.length - 1]) {
        const { child } = raw(m);
        child.stdin.end(lock + whole.slice(0, length));
        await once(child, 'close');
      }
      expect(m.changes).toEqual([]);
      // Cut between two words, what has arrived is well-formed: two FEs would become one.
      const peers = block(
        `copies=${join(m.deploy, 'copy')}`,
        ...Array.from({ length: 200 }, (_, at) => `peers+=10.0.0.${at}`),
      );
      const cut = raw(m).child;
      const head = `writeState ${peers.length} 0\n`.padEnd(2047);
      cut.stdin.end(`${lock}${head}.${peers.slice(0, -block('peers+=10.0.0.199').length)}`);
      await once(cut, 'close');
      expect(m.read('state/fe/peers')).toBeNull();
      const { child } = raw(m);
      child.stdin.end(lock + whole);
      await once(child, 'close');
      expect(m.changes).toEqual(['stop|starrocks-be|']);
    });

    it('that lacks an argument fails before it changes anything', async () => {
      const m = machine(shell);
      m.container('starrocks-be', BE_DIGEST);
      const { child, said } = raw(m);
      child.stdin.end(
        lock + request('stop', block('service=starrocks-be', `seen_digest=${BE_DIGEST}`)),
      );
      await once(child, 'close');

      const answer = said().trim().split(/\n+/).at(-1) ?? '';
      expect(headOf(answer)).toEqual(['N', 'stop', expect.stringMatching(/^[1-9]/)]);
      expect(Buffer.from(answer, 'base64').toString()).toContain('exit_seconds');
      expect(m.changes).toEqual([]);
    });

    it('sets no variable that its operation does not take, in whatever order the arguments come', async () => {
      const m = machine(shell);
      m.container('starrocks-be', BE_DIGEST);
      const { child } = raw(m);
      const taken = ['exit_seconds=0', `seen_digest=${BE_DIGEST}`, 'service=starrocks-be'];
      child.stdin.end(lock + request('stop', block('PATH=/nowhere', 'exit;name=1', ...taken)));
      await once(child, 'close');

      expect(m.changes).toEqual(['stop|starrocks-be|']);
    });

    it('delivers its arguments intact, whether or not they fit into its header', async () => {
      const m = machine(shell);
      const s = await locked(m);
      const written = async (name: string) => {
        await s.run({ kind: 'writeState', host: at, peers: [name] });
        return m.read('state/fe/peers');
      };
      const room =
        2047 -
        'writeState 2000 0\n'.length -
        block(`copies=${join(m.deploy, 'data/be/state')}`, 'peers+=').length;
      for (let length = room - 3; length <= room + 3; length += 1) {
        const name = 'x'.repeat(length);
        expect(await written(name)).toBe(`${name}\n`);
      }
      expect(await written('y'.repeat(9000))).toBe(`${'y'.repeat(9000)}\n`);
    });

    it('is answered correctly if it arrives byte by byte, mixed with pings', async () => {
      const m = machine(shell);
      m.container('starrocks-be', BE_DIGEST);
      const { child, said } = raw(m);
      const bytes = `${request('ping')}${lock}${request('ping')}${request('nonsense')}${request('release')}`;
      for (const byte of Buffer.from(bytes)) child.stdin.write(Buffer.from([byte]));
      await once(child, 'close');
      const answers = said().trim().split(/\n+/).map(headOf);
      expect(answers).toEqual([
        ['N', 'ready', '0'],
        ['N', 'lock', '0'],
        ['N', 'nonsense', '1'],
      ]);
    });
  });

  it('sends the state query after an operation, and the release after the run record, without waiting for replies', async () => {
    const m = machine(shell);
    const { connection, sent } = tardy(m, { stage: 'observe', record: 'release' });
    const s = await openMachineSession(connection, m.host, nobodys(m.files));
    expect(await s.lock()).toMatchObject({ locked: true });
    expect((await s.runAndObserve(stage))?.staged_digests).toEqual([HOST_DIGEST]);
    await s.record('{"format":1}\n');
    await s.close();
    expect(sent()).toEqual(['load', 'lock', 'stage', 'observe', 'record', 'release']);
    expect(readdirSync(join(m.deploy, 'state/history'))).toHaveLength(1);
  });

  describe('the observation behind an operation of 15 s', () => {
    /** The machine's clock is `skewMs` from the runner's when the operation ends, and was `earlierMs` from it before. */
    async function skewSeen(earlierMs: number, skewMs: number): Promise<number | undefined> {
      const m = machine(shell);
      m.fakeCommand('date', '[ "$1" = +%s ] && echo 1700000000 || exec /usr/bin/date "$@"');
      const { connection, sent } = tardy(m, { stage: 'observe' });
      const cachedFacts = { ...seenBefore, clock_skew_ms: earlierMs };
      const s = await openMachineSession(connection, m.host, { ...nobodys(m.files), cachedFacts });
      sessions.push(s);
      await s.lock();

      const endMs = 1_700_000_000_000 - skewMs;
      const clock = vi
        .spyOn(Date, 'now')
        .mockImplementation(() => (sent().includes('observe') ? endMs : endMs - 15_000));
      onTestFinished(() => clock.mockRestore());
      return (await s.runAndObserve(stage))?.clock_skew_ms;
    }

    it.each([-3_600_000, -10_000])(
      'takes none of that time for a change of a skew of %i ms',
      async ms => {
        expect(await skewSeen(ms, ms)).toBe(ms + 1000);
      },
    );

    it.each([
      [0, 10_000],
      [0, -10_000],
      [10_000, 0],
    ])('is given up if the skew seems to have gone from %i to %i ms', async (earlierMs, ms) => {
      expect(await skewSeen(earlierMs, ms)).toBeUndefined();
    });
  });

  it('names the process that holds a port, and the new process after the owner changes', async () => {
    const m = machine(shell);
    const server = createServer().listen(0, at);
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const fe = m.host.fe && { ...m.host.fe, ports: { ...m.host.fe.ports, query_port: port } };
    const s = await session(m, {}, { ...m.host, fe });
    const owner = async () =>
      (await s.observe()).listeners.find(one => one.port === port)?.owner_process;
    const owners = [await owner(), await owner()];
    server.close();
    const other = spawn(process.execPath, [
      '-e',
      `net.createServer().listen(${port}, '${at}', () => process.stdout.write('up'))`,
    ]);
    try {
      await once(other.stdout, 'data');
      owners.push(await owner());
    } finally {
      other.kill();
    }
    expect(owners).toEqual(
      [process.pid, process.pid, other.pid].map(pid => expect.stringContaining(`(${pid})`)),
    );
  });

  it('fails with E_TMP if it cannot create a temporary folder', async () => {
    const m = machine(shell);
    const { open } = m.connection();
    const connection = {
      ...m.connection(),
      open: (command: string) => open(`TMPDIR=/nowhere; export TMPDIR; ${command}`),
    };
    const opening = openMachineSession(connection, m.host, nobodys(m.files));
    expect((await problemOf(opening)).code).toBe('E_TMP');
  });
});

describe('a session on a machine that does not answer', () => {
  const hung = () => {
    const m = machine('dash');
    const { open } = m.connection();
    return {
      m,
      connection: { ...m.connection(), open: (_: string) => open('cat >/dev/null; true') },
    };
  };

  it('times out after the query timeout, and the error names the machine', async () => {
    const { m, connection } = hung();
    const quick = { ...cluster, timeouts: { ...cluster.timeouts, query: 0.2 } };
    const opening = openMachineSession(connection, m.host, { ...nobodys(m.files), cluster: quick });
    expect(await problemOf(opening)).toMatchObject({ code: 'E_SSH_TIMEOUT', host: at });
  });

  it.each<[number, string, OnHost]>([
    [
      900,
      'one operation',
      { kind: 'stop', host: at, service: 'starrocks-be', expected_digest: BE_DIGEST },
    ],
    [
      cluster.timeouts.pull + 60,
      'a pull, a minute after its own limit',
      { kind: 'pull', host: at, image: 'x' },
    ],
  ])('times out after %i s of %s', async (seconds, _what, operation) => {
    const m = machine('dash');
    const s = await locked(m);
    m.fakeCommand('docker', 'sleep 3');
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    try {
      let over = false;
      const late = problemOf(s.run(operation)).finally(() => {
        over = true;
      });
      await new Promise(resolve => setImmediate(resolve));
      vi.advanceTimersByTime(seconds * 1000 - 1);
      await new Promise(resolve => setImmediate(resolve));
      expect(over).toBe(false);
      vi.advanceTimersByTime(1);
      expect(await late).toMatchObject({
        code: 'E_SSH_TIMEOUT',
        message: expect.stringContaining(`within ${seconds} s`),
      });
    } finally {
      vi.useRealTimers();
    }
  });

  it("fails with the shell's stderr if the shell exits at once", async () => {
    const m = machine('dash');
    const { open } = m.connection();
    const connection = {
      ...m.connection(),
      open: (_: string) => open('echo "no shell for you" >&2; exit 1'),
    };
    const lost = await problemOf(openMachineSession(connection, m.host, nobodys(m.files)));
    expect(lost).toMatchObject({
      code: 'E_CONNECTION_LOST',
      host: at,
      detail: ['no shell for you'],
    });
  });
});
