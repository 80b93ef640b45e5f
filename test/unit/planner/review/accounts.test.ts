import { expect, it } from 'vitest';
import { unknownWithCause, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { withClosedWindow } from '#deploy/planner/due/waiting-work.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { reviewChange, simulateClusterAtBaseCommit } from '#deploy/planner/review/review.ts';
import { updateClusterRows } from '#deploy/planner/world/build-world.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import { secretVariablesNeededBy } from '#deploy/remote/repository/secrets.ts';
import { createUserStatements } from '#deploy/remote/starrocks/settings/deploy-user.ts';
import { escapeMarkdown } from '#deploy/report/markdown.ts';
import { planComment } from '#deploy/report/plan-comment.ts';
import { renderReviewSummaryScreen } from '#deploy/report/run-screen.ts';
import { compiledWith } from '../../remote/starrocks/accounts/accounts-cluster.ts';

const READ = 'SELECT ON ALL TABLES IN DATABASE sales';
const base = compiledWith({
  roles: { analyst: [READ, 'INSERT ON TABLE sales.notes'] },
  users: {
    reports: { password: 'REPORTS_PASSWORD', roles: ['analyst'] },
    ann: { ldap: true, roles: ['analyst'] },
  },
});
const head = compiledWith({
  roles: { analyst: [READ, 'SELECT ON VIEW hr.people'], ops: ['db_admin'] },
  users: {
    reports: { password: 'REPORTS_PASSWORD', roles: ['analyst'] },
    HOST: { ldap: true, roles: ['ops'] },
  },
});

const reviewOf = (from: ClusterJson | null, to: ClusterJson) =>
  reviewChange({ base: from, head: to, baseTextsByPath: new Map(), headTextsByPath: new Map() });
const titlesOf = ({ waves }: ReturnType<typeof reviewOf>): string[] =>
  waves.flatMap(({ steps }) => steps.map(stepTitle));

const TITLES = [
  'create the user HOST, and the role ops',
  'grant to the role analyst (held by reports): SELECT ON VIEW hr.people',
  'grant to the role ops (held by HOST) as an ADMINISTRATOR: the role db_admin',
  'grant to the user HOST as an ADMINISTRATOR: the role ops (the role db_admin)',
  'revoke from the role analyst (held by reports): INSERT ON TABLE sales.notes',
  'drop the user ann, with the role analyst',
];

it('the review says who gains and who loses what, and warns of each new administrator', () => {
  const review = reviewOf(base, head);
  expect(titlesOf(review).toSorted()).toEqual(TITLES.toSorted());
  expect(review).toMatchObject({ changesNothing: false, problems: [], postponed: [] });
  expect(review.headline).toContain('restarts no node');
  expect(review.dangers).toEqual([
    'This makes an administrator: grant to the role ops (held by HOST): the role db_admin.',
    'This makes an administrator: grant to the user HOST: the role ops (the role db_admin).',
  ]);

  const comment = planComment(review, { commit: 'abc', baseCommit: 'def' });
  expect(TITLES.filter(title => !comment.includes(escapeMarkdown(title)))).toEqual([]);
});

it('a terminal shows every step on accounts, however many there are', () => {
  const users = Object.fromEntries([...'abcdefghijkl'].map(name => [name, { ldap: true }]));
  const review = reviewOf(compiledWith({ users }), compiledWith(undefined));
  expect(renderReviewSummaryScreen(review, 'never', 'main')).toContain('12. drop the user l');
});

it('the same accounts change nothing, and deleting the key drops them all', () => {
  expect(reviewOf(base, base).changesNothing).toBe(true);
  expect(
    titlesOf(reviewOf(base, compiledWith(undefined))).filter(title => title.startsWith('drop')),
  ).toHaveLength(3);
});

it('a first deploy creates the accounts after the BEs, and its deploy user may manage them', () => {
  const { waves } = reviewOf(null, compiledWith({ roles: { analyst: [] } }, { user: 'deployer' }));
  const steps = waves.flatMap(wave => wave.steps);
  expect(steps.findIndex(({ action }) => action === 'grant')).toBeGreaterThan(
    steps.findLastIndex(({ service }) => service === 'starrocks-be'),
  );
  expect(steps.find(({ action }) => action === 'user')?.operations).toMatchObject([
    { statement: { manages: 'users and roles' } },
  ]);

  const newUser = { user: 'deployer', identifiedClause: "BY 'x'", isSharedData: false };
  expect(createUserStatements({ ...newUser, manages: 'users and roles' }).at(-1)).toContain(
    'user_admin',
  );
  expect(createUserStatements(newUser).join()).not.toContain('user_admin');
});

it('the steps wait for no window, pass the proof, and are left out of a run for one host', () => {
  const desired = { ...head, restart_window: 'Sat 02:00-04:00 UTC' };
  const world = simulateClusterAtBaseCommit(base, desired);
  const request = withClosedWindow(FULL_DEPLOY);
  const plan = makePlan(desired, world, request);

  expect([plan.waves.flatMap(({ steps }) => steps).length, plan.postponed]).toEqual([
    TITLES.length,
    [],
  ]);
  expect(provePlan(desired, world, request, plan).problem).toBeNull();
  expect(makePlan(desired, world, { ...request, hosts: new Set(['10.0.0.1']) }).waves).toEqual([]);
});

it.each([
  [unknownWithReason('no answer'), { code: 'E_ACCOUNT', broken: true }],
  [
    unknownWithCause('no-privilege', 'Access denied'),
    { code: 'E_SQL_PRIVILEGE', hint: expect.stringContaining('GRANT user_admin') },
  ],
])(
  'accounts that StarRocks has not shown are not taken for missing ones',
  (accounts, postponed) => {
    const world = updateClusterRows(simulateClusterAtBaseCommit(base, head), () => ({ accounts }));
    expect(makePlan(head, world, FULL_DEPLOY)).toMatchObject({ waves: [], postponed: [postponed] });
  },
);

it('workflows must hand the passwords to a plan and a deploy, and to no backup', () => {
  const needs = (mode: 'plan' | 'deploy' | 'backup') =>
    secretVariablesNeededBy({ mode, dryRun: false }, head).includes('REPORTS_PASSWORD');
  expect([needs('plan'), needs('deploy'), needs('backup')]).toEqual([true, true, false]);
});
