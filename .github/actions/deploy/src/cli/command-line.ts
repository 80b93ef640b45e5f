import { statSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import { Command, Help, Option } from 'commander';
import { type ClusterOptions, setClusterOfCommands } from '#compiler/base/command-text.ts';
import { tolerateClosedPipe } from '#compiler/command/command-io.ts';
import {
  type ClusterLocation,
  clusterLocation,
  enclosingClusterFolder,
  findClusters,
} from '#compiler/command/find-clusters.ts';
import { invocationFolder } from '#compiler/command/invocation-folder.ts';
import { ON_CALL_PAGE } from '#compiler/monitoring/alerts.ts';
import { DeployError } from '../base/error.ts';
import { VERSION } from '../base/version.ts';
import { MANUAL_INDEX_PATH } from '../features/install/manual.ts';
import { KNOWN_HOSTS_FILE } from '../remote/repository/known-hosts-file.ts';
import {
  checkClusterFolderName,
  clusterListText,
  clusterNamed,
  optionsThatNameCluster,
  repositoryClusters,
} from '../remote/repository/repository-clusters.ts';
import {
  addCommand,
  type CommandDefinition,
  readOptionsByKind,
  runAndSetExitCode,
} from './command.ts';
import { COMMANDS } from './command-list.ts';
import { noteWhetherJsonIsWanted, printJsonFailure } from './json-failure.ts';
import { mainHelp } from './main-help.ts';
import { processArgsWithSwallowedNpmFlags } from './npm-flags.ts';
import { checkVersionForCommand } from './other-version.ts';
import { withUsageHint } from './usage-error-hint.ts';

/** Runs the command that the arguments of this process name, and sets the exit code. */
export async function runCommandLine(): Promise<void> {
  tolerateClosedPipe();
  const program = programOf(COMMANDS);

  let versionCheck: Promise<void> | undefined;
  // A command may run once for each cluster. Its own hook comes after the program's, which chooses the cluster.
  for (const command of program.commands) {
    command.hook('preAction', () => {
      const definition = COMMANDS.find(({ name }) => name === command.name());
      versionCheck ??= definition && checkVersionForCommand(command, definition);
      return versionCheck;
    });
  }

  // Alerts say `npm run repair -- VERB`, so people also type `starrocks-ha repair VERB`.
  const words = process.argv.slice(process.argv[2] === 'repair' ? 3 : 2);
  noteWhetherJsonIsWanted(words);
  process.once('uncaughtExceptionMonitor', printCrashAsJson);

  await runAndSetExitCode(() => {
    const allWords = processArgsWithSwallowedNpmFlags(program, words);
    noteWhetherJsonIsWanted(allWords);
    return runForClusters(program, COMMANDS, allWords);
  });
}

/** The error's own text stays on standard error, because nothing has masked it. */
function printCrashAsJson(): void {
  printJsonFailure({
    code: 'E_CRASH',
    message: 'The program has crashed.',
    hint: 'Report this bug, with the lines on standard error.',
  });
}

function printUsageError(text: string, program: Command, write: (text: string) => void): void {
  const explained = withUsageHint(text, program);
  write(explained);
  printJsonFailure({
    code: 'E_INPUT',
    message: explained.replace(/^error: /, '').trim(),
    hint: 'See --help.',
  });
}

/** Few people need these options, so `--help` has them once, and not for each command. */
const RARE_OPTIONS: ReadonlySet<string> = new Set(['generated', 'known-hosts', 'wide']);

const RARE_OPTIONS_HELP = `
Rare options of several commands:
  --generated <folder>  the compiled folder
  --known-hosts <file>  the machines' host keys
  --wide                every column of SHOW FRONTENDS and SHOW BACKENDS`;

const everydayOptions = (command: Command): Option[] =>
  new Help().visibleOptions(command).filter(option => !RARE_OPTIONS.has(option.name()));

const whereTheManualIs = (): string => `
The manual is in your cluster's repository, where \`init\` puts it:
  ${MANUAL_INDEX_PATH}
  ${ON_CALL_PAGE} (what to do about an alert)`;

/** Returns the parser of the command line. @throws if an option has no kind of value */
export function programOf(definitions: readonly CommandDefinition[]): Command {
  const program: Command = new Command('starrocks-ha')
    .description(
      'Compiles, deploys and operates a StarRocks cluster that one cluster.yaml describes.',
    )
    .version(VERSION)
    // Let commands have a `--version` of their own: in `import --version 4.1.8`, it names a StarRocks release.
    .enablePositionalOptions()
    .showHelpAfterError('(see --help)')
    .configureHelp({ visibleOptions: everydayOptions })
    .addHelpText('after', RARE_OPTIONS_HELP)
    .addHelpText('afterAll', whereTheManualIs)
    .configureOutput({ outputError: (text, write) => printUsageError(text, program, write) })
    .helpCommand('help [command]', 'the options of a command');

  for (const definition of definitions) addCommand(program, definition);
  addClusterNameOption(program);
  for (const command of program.commands) readOptionsByKind(command);

  // Each command has inherited the configuration above, so this one holds only for the program's own help.
  return program.configureHelp({ formatHelp: (_, help) => mainHelp(program, help, definitions) });
}

/**
 * The options that cannot be used with several clusters at once. For example, `--json` would print several documents,
 * and `--follow` would never get to the second cluster.
 */
const SINGLE_CLUSTER_OPTIONS: ReadonlySet<string> = new Set(['json', 'hosts', 'service', 'follow']);

/** Maps the default of a file option, such as `cluster.yaml`, to the path of that file for the chosen cluster. */
type ClusterFilePaths = ReadonlyMap<unknown, string>;

const filePathsOf = (
  top: string,
  { clusterYamlPath, generatedFolder }: ClusterLocation,
): ClusterFilePaths =>
  new Map([
    ['cluster.yaml', clusterYamlPath],
    ['generated', generatedFolder],
    [KNOWN_HOSTS_FILE, relative('.', resolve(top, KNOWN_HOSTS_FILE))],
  ]);

const namesClusterFiles = ({ defaultValue }: Option): boolean =>
  defaultValue === 'cluster.yaml' || defaultValue === 'generated';

const isAboutCluster = (command: Command): boolean => command.options.some(namesClusterFiles);

const optionsTypedFor = (command: Command): Option[] =>
  command.options.filter(option => command.getOptionValueSource(option.attributeName()) === 'cli');

/** Adds `--cluster` to each command that is about a cluster, and its older spelling `--cluster-name`. */
export function addClusterNameOption(program: Command): void {
  for (const command of program.commands.filter(isAboutCluster)) {
    if (command.options.every(({ long }) => long !== '--cluster'))
      command.option('--cluster <name>', 'the name of a cluster');
    command.addOption(new Option('--cluster-name <name>').hideHelp());
  }
}

/**
 * Runs the command line, once for each cluster that it is about.
 * @returns the exit code: 1 if any run failed, else 2 if any found a difference
 * @throws DeployError E_SEVERAL_CLUSTERS, E_UNKNOWN_CLUSTER
 */
export async function runForClusters(
  program: Command,
  definitions: readonly CommandDefinition[],
  words: readonly string[],
): Promise<number> {
  const runs = {
    clusters: null as readonly ClusterFilePaths[] | null,
    startedCount: 0,
    isInterrupted: false,
  };
  const onInterrupt = (): void => {
    runs.isInterrupted = true;
    // Exit on Ctrl-C, unless a run has registered its own SIGINT listener to shut down cleanly.
    if (process.listenerCount('SIGINT') === 1) process.exit(130);
  };

  program.hook('preAction', (_, command) => {
    const definition = definitions.find(({ name }) => name === command.name());
    runs.clusters ??= chosenClusters(command, definition?.clusterSelection);
    const files = runs.clusters[runs.startedCount++];
    const clusterFile = files?.get('cluster.yaml');
    setClusterOfCommands(
      clusterFile === undefined
        ? typedFileOptions(program, command)
        : optionsThatNameCluster(clusterFile),
    );
    if (files === undefined) return;

    if (runs.clusters.length > 1) {
      const isFirst = runs.startedCount === 1;
      if (isFirst) process.on('SIGINT', onInterrupt);
      process.stdout.write(`${isFirst ? '' : '\n'}=== ${clusterFile} ===\n`);
    }
    replaceDefaultPaths(command, files);
  });

  const exitCodes: number[] = [];
  do {
    await program
      .parseAsync([...words], { from: 'user' })
      .finally(() => setClusterOfCommands(null));
    exitCodes.push(Number(process.exitCode ?? 0));
  } while (runs.startedCount < (runs.clusters?.length ?? 0) && !runs.isInterrupted);

  process.removeListener('SIGINT', onInterrupt);
  return exitCodes.includes(1) ? 1 : Math.max(...exitCodes);
}

/** Points the file options that the person has not typed at the files of the chosen cluster. */
function replaceDefaultPaths(command: Command, files: ClusterFilePaths): void {
  for (const option of command.options) {
    const name = option.attributeName();
    const path = files.get(option.defaultValue);
    if (path !== undefined && command.getOptionValueSource(name) === 'default')
      command.setOptionValueWithSource(name, path, 'implied');
  }
}

/** For a cluster that the person has named by its files, returns those files under the options that each command has. */
function typedFileOptions(program: Command, command: Command): ClusterOptions | null {
  const typed = optionsTypedFor(command);
  if (!typed.some(namesClusterFiles)) return null;

  const files: ClusterFilePaths = new Map(
    typed
      .filter(option => namesClusterFiles(option) || option.defaultValue === KNOWN_HOSTS_FILE)
      .map(option => [option.defaultValue, command.getOptionValue(option.attributeName())]),
  );
  return commandName => {
    const options =
      program.commands.find(candidate => candidate.name() === commandName)?.options ?? [];
    return options.flatMap(({ long, defaultValue }) => {
      const file = files.get(defaultValue);
      return long === undefined || file === undefined ? [] : [long, file];
    });
  };
}

/** Returns the file paths of each cluster that the command is to run for; [] to leave its file options as they are. */
function chosenClusters(
  command: Command,
  selection: CommandDefinition['clusterSelection'],
): ClusterFilePaths[] {
  if (!isAboutCluster(command)) return [];

  const here = enclosingClusterFolder(invocationFolder());
  const top = here?.repositoryRoot ?? resolve('.');
  const name = takeClusterName(command, top);
  const typed = optionsTypedFor(command);
  const isNamedByFiles = typed.some(namesClusterFiles);
  const isNamedByAddress =
    typed.some(option => option.attributeName() === 'address') ||
    (command.registeredArguments[0]?.name() === 'address' && command.args.length > 0);
  if (name === undefined && (isNamedByFiles || isNamedByAddress)) return [];

  const all = repositoryClusters(top);
  if (name !== undefined) {
    const named =
      selection === 'new' ? existingOrNewCluster(name, all, top) : clusterNamed(name, all);
    return [filePathsOf(top, named)];
  }

  const inCurrentFolder = all.filter(
    ({ folderName }) => here !== null && folderName === here.folderName,
  );
  // A command that writes a new cluster file must not default to the only existing cluster, and overwrite its file.
  if (selection === 'new' && inCurrentFolder.length === 0 && all.length < 2) return [];

  const candidates = inCurrentFolder.length > 0 ? inCurrentFolder : all;
  const singleClusterOption = typed.find(option =>
    SINGLE_CLUSTER_OPTIONS.has(option.attributeName()),
  );
  const needsSingleCluster = singleClusterOption !== undefined || selection !== 'each';
  if (candidates.length > 1 && needsSingleCluster) {
    const optionText = singleClusterOption === undefined ? '' : ` ${singleClusterOption.long}`;
    throw new DeployError({
      code: 'E_SEVERAL_CLUSTERS',
      message: `This repository has several clusters, and \`${command.name()}${optionText}\` is for one of them. Nothing was done.`,
      hint: `Choose one with --cluster: ${clusterListText(all)}.`,
    });
  }
  return candidates.map(cluster => filePathsOf(top, cluster));
}

/**
 * Returns the cluster that `--cluster` or `--cluster-name` names, and moves a name from the first option to the second.
 * A path into `clusters/` names that cluster too. Otherwise its file would be paired with the generated/ at the top.
 * @throws DeployError E_INPUT if the two options name different clusters
 */
function takeClusterName(command: Command, top: string): string | undefined {
  const { cluster: given, clusterName } = command.opts<{
    cluster?: string;
    clusterName?: string;
  }>();
  if (!given || command.getOptionValueSource('cluster') !== 'cli') return clusterName;

  const defaultFile = command.options.find(({ long }) => long === '--cluster')?.defaultValue;
  const isFile = statSync(given, { throwIfNoEntry: false })?.isFile() === true;
  const isPath = defaultFile !== undefined && (isFile || /[./\\]/.test(given));
  const clusterAtPath = findClusters(top).find(
    ({ clusterYamlPath: file, folderName }) =>
      folderName !== null && [file, dirname(file)].some(path => resolve(path) === resolve(given)),
  );
  const name = clusterAtPath?.name ?? (isPath ? undefined : given);
  if (name === undefined) return clusterName;

  if (clusterName !== undefined && clusterName !== name)
    throw new DeployError({
      code: 'E_INPUT',
      message: '--cluster and --cluster-name name different clusters. Nothing was done.',
      hint: 'Keep one of the two.',
    });

  command.setOptionValueWithSource('cluster', defaultFile, 'default');
  command.setOptionValueWithSource('clusterName', name, 'implied');
  return name;
}

function existingOrNewCluster(
  name: string,
  all: readonly ClusterLocation[],
  top: string,
): ClusterLocation {
  if (all.some(cluster => cluster.name === name)) return clusterNamed(name, all);

  checkClusterFolderName(name);
  return clusterLocation(top, name);
}
