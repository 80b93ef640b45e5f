import { joinWithAnd } from '../base/message-text.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { splitJavaOptions } from '../emit/conf.ts';
import { starRocksHome } from '../emit/service-folders.ts';
import { isFeDefault } from '../releases/known-settings.ts';
import type { ConfLine, ConfLines } from '../schema/settings.ts';
import { type Located, textValue } from '../source/node.ts';
import { isCompilerOwnedKey, MAX_CONF_VALUE_LENGTH } from './conf.ts';
import { containerConfFolder, containerFiles, isAllowedFileMount } from './container-files.ts';
import {
  checkEachHost,
  type UnvalidatedCluster,
  type UnvalidatedHost,
} from './unvalidated-cluster.ts';

type Kind = 'fe' | 'be';

/** Refuses paths that a container does not have. StarRocks would not start, or write into the container's own disk. */
export function checkConfPaths(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const release = draft.starrocks.version?.value ?? '';
  // Skip lines that repeat the FE's default: the FE behaves the same without them.
  const differsFromDefault = ({ name, value }: ConfLine): boolean =>
    isFeDefault(name, textValue(value)?.value ?? '', release) !== true;

  return checkEachHost(draft, ({ fe_conf, fe_files, be_conf, be_files }) => [
    ...checkLines(fe_conf.filter(differsFromDefault), fe_files, 'fe'),
    ...checkLines(be_conf, be_files, 'be'),
  ]);
}

/** Warns of files that JVM options name and that a container does not have. A JVM may start and work without them. */
export const checkJavaPaths = (draft: UnvalidatedCluster): ClusterYamlFinding[] =>
  checkEachHost(draft, host => [
    ...checkJavaPathsOfNode(host, 'fe'),
    ...checkJavaPathsOfNode(host, 'be'),
  ]);

function checkJavaPathsOfNode(host: UnvalidatedHost, kind: Kind): ClusterYamlFinding[] {
  const options = host[`${kind}_java_options`];
  const hasNode = kind === 'fe' ? host.fe !== null : host.be.length > 0;
  if (options === undefined || !hasNode) return [];

  const existsInContainer = containerPathTest(host[`${kind}_files`], kind);
  const paths = splitJavaOptions(options.value).flatMap(
    option => READ_BY_JAVA.exec(option)?.[1] ?? [],
  );
  const missing = [...new Set(paths)].filter(path => !existsInContainer(path));
  if (missing.length === 0) return checkOutputPaths(options, kind, existsInContainer);

  const entries = missing.map(path => fileEntryFor(path, kind));
  const message = `\`${kind}_java_options\` names ${missing.map(path => `\`${path}\``).join(' and ')}, which the container does not have.`;
  const hint = entries.includes(undefined)
    ? `Name a file in \`${containerConfFolder(kind)}\`, and bring it there with \`${kind}_files\`.`
    : `Bring it from the machine: \`${kind}_files: { ${entries.join(', ')} }\`.`;
  return [{ code: 'W_CONF_PATH', at: options.at, message, hint }];
}

/** Matches the options with which a JVM does not start unless it can create the file that they name. */
const OPENED_AT_START =
  /^(-Xloggc:|-Xlog:[^:]*:(?:file=)?|-XX:StartFlightRecording[=:](?:.*,)?filename=)(\/[^:,]*)/;

/** Matches the options for output that is lost if the JVM cannot write it. */
const WRITTEN_LATER =
  /^(-XX:(?:HeapDumpPath|(?:Error|Log|PerfDataSave|ReplayData)File|ArchiveClassesAtExit)=|-XX:FlightRecorderOptions[=:](?:.*,)?repository=)(\/[^,]*)/;

/**
 * Warns of output for which the container has no folder: the JVM creates none, and the container's own disk does not
 * last. This is no error, because a custom image may have that folder.
 */
function checkOutputPaths(
  options: Located<string>,
  kind: Kind,
  existsInContainer: (path: string) => boolean,
): ClusterYamlFinding[] {
  const logFolder = `${starRocksHome(kind)}/log`;
  const lost = splitJavaOptions(options.value).flatMap(option => {
    const [matched = '', name = '', path] =
      OPENED_AT_START.exec(option) ?? WRITTEN_LATER.exec(option) ?? [];
    if (path === undefined || existsInContainer(path)) return [];

    const file = /(?:Path|repository)=$/.test(name) ? '' : path.slice(path.lastIndexOf('/'));
    return [
      { option, path, corrected: `${name}${logFolder}${file}${option.slice(matched.length)}` },
    ];
  });
  if (lost.length === 0) return [];

  const effect = lost.some(({ option }) => OPENED_AT_START.test(option))
    ? 'and the JVM does not start if it cannot write there'
    : 'so that output of the JVM would be lost';
  const message = `The container has no folder of the machine for ${joinWithAnd(lost.map(({ path }) => `\`${path}\``))}, ${effect}.`;
  const hint = `Write \`${lost.map(({ corrected }) => corrected).join(' ')}\`: the output is then beside the logs on the machine.`;
  return [{ code: 'W_CONF_PATH', at: options.at, message, hint }];
}

