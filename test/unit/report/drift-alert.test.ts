import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { makeProblem } from '#deploy/base/error.ts';
import type { Deviation } from '#deploy/planner/verify/deviation.ts';
import { createGitHubClient, type GitHub } from '#deploy/remote/github/client.ts';
import { syncIssue } from '#deploy/remote/github/comments-and-issues.ts';
import { driftFailures, driftIssueWithAlert } from '#deploy/report/drift-alert.ts';
import { driftIssueHtmlMarker } from '#deploy/report/drift-issue.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { GitHubServer } from '../../github/server.ts';
import { report } from './sample.ts';

let api: GitHubServer;
let github: GitHub;

beforeEach(async () => {
  api = await GitHubServer.start();
  github = createGitHubClient({ token: 'token', repository: 'acme/infra', apiUrl: api.url });
});

afterEach(() => api.stop());

const finding = (
  kind: Deviation['kind'],
  severity: Deviation['severity'],
  host = '10.0.0.1',
): Deviation => ({
  kind,
  severity,
  node: `${host}/starrocks-be`,
  expected: 'this',
  found: 'that',
  hint: '',
});
const [dead, filling, full] = [
  finding('dead', 'error'),
  finding('disk-full', 'warning'),
  finding('disk-full', 'error'),
];

const seeing = (...findings: Deviation[]): RunReport =>
  report({ mode: 'drift', outcome: 'differs', steps: [], hosts: [], problems: [], findings });

const check = (found: RunReport, client = github) =>
  syncIssue(
    client,
    driftIssueHtmlMarker(found.cluster),
    before =>
      driftIssueWithAlert(found, before, ['olga', 'renovate[bot]', 'omar'], '2026-01-01T00:00:00Z'),
    'over',
  );

/** Returns the number of comments after each check. */
async function commentsAfter(...checks: RunReport[]): Promise<number[]> {
  const counts: number[] = [];
  for (const found of checks) {
    await check(found);
    counts.push(api.comments.length);
  }
  return counts;
}

describe('the comment on the drift issue', () => {
  it('mentions the operators once for each new failure, and again if one returns', async () => {
    expect(
      await commentsAfter(
        seeing(dead),
        seeing(dead),
        seeing(dead, full),
        seeing(full),
        seeing(dead, full),
      ),
    ).toEqual([1, 1, 2, 2, 3]);
    expect(api.comments[1]?.body).toMatch(
      /1 new failure\.\*\* @olga @omar\n\n- 10\.0\.0\.1\/starrocks-be: disk-full[^\n]*\n\n/,
    );
  });

  it('is written once for a missed restart window, and not for a change that still waits', async () => {
    const waiting = (code: `E_${string}`): RunReport => ({
      ...seeing(),
      waiting: [makeProblem({ code, host: '10.0.0.1', message: 'This has to restart.', hint: '' })],
    });
    const missed = waiting('E_WINDOW_MISSED');

    expect(await commentsAfter(waiting('E_WINDOW'), missed, missed)).toEqual([0, 1, 1]);
    expect(api.comments[0]?.body).toMatch(/@olga @omar.*This has to restart/s);
  });

  it('is not written for a warning, until that becomes a failure', async () => {
    expect(await commentsAfter(seeing(filling), seeing(full))).toEqual([0, 1]);
  });

  it('is not repeated after a check that could not read the failing fact', async () => {
    expect(
      await commentsAfter(seeing(full), seeing(finding('health-unread', 'warning')), seeing(full)),
    ).toEqual([1, 1, 1]);
  });

  it('tells of a check that failed, which leaves the list of differences alone', async () => {
    const failed: RunReport = {
      ...seeing(),
      outcome: 'failed',
      problems: [makeProblem({ code: 'E_PASSWORD_WRONG', message: 'Wrong.', hint: '' })],
    };
    expect(await commentsAfter(seeing(dead), failed, failed)).toEqual([1, 2, 2]);
    expect(api.issues[0]?.body).toContain('dead: expected');
    expect(await commentsAfter(seeing(dead))).toEqual([2]);
  });

  it('is written by the next check if GitHub has refused it', async () => {
    const post: GitHub['post'] = (path, body) =>
      path.endsWith('/comments') ? Promise.reject(new Error('down')) : github.post(path, body);
    await expect(check(seeing(dead), { ...github, post })).rejects.toThrow('down');
    expect(await commentsAfter(seeing(dead))).toEqual([1]);
  });

  it("is one for 2,000 dead nodes, within GitHub's limits", async () => {
    const all = seeing(
      ...Array.from({ length: 2000 }, (_, at) => ({
        ...finding('dead', 'error', `10.0.${at >> 8}.${at & 255}`),
        found: `no. ${at}`,
      })),
    );
    expect(await commentsAfter(all, all)).toEqual([1, 1]);
  });
});

it('an upgrade that awaits its deploy is no failure, but a dead node beside it is', () => {
  const step = {
    title: 'upgrade',
    host: '10.0.0.1',
    service: null,
    reason: '',
    outcome: 'planned',
    started: null,
    ended: null,
  } as const;
  expect(
    driftFailures({ ...seeing(finding('wrong-version', 'error'), dead), steps: [step] }),
  ).toMatchObject([{ stableId: 'dead' }]);
});
