import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import released from '#deploy/features/install/earlier-releases.json' with { type: 'json' };
import { bundle } from '../../.github/actions/deploy/build.ts';
import { PREVIOUS_VERSION } from '../old-release.ts';
import { median, rounds } from './median.ts';
import { bundleOfCommit } from './older-bundle.ts';

/** The most that each command may cost, as a multiple of `node -e 0`, and the exit code that it must have. */
const COMMANDS = [
  { words: ['--version'], limit: 2, exitCode: 0 },
  { words: ['--help'], limit: 2, exitCode: 0 },
  { words: ['compile', '--check'], limit: 4, exitCode: 0 },
  { words: ['review'], limit: 5, exitCode: 2 },
] as const;

const TIMED = `TIMEFORMAT='%3R %3U %3S'; { time "$@" >/dev/null 2>&1; } 2>&1; echo $?`;

interface Times {
  readonly elapsed: number;
  /** Of all threads, and of the programs that the command starts, such as git. */
  readonly cpu: number;
}

/** Returns a repository of `init` with three machines, and with a compiled change that restarts their BEs. */
function changedRepository(program: string, folder: string, env: NodeJS.ProcessEnv): string {
  const run = (cwd: string, file: string, ...words: string[]) =>
    execFileSync(file, words, { cwd, env, stdio: 'pipe' });
  const hosts = '192.0.2.1,192.0.2.2,192.0.2.3';
  run(tmpdir(), process.execPath, program, 'init', folder, '--name', 'shop', '--hosts', hosts);
  run(folder, process.execPath, program, 'compile');
  run(folder, 'git', 'init', '-q', '-b', 'main');
  run(folder, 'git', 'add', '-A');
  run(folder, 'git', '-c', 'user.name=bench', '-c', 'user.email=', 'commit', '-qm', 'Start');
  appendFileSync(join(folder, 'cluster.yaml'), 'defaults: { be_env: { TZ: Asia/Shanghai } }\n');
  run(folder, process.execPath, program, 'compile');
  return folder;
}

/** Each command beside `node -e 0`, from its second call on, under this version and the last. @throws above a limit */
export async function* startTimes(): AsyncIterable<string> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'starrocks-ha-bench-'));
  const env = { ...process.env, GITHUB_ACTIONS: undefined, XDG_CACHE_HOME: folder.path };
  await bundle(folder.path);
  const programs = [
    resolve(folder.path, 'index.cjs'),
    bundleOfCommit(released.releases[PREVIOUS_VERSION]),
  ].map((path, index) => ({
    path,
    cwd: changedRepository(path, join(folder.path, `repository-${index}`), env),
  }));

  const time = (cwd: string, exitCode: number, words: readonly string[]): Times => {
    const command = ['-c', TIMED, 'bash', process.execPath, ...words];
    const printed = execFileSync('bash', command, { cwd, env: { ...env, LC_ALL: 'C.UTF-8' } });
    const [elapsed = 0, user = 0, system = 0, code] = String(printed).split(/\s+/).map(Number);
    if (code !== exitCode) throw new Error(`${words.join(' ')} ended with ${code}`);
    return { elapsed, cpu: user + system };
  };

  const tooSlow: string[] = [];
  for (const { words, limit, exitCode } of COMMANDS) {
    const [, ...samples] = rounds(16).map(() => [
      time(folder.path, 0, ['-e', '0']),
      ...programs.map(({ path, cwd }) => time(cwd, exitCode, [path, ...words])),
    ]);
    const medianOf = (index: number, kind: keyof Times): number =>
      median(samples.map(sample => sample[index]?.[kind] ?? 0).sort((a, b) => a - b));
    const ratio = (index: number, kind: keyof Times): number =>
      medianOf(index, kind) / medianOf(0, kind);
    const shown = (index: number): string =>
      `${ratio(index, 'cpu').toFixed(1)} times the CPU, ${ratio(index, 'elapsed').toFixed(1)} times the elapsed time`;

    yield `${words.join(' ')}: ${shown(1)} (${PREVIOUS_VERSION}: ${shown(2)})`;
    if (ratio(1, 'cpu') > limit) tooSlow.push(words.join(' '));
  }
  if (tooSlow.length > 0) throw new Error(`These commands cost too much: ${tooSlow.join(', ')}`);
}