/** Matches options that name a file or folder that must exist. */
const READ_BY_JAVA =
  /^-(?:javaagent:|agentpath:|Xbootclasspath\/a:|XX:(?:Flags|(?:VMOptions|CompileCommand|CompilerDirectives|SharedArchive)File)=|D[\w.-]*(?:conf|config|configuration|configurationFile|(?:config|keytab|password|access)\.file|keytab|security\.properties|tmpdir|policy|store)==?)(?:file:(?:\/\/)?)?(\/[\w./@+-]+)(?:=|$)/i;

/** Returns a function that tells whether a path exists in the container. */
function containerPathTest(files: ConfLines, kind: Kind): (path: string) => boolean {
  const mounted = containerFiles(files, kind).map(({ target }) => target);

  return path =>
    IMAGE_FOLDERS.test(path) ||
    starRocksPaths(kind).test(path) ||
    mounted.some(target => path === target || path.startsWith(`${target}/`));
}

function checkLines(lines: ConfLines, files: ConfLines, kind: Kind): ClusterYamlFinding[] {
  const existsInContainer = containerPathTest(files, kind);
  return lines.flatMap(({ name, value }): ClusterYamlFinding[] => {
    const written = textValue(value);
    // `checkConf` already refuses a value that is too long.
    if (written === undefined || written.value.length > MAX_CONF_VALUE_LENGTH) return [];

    const paths = written.value
      .replaceAll('${STARROCKS_HOME}', starRocksHome(kind))
      // In the StarRocks images, /opt/starrocks/cn is a link to /opt/starrocks/be.
      .replaceAll('/opt/starrocks/cn/', '/opt/starrocks/be/')
      .split(/[;,]/);

    const missing = paths
      .find(path => path.startsWith('/') && !existsInContainer(path))
      ?.replace(/(?<=.)\/+$/, '');
    if (missing === undefined || isCompilerOwnedKey(name) || !/^[a-z]/.test(name)) return [];

    return [
      {
        code: 'E_CONF_PATH',
        at: written.at,
        message: `\`${name}\` is \`${missing}\`, but the container has no such file or folder.`,
        hint: hintForMissingPath(name, missing, kind),
      },
    ];
  });
}

/** Returns the entry of `fe_files` or `be_files` that brings a path into the container, or undefined if none may. */
function fileEntryFor(missing: string, kind: Kind): string | undefined {
  const confFolder = `${containerConfFolder(kind)}/`;
  const [key, source] = missing.startsWith(confFolder)
    ? [missing.slice(confFolder.length), '/path/on/the/machine']
    : [missing, missing];
  return isAllowedFileMount(kind, key, source) ? `${key}: ${source}` : undefined;
}

function hintForMissingPath(name: string, missing: string, kind: Kind): string {
  if (name === 'starlet_cache_dir')
    return 'Delete the line: `cn: { cache: [/data/cache] }` names the folder on the machine.';

  const entry = fileEntryFor(missing, kind);
  if (entry !== undefined) return `Bring it from the machine: \`${kind}_files: { ${entry} }\`.`;

  const elsewhere = `/data/${missing.split('/').at(-1)}`;
  return `Delete the line, or bring a folder of the machine to another place: \`${kind}_conf: { ${name}: ${elsewhere} }, ${kind}_files: { ${elsewhere}: ${elsewhere} }\`.`;
}

/** Folders that the images have besides StarRocks. */
const IMAGE_FOLDERS = /^\/(usr|lib|lib64|bin|tmp|dev|proc|etc\/ssl)(\/|$)/;

/** Matches the paths under STARROCKS_HOME that exist in a container, either as a mount or as part of the image. */
const starRocksPaths = (kind: Kind): RegExp =>
  new RegExp(
    `^${starRocksHome(kind)}/(${kind === 'fe' ? 'meta|log|plugins|webroot|small_files|temp_dir|caches|spark_launcher_log' : 'storage(-\\d+)?|log|www'}|lib|bin|conf/(${kind}\\.conf|core-site\\.xml|hadoop_env\\.sh|udf_security\\.policy|log4j2\\.properties))(/|$)`,
  );
