import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import released from '#deploy/features/install/earlier-releases.json' with { type: 'json' };
import { bundle } from '../../.github/actions/deploy/build.ts';
import { Project } from '../e2e/project.ts';
import { PREVIOUS_VERSION } from '../old-release.ts';
import { OVERSIZED_FILES } from '../unit/compiler/front/oversized-files.ts';
import { manyHosts } from './many-hosts.ts';
import { bundleOfCommit } from './older-bundle.ts';

/** The cost of one run. We measure processor time, because other work on the machine distorts elapsed time more. */
interface Cost {
  readonly seconds: number;
  readonly mib: number;
}

const PRINT_COST = `process.on('exit', () => {
  const { user, system } = process.cpuUsage();
  const peak = /VmHWM:\\s*(\\d+)/.exec(require('node:fs').readFileSync('/proc/self/status', 'utf8'))[1];
  require('node:fs').writeSync(3, JSON.stringify({ seconds: (user + system) / 1e6, mib: Math.ceil(peak / 1024) }));
});`;

type Run = (cwd: string, exitCode: number, ...words: readonly string[]) => Cost;

/** Bundles the program, and gives `work` a function that runs it. That function throws for another exit code. */
async function* withProgram(work: (run: Run) => Iterable<string>): AsyncIterable<string> {
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-bench-'));
  const run: Run = (cwd, exitCode, ...words) => {
    const command = ['--require', join(folder, 'cost.cjs'), join(folder, 'index.cjs'), ...words];
    const { status, output } = spawnSync(process.execPath, command, {
      cwd,
      stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
      maxBuffer: 2 ** 28,
    });
    if (status !== exitCode)
      throw new Error(`${words.join(' ')} ended with ${status}: ${output[2]?.subarray(0, 500)}`);
    return JSON.parse(String(output[3]));
  };

  try {
    if (process.env['BENCH_PREVIOUS'] === undefined) await bundle(folder);
    else
      copyFileSync(bundleOfCommit(released.releases[PREVIOUS_VERSION]), join(folder, 'index.cjs'));
    writeFileSync(join(folder, 'cost.cjs'), PRINT_COST);
    yield* work(run);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

const shownCost = ({ seconds, mib }: Cost): string => `${seconds.toFixed(2)} s, ${mib} MiB`;

/** Returns the costs of a first compile, and of the compile and review of a change that restarts every BE. */
function costsAt(machines: number, run: Run): Record<string, Cost> {
  const project = new Project('');
  const compile = (text: string): Cost => {
    writeFileSync(join(project.folder, 'cluster.yaml'), text);
    return run(project.folder, 0, 'compile');
  };

  try {
    const text = manyHosts(machines, '4.1.8');
    const first = compile(text);
    project.commit('Declare the cluster');
    return {
      compile: first,
      'compile after a change': compile(
        text.replace('{ fe: none }', '{ fe: none, be_env: { TZ: Asia/Shanghai } }'),
      ),
      review: run(project.folder, 2, 'review', '--json'),
    };
  } finally {
    project.remove();
  }
}

/** Processor time and memory for 10, 100 and 1,000 machines. @throws if a command grows faster than the cluster */
export const growth = (): AsyncIterable<string> =>
  withProgram(function* (run) {
    // This fills the code cache.
    costsAt(10, run);
    const [tiny, small, large] = [costsAt(10, run), costsAt(100, run), costsAt(1000, run)];

    for (const [name, before] of Object.entries(small)) {
      const after = large[name] ?? before;
      const ratio = after.seconds / before.seconds;
      yield `${name}: 10 machines ${shownCost(tiny[name] ?? before)}; 100 machines ${shownCost(before)}; 1,000 machines ${shownCost(after)}; ${ratio.toFixed(1)} times the time`;
      if (ratio > 10) throw new Error(`${name} grows faster than the cluster`);
    }
  });

/** Processor time and memory of each refusal. @throws if one takes more than 3 s or 512 MB */
export const refusals = (): AsyncIterable<string> =>
  withProgram(function* (run) {
    const project = new Project('');
    const tooCostly: string[] = [];
    try {
      for (const [name, text] of Object.entries(OVERSIZED_FILES)) {
        writeFileSync(join(project.folder, 'cluster.yaml'), text());
        const cost = run(project.folder, 1, 'compile');
        yield `${name}: ${shownCost(cost)}`;
        if (cost.seconds > 3 || cost.mib * 2 ** 20 > 512e6) tooCostly.push(name);
      }
    } finally {
      project.remove();
    }
    if (tooCostly.length > 0)
      throw new Error(`These refusals cost too much: ${tooCostly.join('; ')}`);
  });
