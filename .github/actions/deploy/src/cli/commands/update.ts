import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { writeFileAtomically } from '#compiler/command/command-io.ts';
import { enclosingClusterFolder } from '#compiler/command/find-clusters.ts';
import {
  PROGRAM_PATH,
  UPDATE_SOURCE_FILE_PATH,
  updateSourceFileText,
} from '../../features/install/program-files.ts';
import {
  prepareUpdate,
  runReviewCommandOfNewRelease,
} from '../../features/install/repository-update.ts';
import { releaseFilesForUpdate } from '../../features/install/running-program.ts';
import { confirmFileWrites } from '../ask.ts';
import type { CommandDefinition } from '../command.ts';
import { printLine } from '../output.ts';
import { updateOverview } from '../update-overview.ts';

export const UPDATE_COMMAND: CommandDefinition = {
  name: 'update',
  summary: 'update this program to a newer version, and show what it would restart',
  group: 'program',
  takesAnyVersion: true,
  npmScriptDocs: [{ description: 'brings a [newer version of this program](update.md)' }],
  declareOptions: command =>
    command
      .argument(
        '[release]',
        'OWNER/REPOSITORY on GitHub, a tarball, a folder or a git URL; default: the last one used',
        '',
      )
      .option('--sha256 <digest>', 'the digest that the tarball or file must have')
      .option('--dry-run', 'show the update and change nothing')
      .option('--yes', 'do not ask first'),
  run: updateAtTop,
};

/**
 * The hidden command that prints this release's files as JSON. The `update` command of other releases calls it, so its
 * name and output format must not change.
 */
export const RELEASE_FILES_COMMAND: CommandDefinition = {
  name: 'release-files',
  summary: '',
  group: 'hidden',
  takesAnyVersion: true,
  run: () => {
    process.stdout.write(JSON.stringify(releaseFilesForUpdate()));
    return 0;
  },
};

interface UpdateOptions {
  readonly sha256?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

/** The program belongs to all clusters, so a call in clusters/NAME updates the whole repository. */
function updateAtTop(source: string, options: UpdateOptions): Promise<number> {
  const top = enclosingClusterFolder('.')?.repositoryRoot;
  if (top === undefined) return update(source, options);

  const fromTop = existsSync(source) ? resolve(source) : source;
  process.chdir(top);
  return update(fromTop, options);
}

/** Brings a newer release of this program into the repository, and shows which nodes a deploy of it would restart. */
async function update(source: string, options: UpdateOptions): Promise<number> {
  const input = {
    repositoryFolder: '.',
    source,
    sha256: options.sha256 ?? null,
    mayWriteWorkflows: true,
  };
  using prepared = await prepareUpdate(input, process.env);
  if (prepared === null) {
    printLine('This repository already has the newest version.');
    if (source !== '' && options.dryRun !== true) rememberFirstSource(source);
    return 0;
  }

  printLine(updateOverview(prepared, options.dryRun === true ? 'all changes' : 'warnings'));
  if (options.dryRun === true) return 2;
  if (!(await confirmFileWrites(options, 'Update?'))) return 1;

  printLine(`\n${(await prepared.apply()).trimEnd()}\n`);
  const { output, isDeployRefused } = await runReviewCommandOfNewRelease(PROGRAM_PATH);
  printLine(output);
  printLine('\nNothing is deployed yet. Look at `git diff`, and commit it.');
  return isDeployRefused ? 1 : 0;
}

/** `init` cannot tell where a global install came from, and asks for this command. An update records its source itself. */
function rememberFirstSource(source: string): void {
  if (existsSync(UPDATE_SOURCE_FILE_PATH)) return;
  writeFileAtomically(UPDATE_SOURCE_FILE_PATH, updateSourceFileText(source));
  printLine(`${UPDATE_SOURCE_FILE_PATH} now names this source. Commit it.`);
}
