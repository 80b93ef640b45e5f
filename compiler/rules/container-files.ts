import type { Finding, Reason } from '../diagnostics/finding.ts';
import { nearest } from '../diagnostics/nearest.ts';
import { homeOf } from '../emit/service-folders.ts';
import type { ContainerFile } from '../model/cluster.ts';
import type { Lines } from '../schema/settings.ts';
import { text } from '../source/node.ts';
import type { Draft } from './draft.ts';
import { checkEachHost } from './each-host.ts';
import { hasSecret, inGit } from './secret-conf.ts';

type Kind = 'fe' | 'be' | 'alertmanager';

/** The folder of the program's own configuration in its container. */
export const confFolder = (kind: Kind): string =>
  kind === 'alertmanager' ? '/etc/alertmanager' : `${homeOf(kind)}/conf`;

/** Returns an entry's path in the container. A relative name is in the folder of the conf file. */
const targetOf = (name: string, kind: Kind): string => (name.startsWith('/') ? name : `${confFolder(kind)}/${name}`);

/** Whether a value is a path on the machine rather than a file's content: a single line that begins with `/`. */
const isPath = (value: string): boolean => /^\/[^\n]*$/.test(value);

/** Returns the files and folders that a container gets beside the compiled ones. */
export const containerFiles = (entries: Lines, kind: Kind): ContainerFile[] =>
  entries.flatMap(({ name, value }): ContainerFile[] => {
    const written = text(value)?.value ?? '';
    const target = targetOf(name, kind);
    if (isPath(written)) return [{ target, source: written, text: null }];
    const path = name.startsWith('/') ? `container${name}` : `conf/${name}`;
    return [{ target, source: `./files/${kind}/${path}`, text: written }];
  });

export const checkContainerFiles = (draft: Draft): Finding[] =>
  checkEachHost(draft, ({ fe_files, be_files }) => [...checkEntries(fe_files, 'fe'), ...checkEntries(be_files, 'be')]);

/** Tells whether `fe_files` or `be_files` takes a file or folder of the machine for a path in the container. */
export const takesFile = (kind: Kind, target: string, source: string): boolean =>
  reasonAgainst(target, kind) === undefined && isPath(source) && wrongContent(source, target) === undefined;

/** Refuses names and values that cannot become a file of the container, and warns of secrets. */
export const checkEntries = (entries: Lines, kind: Kind): Finding[] =>
  entries.flatMap(({ name, key, value }): Finding[] => {
    const refused = reasonAgainst(name, kind) ?? almostNamed(name, kind, entries);
    if (refused !== undefined) return [{ code: 'E_FILE_PLACE', at: key, ...refused }];
    const written = text(value);
    const wrong = written === undefined ? undefined : wrongContent(written.value, name);
    if (wrong !== undefined) return [{ code: 'E_FILE_CONTENT', at: value.at, ...wrong }];
    return written !== undefined && kind !== 'alertmanager' && hasSecret(written.value) ? [inGit(name, key)] : [];
  });

/** The files that each program looks for by itself in the folder of its configuration. */
const OF_HADOOP = ['core-site.xml', 'hdfs-site.xml', 'hive-site.xml', 'yarn-site.xml'];
const LOOKED_FOR: Readonly<Record<Kind, readonly string[]>> = {
  fe: OF_HADOOP,
  be: OF_HADOOP,
  alertmanager: ['alertmanager.yml'],
};

/** Normalizes a file name for comparison: case, `_`, `-`, and `.yaml` for `.yml`. */
const stem = (name: string): string =>
  name
    .toLowerCase()
    .replace(/\.yaml$/, '.yml')
    .replaceAll(/[_-]/g, '');

/** Refuses a near miss of a file name that the program reads, unless the right name is there too. */
function almostNamed(name: string, kind: Kind, entries: Lines): Reason | undefined {
  const [, below] = /^(?:(?:opt\/starrocks\/)?[fb]e\/)?conf\/(.+)$/.exec(name) ?? [];
  if (below !== undefined)
    return {
      message: `Names count from the folder of ${kind}.conf, so this file would be ${targetOf(name, kind)}.`,
      hint: `Write \`${below}\`.`,
    };
  const known = LOOKED_FOR[kind];
  const like = nearest(stem(name), known.map(stem), 1);
  const meant = known.find(one => stem(one) === like);
  if (meant === undefined || entries.some(entry => entry.name === meant)) return undefined;
  return { message: `Only \`${meant}\` is read, and not \`${name}\`.`, hint: `Write \`${meant}\`.` };
}

/** Places that the container has already, and that nothing may cover. */
const taken =
  /^\/(proc|sys|dev|opt\/starrocks(\/(run|(fe|be)(\/(bin|lib|conf|meta|log|plugins|storage(-\d+)?|spill))?))?)?(\/|$)/;

function reasonAgainst(name: string, kind: Kind): Reason | undefined {
  if (kind === 'alertmanager') {
    if (/^\w[\w.-]*$/.test(name)) return undefined;
    return { message: `\`${name}\` is not the name of a file.`, hint: 'Write for example `slack-url`.' };
  }
  if (!/^\/?\w[\w.-]*(\/\w[\w.-]*)*$/.test(name))
    return {
      message: `\`${name}\` is neither the name of a file beside ${kind}.conf nor a path in the container.`,
      hint: 'Write for example `hdfs-site.xml` or `/etc/krb5.conf`.',
    };
  const target = targetOf(name, kind);
  if (target === `${confFolder(kind)}/${kind}.conf`)
    return { message: `\`${kind}.conf\` is written by the compiler.`, hint: `Write its lines under \`${kind}_conf\`.` };
  if (target === '/etc/hosts')
    return { message: 'Docker writes `/etc/hosts` of a container.', hint: 'Write the names under `extra_hosts`.' };
  const beside = target.startsWith(`${confFolder(kind)}/`);
  if (beside || !taken.test(target)) return undefined;
  return {
    message: `\`${name}\` would cover what StarRocks or the compiler has there.`,
    hint: 'Write another path, such as `/etc/krb5.conf`.',
  };
}

function wrongContent(written: string, name: string): Reason | undefined {
  const way = `Write the text of the file below \`${name}: |\`, or the absolute path of a file that is on the machines.`;
  if (written.trim() === '') return { message: `\`${name}\` is empty.`, hint: way };
  if (isPath(written)) {
    if (/^\/[A-Za-z0-9_.@+/-]+$/.test(written) && !/\/\.{1,2}(\/|$)|\/\/|\/$/.test(written)) return undefined;
    return {
      message: `\`${written}\` is not the plain form of a path.`,
      hint: 'Write it of letters, digits and `_ . @ + - /`, without `.`, `..`, doubled or trailing `/`.',
    };
  }
  if (/^\w+:\/\/\S+$/.test(written)) {
    const [, local] = /^file:\/\/(\/.+)$/.exec(written) ?? [];
    return { message: `\`${written}\` is a URL.`, hint: local === undefined ? way : `Write \`${local}\`.` };
  }
  if (/^(~|\.{1,2})?[\w.-]*(\/[\w.-]+)*\.\w+$|^\w+:\\\S+$/.test(written))
    return { message: `\`${written}\` is the path of a file that the compiler does not read.`, hint: way };
  return undefined;
}
