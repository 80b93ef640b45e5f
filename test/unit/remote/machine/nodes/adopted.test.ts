import { mkdirSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { GENERATED_NOTICE } from '#compiler/emit/mounted-file.ts';
import { NO_CACHED_FACTS } from '#deploy/remote/machine/observation/observation.ts';
import { type MachineSession, openMachineSession } from '#deploy/remote/machine/session/session.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import { problemOf } from '../../../problem-of.ts';
import {
  cluster,
  describeOnMachines,
  FE_DIGEST,
  HOST_DIGEST,
  Machine,
  sha256,
  shells,
} from '../machine.ts';

const ID = 'e'.repeat(64);
const STARTED = '2026-12-24T08:00:00Z';
const CONF = 'conf/fe/fe.conf';
const SCRIPT = 'run/bin/fe-entrypoint.sh';
const INSIDE = '/opt/starrocks/fe/conf/fe.conf';
const OWN = 'http_port = 8030 # mine\n';
const COMPILED = `# ${GENERATED_NOTICE}
# \${NAME} is filled by StarRocks.
LOG_DIR = \${STARROCKS_HOME}/log
JAVA_OPTS = "-Xmx\${FE_HEAP_MIB}m -Xlog:gc:\${LOG_DIR}/gc"
meta_dir = \${STARROCKS_HOME}/meta
`;
const fe = { host: '127.0.0.77', service: 'starrocks-fe' } as const;

const open: { machine: Machine; session: MachineSession }[] = [];
afterEach(async () => {
  for (const { machine, session } of open.splice(0)) {
    await session.close();
    machine.remove();
  }
});

function write({ deploy }: Machine, path: string, text: string): void {
  mkdirSync(dirname(join(deploy, path)), { recursive: true });
  writeFileSync(join(deploy, path), text);
}

const copiesOn = (machine: Machine) =>
  machine
    .tree()
    .flatMap(path => (path.startsWith('replaced/') ? [[path, machine.read(path)]] : []));

describeOnMachines(shells, 'on a machine with', shell => {
  async function uploaded() {
    const machine = new Machine(shell);
    const frontend = machine.host.fe ?? expect.unreachable();
    const host = { ...machine.host, fe: { ...frontend, secrets: { SECRET_KEY: 'KEY' } } };
    const session = await openMachineSession(machine.connection(), host, {
      cluster,
      filesByPath: machine.files,
      lockOwner: { run: '', actor: '', commit: '' },
      repository: '',
      secrets: [],
      service_secrets: { KEY: 'a\\b$&' },
      counters: newSshCounters(),
      cachedFacts: NO_CACHED_FACTS,
    });
    open.push({ machine, session });
    await session.lock();
    await session.run({ kind: 'stage', host: fe.host, digest: HOST_DIGEST });
    machine.set('next', FE_DIGEST);
    return { machine, session };
  }

  /** @param mounts paths below deploy_dir, by path in the container */
  async function madeByHand(mounts: Readonly<Record<string, string>>, config: object = {}) {
    const { machine, session } = await uploaded();
    const all = Object.entries(mounts).map(([Destination, path]) => ({
      Destination,
      Source: `${machine.deploy}/${path}`,
    }));
    machine.set('box/starrocks-fe/running', 'true\n');
    machine.set('box/starrocks-fe/id', ID);
    machine.set('box/starrocks-fe/started', `${STARTED}\n`);
    machine.set(
      'box/starrocks-fe/mounts',
      all.map(one => `${one.Destination} ${one.Source}\n`).join(''),
    );
    machine.set(
      'ps',
      `${JSON.stringify({ ID, Names: fe.service, Image: 'fe', Command: '', Labels: '' })}\n`,
    );
    const [Config, State] = [
      { Image: 'fe', Labels: null, ...config },
      { Status: 'running', Pid: 1, StartedAt: STARTED },
    ];
    const inspected = {
      Id: ID,
      Name: '/starrocks-fe',
      Image: 'sha256:a',
      RestartCount: 0,
      Config,
      State,
      Mounts: all,
    };
    machine.set('inspect', JSON.stringify([inspected]));
    machine.set('exec', OWN);
    write(machine, CONF, OWN);
    return { machine, session, inspected };
  }

  const adopt = { kind: 'adopt', ...fe, container_id: ID, digest: FE_DIGEST } as const;
  const refresh = { kind: 'refresh', host: fe.host, digest: HOST_DIGEST } as const;
  const replace = {
    kind: 'activate',
    ...fe,
    expected_digest: FE_DIGEST,
    digest: FE_DIGEST,
  } as const;

  it('a first deploy keeps a copy of each file that it has not written, which only its user can read', async () => {
    const { machine, session } = await uploaded();
    write(machine, CONF, OWN);
    write(machine, 'docker-compose.yml', 'mine');
    write(machine, 'conf/prometheus/backups.yml', 'my rules');
    await session.run({ ...replace, expected_digest: null });
    for (const time of [1, 2]) await session.writeBackups(`# Written by each backup.\n${time}`);
    const copyOf = (path: string, text: string) => [
      `replaced/${path}.${sha256(text).slice(0, 8)}`,
      text,
    ];
    expect(copiesOn(machine)).toEqual([
      copyOf(CONF, OWN),
      copyOf('conf/prometheus/backups.yml', 'my rules'),
      copyOf('docker-compose.yml', 'mine'),
    ]);
    expect(statSync(join(machine.deploy, 'replaced')).mode & 0o777).toBe(0o700);
  });

  it('replaces no file if its copy cannot be written', async () => {
    const { machine, session } = await uploaded();
    write(machine, CONF, OWN);
    write(machine, 'replaced', 'no folder');
    expect((await problemOf(session.run(refresh))).code).toBe('E_OPERATION');
    expect([machine.read(CONF), machine.read('.env')]).toEqual([OWN, null]);
  });

  it('keeps no copy of a file from an earlier upload, even after that upload was deleted', async () => {
    const { machine, session } = await uploaded();
    for (const number of [1, 2, 3, 4, 5, 6, 7]) {
      write(machine, `.staged/${number}/${CONF}`, `earlier ${number}`);
      utimesSync(join(machine.deploy, `.staged/${number}`), 0, 0);
    }
    write(machine, `.staged/${HOST_DIGEST}/.env`, 'damaged');
    await session.run({ kind: 'stage', host: fe.host, digest: HOST_DIGEST });
    write(machine, '.staged/8/.env', 'earlier');
    write(machine, '.env', 'earlier');
    write(machine, CONF, 'earlier 3');
    await session.run(refresh);
    expect([machine.read(`.staged/3/${CONF}`), copiesOn(machine)]).toEqual([null, []]);
  });

  it.each([
    ['file', { [INSIDE]: CONF, '/start.sh': SCRIPT }],
    ['folder', { '/opt/starrocks/fe/conf': 'conf/fe', '/scripts': 'run/bin' }],
  ])(
    'an adopted container keeps the files that it mounts by %s, until it is replaced',
    async (_, mounts) => {
      const { machine, session } = await madeByHand(mounts);
      write(machine, SCRIPT, 'my script');
      const settle = {
        kind: 'settle',
        ...fe,
        expected_digest: FE_DIGEST,
        started_at: STARTED,
        conf_path: CONF,
      } as const;
      for (const operation of [adopt, refresh, { ...settle, digest: sha256('live') }]) {
        await session.run(operation);
        expect([machine.read(CONF), machine.read(SCRIPT)]).toEqual([OWN, 'my script']);
      }
      const { file_hashes, containers } = await session.observe();
      expect(file_hashes).toEqual(
        Object.fromEntries(machine.host.files.map(file => [file.path, file.sha256])),
      );
      expect(containers.map(one => [one.is_adopted, one.overwritten_files])).toEqual([
        [true, undefined],
      ]);

      await session.run({ ...replace, expected_digest: sha256('live') });
      expect([machine.read(CONF), machine.read(SCRIPT)]).toEqual([
        'http_port = 8030\n',
        '#!/bin/sh\n',
      ]);
      expect(copiesOn(machine).map(([, text]) => text)).toEqual([OWN, 'my script']);
      expect(machine.tree().filter(path => path.startsWith('.held'))).toEqual([]);
    },
  );

  it('an adopted container that runs is replaced although it has the digest, and keeps its files if that fails', async () => {
    const { machine, session } = await madeByHand({ [INSIDE]: CONF });
    await session.run(adopt);
    machine.fakeCommand(
      'rm',
      'case $* in *box/starrocks-fe) exit 1 ;; esac; exec /usr/bin/rm "$@"',
    );
    expect((await problemOf(session.run(replace))).message).toContain('could not be replaced');
    expect(machine.read(CONF)).toBe(OWN);
  });

  it('the start of another node leaves a file of an adopted container alone, and Compose reads ours', async () => {
    const { machine, session } = await madeByHand({ '/env': '.env' });
    write(machine, '.env', 'MINE=1\n');
    await session.run(adopt);
    await session.run({
      ...replace,
      service: 'starrocks-be',
      expected_digest: null,
      digest: sha256('be'),
    });
    expect([machine.read('.env'), machine.read('.held/.env')]).toEqual([
      'MINE=1\n',
      'FE_IMAGE=x\n',
    ]);
    expect(machine.changes.at(-1)).toContain(`|--env-file|${machine.deploy}/.held/.env|up|`);

    await session.run(replace);
    expect([machine.read('.env'), machine.read('.held/.env')]).toEqual(['FE_IMAGE=x\n', null]);
  });

  it('an adopted container shows whether it has run for longer than a start takes', async () => {
    const { machine, session, inspected } = await madeByHand({});
    await session.run(adopt);
    const startedAt = async (StartedAt: string) => {
      machine.set(
        'inspect',
        JSON.stringify([{ ...inspected, State: { ...inspected.State, StartedAt } }]),
      );
      return (await session.observe()).containers[0]?.has_outlasted_start;
    };
    expect([
      await startedAt('2020-01-01T00:00:00.123456789Z'),
      await startedAt('2999-01-01T00:00:00Z'),
    ]).toEqual([true, undefined]);
  });

  /** Leaves the machine as version 0.6.0 did. */
  async function overwritten(
    mounts: Readonly<Record<string, string>>,
    config: object = {},
    conf = COMPILED,
  ) {
    const made = await madeByHand(mounts, config);
    write(made.machine, 'state/adopted', `starrocks-fe ${ID} ${FE_DIGEST}\n`);
    write(made.machine, CONF, conf);
    write(made.machine, 'starrocks-fe.env', 'FE_HEAP_MIB=512\n');
    write(made.machine, SCRIPT, 'ROOT=${STARROCKS_ROOT:-/opt/starrocks}\n');
    const found = async () => (await made.session.observe()).containers[0]?.overwritten_files ?? [];
    const restore = async () => {
      for (const file of await found())
        await made.session.run({ kind: 'restoreFile', ...fe, expected_digest: FE_DIGEST, file });
    };
    return { ...made, found, restore };
  }

  const usual = { [INSIDE]: CONF, '/opt/starrocks/fe/meta': 'data/fe/meta' };

  it('overwritten files are found, and come back from the container that still sees them', async () => {
    const { machine, found, restore } = await overwritten(
      { ...usual, '/start.sh': SCRIPT },
      { Cmd: ['bash', '/start.sh'] },
    );
    expect((await found()).map(({ path }) => path)).toEqual([CONF, SCRIPT]);
    await restore();
    expect([machine.read(CONF), machine.read(SCRIPT), machine.read(`.held/${CONF}`)]).toEqual([
      OWN,
      OWN,
      COMPILED,
    ]);
    expect(await found()).toEqual([]);
  });

  it('a lost conf gets a substitute with values, secrets and the path at which the container has its data', async () => {
    const conf = `${COMPILED}key = \${SECRET_KEY}\n`;
    const { machine, found, restore } = await overwritten(
      { '/opt/starrocks/fe/conf': 'conf/fe', '/d': 'data' },
      {},
      conf,
    );
    machine.set('exec', conf);
    await restore();
    expect(machine.read(CONF)?.split('\n').slice(2)).toEqual([
      'JAVA_OPTS = "-Xmx512m -Xlog:gc:${LOG_DIR}/gc"',
      'meta_dir = /d/fe/meta',
      'key = a\\\\b$&',
      '',
    ]);
    expect([statSync(join(machine.deploy, CONF)).mode & 0o777, await found()]).toEqual([0o600, []]);
  });

  it('no substitute lets an FE start without its metadata', async () => {
    const { machine, restore } = await overwritten({ [INSIDE]: CONF });
    machine.set('exec', COMPILED);
    expect((await problemOf(restore())).message).toContain('stop that container');
    expect(machine.read(CONF)).toBe(COMPILED);
  });

  it('a compiled conf is a fault only if the container lacks its variables or has its data elsewhere', async () => {
    const Env = ['FE_HEAP_MIB=512'];
    expect(await (await overwritten(usual, { Env })).found()).toEqual([]);
    expect(await (await overwritten({ '/opt/starrocks/fe/meta': 'data/fe/meta' })).found()).toEqual(
      [],
    );
    expect(
      await (await overwritten({ [INSIDE]: CONF, '/d': 'data' }, { Env })).found(),
    ).toHaveLength(1);
  });

  it('an entrypoint that a container of this tool starts with too is marked as shared', async () => {
    const { machine, inspected, found } = await overwritten(
      { '/start.sh': SCRIPT },
      { Entrypoint: ['/start.sh'] },
    );
    const Labels = {
      'starrocks-ha.cluster': cluster.cluster,
      'starrocks-ha.service': 'starrocks-be',
    };
    const Config = { Image: 'be', Labels, Cmd: ['bash', `/opt/starrocks/${SCRIPT}`] };
    machine.set(
      'inspect',
      JSON.stringify([inspected, { ...inspected, Id: 'f', Name: '/starrocks-be', Config }]),
    );
    expect(await found()).toMatchObject([{ path: SCRIPT, is_shared: true }]);
  });
});
