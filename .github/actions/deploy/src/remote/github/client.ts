import { setTimeout } from 'node:timers/promises';
import { HttpClient } from '@actions/http-client';
import { BearerCredentialHandler } from '@actions/http-client/lib/auth';
import { DeployError, nullOnDeployError } from '../../base/error.ts';

/** GitHub's REST API for one repository. Requests go through the proxy that the runner's environment names. */
export interface GitHub {
  get<T>(path: string): Promise<T>;
  /** Returns null if there is no such thing. */
  find<T>(path: string): Promise<T | null>;
  /** Reads every page of a list, up to 30. */
  list<T>(path: string): Promise<T[]>;
  post<T>(path: string, body: unknown): Promise<T>;
  patch<T>(path: string, body: unknown): Promise<T>;
}

/** The type of process.env. */
export type ProcessEnvironment = Readonly<Record<string, string | undefined>>;

/** Returns the URL of the API, which differs on GitHub Enterprise Server. */
export const gitHubApiUrl = (env: ProcessEnvironment): string =>
  env['GITHUB_API_URL'] ?? 'https://api.github.com';

export interface GitHubAccess {
  readonly token: string;
  /** `owner/name` */
  readonly repository: string;
  /** The result of `gitHubApiUrl`. */
  readonly apiUrl: string;
  /** Replaces the function that sleeps until a rate limit ends. */
  readonly sleep?: (seconds: number) => Promise<void>;
}

const PER_PAGE = 100;
/** Lists are cut off after this many pages. */
const MAX_PAGES = 30;
/**
 * How many seconds one client may spend waiting for GitHub's rate limits in total. It must stay well below ten minutes,
 * the shortest timeout of a workflow job that uses a client.
 */
const MAX_RATE_LIMIT_WAIT_SECONDS = 300;

interface GitHubRefusal {
  /** The request's method and path, such as `POST issues/7/comments`. */
  readonly methodAndPath: string;
  /** null if there was no answer. */
  readonly status: number | null;
  /** GitHub's own words. */
  readonly gitHubMessage: string;
  /** If a rate limit lasts too long to wait for, the minutes until it ends; otherwise null. */
  readonly rateLimitMinutes: number | null;
}

/** A request to GitHub's API failed. The message quotes GitHub's answer. */
export class GitHubError extends DeployError {
  /** null if there was no answer. */
  readonly status: number | null;

  constructor(refusal: GitHubRefusal) {
    const { methodAndPath, status, gitHubMessage } = refusal;
    super({
      code: isForbidden(refusal) ? 'E_GITHUB_FORBIDDEN' : 'E_GITHUB',
      step: 'github',
      message: `GitHub answered ${methodAndPath} with ${status ?? 'nothing'}: ${gitHubMessage.slice(0, 300).replace(/\.$/, '')}.`,
      hint: hintFor(refusal),
    });
    this.status = status;
  }
}

const isForbidden = ({ status, rateLimitMinutes }: GitHubRefusal): boolean =>
  rateLimitMinutes === null && (status === 401 || status === 403 || status === 404);

function hintFor(refusal: GitHubRefusal): string {
  if (refusal.rateLimitMinutes !== null) {
    return `This is a rate limit, not a missing permission. Run it again in ${refusal.rateLimitMinutes} min.`;
  }
  if (refusal.status === 410)
    return "Switch Issues on in the repository's settings, under General, Features.";
  if (isForbidden(refusal)) {
    return "Give the job the permission that the workflow's file names; a fork's token has none.";
  }
  return 'Run it again. If it fails again, check whether GitHub has an outage.';
}

/** Returns a client whose methods wait for the end of a rate limit, and throw GitHubError. */
export function createGitHubClient({
  token,
  repository,
  apiUrl,
  sleep = announceAndWait,
}: GitHubAccess): GitHub {
  const client = new HttpClient('starrocks-ha', [new BearerCredentialHandler(token)], {
    allowRetries: true,
    maxRetries: 3,
    headers: {
      Accept: 'application/vnd.github+json',
      'Content-Type': 'application/json',
      'X-GitHub-Api-Version': '2022-11-28',
    },
    socketTimeout: 30_000,
  });
  const url = (path: string) =>
    path.startsWith('/') ? `${apiUrl}${path}` : `${apiUrl}/repos/${repository}/${path}`;
  const waitForRateLimit = rateLimitWaiter(sleep);

  const request = async <T>(verb: string, path: string, body?: unknown): Promise<T> => {
    const methodAndPath = `${verb} ${path}`;

    for (;;) {
      const answer = await send(client, verb, url(path), body).catch(error => {
        throw new GitHubError({
          methodAndPath,
          status: null,
          gitHubMessage: String(error),
          rateLimitMinutes: null,
        });
      });
      const { status } = answer;
      if (status >= 200 && status < 300) return answer.body as T;

      const gitHubMessage = errorMessageOf(answer);
      const waitSeconds = rateLimitWaitSeconds({ ...answer, gitHubMessage }, Date.now());
      const hasWaited = waitSeconds !== null && (await waitForRateLimit(waitSeconds));
      if (hasWaited) continue;

      const rateLimitMinutes = waitSeconds === null ? null : Math.ceil(waitSeconds / 60);
      throw new GitHubError({ methodAndPath, status, gitHubMessage, rateLimitMinutes });
    }
  };
  const get = <T>(path: string) => request<T>('GET', path);

  return {
    get,
    find: <T>(path: string) =>
      get<T>(path).catch(error => {
        if (error instanceof GitHubError && error.status === 404) return null;
        throw error;
      }),
    list: async <T>(path: string) => {
      const items: T[] = [];
      for (let page = 1; page <= MAX_PAGES; page += 1) {
        const pageItems = await get<T[]>(
          `${path}${path.includes('?') ? '&' : '?'}per_page=${PER_PAGE}&page=${page}`,
        );
        items.push(...pageItems);
        if (pageItems.length < PER_PAGE) break;
      }
      return items;
    },
    post: (path, body) => request('POST', path, body),
    patch: (path, body) => request('PATCH', path, body),
  };
}

