import { createHash } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { GitData } from './git-data.ts';
import { RepositorySettings } from './settings.ts';

export interface StoredComment {
  id: number;
  issue: number;
  body: string;
  user: { login: string; type: string };
}

export interface StoredIssue {
  number: number;
  title: string;
  body: string;
  state: 'open' | 'closed';
  user: { login: string; type: string };
  labels: { name: string }[];
  pull_request?: { url: string };
}

export interface StoredRun {
  /** Such as `deploy.yml`. */
  readonly workflow: string;
  readonly head_sha: string;
  readonly conclusion: 'success' | 'failure' | null;
  readonly jobs?: readonly StoredJob[];
}

export interface StoredJob {
  readonly name: string;
  readonly conclusion: string;
  readonly steps: readonly { readonly name: string; readonly conclusion: string }[];
}

const BOT = { login: 'github-actions[bot]', type: 'Bot' };
/** GitHub's own limit; longer bodies are refused as a whole. */
const BODY_LIMIT = 65_536;

interface Answer {
  readonly status: number;
  readonly value: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

/** GitHub's REST as far as comments and issues go, on this machine. It says what a workflow's token would hear. */
export class GitHubServer {
  readonly comments: StoredComment[] = [];
  readonly issues: StoredIssue[] = [];
  readonly git = new GitData();
  /** Files of the latest release, by name. */
  readonly assets = new Map<string, Buffer>();
  /** The release that was made, as GitHub was told of it. */
  readonly release: Record<string, unknown> = {};
  /** `POST issues/7/comments` … in order, without those that only read. */
  readonly changes: string[] = [];
  /** A fork's token: it may read and nothing else. */
  readOnly = false;
  /** A token without push access: labels of a new issue are left out without a word. */
  dropsLabels = false;
  /** Issues are switched off in the repository's settings. Pull requests keep their comments. */
  issuesOff = false;
  /** Answers that the next requests get instead of their own. */
  readonly instead: Answer[] = [];
  /** Number of a pull request → its newest commit. */
  readonly heads = new Map<number, string>();
  /** Commit at the head of main. */
  main: () => string | null = () => null;
  /** The runs of workflows on main, the oldest first. */
  runs: StoredRun[] = [];
  readonly settings = new RepositorySettings();
  /** Questions of any kind. */
  requests = 0;
  readonly #server: Server;
  readonly #releasesByPath = new Map<string, object>();
  #next = 1;

  private constructor() {
    this.#server = createServer((request, response) => void this.#answer(request, response));
  }

