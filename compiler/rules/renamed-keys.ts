import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import type { MapEntry, Span, YamlNode } from '../source/node.ts';

/** Corrects the file name `alertmanager.yaml`, because Alertmanager reads only `alertmanager.yml`. */
const ofAlertmanager: ReadonlyMap<string, string> = new Map([['alertmanager.yaml', 'alertmanager.yml']]);

/**
 * Maps former names of keys, this project's or StarRocks', to their present names. The outer key is the name of the
 * parent mapping, or '' for the top level of the file.
 */
const renamed: ReadonlyMap<string, ReadonlyMap<string, string>> = new Map([
  ['', new Map([['replication_num', 'default_replication_num']])],
  [
    'ports',
    new Map([
      ['webserver_port', 'be_http_port'],
      ['heartbeat_port', 'heartbeat_service_port'],
    ]),
  ],
  ['alertmanager_files', ofAlertmanager],
]);

/** Maps each former name to the present one, regardless of its mapping. */
export const renamedKeys: ReadonlyMap<string, string> = new Map([...renamed.values()].flatMap(names => [...names]));

/**
 * Gives old keys their present names, so that an old file keeps its meaning.
 * @returns the new file, a warning for each old name, and an error if the file has both names
 */
export function renameLegacyKeys(root: YamlNode): { root: YamlNode; findings: ClusterYamlFinding[] } {
  const findings: ClusterYamlFinding[] = [];
  return { root: rename(root, '', findings), findings };
}

function rename(node: YamlNode, owner: string, findings: ClusterYamlFinding[]): YamlNode {
  if (node.kind === 'scalar') return node;
  if (node.kind === 'list') return { ...node, items: node.items.map(item => rename(item, '[]', findings)) };
  const entries = new Map<string, MapEntry>();
  for (const [name, { key, value }] of node.entries) {
    const today = renamed.get(owner)?.get(name) ?? name;
    const twin = today === name ? undefined : node.entries.get(today);
    if (twin !== undefined) findings.push(twice(name, today, key, twin.key));
    else if (today !== name) findings.push(oldName(name, today, key));
    if (twin === undefined) entries.set(today, { key, value: rename(value, name, findings) });
  }
  return { ...node, entries };
}

const oldName = (name: string, today: string, at: Span): ClusterYamlFinding => ({
  code: 'W_RENAMED_KEY',
  at,
  message: `\`${name}\` is ${ofAlertmanager.has(name) ? '' : 'now '}called \`${today}\`.`,
  hint: `Write \`${today}\`.`,
});

const twice = (name: string, today: string, at: Span, other: Span): ClusterYamlFinding => ({
  code: 'E_DUPLICATE_KEY',
  at,
  message: `\`${name}\` is ${ofAlertmanager.has(name) ? 'another' : 'the old'} name of \`${today}\`, which is written too.`,
  hint: `Keep \`${today}\`.`,
  related: [{ at: other, message: `\`${today}\` is written here` }],
});

/** Returns the former name of a port's key, or undefined. Editing ports needs it, because a file may still use it. */
export function legacyPortName(port: string): string | undefined {
  return [...(renamed.get('ports') ?? [])].find(([, today]) => today === port)?.[0];
}
