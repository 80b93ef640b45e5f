import { readFileSync } from 'node:fs';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { BeService, ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../../base/error.ts';
import { minifyScript } from '../../../base/shell-text.ts';
import { sudoersLine } from '../../../base/user-name-text.ts';
import { becomeRootHint } from '../../../planner/conditions/access.ts';
import { parseOpenFolders, privateFoldersOf } from '../../../planner/conditions/open-folders.ts';
import {
  examinedFoldersOf,
  writtenFoldersOf,
} from '../../../planner/world/disks/written-folders.ts';
import { nodeRecordsAt, type RecordPlace } from '../../../planner/world/machines/node-records.ts';
import type {
  Container,
  DeployMarker,
  LockOwner,
  ObservedMachine,
} from '../../../planner/world/machines/observed-machine.ts';
import {
  allServicesOf,
  frontendFoldersOf,
  hasNoNodes,
  nodeServicesOf,
  openedPorts,
  serviceStateFolder,
} from '../../../planner/world/nodes/placement.ts';
import {
  CONTAINER_DEFINITION_FILES,
  isKeyValueFile,
} from '../../../planner/world/settings/describe-changes.ts';
import { lastWordsOf } from '../../ssh/last-words.ts';
import { parseMisplacedFolders } from '../disks/folder-owners.ts';
import openFoldersScript from '../disks/open-folders.sh';
import {
  parseBeData,
  parseDataMoveProgress,
  parseDisks,
  parseFeData,
  parseFormerDisks,
} from '../disks/stored-data.ts';
import { parseFilterFacts, parseSocketCallers } from '../firewall/observed-filter.ts';
import { whyDockerIsUnfit } from '../machines/unfit-docker.ts';
import { withAgeOfAdopted, withHeldFiles, withOverwrittenFiles } from '../nodes/adopted-files.ts';
import {
  addConfFileToContainer,
  type InspectedContainer,
  parseAdoptedContainers,
  parseDockerStatus,
  parseInspectedContainers,
  parseObservedConfFile,
  parseRuntimeConfigChangeRecords,
  unmanagedStarRocksContainers,
} from '../nodes/docker-inspect.ts';
import { parseRecentExits } from '../nodes/exits.ts';
import { parsePortListeners, unmanagedStarRocksProcesses } from '../nodes/processes.ts';
import { parseOpenRuns } from '../records/open-runs.ts';
import { parseImageEnv, parseJsonOrNull, splitIntoLineGroups } from '../session/command-output.ts';
import { parseEditedFiles } from '../settings/edited-files.ts';
import observeScript from './observe.sh';

const recordFilesAt = (place: RecordPlace): string =>
  shellQuote(
    nodeRecordsAt(place)
      .map(({ file }) => file)
      .join(' '),
  );

const RECORD_LISTS = `fe_state_records=${recordFilesAt('fe-state')}
fe_metadata_records=${recordFilesAt('fe-metadata')}
be_state_records=${recordFilesAt('be-state')}
`;

/** The whole script that observes a machine. */
export const OBSERVE_SCRIPT = openFoldersScript + RECORD_LISTS + observeScript;

const foldersFor = (
  folders: readonly { readonly use: string; readonly host: string }[],
  use: string,
): string[] => folders.filter(folder => folder.use === use).map(folder => folder.host);

/** Facts that do not change within a run, so that later observations need not ask again. The skew only serves as a check. */
export type CachedMachineFacts = Pick<
  ObservedMachine,
  'docker' | 'image_ids_by_reference' | 'clock_skew_ms'
>;

export const NO_CACHED_FACTS: CachedMachineFacts = {
  docker: unknownWithReason('it was not asked yet'),
  image_ids_by_reference: {},
  clock_skew_ms: 0,
};

type Timeouts = Pick<ClusterJson['timeouts'], 'query'>;

/** An observation must end within `timeouts.query`. Docker gets a part of that, so that the other facts still arrive. */
export const dockerLimitSeconds = ({ query }: Timeouts): number =>
  Math.max(8, Math.floor(query * 0.4));

/** Arguments of observe.sh for one host. */
export function observeScriptArguments(
  host: CompiledHost,
  before: CachedMachineFacts,
  timeouts?: Timeouts,
): string[] {
  const services = allServicesOf(host);
  const ports = services.flatMap(service => Object.values(openedPorts(service)));
  const images = new Set(services.map(({ image }) => image));
  const unknownImages = [...images].filter(image => !before.image_ids_by_reference[image]);
  const comparedFiles = host.files.filter(
    ({ path, service }) =>
      (service !== null && isKeyValueFile(path)) || CONTAINER_DEFINITION_FILES.includes(path),
  );

  return [
    host.deploy_dir,
    ...(timeouts === undefined ? [] : ['docker', String(dockerLimitSeconds(timeouts))]),
    ...(before.docker.known ? ['again'] : []),
    'fe',
    // Look for FE metadata even on a machine without an FE: if an earlier FE left some, no new cluster may be created.
    frontendFoldersOf(host).meta,
    serviceStateFolder(host, 'starrocks-fe'),
    frontendFoldersOf(host).stateCopy,
    ...host.be.flatMap(backend => backendArguments(host, backend)),
    ...comparedFiles.flatMap(({ path, sha256 }) => ['conf', path, sha256]),
    ...nodeServicesOf(host).flatMap(({ name, machine_files = [] }) =>
      machine_files.flatMap(file => ['mounted', name, file.host]),
    ),
    ...ports.flatMap(port => ['port', String(port)]),
    ...unknownImages.flatMap(image => ['image', image]),
    ...privateFolderArguments(host),
    'disk',
    ...new Set(examinedFoldersOf(host)),
  ];
}

function privateFolderArguments(host: CompiledHost): string[] {
  const folders = privateFoldersOf(host);
  const logs = folders.flatMap(({ use, path }) => (use === 'log' ? path : []));
  const others = folders.flatMap(({ use, path }) => (use === 'log' ? [] : path));

  return ['private', logs.join(' '), others.join(' ')];
}

function backendArguments(host: CompiledHost, { name, folders }: BeService): string[] {
  const storage = foldersFor(folders, 'storage');
  const [stateCopy = ''] = foldersFor(folders, 'state-copy');

  return [
    'be',
    name,
    serviceStateFolder(host, name),
    stateCopy,
    String(storage.length),
    ...storage,
  ];
}

/** Returns the read-only shell command that prints a machine's state: its containers, files, data folders and ports. */
export const readMachineStateCommand = (host: CompiledHost, timeouts?: Timeouts): string =>
  [
    ...(host.ssh.sudo ? ['sudo', '-n'] : []),
    'sh',
    '-c',
    shellQuote(minifyScript(OBSERVE_SCRIPT)),
    'sh',
    ...observeScriptArguments(host, NO_CACHED_FACTS, timeouts).map(shellQuote),
  ].join(' ');

/**
 * Parses the output of observe.sh. Call it as soon as the output has arrived.
 * @param askedAtMs when the command was sent, in milliseconds since the epoch by the runner's clock
 * @param before the same value as for `observeScriptArguments`
 * @throws DeployError E_SUDO, E_OBSERVE, E_LOGIN_SHELL, E_TOOLS, E_PERMISSION
 */
export function parseObservedMachine(
  host: CompiledHost,
  cluster: ClusterJson,
  answer: ObserveOutput,
  askedAtMs: number,
  before: CachedMachineFacts = NO_CACHED_FACTS,
): ObservedMachine {
  const facts = new Facts(answer.stdout);
  if (!facts.isComplete) throw incompleteObservationError(host, answer);
  if (facts.has('lacking')) throw missingToolsError(host, facts.all('lacking'));
  if (facts.has('unseen')) throw unreadableDataError(host, [...new Set(facts.all('unseen'))]);

  const [memoryKib, clock = '', clockAtStart = ''] = facts.text('machine').split('\n');
  for (const text of [clock, clockAtStart])
    if (!/^\d{9,11}$/.test(text)) throw unreadableClockError(host, text);
  const nowSeconds = Number(clock);
  const nowMs = nowSeconds * 1000;

  const inspected = inspectedContainersOf(facts, cluster.cluster);
  const ownInspected = inspected.filter(({ clusterName }) => clusterName === cluster.cluster);
  const containers = withFileStates(facts, host, ownInspected, nowMs);
  const servicesByProcess = servicesByPidOrId(inspected, cluster.cluster);
  const context = {
    host,
    clusterName: cluster.cluster,
    inspected,
    ownInspected,
    containers,
    servicesByProcess,
    nowMs,
  };

  return {
    clock_skew_ms: skew(Number(clockAtStart) * 1000, nowMs, askedAtMs, Date.now()),
    docker: dockerStatusOf(facts, context, before),
    last_deploy: markerOf(facts.find('marker')),
    ...deployedFileFields(facts, context),
    ...containerFields(facts, context),
    ...folderFields(facts, context),
    listeners: parsePortListeners(
      host,
      facts.text('listening'),
      facts.text('holders'),
      servicesByProcess,
    ),
    ...parseFilterFacts(host, cluster, {
      filter: facts.find('filter'),
      addresses: facts.text('addresses'),
      connected: facts.text('connected'),
      obstacle: facts.find('no-filter'),
      stamped: facts.find('stamped'),
    }),
    ...(facts.text('downloads') !== '' && {
      downloads: parseSocketCallers(facts.text('downloads')),
    }),
    ...(facts.has('metrics-login') && {
      metrics_login:
        facts.text('metrics-login') === 'format 1 created' ? 'created' : 'password-only',
    }),
    ...keepalivedOf(facts.text('keepalived')),
    ...diskFields(facts, host),
    memory_bytes: Number(memoryKib) * 1024,
    image_ids_by_reference: { ...before.image_ids_by_reference, ...imagesOf(facts.text('images')) },
    ...(facts.has('image-versions') && {
      versions_by_image_id: versionsOf(facts.text('image-versions')),
    }),
    lock: facts.has('lock') ? lockOf(facts.text('lock')) : null,
    ...parseOpenRuns(facts.find('open-runs')),
    ...rebootOf(facts.text('reboot'), nowSeconds),
    ...(isThisMachine(facts.text('boot')) && { is_runner_machine: true }),
    ...(/^[1-9]/.test(facts.text('uid')) && { is_without_root: true }),
  };
}

/** The named texts that observe.sh has printed. A name may occur several times. */
class Facts {
  readonly #facts: readonly { readonly name: string; readonly text: string }[];

  constructor(stdout: string | Buffer) {
    this.#facts = splitFacts(stdout);
  }

  get isComplete(): boolean {
    return this.#facts.at(-1)?.name === 'end';
  }

  has(name: string): boolean {
    return this.find(name) !== null;
  }

  /** Returns the first text of this name; null if there is none. */
  find(name: string): string | null {
    return this.#facts.find(fact => fact.name === name)?.text ?? null;
  }

  /** Returns the first text of this name; '' if there is none. */
  text(name: string): string {
    return this.find(name) ?? '';
  }

  /** Returns the lines of the first text of this name, without empty ones. */
  lines(name: string): string[] {
    return this.text(name)
      .split('\n')
      .filter(line => line !== '');
  }

  all(name: string): string[] {
    return this.#facts.filter(fact => fact.name === name).map(fact => fact.text);
  }
}

/** The values that several parts of an observation need. */
interface ObservationContext {
  readonly host: CompiledHost;
  readonly clusterName: string;
  /** All containers that observe.sh has inspected, also hand-made ones and those of other clusters. */
  readonly inspected: readonly InspectedContainer[];
  /** The inspected containers of this cluster. */
  readonly ownInspected: readonly InspectedContainer[];
  /** The containers of this cluster, as the observation reports them. */
  readonly containers: readonly Container[];
  readonly servicesByProcess: ReadonlyMap<string, string>;
  /** The machine's time. */
  readonly nowMs: number;
}

function inspectedContainersOf(facts: Facts, clusterName: string): InspectedContainer[] {
  const adopted = parseAdoptedContainers(facts.text('adopted'), clusterName);

  return parseInspectedContainers(
    facts.find('inspected'),
    adopted,
    parseImageEnv(facts.text('image-env')),
    {
      settledChanges: parseRuntimeConfigChangeRecords(facts.text('live')),
      declinedChanges: parseRuntimeConfigChangeRecords(facts.text('declined')),
      changingFileText: facts.text('changing'),
    },
  );
}

/** Returns the containers, each with the mounted files that were overwritten or changed under it. */
function withFileStates(
  facts: Facts,
  host: CompiledHost,
  inspected: readonly InspectedContainer[],
  nowMs: number,
): Container[] {
  const filesInPlace = {
    hashes: filesOf(facts.text('files')),
    texts: new Map(facts.all('in-place').map(splitNamedFact)),
    entrypoints: facts.lines('entrypoints'),
  };

  return withOverwrittenFiles(host, inspected, filesInPlace).map(container =>
    withChangedFiles(withAgeOfAdopted(container, nowMs), facts.all('written-file')),
  );
}

/**
 * Returns our services by the process id and by the id of their container. A hand-made container with the name of one of
 * our services counts as that service, so its ports are not reported as taken by another program.
 */
function servicesByPidOrId(
  inspected: readonly InspectedContainer[],
  ownCluster: string,
): Map<string, string> {
  const services = new Map<string, string>();

  for (const { pid, id, clusterName, container, handMadeContainer } of inspected) {
    const handMadeService = clusterName === '' ? handMadeContainer?.service : undefined;
    const service = clusterName === ownCluster ? container.service : handMadeService;
    if (service !== undefined) services.set(String(pid), service).set(id, service);
  }

  return services;
}

function dockerStatusOf(
  facts: Facts,
  { host, inspected }: ObservationContext,
  before: CachedMachineFacts,
): ObservedMachine['docker'] {
  const unfit = whyDockerIsUnfit(host, {
    dockerInfoOutput: facts.text('docker-info'),
    hostname: facts.text('hostname'),
    daemonEndpoint: facts.text('docker-host'),
    hasRunStarRocks: inspected.some(({ container }) => !container.started_at.startsWith('0')),
  });

  return parseDockerStatus(facts.find('docker'), facts.find('docker-error'), before.docker, unfit);
}

function deployedFileFields(facts: Facts, { host, ownInspected, containers }: ObservationContext) {
  const hashes = withHeldFiles(filesOf(facts.text('files')), ownInspected);

  return {
    file_hashes: asCompiled(hashes, facts.text('definitions')),
    ...(facts.has('text') && {
      differing_file_texts: withHeldFiles(
        Object.fromEntries(facts.all('text').map(splitNamedFact)),
        ownInspected,
      ),
    }),
    ...parseEditedFiles(host, containers, {
      edited: new Map(facts.all('edited').map(splitNamedFact)),
      uploaded: new Map(facts.all('uploaded').map(splitNamedFact)),
      written: facts.text('written'),
    }),
    ...(facts.has('left') && {
      hosts_removed_while_unreachable: facts.lines('left').flatMap(addressesInRecordExcerpt),
    }),
    staged_digests: facts.lines('staged').filter(name => /^[0-9a-f]{64}$/.test(name)),
  } satisfies Partial<ObservedMachine>;
}

function containerFields(facts: Facts, context: ObservationContext) {
  const {
    host,
    clusterName: ownCluster,
    inspected,
    ownInspected,
    containers,
    servicesByProcess,
    nowMs,
  } = context;
  const confsByService = new Map(facts.all('conf').map(parseObservedConfFile));
  const ownIds = new Set(ownInspected.map(({ id }) => id));

  const otherCluster = inspected.find(
    ({ clusterName }) => clusterName !== '' && clusterName !== ownCluster,
  );
  const isNewNodeHost = !facts.has('marker') && !hasNoNodes(host);

  return {
    containers,
    ...(!facts.has('containers') && {
      unlisted_containers: facts.find('docker-error') === 'no-answer' ? 'no-answer' : 'error',
    }),
    ...parseRecentExits(ownInspected, {
      bootFiles: facts.text('uptime'),
      kills: facts.text('kills'),
      nowMs,
    }),
    hand_made_containers: inspected.flatMap(({ clusterName, handMadeContainer }) =>
      clusterName === '' && handMadeContainer !== null
        ? [
            addConfFileToContainer(
              handMadeContainer,
              confsByService.get(handMadeContainer.service) ?? null,
            ),
          ]
        : [],
    ),
    foreign_starrocks: [
      ...unmanagedStarRocksContainers(facts.text('containers'), ownCluster, ownIds),
      ...unmanagedStarRocksProcesses(facts.text('starrocks'), servicesByProcess),
    ],
    ...(otherCluster !== undefined &&
      isNewNodeHost && { neighbour_cluster: otherCluster.clusterName }),
  } satisfies Partial<ObservedMachine>;
}

/**
 * Returns the folders for logs and spilled rows. A deploy writes nothing into them, and nothing is lost if a running node
 * keeps its own.
 */
const scratchFoldersOf = (host: CompiledHost): string[] =>
  writtenFoldersOf(host).flatMap(folder =>
    folder.use === 'log' || folder.use === 'spill' ? folder.host : [],
  );

function folderFields(facts: Facts, { host, ownInspected, containers, nowMs }: ObservationContext) {
  const scratchFolders = scratchFoldersOf(host);
  const foldersInUse = ownInspected.flatMap(({ container }) =>
    Object.values(container.mount_sources_by_target),
  );
  const isScratchInUse = (path: string): boolean =>
    scratchFolders.includes(path) && foldersInUse.includes(path);

  const unmounted = facts.lines('unmounted').filter(path => !isScratchInUse(path));
  const unmountedScratch = facts.lines('unmounted').filter(isScratchInUse);
  const openFolders = parseOpenFolders(facts.text('open')) ?? [];

  return {
    ...(openFolders.length > 0 && { open_folders: openFolders }),
    undeclared_empty_folders: facts.lines('vacant'),
    ...parseDataMoveProgress(facts.text('copies'), nowMs / 1000),
    ...(facts.has('taken') && { occupied_new_folders: facts.lines('taken') }),
    ...(facts.has('brought') && { folders_moved_by_hand: facts.lines('brought') }),
    ...(unmounted.length > 0 && { unmounted_folders: unmounted }),
    ...(unmountedScratch.length > 0 && { unmounted_scratch_folders: unmountedScratch }),
    ...(facts.has('missing-file') && { missing_files: [...new Set(facts.all('missing-file'))] }),
    ...(facts.has('unanswered-file') && {
      unanswered_files: [...new Set(facts.all('unanswered-file'))],
    }),
    ...parseMisplacedFolders(facts.all('be'), facts.text('elsewhere')),
    fe: parseFeData(facts.text('fe'), nowMs / 1000),
    be: Object.fromEntries(
      facts.all('be').map(fact => parseBeData(fact, host, { containers, nowMs })),
    ),
  } satisfies Partial<ObservedMachine>;
}

function diskFields(
  facts: Facts,
  host: CompiledHost,
): Pick<ObservedMachine, 'disks' | 'disks_of_old_folders'> {
  const scratchFolders = scratchFoldersOf(host);
  const oldFolders = facts.text('former');

  return {
    disks: parseDisks(facts.text('disks'), facts.text('df')).map(disk =>
      disk.access === 'forbidden' && scratchFolders.includes(disk.path)
        ? { ...disk, access: 'writable' }
        : disk,
    ),
    ...(oldFolders !== '' && {
      disks_of_old_folders: parseFormerDisks(oldFolders, facts.text('former-df')),
    }),
  };
}

/**
 * Parses the state of keepalived on a machine.
 * @param text the virtual IP address, then `ready` or `waits`, then `holds` if the machine has that address now
 */
function keepalivedOf(text: string): Pick<ObservedMachine, 'keepalived'> {
  const [address = '', state, holds] = text.split(' ');
  return address === ''
    ? {}
    : {
        keepalived: {
          virtual_ip: address,
          ready: state === 'ready',
          holds_virtual_ip: holds === 'holds',
        },
      };
}

const DAY_SECONDS = 86_400;

/**
 * Parses how far a planned reboot of the machine has got.
 * @param text `due` and the boot id when the reboot was planned, or `done` and the time; then the current boot id
 * @param clock the machine's time, in seconds
 */
function rebootOf(text: string, clock: number): Pick<ObservedMachine, 'reboot_phase'> {
  const [word, value, boot] = text.split(' ');
  if (word === 'due') return { reboot_phase: value === boot ? 'due' : 'back' };
  return word === 'done' && clock - Number(value) < DAY_SECONDS ? { reboot_phase: 'done' } : {};
}

/**
 * Returns the machine's clock skew in milliseconds, less the round trip, so that a slow answer does not look like a
 * wrong clock. The machine reads its clock at both ends of the observation, so that a slow Docker changes no skew.
 * @param began the machine's time in milliseconds, rounded down to a whole second, as is `ended`
 */
const skew = (began: number, ended: number, asked: number, received: number): number =>
  Math.max(0, ended - received) + Math.min(0, began + 1000 - asked);

const NEWLINE = 10;

const SEEN = '\nseen\n';

/** Decodes the last `seen <base64>` line of the output, because a login shell may print a similar line before it. */
function decodeAnswer(stdout: string): Buffer {
  const [, base64 = ''] = [...stdout.matchAll(/^seen ([A-Za-z0-9+/]+={0,2})$/gm)].at(-1) ?? [];
  return Buffer.from(base64, 'base64');
}

/** Splits the output of observe.sh into named facts. Stops at the first fact that is cut off. */
function splitFacts(stdout: string | Buffer): { name: string; text: string }[] {
  const bytes =
    typeof stdout === 'string'
      ? decodeAnswer(stdout)
      : stdout.subarray(stdout.indexOf(SEEN) + SEEN.length);

  const facts: { name: string; text: string }[] = [];
  for (let offset = 0; offset < bytes.length;) {
    const headerEnd = bytes.indexOf(NEWLINE, offset);
    const [, name, length] =
      /^([a-z-]+) (\d+)$/.exec(bytes.toString('latin1', offset, headerEnd)) ?? [];
    const end = headerEnd + 1 + Number(length);
    if (headerEnd < 0 || name === undefined || bytes[end] !== NEWLINE) break;

    facts.push({ name, text: bytes.toString('utf8', headerEnd + 1, end) });
    offset = end + 1;
  }

  return facts;
}

/** Parses state/deployed.json leniently, because another version of this program or a person may have written it. */
function markerOf(text: string | null): DeployMarker | null {
  const marker = parseJsonOrNull<Record<string, unknown>>(text);
  if (marker === null || typeof marker !== 'object') return null;

  const value = (key: keyof DeployMarker): string =>
    typeof marker[key] === 'string' ? marker[key] : '';
  return {
    ...(marker['format'] !== undefined && { format: 2 }),
    cluster: value('cluster'),
    repository: value('repository'),
    commit: value('commit'),
    ...(value('cluster_json') !== '' && { cluster_json: value('cluster_json') }),
    run: value('run'),
    time: value('time'),
  };
}

const filesOf = (text: string): Record<string, string> =>
  Object.fromEntries(
    text.split('\n').flatMap(line => {
      const match = /^\\?([0-9a-f]{64}) [ *]\.\/(.+)$/.exec(line);
      return match?.[1] === undefined || match[2] === undefined ? [] : [[match[2], match[1]]];
    }),
  );

/** Splits a text from observe.sh into its first line, which is a name, and the rest. */
const splitNamedFact = (text: string): [string, string] => {
  const [name = ''] = text.split('\n', 1);
  return [name, text.slice(name.length + 1)];
};

/**
 * Corrects the hash of docker-compose.yml among a machine's file hashes. While a container still runs with an older
 * Compose definition, definitions.sh writes its own version of that file. That version must not count as a difference,
 * so it gets the hash of the compiled file.
 * @param definitions the SHA-256 of the file that definitions.sh wrote, of the compiled file, and of .env
 */
function asCompiled(files: Record<string, string>, definitions: string): Record<string, string> {
  const [kept, compiled] = definitions.match(/^[0-9a-f]{64}/gm) ?? [];
  const isKeptFile = compiled !== undefined && files['docker-compose.yml'] === kept;
  return isKeptFile ? { ...files, 'docker-compose.yml': compiled } : files;
}

/** Reads `"field":["a","b"`, or a sentence of an older record, which begins with one address. */
const addressesInRecordExcerpt = (excerpt: string): string[] =>
  excerpt.startsWith('"') ? (excerpt.split('[')[1]?.match(/[^",]+/g) ?? []) : excerpt.split(' ', 1);

const imagesOf = (text: string): Record<string, string | null> =>
  Object.fromEntries(
    splitIntoLineGroups(text, 1).map(([line = '']) => {
      const [reference = '', id = ''] = line.split(' ');
      return [reference, id === '' ? null : id];
    }),
  );

/** Parses state/image-versions, whose lines are `<image id> <version>`. */
const versionsOf = (text: string): Record<string, string> =>
  Object.fromEntries(
    [...text.matchAll(/^(sha256:\S+) ([\w.-]*)$/gm)].map(([, id, version]) => [id, version]),
  );

const lockOf = (text: string): LockOwner => ({
  run: '',
  actor: '',
  commit: '',
  since: '',
  ...parseJsonOrNull<LockOwner>(text),
});

interface ObserveOutput {
  /** The output of observe.sh: raw bytes from an open session, or base64 text from a single SSH command. */
  readonly stdout: string | Buffer;
  readonly stderr: string;
  readonly exitCode: number | null;
}

const unreadableClockError = ({ address }: CompiledHost, output: string): DeployError =>
  new DeployError({
    code: 'E_OBSERVE',
    host: address,
    step: 'observe',
    message: `\`date +%s\` on ${address} printed ${JSON.stringify(output.slice(0, 100))} instead of the seconds since 1970.`,
    hint: 'Install coreutils on that machine, or check which other `date` comes first in its PATH.',
  });

/** Matches the errors of a csh or tcsh login shell, which cannot parse our quoted script and may fail at any word. */
const CSH =
  /endif not found|Unmatched ['"]|Missing }|Badly placed|Event not found|Undefined variable|Illegal variable/i;

/** sudo translates its messages, with the colon of the language. A warning about the host name stops nothing. */
const SUDO_REFUSES =
  /^sudo(-rs)?\s?[:：](?! unable to resolve host)|\bsudo: (command )?not found|\bsudoers\b|is not allowed to (execute|run sudo)/m;

const HAS_EXPIRED = /(password|account) (has |is )?expired|change your password/i;

const expiredAccountHint = (user: string): string =>
  `The password or account of ${user} has expired, which also stops logins with a key. Renew it on that machine: \`chage -l\` shows the dates.`;

function sudoHint(stderr: string, user: string): string {
  if (HAS_EXPIRED.test(stderr)) return expiredAccountHint(user);

  if (/\btty\b/.test(stderr) && !/askpass/.test(stderr)) {
    return 'sudo wants a terminal. Add a file to /etc/sudoers.d with `Defaults !requiretty`.';
  }

  const fix = /sudo: (command )?not found/.test(stderr)
    ? 'Install sudo'
    : `Add a file to /etc/sudoers.d with \`${sudoersLine(user)}\``;
  return `${fix}, or take \`sudo: true\` out of cluster.yaml.`;
}

function refusedCommandHint(
  printed: string,
  { ssh }: CompiledHost,
  exitCode: number | null,
): string {
  if (HAS_EXPIRED.test(printed)) return expiredAccountHint(ssh.user);
  // A shell ends with 127 if it does not find a program.
  return exitCode === 127 || /not found/.test(printed)
    ? 'Check that sh, coreutils, awk and util-linux are installed there.'
    : `Log in there as ${ssh.user}, and check that it may run commands: see its login shell, ForceCommand in sshd_config, and \`command=\` in authorized_keys. Or set another \`ssh.user\`.`;
}

function incompleteObservationError(
  host: CompiledHost,
  { stdout, stderr, exitCode }: ObserveOutput,
): DeployError {
  // nologin and forced commands refuse on standard output. The script's own answer is no text for people.
  const beforeAnswer = typeof stdout === 'string' ? stdout.replace(/^seen .*/ms, '') : '';
  const lastWords = lastWordsOf(`${beforeAnswer}\n${stderr.trim().split('\n').at(-1)}`);

  if (SUDO_REFUSES.test(stderr)) {
    return new DeployError({
      code: 'E_SUDO',
      host: host.address,
      step: 'observe',
      message: `sudo on ${host.address} does not let ${host.ssh.user} run commands: ${lastWords}.`,
      hint: sudoHint(stderr, host.ssh.user),
    });
  }

  if (CSH.test(stderr)) {
    return new DeployError({
      code: 'E_LOGIN_SHELL',
      host: host.address,
      step: 'observe',
      message: `The login shell of ${host.ssh.user} on ${host.address} is csh or tcsh, which cannot run the commands of a deploy: ${lastWords}.`,
      hint: `Change it with \`sudo chsh -s /bin/bash ${shellQuote(host.ssh.user)}\`, or set another \`ssh: { user }\` in cluster.yaml.`,
    });
  }

  return new DeployError({
    code: 'E_OBSERVE',
    host: host.address,
    step: 'observe',
    message: `${host.address} did not answer as expected (exit ${exitCode ?? 'none'}${lastWords === '' ? '' : `: ${lastWords}`}).`,
    hint: refusedCommandHint(`${beforeAnswer}\n${stderr}`, host, exitCode),
  });
}

const missingToolsError = ({ address }: CompiledHost, lacking: readonly string[]): DeployError =>
  new DeployError({
    code: 'E_TOOLS',
    host: address,
    step: 'observe',
    message: `${address} has no ${lacking.join(', no ')}, but this run needs that to check the machine.`,
    hint: 'Install coreutils, findutils, grep, sed, an awk, tar and util-linux on that machine.',
  });

const unreadableDataError = (host: CompiledHost, paths: readonly string[]): DeployError =>
  new DeployError({
    code: 'E_PERMISSION',
    host: host.address,
    step: 'observe',
    message: `The user ${host.ssh.user} cannot read ${paths.join(', ')} on ${host.address}, so its contents are unknown.`,
    hint: `To be root there, ${becomeRootHint(host)}.`,
  });

/**
 * Returns whether this program itself runs on the machine with this kernel boot id. The id also works inside a
 * container, and does not depend on the address or bastion through which the machine is reached.
 */
function isThisMachine(bootId: string): boolean {
  try {
    const file = process.env['BOOT_ID_FILE'] ?? '/proc/sys/kernel/random/boot_id';
    return bootId !== '' && readFileSync(file, 'utf8').trim() === bootId;
  } catch {
    // Only Linux has the file.
    return false;
  }
}

/** @param facts each `SERVICE PATH SECONDS`, from `report_mounted_files` */
function withChangedFiles(container: Container, facts: readonly string[]): Container {
  const changed_files = facts.flatMap(fact => {
    const [service, path = '', seconds] = fact.split(' ');
    const isMounted =
      service === container.service &&
      Object.values(container.mount_sources_by_target).includes(path);
    return isMounted && Number(seconds) * 1000 > Date.parse(container.started_at) ? path : [];
  });

  return changed_files.length === 0 ? container : { ...container, changed_files };
}
