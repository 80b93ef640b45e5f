import { quoteCommand } from '../base/command-text.ts';
import type { ClusterYamlFinding, MessageAndHint } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { normalizeValueOfKind, parseBooleanWord } from '../forms/value-kinds.ts';
import { bePortNames, fePortNames } from '../ports/names.ts';
import { type ConfFile, STRICT_BOOLEAN_KEYS } from '../releases/known-settings.ts';
import { isAtLeast } from '../releases/release-table.ts';
import {
  type ConfLine,
  type ConfLines,
  confLinesAsRecord,
  confValueText,
} from '../schema/settings.ts';
import type { Span, YamlNode } from '../source/node.ts';
import { isReservedEnvName } from './environment.ts';
import { hintForJavaOptsLine } from './java-options.ts';
import { checkPlaintextConfSecrets, confSecrets } from './secret-detection.ts';
import { checkStorageSecrets, hintToMigrateToSharedData, isStorageKey } from './storage-conf.ts';
import {
  setsSharedDataRunMode,
  type UnvalidatedCluster,
  type UnvalidatedHost,
} from './unvalidated-cluster.ts';

/** Keys that the compiler writes itself, each with the hint for the user. */
const COMPILER_OWNED_KEYS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    ...Object.fromEntries(fePortNames.map(name => [name, 'Write it under `defaults.ports`.'])),
    ...Object.fromEntries(bePortNames.map(name => [name, 'Write it under `ports`.'])),
    thrift_port: 'Write `be_port` under `ports`.',
    webserver_port: 'Write `be_http_port` under `ports`.',
    storage_root_path: 'Write the folders under `be.storage`.',
    mem_limit: 'Write it as `be.mem_limit`.',
    default_replication_num: 'Write it at the top level of the file.',
    priority_networks: 'It is the address of the host: delete the line.',
    frontend_address: 'It is the address of the host: delete the line.',
    meta_dir: 'Write the folder on the machine as `folders.fe_meta`.',
    run_mode:
      'Delete the line: a cluster is on object storage if it has `shared_data`, and on BEs otherwise.',
    drop_backend_after_decommission:
      'A deploy drops a BE itself when it is drained: delete the line.',
    cluster_id: 'A node takes it from its cluster: delete the line.',
    plugin_dir: 'Plugins are in `deploy_dir`: delete the line.',
    spill_local_storage_dir: 'Write the folder on the machine as `folders.be_spill`.',
    sys_log_dir: 'Write the folder on the machine as `folders.fe_log` or `folders.be_log`.',
    ...Object.fromEntries(
      ['audit', 'dump', 'internal', 'big_query', 'profile'].map(log => [
        `${log}_log_dir`,
        'Write the folder of all logs on the machine as `folders.fe_log`.',
      ]),
    ),
    sys_log_to_console: "The container's log shows fe.log already: delete the line.",
  }),
);

/** Matches a path inside the container, which users copy from a container's conf file. */
const CONTAINER_PATH = /^(\$\{STARROCKS_HOME\}|\/opt\/starrocks\/)/;

/** Paths that the compiler writes itself. A line with exactly this value is harmless, so it is accepted. */
export const COMPILER_MANAGED_CONF_PATHS: Readonly<Record<string, string>> = {
  spill_local_storage_dir: '/opt/starrocks/be/storage/spill',
  plugin_dir: '/opt/starrocks/fe/plugins',
  profile_log_dir: '/opt/starrocks/fe/log',
};

const repeatsCompilerPath = (name: string, value: YamlNode): boolean =>
  value.kind === 'scalar' &&
  Object.hasOwn(COMPILER_MANAGED_CONF_PATHS, name) &&
  COMPILER_MANAGED_CONF_PATHS[name] === value.value;

/** Tells whether the compiler writes this key of a conf file itself. */
export const isCompilerOwnedKey = (key: string): boolean => COMPILER_OWNED_KEYS.has(key);

