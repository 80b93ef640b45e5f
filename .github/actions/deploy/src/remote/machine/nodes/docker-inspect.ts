import {
  knownValue,
  unknownWithCause,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import {
  type Container,
  type DockerFault,
  foreignContainerPrefix,
  type HandMadeContainer,
  type ObservedMachine,
} from '../../../planner/world/machines/observed-machine.ts';
import { parseHandWrittenConf } from '../../../planner/world/settings/parse-conf.ts';
import type { whyDockerIsUnfit } from '../machines/unfit-docker.ts';
import { parseJsonOrNull } from '../session/command-output.ts';

export function parseDockerStatus(
  versions: string | null,
  error: string | null,
  before: ObservedMachine['docker'],
  unfit: ReturnType<typeof whyDockerIsUnfit>,
): ObservedMachine['docker'] {
  if (versions === null) return unusableDocker(error ?? '');
  if (before.known) return before;
  if (unfit !== null) return { known: false, ...unfit };

  const [engine = '', compose = ''] = versions.split('\n');
  // Compose has `up --pull` since 2.6.
  if (/^v?2\.[0-5]\./.test(compose)) {
    return unknownWithCause(
      'no-compose',
      `the Compose plugin is ${compose}, but a deploy needs 2.6 or later`,
    );
  }
  return knownValue({ engine_version: engine, compose_version: compose });
}

/** The faults that observe.sh reports by name. */
const NAMED_FAULTS: readonly (readonly [DockerFault, string])[] = [
  ['not-installed', 'docker is not installed'],
  ['podman', 'its command docker is podman, and Docker Engine is not installed'],
  ['no-compose', 'the Compose plugin (docker compose, v2) is missing'],
];

/** Docker's client says the last since version 29, if the socket is missing. */
export const DOCKER_DAEMON_DOWN =
  /cannot connect to the docker daemon|is the docker daemon running|failed to connect to the docker API/i;

/** @param error the name of a fault, or docker's own error. The common ones are full of sockets and URLs. */
function unusableDocker(error: string): ObservedMachine['docker'] {
  const named = NAMED_FAULTS.find(([name]) => name === error.trim());
  if (named !== undefined) return unknownWithCause(...named);

  if (error === 'no-answer') return unknownWithReason('its daemon does not answer');
  if (/permission denied/i.test(error)) {
    return unknownWithCause(
      'forbidden',
      'the SSH user may not use it (permission denied on its socket)',
    );
  }
  if (DOCKER_DAEMON_DOWN.test(error)) return unknownWithReason('its daemon is not running');
  return unknownWithReason(
    error.trim().replace(/\s+/g, ' ').replace(/\.$/, '') || 'its daemon does not answer',
  );
}

/** The fields of `docker inspect` that this file reads. */
interface DockerInspectOutput {
  readonly Id: string;
  readonly Image: string;
  readonly Created?: string;
  readonly RestartCount: number;
  readonly Name?: string;
  readonly Config: {
    readonly Image: string;
    readonly Labels: Readonly<Record<string, string>> | null;
    readonly Env?: readonly string[] | null;
    readonly User?: string;
    readonly Entrypoint?: readonly string[] | null;
    readonly Cmd?: readonly string[] | null;
  };
  readonly HostConfig?: {
    readonly NetworkMode?: string;
    readonly RestartPolicy?: { readonly Name?: string };
    readonly ExtraHosts?: readonly string[] | null;
    readonly Memory?: number;
    readonly NanoCpus?: number;
    readonly CpuQuota?: number;
    readonly CpuPeriod?: number;
    readonly CpusetCpus?: string;
    readonly CpusetMems?: string;
    readonly Ulimits?: readonly { readonly Name: string; readonly Hard: number }[] | null;
  };
  readonly State: {
    readonly Status: Container['state'];
    readonly Pid: number;
    readonly StartedAt: string;
    readonly ExitCode?: number;
    readonly OOMKilled?: boolean;
    readonly Error?: string;
    readonly Health?: { readonly Status: Container['health'] };
  };
  readonly Mounts: readonly { readonly Source: string; readonly Destination: string }[];
}

/**
 * A manually started container that this tool has taken over. The machine's file state/adopted lists each as `<service>
 * <container id> <digest>`.
 */
interface AdoptionRecord {
  readonly service: string;
  readonly digest: string;
  readonly clusterName: string;
}

export const parseAdoptedContainers = (
  text: string,
  cluster: string,
): Map<string, AdoptionRecord> =>
  new Map(
    text.split('\n').flatMap(line => {
      const match = /^(starrocks-[a-z0-9-]+) ([0-9a-f]{64}) ([0-9a-f]{64})$/.exec(line);
      if (match === null) return [];
      const [, service = '', id = '', digest = ''] = match;
      return [[id, { service, digest, clusterName: cluster }] as const];
    }),
  );

/**
 * Records that a running container took new settings without a restart. The container keeps its old configuration hash
 * in a Docker label (`labelDigest`), but counts as having the new one (`liveDigest`). The machine's file state/live holds these
 * records as `<service> <label> <digest>`; in state/declined they mean that the settings were refused.
 */
export interface RuntimeConfigChangeRecord {
  readonly service: string;
  readonly labelDigest: string;
  readonly liveDigest: string;
}

export const parseRuntimeConfigChangeRecords = (text: string): RuntimeConfigChangeRecord[] =>
  text.split('\n').flatMap(line => {
    const [, service = '', label = '', digest = ''] =
      /^(starrocks-\S+) ([0-9a-f]{64}) ([0-9a-f]{64})$/.exec(line) ?? [];
    return service === '' ? [] : [{ service, labelDigest: label, liveDigest: digest }];
  });

/**
 * Returns the names of the settings that a run has begun to change on a running node.
 * @param text the machine's file state/changing, with lines `<service> <started at> <name>,<name>`
 * @param process the node, as `<service> <started at>`
 */
const settingsBeingChanged = (text: string, process: string): readonly string[] =>
  text
    .split('\n')
    .find(line => line.startsWith(`${process} `))
    ?.slice(process.length + 1)
    .split(',') ?? [];

export const parseObservedConfFile = (text: string): [string, string | null] => {
  const [name = '', ...lines] = text.split('\n');
  const conf = lines.join('\n');
  return [name, conf.trim() === '' ? null : conf];
};

/**
 * Returns a manually started container with its fe.conf or be.conf added, and the data folders that this file names.
 */
export function addConfFileToContainer(
  handMade: HandMadeContainer,
  conf: string | null,
): HandMadeContainer {
  if (conf === null) return handMade;

  const kind = handMade.service === 'starrocks-fe' ? 'fe' : 'be';
  const values = parseHandWrittenConf(kind, conf, {
    STARROCKS_HOME: `/opt/starrocks/${kind}`,
    ...handMade.env,
  });
  return {
    ...handMade,
    conf_text: conf,
    data_folders: containerDataFoldersOnHost(kind, values, handMade.mount_sources_by_target),
  };
}

export interface InspectedContainer {
  readonly id: string;
  readonly pid: number;
  /** The cluster's name; '' if this tool has neither created nor adopted the container. */
  readonly clusterName: string;
  readonly container: Container;
  /** ISO 8601. */
  readonly createdAt: string;
  /** Its entrypoint and command. */
  readonly commandLine: string;
  readonly handMadeContainer: HandMadeContainer | null;
}

/** The machine's records of settings that were changed without a restart. */
interface LiveChangeRecords {
  readonly settledChanges?: readonly RuntimeConfigChangeRecord[];
  readonly declinedChanges?: readonly RuntimeConfigChangeRecord[];
  readonly changingFileText?: string;
}

/**
 * Parses the output of `docker inspect`; [] if there is none, or if it is no JSON.
 * @param adopted by container id
 * @param envByImage the `NAME=value` entries that each image sets, by image id
 */
export function parseInspectedContainers(
  text: string | null,
  adopted: ReadonlyMap<string, AdoptionRecord>,
  envByImage: ReadonlyMap<string, ReadonlySet<string>>,
  liveChanges: LiveChangeRecords = {},
): InspectedContainer[] {
  return (parseJsonOrNull<DockerInspectOutput[]>(text) ?? []).map(output => {
    const clusterLabel = output.Config.Labels?.['starrocks-ha.cluster'];
    const adoption = clusterLabel === undefined ? adopted.get(output.Id) : undefined;
    const container = containerOf(output, adoption, liveChanges);

    return {
      id: output.Id,
      pid: output.State.Pid,
      clusterName: clusterLabel ?? adoption?.clusterName ?? '',
      container,
      createdAt: output.Created ?? '',
      commandLine: [...(output.Config.Entrypoint ?? []), ...(output.Config.Cmd ?? [])].join(' '),
      handMadeContainer: handMadeContainerOf(
        output,
        container.mount_sources_by_target,
        envByImage.get(output.Image),
      ),
    };
  });
}

function containerOf(
  output: DockerInspectOutput,
  adoption: AdoptionRecord | undefined,
  { settledChanges = [], declinedChanges = [], changingFileText = '' }: LiveChangeRecords,
): Container {
  const labels = output.Config.Labels ?? {};
  const service = labels['starrocks-ha.service'] ?? adoption?.service ?? '';
  const labelDigest = labels['starrocks-ha.digest'] ?? adoption?.digest ?? '';
  const memoryLimit = output.HostConfig?.Memory ?? 0;

  const digestIn = (records: readonly RuntimeConfigChangeRecord[]) =>
    records.find(record => record.service === service && record.labelDigest === labelDigest)
      ?.liveDigest;
  const declinedDigest = digestIn(declinedChanges);
  const changingSettings = settingsBeingChanged(
    changingFileText,
    `${service} ${output.State.StartedAt}`,
  );

  return {
    service,
    digest: digestIn(settledChanges) ?? labelDigest,
    ...(declinedDigest !== undefined && { digest_needing_restart: declinedDigest }),
    ...(changingSettings.length > 0 && { settings_being_changed: changingSettings }),
    image: output.Config.Image,
    image_id: output.Image,
    state: output.State.Status,
    health: output.State.Health?.Status ?? 'none',
    started_at: output.State.StartedAt,
    restarts: output.RestartCount,
    ...(memoryLimit > 0 && { memory_limit_bytes: memoryLimit }),
    ...exitOf(output.State),
    mount_sources_by_target: Object.fromEntries(
      output.Mounts.map(mount => [mount.Destination, mount.Source]),
    ),
    ...(adoption !== undefined && { is_adopted: true }),
  };
}

const exitOf = ({
  ExitCode = 0,
  OOMKilled = false,
  Error: error = '',
}: DockerInspectOutput['State']): Pick<Container, 'exit' | 'has_failed_to_start'> => ({
  ...((ExitCode !== 0 || OOMKilled) && { exit: { code: ExitCode, oom_killed: OOMKilled } }),
  ...(error !== '' && { has_failed_to_start: true }),
});

function handMadeContainerOf(
  output: DockerInspectOutput,
  mounts: Readonly<Record<string, string>>,
  imageEnv: ReadonlySet<string> = new Set(),
): HandMadeContainer | null {
  const service = output.Name?.replace(/^\//, '') ?? '';
  if (!/^starrocks-(fe|cn|be(-\d+)?)$/.test(service)) return null;

  const env = (output.Config.Env ?? []).map(entry => {
    const [name = '', ...value] = entry.split('=');
    return [name, value.join('=')] as const;
  });
  const composeFile =
    output.Config.Labels?.['com.docker.compose.project.config_files']?.split(',')[0];

  return {
    service,
    id: output.Id,
    image: output.Config.Image,
    state: output.State.Status,
    started_at: output.State.StartedAt,
    mount_sources_by_target: mounts,
    network: output.HostConfig?.NetworkMode ?? '?',
    restart_policy: output.HostConfig?.RestartPolicy?.Name || 'no',
    env: Object.fromEntries(env),
    image_env_names: env.flatMap(([name, value]) =>
      imageEnv.has(`${name}=${value}`) ? [name] : [],
    ),
    ...limitsOf(output.HostConfig),
    ...(output.Config.User && { user: output.Config.User }),
    ...(output.HostConfig?.ExtraHosts?.length && { extra_hosts: output.HostConfig.ExtraHosts }),
    ...(composeFile !== undefined && { compose_file: composeFile }),
    conf_text: null,
    conf_differences: [],
  };
}

/** Docker has two forms of a CPU limit: billionths of a CPU, or microseconds of each period (0.1 s by default). */
function limitsOf(
  config: DockerInspectOutput['HostConfig'] = {},
): Pick<
  HandMadeContainer,
  'memory_limit_bytes' | 'cpu_limit' | 'cpuset' | 'memory_nodes' | 'ulimits_by_name'
> {
  const {
    Memory = 0,
    NanoCpus = 0,
    CpuQuota = 0,
    CpuPeriod = 0,
    CpusetCpus = '',
    CpusetMems = '',
    Ulimits,
  } = config;
  const cpus = NanoCpus > 0 ? NanoCpus / 1e9 : CpuQuota / (CpuPeriod || 100_000);
  const limits = (Ulimits ?? []).flatMap(({ Name, Hard }) =>
    ['core', 'memlock', 'stack'].includes(Name) ? [[Name, Hard] as const] : [],
  );

  return {
    ...(Memory > 0 && { memory_limit_bytes: Memory }),
    ...(cpus > 0 && { cpu_limit: cpus }),
    ...(CpusetCpus !== '' && { cpuset: CpusetCpus }),
    ...(CpusetMems !== '' && { memory_nodes: CpusetMems }),
    ...(limits.length > 0 && { ulimits_by_name: Object.fromEntries(limits) }),
  };
}

/** A line of `docker ps`, with the fields that observe.sh asks for. */
interface DockerPsRow {
  readonly ID: string;
  readonly Names: string;
  readonly Image: string;
  readonly Command: string;
  readonly Labels: string;
}

/** Whether a line of `docker ps` has all expected fields. A program that stands in for `docker` may print anything. */
const isListed = (row: Partial<DockerPsRow> | null): row is DockerPsRow =>
  row !== null &&
  [row.ID, row.Names, row.Image, row.Command, row.Labels].every(value => typeof value === 'string');

export function unmanagedStarRocksContainers(
  text: string,
  cluster: string,
  ownIds: ReadonlySet<string>,
): string[] {
  return text.split('\n').flatMap(line => {
    const row = parseJsonOrNull<Partial<DockerPsRow>>(line);
    if (!isListed(row) || ownIds.has(row.ID)) return [];
    if (row.Labels.split(',').includes(`starrocks-ha.cluster=${cluster}`)) return [];

    const isStarRocks =
      /(^|\/)(starrocks|fe-ubuntu|be-ubuntu|cn-ubuntu|allin1-ubuntu)\b/.test(row.Image) ||
      /start_[fbc]en?\.sh|[fbc]en?_entrypoint\.sh/.test(row.Command);
    const [, otherCluster] = /(?:^|,)starrocks-ha\.cluster=([^,]*)/.exec(row.Labels) ?? [];
    if (otherCluster !== undefined)
      return [`${foreignContainerPrefix(row.Names)}of the cluster ${otherCluster} of this program`];
    return isStarRocks ? [`${foreignContainerPrefix(row.Names)}(${row.Image})`] : [];
  });
}

/**
 * Returns the path on the machine of a path in a container.
 * @param mounts path on the machine by path in the container
 * @returns null if the path is in the container's own layer
 */
export function hostPathOf(path: string, mounts: Readonly<Record<string, string>>): string | null {
  const [target] = Object.keys(mounts)
    .filter(mountTarget => path === mountTarget || path.startsWith(`${mountTarget}/`))
    .sort((a, b) => b.length - a.length);
  return target === undefined ? null : `${mounts[target]}${path.slice(target.length)}`;
}

/**
 * Returns the folders on the machine in which a manually started container keeps its FE metadata or BE data. An entry
 * is null if the folder is not mounted from the machine.
 * @param conf the values of the container's fe.conf or be.conf
 */
export function containerDataFoldersOnHost(
  kind: 'fe' | 'be',
  conf: ReadonlyMap<string, string>,
  mounts: Readonly<Record<string, string>>,
): (string | null)[] {
  const home = `/opt/starrocks/${kind}`;
  if (kind === 'fe') return [hostPathOf(conf.get('meta_dir') || `${home}/meta`, mounts)];

  // The value looks like `/d1,medium:HDD;/d2,medium:SSD`.
  const entries = (conf.get('storage_root_path') || `${home}/storage`)
    .split(';')
    .filter(entry => entry.trim() !== '');
  return entries.map(entry => {
    const [path = ''] = entry.split(',');
    return hostPathOf(path.trim().replace(/(?<=.)\/+$/, ''), mounts);
  });
}
