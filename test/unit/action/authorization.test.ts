import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { authorizeChange } from '#deploy/action/authorization.ts';
import { isReadOnlyVerb, VERB_NAMES } from '#deploy/base/verbs.ts';
import { parseOperators } from '#deploy/remote/repository/operators.ts';
import { GitHubServer } from '../../github/server.ts';
import { WITH_REVIEWERS } from '../../github/settings.ts';

let api: GitHubServer;

beforeEach(async () => {
  api = await GitHubServer.start();
  api.settings.administrators.add('ada');
  for (const name of ['starrocks-approval', 'starrocks-staging-approval'])
    api.settings.answers.set(`environments/${name}`, WITH_REVIEWERS);
});

afterEach(() => api.stop());

const REFUSED = { problem: { code: 'E_NOT_ALLOWED' } };

const start = (
  actor: string,
  more: Partial<Parameters<typeof authorizeChange>[0]> = {},
  env: object = {},
) =>
  authorizeChange(
    { mode: 'reboot', githubToken: 'token', clusterFolder: '', operators: null, ...more },
    {
      GITHUB_API_URL: api.url,
      GITHUB_REPOSITORY: 'acme/infra',
      GITHUB_RUN_ID: '9',
      GITHUB_ACTOR: actor,
      ...env,
    },
  );

describe('without a list of operators', () => {
  const FOR_WRITERS = ['deploy', 'start', 'register'] as const;
  const forAdministrators = VERB_NAMES.filter(
    verb => !isReadOnlyVerb(verb) && !FOR_WRITERS.some(one => one === verb),
  );

  it.each(FOR_WRITERS)(
    'a writer may run %s, which says that nobody approved it, and warns',
    async mode => {
      expect(await start('will', { mode })).toEqual({
        statement: 'Started by will. Nobody approved this run.',
        warnings: [expect.stringContaining('.github/operators')],
      });
    },
  );

  it.each(forAdministrators)('%s needs an administrator or an approval', async mode => {
    await expect(start('will', { mode })).rejects.toMatchObject({
      problem: { code: 'E_NOT_ALLOWED', hint: expect.stringContaining('.github/operators') },
    });
    expect((await start('ada', { mode })).statement).toContain('ada, an administrator');
    api.settings.review('rita', 'approved');
    expect(await start('will', { mode })).toEqual({
      statement: 'Started by will. Approved by rita.',
      warnings: [],
    });
  });

  it('a writer may not put older secrets back, whatever the verb', async () => {
    await expect(start('will', { mode: 'start', revertsSecrets: true })).rejects.toMatchObject(
      REFUSED,
    );
  });

  it('a writer may deploy, but not past the restart window of main', async () => {
    expect((await start('will', { mode: 'deploy' })).statement).toContain('Started by will');
    await expect(start('will', { mode: 'deploy', windowUse: 'ignore' })).rejects.toMatchObject(
      REFUSED,
    );
  });

  it.each(['allow-outage', 'interrupt-jobs'] as const)(
    'a writer may not deploy with %s',
    async name => {
      await expect(start('will', { mode: 'deploy', consents: [name] })).rejects.toMatchObject(
        REFUSED,
      );
    },
  );

  it("an administrator may run a writer's refused repair again, but not the reverse", async () => {
    const again = (login: string) => ({ GITHUB_TRIGGERING_ACTOR: login, GITHUB_RUN_ATTEMPT: '2' });
    expect((await start('will', {}, again('ada'))).statement).toContain('ada, an administrator');
    await expect(start('ada', {}, again('will'))).rejects.toMatchObject(REFUSED);
  });

  it('the nightly backup needs no administrator', async () => {
    expect(
      (await start('will', { mode: 'backup' }, { GITHUB_EVENT_NAME: 'schedule' })).warnings,
    ).toEqual([]);
  });

  it('a rejection, or the approval of another cluster, is no approval', async () => {
    api.settings.review('rita', 'rejected');
    api.settings.review('rita', 'approved', 'starrocks-staging-approval');
    await expect(start('will')).rejects.toMatchObject(REFUSED);
    expect((await start('will', { clusterFolder: 'staging' })).warnings).toEqual([]);
  });

  it('an earlier approval does not count once the environment has no reviewers', async () => {
    api.settings.review('rita', 'approved');
    api.settings.answers.set('environments/starrocks-approval', {});
    await expect(start('will', {}, { GITHUB_RUN_ATTEMPT: '2' })).rejects.toMatchObject(REFUSED);
  });

  it('a token that may read nothing claims nothing, and allows no reboot', async () => {
    api.settings.answers
      .set('actions/runs/9/approvals', 403)
      .set('collaborators/ada/permission', 403);
    expect((await start('ada', { mode: 'deploy' })).statement).toContain('did not say whether');
    await expect(start('ada')).rejects.toMatchObject(REFUSED);
  });
});