/** Keys for manual recovery. If one stays in a conf file, it breaks the quorum or the metadata at a later start. */
const RECOVERY_KEYS = [
  'bdbje_reset_election_group',
  'metadata_failure_recovery',
  'start_with_incomplete_meta',
];

/** If they are on, these keys lock the deploy out of the cluster, or the FEs out of each other. */
const LOCK_OUT_KEYS: ReadonlyMap<string, MessageAndHint> = new Map(
  Object.entries({
    ssl_force_secure_transport: {
      message:
        'With `ssl_force_secure_transport` but without a keystore, an FE refuses everybody: the clients, the deploy and the other nodes.',
      hint: 'Write `ssl_keystore_location` too, and name the keystore under `fe_files`.',
    },
    enable_http_auth: {
      message:
        'With `enable_http_auth` on an FE, health checks and joining FEs need a password that no machine has: containers become unhealthy and no FE joins.',
      hint: 'Delete the line. An FE asks for a login without it, except for its health and its metrics.',
    },
  }),
);

const kindOf = (file: string): 'fe' | 'be' => (file === 'fe_conf' ? 'fe' : 'be');

interface RetiredKey {
  /** The first series that ignores the key. */
  readonly ignoredSinceRelease: string;
  /** The key that replaces it; null if there is none. */
  readonly replacementKey: string | null;
}

const retiredSince = (ignoredSince: string, replacement: string | null = null): RetiredKey => ({
  ignoredSinceRelease: ignoredSince,
  replacementKey: replacement,
});

/**
 * Keys that StarRocks no longer reads, from Config.java, config.h and the release notes. A node silently ignores them,
 * so only the compiler can warn the user.
 */
const RETIRED_KEYS: Readonly<Record<ConfFile, Readonly<Record<string, RetiredKey>>>> = {
  fe_conf: { mysql_service_nio_enabled: retiredSince('3.5') },
  be_conf: {
    datacache_disk_path: retiredSince('3.4'),
    datacache_meta_path: retiredSince('3.4'),
    block_cache_disk_path: retiredSince('4.0'),
    block_cache_meta_path: retiredSince('4.0'),
    block_cache_disk_size: retiredSince('4.0', 'datacache_disk_size'),
    block_cache_mem_size: retiredSince('4.0', 'datacache_mem_size'),
    block_cache_engine: retiredSince('4.0'),
    datacache_engine: retiredSince('4.0'),
    datacache_tiered_cache_enable: retiredSince('4.0'),
    datacache_auto_adjust_enable: retiredSince('4.0', 'enable_datacache_disk_auto_adjust'),
    datacache_disk_high_level: retiredSince('4.0', 'disk_high_level'),
    datacache_disk_safe_level: retiredSince('4.0', 'disk_safe_level'),
    datacache_disk_low_level: retiredSince('4.0', 'disk_low_level'),
    storage_page_cache_limit: retiredSince('4.0', 'datacache_mem_size'),
  },
};

/** Matches a valid conf key. Upper case is refused, because StarRocks runs such lines through the shell's `eval`. */
const CONF_KEY = /^[a-z][a-z0-9_]*$/;

export const MAX_CONF_VALUE_LENGTH = 1024;
const CONF_VALUE = new RegExp(`^[ -~]{1,${MAX_CONF_VALUE_LENGTH}}$`);

