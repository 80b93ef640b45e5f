import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundle } from '../../.github/actions/deploy/build.ts';
import { Cluster, problemsOf } from '../e2e/cluster.ts';
import { storyRelease } from '../e2e/played-releases.ts';
import { labAvailable } from '../lab/available.ts';
import { startLab } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';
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

/**
 * An idle `plan` of a cluster with 1,000 users and 100 roles, beside that of an equal cluster without any. They take turns,
 * so that the load of this machine weighs on both alike.
 */
export async function* manyAccounts(): AsyncGenerator<string> {
  const available = await labAvailable();
  if (!available.ok) return yield `not measured: ${available.why}`;

  const version = storyRelease();
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-bench-'));
  const lab = await startLab({ hosts: 2, docker: true });
  const plain = new Cluster(lab, { version, hosts: [lab.host(0)] });
  const crowded = new Cluster(lab, { version, hosts: [lab.host(1)] });
  try {
    // The sources would take seconds to start, which would hide the difference.
    await bundle(folder);
    await importStarRocks(lab, version, QUICK);
    await Promise.all([plain, crowded].map(bootstrap));

    crowded.project.env = MANY_PASSWORDS;
    crowded.declare({ more: { accounts: MANY_ACCOUNTS } });
    const begunAtMs = performance.now();
    await deploy(crowded);
    yield `the deploy that creates ${USERS} users and ${ROLES} roles: ${((performance.now() - begunAtMs) / 1000).toFixed(1)} s`;

    const timePair = () => {
      const [without = 0, withAccounts = 0] = [plain, crowded].map(cluster =>
        secondsOfIdlePlan(cluster, join(folder, 'index.cjs')),
      );
      return { without, withAccounts, ratio: withAccounts / without };
    };
    // The first calls fill the program's code cache.
    timePair();
    const pairs = rounds(7).map(timePair);
    const medianOf = (key: keyof (typeof pairs)[number]): number =>
      median(pairs.map(pair => pair[key]).sort((a, b) => a - b));

    yield `the ratios of the pairs: ${pairs.map(({ ratio }) => ratio.toFixed(2)).join(', ')}`;
    yield `an idle plan: ${medianOf('withAccounts').toFixed(2)} s with them, ${medianOf('without').toFixed(2)} s without, ${medianOf('ratio').toFixed(2)} times as long (limit ${LIMIT})`;
    if (isReal && medianOf('ratio') > LIMIT)
      throw new Error('the accounts slow an idle plan too much');
  } finally {
    plain.remove();
    crowded.remove();
    rmSync(folder, { recursive: true });
    await lab.stop();
  }
}

async function bootstrap(cluster: Cluster): Promise<void> {
  cluster.declare();
  await deploy(cluster);
  await cluster.sql(cluster.host(0), 'CREATE DATABASE sales');
}

async function deploy(cluster: Cluster): Promise<void> {
  const report = await cluster.run('deploy');
  if (report.outcome !== 'changed')
    throw new Error(`the deploy ends with ${report.outcome}: ${problemsOf(report)}`);
}

/** Returns the time of the command, as a person starts it. */
function secondsOfIdlePlan({ project }: Cluster, program: string): number {
  const files = [
    '--generated',
    project.generated,
    '--cluster',
    join(project.folder, 'cluster.yaml'),
  ];
  const words = [program, 'plan', '--json', ...files, '--identity', project.keepKey()];
  const env = { ...process.env, ...project.env };

  const begunAtMs = performance.now();
  const { outcome } = JSON.parse(
    execFileSync(process.execPath, words, { env, encoding: 'utf8', stdio: 'pipe' }),
  );
  if (outcome !== 'converged') throw new Error(`the plan is not idle: ${outcome}`);
  return (performance.now() - begunAtMs) / 1000;
}
