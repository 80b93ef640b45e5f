import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { Cluster, problemsOf } from '../e2e/cluster.ts';
import { storyRelease } from '../e2e/played-releases.ts';
import { labAvailable } from '../lab/available.ts';
import { startLab } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { program } from '../program.ts';
import { median, rounds } from './median.ts';

const USERS = 1000;
const ROLES = 100;
const LIMIT = 2;

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** Each user has a password of its own and two roles, and each role three privileges. */
const MANY_ACCOUNTS = {
  roles: Object.fromEntries(
    numbers(ROLES).map(at => [
      `role${at}`,
      ['SELECT, INSERT ON ALL TABLES IN DATABASE sales', 'SELECT ON ALL VIEWS IN DATABASE sales'],
    ]),
  ),
  users: Object.fromEntries(
    numbers(USERS).map(at => [
      `user${at}`,
      { password: `USER${at}_PASSWORD`, roles: [`role${at % ROLES}`, `role${(at + 1) % ROLES}`] },
    ]),
  ),
};

const MANY_PASSWORDS = Object.fromEntries(
  numbers(USERS).map(at => [`USER${at}_PASSWORD`, `the secret of user ${at}`]),
);

/** An idle `plan` with 1,000 users and 100 roles, beside one of the same cluster before it had any. */
export async function* manyAccounts(): AsyncGenerator<string> {
  const available = await labAvailable();
  if (!available.ok) return yield `not measured: ${available.why}`;

  const version = storyRelease();
  const lab = await startLab({ hosts: 1, docker: true });
  const cluster = new Cluster(lab, { version });
  try {
    await importStarRocks(lab, version, QUICK);
    cluster.declare();
    await deploy(cluster);
    await cluster.sql(cluster.host(0), 'CREATE DATABASE sales');
    const without = secondsOfIdlePlan(cluster);

    cluster.project.env = MANY_PASSWORDS;
    cluster.declare({ more: { accounts: MANY_ACCOUNTS } });
    const begunAtMs = performance.now();
    await deploy(cluster);
    yield `the deploy that creates ${USERS} users and ${ROLES} roles: ${((performance.now() - begunAtMs) / 1000).toFixed(1)} s`;

    const withAccounts = secondsOfIdlePlan(cluster);
    const ratio = withAccounts / without;
    yield `an idle plan: ${withAccounts.toFixed(2)} s with them, ${without.toFixed(2)} s without, ${ratio.toFixed(2)} times as long (limit ${LIMIT})`;
    if (isReal && ratio > LIMIT) throw new Error('the accounts slow an idle plan too much');
  } finally {
    cluster.remove();
    await lab.stop();
  }
}

async function deploy(cluster: Cluster): Promise<void> {
  const report = await cluster.run('deploy');
  if (report.outcome !== 'changed')
    throw new Error(`the deploy ends with ${report.outcome}: ${problemsOf(report)}`);
}

/** Returns the median time of the command, as a person starts it. */
function secondsOfIdlePlan({ project }: Cluster): number {
  const files = [
    '--generated',
    project.generated,
    '--cluster',
    join(project.folder, 'cluster.yaml'),
  ];
  const words = [...program(), 'plan', '--json', ...files, '--identity', project.keepKey()];
  const env = { ...process.env, ...project.env };

  const seconds = [...rounds(7)].map(() => {
    const begunAtMs = performance.now();
    const { outcome } = JSON.parse(
      execFileSync(process.execPath, words, { env, encoding: 'utf8', stdio: 'pipe' }),
    );
    if (outcome !== 'converged') throw new Error(`the plan is not idle: ${outcome}`);
    return (performance.now() - begunAtMs) / 1000;
  });
  return median(seconds.sort((a, b) => a - b));
}
