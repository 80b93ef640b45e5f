/** Chooses the GitHub server, the URL of its API, and the token that it may receive. */
import { HttpClient } from '@actions/http-client';
import { isSecretGiven, readSecret } from '../../base/secret-sources.ts';
import type { ProcessEnvironment } from './client.ts';

const GITHUB = 'github.com';

/** GitHub's own servers: github.com, and those of companies below ghe.com. */
export const isHostedByGitHub = (host: string): boolean =>
  host === GITHUB || host.endsWith('.ghe.com');

/**
 * Returns the host of a git URL such as `git@ghe.example:acme/infra.git`; null for a folder of this machine.
 * https URLs keep their port, because the API has the same.
 */
export function gitUrlHost(url: string): string | null {
  const text = url.trim().replace(/^git\+/, '');
  const [, scheme, ofUrl] = /^(https?|ssh|git):\/\/(?:[^/@]*@)?([^/]+)\//i.exec(text) ?? [];
  const authority = ofUrl ?? /^(?:[^/@:]+@)?([^/:]{2,}):(?!\/\/)/.exec(text)?.[1];
  if (authority === undefined) return null;

  const keepsPort = /^http/i.test(scheme ?? '');
  const host = (keepsPort ? authority : authority.replace(/:\d+$/, '')).toLowerCase();
  return /^(www|ssh)\.github\.com$/.test(host) ? GITHUB : host;
}

/** Returns the repository of a git URL, `owner/name`; null where there is none. */
export const gitUrlRepository = (url: string): string | null =>
  /[/:]([^/:]+\/[^/]+?)(?:\.git)?\/?$/.exec(url.trim())?.[1] ?? null;

/** Returns the server on which this workflow runs; null in a terminal. */
const serverOfRun = (env: ProcessEnvironment): string | null => {
  const url = env['GITHUB_SERVER_URL'];
  return url ? gitUrlHost(`${url}/`) : null;
};

/** Returns the server for an `OWNER/REPOSITORY` that names no host. */
export const defaultGitHubServer = (env: ProcessEnvironment): string => serverOfRun(env) ?? GITHUB;

export function apiUrlOfServer(host: string, env: ProcessEnvironment): string {
  const ownServer = serverOfRun(env);
  const ownApiUrl = env['GITHUB_API_URL'];
  if (ownApiUrl && (ownServer === null || ownServer === host)) return ownApiUrl;

  if (isHostedByGitHub(host)) return `https://api.${host}`;
  return `https://${host}/api/v3`;
}

/**
 * Returns the token to send to a GitHub server, from the environment. Inside a workflow, GH_TOKEN and GITHUB_TOKEN go
 * only to the workflow's own server. For an Enterprise Server, the variables that the `gh` CLI uses come first (`gh
 * help environment`).
 * @throws DeployError E_SECRET_MISSING
 */
export function tokenForServer(host: string, env: ProcessEnvironment): string | null {
  const ownServer = serverOfRun(env);
  const variable = [
    ...(isHostedByGitHub(host) ? [] : ['GH_ENTERPRISE_TOKEN', 'GITHUB_ENTERPRISE_TOKEN']),
    ...(ownServer === null || ownServer === host ? ['GH_TOKEN', 'GITHUB_TOKEN'] : []),
  ].find(name => isSecretGiven(name, env));
  return variable === undefined ? null : readSecret(variable, env);
}

/** Returns a shell command that exports the `gh` CLI's token for this server in the variable that this tool reads. */
export const ghTokenExportShellCommand = (host: string): string =>
  isHostedByGitHub(host)
    ? 'export GH_TOKEN="$(gh auth token)"'
    : `export GH_ENTERPRISE_TOKEN="$(gh auth token --hostname ${host})"`;

/**
 * Checks whether a server is GitHub, without sending a token, so that GitLab and others never receive one. An
 * Enterprise Server has the path /meta, and answers 401 there in private mode.
 */
export async function isGitHubServer(host: string, env: ProcessEnvironment): Promise<boolean> {
  const api = apiUrlOfServer(host, env);
  if (isHostedByGitHub(host) || api === env['GITHUB_API_URL']) return true;

  const client = new HttpClient('starrocks-ha', [], { socketTimeout: 10_000 });
  const answer = await client.get(`${api}/meta`).catch(() => null);
  answer?.message.resume();

  return answer !== null && [200, 401, 403].includes(answer.message.statusCode ?? 0);
}