/**
 * Returns a function that waits for a rate limit to end and returns true. That function returns false at once if all
 * waits together would exceed MAX_RATE_LIMIT_WAIT_SECONDS.
 */
function rateLimitWaiter(
  sleep: (seconds: number) => Promise<void>,
): (seconds: number) => Promise<boolean> {
  let secondsLeft = MAX_RATE_LIMIT_WAIT_SECONDS;
  let currentWait: Promise<void> | null = null;

  return async seconds => {
    // Parallel requests meet the same limit and share one wait.
    if (currentWait === null) {
      if (seconds > secondsLeft) return false;

      secondsLeft -= seconds;
      currentWait = sleep(seconds).finally(() => {
        currentWait = null;
      });
    }

    await currentWait;
    return true;
  };
}

async function announceAndWait(seconds: number): Promise<void> {
  process.stderr.write(`GitHub's rate limit is reached. Trying again in ${seconds} s.\n`);
  await setTimeout(seconds * 1000);
}

interface Answer {
  readonly status: number;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** The parsed JSON, or the raw text if it is not JSON. */
  readonly body: unknown;
}

async function send(client: HttpClient, verb: string, url: string, body: unknown): Promise<Answer> {
  const response = await client.request(
    verb,
    url,
    body === undefined ? null : JSON.stringify(body),
  );
  const text = await response.readBody();
  const { statusCode: status = 0, headers } = response.message;
  return { status, headers, body: parseJsonOrKeepText(text) };
}

function parseJsonOrKeepText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** Returns the message and the errors that explain it: `Validation Failed: body is too long`. */
function errorMessageOf({ body }: Answer): string {
  if (typeof body !== 'object' || body === null) return String(body);

  const { message, errors } = body as { readonly message?: unknown; readonly errors?: unknown };
  const reasons = (Array.isArray(errors) ? errors : []).map(error =>
    String(error?.message ?? error?.code ?? error),
  );
  return [String(message ?? 'no reason given'), ...reasons].join(': ');
}

/** The account that wrote a comment or an issue. */
export interface GitHubAuthor {
  readonly login: string;
  readonly type: string;
}

/**
 * Returns the GitHub account that the client's token belongs to; null for a workflow's token, which may not look it up.
 */
export const fetchTokenAccount = (github: GitHub): Promise<GitHubAuthor | null> =>
  nullOnDeployError(github.get<GitHubAuthor>('/user'));

/**
 * Returns a test for whether a comment or issue was written by this tool's account. The hidden marker in our texts is
 * no proof, because anybody can copy it.
 * @param account null for a workflow's token, for which any bot counts as ours
 */
export const matchesOwnGitHubAccount =
  (account: GitHubAuthor | null) =>
  (author: GitHubAuthor | null): boolean =>
    author !== null && (account === null ? author.type === 'Bot' : author.login === account.login);

interface RefusedResponse {
  readonly status: number;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** GitHub's own words. */
  readonly gitHubMessage: string;
}

/** How many seconds to wait after a rate limit if GitHub's response does not say when the limit ends. */
const DEFAULT_WAIT_SECONDS = 60;

/**
 * Returns how many seconds to wait before a rate-limited request is sent again; null if GitHub refused it for another
 * reason. The status alone does not tell, because 403 also means a missing permission:
 * https://docs.github.com/en/rest/using-the-rest-api/rate-limits-for-the-rest-api
 * @param now milliseconds since 1970
 */
function rateLimitWaitSeconds(
  { status, headers, gitHubMessage }: RefusedResponse,
  now: number,
): number | null {
  if (status !== 403 && status !== 429) return null;

  const retryAfter = integerHeader(headers['retry-after']);
  if (retryAfter !== null) return Math.max(1, retryAfter);

  if (headers['x-ratelimit-remaining'] === '0') {
    const reset = integerHeader(headers['x-ratelimit-reset']);
    // Wait one extra second, because the rate limit still applies during the second that the reset time names.
    return reset === null ? DEFAULT_WAIT_SECONDS : Math.max(1, Math.ceil(reset - now / 1000) + 1);
  }

  return status === 429 || /rate limit/i.test(gitHubMessage) ? DEFAULT_WAIT_SECONDS : null;
}

const integerHeader = (header: string | string[] | undefined): number | null =>
  typeof header === 'string' && /^\d+$/.test(header) ? Number(header) : null;
