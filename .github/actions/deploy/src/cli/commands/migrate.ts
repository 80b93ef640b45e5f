import {
  copyFileSync,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
} from 'node:fs';
import { join } from 'node:path';
import { $, quote } from 'zx/core';
import { decodeText } from '#compiler/base/decode-text.ts';
import { plural } from '#compiler/base/message-text.ts';
import { writeFileAtomically } from '#compiler/command/command-io.ts';
import { readCompiledConf } from '#compiler/command/compiled-folder.ts';
import { findClusters } from '#compiler/command/find-clusters.ts';
import { compile } from '#compiler/compile.ts';
import { renderForTerminal } from '#compiler/diagnostics/render.ts';
import { DeployError } from '../../base/error.ts';
import { runProgram } from '../../base/run-program.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';
import { type MigrationPlan, planMigration } from '../../features/install/migration.ts';
import { userOwnedStarterFiles, vsCodeFiles } from '../../features/install/owner-files.ts';
import { prettierIgnoreUpdates } from '../../features/install/prettier-ignore.ts';
import {
  PROGRAM_PATH,
  SCHEMA_PATH,
  UPDATE_SOURCE_FILE_PATH,
  updateSourceFileText,
} from '../../features/install/program-files.ts';
import { readProjectCopy } from '../../features/install/project-copy.ts';
import { readBytesIfExists } from '../../features/install/read-if-exists.ts';
import type { TextsByPath } from '../../features/install/release.ts';
import {
  compileWithNewRelease,
  isUnmigratedTemplateRepository,
  runReviewCommandOfNewRelease,
  UNKNOWN_UPDATE_SOURCE_HINT,
  workflowPatch,
} from '../../features/install/repository-update.ts';
import {
  detectInstallSource,
  filesOfRunningRelease,
  runningProgramPath,
} from '../../features/install/running-program.ts';
import { countUncommittedFiles } from '../../remote/repository/working-tree.ts';
import { confirmFileWrites } from '../ask.ts';
import type { CommandDefinition } from '../command.ts';
import { printLine } from '../output.ts';
import { terminalColour } from '../run-in-terminal.ts';

export const MIGRATE_COMMAND: CommandDefinition = {
  name: 'migrate',
  summary: 'convert a copy of this whole project into a small repository like those of init',
  group: 'program',
  takesAnyVersion: true,
  declareOptions: command =>
    command
      .option(
        '--copied-in <commit>',
        'the commit that holds this project as you copied it; default: found in the history',
      )
      .option('--dry-run', 'show what would change')
      .option('--yes', 'do not ask first'),
  run: migrate,
};

