import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { HttpClient } from '@actions/http-client';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import type { ProcessEnvironment } from './client.ts';
import { apiUrlOfServer, defaultGitHubServer, tokenForServer } from './server.ts';

interface ReleaseAnswer {
  readonly tag_name: string;
  readonly assets: readonly { readonly name: string; readonly url: string }[];
}

export interface ReleaseLocation {
  /** `github.com`, or an Enterprise Server. */
  readonly host: string;
  /** `owner/name` */
  readonly repository: string;
  /** null for the latest release */
  readonly tag: string | null;
}

/** Reads `[HOST/]OWNER/REPOSITORY[@TAG]`; null for any other text. */
export function parseReleaseLocation(
  source: string,
  env: ProcessEnvironment,
): ReleaseLocation | null {
  const match = /^(?:([\w-]+(?:\.[\w-]+)+(?::\d+)?)\/)?(\w[\w.-]*\/[\w.-]+)(?:@([\w.+-]+))?$/.exec(
    source,
  );
  if (match === null) return null;

  const [, host = defaultGitHubServer(env), repository = '', tag = null] = match;
  return { host, repository, tag };
}

/** Returns the digest of a file in the text of a SHA256SUMS, in lower case; null if it has none. */
export function digestInChecksums(sums: string, name: string): string | null {
  const line = sums.split('\n').find(entry => entry.trim().split(/\s+\*?/)[1] === name);
  return /^[0-9a-f]{64}/i.exec(line?.trim() ?? '')?.[0].toLowerCase() ?? null;
}

/**
 * Downloads the package of a GitHub release into `folder`. A public repository needs no token.
 * @returns the path of the package, and the text of SHA256SUMS
 * @throws NoReleaseError
 */
export async function downloadRelease(
  location: ReleaseLocation,
  folder: string,
  env: ProcessEnvironment,
): Promise<{ tarballPath: string; checksumsText: string }> {
  const download = await openRelease(location, env, 60_000);
  const sums = await download(...CHECKSUMS);
  const packed = await download('package', /^starrocks-ha-[\w.-]+\.tgz$/);

  const tarball = join(folder, packed.name);
  writeFileSync(tarball, packed.bytes);
  return { tarballPath: tarball, checksumsText: sums.bytes.toString() };
}

/** Returns the SHA256SUMS of a release. A review goes on without it, so this gives up early. @throws NoReleaseError */
export async function fetchChecksums(
  location: ReleaseLocation,
  env: ProcessEnvironment,
): Promise<string> {
  const download = await openRelease(location, env, 10_000);
  return (await download(...CHECKSUMS)).bytes.toString();
}

const CHECKSUMS = ['SHA256SUMS', /^SHA256SUMS$/] as const;

type DownloadAsset = (
  description: string,
  namePattern: RegExp,
) => Promise<{ readonly name: string; readonly bytes: Buffer }>;

async function openRelease(
  { host, repository, tag }: ReleaseLocation,
  env: ProcessEnvironment,
  timeoutMs: number,
): Promise<DownloadAsset> {
  const token = tokenForServer(host, env);
  const client = new HttpClient('starrocks-ha', [], {
    allowRetries: true,
    maxRetries: 3,
    socketTimeout: timeoutMs,
  });

  const get = async (url: string, accept: string): Promise<Buffer> => {
    const headers = { Accept: accept, ...(token ? { Authorization: `Bearer ${token}` } : {}) };
    const answer = await client.get(url, headers).catch(error => {
      throw noReleaseError(
        `${url} cannot be reached: ${error instanceof Error ? error.message : error}`,
      );
    });

    const { statusCode } = answer.message;
    if (statusCode === 404) {
      throw noReleaseError(
        `${host} shows ${tag === null ? 'no release' : `no release ${tag}`} of ${repository}`,
      );
    }
    if (statusCode !== 200) throw noReleaseError(`GitHub answered ${url} with ${statusCode}`);
    return (await answer.readBodyBuffer?.()) ?? Buffer.alloc(0);
  };

  const path = `${apiUrlOfServer(host, env)}/repos/${repository}/releases/${tag === null ? 'latest' : `tags/${tag}`}`;
  const release = parseJson((await get(path, 'application/vnd.github+json')).toString()) as
    | ReleaseAnswer
    | undefined;
  // The login page of a proxy also comes with 200.
  if (!Array.isArray(release?.assets))
    throw noReleaseError(`${path} did not answer with a release`);

  return async (description, namePattern) => {
    const asset = release.assets.find(({ name }) => namePattern.test(name));
    if (asset === undefined)
      throw noReleaseError(
        `The release ${release.tag_name} of ${repository} has no ${description}`,
      );
    return { name: asset.name, bytes: await get(asset.url, 'application/octet-stream') };
  };
}

/** Tells the user how to name the GitHub repository from which updates of this tool are downloaded. */
export const RELEASE_SOURCE_HINT = `Set it once: ${quoteCommand('update github.com/OWNER/REPOSITORY')}.`;

/**
 * A release of this tool could not be found or downloaded. A release that was downloaded but is invalid gives another
 * error.
 */
export class NoReleaseError extends DeployError {
  constructor(message: string, hint: string) {
    super({ code: 'E_RELEASE', message, hint });
  }
}

const noReleaseError = (reason: string): NoReleaseError =>
  new NoReleaseError(
    `${reason}.`,
    `${RELEASE_SOURCE_HINT} The URL of a git repository gives its newest commit. A private repository needs a token in GH_TOKEN.`,
  );
