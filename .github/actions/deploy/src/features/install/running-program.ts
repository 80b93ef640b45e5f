import { existsSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { withSlashes } from '#compiler/command/compiled-folder.ts';
import { DeployError, nullOnDeployError } from '../../base/error.ts';
import { runProgram } from '../../base/run-program.ts';
import { gitUrlHost } from '../../remote/github/server.ts';
import { addMissingNpmScripts, PACKAGE_JSON } from './owner-files.ts';
import { prettierIgnoreUpdates } from './prettier-ignore.ts';
import { bundledReleaseFiles, PROGRAM_PATH, UPDATE_SOURCE_FILE_PATH } from './program-files.ts';
import { readBytesIfExists } from './read-if-exists.ts';
import type { ProgramRelease } from './release.ts';

/**
 * Returns the files that the running release installs.
 * @throws DeployError E_NOT_BUILT
 */
export function filesOfRunningRelease(): ProgramRelease {
  const licences = bundledLicences();
  if (licences !== null) return bundledReleaseFiles(licences);
  throw new DeployError({
    code: 'E_NOT_BUILT',
    message:
      'This program runs from its sources, and only the built one can be copied into a repository.',
    hint: 'Run the built one: node .github/actions/deploy/dist/index.cjs',
  });
}

/**
 * Returns the files that an update writes into the repository in the working directory. @throws DeployError E_NOT_BUILT
 */
export function releaseFilesForUpdate(): ProgramRelease {
  const release = filesOfRunningRelease();
  const action = { ...release.action, ...Object.fromEntries(prettierIgnoreUpdates('.')) };
  return addMissingNpmScripts(
    { ...release, action },
    readBytesIfExists(PACKAGE_JSON)?.toString() ?? null,
  );
}

/** Returns the real path of the running program's file. npm starts the program through a symbolic link. */
export const runningProgramPath = (): string => realpathSync(process.argv[1] ?? '');

const NAME = 'starrocks-ha';

/**
 * Returns where the running program was installed from, in a form that the `update` command accepts:
 * `github.com/OWNER/REPOSITORY` or a git URL. It looks in release.json, then at `repository` in package.json, then in
 * npm's lock file, and finally at the git remote.
 * @returns null if the origin is unknown, as for a bundle that was copied as a single file
 */
export async function detectInstallSource(): Promise<string | null> {
  const program = runningProgramPath();
  if (!withSlashes(program).endsWith(PROGRAM_PATH)) return null;

  const top = program.slice(0, -PROGRAM_PATH.length);
  const recordedSource = readJsonFile(join(top, UPDATE_SOURCE_FILE_PATH))['source'];
  if (typeof recordedSource === 'string') return recordedSource;

  const { name, repository } = readJsonFile(join(top, 'package.json')) as Package;
  if (name !== NAME) return null;

  const { packages } = readJsonFile(join(dirname(top), '.package-lock.json')) as PackageLock;
  const published = typeof repository === 'string' ? repository : repository?.url;
  if (published !== undefined) return releasesOf(published);

  const url = packages?.[`node_modules/${NAME}`]?.resolved ?? (await readCloneUrl(top));
  return url === null ? null : updateSourceOfUrl(url);
}

interface Package {
  readonly name?: string;
  readonly repository?: string | { readonly url?: string };
}

interface PackageLock {
  readonly packages?: Readonly<Record<string, { readonly resolved?: string }>>;
}

const readJsonFile = (file: string): Readonly<Record<string, unknown>> =>
  JSON.parse(readBytesIfExists(file)?.toString() ?? '{}');

/**
 * Returns the git URL from which the folder was cloned, if the URL ends in this program's name; otherwise null. A
 * repository that was made from the template has another name, and no releases of this program.
 */
async function readCloneUrl(top: string): Promise<string | null> {
  if (!existsSync(join(top, '.git'))) return null;

  const answer = await nullOnDeployError(
    runProgram('git', ['-C', top, 'remote', 'get-url', 'origin']),
  );
  const url = answer?.stdout.trim() ?? '';
  return new RegExp(`/${NAME}(\\.git)?/?$`).test(url) ? url : null;
}

/**
 * Returns `HOST/OWNER/REPOSITORY` for a repository's URL, or null.
 * @param url of a GitHub repository with releases, also as `github:acme/starrocks-ha`
 */
function releasesOf(url: string): string | null {
  const short = /^(?:github:)?([\w.-]+\/[\w.-]+)$/.exec(url)?.[1];
  if (short !== undefined) return `github.com/${short}`;

  const host = gitUrlHost(url);
  const path =
    /^(?:\w+(?:\+\w+)?:\/\/)?[^/:]+(?::\d+)?[/:]([\w.-]+\/[\w.-]+?)(?:\.git)?(?:[/#].*)?$/.exec(
      url,
    )?.[1];
  return host === null || path === undefined ? null : `${host}/${path}`;
}

/**
 * Turns a repository's URL into a source that `update` accepts, or returns null.
 * @param url as npm and git write it, such as `git+ssh://git@github.com/acme/starrocks-ha.git#COMMIT`
 */
export function updateSourceOfUrl(url: string): string | null {
  if (gitUrlHost(url) === 'github.com') return releasesOf(url);

  const plain = url.replace(/^git\+/, '').replace(/#.*$/, '');
  // Strip the credentials from the URL, because the result is written to a file that gets committed.
  return /\.git$|^(ssh|git|file):\/\//.test(plain)
    ? plain.replace(/^(https?:\/\/)[^/@]*@/, '$1')
    : null;
}

declare const LICENCES: string | null | undefined;

/** Returns the licence texts of the bundled packages; null if the program runs from its sources. */
const bundledLicences = (): string | null => (typeof LICENCES === 'undefined' ? null : LICENCES);
