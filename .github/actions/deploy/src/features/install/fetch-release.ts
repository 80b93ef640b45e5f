import { createHash } from 'node:crypto';
import { createReadStream, existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { extract } from 'tar-stream';
import { DeployError } from '../../base/error.ts';
import { runProgram } from '../../base/run-program.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import {
  digestInChecksums,
  downloadRelease,
  NoReleaseError,
  parseReleaseLocation,
} from '../../remote/github/release-assets.ts';
import { PROGRAM_PATH } from './program-files.ts';

/** A release of this program that is available as a local file. `programPath` is the path of its bundle. */
export interface FetchedRelease {
  readonly programPath: string;
  /** One sentence that names the checksum or the commit of the release. */
  readonly checksumSentence: string;
}

/**
 * Gets the program of a release from a folder, a tarball, a git URL, a single file, or a GitHub release
 * (`OWNER/REPOSITORY`, `ghe.example/OWNER/REPOSITORY`, `OWNER/REPOSITORY@v1.2.3`).
 * @param folder an empty folder to work in
 * @param sha256 the digest that the tarball or file must have, or null
 * @throws NoReleaseError if the source has no release; DeployError E_RELEASE if the release fails its checks
 */
export async function fetchRelease(
  source: string,
  folder: string,
  sha256: string | null,
  env: ProcessEnvironment,
): Promise<FetchedRelease> {
  const isLocal = existsSync(source);
  if (isLocal && !statSync(source).isDirectory()) return releaseFromFile(source, folder, sha256);

  if (isLocal || isGitUrl(source)) {
    if (sha256 !== null)
      throw new DeployError({
        code: 'E_RELEASE',
        message: '--sha256 can check only a tarball or a file, and not a folder or a git URL.',
        hint: 'Name the tarball of the release, or leave out --sha256. Nothing was changed.',
      });
    return isLocal ? releaseInFolder(source) : cloneRelease(source, folder);
  }

  const location = parseReleaseLocation(source, env);
  if (location === null)
    throw new NoReleaseError(`${source} is not a folder, file, git URL or GitHub release.`, HINT);

  const { tarballPath, checksumsText } = await downloadRelease(location, folder, env);
  return releaseFromFile(
    tarballPath,
    folder,
    sha256 ?? requireDigest(checksumsText, basename(tarballPath)),
  );
}

const isGitUrl = (source: string): boolean =>
  /^(git\+)?[a-z]+:\/\/|^[\w.-]+@[\w.-]+:|\.git(#.*)?$/.test(source);

function releaseInFolder(folder: string): FetchedRelease {
  const programPath = resolve(folder, PROGRAM_PATH);
  if (!existsSync(programPath)) throw releaseError(`${folder} has no ${PROGRAM_PATH}`);
  return { programPath, checksumSentence: '' };
}

async function releaseFromFile(
  file: string,
  folder: string,
  sha256: string | null,
): Promise<FetchedRelease> {
  const digest = createHash('sha256').update(readFileSync(file)).digest('hex');
  const checksumsFile = join(dirname(file), 'SHA256SUMS');
  const expectedDigest =
    sha256 ??
    (existsSync(checksumsFile)
      ? requireDigest(readFileSync(checksumsFile, 'utf8'), basename(file))
      : null);
  if (expectedDigest !== null && expectedDigest.toLowerCase() !== digest)
    throw releaseError(
      `${basename(file)} has the SHA-256 ${digest}, and ${expectedDigest} was expected`,
    );

  const checksumSentence = `SHA-256 ${digest}${expectedDigest === null ? '; nothing to compare it with' : ', as expected'}`;
  if (!/\.(tgz|tar\.gz)$/.test(file)) return { programPath: resolve(file), checksumSentence };
  return { programPath: await unpackProgram(file, folder), checksumSentence };
}

function requireDigest(sums: string, name: string): string {
  const digest = digestInChecksums(sums, name);
  if (digest === null) throw releaseError(`SHA256SUMS has no digest of ${name}`);
  return digest;
}

/** Extracts this program's bundle from a tarball that `npm pack` wrote, and returns the bundle's path. */
async function unpackProgram(tarball: string, folder: string): Promise<string> {
  const program = join(folder, 'index.cjs');
  let hasProgram = false;
  const entries = extract();
  const reading = (async () => {
    for await (const entry of entries) {
      const chunks: Buffer[] = [];
      for await (const chunk of entry) chunks.push(chunk as Buffer);
      if (entry.header.name !== `package/${PROGRAM_PATH}`) continue;
      writeFileSync(program, Buffer.concat(chunks));
      hasProgram = true;
    }
  })();

  await Promise.all([pipeline(createReadStream(tarball), createGunzip(), entries), reading]).catch(
    error => {
      throw releaseError(
        `${basename(tarball)} cannot be unpacked: ${error instanceof Error ? error.message : error}`,
      );
    },
  );
  if (!hasProgram) throw releaseError(`${basename(tarball)} does not hold ${PROGRAM_PATH}`);
  return program;
}

/** Gets a release by cloning its git repository. @param source a URL that may end in `#BRANCH-OR-TAG` */
async function cloneRelease(source: string, folder: string): Promise<FetchedRelease> {
  const [url = '', branch] = source.replace(/^git\+/, '').split('#');
  const cloneFolder = join(folder, 'clone');
  const branchOption = branch === undefined ? [] : [`--branch=${branch}`];
  const { exitCode, stderr } = await runProgram('git', [
    'clone',
    '--quiet',
    '--depth=1',
    ...branchOption,
    '--',
    url,
    cloneFolder,
  ]);
  if (exitCode !== 0) throw new NoReleaseError(`${url} cannot be cloned: ${stderr.trim()}.`, HINT);

  const { stdout } = await runProgram('git', ['-C', cloneFolder, 'rev-parse', 'HEAD']);
  return { ...releaseInFolder(cloneFolder), checksumSentence: `commit ${stdout.trim()}` };
}

const HINT =
  'Name a source: OWNER/REPOSITORY, a tarball, a folder, or a git URL. Nothing was changed.';

const releaseError = (reason: string): DeployError =>
  new DeployError({ code: 'E_RELEASE', message: `${reason}.`, hint: HINT });
