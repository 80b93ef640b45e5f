import { hostNameDerivedFromIp } from '../contract/address.ts';
import { SECURITY_MANAGER_OPTION, USER_CONF_SECTION_HEADING } from '../emit/conf.ts';
import {
  digestInput,
  ENV_FILE,
  renderDefinition,
  type ServiceDigestInputs,
} from '../emit/service-digest.ts';
import { sha256 } from '../emit/sha256.ts';
import { COMPILER_MANAGED_CONF_PATHS } from '../rules/conf.ts';
import { toHashedLayout } from './earlier-digests.ts';

/*
 * Reconstructs the files that release 0.1.0 of this program wrote. The first compile after `migrate` can then recognise
 * the digests of containers that 0.1.0 started, and does not restart them. Delete this module once the current files
 * can no longer be converted back: nodes that still have such a digest then restart once.
 */

const V010_SCRIPT_DIGESTS: Readonly<Record<string, string>> = {
  'run/bin/be-entrypoint.sh': '397783e1a986b7c3d5cece0a74c72f11e1a149fac67e9da0b64d5b60d961cc89',
  'run/bin/be-health-check.sh': 'c5ec45465b24fd74a48596ecc36bfeb96febb0c172bbc2dc4c9c0da2813d3b3f',
  'run/bin/fe-entrypoint.sh': '5ebd3637539d29abdfc237481bb1c822bfa5d78438cfece0e35b71a6df08306b',
};

const LINES_ADDED_SINCE =
  /^(# The container's log .*|# On the disk .*|(sys_log_to_console|(sys|audit)_log_enable_compress|profile_log_roll_size_mb|spill_local_storage_dir) = .*)\n/gm;
const ADD_OPENS_LINE = /^JAVA_OPTS\w* = "(--add-opens=java\.base\/[\w.]+=ALL-UNNAMED ?){3}"$/m;
const V010_JAVA_OPTS_LINE =
  'JAVA_OPTS = "-Dlog4j2.formatMsgNoLookups=true -Xmx1536m -XX:+UseG1GC -Djava.security.policy=${STARROCKS_HOME}/conf/udf_security.policy"';
const NIO_SETTING = 'mysql_service_nio_enabled = ';

/** Sets of lines that 0.1.0 may have copied from cluster.yaml to a conf file, and that this release leaves out. */
const CONF_LINES_ONLY_IN_V010: readonly (readonly string[])[] = [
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
function fileDigestAsInV010(path: string, text: string, leftOut: readonly string[]): string {
  const scriptDigest = V010_SCRIPT_DIGESTS[path];
  if (scriptDigest !== undefined) return scriptDigest;

  const separator = `\n${USER_CONF_SECTION_HEADING}\n`;
  const v020Text = toHashedLayout(path, text.replace(SECURITY_MANAGER_OPTION, ''));
  const [compilerPart = '', ...userParts] = v020Text.split(separator);

  const nioLine = userParts.some(part => part.includes(NIO_SETTING)) ? '' : `${NIO_SETTING}true\n`;
  const oldCompilerPart = compilerPart
    .replace(LINES_ADDED_SINCE, '')
    .replace(ADD_OPENS_LINE, () => V010_JAVA_OPTS_LINE)
    .replace(/^default_replication_num = .*\n/m, line => `${line}${nioLine}`);
  if (leftOut.length === 0 || !path.endsWith('.conf'))
    return sha256([oldCompilerPart, ...userParts].join(separator));

  const userLines = userParts.flatMap(part => part.split('\n').filter(line => line !== ''));
  const oldUserLines = [...userLines, ...leftOut].sort();
  return sha256(`${oldCompilerPart}${separator}${oldUserLines.join('\n')}\n`);
}

/**
 * Turns a Compose service into the one that release 0.1.0 of this program would have written.
 * @param rendered JSON of the service, with all values
 */
const composeServiceAsInV010 = (rendered: string, address: string): string =>
  rendered
    .replace(/"[^"]*\/data\/fe\/plugins:[^"]*",/, '')
    .replace('"--noproxy","*",', '')
    .replace(
      ',"logging":',
      `,"extra_hosts":["${hostNameDerivedFromIp(address)}:${address}"],"logging":`,
    );

const OWN_ADDRESS = /^HOST_IP=([\w.:-]+)$/m;

/** Whether release 0.1.0 gave this digest to a service with these settings. */
export function isFirstFormOfDigest(digest: string, inputs: ServiceDigestInputs): boolean {
  const envFile = inputs.files.find(({ path }) => ENV_FILE.test(path));
  const [, address = ''] = OWN_ADDRESS.exec(envFile?.text ?? '') ?? [];
  const definition = composeServiceAsInV010(renderDefinition(inputs), address);

  return CONF_LINES_ONLY_IN_V010.some(lines => {
    const hashed = digestInput(inputs, definition, (path, text) =>
      fileDigestAsInV010(path, text, lines),
    );
    return digest === sha256(hashed);
  });
}
