/**
 * The starter files of a new cluster repository. They belong to the user, so updates of this program keep their edits.
 */

import { stringify } from 'yaml';
import { NPM_SCRIPT_NAMES, npmCommand } from '#compiler/base/command-text.ts';
import { escapeMarkdownText } from '#compiler/emit/escape.ts';
import { MANUAL_FOLDER, MANUAL_INDEX_PATH } from './manual.ts';
import { PROGRAM_PATH, SCHEMA_PATH } from './program-files.ts';
import type { ProgramRelease, TextsByPath } from './release.ts';

export interface NewClusterSettings {
  readonly name: string;
  /** At least one address; the first machine bootstraps the cluster. */
  readonly hosts: readonly string[];
  /** By address, the alias of ~/.ssh/config without which SSH does not reach a machine. */
  readonly sshAliases?: Readonly<Record<string, string>>;
  /** By address, the SSH port of a machine that differs from the port in `ssh`. */
  readonly sshPorts?: Readonly<Record<string, number>>;
  readonly version: string;
  /** The SSH settings for all machines; absent for the default, which is root on port 22. */
  readonly ssh?: { readonly user?: string; readonly sudo?: true; readonly port?: number };
  /** The folder for StarRocks and its data, where it is not the default. */
  readonly deploy_dir?: string;
  /** The computers that load or read data, if there are any. */
  readonly firewall?: { readonly loaders?: readonly string[]; readonly allow?: readonly string[] };
}

/** Returns the YAML comment lines that tell editors where the JSON schema of cluster.yaml is. */
export const yamlSchemaComment = (schema: string): string =>
  `# yaml-language-server: $schema=./${schema}\n# $schema: ./${schema}\n`;

export function newClusterYaml({
  name,
  hosts,
  sshAliases = {},
  sshPorts = {},
  version,
  ssh,
  deploy_dir,
  firewall,
}: NewClusterSettings): string {
  const [first] = hosts;
  const policy = hosts.length < 3 ? { default_replication_num: hosts.length } : {};
  const defaults = { ...(ssh && { ssh }), ...(deploy_dir && { deploy_dir }) };

  const text = stringify({
    cluster: name,
    starrocks: { version, password: true },
    master_host: first,
    ...policy,
    firewall: firewall ?? true,
    ...(Object.keys(defaults).length > 0 && { defaults }),
    hosts: hosts.map(address => {
      // Two followers have no quorum without either of them.
      const role = hosts.length === 2 && address !== first ? { fe: 'observer' } : {};
      const ownSsh = {
        ...(Object.hasOwn(sshAliases, address) && { ssh_host: sshAliases[address] }),
        ...(Object.hasOwn(sshPorts, address) && { port: sshPorts[address] }),
      };
      const own = { ...(Object.keys(ownSsh).length > 0 && { ssh: ownSsh }), ...role };
      return Object.keys(own).length === 0 ? address : { address, ...own };
    }),
  });
  return `${yamlSchemaComment(SCHEMA_PATH)}\n${text}`;
}

/** Returns the `scripts` of a package.json that start the commands. @param program the shell words that start it */
export const npmScriptsForCommands = (
  program: string,
  names: readonly string[],
): Readonly<Record<string, string>> => ({
  ...Object.fromEntries(names.map(name => [name, `${program} ${name}`])),
  repair: program,
});

/** The `scripts` in the package.json of a user's repository. They run the bundled program, and so need no `npm install`. */
export const NPM_SCRIPTS = npmScriptsForCommands(`node ${PROGRAM_PATH}`, NPM_SCRIPT_NAMES);

const json = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

export const userOwnedStarterFiles = (cluster: string): TextsByPath =>
  new Map([
    ['README.md', readme(cluster)],
    ['package.json', json({ private: true, engines: { node: '>=26' }, scripts: NPM_SCRIPTS })],
    [
      '.gitattributes',
      `* text=auto eol=lf\n${PROGRAM_PATH} -diff -merge linguist-generated=true\n`,
    ],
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
    [
      '.vscode/extensions.json',
      json({ recommendations: ['redhat.vscode-yaml', 'github.vscode-github-actions'] }),
    ],
  ]);

const readme = (cluster: string): string => `# The StarRocks cluster ${escapeMarkdownText(cluster)}

\`cluster.yaml\` says which machines form this cluster. [\`generated/\`](generated/README.md) holds the files that they
get, and shows who is who, all ports, and how to connect.

## Change the cluster

1. Edit \`cluster.yaml\`. A new machine is one more line.
2. Open a pull request. A comment says what a deploy will do, and a workflow commits \`generated/\`, unless you ran \`${npmCommand('compile')}\`.
3. Merge it. The workflow \`deploy\` brings the machines up to date.

Or run \`${npmCommand('deploy')}\` in a terminal. The commands need Node 26 or newer, and no \`npm install\`.

## Everyday commands

| command | does |
|---|---|
| \`${npmCommand('status')}\` | shows what runs, what is wrong and why, and what stops if a machine fails |
| \`${npmCommand('plan')}\` | shows what a deploy would do now |
| \`${npmCommand('sql')}\` | opens a prompt on the leader |
| \`${npmCommand('update')}\` | brings a newer version of the program and its manual |

## Where to read on

The [manual](${MANUAL_INDEX_PATH}) has a page for each topic. Begin with these:

- [All commands](${MANUAL_FOLDER}/commands.md)
- [What can I write into \`cluster.yaml\`?](${MANUAL_FOLDER}/cluster-yaml.md)
- [How do I set up GitHub: environments, secrets, approvals?](${MANUAL_FOLDER}/github.md)
- [Troubleshooting](${MANUAL_FOLDER}/troubleshooting.md) and [error codes](${MANUAL_FOLDER}/codes.md)
- [How do I get data back?](${MANUAL_FOLDER}/restore.md)
`;

export const PACKAGE_JSON = 'package.json';

/**
 * Adds an updated package.json to a release's files if the user's package.json lacks some of our npm scripts. This
 * also works when an earlier release runs `update`: that command writes every file that the new release lists.
 * @param manifest the text of the repository's package.json, or null
 */
export function addMissingNpmScripts(
  release: ProgramRelease,
  manifest: string | null,
): ProgramRelease {
  const packageJson = parsePackageJson(manifest);
  const scripts = packageJson?.scripts ?? {};
  const commands = Object.entries(NPM_SCRIPTS);
  const missing = commands.filter(([name]) => !Object.hasOwn(scripts, name));
  const hasOurScripts = commands.some(([name, text]) => scripts[name] === text);
  if (missing.length === 0 || !hasOurScripts) return release;

  const indent = /^[ \t]+(?=")/m.exec(manifest ?? '')?.[0] ?? 2;
  const json = JSON.stringify(
    { ...packageJson, scripts: { ...scripts, ...Object.fromEntries(missing) } },
    null,
    indent,
  );
  const text = `${json}\n`.replaceAll('\n', manifest?.includes('\r\n') === true ? '\r\n' : '\n');
  return { ...release, action: { ...release.action, [PACKAGE_JSON]: text } };
}

function parsePackageJson(
  manifest: string | null,
): { readonly scripts?: Readonly<Record<string, unknown>> } | null {
  try {
    return JSON.parse(manifest ?? 'null');
  } catch {
    return null;
  }
}
