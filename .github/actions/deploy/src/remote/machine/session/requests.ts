import { basename } from 'node:path';
import { pack } from 'tar-stream';
import {
  AUXILIARY_SERVICE_DATA_FOLDERS,
  type ClusterJson,
  type CompiledHost,
  DEFAULT_BE_DOWN_TOLERANCE_SECONDS,
  type ServiceName,
} from '#compiler/contract/cluster-json.ts';
import { clusterJsonDigest } from '../../../planner/world/deployed-state.ts';
import type { DataMove } from '../../../planner/world/disks/data-moves.ts';
import { filledFoldersOf } from '../../../planner/world/disks/filled-folders.ts';
import { FILTER_FOLDER } from '../../../planner/world/firewall/filter-advice.ts';
import { loadRecordText } from '../../../planner/world/loads/load-record.ts';
import type { MachineOperation } from '../../../planner/world/machine-operations.ts';
import { nodeRecordNamed, type RecordWrite } from '../../../planner/world/machines/node-records.ts';
import type { DeployMarker, LockOwner } from '../../../planner/world/machines/observed-machine.ts';
import { nodeServicesOf, serviceStateFolder } from '../../../planner/world/nodes/placement.ts';
import { stopsService } from '../../../planner/world/operation.ts';
import { nodeKey } from '../../../planner/world/world.ts';
import { NEW_METRICS_PASSWORD } from '../../starrocks/settings/metrics-user.ts';
import leaveDataScript from '../disks/leave-data.sh';
import moveDataScript from '../disks/move-data.sh';
import { filterFiles } from '../firewall/filter-files.ts';
import writeFilterScript from '../firewall/write-filter.sh';
import rebootScript from '../machines/reboot.sh';
import adoptScript from '../nodes/adopt.sh';
import fallBackScript from '../nodes/fall-back.sh';
import recreateScript from '../nodes/recreate.sh';
import askReleaseScript from '../releases/ask-release.sh';
import liveScript from '../settings/live.sh';
import { NodeSecrets, type SecretsFile } from '../settings/node-secrets.ts';
import notesScript from './notes.sh';
import type { RequestArguments, SessionRequest } from './request-channel.ts';

/** An operation that the shell on a machine (session.sh) carries out while the run holds that machine's lock. */
export type SessionOperation = Exclude<MachineOperation, { readonly kind: 'tryVolume' }>;

/** The data of the current deploy that is needed to turn an operation into a request for the shell on a machine. */
export interface SessionRequestContext {
  readonly cluster: ClusterJson;
  /** The host's compiled files by path. */
  readonly filesByPath: ReadonlyMap<string, Buffer>;
  readonly lockOwner: Omit<LockOwner, 'since'>;
  readonly repository: string;
  /** Secret values, by the name of their environment variable. */
  readonly service_secrets?: Readonly<Record<string, string>>;
  /** Without it, the nodes get `service_secrets` whatever they have had. */
  readonly nodeSecrets?: NodeSecrets;
  /** The text of `firstImageText`, for a bootstrap; absent if root gets no password. */
  readonly firstImage?: string | undefined;
}

/** The timeout for the user's command before a reboot, such as an upgrade of all packages. */
export const PRE_REBOOT_COMMAND_TIMEOUT_SECONDS = 1800;
/** How long to wait for an FE to exit gracefully. StarRocks ends it after 60 s (max_graceful_exit_time_second). */
const GRACEFUL_EXIT_SECONDS = 90;

/**
 * How many seconds a machine copies data for one request; the next request continues the copy. Short requests let the
 * machine stop soon if the run dies.
 */
const SLICE_SECONDS = 20;

/** Whether the operation is a step in moving a node's data to another folder. Such a step may take many requests. */
export const isDataMoveOperation = ({ kind }: SessionOperation): boolean =>
  kind === 'copyData' || kind === 'moveData' || kind === 'leaveData';

/**
 * Returns how long a BE may stay stopped: 70 % of the time after which StarRocks copies its tablets to other BEs. The
 * rest is left for the BE to start.
 */
const downSeconds = ({
  be_awaited_seconds: awaited = DEFAULT_BE_DOWN_TOLERANCE_SECONDS,
}: ClusterJson): number => Math.round(awaited * 0.7);

