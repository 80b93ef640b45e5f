import { parse } from 'yaml';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { isHostNameRatherThanIp, isIpv6 } from '#compiler/contract/address.ts';
import { releaseOn } from '#compiler/contract/canary.ts';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { isInRange, parseNetwork } from '#compiler/contract/network.ts';
import { GRACEFUL_RESTART_CONF_DEFAULTS, HTTP_LOGIN_CONF_DEFAULTS } from '#compiler/emit/conf.ts';
import { isAppEnvVariable, isUnusedScript } from '#compiler/emit/service-digest.ts';
import { LOG_RETENTION_KEY, STOCK_MEM_LIMIT } from '#compiler/import/stock-values.ts';
import { bePortNames, defaultPort } from '#compiler/ports/names.ts';
import { isFeDefault } from '#compiler/releases/known-settings.ts';
import { settingDefault } from '#compiler/releases/live-settings.ts';
import { isReservedEnvName } from '#compiler/rules/environment.ts';
import { memLimitOfContainer } from '#compiler/rules/memory.ts';
import { holdsSecret, secretProperties } from '#compiler/rules/secret-detection.ts';
import { redactText } from '../base/safe-text/redact.ts';
import type { HandMadeContainer } from '../planner/world/machines/observed-machine.ts';
import { isComputeService, nodeServicesOf } from '../planner/world/nodes/placement.ts';
import { heapMib, javaOptionsOf } from '../planner/world/settings/java-options.ts';
import { parseCompiledConf, parseHandWrittenConf } from '../planner/world/settings/parse-conf.ts';
import type { World } from '../planner/world/world.ts';
import type { DesiredState } from '../remote/repository/desired-state.ts';

/**
 * Matches the conf keys that are ignored when a manually started container is compared with cluster.yaml. This tool
 * decides where logs go and how they roll, so a difference there must not keep it from taking over a cluster.
 */
const IGNORED_KEY =
  /^(sys_log_|audit_log_|internal_log_|big_query_log_|dump_log_|profile_log_|log_roll_|log_cleaner_|LOG_DIR|DATE|JAVA_OPTS|JAVA_HOME)/;

/**
 * The be.conf key of the folder to which queries spill. Its value is a path inside the container, so it is compared
 * separately, through the container's mounts.
 */
const SPILL_KEY = 'spill_local_storage_dir';

/** Matches JVM options that can be replaced with ours without harm, such as the garbage collector and the JVM's log. */
const HARMLESS_JVM_OPTION =
  /^-(Xm[ns]|Xss|Xlog|XX:(\+Use\w+GC$|ErrorFile=)|Dlog4j2\.formatMsgNoLookups=)/;

/**
 * Records for each manually started container how it differs from the container that a deploy would create. Compares
 * the conf files value by value, with variables expanded, and the containers' Docker settings.
 */
export function compareUnmanagedContainersWithConfig(
  desired: DesiredState,
  world: World,
  secrets: readonly string[],
): World {
  const backendCount = desired.cluster.hosts.flatMap(({ be }) =>
    be.filter(service => !isComputeService(service)),
  ).length;

  const hosts = Object.entries(world.hosts).map(([address, answer]) => {
    if (!answer.known || answer.value.hand_made_containers.length === 0)
      return [address, answer] as const;

    const files = desired.filesByHost.get(address) ?? new Map<string, Buffer>();
    const hand_made_containers = answer.value.hand_made_containers.map(container => ({
      ...container,
      conf_differences: [
        ...confDifferences(
          container,
          files,
          {
            release: releaseOn(
              desired.cluster,
              address,
              container.service === 'starrocks-fe' ? 'fe' : 'be',
            ),
            address,
            backendCount,
          },
          secrets,
        ),
        ...containerDifferences(
          container,
          composeOf(files),
          secretNames(desired, address, container.service),
        ),
      ],
    }));
    return [address, knownValue({ ...answer.value, hand_made_containers })] as const;
  });

  return { ...world, hosts: Object.fromEntries(hosts) };
}

/** Returns the names of the environment variables through which a deploy passes secrets to this service. */
const secretNames = ({ cluster }: DesiredState, address: string, name: string): readonly string[] =>
  cluster.hosts
    .filter(host => host.address === address)
    .flatMap(nodeServicesOf)
    .flatMap(service => (service.name === name ? Object.keys(service.secrets ?? {}) : []));

