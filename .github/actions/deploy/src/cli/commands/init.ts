import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { formatBytes } from '#compiler/base/byte-size.ts';
import {
  localCommand,
  npmCommand,
  quoteCommand,
  spellCommand,
} from '#compiler/base/command-text.ts';
import { decodeText } from '#compiler/base/decode-text.ts';
import { joinWithAnd, plural } from '#compiler/base/message-text.ts';
import { writeFileAtomically } from '#compiler/command/command-io.ts';
import {
  type ClusterLocation,
  clusterLocation,
  declaredClusterName,
  enclosingClusterFolder,
  otherClusters,
  repositoryRootOf,
} from '#compiler/command/find-clusters.ts';
import { writeMessage } from '#compiler/command/fold-lines.ts';
import { compile } from '#compiler/compile.ts';
import { renderForTerminal } from '#compiler/diagnostics/render.ts';
import { isFileBrowserFile } from '#compiler/emit/git-files.ts';
import { DeployError } from '../../base/error.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';
import { GIT_IGNORE, gitIgnoreUpdates } from '../../features/install/git-ignore.ts';
import {
  newClusterYaml,
  userOwnedStarterFiles,
  vsCodeFiles,
} from '../../features/install/owner-files.ts';
import { prettierIgnoreUpdates } from '../../features/install/prettier-ignore.ts';
import {
  PROGRAM_PATH,
  SCHEMA_PATH,
  UPDATE_SOURCE_FILE_PATH,
  updateSourceFileText,
} from '../../features/install/program-files.ts';
import { readBytesIfExists } from '../../features/install/read-if-exists.ts';
import type { ProgramRelease, TextsByPath } from '../../features/install/release.ts';
import { UNKNOWN_UPDATE_SOURCE_HINT } from '../../features/install/repository-update.ts';
import {
  detectInstallSource,
  filesOfRunningRelease,
  runningProgramPath,
} from '../../features/install/running-program.ts';
import { gitTopAbove } from '../../remote/repository/git-top.ts';
import { KNOWN_HOSTS_FILE } from '../../remote/repository/known-hosts-file.ts';
import {
  checkClusterFolderName,
  checkClusterNamesDistinct,
  repositoryClusters,
} from '../../remote/repository/repository-clusters.ts';
import { canPromptUser, confirmFileWrites } from '../ask.ts';
import type { CommandDefinition } from '../command.ts';
import { addHostKeys } from '../host-keys.ts';
import {
  askForNewCluster,
  givenFlags,
  type NewClusterAnswers,
  type NewClusterOptions,
  optionsForAnswers,
} from '../new-cluster.ts';
import { checkRepositoryVersion } from '../other-version.ts';
import { printLine, printNotice, printText } from '../output.ts';
import { terminalColour } from '../run-in-terminal.ts';

export const INIT_COMMAND: CommandDefinition = {
  name: 'init',
  summary: 'write a repository for a cluster: cluster.yaml, workflows, and this program',
  group: 'describe',
  takesAnyVersion: true,
  declareOptions: command =>
    command
      .argument('[folder]', 'where to write it', '.')
      .option(
        '--cluster <name>',
        'only add clusters/NAME/cluster.yaml to the repository that is there',
      )
      .option('--name <name>', 'name of the cluster; default: that of the folder')
      .option(
        '--hosts <machines>',
        'its machines, separated by commas; the first one bootstraps the cluster',
      )
      .option('--version <release>', 'the StarRocks release to deploy')
      .option(
        '--ssh-user <name>',
        'SSH user of the machines; a user other than root gets `sudo: true`',
      )
      .option('--ssh-port <port>', 'SSH port of the machines')
      .option('--data <path>', 'folder on the machines for StarRocks and its data')
      .option(
        '--loaders <networks>',
        'addresses and ranges of the computers that load data, separated by commas',
      )
      .option('--allow <networks>', 'the same for readers that talk to the BEs, such as Spark')
      .option('--dry-run', 'show what would be written')
      .option('--yes', 'do not ask before writing'),
  run: (folder: string, options: InitOptions) =>
    options.cluster === undefined
      ? init(folder, options)
      : addClusterToRepository(folder, options.cluster, options),
};

