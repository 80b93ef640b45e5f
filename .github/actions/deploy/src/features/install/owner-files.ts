/** The files of a new repository that belong to its owner: no later release changes them. */

import { stringify } from 'yaml';
import { escapeMarkdownText } from '#compiler/emit/escape.ts';
import { MANUAL_FOLDER, MANUAL_INDEX } from './manual.ts';
import { PROGRAM_PATH, SCHEMA_PATH } from './program-files.ts';
import type { ProgramRelease, TextsByPath } from './release.ts';
import scriptNames from './script-names.json' with { type: 'json' };

export interface NewCluster {
  readonly name: string;
  /** At least one address; the first machine founds the cluster. */
  readonly hosts: readonly string[];
  readonly version: string;
  /** How every machine is reached, where that is not as root at port 22. */
  readonly ssh?: { readonly user?: string; readonly sudo?: true; readonly port?: number };
  /** The folder for StarRocks and its data, where it is not the default. */
  readonly deploy_dir?: string;
}

/** Comments that tell editors where the schema of the file is. */
export const schemaComment = (schema: string): string =>
  `# yaml-language-server: $schema=./${schema}\n# $schema: ./${schema}\n`;

export function newClusterYaml({ name, hosts, version, ssh, deploy_dir }: NewCluster): string {
  const [first] = hosts;
  const policy = hosts.length < 3 ? { default_replication_num: hosts.length } : {};
  const defaults = { ...(ssh && { ssh }), ...(deploy_dir && { deploy_dir }) };
  const text = stringify({
    cluster: name,
    starrocks: { version },
    master_host: first,
    ...policy,
    ...(Object.keys(defaults).length > 0 && { defaults }),
    hosts,
  });
  return `${schemaComment(SCHEMA_PATH)}\n${text}`;
}

/** Returns the `scripts` of a package.json that start the commands. @param program the shell words that start it */
export const commandScripts = (program: string, names: readonly string[]): Readonly<Record<string, string>> => ({
  ...Object.fromEntries(names.map(name => [name, `${program} ${name}`])),
  repair: program,
});

/** The scripts in the repository of a cluster, which need no package. `npm run docs` writes their names. */
export const NPM_SCRIPTS = commandScripts(`node ${PROGRAM_PATH}`, scriptNames);

const json = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

export const userOwnedStarterFiles = (cluster: string): TextsByPath =>
  new Map([
    ['README.md', readme(cluster)],
    ['package.json', json({ private: true, engines: { node: '>=20.19' }, scripts: NPM_SCRIPTS })],
    ['.gitattributes', `* text=auto eol=lf\n${PROGRAM_PATH} -diff linguist-generated=true\n`],
  ]);

/**
 * Returns the settings files for VS Code. They assign the schema to cluster.yaml, and guard `generated/` against edits.
 */
export const vsCodeFiles = (): TextsByPath =>
  new Map([
    [
      '.vscode/settings.json',
      json({
        'yaml.schemas': { [`./${SCHEMA_PATH}`]: 'cluster.yaml' },
        'files.readonlyInclude': { 'generated/**': true },
      }),
    ],
    ['.vscode/extensions.json', json({ recommendations: ['redhat.vscode-yaml', 'github.vscode-github-actions'] })],
  ]);

const readme = (cluster: string): string => `# The StarRocks cluster ${escapeMarkdownText(cluster)}

\`cluster.yaml\` says which machines form this cluster. [\`generated/\`](generated/README.md) holds the files that they
get, and shows who is who, all ports, and how to connect.

## Change the cluster

1. Edit \`cluster.yaml\`. A new machine is one more line.
2. Run \`npm run compile\`, and commit \`cluster.yaml\` and \`generated/\`.
3. Open a pull request. A comment on it says what a deploy will do.
4. Merge it. The workflow \`deploy\` brings the machines up to date.

Or run \`npm run deploy\` in a terminal. The commands need Node 20.19 or newer, and no \`npm install\`.

## Everyday commands

| command | does |
|---|---|
| \`npm run status\` | shows what runs on each machine, and what stops if one fails |
| \`npm run plan\` | shows what a deploy would do now |
| \`npm run repair -- diagnose\` | says why a node is unhealthy, and what to do |
| \`npm run sql\` | opens a prompt on the leader |
| \`npm run update\` | brings a newer release of the program and its manual |

## Where to read on

The [manual](${MANUAL_INDEX}) has a page for each topic. Begin with these:

- [All commands](${MANUAL_FOLDER}/commands.md)
- [What can I write into \`cluster.yaml\`?](${MANUAL_FOLDER}/cluster-yaml.md)
- [How do I set up GitHub: environments, secrets, approvals?](${MANUAL_FOLDER}/github.md)
- [Troubleshooting](${MANUAL_FOLDER}/troubleshooting.md) and [error codes](${MANUAL_FOLDER}/codes.md)
- [How do I get data back?](${MANUAL_FOLDER}/restore.md)
`;

export const PACKAGE_JSON = 'package.json';

/**
 * Adds a package.json to the files of a release if the repository lacks some of the npm scripts. `update` of any
 * earlier release writes whatever files the new release lists, so it installs scripts that it does not know itself.
 * @param manifest the text of the repository's package.json, or null
 */
export function withMissingScripts(release: ProgramRelease, manifest: string | null): ProgramRelease {
  const there = parsed(manifest);
  const scripts = there?.scripts ?? {};
  const commands = Object.entries(NPM_SCRIPTS);
  const missing = commands.filter(([name]) => !Object.hasOwn(scripts, name));
  // Leave a package.json alone that has none of our scripts.
  if (missing.length === 0 || !commands.some(([name, text]) => scripts[name] === text)) return release;
  const indent = /^[ \t]+(?=")/m.exec(manifest ?? '')?.[0] ?? 2;
  const json = JSON.stringify({ ...there, scripts: { ...scripts, ...Object.fromEntries(missing) } }, null, indent);
  const text = `${json}\n`.replaceAll('\n', manifest?.includes('\r\n') === true ? '\r\n' : '\n');
  return { ...release, action: { ...release.action, [PACKAGE_JSON]: text } };
}

function parsed(manifest: string | null): { readonly scripts?: Readonly<Record<string, unknown>> } | null {
  try {
    return JSON.parse(manifest ?? 'null');
  } catch {
    return null;
  }
}
