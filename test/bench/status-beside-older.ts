import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { bundle } from '../../.github/actions/deploy/build.ts';
import { Project } from '../e2e/project.ts';
import { Sandbox } from '../sandbox/sandbox.ts';
import { manyHosts } from './many-hosts.ts';
import { median, rounds } from './median.ts';
import { bundleOfCommit } from './older-bundle.ts';

/** The last release before `status` asked `ssh -G` about each machine. */
const OLDER = { release: '0.7.0', commit: 'd1710af5', rounds: 15 };
/** The last release in which a machine tried its connections to only five others. */
const BEFORE_ALL_PAIRS = { release: '0.6.0', commit: 'dd31bc2a', rounds: 3 };
/** The last release in which `review` built a view of the whole cluster for each wave. */
const BEFORE_SHARED_VIEWS = { release: '0.9.0', commit: 'bae556c3', rounds: 5 };

/** Seconds on the clock, and of the processors for the program and the programs that it starts. */
interface Cost {
  readonly clock: number;
  readonly processors: number;
}

interface Result extends Cost {
  readonly output: string;
}

type Command = () => Promise<Cost>;

/** `--version` and `status` of today's bundle beside those of an older one, each on a cluster that it has deployed. */
export async function* statusBesideOlder(): AsyncIterable<string> {
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-bench-'));
  const [older, today] = [bundleOfCommit(OLDER.commit), join(folder, 'index.cjs')];
  try {
    await bundle(folder);
    const version = (program: string) => () =>
      costOf(program, ['--version'], { cwd: folder, key: '' });
    yield `--version: ${await compare(version(older), version(today), OLDER)}`;
    for (const hosts of [3, 30]) {
      const result = await withCluster(older, { hosts, first: 101 }, before =>
        withCluster(today, { hosts, first: 151 }, now => compare(before, now, OLDER)),
      );
      yield `status of ${hosts} hosts: ${result}`;
    }
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** `doctor` of today's bundle beside that of 0.6.0, on the same thirty new machines. */
export async function* doctorBesideOlder(): AsyncIterable<string> {
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-bench-'));
  const sandbox = await Sandbox.start({ hosts: 30, version: '4.1.8' });
  const [before, now] = [new Project(sandbox.privateKey), new Project(sandbox.privateKey)];
  const doctorOf = async (program: string, project: Project): Promise<Command> => {
    const run = (word: string) =>
      costOf(program, [word], { cwd: project.folder, key: sandbox.privateKey });
    writeFileSync(join(project.folder, 'cluster.yaml'), withThreeFrontends(sandbox));
    await run('compile');
    project.commit('Declare the cluster');
    return () => run('doctor');
  };
  try {
    await bundle(folder);
    const older = await doctorOf(bundleOfCommit(BEFORE_ALL_PAIRS.commit), before);
    const today = await doctorOf(join(folder, 'index.cjs'), now);
    yield `doctor of 30 hosts: ${await compare(older, today, BEFORE_ALL_PAIRS)}`;
  } finally {
    await sandbox.stop();
    for (const project of [before, now]) project.remove();
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * `review` of today's bundle beside that of 0.9.0, for an upgrade of 300 machines that each has compiled itself.
 * @throws if the two print different reviews
 */
export async function* reviewBesideOlder(): AsyncIterable<string> {
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-bench-'));
  const before = new Project('');
  const now = new Project('');
  const outputs = new Set<string>();

  const reviewOf = async (program: string, project: Project): Promise<Command> => {
    const place = { cwd: project.folder, key: '' };
    const declare = async (release: string) => {
      writeFileSync(join(project.folder, 'cluster.yaml'), manyHosts(300, release));
      await costOf(program, ['compile'], place);
    };

    await declare('4.1.3');
    project.commit('Declare the cluster');
    await declare('4.1.4');

    return async () => {
      const result = await costOf(program, ['review'], { ...place, exitCode: 2 });
      outputs.add(result.output);
      if (outputs.size > 1) throw new Error(`the reviews differ:\n${[...outputs].join('\n')}`);
      return result;
    };
  };

  try {
    await bundle(folder);
    const older = await reviewOf(bundleOfCommit(BEFORE_SHARED_VIEWS.commit), before);
    const today = await reviewOf(join(folder, 'index.cjs'), now);
    yield `review of an upgrade of 300 hosts: ${await compare(older, today, BEFORE_SHARED_VIEWS)}`;
  } finally {
    for (const project of [before, now]) project.remove();
    rmSync(folder, { recursive: true, force: true });
  }
}

const withThreeFrontends = (sandbox: Sandbox): string =>
  sandbox.clusterYaml('', (_host, index) => (index < 3 ? '' : ', fe: none'));

/** Lets the program deploy three FEs and a BE on each host, and gives `work` its `status`. */
async function withCluster<T>(
  program: string,
  machines: { readonly hosts: number; readonly first: number },
  work: (status: Command) => Promise<T>,
): Promise<T> {
  const sandbox = await Sandbox.start({ ...machines, version: '4.1.8' });
  const project = new Project(sandbox.privateKey);
  const run = (...words: string[]) =>
    costOf(program, words, { cwd: project.folder, key: sandbox.privateKey });
  try {
    writeFileSync(join(project.folder, 'cluster.yaml'), withThreeFrontends(sandbox));
    await run('compile');
    project.commit('Declare the cluster');
    await run('deploy', '--yes');
    return await work(() => run('status'));
  } finally {
    await sandbox.stop();
    project.remove();
  }
}

/** @throws unless the command ends with `exitCode` */
async function costOf(
  program: string,
  words: readonly string[],
  {
    cwd,
    key,
    exitCode = 0,
  }: { readonly cwd: string; readonly key: string; readonly exitCode?: number },
): Promise<Result> {
  const start = performance.now();
  const { stdout } = await promisify(execFile)(
    'bash',
    ['-c', `"$@"; [ $? = ${exitCode} ] && times`, '-', process.execPath, program, ...words],
    {
      cwd,
      env: { ...process.env, SSH_PRIVATE_KEY: key, LC_ALL: 'C' },
    },
  );
  const clock = (performance.now() - start) / 1000;
  // `times` prints two lines. The last has the user and system time of the shell's children.
  const times = [...stdout.matchAll(/(\d+)m([\d.]+)s/g)].slice(-2);
  return {
    clock,
    output: stdout.replace(/(.*\n){2}$/, ''),
    processors: times.reduce(
      (sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds),
      0,
    ),
  };
}

/** Runs both in turn after a warm-up, so that other work on the machine slows both alike. */
async function compare(
  older: Command,
  today: Command,
  { release, rounds: count }: typeof OLDER,
): Promise<string> {
  const pairs: (readonly [Cost, Cost])[] = [];
  for (const round of [0, ...rounds(count)]) {
    const pair = [await older(), await today()] as const;
    if (round > 0) pairs.push(pair);
  }
  const middle = (values: number[]): string => median(values.sort((a, b) => a - b)).toFixed(2);
  const told = (of: keyof Cost): string =>
    `${middle(pairs.map(([before, now]) => now[of] / before[of]))} of ${release}'s (${middle(pairs.map(([, now]) => now[of]))} s and ${middle(pairs.map(([before]) => before[of]))} s)`;
  return `time ${told('clock')}, processor time ${told('processors')}`;
}
