import { joinWithAnd } from '../base/message-text.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { splitJavaOptions } from '../emit/conf.ts';
import { starRocksHome } from '../emit/service-folders.ts';
import type { FeOrBe } from '../releases/live-settings.ts';
import type { Located } from '../source/node.ts';
import { containerConfFolder } from './container-files.ts';
import { containerPathTest, fileEntryFor } from './container-paths.ts';
import {
  checkEachHost,
  type UnvalidatedCluster,
  type UnvalidatedHost,
} from './unvalidated-cluster.ts';

/** Warns of files that JVM options name and that a container does not have. A JVM may start and work without them. */
export const checkJavaPaths = (draft: UnvalidatedCluster): ClusterYamlFinding[] =>
  checkEachHost(draft, host => [
    ...checkJavaPathsOfNode(host, 'fe'),
    ...checkJavaPathsOfNode(host, 'be'),
  ]);

function checkJavaPathsOfNode(host: UnvalidatedHost, kind: FeOrBe): ClusterYamlFinding[] {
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
  kind: FeOrBe,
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

const CODE_OPTIONS = /javaagent:|agentpath:|Xbootclasspath\/a:/;
const FILE_FLAGS =
  /XX:(?:Flags|(?:VMOptions|CompileCommand|CompilerDirectives|SharedArchive)File)=/;

/** Patterns of how the name of a system property ends if its value is a path. */
const PATH_PROPERTY_ENDINGS = [
  'conf',
  'config',
  'configuration',
  'configurationFile',
  '(?:config|keytab|password|access)\\.file',
  'keytab',
  'security\\.properties',
  'tmpdir',
  'policy',
  'store',
];
const PATH_PROPERTIES = new RegExp(`D[\\w.-]*(?:${PATH_PROPERTY_ENDINGS.join('|')})==?`);

/** An absolute path, also as a URL. An agent's arguments follow it after `=`. */
const PATH_VALUE = /(?:file:(?:\/\/)?)?(\/[\w./@+-]+)(?:=|$)/;

/** Matches options that name a file or folder that must exist. */
const READ_BY_JAVA = new RegExp(
  `^-(?:${CODE_OPTIONS.source}|${FILE_FLAGS.source}|${PATH_PROPERTIES.source})${PATH_VALUE.source}`,
  'i',
);
