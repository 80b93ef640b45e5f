import { knownValue, unknownWithCause, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import {
  type Container,
  type DockerFault,
  foreignContainerPrefix,
  type HandMadeContainer,
  type ObservedMachine,
} from '../../../planner/world/machines/observed-machine.ts';
import { parseHandWrittenConf } from '../../../planner/world/settings/conf-values.ts';
import type { whyDockerIsUnfit } from '../machines/unfit-docker.ts';
import { parseJsonOrNull } from '../session/command-output.ts';

export function parseDockerStatus(
  there: string | null,
  error: string | null,
  before: ObservedMachine['docker'],
  unfit: ReturnType<typeof whyDockerIsUnfit>,
): ObservedMachine['docker'] {
  if (there === null) return unusableDocker(error ?? '');
  if (before.known) return before;
  if (unfit !== null) return { known: false, ...unfit };
  const [engine = '', compose = ''] = there.split('\n');
  // Compose has `up --pull` since 2.6.
  if (/^v?2\.[0-5]\./.test(compose))
    return unknownWithCause('no-compose', `the Compose plugin is ${compose}, but a deploy needs 2.6 or later`);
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

/** @param said the name of a fault, or docker's own error. The common ones are full of sockets and URLs. */
function unusableDocker(said: string): ObservedMachine['docker'] {
  const named = NAMED_FAULTS.find(([name]) => name === said.trim());
  if (named !== undefined) return unknownWithCause(...named);
  if (said === 'no-answer') return unknownWithReason('its daemon does not answer');
  if (/permission denied/i.test(said))
    return unknownWithCause('forbidden', 'the SSH user may not use it (permission denied on its socket)');
  if (DOCKER_DAEMON_DOWN.test(said)) return unknownWithReason('its daemon is not running');
  return unknownWithReason(said.trim().replace(/\s+/g, ' ').replace(/\.$/, '') || 'its daemon does not answer');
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

export const parseAdoptedContainers = (text: string, cluster: string): Map<string, AdoptionRecord> =>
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
const changingIn = (text: string, process: string): readonly string[] =>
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
export function addConfFileToContainer(hand: HandMadeContainer, conf: string | null): HandMadeContainer {
  if (conf === null) return hand;
  const kind = hand.service === 'starrocks-fe' ? 'fe' : 'be';
  const values = parseHandWrittenConf(kind, conf, { STARROCKS_HOME: `/opt/starrocks/${kind}`, ...hand.env });
  return {
    ...hand,
    conf_text: conf,
    data_folders: containerDataFoldersOnHost(kind, values, hand.mount_sources_by_target),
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

export function parseInspectedContainers(
  text: string | null,
  adopted: ReadonlyMap<string, AdoptionRecord>,
  ofImages: ReadonlyMap<string, ReadonlySet<string>>,
  {
    settledChanges = [],
    declinedChanges = [],
    changingFileText = '',
  }: {
    readonly settledChanges?: readonly RuntimeConfigChangeRecord[];
    readonly declinedChanges?: readonly RuntimeConfigChangeRecord[];
    readonly changingFileText?: string;
  } = {},
): InspectedContainer[] {
  return (parseJsonOrNull<DockerInspectOutput[]>(text) ?? []).map(one => {
    const labels = one.Config.Labels ?? {};
    const taken = labels['starrocks-ha.cluster'] === undefined ? adopted.get(one.Id) : undefined;
    const service = labels['starrocks-ha.service'] ?? taken?.service ?? '';
    const label = labels['starrocks-ha.digest'] ?? taken?.digest ?? '';
    const digestOf = (lines: readonly RuntimeConfigChangeRecord[]) =>
      lines.find(line => line.service === service && line.labelDigest === label)?.liveDigest;
    const declines = digestOf(declinedChanges);
    const changes = changingIn(changingFileText, `${service} ${one.State.StartedAt}`);
    const memory = one.HostConfig?.Memory ?? 0;
    const mounts = Object.fromEntries(one.Mounts.map(mount => [mount.Destination, mount.Source]));
    return {
      id: one.Id,
      pid: one.State.Pid,
      clusterName: labels['starrocks-ha.cluster'] ?? taken?.clusterName ?? '',
      container: {
        service,
        digest: digestOf(settledChanges) ?? label,
        ...(declines !== undefined && { digest_needing_restart: declines }),
        ...(changes.length > 0 && { settings_being_changed: changes }),
        image: one.Config.Image,
        image_id: one.Image,
        state: one.State.Status,
        health: one.State.Health?.Status ?? 'none',
        started_at: one.State.StartedAt,
        restarts: one.RestartCount,
        ...(memory > 0 && { memory_limit_bytes: memory }),
        ...exitOf(one.State),
        mount_sources_by_target: mounts,
        ...(taken !== undefined && { is_adopted: true as const }),
      },
      createdAt: one.Created ?? '',
      commandLine: [...(one.Config.Entrypoint ?? []), ...(one.Config.Cmd ?? [])].join(' '),
      handMadeContainer: handMade(one, mounts, ofImages.get(one.Image)),
    };
  });
}

const exitOf = ({
  ExitCode = 0,
  OOMKilled = false,
  Error: error = '',
}: DockerInspectOutput['State']): Pick<Container, 'exit' | 'has_failed_to_start'> => ({
  ...((ExitCode !== 0 || OOMKilled) && { exit: { code: ExitCode, oom_killed: OOMKilled } }),
  ...(error !== '' && { has_failed_to_start: true }),
});

function handMade(
  one: DockerInspectOutput,
  mounts: Readonly<Record<string, string>>,
  ofImage: ReadonlySet<string> = new Set(),
): HandMadeContainer | null {
  const service = one.Name?.replace(/^\//, '') ?? '';
  if (!/^starrocks-(fe|cn|be(-\d+)?)$/.test(service)) return null;
  const env = (one.Config.Env ?? []).map(entry => {
    const [name = '', ...value] = entry.split('=');
    return [name, value.join('=')] as const;
  });
  const composeFile = one.Config.Labels?.['com.docker.compose.project.config_files']?.split(',')[0];
  return {
    service,
    id: one.Id,
    image: one.Config.Image,
    state: one.State.Status,
    started_at: one.State.StartedAt,
    mount_sources_by_target: mounts,
    network: one.HostConfig?.NetworkMode ?? '?',
    restart_policy: one.HostConfig?.RestartPolicy?.Name || 'no',
    env: Object.fromEntries(env),
    image_env_names: env.flatMap(([name, value]) => (ofImage.has(`${name}=${value}`) ? [name] : [])),
    ...limitsOf(one.HostConfig),
    ...(one.Config.User && { user: one.Config.User }),
    ...(one.HostConfig?.ExtraHosts?.length && { extra_hosts: one.HostConfig.ExtraHosts }),
    ...(composeFile !== undefined && { compose_file: composeFile }),
    conf_text: null,
    conf_differences: [],
  };
}

/** Docker has two forms of a CPU limit: billionths of a CPU, or microseconds of each period (0.1 s by default). */
function limitsOf(
  config: DockerInspectOutput['HostConfig'] = {},
): Pick<HandMadeContainer, 'cpu_limit' | 'cpuset' | 'memory_nodes' | 'ulimits_by_name'> {
  const { NanoCpus = 0, CpuQuota = 0, CpuPeriod = 0, CpusetCpus = '', CpusetMems = '', Ulimits } = config;
  const cpus = NanoCpus > 0 ? NanoCpus / 1e9 : CpuQuota / (CpuPeriod || 100_000);
  const limits = (Ulimits ?? []).flatMap(({ Name, Hard }) =>
    ['core', 'memlock', 'stack'].includes(Name) ? [[Name, Hard] as const] : [],
  );
  return {
    ...(cpus > 0 && { cpu_limit: cpus }),
    ...(CpusetCpus !== '' && { cpuset: CpusetCpus }),
    ...(CpusetMems !== '' && { memory_nodes: CpusetMems }),
    ...(limits.length > 0 && { ulimits_by_name: Object.fromEntries(limits) }),
  };
}

/** One line of `docker ps --format json`. */
interface DockerPsRow {
  readonly ID: string;
  readonly Names: string;
  readonly Image: string;
  readonly Command: string;
  readonly Labels: string;
}

/** Whether a line of `docker ps` has all expected fields. A program that stands in for `docker` may print anything. */
const isListed = (one: Partial<DockerPsRow> | null): one is DockerPsRow =>
  one !== null && [one.ID, one.Names, one.Image, one.Command, one.Labels].every(value => typeof value === 'string');

export function unmanagedStarRocksContainers(text: string, cluster: string, own: ReadonlySet<string>): string[] {
  return text.split('\n').flatMap(line => {
    const one = parseJsonOrNull<Partial<DockerPsRow>>(line);
    if (!isListed(one) || own.has(one.ID)) return [];
    if (one.Labels.split(',').includes(`starrocks-ha.cluster=${cluster}`)) return [];
    const starrocks =
      /(^|\/)(starrocks|fe-ubuntu|be-ubuntu|cn-ubuntu|allin1-ubuntu)\b/.test(one.Image) ||
      /start_[fbc]en?\.sh|[fbc]en?_entrypoint\.sh/.test(one.Command);
    const [, other] = /(?:^|,)starrocks-ha\.cluster=([^,]*)/.exec(one.Labels) ?? [];
    if (other !== undefined) return [`${foreignContainerPrefix(one.Names)}of the cluster ${other} of this program`];
    return starrocks ? [`${foreignContainerPrefix(one.Names)}(${one.Image})`] : [];
  });
}

/**
 * Returns the path on the machine of a path in a container.
 * @param mounts path on the machine by path in the container
 * @returns null if the path is in the container's own layer
 */
export function hostPathOf(path: string, mounts: Readonly<Record<string, string>>): string | null {
  const [target] = Object.keys(mounts)
    .filter(one => path === one || path.startsWith(`${one}/`))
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
  const paths = (conf.get('storage_root_path') || `${home}/storage`).split(';').filter(part => part.trim() !== '');
  return paths.map(part =>
    hostPathOf(
      part
        .split(',')[0]
        ?.trim()
        .replace(/(?<=.)\/+$/, '') ?? '',
      mounts,
    ),
  );
}
