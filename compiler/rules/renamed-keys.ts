import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import type { MapEntry, Span, YamlNode } from '../source/node.ts';

/** Corrects the file name `alertmanager.yaml`, because Alertmanager reads only `alertmanager.yml`. */
const ALERTMANAGER_FILE_NAMES: ReadonlyMap<string, string> = new Map([
  ['alertmanager.yaml', 'alertmanager.yml'],
]);

/**
 * Maps former names of keys, this project's or StarRocks', to their present names. The outer key is the name of the
 * parent mapping, or '' for the top level of the file.
 */
const RENAMED_BY_PARENT: ReadonlyMap<string, ReadonlyMap<string, string>> = new Map([
  ['', new Map([['replication_num', 'default_replication_num']])],
  [
    'ports',
    new Map([
      ['webserver_port', 'be_http_port'],
      ['heartbeat_port', 'heartbeat_service_port'],
    ]),
  ],
  ['alertmanager_files', ALERTMANAGER_FILE_NAMES],
]);

/** Maps each former name to the present one, regardless of its mapping. */
export const renamedKeys: ReadonlyMap<string, string> = new Map(
  [...RENAMED_BY_PARENT.values()].flatMap(names => [...names]),
);

/**
 * Gives old keys their present names, so that an old file keeps its meaning.
 * @returns the new file, a warning for each old name, and an error if the file has both names
 */
export function renameLegacyKeys(root: YamlNode): {
  root: YamlNode;
  findings: ClusterYamlFinding[];
} {
  const findings: ClusterYamlFinding[] = [];
  return { root: rename(root, '', findings), findings };
}

function rename(node: YamlNode, parentKey: string, findings: ClusterYamlFinding[]): YamlNode {
  if (node.kind === 'scalar') return node;
  if (node.kind === 'list')
    return { ...node, items: node.items.map(item => rename(item, '[]', findings)) };

  const entries = new Map<string, MapEntry>();
  for (const [name, { key, value }] of node.entries) {
    const presentName = RENAMED_BY_PARENT.get(parentKey)?.get(name) ?? name;
    const isRenamed = presentName !== name;
    const duplicate = isRenamed ? node.entries.get(presentName) : undefined;
    if (duplicate !== undefined) {
      findings.push(bothNamesError(name, presentName, key, duplicate.key));
      continue;
    }

    if (isRenamed) findings.push(oldNameWarning(name, presentName, key));
    entries.set(presentName, { key, value: rename(value, name, findings) });
  }

  return { ...node, entries };
}

const oldNameWarning = (name: string, presentName: string, at: Span): ClusterYamlFinding => ({
  code: 'W_RENAMED_KEY',
  at,
  message: `\`${name}\` is ${ALERTMANAGER_FILE_NAMES.has(name) ? '' : 'now '}called \`${presentName}\`.`,
  hint: `Write \`${presentName}\`.`,
});

const bothNamesError = (
  name: string,
  presentName: string,
  at: Span,
  presentKeyAt: Span,
): ClusterYamlFinding => ({
  code: 'E_DUPLICATE_KEY',
  at,
  message: `\`${name}\` is ${ALERTMANAGER_FILE_NAMES.has(name) ? 'another' : 'the old'} name of \`${presentName}\`, which is written too.`,
  hint: `Keep \`${presentName}\`.`,
  related: [{ at: presentKeyAt, message: `\`${presentName}\` is written here` }],
});

/** Returns the former name of a port's key, or undefined. Editing ports needs it, because a file may still use it. */
export function legacyPortName(port: string): string | undefined {
  return [...(RENAMED_BY_PARENT.get('ports') ?? [])].find(
    ([, presentName]) => presentName === port,
  )?.[0];
}