const fromToPairs = (folders: readonly DataMove[]): string[] =>
  folders.flatMap(({ oldFolder, newFolder }) => [oldFolder, newFolder]);

/**
 * Returns how many seconds an operation waits for an FE to exit gracefully before it stops the container; 0 for no
 * wait.
 */
export const gracefulExitSeconds = (operation: SessionOperation): number =>
  stopsService(operation) && operation.graceful ? GRACEFUL_EXIT_SECONDS : 0;

type ArgumentBuilder<Kind> = (
  operation: Extract<SessionOperation, { readonly kind: Kind }>,
  host: CompiledHost,
  context: SessionRequestContext,
) => RequestArguments;

/**
 * For each kind of operation, builds the arguments of the shell function `do_KIND` that carries it out on the machine.
 * That function reads each text into a variable of the same name, and gets the items of the list as "$@".
 */
const ARGUMENT_BUILDERS: { readonly [Kind in SessionOperation['kind']]: ArgumentBuilder<Kind> } = {
  stage: (_, { digest, files }) => ({
    upload: digest,
    checksums: files.map(file => `${file.sha256}  ${file.path}\n`).join(''),
  }),
  pull: ({ image }, _, { cluster }) => ({ image, seconds: cluster.timeouts.pull }),
  askRelease: ({ image, node_kind }) => ({ image, kind: node_kind }),
  activate: (operation, host, context) => ({
    service: operation.service,
    seen_digest: operation.expected_digest ?? '',
    new_digest: operation.digest,
    upload: host.digest,
    marker: deployMarkerText(context),
    mounts: dataMountLines(host, operation.service).join('\n'),
    exit_seconds: gracefulExitSeconds(operation),
    memory_nodes: nodeServiceNamed(host, operation.service)?.memory_nodes ?? '',
    folders: filledFolderLines(host, operation.service).join('\n'),
    first_image: operation.bootstraps ? (context.firstImage ?? 'none') : '',
    leader_digest: operation.leader_digest ?? '',
    paths: installedPaths(host, operation.service),
  }),
  fallBack: ({ service, leader_digest }, host) => ({
    service,
    leader_digest,
    memory_nodes: nodeServiceNamed(host, service)?.memory_nodes ?? '',
    // The other shared files stay, because the machine's BEs may have restarted with them.
    paths: [
      'docker-compose.yml',
      '.env',
      ...host.files.flatMap(file => (file.service === service ? file.path : [])),
    ],
  }),
  refresh: ({ only_paths }, host, context) => ({
    upload: host.digest,
    marker: deployMarkerText(context),
    paths: only_paths ?? host.files.map(file => file.path),
  }),
  writeFilter: ({ filter }) => ({ folder: FILTER_FOLDER, ...filterFiles(filter) }),
  writeState: ({ peers }, host) => ({ copies: peerListCopies(host).join('\n'), peers }),
  writeRecord: recordArguments,
  writeMetricsLogin: ({ login }) => ({ login, password: NEW_METRICS_PASSWORD }),
  copyMetadata: (operation, host) => ({
    meta: feFolderOnHost(host, 'meta'),
    release: operation.release,
    seen_digest: operation.expected_digest,
    exit_seconds: gracefulExitSeconds(operation),
  }),
  writeRecovery: ({ phase }, host) => ({
    meta: feFolderOnHost(host, 'meta'),
    state_copy: feFolderOnHost(host, 'state-copy'),
    phase: phase ?? '',
  }),
  claimFolders: ({ service, folders }, host) => ({
    service,
    state_folder: serviceStateFolder(host, service),
    folders,
  }),
  closeFolders: ({ folders }) => ({ folders }),
  writeLoads: () => ({}),
  asideMetadata: ({ reason }, host) => ({
    meta: feFolderOnHost(host, 'meta'),
    state_copy: feFolderOnHost(host, 'state-copy'),
    reason: reason.replace(/[^A-Za-z0-9]+/g, '-').slice(0, 60),
  }),
  adopt: ({ service, container_id, digest }, host, context) => ({
    service,
    seen_id: container_id,
    digest,
    upload: host.digest,
    marker: deployMarkerText(context),
    paths: installedPaths(host, service),
  }),
  restoreFile: ({ service, expected_digest, file }, host, context) => ({
    service,
    seen_digest: expected_digest,
    path: file.path,
    container_path: file.container_path,
    checksum: file.sha256,
    umask: file.is_read_by_root ? '077' : '022',
    substitute: withSecrets(file.substitute ?? '', service, secretValuesOf(service, host, context)),
  }),
  announce: ({ service, expected_digest, started_at, setting_names }) => ({
    service,
    seen_digest: expected_digest,
    seen_start: started_at,
    settings: setting_names.join(),
  }),
  settle: ({ service, expected_digest, started_at, digest, conf_path }, host, context) => ({
    service,
    seen_digest: expected_digest,
    seen_start: started_at,
    new_digest: digest,
    upload: host.digest,
    marker: deployMarkerText(context),
    conf: conf_path,
  }),
  decline: ({ service, expected_digest, digest }) => ({
    service,
    seen_digest: expected_digest,
    new_digest: digest,
  }),
  limitMemory: ({ service, expected_digest, digest, bytes }, _, context) => ({
    service,
    seen_digest: expected_digest,
    new_digest: digest,
    bytes,
    marker: deployMarkerText(context),
  }),
  restart: operation => ({
    service: operation.service,
    seen_digest: operation.expected_digest,
    exit_seconds: gracefulExitSeconds(operation),
  }),
  stop: operation => ({
    service: operation.service,
    seen_digest: operation.expected_digest,
    exit_seconds: gracefulExitSeconds(operation),
  }),
  recreate: ({ service }, host) => ({
    service,
    memory_nodes: nodeServiceNamed(host, service)?.memory_nodes ?? '',
    paths: installedPaths(host, service),
  }),
  removeContainer: ({ service, expected_digest }) => ({ service, seen_digest: expected_digest }),
  retire: ({ service, folders }, host, context) => ({
    marker: deployMarkerText(context),
    state_folder: serviceStateFolder(host, service),
    state_copy: stateCopyFolder(host, service),
    folders,
  }),
  forgetDisks: ({ service, folders }, host) => ({
    service,
    state_folder: serviceStateFolder(host, service),
    state_copy: stateCopyFolder(host, service),
    names_and_folders: foldersOf(host, service)
      .filter(folder => folder.use === 'storage' && folders.includes(folder.host))
      .flatMap(folder => [basename(folder.container), folder.host]),
  }),
  asideStorage: ({ service, folders }, host) => ({
    service,
    state_folder: serviceStateFolder(host, service),
    state_copy: stateCopyFolder(host, service),
    folders,
  }),
  copyData: ({ service, tablet_count, folders }) => ({
    service,
    seconds: SLICE_SECONDS,
    tablets: tablet_count,
    from_to_pairs: fromToPairs(folders),
  }),
  moveData: (operation, _, { cluster }) => ({
    service: operation.service,
    seconds: SLICE_SECONDS,
    seen_digest: operation.expected_digest ?? '',
    exit_seconds: gracefulExitSeconds(operation),
    down_seconds: downSeconds(cluster),
    from_to_pairs: fromToPairs(operation.folders),
  }),
  leaveData: ({ service, copies }) => ({ service, copies: copies.map(({ path }) => path) }),
  planReboot: () => ({}),
  awaitInhibitors: () => ({}),
  runCommand: ({ command }) => ({ command, seconds: PRE_REBOOT_COMMAND_TIMEOUT_SECONDS }),
  reboot: ({ services }) => ({ services }),
  endReboot: () => ({}),
};

