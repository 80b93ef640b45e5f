/** Tells which nodes have exited by themselves lately, and whether the kernel killed them. */

import { RECENT_EXIT_MS } from '#compiler/health/crash-checks.ts';
import type {
  Container,
  ObservedMachine,
} from '../../../planner/world/machines/observed-machine.ts';
import { parseBootTimes } from '../machines/boot-times.ts';

/** After a boot, nodes exit until their disks, their names and the other FEs are there. */
export const BOOT_MS = 15 * 60_000;

/** Docker waits up to a minute before a restart, and the clock of the kernel's log drifts by minutes. */
const KILL_TOLERANCE_MS = 10 * 60_000;

interface ExitFacts {
  /** The input of `parseBootTimes`; '' if it was not read. */
  readonly bootFiles: string;
  /** Lines of `dmesg`. */
  readonly kills: string;
  /** The machine's time. */
  readonly nowMs: number;
}

interface CreatedContainer {
  readonly container: Container;
  /** ISO 8601. */
  readonly createdAt: string;
}

export function parseRecentExits(
  containers: readonly CreatedContainer[],
  { bootFiles, kills, nowMs }: ExitFacts,
): Pick<ObservedMachine, 'recent_exits' | 'crashing_since'> {
  if (bootFiles === '') return {};

  const { kernelStartMs, bootMs } = parseBootTimes(bootFiles, nowMs);
  const crashed = containers.filter(created => hasCrashedAfterBoot(created, bootMs));
  if (crashed.length === 0) return {};

  const countedSince = crashed.map(({ container: { service }, createdAt }) => {
    const sinceMs = Math.max(Date.parse(createdAt) || 0, bootMs || 0);
    return [service, new Date(sinceMs).toISOString()] as const;
  });

  const kernelKills = parseKernelKills(kills, kernelStartMs);
  const recentExits = crashed
    .map(({ container }) => container)
    .filter(({ started_at }) => nowMs - Date.parse(started_at) < RECENT_EXIT_MS)
    .map(container => {
      const kill = kernelKills.findLast(candidate => explainsRestart(candidate, container));
      return [container.service, { kernel_line: kill?.line ?? null }] as const;
    });

  return {
    crashing_since: Object.fromEntries(countedSince),
    ...(recentExits.length > 0 && { recent_exits: Object.fromEntries(recentExits) }),
  };
}

function hasCrashedAfterBoot({ container, createdAt }: CreatedContainer, bootMs: number): boolean {
  const isOlderThanBoot = Date.parse(createdAt) < bootMs;
  const hasRunSinceBoot = Date.parse(container.started_at) < bootMs + BOOT_MS;
  return container.restarts > 0 && !(isOlderThanBoot && hasRunSinceBoot);
}

interface KernelKill {
  readonly atMs: number;
  readonly processName: string;
  /** The kernel's words, up to that name. */
  readonly line: string;
}

/** Reads lines such as `[604.000123] Out of memory: Killed process 4711 (java) total-vm:…`. */
const parseKernelKills = (dmesg: string, kernelStartMs: number): KernelKill[] =>
  [...dmesg.matchAll(/^\[ *([\d.]+)\] (.*?\((\S+)\))/gm)].map(
    ([, seconds, line = '', processName = '']) => ({
      atMs: kernelStartMs + Number(seconds) * 1000,
      processName,
      line,
    }),
  );

function explainsRestart(kill: KernelKill, { service, started_at }: Container): boolean {
  const processName = service === 'starrocks-fe' ? 'java' : 'starrocks_be';
  const distanceMs = Math.abs(kill.atMs - Date.parse(started_at));
  return kill.processName === processName && distanceMs < KILL_TOLERANCE_MS;
}