const CLUSTER = 'cluster.yaml';

/**
 * Creates the files of a new repository for one cluster. Reuses an existing cluster.yaml, and never overwrites a file.
 */
async function init(folder: string, options: InitOptions): Promise<number> {
  const release = filesOfRunningRelease();
  if (existsSync(join(folder, CLUSTER))) {
    warnOfUnusedOptions(options);
    return writeRepository(folder, release, null, options);
  }

  const answers = await askForNewCluster(options, folder);
  return showingAnswersOnFailure(answers, () => writeRepository(folder, release, answers, options));
}

function warnOfUnusedOptions(options: NewClusterOptions): void {
  const unused = givenFlags(options).map(([flag]) => flag);
  if (unused.length > 0)
    printNotice(
      `warning: ${CLUSTER} already exists, so this run ignores ${joinWithAnd(unused)}. Edit that file, or add a second cluster with --cluster NAME.`,
    );
}

/** Runs `write`. If that fails or the person declines it, shows the answers, so that nobody has to type them again. */
async function showingAnswersOnFailure(
  { cluster }: NewClusterAnswers,
  write: () => Promise<number>,
): Promise<number> {
  let exitCode = 1;
  try {
    exitCode = await write();

    return exitCode;
  } finally {
    if (exitCode !== 0 && canPromptUser())
      process.stderr.write(
        `To give the same answers again, add:\n  ${optionsForAnswers(cluster)}\n`,
      );
  }
}

/** @param answers null if the folder has its own cluster.yaml */
async function writeRepository(
  folder: string,
  release: ProgramRelease,
  answers: NewClusterAnswers | null,
  options: InitOptions,
): Promise<number> {
  const existingYaml = readBytesIfExists(join(folder, CLUSTER));
  const hasOwnYaml = existingYaml !== null;
  const isEmpty = !existsSync(folder) || readdirSync(folder).every(isFileBrowserFile);
  const clusterYaml =
    answers === null ? decodeText(existingYaml ?? Buffer.of()) : newClusterYaml(answers.cluster);
  const installSource = await detectInstallSource();

  const files = repositoryFiles(compiledClusterName(clusterYaml), release, installSource);
  const ignoreFiles = new Map([...prettierIgnoreUpdates(folder), ...gitIgnoreUpdates(folder)]);
  const newFiles = [
    ...(hasOwnYaml ? [] : [[CLUSTER, clusterYaml] as const]),
    ...missingFiles(folder, files),
    ...ignoreFiles,
  ];
  const shownFolder = escapeControlCharacters(resolve(folder));
  if (newFiles.length === 0) {
    printText(`${shownFolder} has all files already.`);
    return 0;
  }

  warnIfBelowGitTop(folder);
  announceEditedIgnoreFiles(folder, ignoreFiles);
  if (hasOwnYaml) printLine(`${CLUSTER} already exists and stays as it is.`);
  if (options.dryRun === true) {
    printLine(`New files in ${shownFolder}:`);
    for (const [path, text] of newFiles)
      printLine(`  ${formatBytes(Buffer.byteLength(text)).padStart(10)}  ${path}`);
    return 0;
  }

  if (!hasOwnYaml) printLine(`\n${clusterYaml.slice(clusterYaml.indexOf('\ncluster:') + 1)}`);
  const bytes = newFiles.reduce((sum, [, text]) => sum + Buffer.byteLength(text), 0);
  const contents = `${CLUSTER}, which is yours, the workflows, and this program with its manuals (${formatBytes(bytes)})`;
  printText(`${shownFolder} gets ${plural(newFiles.length, 'file')}: ${contents}.`);
  if (!(await confirmFileWrites(options, 'Write them?', isEmpty ? 'yes' : 'no'))) return 1;

  for (const [path, text] of newFiles) writeFileAtomically(join(folder, path), text);
  const hostKeys = answers?.hostKeys ?? [];
  if (hostKeys.length > 0) await addHostKeys(join(folder, KNOWN_HOSTS_FILE), hostKeys);

  printLine(nextSteps(folder));
  if (hasOwnYaml) printLine(ADOPT_INSTEAD);
  if (installSource === null && readBytesIfExists(join(folder, UPDATE_SOURCE_FILE_PATH)) === null)
    printText(`\n${UNKNOWN_UPDATE_SOURCE_HINT}`);
  return 0;
}