function recordArguments(write: RecordWrite, host: CompiledHost): RequestArguments {
  const record = nodeRecordNamed(write.name);
  const isInMetadata = record.place === 'fe-metadata';
  const meta = feFolderOnHost(host, 'meta');
  const service = 'service' in write ? write.service : 'starrocks-fe';

  return {
    folder: isInMetadata ? `${meta}/image` : serviceStateFolder(host, service),
    file: record.file,
    companion_file: record.companionFile ?? '',
    is_in_metadata: isInMetadata ? 'yes' : '',
    may_create_folder: record.mayCreateFolder ? 'yes' : '',
    ends_with_time: record.endsWithTime ? 'yes' : '',
    flushes: record.flushes ?? '',
    lines: record.toLines(write.value),
  };
}

/**
 * The script that defines `do_KIND`, for each rare operation. A machine's shell starts without these scripts, and gets
 * one as the payload of each request that needs it. So these operations can have no other payload.
 */
const ON_DEMAND_SCRIPT_BY_KIND: Readonly<Partial<Record<SessionOperation['kind'], string>>> = {
  adopt: adoptScript,
  restoreFile: adoptScript,
  askRelease: askReleaseScript,
  asideMetadata: leaveDataScript,
  asideStorage: leaveDataScript,
  forgetDisks: leaveDataScript,
  removeContainer: leaveDataScript,
  retire: leaveDataScript,
  announce: liveScript,
  decline: liveScript,
  limitMemory: liveScript,
  settle: liveScript,
  copyData: moveDataScript,
  copyMetadata: moveDataScript,
  leaveData: moveDataScript,
  moveData: moveDataScript,
  claimFolders: notesScript,
  closeFolders: notesScript,
  writeMetricsLogin: notesScript,
  writeRecovery: notesScript,
  writeState: notesScript,
  writeRecord: notesScript,
  awaitInhibitors: rebootScript,
  planReboot: rebootScript,
  reboot: rebootScript,
  runCommand: rebootScript,
  recreate: recreateScript,
  fallBack: fallBackScript,
  writeFilter: writeFilterScript,
};

