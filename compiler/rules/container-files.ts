import type { ClusterYamlFinding, MessageAndHint } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { starRocksHome } from '../emit/service-folders.ts';
import type { ContainerFile } from '../model/cluster.ts';
import type { ConfLines } from '../schema/settings.ts';
import { textValue } from '../source/node.ts';
import { fileTextHasSecret, plaintextSecretFinding } from './secret-detection.ts';
import {
  checkEachHost,
  type UnvalidatedCluster,
  type UnvalidatedHost,
} from './unvalidated-cluster.ts';

type Kind = 'fe' | 'be' | 'alertmanager';

/** The folder of the program's own configuration in its container. */
export const containerConfFolder = (kind: Kind): string =>
  kind === 'alertmanager' ? '/etc/alertmanager' : `${starRocksHome(kind)}/conf`;

/** Returns an entry's path in the container. A relative name is in the folder of the conf file. */
const targetOf = (name: string, kind: Kind): string =>
  name.startsWith('/') ? name : `${containerConfFolder(kind)}/${name}`;

/** Whether a value is a path on the machine rather than a file's content: a single line that begins with `/`. */
const isPath = (value: string): boolean => /^\/[^\n]*$/.test(value);

/** Converts entries of `fe_files`, `be_files` or `alertmanager_files` to the extra files that a container mounts. */
export const containerFiles = (entries: ConfLines, kind: Kind): ContainerFile[] =>
  entries.flatMap(({ name, value }): ContainerFile[] => {
    const written = textValue(value)?.value ?? '';
    const target = targetOf(name, kind);
    if (isPath(written)) return [{ target, source: written, text: null }];

    const path = name.startsWith('/') ? `container${name}` : `conf/${name}`;
    return [{ target, source: `./files/${kind}/${path}`, text: written }];
  });

export const checkContainerFiles = (draft: UnvalidatedCluster): ClusterYamlFinding[] =>
  checkEachHost(draft, host =>
    (['fe', 'be'] as const).flatMap(kind => [
      ...checkFileEntries(host[`${kind}_files`], kind),
      ...warnOfUnloadedJars(host, kind),
    ]),
  );

/** The folders below STARROCKS_HOME whose jars are on the class path (start_fe.sh, start_backend.sh). */
const JAR_FOLDERS = { fe: 'lib', be: 'lib/jni-packages' } as const;

/** Warns of a jar with a relative name, unless a setting names it, as `-javaagent` does. */
function warnOfUnloadedJars(host: UnvalidatedHost, kind: 'fe' | 'be'): ClusterYamlFinding[] {
  const files = host[`${kind}_files`];
  const lines = [...host[`${kind}_conf`], ...host[`${kind}_env`], ...files];
  const settings = [host[`${kind}_java_options`], ...lines.map(({ value }) => textValue(value))];

  return files.flatMap(({ name, key }): ClusterYamlFinding[] => {
    const isRefused =
      (whyNameIsRefused(name, kind) ?? misspeltFileName(name, kind, files)) !== undefined;
    if (name.startsWith('/') || !name.endsWith('.jar') || isRefused) return [];
    if (settings.some(setting => setting?.value.includes(`/conf/${name}`))) return [];

    const onClassPath = `${starRocksHome(kind)}/${JAR_FOLDERS[kind]}/${name.split('/').at(-1)}`;
    return [
      {
        code: 'W_FILE_UNUSED',
        at: key,
        message: `This jar would be ${targetOf(name, kind)}, where StarRocks loads none.`,
        hint: `Write \`${onClassPath}\`. For the \`driver_url\` of a catalog, write the absolute path in that URL.`,
      },
    ];
  });
}

/**
 * Whether `fe_files` or `be_files` would accept an entry that mounts `source`, a path on the machine, at `target` in
 * the container.
 */
export const isAllowedFileMount = (kind: Kind, target: string, source: string): boolean =>
  whyNameIsRefused(target, kind) === undefined &&
  isPath(source) &&
  whyContentIsRefused(source, target) === undefined;

/** Refuses names and values that cannot become a file of the container, and warns of secrets. */
export const checkFileEntries = (entries: ConfLines, kind: Kind): ClusterYamlFinding[] =>
  entries.flatMap(({ name, key, value }): ClusterYamlFinding[] => {
    const nameProblem = whyNameIsRefused(name, kind) ?? misspeltFileName(name, kind, entries);
    if (nameProblem !== undefined) return [{ code: 'E_FILE_PLACE', at: key, ...nameProblem }];

    const written = textValue(value);
    const contentProblem =
      written === undefined ? undefined : whyContentIsRefused(written.value, name);
    if (contentProblem !== undefined)
      return [{ code: 'E_FILE_CONTENT', at: value.at, ...contentProblem }];

    const hasSecret =
      written !== undefined && kind !== 'alertmanager' && fileTextHasSecret(written.value);
    return hasSecret ? [plaintextSecretFinding(name, key)] : [];
  });

const HADOOP_FILES = ['core-site.xml', 'hdfs-site.xml', 'hive-site.xml', 'yarn-site.xml'];

/** The files that each program looks for by itself in the folder of its configuration. */
const FILES_READ_BY_DEFAULT: Readonly<Record<Kind, readonly string[]>> = {
  fe: HADOOP_FILES,
  be: HADOOP_FILES,
  alertmanager: ['alertmanager.yml'],
};

