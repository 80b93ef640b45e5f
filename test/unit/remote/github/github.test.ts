import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { DeployError } from '#deploy/base/error.ts';
import { createGitHubClient, type GitHub } from '#deploy/remote/github/client.ts';
import { syncIssue, upsertComment } from '#deploy/remote/github/comments-and-issues.ts';
import { GitHubServer } from '../../../github/server.ts';

let server: GitHubServer;
let github: GitHub;
/** Seconds, in order. */
let waited: number[];

beforeEach(async () => {
  server = await GitHubServer.start();
  waited = [];
  const sleep = async (seconds: number) => void waited.push(seconds);
  github = createGitHubClient({
    token: 'marked-token',
    repository: 'acme/infra',
    apiUrl: server.url,
    sleep,
  });
});

afterEach(() => server.stop());

const marker = '<!-- starrocks-ha:plan analytics -->';
const body = (text: string) => `${marker}\n${text}`;
const bot = { login: 'github-actions[bot]', type: 'Bot' };

describe('the plan comment on a pull request', () => {
  it('is created once and then updated in place', async () => {
    expect(await upsertComment(github, 7, marker, body('one'))).toBe('created');
    expect(await upsertComment(github, 7, marker, body('two'))).toBe('updated');
    expect(await upsertComment(github, 7, marker, body('two'))).toBe('unchanged');
    expect(server.comments.map(comment => comment.body)).toEqual([body('two')]);
    expect(server.changes).toEqual(['POST issues/7/comments', 'PATCH issues/comments/1']);
  });

  it('is found among hundreds of other comments', async () => {
    for (let id = 1000; id < 1250; id += 1)
      server.comments.push({ id, issue: 7, body: 'hello', user: bot });
    server.comments.push({ id: 2000, issue: 7, body: body('old'), user: bot });
    expect(await upsertComment(github, 7, marker, body('new'))).toBe('updated');
    expect(server.changes).toEqual(['PATCH issues/comments/2000']);
  });

  it("never overwrites somebody else's comment, even if that contains the marker", async () => {
    server.comments.push({
      id: 50,
      issue: 7,
      body: body('forged'),
      user: { login: 'mallory', type: 'User' },
    });
    server.comments.push({ id: 51, issue: 7, body: `> ${body('quoted')}`, user: bot });
    expect(await upsertComment(github, 7, marker, body('true'))).toBe('created');
    expect(server.comments.map(comment => comment.body)).toEqual([
      body('forged'),
      `> ${body('quoted')}`,
      body('true'),
    ]);
  });

  it("is not written with a fork’s read-only token, and the error quotes GitHub's reason", async () => {
    server.readOnly = true;
    expect(await problemOf(upsertComment(github, 7, marker, body('one')))).toMatchObject({
      code: 'E_GITHUB_FORBIDDEN',
      message: expect.stringContaining('Resource not accessible by integration'),
    });
    expect(server.comments).toEqual([]);
  });

  it('causes E_OLD_PLAN if it shows an outdated plan and cannot be updated', async () => {
    await upsertComment(github, 7, marker, body('one'));
    server.readOnly = true;
    expect(await upsertComment(github, 7, marker, body('one'))).toBe('unchanged');
    expect(await problemOf(upsertComment(github, 7, marker, body('two')))).toMatchObject({
      code: 'E_OLD_PLAN',
      message: expect.stringMatching(
        /still shows the plan of an earlier commit.+Resource not accessible/,
      ),
    });
  });

  it('is reported as possibly outdated if GitHub fails to list the comments', async () => {
    server.instead.push({ status: 500, value: { message: 'Server Error' } });
    expect(await problemOf(upsertComment(github, 7, marker, body('one')))).toMatchObject({
      code: 'E_OLD_PLAN',
      message: expect.stringMatching(/may still show .+Server Error/),
    });
  });
});

describe("the GitHub issue that reports a cluster's drift", () => {
  const drift = '<!-- starrocks-ha:drift analytics -->';
  const text = (what: string) => ({ title: 'analytics differs', body: `${drift}\n${what}` });
  const sync = (wanted: string | null) =>
    syncIssue(github, drift, () => (wanted === null ? null : text(wanted)), 'All is well.');

  it('is opened, updated, closed with a comment and reopened, and never duplicated', async () => {
    expect(await sync(null)).toBe('none');
    expect(await sync('one')).toBe('opened');
    expect(await sync('one')).toBe('unchanged');
    expect(await sync('two')).toBe('updated');
    expect(await sync(null)).toBe('closed');
    expect(await sync(null)).toBe('none');
    expect(await sync('three')).toBe('reopened');
    expect(server.issues.map(({ state, body }) => [state, body])).toEqual([
      ['open', text('three').body],
    ]);
    expect(server.comments.map(comment => comment.body)).toEqual(['All is well.']);
  });

  it("is rewritten by a callback that receives the issue's previous body", async () => {
    await sync('one');
    let before: string | null = null;
    const noted = (said: { readonly body: string } | null) => {
      before = said?.body ?? null;
      return text('two');
    };
    await syncIssue(github, drift, noted, '');
    expect(before).toBe(text('one').body);
  });

  it('is never confused with a pull request or somebody else’s issue', async () => {
    const others = {
      title: 't',
      body: text('x').body,
      state: 'open' as const,
      labels: [{ name: 'starrocks-drift' }],
    };
    server.issues.push({ ...others, number: 90, user: { login: 'mallory', type: 'User' } });
    server.issues.push({ ...others, number: 91, user: bot, pull_request: { url: 'x' } });
    expect(await sync('mine')).toBe('opened');
    expect(server.issues.map(issue => issue.body)).toEqual([
      text('x').body,
      text('x').body,
      text('mine').body,
    ]);
  });
});