export const ON_DEMAND_SCRIPTS = [...new Set(Object.values(ON_DEMAND_SCRIPT_BY_KIND))];

/**
 * Turns an operation into a request for the shell on a machine (session.sh): its name, arguments and standard input.
 */
export async function sessionRequestFor(
  operation: SessionOperation,
  host: CompiledHost,
  context: SessionRequestContext,
): Promise<SessionRequest> {
  const buildArguments = ARGUMENT_BUILDERS[operation.kind] as ArgumentBuilder<unknown>;

  return {
    operationName: operation.kind,
    args: buildArguments(operation, host, context),
    payload: await payloadFor(operation, host, context),
  };
}

async function payloadFor(
  operation: SessionOperation,
  host: CompiledHost,
  context: SessionRequestContext,
): Promise<Buffer> {
  switch (operation.kind) {
    case 'stage':
      return packFiles(host, context.filesByPath);
    case 'pull':
      return dockerLoginConfig(operation.image, context);
    case 'activate':
      return secretLines(secretValuesOf(operation.service, host, context));
    case 'restart':
      return secretLines(secretValuesAtRestart(operation, host, context));
    case 'writeLoads':
      return Buffer.from(`${loadRecordText(operation.record)}\n`);
    default:
      return Buffer.from(ON_DEMAND_SCRIPT_BY_KIND[operation.kind] ?? '');
  }
}

/**
 * Returns the secrets of a service as lines NAME=value. They are sent on standard input, never as command arguments.
 */
function secretLines(secrets: SecretsFile): Buffer {
  const lines = [...secrets].map(([variable, value]) => `${variable}=${value}\n`);
  return Buffer.from(lines.join(''));
}

/** A restart keeps the definition of the container, which may need a secret that cluster.yaml no longer names. */
function secretValuesAtRestart(
  { service, expected_digest }: Extract<SessionOperation, { readonly kind: 'restart' }>,
  host: CompiledHost,
  context: SessionRequestContext,
): SecretsFile {
  const hasDeclaredDefinition = nodeServiceNamed(host, service)?.digest === expected_digest;
  if (hasDeclaredDefinition || context.nodeSecrets === undefined)
    return secretValuesOf(service, host, context);

  const { nodeSecrets } = context;
  const node = nodeKey(host.address, service);
  return nodeSecrets.keepsFileAtRestart(node)
    ? (nodeSecrets.storedFileOf(node) ?? new Map())
    : nodeSecrets.fileForEarlierDefinition(node);
}

/** Returns the secrets of a service by the name of their variable in its container. */
function secretValuesOf(
  name: ServiceName,
  host: CompiledHost,
  {
    service_secrets = {},
    nodeSecrets = new NodeSecrets([host], service_secrets, 'revert'),
  }: SessionRequestContext,
): SecretsFile {
  return nodeSecrets.fileFor(nodeKey(host.address, name));
}

