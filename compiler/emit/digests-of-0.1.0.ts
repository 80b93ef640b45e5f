import { hostNameDerivedFromIp } from '../contract/address.ts';
import { COMPILER_MANAGED_CONF_PATHS } from '../rules/conf.ts';
import { SECURITY_MANAGER_OPTION, USER_CONF_SECTION_HEADING } from './conf.ts';
import { toV020FileLayout } from './digests-of-0.2.0.ts';
import { sha256 } from './sha256.ts';

/*
 * Reconstructs the files that release 0.1.0 of this program wrote. The first compile after `migrate` can then recognise
 * the digests of containers that 0.1.0 started, and does not restart them. Delete this module once the current files
 * can no longer be converted back: nodes that still have such a digest then restart once.
 */

const SCRIPTS: Readonly<Record<string, string>> = {
  'run/bin/be-entrypoint.sh': '397783e1a986b7c3d5cece0a74c72f11e1a149fac67e9da0b64d5b60d961cc89',
  'run/bin/be-health-check.sh': 'c5ec45465b24fd74a48596ecc36bfeb96febb0c172bbc2dc4c9c0da2813d3b3f',
  'run/bin/fe-entrypoint.sh': '5ebd3637539d29abdfc237481bb1c822bfa5d78438cfece0e35b71a6df08306b',
};

const LINES_ADDED_SINCE =
  /^(# The container's log .*|# On the disk .*|(sys_log_to_console|(sys|audit)_log_enable_compress|profile_log_roll_size_mb|spill_local_storage_dir) = .*)\n/gm;
const OPENED = /^JAVA_OPTS\w* = "(--add-opens=java\.base\/[\w.]+=ALL-UNNAMED ?){3}"$/m;
const JAVA =
  'JAVA_OPTS = "-Dlog4j2.formatMsgNoLookups=true -Xmx1536m -XX:+UseG1GC -Djava.security.policy=${STARROCKS_HOME}/conf/udf_security.policy"';
const NIO = 'mysql_service_nio_enabled = ';

/** Sets of lines that 0.1.0 may have copied from cluster.yaml to a conf file, and that this release leaves out. */
export const CONF_LINES_ONLY_IN_V010: readonly (readonly string[])[] = [
  [],
  ['spill_local_storage_dir'],
  ['plugin_dir'],
  ['profile_log_dir'],
  ['plugin_dir', 'profile_log_dir'],
].map(names => names.map(name => `${name} = ${COMPILER_MANAGED_CONF_PATHS[name]}`));

/**
 * Returns the hash that release 0.1.0 of this program would have computed for a mounted file.
 * @param leftOut lines that 0.1.0 also wrote into conf files
 */
export function fileDigestAsInV010(path: string, text: string, leftOut: readonly string[]): string {
  const script = SCRIPTS[path];
  if (script !== undefined) return script;
  const [ours = '', ...own] = toV020FileLayout(path, text.replace(SECURITY_MANAGER_OPTION, '')).split(
    `\n${USER_CONF_SECTION_HEADING}\n`,
  );
  const nio = own.some(lines => lines.includes(NIO)) ? '' : `${NIO}true\n`;
  const written = ours
    .replace(LINES_ADDED_SINCE, '')
    .replace(OPENED, () => JAVA)
    .replace(/^default_replication_num = .*\n/m, line => `${line}${nio}`);
  if (leftOut.length === 0 || !path.endsWith('.conf'))
    return sha256([written, ...own].join(`\n${USER_CONF_SECTION_HEADING}\n`));
  const lines = [...own.flatMap(lines => lines.split('\n').filter(line => line !== '')), ...leftOut].sort();
  return sha256(`${written}\n${USER_CONF_SECTION_HEADING}\n${lines.join('\n')}\n`);
}

/**
 * Turns a Compose service into the one that release 0.1.0 of this program would have written.
 * @param rendered JSON of the service, with all values
 */
export const composeServiceAsInV010 = (rendered: string, address: string): string =>
  rendered
    .replace(/"[^"]*\/data\/fe\/plugins:[^"]*",/, '')
    .replace('"--noproxy","*",', '')
    .replace(',"logging":', `,"extra_hosts":["${hostNameDerivedFromIp(address)}:${address}"],"logging":`);