describe('with a list of operators', () => {
  const listed = { operators: parseOperators('\ufeff# on call\r\n@Olga  # and no one else\r\n') };

  it('only an operator may start a verb, not even an administrator', async () => {
    expect(await start('olga', listed)).toEqual({
      statement: 'Started by olga, an operator. Nobody approved this run.',
      warnings: [],
    });
    await expect(start('ada', listed)).rejects.toMatchObject(REFUSED);
  });

  it("a writer needs an operator's approval, which does not cover the next attempt", async () => {
    api.settings.review('olga', 'approved');
    expect((await start('will', listed)).statement).toBe('Started by will. Approved by olga.');
    api.settings.review('rita', 'approved');
    await expect(start('will', listed, { GITHUB_RUN_ATTEMPT: '2' })).rejects.toMatchObject(REFUSED);
  });

  it('a re-run belongs to the person who starts it', async () => {
    await expect(start('olga', listed, { GITHUB_TRIGGERING_ACTOR: 'will' })).rejects.toMatchObject(
      REFUSED,
    );
    expect((await start('will', listed, { GITHUB_TRIGGERING_ACTOR: 'olga' })).statement).toContain(
      'olga',
    );
  });

  it('anybody may start the run of the restart window, which takes only approved steps', async () => {
    const byHand = { GITHUB_EVENT_NAME: 'workflow_dispatch' };
    const { statement } = await start(
      'timer[bot]',
      { ...listed, mode: 'deploy', windowUse: 'only-waiting' },
      byHand,
    );
    expect(statement).toContain('timer[bot], in place of the schedule');
    await expect(start('timer[bot]', { ...listed, mode: 'deploy' }, byHand)).rejects.toMatchObject(
      REFUSED,
    );
  });

  it('the schedule needs no operator, but its re-run does', async () => {
    const night = { GITHUB_EVENT_NAME: 'schedule' };
    expect((await start('will', listed, night)).statement).toContain('the schedule');
    await expect(
      start('will', listed, { ...night, GITHUB_RUN_ATTEMPT: '2' }),
    ).rejects.toMatchObject(REFUSED);
  });

  it('a listed bot counts for the deploy after a merge, and for nothing else', async () => {
    const bot = 'github-merge-queue[bot]';
    const request = { operators: parseOperators(`olga\n${bot}`), mode: 'deploy' } as const;
    const merge = { GITHUB_EVENT_NAME: 'push' };
    expect((await start(bot, request, merge)).statement).toContain('an operator');
    await expect(
      start(bot, request, { GITHUB_EVENT_NAME: 'workflow_dispatch' }),
    ).rejects.toMatchObject(REFUSED);
    await expect(start(bot, request, { ...merge, GITHUB_RUN_ATTEMPT: '2' })).rejects.toMatchObject(
      REFUSED,
    );
    await expect(start(bot, { ...request, mode: 'reboot' }, merge)).rejects.toMatchObject(REFUSED);
    api.settings.review(bot, 'approved');
    await expect(start('will', request, merge)).rejects.toMatchObject(REFUSED);
  });

  it('a list with a wrong name allows nobody, and stops no nightly backup', async () => {
    const operators = { logins: [], ignoredLines: [], misnamedFile: '.github/OPERATORS' };
    await expect(start('olga', { operators })).rejects.toMatchObject({
      problem: { code: 'E_NOT_ALLOWED', hint: expect.stringContaining('.github/OPERATORS') },
    });
    expect(
      (await start('olga', { operators, mode: 'backup' }, { GITHUB_EVENT_NAME: 'schedule' }))
        .warnings,
    ).toEqual([]);
  });

  it('a run goes on, and warns, while main needs no review from code owners', async () => {
    const warning = [expect.stringContaining('code owners')];
    api.settings.answers.set('branches/main', { protected: false });
    expect((await start('olga', listed)).warnings).toEqual(warning);
    api.settings.answers.set('branches/main', { protected: true });
    api.settings.answers.set('rules/branches/main', [
      { type: 'pull_request', parameters: { required_approving_review_count: 1 } },
    ]);
    expect((await start('olga', listed)).warnings).toEqual(warning);
    api.settings.protect('starrocks');
    expect((await start('olga', listed)).warnings).toEqual([]);
  });

  it('a team allows nobody, and the refusal says so', async () => {
    await expect(start('acme', { operators: parseOperators('@acme/ops') })).rejects.toMatchObject({
      problem: { hint: expect.stringContaining('"@acme/ops" is not a user name') },
    });
  });
});
