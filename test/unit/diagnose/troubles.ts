/** Troubles of a simulated cluster, one for each way out that `diagnose` names. */

import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { Diagnosis } from '#deploy/diagnose/diagnosis.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import type { StepAction } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  addedAgain,
  rowsOf,
  stopped,
  tabletOn,
  withBackends,
  withMachine,
  withoutBackends,
  withTablets,
} from '../planner/plan/worlds.ts';
import { DAMAGED_HEADERS, DAMAGED_JOURNAL, FEW_FILES, WRONG_VALUE } from './failed-starts.ts';
import { BE, FE, type Sickness } from './sick.ts';

export const SICK = '10.0.0.2';

type Yaml = Readonly<Record<string, unknown>>;

export interface Trouble {
  readonly code: Diagnosis['code'];
  readonly what: string;
  /** The node that the diagnosis is about, and its trouble. */
  readonly node: string;
  readonly sickness?: Sickness;
  readonly world?: (world: World) => World;
  /** The machine answers only if this is true of its entry. Until then, the run gets this error. */
  readonly reached?: readonly [
    when: (host: CompiledHost) => boolean,
    cause: string,
    words?: string,
  ];
  /** Keys of the sick host before the trouble. */
  readonly had?: Yaml;
  /** A deploy ends with a failure that names the next deed. */
  readonly staysDown?: true;
  /** Which of the ways out the person takes; the first one if absent. */
  readonly way?: number;
  /** The values that the person chooses for the sick host, where the way out names none. */
  readonly chooses?: Yaml;
  /** The effect of work that only the hint describes, or of the disk that the person has chosen. */
  readonly effect?: (world: World) => World;
  /** The steps that the runs take, apart from uploads. The model lets every running container recover, so they matter. */
  readonly steps: readonly StepAction[];
}

const CRASHING = { state: 'restarting', health: 'starting', restarts: 9 } as const;
const crashes = (log: string, more: Sickness = {}): Sickness => ({
  container: CRASHING,
  log,
  ...more,
});
const waits = (log: string, more: Sickness = {}): Sickness => ({
  container: { health: 'starting' },
  log,
  ...more,
});
const neverStarted = (error: string): Sickness => ({
  container: { state: 'created' },
  end: { status: 'created', exit_code: 128, error },
});

export const onMachine =
  (change: (machine: ObservedMachine) => ObservedMachine) => (world: World) =>
    withMachine(world, SICK, change);

export const withoutBeImage = (machine: ObservedMachine): ObservedMachine => ({
  ...machine,
  containers: machine.containers.filter(({ service }) => service !== 'starrocks-be'),
  image_ids_by_reference: Object.fromEntries(
    Object.entries(machine.image_ids_by_reference).map(([name, id]) => [
      name,
      name.includes('/be-') ? null : id,
    ]),
  ),
});

const edited = (file: string) => (machine: ObservedMachine) => ({
  ...machine,
  staged_digests: [],
  file_hashes: { ...machine.file_hashes, [file]: 'edited' },
});

export const withFe =
  (change: Partial<ObservedMachine['fe']>, state: Partial<ObservedMachine['fe']['state']> = {}) =>
  (machine: ObservedMachine) => ({
    ...machine,
    fe: { ...machine.fe, ...change, state: { ...machine.fe.state, ...state } },
  });

export const withBe =
  (data: NonNullable<ObservedMachine['be']['starrocks-be']>) => (machine: ObservedMachine) => ({
    ...machine,
    be: { 'starrocks-be': data },
  });

const [META, STORAGE] = ['/opt/starrocks-ha/data/fe/meta', '/opt/starrocks-ha/data/be/storage'];
const DISK = { total_bytes: 100e9, access: 'writable' } as const;

const withFullDisk = (path: string) => (machine: ObservedMachine) => ({
  ...machine,
  disks: [{ ...DISK, path, free_bytes: 1e6, mount_point: '/' }],
});

/** A run observes the disks that cluster.yaml names. The model moves no data between them, so the full one is left out. */
const withNewDisk = (path: string) => (machine: ObservedMachine) => ({
  ...machine,
  disks: [{ ...DISK, path, free_bytes: 90e9, mount_point: '/data1' }],
});