/** Writes the secrets into a conf file. An FE reads it as Java properties, where a backslash escapes. */
const withSecrets = (
  conf: string,
  name: ServiceName,
  secrets: ReadonlyMap<string, string>,
): string =>
  conf.replace(/\$\{(SECRET_\w+)\}/g, (_, variable: string) => {
    const value = secrets.get(variable) ?? '';
    return name === 'starrocks-fe' ? value.replaceAll('\\', '\\\\') : value;
  });

/** Returns a Docker config.json with the login for the image's registry; empty if the run has no such login. */
export function dockerLoginConfig(
  image: string,
  { cluster: { registry_login: login }, service_secrets = {} }: SessionRequestContext,
): Buffer {
  const [firstPart = '', ...otherParts] = image.split('/');
  // Docker treats the first part as a registry if it looks like a host name.
  const namesRegistry = otherParts.length > 0 && /[.:]|^localhost$/.test(firstPart);
  const registry = namesRegistry ? firstPart : 'docker.io';
  if (login === undefined || login.registry !== registry) return Buffer.alloc(0);

  const auth = Buffer.from(`${login.user}:${service_secrets[login.password_env] ?? ''}`).toString(
    'base64',
  );
  const name = registry === 'docker.io' ? 'https://index.docker.io/v1/' : registry;
  return Buffer.from(JSON.stringify({ auths: { [name]: { auth } } }));
}

/** Returns the paths of the files that are installed with this service: its own, and those shared by all services. */
const installedPaths = ({ files }: CompiledHost, service: ServiceName): string[] =>
  files.filter(file => file.service === null || file.service === service).map(file => file.path);

const nodeServiceNamed = (host: CompiledHost, name: ServiceName) =>
  nodeServicesOf(host).find(service => service.name === name);

const foldersOf = (host: CompiledHost, name: ServiceName) =>
  nodeServiceNamed(host, name)?.folders ?? [];

export const feFolderOnHost = ({ fe }: CompiledHost, use: 'meta' | 'state-copy'): string =>
  fe?.folders.find(folder => folder.use === use)?.host ?? '';

/** Returns `<folder in the container> <folder on the machine>` for each folder with the service's persistent data. */
function dataMountLines(host: CompiledHost, name: ServiceName): string[] {
  const data = foldersOf(host, name).filter(({ use }) => use === 'meta' || use === 'storage');
  const tool = host.tools?.find(service => service.name === name);

  return [
    ...data.map(folder => `${folder.container} ${folder.host}`),
    ...(tool === undefined ? [] : [`${AUXILIARY_SERVICE_DATA_FOLDERS[tool.kind]} ${tool.data}`]),
  ];
}

/** Returns `<use> <folder on the machine>` for each folder in which the service creates files. */
const filledFolderLines = (host: CompiledHost, name: ServiceName): string[] =>
  filledFoldersOf(host).flatMap(({ service, use, path }) =>
    service === name ? `${use} ${path}` : [],
  );

/**
 * Returns the folders in which a machine keeps a second copy of its list of the cluster's FEs. They are next to its
 * FE's metadata, or next to its BEs' data if it has no FE.
 */
const peerListCopies = ({ fe, be }: CompiledHost): string[] =>
  (fe === null ? be : [fe]).flatMap(({ folders }) =>
    folders.filter(folder => folder.use === 'state-copy').map(folder => folder.host),
  );

const stateCopyFolder = (host: CompiledHost, service: ServiceName): string =>
  foldersOf(host, service).find(folder => folder.use === 'state-copy')?.host ??
  serviceStateFolder(host, service);

export function deployMarkerText({
  cluster,
  lockOwner,
  repository,
}: SessionRequestContext): string {
  const { commit, run } = lockOwner;

  return JSON.stringify({
    format: 2,
    cluster: cluster.cluster,
    repository,
    commit,
    run,
    time: new Date().toISOString(),
    cluster_json: clusterJsonDigest(cluster),
  } satisfies DeployMarker);
}

/** Packs the host's files as a tar; the same files always give the same bytes. */
async function packFiles(host: CompiledHost, files: ReadonlyMap<string, Buffer>): Promise<Buffer> {
  const tar = pack();
  for (const { path, mode } of host.files) {
    tar.entry(
      { name: path, mode: Number.parseInt(mode, 8), mtime: new Date(0) },
      files.get(path) ?? Buffer.alloc(0),
    );
  }
  tar.finalize();

  const chunks: Buffer[] = [];
  for await (const chunk of tar) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks);
}
