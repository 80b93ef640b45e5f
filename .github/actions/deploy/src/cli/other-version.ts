/** An installed command may be older or newer than the program in a repository, which GitHub and the npm scripts run. */
import { closeSync, openSync, readFileSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { npmCommand, npmCommandWithCluster, quoteCommand } from '#compiler/base/command-text.ts';
import { repositoryRootOf } from '#compiler/command/find-clusters.ts';
import { DeployError } from '../base/error.ts';
import { VERSION } from '../base/version.ts';
import { PROGRAM_PATH } from '../features/install/program-files.ts';
import { isNewerProgramVersion } from '../features/install/program-version.ts';
import { versionClaimedBy } from '../features/install/published-program.ts';
import { askYesNo, canPromptUser } from './ask.ts';
import type { CommandDefinition } from './command.ts';
import { printNotice } from './output.ts';

interface VersionedRun {
  /** The same command, as the repository's own program takes it. */
  readonly npmCall: string;
  readonly onlyReads: boolean;
  readonly yes?: boolean | undefined;
}

/** Runs `checkRepositoryVersion` for a parsed command, in the repository of the files that it names. */
export async function checkVersionForCommand(
  command: Command,
  definition: CommandDefinition,
): Promise<void> {
  if (definition.takesAnyVersion) return;

  const options = command.opts();
  const typedPathOption = ['generated', 'cluster'].find(
    name => command.getOptionValueSource(name) === 'cli',
  );
  await checkRepositoryVersion(
    repositoryRootOf(typedPathOption === undefined ? 'cluster.yaml' : options[typedPathOption]),
    {
      // Typed paths would be wrong in the folder in which npm starts.
      npmCall: (typedPathOption === undefined ? npmCommandWithCluster : npmCommand)(
        definition.name,
      ),
      onlyReads:
        options['dryRun'] === true || definition.onlyReads?.(options, command.args) === true,
      yes: options['yes'],
    },
  );
}

/** A program states its version in its second line. Those before 0.13.0 have it somewhere in their megabytes of code. */
function versionOfProgramFile(path: string): string | null {
  if (statSync(path, { throwIfNoEntry: false }) === undefined) return null;

  const firstLines = Buffer.alloc(100);
  const descriptor = openSync(path, 'r');
  try {
    readSync(descriptor, firstLines);
  } finally {
    closeSync(descriptor);
  }
  return versionClaimedBy(firstLines) ?? versionClaimedBy(readFileSync(path));
}

/**
 * Warns if the repository in `top` has another version of this program. Before a change, a newer command asks the
 * person, and an older one refuses: it may not know the repository's files, or those on the machines.
 * @throws DeployError E_OTHER_VERSION
 */
export async function checkRepositoryVersion(
  top: string,
  { npmCall, onlyReads, yes }: VersionedRun,
): Promise<void> {
  const repositoryVersion = versionOfProgramFile(join(top, PROGRAM_PATH));
  if (repositoryVersion === null || repositoryVersion === VERSION) return;

  const isOlder = isNewerProgramVersion(repositoryVersion, VERSION);
  const mismatchSentence = `This command is starrocks-ha ${VERSION}, but the repository has ${repositoryVersion}.`;
  const howToAlign = isOlder
    ? `install ${repositoryVersion} as you installed this one`
    : `update it with ${quoteCommand('update')}`;
  const hint = `Run the repository's version with \`${npmCall}\`, or ${howToAlign}.`;

  if (isOlder && !onlyReads)
    throw new DeployError({
      code: 'E_OTHER_VERSION',
      message: `${mismatchSentence} Nothing was done.`,
      hint,
    });

  printNotice(`warning: ${mismatchSentence} ${hint}`);
  if (onlyReads || yes === true || !canPromptUser() || (await askYesNo(`Go on with ${VERSION}?`)))
    return;
  throw new DeployError({ code: 'E_OTHER_VERSION', message: 'Nothing was done.', hint });
}
