/*
 * Renders fe.conf and be.conf. Many hosts get identical files, because values that differ are written as `${NAME}`,
 * which StarRocks fills in from each host's env file.
 */

import { javaVersionOf } from '../releases/java.ts';
import {
  FIRST_RELEASE_BY_FEATURE,
  isAtLeast,
  RECOMMENDED_RELEASE,
} from '../releases/release-table.ts';
import { declarationIn } from '../releases/setting-table.ts';
import { GENERATED_NOTICE } from './mounted-file.ts';

/** Seconds that a BE or compute node gets from SIGTERM until Docker kills it. */
export const BE_STOP_SECONDS = 120;

/** The time that Docker gives an FE to stop. */
export const FE_STOP_SECONDS = 60;

/** Seconds of `BE_STOP_SECONDS` that a BE needs to close its storage after its last query has ended. */
const EXIT_SECONDS = 20;

/** The value of `loop_count_wait_fragments_finish`: how many rounds of 10 s a stopping BE waits for running queries. */
const BE_STOP_ROUNDS = (BE_STOP_SECONDS - EXIT_SECONDS) / 10;

const HEADER = `# ${GENERATED_NOTICE}
# \${NAME} is filled by StarRocks from the env file of this host.
`;

/** The comment above the user's own lines in a conf file. */
export const USER_CONF_SECTION_HEADING = '# From cluster.yaml:';

/** The JVM option without which `CREATE FUNCTION` fails for Java UDFs on JDK 18 to 23. */
export const SECURITY_MANAGER_OPTION = ' -Djava.security.manager=allow';

/**
 * The JVM option that selects UTF-8. The StarRocks images set no locale, so Java 17 would otherwise write `?` for every
 * non-ASCII character, even into backups.
 */
export const UTF_8_OPTION = ' -Dfile.encoding=UTF-8';

/** Settings that keep clients from noticing a restart, and let them retry a load. cluster.yaml may override them. */
export const GRACEFUL_RESTART_CONF_DEFAULTS = {
  tablet_sched_checker_interval_seconds: '3',
  label_keep_max_num: '20000',
  graceful_exit_wait_for_frontend_heartbeat: 'true',
  loop_count_wait_fragments_finish: String(BE_STOP_ROUNDS),
} as const;

const gracefulRestartLine = (key: keyof typeof GRACEFUL_RESTART_CONF_DEFAULTS): string =>
  `${key} = ${GRACEFUL_RESTART_CONF_DEFAULTS[key]}`;

/** The first release whose FE can delete old log files when their disk fills (LogCleaner.java). */
const FIRST_RELEASE_WITH_LOG_CLEANER = '4.0.3';

const LOG_CLEANER = `# On a disk that is 90% full, the oldest log files go, except the audit log of the last three days.
log_cleaner_disk_util_based_enable = true
log_cleaner_disk_usage_threshold = 90
log_cleaner_disk_usage_target = 85
`;

/** A user who has set the age of a log gets no cleaner, because it would delete files before that age. */
const hasLogCleaner = (release: string, overrides: Readonly<Record<string, string>>): boolean =>
  isAtLeast(release, FIRST_RELEASE_WITH_LOG_CLEANER) &&
  !Object.keys(overrides).some(key => key.endsWith('_log_delete_age'));

/**
 * Returns how many files of each day the audit log keeps. Without the cleaner, only this number guards the disk: 30 days
 * of two files are 15 GiB before compression. A user who sets the age of this log decides on its size.
 */
export const auditFilesPerDay = (
  release: string,
  overrides: Readonly<Record<string, string>>,
): number =>
  hasLogCleaner(release, overrides) || Object.hasOwn(overrides, 'audit_log_delete_age') ? 10 : 2;

/**
 * Returns the default text of fe.conf.
 * @param java the user's JVM options; they come last, because the JVM uses the later of two conflicting options
 * @param release the StarRocks release, which determines the Java version in the image
 */
const defaultFeConf = (
  java: string,
  release: string,
  overrides: Readonly<Record<string, string>>,
): string => `LOG_DIR = \${STARROCKS_HOME}/log
JAVA_OPTS = "-Dlog4j2.formatMsgNoLookups=true${UTF_8_OPTION} -Xmx\${FE_HEAP_MIB}m -XX:+UseG1GC -Xlog:gc*:\${LOG_DIR}/fe.gc.log:time:filecount=5,filesize=50M -XX:ErrorFile=\${LOG_DIR}/hs_err_pid%p.log${javaVersionOf(release) >= 18 ? SECURITY_MANAGER_OPTION : ''} -Djava.security.policy=\${STARROCKS_HOME}/conf/udf_security.policy${java}"

run_mode = shared_nothing
priority_networks = \${HOST_IP}/32
http_port = \${HTTP_PORT}
rpc_port = \${RPC_PORT}
query_port = \${FE_QUERY_PORT}
edit_log_port = \${EDIT_LOG_PORT}
meta_dir = \${STARROCKS_HOME}/meta
default_replication_num = \${DEFAULT_REPLICATION_NUM}
# A drained BE keeps its row until its container is gone: the deploy drops it then.
drop_backend_after_decommission = false
# Replicas that have missed writes are repaired only after a check. Under steady writes, checks every 20 s can be too rare.
${gracefulRestartLine('tablet_sched_checker_interval_seconds')}
# A retried load is recognised by its label. At one load a second, StarRocks' 1000 labels last only 17 minutes.
${gracefulRestartLine('label_keep_max_num')}

sys_log_level = INFO
# The container's log shows fe.log already. With true, every statement of every user would go there too.
sys_log_to_console = false
sys_log_enable_compress = true
audit_log_enable_compress = true
log_roll_size_mb = 256
profile_log_roll_size_mb = 256
sys_log_roll_num = 10
sys_log_delete_age = 7d
audit_log_roll_num = ${auditFilesPerDay(release, overrides)}
audit_log_delete_age = 30d
dump_log_roll_num = 10
dump_log_delete_age = 7d
internal_log_roll_num = 10
internal_log_delete_age = 7d
big_query_log_roll_num = 10
big_query_log_delete_age = 7d
${hasLogCleaner(release, overrides) ? LOG_CLEANER : ''}`;

