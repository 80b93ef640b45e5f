import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Variables } from '../lab/host.ts';
import { removeAbandonedLabs } from '../lab/lab.ts';

/**
 * Docker and firewalls make the kernel drop forwarded packets, and with br_netfilter also those that cross the bridge
 * of a lab. A new network namespace has no such rules, and no route to another machine.
 */
const IN_OWN_NETWORK = ['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', '-'];

/**
 * Runs a command that starts labs, and afterwards removes its processes, labs and temporary files.
 * @param signal kills the command
 * @returns whether the command has ended with 0
 */
export async function runConfined(
  command: readonly string[],
  env: Variables,
  signal: AbortSignal,
): Promise<boolean> {
  const temporary = await mkdtemp(join(tmpdir(), 'lab-'));
  await chmod(temporary, 0o1777);
  const child = spawn('unshare', [...IN_OWN_NETWORK, ...command], {
    detached: true,
    stdio: ['ignore', 'inherit', 'inherit'],
    env: { ...process.env, ...env, TMPDIR: temporary },
  });
  const kill = (): void => killGroup(child.pid);
  signal.addEventListener('abort', kill);
  if (signal.aborted) kill();
  try {
    await once(child, 'exit');
    return child.exitCode === 0;
  } finally {
    signal.removeEventListener('abort', kill);
    kill();
    await removeAbandonedLabs();
    await rm(temporary, { recursive: true, force: true, maxRetries: 5 });
  }
}

function killGroup(leader: number | undefined): void {
  try {
    if (leader !== undefined) process.kill(-leader, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