/** Returns the files of a new repository, except cluster.yaml and the ignore files. */
function repositoryFiles(
  clusterName: string,
  { action, workflows }: ProgramRelease,
  installSource: string | null,
): TextsByPath {
  return new Map([
    ...userOwnedStarterFiles(clusterName),
    // Add editor settings only inside VS Code or one of its forks, which set TERM_PROGRAM in their terminals.
    ...(process.env['TERM_PROGRAM'] === 'vscode' ? vsCodeFiles() : []),
    ...Object.entries(workflows),
    ...Object.entries(action),
    [PROGRAM_PATH, readFileSync(runningProgramPath(), 'utf8')],
    ...(installSource === null
      ? []
      : [[UPDATE_SOURCE_FILE_PATH, updateSourceFileText(installSource)] as const]),
  ]);
}

function announceEditedIgnoreFiles(folder: string, ignoreFiles: TextsByPath): void {
  for (const path of ignoreFiles.keys()) {
    const belongsToUser = path.startsWith('../') || existsSync(join(folder, path));
    const addition =
      path === GIT_IGNORE
        ? 'a line that keeps .env out of git'
        : 'lines that keep prettier away from the new files';
    if (belongsToUser)
      printText(`${escapeControlCharacters(join(folder, path))} gets ${addition}.`);
  }
}

/** Returns the files that `folder` lacks. @throws DeployError E_IN_THE_WAY if one exists with different content */
function missingFiles(folder: string, files: TextsByPath): (readonly [string, string])[] {
  const comparisons = [...files].map(([path, text]) => ({
    path,
    text,
    existing: readBytesIfExists(join(folder, path)),
  }));
  const inTheWay = comparisons.filter(
    ({ text, existing }) => existing !== null && existing.toString() !== text,
  );
  if (inTheWay.length > 0)
    throw new DeployError({
      code: 'E_IN_THE_WAY',
      message: `${inTheWay.map(({ path }) => escapeControlCharacters(join(folder, path))).join(', ')} would be overwritten. Nothing was written.`,
      hint: `Give \`init\` an empty folder. To get a newer version of this program, run ${quoteCommand('update')}.`,
    });

  return comparisons
    .filter(({ existing }) => existing === null)
    .map(({ path, text }) => [path, text]);
}

/**
 * Compiles a cluster.yaml and returns the cluster's name.
 * @throws DeployError E_CLUSTER_FILE after printing its errors
 */
function compiledClusterName(text: string): string {
  const { clusterJson, diagnostics } = compile({ file: CLUSTER, text, previous: null });
  if (clusterJson !== null) return clusterJson.cluster;

  writeMessage(process.stderr, renderForTerminal(diagnostics, text, terminalColour()));
  throw new DeployError({
    code: 'E_CLUSTER_FILE',
    message: `${CLUSTER} has errors. Nothing was written.`,
    hint: 'Fix them, and run this command again.',
  });
}

function warnIfBelowGitTop(folder: string): void {
  if (gitTopAbove(folder) !== null)
    printNotice(
      'warning: this folder is inside a git repository. GitHub finds workflows only in the top folder of a repository.',
    );
}

const nextSteps = (folder: string): string =>
  `
Next (the deploy asks before each change):
${resolve(folder) === process.cwd() ? '' : `  ${localCommand('cd', folder)}\n`}  ${spellCommand('deploy')}`;

const ADOPT_INSTEAD = `Or, if the cluster already runs, take over its containers without a restart:
  ${spellCommand('compile')} && ${spellCommand('trust')}
  ${spellCommand('adopt')}`;