const FOREIGN_FE = withFe({ cluster_id: '42' }, { joined_cluster_id: '42' });
const FOREIGN_BE = withBe({ storage: 'whole', cluster_id: '42', joined_cluster_id: '42' });
const EMPTIED_BE = withBe({ storage: 'empty', cluster_id: null, joined_cluster_id: 'new' });

/** The sick BE has tablets, and so have both others. */
function holdingTablets(world: World): World {
  const complete_backend_ids = rowsOf(world).backends.map(({ id }) => id);
  return withTablets(
    withBackends(world, SICK, { tablet_num: 30 }),
    tabletOn([], { complete_backend_ids }),
  );
}

const stoppedFes = (world: World): World =>
  stopped(stopped(world, SICK, 'starrocks-fe'), '10.0.0.3', 'starrocks-fe');

const LEADER = '10.0.0.1/starrocks-fe';
const ENTRYPOINT = '2026-01-01T00:00:00Z be-entrypoint:';

/** A trouble that a changed key ends, because the deploy then starts the node with it. */
const byKey = (
  code: Trouble['code'],
  node: string,
  sickness: Sickness,
  chooses: Yaml,
  way = 0,
): Trouble => ({
  code,
  what: JSON.stringify(chooses),
  node,
  sickness,
  way,
  chooses,
  steps: ['start'],
});

/** A machine that the run reaches once its entry in cluster.yaml is right. */
const bySsh = (
  code: Trouble['code'],
  reached: NonNullable<Trouble['reached']>,
  had: Yaml,
  writes: Yaml,
  way = 1,
): Trouble => ({
  code,
  what: JSON.stringify(writes),
  node: SICK,
  reached,
  had: { ssh: had },
  way,
  chooses: { ssh: writes },
  steps: [],
});

