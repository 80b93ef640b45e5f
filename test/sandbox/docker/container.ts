import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, lstatSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Rendered } from './compose-file.ts';
import { TimedLines } from './timed-lines.ts';

export interface Surroundings {
  /** Folder that plays the container's root file system's /opt/starrocks. */
  readonly root: string;
  readonly env: Readonly<Record<string, string>>;
  /** Words before the command of the service. */
  readonly entrypoint: readonly string[];
  /** Called for every process that starts, so that none outlives the sandbox. */
  readonly started: (pid: number) => void;
}

const IMAGE_ROOT = '/opt/starrocks';
const LOG_LIMIT = 200_000;
/** Docker's own backoff: it doubles at each restart, and starts again once a container has run for ten seconds. */
const BACKOFF_MS = 100;
const BACKOFF_LIMIT_MS = 60_000;
const SETTLED_MS = 10_000;

/** A container of the sandbox: a process with a restart policy, whose bind mounts are symbolic links. */
export class Container {
  readonly id = randomBytes(32).toString('hex');
  readonly service: Rendered;
  readonly imageId: string;
  status: 'created' | 'running' | 'restarting' | 'exited' = 'created';
  health: 'none' | 'starting' | 'healthy' | 'unhealthy' = 'none';
  startedAt = '0001-01-01T00:00:00Z';
  restarts = 0;
  exitCode = 0;
  log = '';
  readonly lines = new TimedLines();
  /** NUMA nodes whose memory it may use; '' for all. */
  memoryNodes = '';
  #process: ChildProcess | null = null;
  #wanted = false;
  #backoff = BACKOFF_MS;
  #timers: NodeJS.Timeout[] = [];
  readonly #around: Surroundings;

  constructor(service: Rendered, imageId: string, around: Surroundings) {
    this.service = service;
    this.imageId = imageId;
    this.#around = around;
  }

  get pid(): number {
    return this.status === 'running' ? (this.#process?.pid ?? 0) : 0;
  }

  start(): void {
    this.#wanted = true;
    if (this.status === 'running') return;
    this.restarts = 0;
    this.#run();
  }

  /** Sends the stop signal, and KILL after the grace period. A stopped container does not restart. */
  async stop(): Promise<void> {
    await this.#end(this.service.stopSignal, this.service.graceMs);
  }

  /** Plays a power loss: ends the process at once, without a signal that it could handle. */
  async kill(): Promise<void> {
    await this.#end('SIGKILL', 0);
  }

  async #end(signal: NodeJS.Signals, graceMs: number): Promise<void> {
    this.#wanted = false;
    for (const timer of this.#timers.splice(0)) clearTimeout(timer);
    const running = this.#process;
    if (running === null || running.exitCode !== null || running.signalCode !== null) {
      this.status = 'exited';
      return;
    }
    const gone = new Promise(resolve => running.once('exit', resolve));
    const timer = setTimeout(() => running.kill('SIGKILL'), graceMs);
    running.kill(signal);
    await gone;
    clearTimeout(timer);
  }

  /** Runs a program beside the container's process, whose end ends it too. */
  exec(
    words: readonly string[],
    input = '',
  ): Promise<{ readonly code: number; readonly stdout: string; readonly stderr: string }> {
    const { root, env } = this.#around;
    const main = this.#process;
    const [program = '', ...args] = words.map(word => this.#inside(word));
    return new Promise(resolve => {
      const child = execFile(program, args, { cwd: root, env }, (error, stdout, stderr) => {
        main?.off('exit', end);
        resolve({ code: error === null ? 0 : Number(error.code ?? 137), stdout, stderr });
      });
      child.stdin?.on('error', () => undefined).end(input);
      const end = () => child.kill('SIGKILL');
      main?.once('exit', end);
    });
  }

  #run(): void {
    this.#mount();
    const { root, entrypoint } = this.#around;
    const env = { ...this.#around.env, ...this.service.env };
    const [program = '', ...args] = [
      ...entrypoint,
      ...this.service.command.map(word => this.#inside(word)),
    ];
    const running = spawn(program, args, {
      cwd: root,
      env,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    if (running.pid !== undefined) this.#around.started(running.pid);
    this.#process = running;
    this.status = 'running';
    this.startedAt = new Date().toISOString();
    const began = Date.now();
    const keep = (chunk: Buffer) => {
      this.log = `${this.log}${chunk.toString('utf8')}`.slice(-LOG_LIMIT);
      this.lines.add(chunk.toString('utf8'));
    };
    running.stdout?.on('data', keep);
    running.stderr?.on('data', keep);
    running.once('error', error => keep(Buffer.from(`${error.message}\n`)));
    running.once('exit', (code, signal) => {
      this.exitCode = code ?? (signal === 'SIGKILL' ? 137 : 143);
      // The end of a container ends all its processes.
      if (running.pid !== undefined) killGroup(running.pid);
      for (const timer of this.#timers.splice(0)) clearTimeout(timer);
      this.status = 'exited';
      this.lines.end();
      if (this.#wanted) this.#again(Date.now() - began);
    });
    this.#watchHealth();
  }

  #again(ranMs: number): void {
    this.#backoff = ranMs > SETTLED_MS ? BACKOFF_MS : Math.min(this.#backoff * 2, BACKOFF_LIMIT_MS);
    this.status = 'restarting';
    this.#timers.push(
      setTimeout(() => {
        this.restarts += 1;
        this.#run();
      }, this.#backoff),
    );
  }

  /** Returns the place on this machine of a path in the container. */
  pathOf(path: string): string {
    return path.startsWith(IMAGE_ROOT) ? this.#inside(path) : join(this.#around.root, path);
  }

  /** Replaces paths of the image, and of mounts, by those that play them on this machine. */
  #inside(text: string): string {
    const mounted = this.service.mounts.find(
      ({ target }) => text === target || text.startsWith(`${target}/`),
    );
    return text.includes(IMAGE_ROOT) || mounted === undefined
      ? text.replaceAll(IMAGE_ROOT, this.#around.root)
      : join(this.#around.root, text);
  }

  #mount(): void {
    for (const { source, target } of this.service.mounts) {
      if (!existsSync(source)) mkdirSync(source, { recursive: true });
      // Other places than StarRocks' lie below its folder here, never on the machine itself.
      const path = this.pathOf(target);
      mkdirSync(dirname(path), { recursive: true });
      if (lstatSync(path, { throwIfNoEntry: false }) !== undefined)
        rmSync(path, { recursive: true });
      symlinkSync(source, path);
    }
  }

  #watchHealth(): void {
    const { health } = this.service;
    if (health === null) return;
    this.health = 'starting';
    const began = Date.now();
    let failures = 0;
    const check = () => {
      const [program = '', ...args] = health.test.map(word => this.#inside(word));
      const asked = spawn(program, args, {
        cwd: this.#around.root,
        env: this.#around.env,
        stdio: 'ignore',
        timeout: health.timeoutMs,
      });
      asked.once('error', () => undefined);
      asked.once('exit', code => {
        if (this.status !== 'running') return;
        failures = code === 0 ? 0 : failures + (Date.now() - began < health.startMs ? 0 : 1);
        if (code === 0) this.health = 'healthy';
        else if (failures >= health.retries) this.health = 'unhealthy';
        this.#timers.push(setTimeout(check, health.intervalMs));
      });
    };
    this.#timers.push(setTimeout(check, health.intervalMs));
  }
}

/** Ends every process that a container started. */
export function killGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL');
  } catch {
    // The group has already ended.
  }
}

export const containerRoot = (folder: string, name: string): string =>
  join(folder, 'containers', name, 'starrocks');