const composeOf = (files: ReadonlyMap<string, Buffer>): string =>
  files.get('docker-compose.yml')?.toString('utf8') ?? '';

function confDifferences(
  container: HandMadeContainer,
  files: ReadonlyMap<string, Buffer>,
  context: Omit<SettingContext, 'kind'>,
  secrets: readonly string[],
): string[] {
  const service = container.service as ServiceName;
  const name = service.replace('starrocks-', '');
  const kind = name.startsWith('fe') ? 'fe' : 'be';
  const text = files.get(`conf/${name}/${name.replace(/-\d+$/, '')}.conf`)?.toString('utf8');
  if (text === undefined) return [];
  if (container.conf_text === null) return [`its ${kind}.conf could not be read`];

  const home = { STARROCKS_HOME: `/opt/starrocks/${kind}` };
  const env = parseCompiledConf(files.get(`${service}.env`)?.toString('utf8') ?? '', {});
  const compiled = parseCompiledConf(text, { ...home, ...Object.fromEntries(env) });
  const existing = parseHandWrittenConf(kind, container.conf_text, { ...home, ...container.env });

  // A retention that the user has set is compared, so that the new container does not delete logs sooner.
  const isOwnRetention = (key: string): boolean =>
    kind === 'fe' &&
    key !== 'sys_log_roll_mode' &&
    LOG_RETENTION_KEY.test(key) &&
    existing.has(key);
  const isIgnored = (key: string): boolean =>
    (IGNORED_KEY.test(key) && !isOwnRetention(key)) || key === SPILL_KEY;
  const isSameMemory = (key: string): boolean =>
    key === 'mem_limit' &&
    container.memory_limit_bytes !== undefined &&
    memLimitOfContainer(existing.get(key) ?? STOCK_MEM_LIMIT, container.memory_limit_bytes) ===
      compiled.get(key);
  const valueDifferences = [...new Set([...compiled.keys(), ...existing.keys()])]
    .filter(key => !isIgnored(key) && !isSameMemory(key))
    .filter(
      key => !isEquivalentSetting(key, existing.get(key), compiled.get(key), { kind, ...context }),
    )
    .filter(key => !(existing.has(key) && isSecretPlaceholder(compiled.get(key))))
    .map(
      key =>
        `${kind}.conf: ${key} is ${maskedValue(key, existing, secrets)} instead of ${maskedValue(key, compiled, secrets)}`,
    );

  const spillFolder = existing.get(SPILL_KEY) ?? '';
  const hasSameSpillFolder = spillFolder === compiled.get(SPILL_KEY);

  return [
    ...valueDifferences,
    ...(hasSameSpillFolder
      ? []
      : describeSpillFolderMismatch(container, composeOf(files), spillFolder)),
    ...(kind === 'fe' ? heapDifference(heapMib(compiled), heapMib(existing)) : []),
    ...lostOptionsDifference(kind, extraJvmOptions(kind, compiled, existing), secrets),
  ];
}

/**
 * Whether a compiled conf value stands for a secret from `fe_secrets` or `be_secrets`. Such a value cannot be compared,
 * because only a deploy has the secret.
 */
const isSecretPlaceholder = (value = ''): boolean => value.startsWith('${SECRET_');

/**
 * Returns a conf value for a report, or the words `a secret`: more people read reports than the machines' conf files.
 */
function maskedValue(
  key: string,
  conf: ReadonlyMap<string, string>,
  secrets: readonly string[],
): string {
  const value = conf.get(key);
  if (value === undefined) return 'unset';
  return holdsSecret(key, value) ? 'a secret' : redactText(value, secrets);
}

/**
 * Returns the JVM options that an existing node's conf has and the compiled conf lacks, such as those for Kerberos,
 * agents and opened packages. Leaves out the heap size of an FE, and options that can be dropped without harm.
 */
function extraJvmOptions(
  kind: 'fe' | 'be',
  compiled: ReadonlyMap<string, string>,
  existing: ReadonlyMap<string, string>,
): string[] {
  const compiledOptions = jvmOptionsInConf(compiled);
  const matters = (option: string): boolean =>
    !HARMLESS_JVM_OPTION.test(option) && !(kind === 'fe' && option.startsWith('-Xmx'));
  return jvmOptionsInConf(existing).filter(
    option => !compiledOptions.includes(option) && matters(option),
  );
}

