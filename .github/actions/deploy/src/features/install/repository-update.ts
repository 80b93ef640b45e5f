/** Updates this program to a newer release in a repository that the `init` command created. */

import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { createTwoFilesPatch } from 'diff';
import { npmCommand, quoteCommand } from '#compiler/base/command-text.ts';
import { writeFileAtomically } from '#compiler/command/command-io.ts';
import { DeployError, nullOnDeployError } from '../../base/error.ts';
import { runProgram } from '../../base/run-program.ts';
import { VERSION } from '../../base/version.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import { NoReleaseError, RELEASE_SOURCE_HINT } from '../../remote/github/release-assets.ts';
import { isAsReleased } from './earlier-releases.ts';
import { fetchRelease } from './fetch-release.ts';
import { isWorkflowNewerThan, isWorkflowOutdated } from './outdated-workflows.ts';
import { PACKAGE_JSON } from './owner-files.ts';
import { PRETTIER_IGNORE } from './prettier-ignore.ts';
import {
  PROGRAM_PATH,
  SCHEMA_PATH,
  UPDATE_SOURCE_FILE_PATH,
  updateSourceFileText,
} from './program-files.ts';
import { isNewerProgramVersion } from './program-version.ts';
import { versionClaimedBy } from './published-program.ts';
import { readBytesIfExists } from './read-if-exists.ts';
import type { ProgramRelease, TextsByPath } from './release.ts';
import { runningProgramPath } from './running-program.ts';
import { unsealProgram } from './sealed-program.ts';
import { withScheduleOfCopy } from './window-schedule.ts';
import { withoutRaisedPins, withRaisedPins } from './workflow-pins.ts';
import { withAddedSecrets, withoutAddedSecrets } from './workflow-secrets.ts';

export interface PreparedUpdate {
  readonly fromVersion: string;
  readonly toVersion: string;
  readonly releaseSource: string;
  /** One sentence that names the checksum or the commit of the release. */
  readonly checksumSentence: string;
  /** The changelog between the two releases. */
  readonly changelog: string;
  readonly plan: UpdatePlan;
  /** Writes the new release's files, and recompiles cluster.yaml with it. @returns the compiler's output */
  readonly apply: () => Promise<string>;
  readonly [Symbol.dispose]: () => void;
}

interface UpdateInput {
  readonly repositoryFolder: string;
  /** Where to get the release from; '' for the same source as the last update. */
  readonly source: string;
  readonly sha256: string | null;
  readonly mayWriteWorkflows: boolean;
}

/**
 * Whether the repository was created from this project's GitHub template and still needs `migrate`. Such a repository
 * holds this program's sources, and has no schema file beside the bundled program. Checking only for the sources is not
 * enough, because `migrate` keeps source files that the user changed.
 */
export const isUnmigratedTemplateRepository = (folder: string): boolean =>
  existsSync(join(folder, 'compiler/compile.ts')) && !existsSync(join(folder, SCHEMA_PATH));

/**
 * Gets a release and plans the update, without changing the repository.
 * @returns null if the repository has this release already, or if no newer one was found without naming a source
 * @throws DeployError E_RELEASE, E_NO_PROGRAM, E_OLDER_RELEASE
 */
