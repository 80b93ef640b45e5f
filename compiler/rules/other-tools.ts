import { localCommand, localPath, quoteCommand } from '../base/command-text.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { childNode, type YamlNode } from '../source/node.ts';

interface OtherTool {
  readonly recognisesFile: (root: YamlNode) => boolean;
  /** The kind of file, as messages name it, such as `a topology of StarGo`. */
  readonly name: string;
  /** Names the command to run instead. */
  readonly hint: (file: string) => string;
}

/**
 * Returns a hint to import the running cluster. The suggested command overwrites the file, which is safe because git or
 * the other tool still has a copy.
 */
const importFromClusterHint = (file: string): string =>
  `If that cluster runs, ${quoteCommand('import --from ADDRESS --out', file, '--force')} with the address of an FE describes it.`;

const importFromFileHint = (file: string): string =>
  `Run \`${localCommand('mv', localPath(file), localPath('old.yaml'))}\`, then ${quoteCommand('import old.yaml --out', file)}. If that cluster runs, \`--from ADDRESS\` of an FE in place of old.yaml finds more.`;

const hasAnyKey = (node: YamlNode | undefined, ...keys: readonly string[]): boolean =>
  keys.some(key => childNode(node, key) !== undefined);

/** Files that describe a cluster for another program, by their keys. */
const OTHER_TOOLS: readonly OtherTool[] = [
  {
    recognisesFile: root => hasAnyKey(root, 'fe_servers', 'be_servers', 'cn_servers'),
    name: 'a StarGo topology',
    hint: importFromFileHint,
  },
  {
    recognisesFile: root =>
      hasAnyKey(root, 'apiVersion') ||
      hasAnyKey(root, 'starRocksFeSpec', 'starRocksBeSpec', 'starrocksFESpec'),
    name: 'a Kubernetes manifest',
    hint: file =>
      `This program runs StarRocks on machines, without Kubernetes. To begin with the settings of that cluster, run ${quoteCommand('import --from ADDRESS --no-ssh --out', file, '--force')} with the address of an FE.`,
  },
  {
    recognisesFile: root => hasAnyKey(root, 'services') && !hasAnyKey(root, 'cluster', 'hosts'),
    name: 'a Docker Compose file',
    hint: importFromClusterHint,
  },
  {
    recognisesFile: root =>
      !hasAnyKey(root, 'cluster', 'master_host') &&
      root.kind === 'map' &&
      [...root.entries.values()].some(
        ({ value }) => childNode(value, 'hosts')?.kind === 'map' || hasAnyKey(value, 'children'),
      ),
    name: 'an Ansible inventory',
    hint: importFromFileHint,
  },
];

/**
 * Recognises a file of another program that `import` does not read.
 * @param out the cluster file to write
 */
export function detectUnimportableFile(
  root: YamlNode,
  out: string,
): { name: string; hint: string } | undefined {
  const tool = OTHER_TOOLS.find(({ recognisesFile }) => recognisesFile(root));
  if (tool === undefined) return undefined;

  const isImportable = tool.hint === importFromFileHint;
  return isImportable ? undefined : { name: tool.name, hint: tool.hint(out) };
}

/**
 * Returns one error if the file is meant for another tool, such as Ansible or Docker Compose. Without this check, the
 * user would get an error for each of its keys.
 */
export function detectConfigOfAnotherTool(
  root: YamlNode,
  file: string,
): ClusterYamlFinding | undefined {
  const tool = OTHER_TOOLS.find(({ recognisesFile }) => recognisesFile(root));
  if (tool === undefined) return undefined;

  return {
    code: 'E_FILE_PASTED',
    at: root.at,
    message: `This is ${tool.name}, not a cluster.yaml.`,
    hint: tool.hint(file),
  };
}