function lostOptionsDifference(
  kind: 'fe' | 'be',
  lost: readonly string[],
  secrets: readonly string[],
): string[] {
  if (lost.length === 0) return [];

  const masked = lost.map(option =>
    secretProperties(option).length > 0
      ? option.replace(/=.*/, '=***')
      : redactText(option, secrets),
  );
  return [
    `${kind}.conf: the JVM would lose ${masked.join(' ')}; keep it with \`${kind}_java_options\``,
  ];
}

/** Returns the JVM options of a conf file, each with its argument. An option keeps the spaces that it cannot do without. */
export function jvmOptionsInConf(conf: ReadonlyMap<string, string>): string[] {
  const text = javaOptionsOf(conf).replace(/^\s*(["'])(.*)\1\s*$/s, '$2');
  const words = text.match(/(?:'[^']*'|[^\s"])+/g) ?? [];

  const options: string[] = [];
  for (const word of words) {
    const isArgument = !/^[-$]/.test(word) && options.length > 0;
    options.push(isArgument ? `${options.pop()} ${word}` : word);
  }

  return options
    .filter(option => /^--?[a-z]/i.test(option))
    .map(option => option.replace(/^(--[\w-]+) /, '$1='));
}

/** Reports a different heap size: the next restart would use the compiled size, which may not fit on the machine. */
const heapDifference = (compiledMib: number, existingMib: number): string[] =>
  compiledMib === existingMib
    ? []
    : [`fe.conf: the heap (-Xmx) is ${existingMib} MiB instead of ${compiledMib} MiB`];

/** The node whose setting is compared, and its cluster. */
interface SettingContext {
  readonly kind: 'fe' | 'be';
  readonly release: string;
  readonly address: string;
  /** Number of BEs in the cluster. */
  readonly backendCount: number;
}

/** Defaults of the keys that the compiler writes into be.conf (config.h). */
const BE_DEFAULTS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(bePortNames.map(name => [name, String(defaultPort(name))])),
  mem_limit: STOCK_MEM_LIMIT,
};

const TUNED_SETTINGS = new Map<string, string>(
  Object.entries({ ...GRACEFUL_RESTART_CONF_DEFAULTS, ...HTTP_LOGIN_CONF_DEFAULTS }),
);

/** Keys whose values are paths in the container. The folders on the machine are compared instead of these paths. */
const FOLDER_KEYS = new Set(['meta_dir', 'storage_root_path']);

/**
 * Whether a node would run in the same way with either value. A missing value means StarRocks' default.
 * @param existing value in the conf file of the hand-made container
 * @param compiled value in the compiled conf file
 */
export function isEquivalentSetting(
  key: string,
  existing: string | undefined,
  compiled: string | undefined,
  { kind, release, address, backendCount }: SettingContext,
): boolean {
  if (existing === compiled || FOLDER_KEYS.has(key)) return true;
  // This setting makes no difference: a deploy drops a decommissioned BE itself, whether or not StarRocks would.
  if (key === 'drop_backend_after_decommission') return true;

  // This tool tunes some settings for smoother restarts, and for safety. They count as equal if the user has left them
  // at their default, because the node then loses nothing by taking our value.
  if (compiled !== undefined && compiled === TUNED_SETTINGS.get(key))
    return existing === undefined || existing === settingDefault(kind, key, release);

  // A node that is registered by name uses the address of that name, whatever the networks are.
  if (key === 'priority_networks' && isHostNameRatherThanIp(address)) return true;
  // Without `priority_networks` a node picks an IPv4 address. With it, one of the networks must contain the address.
  if (key === 'priority_networks')
    return existing === undefined
      ? !isIpv6(address)
      : existing.split(';').some(network => networkContains(network, address));

  // A replica count above the number of BEs counts as equal to that number, because no table could be created with it.
  if (
    key === 'default_replication_num' &&
    Math.min(Number(existing ?? 3), backendCount) === Number(compiled)
  )
    return true;

  if (existing !== undefined && compiled !== undefined) return false;
  const explicitValue = existing ?? compiled ?? '';
  return kind === 'fe'
    ? isFeDefault(key, explicitValue, release) === true
    : BE_DEFAULTS[key] === explicitValue;
}

/** Tells whether `10.0.0.0/24`, `fd00::/64` or a plain address contains an address. */
function networkContains(written: string, address: string): boolean {
  const network = parseNetwork(written.trim());
  return network !== undefined && isInRange(address, network.range);
}

/** How reports name the `ulimits` of cluster.yaml for which this tool sets no default. */
const LIMITS = {
  core: 'limit on core files',
  memlock: 'limit on locked memory',
  stack: 'limit on stacks',
};

/** The part of a service in the compiled docker-compose.yml that its user has written into cluster.yaml. */
interface ComposeService {
  readonly command?: readonly string[];
  readonly volumes?: readonly (string | { readonly source: string; readonly target: string })[];
  readonly environment?: readonly string[];
  readonly cpu_quota?: number;
  readonly cpuset?: string;
  readonly 'x-memory-nodes'?: string;
  readonly ulimits?: Readonly<Record<string, { readonly hard: number | string }>>;
}

/**
 * Returns a phrase for each difference between a manually started container and the one that a deploy would create. The
 * phrases never quote the values of environment variables, because some are secrets.
 * @param compose the text of the compiled docker-compose.yml
 * @param secrets names of the environment variables through which a deploy passes secrets
 */
export function containerDifferences(
  container: HandMadeContainer,
  compose: string,
  secrets: readonly string[] = [],
): string[] {
  const service = serviceOf(container.service, compose);
  const kind = container.service === 'starrocks-fe' ? 'fe' : 'be';
  const cpus = service.cpu_quota === undefined ? undefined : service.cpu_quota / 100_000;

  return [
    ...userDifference(container.user, service.command ?? []),
    ...environmentDifferences(container, service, { kind, secretEnvNames: secrets }),
    ...limitDifference('CPU limit', `resources.${kind}_cpus`, container.cpu_limit, cpus),
    ...(kind === 'be'
      ? limitDifference('set of CPUs', 'be.cpuset', container.cpuset, service.cpuset)
      : []),
    ...limitDifference(
      'set of NUMA nodes',
      kind === 'be' ? 'be.memory_nodes' : 'resources.memory_nodes',
      container.memory_nodes,
      service['x-memory-nodes'],
    ),
    ...Object.entries(LIMITS).flatMap(([name, words]) =>
      limitDifference(
        words,
        `ulimits.${name}`,
        container.ulimits_by_name?.[name],
        service.ulimits?.[name]?.hard,
      ),
    ),
    ...lostHostNames(container.extra_hosts ?? [], service.command ?? []),
    ...lostMounts(container, mountsOf(service), kind),
  ];
}

/**
 * Returns a phrase if the existing container runs as another user than its replacement would.
 * @param command the new container's command, in which the user id follows the path of as-user.sh
 */
function userDifference(currentUser = 'root', command: readonly string[]): string[] {
  const argument = command[command.findIndex(word => word.endsWith('/as-user.sh')) + 1] ?? '';
  const nextUser = /^\d+(:\d+)?$/.test(argument) ? argument : 'root';

  const userId = (user: string): string => user.replace(/^(root|0)$/, '0').split(':')[0] ?? '';
  if (userId(currentUser) === userId(nextUser)) return [];
  return [`it runs as the user ${currentUser}, and the next one as ${nextUser}: see \`run_as\``];
}

/** Returns the mounts of a Compose service, as a map from the path in the container to the path on the machine. */
const mountsOf = ({ volumes = [] }: ComposeService): ReadonlyMap<string, string> =>
  new Map(
    volumes.map(volume => {
      if (typeof volume === 'object') return [volume.target, volume.source] as const;
      const [source = '', target = ''] = volume.split(':');
      return [target, source] as const;
    }),
  );

/**
 * Matches the container paths that this tool mounts itself. They are not reported as lost mounts; the data folders
 * among them are compared separately when the container is taken over.
 */
const MANAGED_MOUNT =
  /^\/opt\/starrocks\/(fe|be|cn)(\/(meta|log|plugins|spill|storage(-\d+)?|conf(\/(fe|be|cn)\.conf)?))?$|^\/etc\/hosts$/;

function lostMounts(
  { mount_sources_by_target, conf_text, env }: HandMadeContainer,
  compiledMounts: ReadonlyMap<string, string>,
  kind: 'fe' | 'be',
): string[] {
  // Mounts of the data, log and spill folders that the conf names are not lost: cluster.yaml has separate keys for
  // them.
  const folderLines =
    (conf_text ?? '').match(/^\s*(storage_root_path|\w+_dir)\s*=.*$/gm)?.join('\n') ?? '';

  const settingsText = [conf_text ?? '', ...Object.values(env)].join('\n');
  const lost = Object.entries(mount_sources_by_target).filter(
    ([target]) =>
      !isUnusedScript(target, settingsText) &&
      !MANAGED_MOUNT.test(target) &&
      !compiledMounts.has(target) &&
      !folderLines.includes(target),
  );

  return lost.map(([target, source]) => {
    const name = target.replace(`/opt/starrocks/${kind}/conf/`, '');
    return `it would lose ${target}; keep it with \`${kind}_files: { ${name}: ${source} }\``;
  });
}

/**
 * Returns a phrase that lists the container's extra /etc/hosts entries (`name:address`) that its replacement would
 * lack. The replacement gets its entries as `address name` arguments of its command.
 */
function lostHostNames(entries: readonly string[], command: readonly string[]): string[] {
  const commandWords = new Set(command);
  const lost = entries.filter(entry => {
    const [name = '', ...address] = entry.split(/[:=]/);
    return !commandWords.has(`${address.join(':').replace(/^\[|\]$/g, '')} ${name}`);
  });

  return lost.length === 0
    ? []
    : [`it would lose the names ${lost.join(', ')}; keep them with \`extra_hosts\``];
}

function serviceOf(name: string, compose: string): ComposeService {
  const file = parse(compose) as { services?: Readonly<Record<string, ComposeService>> } | null;
  return file?.services?.[name] ?? {};
}

const SPILL_PATH = '/opt/starrocks/be/spill';

/**
 * Reports the spill folder of a hand-made BE, if it is on the machine and the new container would not use it. A spill
 * folder inside the container does not matter.
 * @param folder the spill folder in the conf file of the running BE
 */
export function describeSpillFolderMismatch(
  container: HandMadeContainer,
  compose: string,
  folder: string,
): string[] {
  const mounts = container.mount_sources_by_target;
  const target = Object.keys(mounts).find(
    mount => folder === mount || folder.startsWith(`${mount}/`),
  );
  if (target === undefined) return [];

  const pathOnMachine = `${mounts[target]}${folder.slice(target.length)}`;
  const isKept = mountsOf(serviceOf(container.service, compose)).get(SPILL_PATH) === pathOnMachine;
  return isKept ? [] : [`it spills to ${pathOnMachine}; keep that with \`folders.be_spill\``];
}

function environmentDifferences(
  { env, image_env_names }: HandMadeContainer,
  service: ComposeService,
  {
    kind,
    secretEnvNames,
  }: { readonly kind: 'fe' | 'be'; readonly secretEnvNames: readonly string[] },
): string[] {
  const key = `${kind}_env`;
  const compiled = new Map(
    (service.environment ?? []).map(line => {
      const [name = '', ...value] = line.replaceAll('$$', () => '$').split('=');
      return [name, value.join('=')] as const;
    }),
  );

  // Skip the variables that come from the image: the new container gets them too.
  const isCompared = (name: string): boolean =>
    !isReservedEnvName(name) &&
    !secretEnvNames.includes(name) &&
    (compiled.has(name) || (!isAppEnvVariable(name) && !image_env_names.includes(name)));
  const names = [...new Set([...Object.keys(env), ...compiled.keys()])].filter(
    name => isCompared(name) && env[name] !== compiled.get(name),
  );

  return names.map(name => {
    const keyToKeep = holdsSecret(name, env[name] ?? '') ? `${kind}_secrets` : key;
    if (!compiled.has(name))
      return `it would lose the environment variable ${name}; keep it with \`${keyToKeep}\``;
    if (env[name] === undefined)
      return `it has no environment variable ${name}, which \`${key}\` sets`;
    return `its environment variable ${name} has another value than \`${key}\` gives it`;
  });
}

type Limit = number | string | undefined;

const limitDifference = (name: string, key: string, existing: Limit, compiled: Limit): string[] =>
  existing === compiled
    ? []
    : [`its ${name} (\`${key}\`) is ${existing ?? 'unset'} instead of ${compiled ?? 'unset'}`];
