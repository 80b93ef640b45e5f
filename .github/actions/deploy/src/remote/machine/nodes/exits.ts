/** Tells which nodes have exited by themselves lately, and whether the kernel killed them. */
import { RECENT_EXIT_MS } from '#compiler/health/crash-checks.ts';
import type {
  Container,
  ObservedMachine,
} from '../../../planner/world/machines/observed-machine.ts';

/** After a boot, nodes exit until their disks, their names and the other FEs are there. */
export const BOOT_MS = 15 * 60_000;

/** Docker waits up to a minute before a restart, and the clock of the kernel's log drifts by minutes. */
const KILL_TOLERANCE_MS = 10 * 60_000;

/** The unit of times in /proc/PID/stat (proc(5)). */
const TICK_MS = 10;

interface ExitFacts {
  /** /proc/uptime and /proc/1/stat; '' if they were not read. */
  readonly uptime: string;
  /** Lines of `dmesg`. */
  readonly kills: string;
  /** The machine's time. */
  readonly nowMs: number;
}

/** Returns when a machine has booted, from its /proc/uptime and /proc/1/stat; NaN if these were not read. */
export function bootTimeMs(uptime: string, nowMs: number): number {
  const kernelStartMs = nowMs - Number.parseFloat(uptime) * 1000;
  // A machine that is itself a container boots later than its kernel.
  const firstProcessMs =
    kernelStartMs + Number(uptime.split(') ').at(-1)?.split(' ')[19]) * TICK_MS;
  return firstProcessMs <= nowMs ? firstProcessMs : kernelStartMs;
}

export function parseRecentExits(
  containers: readonly { readonly container: Container; readonly createdAt: string }[],
  { uptime, kills, nowMs }: ExitFacts,
): Pick<ObservedMachine, 'recent_exits' | 'crashing_since'> {
  if (uptime === '') return {};

  const kernelStartMs = nowMs - Number.parseFloat(uptime) * 1000;
  const bootMs = bootTimeMs(uptime, nowMs);

  const crashed = containers.filter(({ container: { restarts, started_at }, createdAt }) => {
    const isOfBoot = Date.parse(createdAt) < bootMs && Date.parse(started_at) < bootMs + BOOT_MS;
    return restarts > 0 && !isOfBoot;
  });
  if (crashed.length === 0) return {};

  const countedSince = crashed.map(({ container: { service }, createdAt }) => {
    const sinceMs = Math.max(Date.parse(createdAt) || 0, bootMs || 0);
    return [service, new Date(sinceMs).toISOString()] as const;
  });

  const exits = crashed.flatMap(({ container: { service, started_at } }) => {
    const startMs = Date.parse(started_at);
    if (nowMs - startMs >= RECENT_EXIT_MS) return [];

    const processName = service === 'starrocks-fe' ? 'java' : 'starrocks_be';
    const kill = [...kills.matchAll(/^\[ *([\d.]+)\] (.*?\((\S+)\))/gm)].findLast(
      ([, seconds, , name]) =>
        name === processName &&
        Math.abs(kernelStartMs + Number(seconds) * 1000 - startMs) < KILL_TOLERANCE_MS,
    );
    return [[service, { kernel_line: kill?.[2] ?? null }] as const];
  });

  return {
    crashing_since: Object.fromEntries(countedSince),
    ...(exits.length > 0 && { recent_exits: Object.fromEntries(exits) }),
  };
}
