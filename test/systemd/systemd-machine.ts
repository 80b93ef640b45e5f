import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { vi } from 'vitest';
import type { ProcessPromise } from 'zx';
import { labRoot } from '../lab/available.ts';
import { shell } from '../lab/shell.ts';

export const PATIENTLY = { timeout: 120_000, interval: 250 };

const script = (name: string): string => join(import.meta.dirname, name);
const cgroupRoot = (): string | undefined =>
  /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/mounts', 'utf8'))?.[1];

/** Returns why this computer cannot run such a machine, or null. */
export function systemdObstacle(): string | null {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'it needs Linux and root';
  if (!['/lib/systemd/systemd', '/usr/sbin/dockerd', '/bin/busybox'].every(existsSync))
    return "it needs Debian's packages systemd, docker.io and busybox";
  return cgroupRoot() === undefined ? 'it needs cgroup2' : null;
}

/** A machine in namespaces, with systemd as process 1 and a Docker Engine. It has no network. */
export class SystemdMachine {
  /** Its root disk, as a folder of this computer. */
  readonly root: string;
  readonly #cgroup = `${cgroupRoot()}/starrocks-systemd-${randomUUID()}`;
  #running: { readonly pid: number; readonly ended: ProcessPromise } | null = null;

  private constructor(root: string) {
    this.root = root;
  }

  /** Returns a machine that is switched off. */
  static async create(): Promise<SystemdMachine> {
    mkdirSync(labRoot, { recursive: true });
    const root = mkdtempSync(join(labRoot, 'systemd-'));
    await shell`bash ${script('make-root.sh')} ${root}`;
    return new SystemdMachine(root);
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text);
  }

  /** Resolves when Docker runs, which may be before the end of the boot. */
  async boot(): Promise<void> {
    mkdirSync(this.#cgroup);
    // If the test process dies, the kernel kills the machine too.
    const ended = shell({ stdio: ['pipe', 'pipe', 'pipe'], nothrow: true })`
      exec setpriv --pdeathsig KILL bash ${script('power-on.sh')} ${this.root} ${this.#cgroup}`;

    for await (const line of createInterface({ input: ended.stdout })) {
      if (line === 'booting')
        return void (await vi.waitFor(() => this.run('systemctl is-active docker'), PATIENTLY));

      const pid = Number(line.slice('pid '.length));
      this.#running = { pid, ended };
      for (const map of ['uid_map', 'gid_map']) writeFileSync(`/proc/${pid}/${map}`, '0 0 65536');
      ended.stdin.end('mapped\n');
    }
    throw new Error(`The machine does not boot: ${(await ended).stdall}`);
  }

  /** Runs a shell script as the machine's root, and returns its output. @throws if it fails */
  async run(command: string, ...words: readonly string[]): Promise<string> {
    if (this.#running === null) throw new Error('The machine is off.');
    const { stdout } =
      await shell`nsenter --target ${this.#running.pid} --all sh -c ${command} sh ${words}`;
    return stdout.trim();
  }

  /** systemd takes the signal SIGRTMIN+4 for `systemctl poweroff`. */
  shutDown = (): Promise<void> => this.#end('RTMIN+4');

  cutPower = (): Promise<void> => this.#end('KILL');

  async remove(): Promise<void> {
    await this.cutPower();
    await shell`rm -rf --one-file-system ${this.root}`;
  }

  async #end(signal: string): Promise<void> {
    if (this.#running === null) return;
    const { pid, ended } = this.#running;
    await shell`kill -s ${signal} ${pid}`.nothrow();
    await ended;
    this.#running = null;
    await vi.waitFor(() => shell`find ${this.#cgroup} -depth -type d -exec rmdir {} +`, PATIENTLY);
  }
}