interface MigrateOptions {
  readonly copiedIn?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

/**
 * Converts a copy of this whole project to the smaller layout that `init` writes. Keeps
 * everything that the owner added or changed. Commits nothing, so `git diff` shows the result and `git restore` undoes
 * it.
 */
async function migrate(options: MigrateOptions): Promise<number> {
  const release = filesOfRunningRelease();
  await checkRepository();

  const starterFiles = new Map([
    ...userOwnedStarterFiles(checkClusters()),
    ...vsCodeFiles(),
    ...Object.entries(release.workflows),
  ]);
  const programFiles = new Map([...Object.entries(release.action), ...prettierIgnoreUpdates('.')]);
  const existingFiles = await readExistingFiles([...starterFiles.keys(), ...programFiles.keys()]);
  const copy = await readProjectCopy(options.copiedIn);
  const plan = planMigration({ existingFiles, copy, starterFiles, programFiles });

  printLine(migrationOverview(plan, existingFiles, copy.commit));
  if (options.dryRun === true) return 2;
  if (!(await confirmFileWrites(options, 'Do this?'))) return 1;

  await applyMigration(plan);
  printLine(`\n${(await compileWithNewRelease(PROGRAM_PATH, '.')).trimEnd()}\n`);
  const { output, isDeployRefused } = await runReviewCommandOfNewRelease(PROGRAM_PATH);
  printLine(output);
  printLine(
    '\nNothing is committed or deployed yet. Look at it, then: git add --all && git commit',
  );
  return isDeployRefused ? 1 : 0;
}

/** @throws DeployError E_NOT_A_TEMPLATE, E_NOT_COMMITTED */
async function checkRepository(): Promise<void> {
  if (!isUnmigratedTemplateRepository('.') || findClusters('.').length === 0)
    throw new DeployError({
      code: 'E_NOT_A_TEMPLATE',
      message: 'This folder is not the top of a copy of the whole project.',
      hint: 'Go to its top folder. For a new repository, use `init` instead.',
    });
  if ((await countUncommittedFiles('.', [])) !== 0)
    throw new DeployError({
      code: 'E_NOT_COMMITTED',
      message: 'There are changes that are not committed, and this command removes files.',
      hint: 'Commit them first, so that nothing can be lost.',
    });
}

/**
 * Checks that every cluster file compiles with this release. The repository's own, older compiler may accept more.
 * @returns the name of the first cluster
 * @throws DeployError E_CLUSTER_FILE, after printing the errors
 */
function checkClusters(): string {
  const names = findClusters('.').map(({ clusterYamlPath, generatedFolder }) => {
    const bytes = readFileSync(clusterYamlPath);
    const previous = readBytesIfExists(`${generatedFolder}/cluster.json`)?.toString() ?? null;
    const { clusterJson, diagnostics } = compile({
      file: clusterYamlPath,
      text: bytes,
      previous,
      readPreviousConf: () => readCompiledConf(generatedFolder),
    });
    if (clusterJson !== null) return clusterJson.cluster;

    const errors = diagnostics.filter(({ severity }) => severity === 'error');
    process.stderr.write(`${renderForTerminal(errors, decodeText(bytes), terminalColour())}\n`);
    return null;
  });

  const [first] = names;
  if (first !== undefined && first !== null && !names.includes(null)) return first;
  throw new DeployError({
    code: 'E_CLUSTER_FILE',
    message:
      'This version refuses the lines above, which the version in this repository may accept. Nothing was changed.',
    hint: 'Change them as the help says, commit that, and run migrate again.',
  });
}

/** Reads the files that git tracks, and the ignored ones among `pathsToWrite`. */
async function readExistingFiles(pathsToWrite: readonly string[]): Promise<TextsByPath> {
  const trackedPaths = (await runProgram('git', ['ls-files', '-z'])).stdout.split('\0');
  const paths = [...new Set([...trackedPaths, ...pathsToWrite])];
  const files = paths.filter(path => lstatSync(path, { throwIfNoEntry: false })?.isFile() === true);
  return new Map(files.map(path => [path, readFileSync(path, 'utf8')]));
}

function migrationOverview(
  {
    filesToRemove,
    filesToWrite,
    filesToKeepAsOrig,
    editedWorkflows,
    ownerFilesThatStay,
    removedButStillUsed,
  }: MigrationPlan,
  existingFiles: TextsByPath,
  copiedCommit: string,
): string {
  const section = (title: string, entries: readonly string[]): string[] =>
    entries.length === 0
      ? []
      : ['', title, ...entries.map(entry => `  ${escapeControlCharacters(entry)}`)];
  const writtenOutsideProgram = [...filesToWrite.keys()].filter(
    path =>
      !path.startsWith('.github/actions/') && filesToWrite.get(path) !== existingFiles.get(path),
  );

  return [
    `Removes ${plural(filesToRemove.length, 'file')} of starrocks-ha that nobody has changed since commit ${escapeControlCharacters(copiedCommit)}. Git keeps them.`,
    `Writes the program, its manuals, and ${writtenOutsideProgram.join(', ')}.`,
    ...section('Added or changed since that commit, so they stay:', ownerFilesThatStay),
    ...section(
      'Changed by you, but the program needs their places. Your texts go to:',
      filesToKeepAsOrig.map(unusedOrigPath),
    ),
    ...section(
      'These use parts of starrocks-ha that go. Change them:',
      removedButStillUsed.map(({ usedBy, fileOrScript }) => `${usedBy}: ${fileOrScript}`),
    ),
    ...[...editedWorkflows].flatMap(([path, newText]) => [
      '',
      `${path} was changed here, so it stays. These lines differ from those of this version:`,
      ...workflowPatch({ path, oldText: existingFiles.get(path) ?? '', newText })
        .split('\n')
        .map(escapeControlCharacters),
    ]),
  ].join('\n');
}

async function applyMigration({
  filesToRemove,
  filesToWrite,
  filesToKeepAsOrig,
}: MigrationPlan): Promise<void> {
  const program = readFileSync(runningProgramPath(), 'utf8');

  for (const path of filesToKeepAsOrig) copyFileSync(path, unusedOrigPath(path));
  for (const path of filesToRemove) rmSync(path);
  for (const folder of ['compiler', 'test', '.ci', '.github']) removeEmptyFolders(folder);
  for (const [path, text] of filesToWrite) writeFileAtomically(path, text);
  writeFileAtomically(PROGRAM_PATH, program);

  const origin = await detectInstallSource();
  if (origin !== null) writeFileAtomically(UPDATE_SOURCE_FILE_PATH, updateSourceFileText(origin));
  else printLine(`\n${UNKNOWN_UPDATE_SOURCE_HINT}`);

  const clusterFiles = findClusters('.').map(({ clusterYamlPath }) => clusterYamlPath);
  for (const path of [...clusterFiles, '.vscode/settings.json']) replaceSchemaPath(path);
  await lockPackages();
}

const unusedOrigPath = (path: string): string =>
  existsSync(`${path}.orig`) ? unusedOrigPath(`${path}.orig`) : `${path}.orig`;

function removeEmptyFolders(folder: string): void {
  if (lstatSync(folder, { throwIfNoEntry: false })?.isDirectory() !== true) return;
  for (const name of readdirSync(folder)) removeEmptyFolders(join(folder, name));
  if (readdirSync(folder).length === 0) rmdirSync(folder);
}

/** Replaces the old path of the JSON schema in a file. That path appears only in comments and in editor settings. */
function replaceSchemaPath(path: string): void {
  const text = readBytesIfExists(path)?.toString('latin1') ?? '';
  const moved = text.replaceAll('compiler/cluster.schema.json', SCHEMA_PATH);
  if (moved !== text) writeFileAtomically(path, Buffer.from(moved, 'latin1'));
}

/** Updates package-lock.json to match package.json, so that `npm ci` works. Only new packages need the npm registry. */
async function lockPackages(): Promise<void> {
  if (!existsSync('package.json')) return;

  // Drop the npm_* variables of the `npm run` that started this program: they describe another folder and command.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith('npm_')),
  );
  // On Windows, npm is a script that needs a shell. Take the system's own, sh or cmd, in place of zx's bash.
  const npm = $({ shell: true, prefix: '', postfix: '', quote, quiet: true, nothrow: true, env });
  const locked =
    await npm`npm install --package-lock-only --prefer-offline --ignore-scripts --fetch-retries=0 --fetch-timeout=20000 --no-audit --no-fund`;
  if (locked.exitCode === 0) return;
  printLine(
    '\npackage-lock.json lacks packages that package.json names, and npm could not get them. Run: npm install',
  );
}