interface InitOptions extends NewClusterOptions {
  /** Name of a cluster to add to an existing repository. */
  readonly cluster?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

/**
 * Adds a cluster to a repository that has the program already: writes its cluster file, and nothing else.
 * @param folder the repository, or a folder in its `clusters/`
 * @param name of the new folder in `clusters/`; the cluster has the same name if the options name none
 * @throws DeployError E_CLUSTER_FOLDER, E_CLUSTER_TWICE, E_IN_THE_WAY, E_NO_REPOSITORY, E_CLUSTER_FILE
 */
export async function addClusterToRepository(
  folder: string,
  name: string,
  options: InitOptions,
): Promise<number> {
  checkClusterFolderName(name);
  const top = enclosingClusterFolder(folder)?.repositoryRoot ?? resolve(folder);
  const location = clusterLocation(top, name);
  checkRoomForCluster(top, location.clusterYamlPath);
  await checkRepositoryVersion(top, {
    npmCall: npmCommand('init'),
    onlyReads: options.dryRun === true,
    yes: options.yes,
  });

  const existing = otherClusters(location.clusterYamlPath)[0]?.cluster;
  const given = { name, ...(existing && { version: existing.version }), ...options };
  const answers = await askForNewCluster(given, name, existing?.hosts[0]?.ssh.port);
  return showingAnswersOnFailure(answers, () => writeClusterFile(top, location, answers, options));
}

async function writeClusterFile(
  top: string,
  location: ClusterLocation,
  { cluster, hostKeys }: NewClusterAnswers,
  options: InitOptions,
): Promise<number> {
  const text = withSchemaPathForClusterFolder(top, newClusterYaml(cluster));
  checkClusterNamesDistinct([
    ...repositoryClusters(top),
    { ...location, declaredName: declaredClusterName(text) },
  ]);
  checkCompiles(location.clusterYamlPath, text);

  process.stdout.write(`${location.clusterYamlPath}:\n\n${text.replace(/^(?=.)/gm, '  ')}\n`);
  if (options.dryRun === true) return 0;
  if (!(await confirmFileWrites(options, 'Write this file?', 'yes'))) return 1;

  writeFileAtomically(location.clusterYamlPath, text);
  if (hostKeys.length > 0) await addHostKeys(join(top, KNOWN_HOSTS_FILE), hostKeys);

  const cdLine = top === repositoryRootOf(CLUSTER) ? '' : `  ${localCommand('cd', top)}\n`;
  process.stdout.write(`Next (the deploy asks before each change):
${cdLine}  ${spellCommand('deploy --cluster', location.name)}
`);
  return 0;
}

function checkRoomForCluster(top: string, file: string): void {
  if (!existsSync(join(top, '.github/actions/deploy/action.yml')))
    throw new DeployError({
      code: 'E_NO_REPOSITORY',
      message: `${top} is not a repository that deploys a cluster. Nothing was written.`,
      hint: 'Create one first: run `init` without --cluster.',
    });
  if (existsSync(file))
    throw new DeployError({
      code: 'E_IN_THE_WAY',
      message: `${file} already exists. Nothing was written.`,
      hint: 'Choose another name.',
    });
}

/**
 * Adjusts the path of the JSON schema in a cluster file for `clusters/NAME/`. A repository that was made from the
 * template keeps its schema in compiler/.
 */
function withSchemaPathForClusterFolder(top: string, text: string): string {
  const schema =
    [SCHEMA_PATH, 'compiler/cluster.schema.json'].find(path => existsSync(join(top, path))) ??
    SCHEMA_PATH;
  return text.replaceAll(`./${SCHEMA_PATH}`, `../../${schema}`);
}

/**
 * Throws if the new cluster file has errors. The check includes the other clusters, which may use the same machines.
 */
function checkCompiles(file: string, text: string): void {
  const { files, diagnostics } = compile({
    file,
    text,
    previous: null,
    others: otherClusters(file),
  });
  if (files !== null) return;

  writeMessage(process.stderr, renderForTerminal(diagnostics, text, terminalColour()));
  throw new DeployError({
    code: 'E_CLUSTER_FILE',
    message: 'The new cluster has errors. Nothing was written.',
    hint: 'Run this command again with other values.',
  });
}
