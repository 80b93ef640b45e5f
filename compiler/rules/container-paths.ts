import { starRocksHome } from '../emit/service-folders.ts';
import type { FeOrBe } from '../releases/live-settings.ts';
import type { ConfLines } from '../schema/settings.ts';
import { containerConfFolder, containerFiles, isAllowedFileMount } from './container-files.ts';

/** Folders that the images have besides StarRocks. */
const IMAGE_FOLDERS = /^\/(usr|lib|lib64|bin|tmp|dev|proc|etc\/ssl)(\/|$)/;

/** Patterns of the folders in STARROCKS_HOME, which are mounts or parts of the image. */
const HOME_FOLDERS: Readonly<Record<FeOrBe, readonly string[]>> = {
  fe: [
    'meta',
    'log',
    'plugins',
    'webroot',
    'small_files',
    'temp_dir',
    'caches',
    'spark_launcher_log',
    'lib',
    'bin',
  ],
  be: ['storage(-\\d+)?', 'log', 'www', 'lib', 'bin'],
};

/** The files that both images have beside the node's conf file. */
const CONF_FILES = ['core-site.xml', 'hadoop_env.sh', 'udf_security.policy', 'log4j2.properties'];

/** Matches the paths under STARROCKS_HOME that exist in a container. */
function starRocksPaths(kind: FeOrBe): RegExp {
  const confFiles = [`${kind}.conf`, ...CONF_FILES].map(name => `conf/${name.replace('.', '\\.')}`);
  const entries = [...HOME_FOLDERS[kind], ...confFiles];
  return new RegExp(`^${starRocksHome(kind)}/(${entries.join('|')})(/|$)`);
}

/** Returns a function that tells whether a path exists in the container. */
export function containerPathTest(files: ConfLines, kind: FeOrBe): (path: string) => boolean {
  const mounted = containerFiles(files, kind).map(({ target }) => target);

  return path =>
    IMAGE_FOLDERS.test(path) ||
    starRocksPaths(kind).test(path) ||
    mounted.some(target => path === target || path.startsWith(`${target}/`));
}

/** Returns the entry of `fe_files` or `be_files` that brings a path into the container, or undefined if none may. */
export function fileEntryFor(missing: string, kind: FeOrBe): string | undefined {
  const confFolder = `${containerConfFolder(kind)}/`;
  const [key, source] = missing.startsWith(confFolder)
    ? [missing.slice(confFolder.length), '/path/on/the/machine']
    : [missing, missing];
  return isAllowedFileMount(kind, key, source) ? `${key}: ${source}` : undefined;
}