/** Normalizes a file name for comparison: case, `_`, `-`, and `.yaml` for `.yml`. */
const comparableName = (name: string): string =>
  name
    .toLowerCase()
    .replace(/\.yaml$/, '.yml')
    .replaceAll(/[_-]/g, '');

/** Refuses a near miss of a file name that the program reads, unless the right name is there too. */
function misspeltFileName(
  name: string,
  kind: Kind,
  entries: ConfLines,
): MessageAndHint | undefined {
  const [, relativeName] = /^(?:(?:opt\/starrocks\/)?[fb]e\/)?conf\/(.+)$/.exec(name) ?? [];
  if (relativeName !== undefined)
    return {
      message: `Names count from the folder of ${kind}.conf, so this file would be ${targetOf(name, kind)}.`,
      hint: `Write \`${relativeName}\`.`,
    };

  const knownNames = FILES_READ_BY_DEFAULT[kind];
  const nearest = nearestMatch(comparableName(name), knownNames.map(comparableName), 1);
  const intended = knownNames.find(knownName => comparableName(knownName) === nearest);
  if (intended === undefined || entries.some(entry => entry.name === intended)) return undefined;

  return {
    message: `Only \`${intended}\` is read, and not \`${name}\`.`,
    hint: `Write \`${intended}\`.`,
  };
}

/** Matches the paths in a container that a user's file must not be mounted over. */
const RESERVED_PATHS =
  /^\/(proc|sys|dev|opt\/starrocks(\/(run|(fe|be)(\/(bin|lib|conf|meta|log|plugins|storage(-\d+)?|spill))?))?)?(\/|$)/;

function whyNameIsRefused(name: string, kind: Kind): MessageAndHint | undefined {
  if (kind === 'alertmanager') {
    if (/^\w[\w.-]*$/.test(name)) return undefined;
    return {
      message: `\`${name}\` is not the name of a file.`,
      hint: 'Write for example `slack-url`.',
    };
  }

  if (!/^\/?\w[\w.-]*(\/\w[\w.-]*)*$/.test(name))
    return {
      message: `\`${name}\` is neither the name of a file beside ${kind}.conf nor a path in the container.`,
      hint: 'Write for example `hdfs-site.xml` or `/etc/krb5.conf`.',
    };

  const target = targetOf(name, kind);
  if (target === `${containerConfFolder(kind)}/${kind}.conf`)
    return {
      message: `\`${kind}.conf\` is written by the compiler.`,
      hint: `Write its lines under \`${kind}_conf\`.`,
    };
  if (target === '/etc/hosts')
    return {
      message: 'Docker writes `/etc/hosts` of a container.',
      hint: 'Write the names under `extra_hosts`.',
    };

  const isInConfFolder = target.startsWith(`${containerConfFolder(kind)}/`);
  const isJar =
    target.startsWith(`${starRocksHome(kind)}/lib/`) &&
    target.endsWith('.jar') &&
    !target.includes('/lib/udf/');
  if (isInConfFolder || isJar || !RESERVED_PATHS.test(target)) return undefined;

  return {
    message: `\`${name}\` would cover what StarRocks or the compiler has there.`,
    hint: hintForReservedPath(target, kind),
  };
}

function hintForReservedPath(target: string, kind: Kind): string {
  if (`${target}/`.startsWith(`${starRocksHome('be')}/lib/udf/`))
    return 'Choose a path outside /opt/starrocks, and name it in `user_function_dir` under `be_conf`.';
  if (kind !== 'alertmanager' && `${target}/`.startsWith(`${starRocksHome(kind)}/lib/`))
    return 'Below `lib`, name each `.jar` file by itself. For other files, choose a path outside /opt/starrocks.';
  return 'Choose a path outside /opt/starrocks, /proc, /sys and /dev.';
}

function whyContentIsRefused(written: string, name: string): MessageAndHint | undefined {
  const hint = `Write the text of the file below \`${name}: |\`, or the absolute path of a file that is on the machines.`;
  if (written.trim() === '') return { message: `\`${name}\` is empty.`, hint };

  if (isPath(written)) {
    const isPlainPath =
      /^\/[A-Za-z0-9_.@+/-]+$/.test(written) && !/\/\.{1,2}(\/|$)|\/\/|\/$/.test(written);
    if (isPlainPath) return undefined;

    return {
      message: `\`${written}\` is not the plain form of a path.`,
      hint: 'Write it of letters, digits and `_ . @ + - /`, without `.`, `..`, doubled or trailing `/`.',
    };
  }

  if (/^\w+:\/\/\S+$/.test(written)) {
    const [, localPath] = /^file:\/\/(\/.+)$/.exec(written) ?? [];
    return {
      message: `\`${written}\` is a URL.`,
      hint: localPath === undefined ? hint : `Write \`${localPath}\`.`,
    };
  }

  const isRelativeOrWindowsPath = /^(~|\.{1,2})?[\w.-]*(\/[\w.-]+)*\.\w+$|^\w+:\\\S+$/.test(
    written,
  );
  if (isRelativeOrWindowsPath)
    return {
      message: `\`${written}\` is the path of a file that the compiler does not read.`,
      hint,
    };
  return undefined;
}
