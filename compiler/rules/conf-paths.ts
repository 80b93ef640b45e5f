import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { starRocksHome } from '../emit/service-folders.ts';
import { isFeDefault } from '../releases/known-settings.ts';
import type { FeOrBe } from '../releases/live-settings.ts';
import type { ConfLine, ConfLines } from '../schema/settings.ts';
import { textValue } from '../source/node.ts';
import { isCompilerOwnedKey, MAX_CONF_VALUE_LENGTH } from './conf.ts';
import { containerPathTest, fileEntryFor } from './container-paths.ts';
import { checkEachHost, type UnvalidatedCluster } from './unvalidated-cluster.ts';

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

function checkLines(lines: ConfLines, files: ConfLines, kind: FeOrBe): ClusterYamlFinding[] {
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

function hintForMissingPath(name: string, missing: string, kind: FeOrBe): string {
  if (name === 'starlet_cache_dir')
    return 'Delete the line: `cn: { cache: [/data/cache] }` names the folder on the machine.';

  const entry = fileEntryFor(missing, kind);
  if (entry !== undefined) return `Bring it from the machine: \`${kind}_files: { ${entry} }\`.`;

  const elsewhere = `/data/${missing.split('/').at(-1)}`;
  return `Delete the line, or bring a folder of the machine to another place: \`${kind}_conf: { ${name}: ${elsewhere} }, ${kind}_files: { ${elsewhere}: ${elsewhere} }\`.`;
}
