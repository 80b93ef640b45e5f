import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** OpenSSH's own agent at a socket of its own, with these private keys. */
export class SshAgent {
  readonly #folder = mkdtempSync(join(tmpdir(), 'ssh-agent-'));
  readonly socket = join(this.#folder, 'socket');
  readonly #pid: number;

  constructor(...keys: readonly string[]) {
    const said = execFileSync('ssh-agent', ['-s', '-a', this.socket], { encoding: 'utf8' });
    this.#pid = Number(/SSH_AGENT_PID=(\d+)/.exec(said)?.[1]);
    for (const key of keys) this.#add(key);
  }

  #add(key: string): void {
    execFileSync('ssh-add', ['-q', '-'], {
      input: key,
      env: { ...process.env, SSH_AUTH_SOCK: this.socket },
    });
  }

  stop(): void {
    process.kill(this.#pid);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
