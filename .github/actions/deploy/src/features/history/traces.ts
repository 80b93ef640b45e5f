import { shellQuote } from '#compiler/base/shell-words.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { holdsSecret } from '#compiler/rules/secret-detection.ts';
import { redactText } from '../../base/safe-text/redact.ts';
import type { ObservedMachine } from '../../planner/world/machines/observed-machine.ts';
import { parseBootTimes } from '../../remote/machine/machines/boot-times.ts';
import { logFolderOf } from '../../remote/machine/observation/log-folder.ts';
import type { MachineConnections } from '../../remote/machine/session/connections.ts';
import script from './traces.sh';

/** An FE has logged a change of one of its settings (`config`), or a SET GLOBAL (`variable`). */
export interface LoggedChange {
  readonly kind: 'config' | 'variable';
  readonly atMs: number;
  readonly name: string;
  /** Null if it is a text, which may be a secret. */
  readonly value: string | null;
  /** The StarRocks user who has sent a SET GLOBAL. */
  readonly user?: string;
}

/** When things have happened on a machine. Times are milliseconds since 1970, by the clock of this computer. */
export interface MachineTraces {
  readonly bootMs: number | null;
  /** The last write to each edited file, by path below deploy_dir. */
  readonly writtenMsByPath: ReadonlyMap<string, number>;
  /** When its FE became the leader. */
  readonly electionsMs: readonly number[];
  /** Newest first. */
  readonly changes: readonly LoggedChange[];
  /** Logs that are missing, unreadable, or too long for the time limit. */
  readonly unreadLogs: readonly string[];
}

/** The search of each of the FE's two logs takes at most so long. */
const SEARCH_SECONDS = 4;
const LIMIT_MS = 30_000;

/** @throws DeployError if the machine does not answer */
export async function readMachineTraces(
  connections: Pick<MachineConnections, 'exec'>,
  host: CompiledHost,
  machine: ObservedMachine,
  secrets: readonly string[] = [],
): Promise<MachineTraces> {
  const logFolder =
    host.fe === null || machine.last_deploy === null ? null : logFolderOf(host.fe, machine);
  const editedFiles = (machine.edited_files ?? []).map(({ path }) => `${host.deploy_dir}/${path}`);
  const words = ['sh', '-c', script, 'sh', logFolder ?? '', String(SEARCH_SECONDS), ...editedFiles];
  const { stdout } = await connections.exec(host, words.map(shellQuote).join(' '), LIMIT_MS);

  const linesOf = (kind: string): string[][] =>
    stdout
      .split('\n')
      .flatMap(line => (line.startsWith(`${kind} `) ? [line.split(' ').slice(1)] : []));
  const toLocalClock = (ms: number): number => ms - machine.clock_skew_ms;

  const bootFiles = linesOf('uptime').at(-1)?.join(' ') ?? '';
  const machineNowMs = Number(linesOf('now').at(-1)?.[0]) * 1000;
  const { bootMs } = parseBootTimes(bootFiles, machineNowMs);

  const changes = (['config', 'variable'] as const).flatMap(kind =>
    linesOf(kind).map(([time = '', name = '', value = '-', ...user]) => ({
      kind,
      atMs: toLocalClock(Date.parse(time)),
      name,
      value: value === '-' || holdsSecret(name, value) ? null : redactText(value, secrets),
      ...(user.join('') !== '' && { user: user.join(' ') }),
    })),
  );
  const writeTimes = linesOf('written').map(([seconds, ...pathWords]) => {
    const pathBelowDeployDir = pathWords.join(' ').slice(host.deploy_dir.length + 1);
    return [pathBelowDeployDir, toLocalClock(Number(seconds) * 1000)] as const;
  });
  const electionsMs = linesOf('leader').map(([time = '']) => toLocalClock(Date.parse(time)));

  return {
    bootMs: Number.isNaN(bootMs) ? null : toLocalClock(bootMs),
    writtenMsByPath: new Map(writeTimes),
    electionsMs: electionsMs.filter(Number.isFinite),
    changes: changes.filter(({ atMs }) => Number.isFinite(atMs)).sort((a, b) => b.atMs - a.atMs),
    unreadLogs: [...new Set(linesOf('unread').flat())],
  };
}