export async function prepareUpdate(
  input: UpdateInput,
  env: ProcessEnvironment,
): Promise<PreparedUpdate | null> {
  const { repositoryFolder, mayWriteWorkflows } = input;
  const installedPath = join(repositoryFolder, PROGRAM_PATH);
  const installedProgram = readBytesIfExists(installedPath);
  if (installedProgram === null || isUnmigratedTemplateRepository(repositoryFolder))
    throw noProgramError(repositoryFolder);

  const isRepair = input.source === '' && canRepairFromRunningProgram(installedProgram);
  const source = isRepair
    ? runningProgramPath()
    : input.source || readUpdateSource(repositoryFolder);
  const workFolder = mkdtempSync(join(tmpdir(), 'starrocks-ha-update-'));
  const close = () => rmSync(workFolder, { recursive: true, force: true });

  try {
    const { programPath, checksumSentence } = await fetchRelease(
      source,
      workFolder,
      input.sha256,
      env,
    );
    const next = await readReleaseFiles(programPath, repositoryFolder);
    // A damaged program cannot list its files, and must still be replaceable.
    const old = (await nullOnDeployError(readReleaseFiles(installedPath, repositoryFolder))) ?? {
      ...next,
      version: versionClaimedBy(installedProgram) ?? next.version,
    };
    if (isNewerProgramVersion(old.version, next.version)) {
      if (input.source !== '') throw olderReleaseError(old.version, next.version);
      close();
      return null;
    }

    const paths = [
      ...Object.keys(old.action),
      ...Object.keys(next.action),
      ...Object.keys(next.workflows),
    ];
    const plan = planUpdate(old, next, readExistingFiles(repositoryFolder, paths), {
      mayWriteWorkflows,
    });
    const isSameProgram = installedProgram.equals(readFileSync(programPath));
    if (isSameProgram && plan.filesToWrite.size === 0 && plan.manualWorkflowChanges.length === 0) {
      close();
      return null;
    }

    const apply = async () => {
      for (const [path, text] of plan.filesToWrite)
        writeFileAtomically(join(repositoryFolder, path), text);
      for (const path of plan.filesToRemove) rmSync(join(repositoryFolder, path));
      if (!isRepair)
        writeFileAtomically(
          join(repositoryFolder, UPDATE_SOURCE_FILE_PATH),
          updateSourceFileText(source),
        );
      copyFileSync(programPath, installedPath);
      return compileWithNewRelease(installedPath, repositoryFolder);
    };
    return {
      fromVersion: old.version,
      toVersion: next.version,
      releaseSource: source,
      checksumSentence,
      changelog: changelogSince(next.changelog, old.version),
      plan,
      apply,
      [Symbol.dispose]: close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

function readExistingFiles(folder: string, paths: readonly string[]): TextsByPath {
  const files = new Map<string, string>();
  for (const path of paths) {
    const content = readBytesIfExists(join(folder, path));
    if (content !== null) files.set(path, content.toString());
  }
  return files;
}

/** Whether the repository's program is damaged, and the running one is intact and not older. */
function canRepairFromRunningProgram(installed: Buffer): boolean {
  const unsealed = unsealProgram(installed);
  const version = versionClaimedBy(installed);
  const isDamaged = unsealed === null ? version === null : !unsealed.isIntact;
  if (!isDamaged || isNewerProgramVersion(version ?? VERSION, VERSION)) return false;

  return unsealProgram(readFileSync(runningProgramPath()))?.isIntact === true;
}

/** Is set for a program that an update has started. The update has checked that program, and listed its files. */
export const DURING_UPDATE_VARIABLE = 'STARROCKS_HA_UPDATING';

/** Runs the bundle of another release of this program. Only PATH is passed on, so that it sees no secrets. */
export const runOtherRelease = (program: string, words: readonly string[], folder?: string) =>
  runProgram(process.execPath, [program, ...words], {
    env: { PATH: process.env['PATH'] ?? '', [DURING_UPDATE_VARIABLE]: '1' },
    ...(folder === undefined ? {} : { cwd: folder }),
  });

/**
 * Asks the program of a release for the files that it installs.
 * @param folder the repository, for which the release may have a package.json with new commands
 */
async function readReleaseFiles(program: string, folder: string): Promise<ProgramRelease> {
  const { exitCode, stdout } = await runOtherRelease(resolve(program), ['release-files'], folder);
  if (exitCode === 0) return JSON.parse(stdout);
  throw new DeployError({
    code: 'E_RELEASE',
    message: `${program} does not say which files belong to its version.`,
    hint: 'It must be version 0.2.0 or newer of starrocks-ha.',
  });
}

/** Runs `review` of the new release. @returns its output, and whether a deploy would be refused */
export async function runReviewCommandOfNewRelease(
  program: string,
): Promise<{ readonly output: string; readonly isDeployRefused: boolean }> {
  const head = await runProgram('git', ['rev-parse', '--verify', '--quiet', 'HEAD']);
  if (head.exitCode !== 0)
    return {
      output: 'Nothing is committed yet, so there is no earlier state to compare.',
      isDeployRefused: false,
    };

  const { exitCode, stdout, stderr } = await runOtherRelease(program, ['review']);
  return { output: (stdout + stderr).trimEnd(), isDeployRefused: exitCode === 1 };
}

/** Runs `compile` of the new release. @returns its output @throws DeployError E_CLUSTER_FILE */
export async function compileWithNewRelease(program: string, folder: string): Promise<string> {
  const { exitCode, stdout, stderr } = await runOtherRelease(program, ['compile'], folder);
  if (exitCode === 0) return stdout;
  throw new DeployError({
    code: 'E_CLUSTER_FILE',
    message: 'The new version is in place, and cluster.yaml does not compile with it.',
    // The npm script starts the new version, and an installed command may be older.
    hint: `Fix what it says, and run \`${npmCommand('compile')}\`. To roll back: git checkout .`,
    detail: stderr.trim().split('\n'),
  });
}

const UNKNOWN_SOURCE_SENTENCE = 'This repository does not say where new versions come from.';
/** The hint for a repository whose program was copied by hand, so that `update` does not know where to look. */
export const UNKNOWN_UPDATE_SOURCE_HINT = `${UNKNOWN_SOURCE_SENTENCE} ${RELEASE_SOURCE_HINT}`;

function readUpdateSource(folder: string): string {
  const text = readBytesIfExists(join(folder, UPDATE_SOURCE_FILE_PATH));
  const { source } = text === null ? { source: '' } : JSON.parse(text.toString());
  if (typeof source === 'string' && source !== '') return source;
  throw new NoReleaseError(
    UNKNOWN_SOURCE_SENTENCE,
    `${RELEASE_SOURCE_HINT} A folder, a tarball and a git URL work too.`,
  );
}

const noProgramError = (folder: string): DeployError =>
  new DeployError({
    code: 'E_NO_PROGRAM',
    message: `${folder} is not a repository that \`init\` wrote.`,
    hint: `In one that was made from the template, ${quoteCommand('migrate')} makes it such a repository.`,
  });

const olderReleaseError = (installed: string, next: string): DeployError =>
  new DeployError({
    code: 'E_OLDER_RELEASE',
    message: `This repository has ${installed}, and ${next} is older.`,
    hint: 'To roll back, revert the commit of the update.',
  });

/**
 * An update to a workflow file that the user must apply by hand, because the user has edited the file or because this
 * run may not write workflows.
 */
export interface ManualWorkflowChange {
  readonly path: string;
  /** The workflow's text in the old release; '' if that release did not have it. */
  readonly oldText: string;
  readonly newText: string;
}

interface UpdatePlan {
  readonly filesToWrite: TextsByPath;
  /** Files that only the old release had. */
  readonly filesToRemove: readonly string[];
  readonly manualWorkflowChanges: readonly ManualWorkflowChange[];
}

/**
 * Plans what an update does to the files of a repository.
 * @param mayWriteWorkflows false for a workflow's token, which GitHub does not let write workflows
 */
export function planUpdate(
  old: ProgramRelease,
  next: ProgramRelease,
  repositoryFiles: TextsByPath,
  { mayWriteWorkflows }: Pick<UpdateInput, 'mayWriteWorkflows'>,
): UpdatePlan {
  const filesToWrite = new Map(
    Object.entries(next.action).filter(([path, text]) => repositoryFiles.get(path) !== text),
  );
  const manualWorkflowChanges: ManualWorkflowChange[] = [];

  for (const [path, released] of Object.entries(next.workflows)) {
    const copy = repositoryFiles.get(path) ?? '';
    const oldReleased = withScheduleOfCopy(path, old.workflows[path] ?? '', copy);
    const newText = withScheduleOfCopy(path, withRaisedPins(released, copy), copy);
    const currentText = withoutAddedSecrets(copy, newText);

    // The weekly pull request cannot write workflows, so they may be older than the program.
    const isNew =
      !repositoryFiles.has(path) && isWorkflowNewerThan(path, next.workflows, repositoryFiles);
    const isUnedited = isNew || isAsReleased(path, withoutRaisedPins(currentText, oldReleased));
    const oldText = isUnedited ? currentText : withRaisedPins(oldReleased, copy);

    // The program no longer has the text that the user has edited, so show all that differs.
    if (oldText === newText && isWorkflowOutdated(currentText, newText))
      manualWorkflowChanges.push({ path, oldText: currentText, newText });

    const isDeletedByUser = oldText !== '' && !repositoryFiles.has(path);
    if (oldText === newText || currentText === newText || isDeletedByUser) continue;

    if (mayWriteWorkflows && currentText === oldText)
      filesToWrite.set(path, withAddedSecrets(path, copy, newText));
    else manualWorkflowChanges.push({ path, oldText, newText });
  }

  const oldProgramFiles = Object.keys(old.action).filter(path => path !== PACKAGE_JSON);
  const filesToRemove = oldProgramFiles.filter(
    path =>
      repositoryFiles.has(path) && !(path in next.action) && basename(path) !== PRETTIER_IGNORE,
  );
  return { filesToWrite, filesToRemove, manualWorkflowChanges };
}

/** Returns a unified diff that shows the user how to update a workflow file by hand. */
export const workflowPatch = ({ path, oldText, newText }: ManualWorkflowChange): string =>
  createTwoFilesPatch(path, path, oldText, newText, undefined, undefined, { context: 3 })
    .split('\n')
    .filter(line => !/^=+$/.test(line))
    .join('\n')
    .trimEnd();

const isBeforeYouUpdate = (section: string): boolean =>
  section.startsWith('### Before you update\n');

/** Keeps of each version in a changelog only its heading, and its section "Before you update". */
export const beforeYouUpdate = (changelog: string): string =>
  filterSections(changelog, section => section.startsWith('## ') || isBeforeYouUpdate(section));

export const withoutBeforeYouUpdate = (changelog: string): string =>
  filterSections(changelog, section => !isBeforeYouUpdate(section));

const filterSections = (changelog: string, keeps: (section: string) => boolean): string =>
  changelog
    .split(/^(?=###? )/m)
    .filter(keeps)
    .join('')
    .trim();

/** Returns the sections of a changelog that are newer than a release, newest first, without the heading of the page. */
export function changelogSince(changelog: string, version: string): string {
  const sections = changelog.split(/^(?=## )/m).slice(1);
  const newer = sections.filter(section =>
    isNewerProgramVersion(/^## (\S+)/.exec(section)?.[1] ?? '', version),
  );
  return newer.join('').trim();
}