describe('the drift issue of a cluster in a busy repository', () => {
  const drift = '<!-- starrocks-ha:drift analytics -->';
  const sync = (what: string) =>
    syncIssue(github, drift, () => ({ title: 't', body: `${drift}\n${what}` }), '');
  const foreign = (user = { login: 'bob', type: 'User' }) =>
    Array.from({ length: 3100 }, (_, at) => ({
      number: 10_000 + at,
      title: 't',
      body: 'hello',
      state: 'open' as const,
      user,
      labels: [],
    }));

  it('is found among thousands of other issues with fewer than six requests', async () => {
    server.issues.push(...foreign());
    expect(await sync('one')).toBe('opened');
    server.requests = 0;
    expect(await sync('two')).toBe('updated');
    expect(server.requests).toBeLessThan(6);
    expect(
      server.issues.filter(issue => issue.body.startsWith(drift)).map(issue => issue.labels),
    ).toEqual([[{ name: 'starrocks-drift' }]]);
  });

  it('is found by its author if its label is missing, and gets the label back', async () => {
    server.issues.push(...foreign());
    server.dropsLabels = true;
    expect(await sync('one')).toBe('opened');
    expect(await sync('two')).toBe('updated');
    expect(
      server.issues.filter(issue => issue.body.startsWith(drift)).map(issue => issue.labels),
    ).toEqual([[{ name: 'starrocks-drift' }]]);
  });
});

const problemOf = (asked: Promise<unknown>) =>
  asked.then(
    () => null,
    error => (error instanceof DeployError ? error.problem : error),
  );

describe('a rate limit', () => {
  const limit = (
    headers: Readonly<Record<string, string>>,
    status = 403,
    message = 'API rate limit exceeded',
  ) => ({
    status,
    headers,
    value: { message },
  });
  const inSeconds = (seconds: number) => String(Math.floor(Date.now() / 1000) + seconds);

  it.each([
    ['names the seconds', limit({ 'retry-after': '7' }), [7, 7]],
    ['answers 429', limit({ 'retry-after': '7' }, 429), [7, 7]],
    ['is over at once', limit({ 'retry-after': '0' }), [1, 1]],
    [
      'has no calls left',
      limit({ 'x-ratelimit-remaining': '0', 'x-ratelimit-reset': inSeconds(90) }),
      [60, 91],
    ],
    ['names no time', limit({}, 403, 'You have exceeded a secondary rate limit.'), [60, 60]],
  ])(
    'that %s is waited for, and the comment is written',
    async (_how, answer, [least = 0, most = 0]) => {
      server.instead.push(answer);
      expect(await upsertComment(github, 7, marker, body('one'))).toBe('created');
      expect(waited).toEqual([
        expect.toSatisfy((seconds: number) => seconds >= least && seconds <= most),
      ]);
    },
  );

  it('on a write request is waited out, and the write then happens once', async () => {
    await upsertComment(github, 7, marker, body('one'));
    server.instead.push(
      { status: 200, value: server.comments },
      refusedUser,
      limit({ 'retry-after': '9' }),
    );
    expect(await upsertComment(github, 7, marker, body('two'))).toBe('updated');
    expect([waited, server.changes]).toEqual([
      [9],
      ['POST issues/7/comments', 'PATCH issues/comments/1'],
    ]);
  });

  it('that lasts over five minutes fails the request, and is not reported as a missing permission', async () => {
    for (let at = 0; at < 9; at += 1) server.instead.push(limit({ 'retry-after': '100' }));
    expect(await problemOf(github.get('pulls/7'))).toMatchSnapshot({ code: 'E_GITHUB' });
    expect(waited).toEqual([100, 100, 100]);
  });

  it('that several requests meet at once is waited for once', async () => {
    const limits = [1, 2, 3].map(() => limit({ 'retry-after': '200' }));
    server.instead.push(...limits);
    const sleep = async (seconds: number) => {
      waited.push(seconds);
      await vi.waitUntil(() => server.instead.length === 0, 10_000);
      // The answers to the others were sent before this one.
      await problemOf(github.get('pulls/7'));
    };
    const limited = createGitHubClient({
      token: 't',
      repository: 'acme/infra',
      apiUrl: server.url,
      sleep,
    });
    const all = await Promise.all(['a', 'b', 'c'].map(path => problemOf(limited.get(path))));
    expect(all.map(problem => problem.message)).toEqual(
      ['a', 'b', 'c'].map(path => `GitHub answered GET ${path} with 404: Not Found.`),
    );
    expect(waited).toEqual([200]);
  });
});

const refusedUser = { status: 403, value: { message: 'Resource not accessible by integration' } };

describe('the error for a request that GitHub refuses', () => {
  it('reports the missing permission, and never contains the token', async () => {
    server.readOnly = true;
    const error = await github
      .post<DeployError>('issues', { title: 't', body: 'b' })
      .catch((one: DeployError) => one);
    expect(error).toBeInstanceOf(DeployError);
    expect(error.problem).toMatchObject({
      code: 'E_GITHUB_FORBIDDEN',
      message: expect.stringContaining('403'),
    });
    expect(JSON.stringify(error.problem)).not.toContain('marked-token');
  });

  it('says so if the body is too long', async () => {
    const error = await github
      .post<DeployError>('issues', { title: 't', body: 'x'.repeat(70_000) })
      .catch((one: DeployError) => one);
    expect(error.problem).toMatchObject({
      code: 'E_GITHUB',
      message: expect.stringContaining('too long'),
    });
  });
});