export function checkConf({
  hosts,
  shared_data,
  starrocks: { version },
}: UnvalidatedCluster): ClusterYamlFinding[] {
  const release = version?.value ?? '';

  return hosts.flatMap(host => {
    const fe: Context = { file: 'fe_conf', release, host, isSharedData: shared_data !== undefined };
    const be: Context = { ...fe, file: 'be_conf' };
    const linesBesideStorage = host.fe_conf.filter(({ name }) => !isStorageKey(name));

    return [
      ...checkLines(host.fe_conf, fe),
      ...checkLines(host.be_conf, be),
      ...checkLines(confSecrets(host.fe_secrets), fe),
      ...checkLines(confSecrets(host.be_secrets), be),
      ...checkPlaintextConfSecrets(linesBesideStorage, host.fe_java_options, 'fe'),
      // If the file has `shared_data`, `checkSharedData` already refuses all storage lines in `fe_conf`.
      ...(fe.isSharedData ? [] : checkStorageSecrets(host, release)),
      ...checkPlaintextConfSecrets(host.be_conf, host.be_java_options, 'be'),
    ];
  });
}

interface Context {
  readonly file: ConfFile;
  readonly release: string;
  readonly host: UnvalidatedHost;
  /** True if the file has `shared_data`. */
  readonly isSharedData: boolean;
}

/**
 * Returns the user's settings for a conf file, without those that only repeat a path that the compiler writes anyway.
 */
export const userConfLines = (conf: ConfLines): Record<string, string> =>
  confLinesAsRecord(
    conf.filter(({ name, value }) => !repeatsCompilerPath(name, value)).map(withPlainFalse),
  );

/**
 * Replaces a word such as `no` with `false` under a key for which an FE accepts only `true` or `false`. This changes
 * the conf file but not the hash of cluster.yaml, so no node restarts because of it.
 */
const withPlainFalse = (line: ConfLine): ConfLine =>
  STRICT_BOOLEAN_KEYS.has(line.name) &&
  normalizeValueOfKind('truth', confValueText(line.value)) === 'false'
    ? { ...line, value: { kind: 'scalar', at: line.value.at, value: false, sourceText: 'false' } }
    : line;

function checkLines(lines: ConfLines, context: Context): ClusterYamlFinding[] {
  const { file, release } = context;

  return lines.flatMap(({ name, key, value }): ClusterYamlFinding[] => {
    if (repeatsCompilerPath(name, value)) return [];

    const written = value.kind === 'scalar' ? String(value.value) : '';
    const reason =
      refuseContainerPath(name, written, file) ??
      whyConfKeyIsForbidden(name, file) ??
      (file === 'fe_conf' ? refuseLockOut(name, written, lines) : undefined);
    if (reason === undefined)
      return [
        ...checkValue(name, value, file),
        ...warnOfRetiredKey(name, key, file, release),
        ...warnOfEmergencySetting(name, written, key),
      ];

    // Give no advice about the value's form, because the whole line must be removed.
    const hint = hintByValue(name, written, context) ?? reason.hint;
    return [
      {
        code: 'E_CONF_KEY',
        at: key,
        ...reason,
        hint: isOnlyForComputeNode(key, context) ? withKeysOfComputeNode(hint) : hint,
      },
    ];
  });
}

/** Whether the line of `be_conf` at this place applies to the host's compute node, and to none of its BEs. */
function isOnlyForComputeNode(key: Span, { host }: Context): boolean {
  const readers = host.be.filter(({ conf }) => conf.some(line => line.key.start === key.start));
  return readers.length > 0 && readers.every(({ index }) => index === 'cn');
}

/** The keys of cluster.yaml that a compute node has in place of a BE's. */
const KEYS_OF_COMPUTE_NODE = {
  ports: 'cn.ports',
  'be.mem_limit': 'cn.mem_limit',
  'be.storage': 'cn.cache',
};

const withKeysOfComputeNode = (hint: string): string =>
  Object.entries(KEYS_OF_COMPUTE_NODE).reduce(
    (text, [beKey, cnKey]) => text.replace(`\`${beKey}\``, `\`${cnKey}\``),
    hint,
  );

