import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { compile } from '#compiler/compile.ts';
import { renderForTerminal } from '#compiler/diagnostics/render.ts';
import { type ClusterCommandInput, dispatchClusterCommand } from '#deploy/features/dispatch.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import type { ProgressCallback } from '#deploy/run/converge-types.ts';
import { prepareRun, type RunInput } from '#deploy/run/prepare-run.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { watchRun } from '../lab/evidence.ts';

/** A person's clone: a cluster.yaml, what it compiles to, and runs from there. */
export class Project {
  readonly folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-project-'));
  readonly #privateKey: string;
  env: Record<string, string> = {};

  constructor(privateKey: string) {
    this.#privateKey = privateKey;
  }

  get generated(): string {
    return join(this.folder, 'generated');
  }

  /** Writes cluster.yaml and compiles it, as `npm run compile` does. */
  compile(text: string): void {
    const file = join(this.folder, 'cluster.yaml');
    writeFileSync(file, text);
    const { files, diagnostics } = compile({ file, text, previous: this.#previous() });
    if (files === null) throw new Error(renderForTerminal(diagnostics, text, 'never'));
    rmSync(this.generated, { recursive: true, force: true });
    for (const [path, file] of files) {
      const target = join(this.generated, path);
      mkdirSync(dirname(target), { recursive: true });
      writeFileSync(target, file.text);
      chmodSync(target, Number.parseInt(file.mode, 8));
    }
  }

  /** Commits everything; the clone is its own repository. */
  commit(message: string): void {
    const git = (...args: string[]) =>
      execFileSync(
        'git',
        ['-c', 'user.name=somebody', '-c', 'user.email=somebody@example.com', ...args],
        {
          cwd: this.folder,
          stdio: 'pipe',
        },
      );
    if (!existsSync(join(this.folder, '.git'))) git('init', '-q', '-b', 'main');
    git('add', '-A');
    git('commit', '-q', '--allow-empty', '--no-gpg-sign', '-m', message);
  }

  #previous(): string | null {
    try {
      return readFileSync(join(this.generated, 'cluster.json'), 'utf8');
    } catch {
      return null;
    }
  }

  async run(
    mode: RunInput['mode'],
    input: Partial<ClusterCommandInput> = {},
    onProgress: ProgressCallback = () => undefined,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<RunReport> {
    return watchRun(this, watch => {
      const both: ProgressCallback = progress => {
        watch(progress);
        onProgress(progress);
      };
      return dispatchClusterCommand(this.input(mode, input), {
        env: this.env,
        onProgress: both,
        signal,
      });
    });
  }

  /** Brings something back from the newest backup. */
  restore(what: string): Promise<RunReport> {
    return this.run('restore', { what });
  }

  /** Prepares a run without starting it. */
  prepare(
    mode: RunInput['mode'],
    input: Partial<RunInput> = {},
    onProgress: ProgressCallback = () => undefined,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<RunOptions> {
    return prepareRun(this.input(mode, input), this.env, onProgress, signal);
  }

  /** Returns the input of a run from this clone. */
  input(mode: RunInput['mode'], input: Partial<ClusterCommandInput> = {}): ClusterCommandInput {
    return {
      mode,
      generatedFolder: this.generated,
      clusterFile: join(this.folder, 'cluster.yaml'),
      knownHostsFile: join(this.folder, 'known_hosts'),
      credentials: { privateKey: this.#privateKey, passphrase: null },
      starrocksPassword: null,
      githubToken: null,
      hosts: [],
      service: '',
      reason: '',
      encodedApproval: '',
      dryRun: false,
      checkWrites: false,
      parallelism: 32,
      timeoutOverrides: '',
      ...input,
    };
  }

  /** Writes the private key to a file, for commands that a person runs. @returns its path */
  keepKey(): string {
    const file = join(this.folder, 'key');
    writeFileSync(file, this.#privateKey, { mode: 0o600 });
    return file;
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