  static async start(): Promise<GitHubServer> {
    const server = new GitHubServer();
    await new Promise<void>(done => server.#server.listen(0, '127.0.0.1', done));
    return server;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Publishes the checksum of a program, as a release of this project has it. */
  publishProgram(repository: string, version: string, program: string): void {
    const name = `${repository}/${version}/SHA256SUMS`;
    this.assets.set(
      name,
      Buffer.from(`${createHash('sha256').update(program).digest('hex')}  starrocks-ha.cjs\n`),
    );
    const assets = [{ name: 'SHA256SUMS', url: `${this.url}/assets/${name}` }];
    this.#releasesByPath.set(`/repos/${repository}/releases/tags/v${version}`, {
      tag_name: `v${version}`,
      assets,
    });
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise(done => this.#server.close(done));
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const url = new URL(request.url ?? '/', 'http://localhost');
    if (url.pathname === '/uploads') {
      this.assets.set(url.searchParams.get('name') ?? '', Buffer.concat(chunks));
      return void response.writeHead(201).end('{}');
    }
    const body = chunks.length === 0 ? {} : JSON.parse(Buffer.concat(chunks).toString('utf8'));
    const name = url.pathname.replace('/assets/', '');
    const asset = this.assets.get(name);
    if (asset !== undefined) return void response.writeHead(200).end(asset);
    const answer = this.instead.shift() ?? this.#route(request.method ?? 'GET', url, body);
    const headers = { 'content-type': 'application/json', ...answer.headers };
    response.writeHead(answer.status, headers).end(JSON.stringify(answer.value));
  }

  #route(method: string, url: URL, body: Record<string, unknown>): Answer {
    this.requests += 1;
    const path = url.pathname.replace(/^\/repos\/[^/]+\/[^/]+\//, '');
    if (url.pathname === '/user') return refused('Resource not accessible by integration');
    if (this.issuesOff && path === 'issues') {
      return { status: 410, value: { message: 'Issues has been disabled in this repository.' } };
    }
    if (method === 'POST' && path === 'pulls' && !this.settings.workflowsMayOpenPullRequests)
      return refused('GitHub Actions is not permitted to create or approve pull requests.');
    if (method !== 'GET') {
      if (this.readOnly) return refused('Resource not accessible by integration');
      if (String(body['body'] ?? '').length > BODY_LIMIT) {
        return {
          status: 422,
          value: { message: 'Validation Failed: body is too long (maximum is 65536 characters)' },
        };
      }
      this.changes.push(`${method} ${path}`);
    }
    const tagged = this.#releasesByPath.get(url.pathname);
    if (tagged !== undefined) return { status: 200, value: tagged };
    if (path === 'releases/latest') return { status: 200, value: this.#latest() };
    if (path === 'releases' || path === 'releases/1') {
      Object.assign(this.release, body);
      return {
        status: method === 'POST' ? 201 : 200,
        value: { id: 1, upload_url: `${this.url}/uploads{?name,label}` },
      };
    }
    const git = this.git.answer(method, path, url.searchParams, body);
    if (git !== null) return git;
    const comments = /^issues\/(\d+)\/comments$/.exec(path);
    if (comments !== null) return this.#comments(method, Number(comments[1]), url, body);
    const comment = /^issues\/comments\/(\d+)$/.exec(path);
    if (comment !== null)
      return changed(
        this.comments.find(one => one.id === Number(comment[1])),
        body,
      );
    const pull = /^pulls\/(\d+)$/.exec(path);
    const sha = pull === null ? undefined : this.heads.get(Number(pull[1]));
    if (sha !== undefined) return { status: 200, value: { head: { sha } } };
    const main = path === 'git/ref/heads/main' ? this.main() : null;
    if (main !== null)
      return {
        status: 200,
        value: { ref: 'refs/heads/main', object: { type: 'commit', sha: main } },
      };
    const workflow = /^actions\/workflows\/([^/]+)\/runs$/.exec(path)?.[1];
    if (workflow !== undefined)
      return { status: 200, value: { workflow_runs: this.#runsOf(workflow, url) } };
    const run = this.runs[Number(/^actions\/runs\/(\d+)\/jobs$/.exec(path)?.[1])];
    if (run !== undefined) return { status: 200, value: { jobs: run.jobs ?? [] } };
    const setting = this.settings.answer(path);
    if (setting !== null) return setting;
    const labels = /^issues\/(\d+)\/labels$/.exec(path);
    if (labels !== null) return this.#label(Number(labels[1]), body);
    if (path === 'issues') return this.#issues(method, url, body);
    const issue = /^issues\/(\d+)$/.exec(path);
    if (issue !== null)
      return changed(
        this.issues.find(one => one.number === Number(issue[1])),
        body,
      );
    return { status: 404, value: { message: 'Not Found' } };
  }

  #runsOf(workflow: string, { searchParams }: URL) {
    const status = searchParams.get('status');
    return this.runs
      .map((run, id) => ({ ...run, id }))
      .filter(run => run.workflow === workflow && (status === null || run.conclusion === status))
      .toReversed()
      .slice(0, Number(searchParams.get('per_page') ?? 30));
  }

  #latest() {
    const assets = [...this.assets.keys()].map(name => ({
      name,
      url: `${this.url}/assets/${name}`,
    }));
    return { tag_name: 'v9.9.9', assets };
  }

  #comments(method: string, issue: number, url: URL, body: Record<string, unknown>) {
    if (method === 'GET') {
      return paged(
        this.comments.filter(one => one.issue === issue),
        url,
      );
    }
    const comment = { id: this.#next++, issue, body: String(body['body']), user: BOT };
    this.comments.push(comment);
    return { status: 201, value: comment };
  }

  #label(issue: number, body: Record<string, unknown>): { status: number; value: unknown } {
    const there = this.issues.find(one => one.number === issue);
    if (there === undefined) return { status: 404, value: { message: 'Not Found' } };
    there.labels.push(...labelsOf(body));
    return { status: 200, value: there.labels };
  }

  #issues(method: string, url: URL, body: Record<string, unknown>) {
    if (method === 'GET') {
      const state = url.searchParams.get('state');
      const label = url.searchParams.get('labels');
      const creator = url.searchParams.get('creator');
      return paged(
        this.issues
          .filter(one => state === 'all' || one.state === (state ?? 'open'))
          .filter(one => label === null || one.labels.some(({ name }) => name === label))
          .filter(one => creator === null || one.user.login === creator),
        url,
      );
    }
    const issue: StoredIssue = {
      number: this.#next++,
      title: String(body['title']),
      body: String(body['body']),
      state: 'open',
      user: BOT,
      labels: this.dropsLabels ? [] : labelsOf(body),
    };
    this.issues.push(issue);
    return { status: 201, value: issue };
  }
}

const labelsOf = (body: Record<string, unknown>): { name: string }[] =>
  Array.isArray(body['labels']) ? body['labels'].map(name => ({ name: String(name) })) : [];

const refused = (message: string) => ({ status: 403, value: { message } });

function changed(
  thing: object | undefined,
  body: Record<string, unknown>,
): { status: number; value: unknown } {
  if (thing === undefined) return { status: 404, value: { message: 'Not Found' } };
  Object.assign(thing, body);
  return { status: 200, value: thing };
}

function paged(all: readonly unknown[], url: URL): { status: number; value: unknown } {
  const per = Number(url.searchParams.get('per_page') ?? 30);
  const page = Number(url.searchParams.get('page') ?? 1);
  return { status: 200, value: all.slice((page - 1) * per, page * per) };
}