function checkValue(name: string, value: YamlNode, file: ConfFile): ClusterYamlFinding[] {
  if (value.kind !== 'scalar' || typeof value.value !== 'string') return [];

  const refuse = (
    code: ClusterYamlFinding['code'],
    message: string,
    hint: string,
  ): ClusterYamlFinding[] => [{ code, at: value.at, message, hint }];

  const [variable] = /\$\{(?!STARROCKS_HOME\})[^}]*\}/.exec(value.value) ?? [];
  if (variable !== undefined)
    return refuse(
      'E_CHARACTER',
      `StarRocks would look for \`${variable}\` among its environment variables, and not start without it.`,
      `Keep the whole value in a variable of the run: \`${kindOf(file)}_secrets: { ${name}: ${name.toUpperCase()} }\`.`,
    );

  if (value.value === '')
    return refuse('E_TYPE', `\`${name}\` is empty.`, 'Write a value, or delete the line.');
  if (isPlainConfValue(value.value)) return [];
  return refuse(
    'E_CHARACTER',
    `StarRocks would not read the value of \`${name}\` as it is written.`,
    `Write one line of at most ${MAX_CONF_VALUE_LENGTH} ASCII characters that has no spaces at its ends and does not begin with \`#\`.`,
  );
}

/** Returns the hint for a refused key whose value decides what to write instead. */
function hintByValue(
  name: string,
  written: string,
  { file, release, host, isSharedData }: Context,
): string | undefined {
  const kind = kindOf(file);
  if (
    name === 'run_mode' &&
    file === 'fe_conf' &&
    !isSharedData &&
    setsSharedDataRunMode(host.fe_conf)
  )
    return `${hintToMigrateToSharedData(host, release)} \`shared_data\` replaces this line, and those about the storage.`;
  if (name === 'storage_root_path' && (isSharedData || setsSharedDataRunMode(host.fe_conf)))
    return 'Compute nodes keep only a cache: write its folders as `cn.cache`.';
  if (name === 'LOG_DIR' && /^\/[\w./-]+$/.test(written))
    return `Write the folder on the machine as \`folders.${kind}_log\`.`;
  return isJavaLine(name) && written !== ''
    ? hintForJavaOptsLine(written, kind, release)
    : undefined;
}

const isJavaLine = (name: string): boolean => /^JAVA_OPTS(_|$)/.test(name);

/** Returns the key of cluster.yaml for the folder on the machine, or undefined if there is none. */
function keyOfFolder(name: string, file: ConfFile): string | undefined {
  if (name.endsWith('_log_dir')) return `folders.${kindOf(file)}_log`;
  return /`((?:folders|be)\.\w+)`/.exec(COMPILER_OWNED_KEYS.get(name) ?? '')?.[1];
}

/**
 * Refuses a path inside the container as the value of a key that the compiler sets itself. The hint also says what to
 * do if the path is on the machine, because StarRocks without containers often keeps real data in /opt/starrocks.
 */
function refuseContainerPath(
  name: string,
  path: string,
  file: ConfFile,
): MessageAndHint | undefined {
  if (!COMPILER_OWNED_KEYS.has(name) || !CONTAINER_PATH.test(path)) return undefined;

  const key = keyOfFolder(name, file);
  const onMachine = ` But if StarRocks runs without a container so far, write the folder on the machine as \`${key}\`.`;
  return {
    message: `\`${name}\` is a folder of the container here, not of the machine.`,
    hint: `Delete the line: the compiler writes it.${key === undefined ? '' : onMachine}`,
  };
}

/** Refuses a key that would lock the deploy out, unless it is switched off, which is its default. */
function refuseLockOut(
  name: string,
  written: string,
  lines: ConfLines,
): MessageAndHint | undefined {
  if (written === '0' || parseBooleanWord(written) === false) return undefined;

  // Allow forced TLS if there is a keystore: the deploy and the scripts in the containers then connect with TLS.
  const speaksTls =
    name === 'ssl_force_secure_transport' &&
    lines.some(line => line.name === 'ssl_keystore_location');
  return speaksTls ? undefined : LOCK_OUT_KEYS.get(name);
}