const OLD_HOST_KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`;
const NO_LIMITS = neverStarted('error setting rlimit type 7: operation not permitted');
const KILLED = {
  container: CRASHING,
  end: { status: 'restarting', exit_code: 137, oom_killed: true },
};
const OLD_JVM = crashes("Unrecognized VM option 'UseConcMarkSweepGC'");

export const TROUBLES: readonly Trouble[] = [
  {
    code: 'D_IMAGE',
    what: 'an image that is gone',
    node: BE,
    sickness: { machine: withoutBeImage },
    steps: ['add'],
  },
  byKey('D_ULIMIT', BE, NO_LIMITS, { ulimits: { nofile: 70_000 } }),
  {
    code: 'D_ULIMIT',
    what: 'a higher limit of Docker',
    node: BE,
    sickness: NO_LIMITS,
    steps: ['start'],
  },
  {
    code: 'D_NOT_STARTED',
    what: 'an error of Docker',
    node: BE,
    sickness: neverStarted('error mounting "/srv/a"'),
    steps: ['start'],
  },
  byKey('D_OPEN_FILES', BE, crashes(FEW_FILES), { ulimits: { nofile: 70_000 } }),
  byKey('D_OPEN_FILES', BE, crashes(FEW_FILES), { be_conf: { min_file_descriptor_number: 1024 } }),
  byKey('D_OOM', BE, KILLED, { resources: { memory: '32G' } }),
  byKey('D_OOM', FE, KILLED, { resources: { fe_heap: '4G' } }),
  byKey('D_OOM', BE, KILLED, { be: { mem_limit: '8G' } }),
  {
    code: 'D_OTHER_PROCESSOR',
    what: 'an image for another processor',
    node: BE,
    sickness: crashes('exec /usr/bin/bash: exec format error'),
    steps: ['add'],
  },
  {
    code: 'D_META_DISK',
    what: 'a larger disk',
    node: FE,
    sickness: { container: CRASHING, machine: withFullDisk(META) },
    chooses: { folders: { fe_meta: '/data1/meta' } },
    effect: onMachine(withNewDisk('/data1/meta')),
    steps: ['start'],
  },
  {
    code: 'D_STORAGE_DISK',
    what: 'one more disk',
    node: BE,
    sickness: { container: CRASHING, machine: withFullDisk(STORAGE) },
    chooses: { be: { storage: [{ path: STORAGE }, { path: '/data1/be' }] } },
    effect: onMachine(withNewDisk('/data1/be')),
    steps: ['start'],
  },
  byKey('D_CONF', BE, crashes(WRONG_VALUE), { be_conf: { be_service_threads: 32 } }),
  byKey('D_CONF', FE, crashes('InvalidConfException: no such env variable: NOPE'), {
    fe_conf: { qe_max_connection: 2048 },
  }),
  byKey('D_JVM', FE, OLD_JVM, { fe_java_options: '-XX:+UseG1GC' }),
  byKey('D_JVM', FE, crashes('java.lang.OutOfMemoryError: Java heap space'), {
    resources: { fe_heap: '12G' },
  }),
  byKey('D_THREADS', FE, crashes('java.lang.OutOfMemoryError: unable to create native thread'), {
    ulimits: { nproc: 131_072 },
  }),
  {
    code: 'D_DROPPED',
    what: 'an FE that was dropped',
    node: FE,
    sickness: crashes('current node is not added to the cluster, will exit', { row: null }),
    steps: ['aside', 'join'],
  },
  {
    code: 'D_DROPPED',
    what: 'an FE that was dropped and added again',
    node: FE,
    sickness: crashes('current node is not added to the cluster, will exit'),
    world: world => addedAgain(world, SICK),
    steps: ['aside', 'join'],
  },
  {
    code: 'D_META_PARTIAL',
    what: 'metadata without a journal',
    node: FE,
    sickness: waits('fe-entrypoint: NOT STARTED: /opt/starrocks/fe/meta is incomplete', {
      machine: withFe({ metadata: 'partial' }, { metadata_refused: true }),
    }),
    steps: ['aside', 'join'],
  },
  {
    code: 'D_NEWER_META',
    way: 1,
    what: 'a journal entry of a newer release',
    node: FE,
    sickness: crashes('Caused by: java.io.IOException: UNKNOWN Operation Type 10032'),
    steps: ['start'],
  },
  {
    code: 'D_META_UNREADABLE',
    way: 1,
    what: 'a damaged image',
    node: FE,
    sickness: crashes('load meta block 10 failed'),
    steps: ['rejoin'],
  },
  {
    code: 'D_JOURNAL_DAMAGED',
    what: 'a damaged journal',
    node: FE,
    sickness: crashes(DAMAGED_JOURNAL),
    steps: ['rejoin'],
  },
  {
    code: 'D_TABLETS_DAMAGED',
    way: 1,
    what: 'tablets that do not load',
    node: BE,
    sickness: crashes(
      'load tablets encounter failure. stop BE process. path: /opt/starrocks/be/storage',
    ),
    world: holdingTablets,
    steps: ['rejoin'],
  },
  {
    code: 'D_TABLETS_DAMAGED',
    what: 'damaged headers',
    node: BE,
    sickness: crashes(DAMAGED_HEADERS),
    world: holdingTablets,
    steps: ['rejoin'],
  },
  {
    code: 'D_DATA_LOST',
    way: 1,
    what: 'a BE that runs on an emptied disk',
    node: BE,
    sickness: { row: { alive: true }, answer: knownValue(true), machine: EMPTIED_BE },
    world: holdingTablets,
    staysDown: true,
    steps: ['stop', 'rejoin'],
  },
  {
    code: 'D_DATA_LOST',
    way: 1,
    what: 'a BE that does not start on an emptied disk',
    node: BE,
    sickness: { container: CRASHING, machine: EMPTIED_BE },
    world: holdingTablets,
    steps: ['rejoin'],
  },
  {
    code: 'D_DATA_LOST',
    way: 1,
    what: 'an FE that does not start without its metadata',
    node: FE,
    sickness: waits(
      'fe-entrypoint: NOT STARTED: /opt/starrocks/fe/meta is empty, and this machine was part of cluster 77. Is its disk mounted?',
      {
        machine: withFe(
          { metadata: 'empty', cluster_id: null },
          { metadata_refused: true, peers: [] },
        ),
      },
    ),
    steps: ['rejoin'],
  },
  {
    code: 'D_ROLE_CONFLICT',
    what: 'metadata of an observer',
    node: FE,
    sickness: crashes(
      'current node role is OBSERVER not match with frontend recorded role FOLLOWER. will exit',
      {
        machine: withFe({ role: 'OBSERVER' }),
      },
    ),
    steps: ['rejoin'],
  },
  {
    code: 'D_SECOND_CLUSTER',
    what: 'an FE that has founded its own',
    node: FE,
    sickness: { row: { err_msg: 'invalid cluster id' }, machine: FOREIGN_FE },
    steps: ['join'],
  },
  ...(['D_CLUSTER_ID', 'D_TOKEN'] as const).flatMap((code): Trouble[] => {
    const row = { err_msg: code === 'D_TOKEN' ? 'Unmatched token' : 'Unmatched cluster id' };
    return [
      {
        code,
        what: 'an FE of another cluster',
        node: FE,
        sickness: { row, machine: FOREIGN_FE },
        steps: ['stop', 'rejoin'],
      },
      {
        code,
        what: 'a BE of another cluster',
        node: BE,
        sickness: { row, machine: FOREIGN_BE },
        world: holdingTablets,
        steps: ['stop', 'rejoin'],
      },
      {
        code,
        what: 'a BE of another cluster without a row',
        node: BE,
        sickness: { row: null, log: row.err_msg, machine: FOREIGN_BE },
        steps: ['add'],
      },
    ];
  }),
  {
    code: 'D_NODE_TYPE',
    what: 'a row of the other kind',
    node: BE,
    sickness: { row: { err_msg: 'Unmatched node type!' }, answer: knownValue(true) },
    effect: world => withoutBackends(world, SICK),
    steps: ['register'],
  },
  {
    code: 'D_FE_PORTS_DIFFER',
    what: 'a row with another port',
    node: FE,
    sickness: { container: { state: 'exited' }, row: { edit_log_port: 9011 } },
    steps: ['drop', 'aside', 'join'],
  },
  {
    code: 'D_QUORUM_LOST',
    what: 'two stopped followers',
    node: LEADER,
    sickness: { silence: 'no FE answers' },
    world: stoppedFes,
    steps: ['start', 'start'],
  },
  {
    code: 'D_WAITS_TO_BE_ADDED',
    what: 'register',
    node: BE,
    sickness: { row: null, answer: knownValue(true) },
    steps: ['register'],
  },
  {
    code: 'D_WRONG_HELPER',
    what: 'an edited start script',
    node: FE,
    sickness: crashes('Do not specify the helper node to FE itself.', {
      machine: edited('run/bin/fe-entrypoint.sh'),
    }),
    steps: ['start'],
  },
  {
    code: 'D_WRONG_FE_HOST',
    what: 'an edited env file',
    node: BE,
    sickness: waits(
      `${ENTRYPOINT} waiting for the FE cluster, 5 s of 300 s: 10.0.0.9:9030 answers: ERROR 2003 (HY000)`,
      { machine: edited('starrocks-be.env') },
    ),
    steps: ['start'],
  },
  {
    code: 'D_STOPPED',
    what: 'start',
    node: BE,
    sickness: { container: { state: 'exited' } },
    steps: ['start'],
  },
  {
    code: 'D_NOT_DEPLOYED',
    what: 'a removed container',
    node: BE,
    sickness: { container: null },
    steps: ['add'],
  },
  bySsh(
    'D_BASTION',
    [({ ssh }) => ssh.bastion?.host === '10.0.0.9', 'bastion'],
    { bastion: { host: '10.0.0.8' } },
    { bastion: { host: '10.0.0.9' } },
  ),
  bySsh(
    'D_LOGIN',
    [({ ssh }) => ssh.user === 'root', 'E_AUTH'],
    { user: 'admin' },
    { user: 'root' },
  ),
  bySsh(
    'D_SSH_REFUSED',
    [({ ssh }) => ssh.port === 2222, 'E_UNREACHABLE', 'ECONNREFUSED'],
    { port: 22 },
    { port: 2222 },
  ),
  bySsh(
    'D_SUDO',
    [({ ssh }) => !ssh.sudo, 'E_SUDO'],
    { user: 'root', sudo: true },
    { user: 'root' },
  ),
  bySsh(
    'D_PERMISSION',
    [({ ssh }) => ssh.sudo, 'E_PERMISSION'],
    { user: 'admin' },
    { user: 'admin', sudo: true },
    0,
  ),
  bySsh(
    'D_HOST_KEY',
    [({ ssh }) => ssh.host_key === null, 'E_HOST_KEY_CHANGED'],
    { host_key: OLD_HOST_KEY },
    {},
    0,
  ),
  {
    code: 'D_UNREACHABLE',
    what: 'a machine that is away',
    node: SICK,
    reached: [() => false, 'E_UNREACHABLE', 'connect ETIMEDOUT'],
    way: 1,
    steps: [],
  },
];