/**
 * The `--add-opens` JVM options from StarRocks' stock be.conf. Without them, Java UDFs and data lake catalogs fail on
 * Java 17 and later.
 */
const ADD_OPENS_OPTIONS = ['java.util', 'java.nio', 'sun.nio.ch']
  .map(name => `--add-opens=java.base/${name}=ALL-UNNAMED`)
  .join(' ');

/**
 * The two possible spill folders, relative to STARROCKS_HOME, each with its comment for be.conf. A BE empties its spill
 * folder when it starts.
 */
const SPILL = {
  'storage/spill':
    "On the disk of the first storage folder: StarRocks' own place for it is inside the container.",
  'spill/data': 'In the folder that `folders.be_spill` names.',
} as const;

const GRACEFUL_EXIT = `# After SIGTERM, it keeps its ports open until the leader knows and its queries have ended, at most ${BE_STOP_ROUNDS * 10} s.
${gracefulRestartLine('graceful_exit_wait_for_frontend_heartbeat')}
${gracefulRestartLine('loop_count_wait_fragments_finish')}
`;

/** Settings with which a loader can do nothing but load. be-entrypoint.sh switches the login off while it must wait. */
export const HTTP_LOGIN_CONF_DEFAULTS = {
  enable_http_auth: 'true',
  allow_anonymous_health_probe: 'true',
} as const;

function httpLoginLines(release: string): string {
  const lines = Object.entries(HTTP_LOGIN_CONF_DEFAULTS).flatMap(([key, value]) =>
    declarationIn('be', key, release) === undefined ? [] : `${key} = ${value}\n`,
  );
  return lines.length === 0
    ? ''
    : `# Loaders reach be_http_port, which also serves the settings and the log.\n${lines.join('')}`;
}

const defaultBeConf = (
  java: string,
  release: string,
  spill: keyof typeof SPILL,
): string => `${javaVariable(release)} = "${ADD_OPENS_OPTIONS}${java}"

priority_networks = \${HOST_IP}/32
be_port = \${BE_PORT}
be_http_port = \${BE_HTTP_PORT}
heartbeat_service_port = \${HEARTBEAT_PORT}
brpc_port = \${BRPC_PORT}
starlet_port = \${STARLET_PORT}
storage_root_path = \${BE_STORAGE_ROOT_PATH}
mem_limit = \${BE_MEM_LIMIT}
# ${SPILL[spill]}
spill_local_storage_dir = \${STARROCKS_HOME}/${spill}
${isAtLeast(release, FIRST_RELEASE_BY_FEATURE.beAwaitsHeartbeat) ? GRACEFUL_EXIT : ''}${httpLoginLines(release)}
sys_log_level = INFO
sys_log_roll_mode = SIZE-MB-512
sys_log_roll_num = 10
`;

/**
 * Returns the be.conf variable that holds the JVM options. On Java 11, which the images of StarRocks 3.3 and 3.4 have,
 * start_backend.sh ignores JAVA_OPTS.
 */
const javaVariable = (release: string): string =>
  javaVersionOf(release) === 11 ? 'JAVA_OPTS_FOR_JDK_9_AND_LATER' : 'JAVA_OPTS';

/** Splits a line of JVM options. */
export const splitJavaOptions = (line: string | null | undefined): string[] =>
  (line ?? '').split(' ').filter(option => option !== '');

/** Puts a space before each option. */
const withLeadingSpaces = (line: string | null): string =>
  ['', ...splitJavaOptions(line)].join(' ');

/**
 * Appends the user's `fe_conf` or `be_conf` lines, sorted, to a default conf text, and removes default lines with the
 * same key. It checks nothing, because validation has already refused the keys that a user may not set.
 */
function withOverrides(base: string, overrides: Readonly<Record<string, string>>): string {
  const defaults = base
    .split('\n')
    .filter(line => !Object.hasOwn(overrides, line.split(' = ')[0] ?? ''))
    .join('\n');
  const lines = Object.entries(overrides)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key} = ${value}\n`);

  if (lines.length === 0) return `${HEADER}\n${defaults}`;
  return `${HEADER}\n${defaults}\n${USER_CONF_SECTION_HEADING}\n${lines.join('')}`;
}

export const renderFeConf = (
  overrides: Readonly<Record<string, string>>,
  javaOptions: string | null = null,
  release = RECOMMENDED_RELEASE,
): string =>
  withOverrides(defaultFeConf(withLeadingSpaces(javaOptions), release, overrides), overrides);

export const renderBeConf = (
  overrides: Readonly<Record<string, string>>,
  javaOptions: string | null = null,
  release = RECOMMENDED_RELEASE,
  spill: keyof typeof SPILL = 'storage/spill',
): string =>
  withOverrides(defaultBeConf(withLeadingSpaces(javaOptions), release, spill), overrides);