/** Switches from StarRocks' recipes for emergencies: the value that must not stay, and its effect. */
const EMERGENCY_SETTINGS: ReadonlyMap<string, readonly [value: boolean, effect: string]> = new Map([
  ['enable_auth_check', [false, 'lets everybody log in as root, with any password']],
  ['metadata_enable_recovery_mode', [true, 'makes the cluster refuse every load']],
]);

function warnOfEmergencySetting(name: string, written: string, at: Span): ClusterYamlFinding[] {
  const [value, effect] = EMERGENCY_SETTINGS.get(name) ?? [];
  if (value === undefined) return [];

  const hasEmergencyValue =
    written === String(Number(value)) || parseBooleanWord(written) === value;
  if (!hasEmergencyValue) return [];

  const hint =
    'Delete the line. The manual’s page "Disaster recovery" has the steps for a lost password and for lost FEs.';
  return [{ code: 'W_CONF_EMERGENCY', at, message: `\`${name}: ${value}\` ${effect}.`, hint }];
}

function warnOfRetiredKey(
  name: string,
  at: Span,
  file: ConfFile,
  release: string,
): ClusterYamlFinding[] {
  const retired = Object.hasOwn(RETIRED_KEYS[file], name) ? RETIRED_KEYS[file][name] : undefined;
  if (retired === undefined || !isAtLeast(release, `${retired.ignoredSinceRelease}.0`)) return [];

  return [
    {
      code: 'W_CONF_KEY',
      at,
      message: `StarRocks ignores \`${name}\` since ${retired.ignoredSinceRelease}.`,
      hint:
        retired.replacementKey === null
          ? 'Delete the line.'
          : `Write \`${retired.replacementKey}\` instead.`,
    },
  ];
}

export const isPlainConfValue = (value: string): boolean =>
  CONF_VALUE.test(value) && value === value.trim() && !/^[#!]/.test(value);

/** Returns why a user may not write this key in `file`, which is `fe_conf` or `be_conf`; undefined if they may. */
export function whyConfKeyIsForbidden(name: string, file: string): MessageAndHint | undefined {
  const hint = isJavaLine(name)
    ? `Write the heap of an FE as \`resources.fe_heap\`, and other options as \`${kindOf(file)}_java_options\`.`
    : COMPILER_OWNED_KEYS.get(name);
  if (hint !== undefined)
    return {
      message: `\`${name}\` is written by the compiler and cannot be set in \`${file}\`.`,
      hint,
    };

  if (RECOVERY_KEYS.includes(name)) {
    return {
      message: `\`${name}\` is for recovery by hand and must not stay in a conf file.`,
      hint: `Delete the line. If most followers are lost, run ${quoteCommand('recover')}.`,
    };
  }
  if (CONF_KEY.test(name)) return undefined;

  const nearest = nearestMatch(name.toLowerCase(), [...COMPILER_OWNED_KEYS.keys()]);
  return {
    message: `\`${name}\` is not a key of a conf file: StarRocks runs upper-case lines as shell commands.`,
    hint:
      nearest === undefined
        ? hintForInvalidKey(name, file)
        : `Did you mean \`${nearest}\`? ${COMPILER_OWNED_KEYS.get(nearest) ?? ''}`,
  };
}

/**
 * Returns the hint for a key that is not a valid conf key. StarRocks' start scripts export the upper-case lines of a
 * conf file, so people set environment variables there.
 */
function hintForInvalidKey(name: string, file: string): string {
  if (!/^[A-Z][A-Z0-9_]*$/.test(name)) return 'A key holds lower-case letters, digits and `_`.';
  if (name === 'JAVA_HOME') return 'Delete the line: the image has its own Java.';
  if (isReservedEnvName(name)) return 'Delete the line: the container has its own value.';
  return `If it is an environment variable, write it under \`${kindOf(file)}_env\`.`;
}
