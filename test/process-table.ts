import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

/** The name that Linux has for this process. It is "node" or "node-MainThread", by the version of Node. */
export const PROCESS_NAME = readFileSync('/proc/self/comm', 'utf8').trim();

export interface RunningProcess {
  readonly pid: number;
  readonly parent: number;
  readonly command: string;
}

/** Lists every process of this machine, also those of the lab's hosts and of the tests that run beside this one. */
export function processTable(): RunningProcess[] {
  // Those tests run scripts of many kilobytes as arguments, so no limit holds.
  const options = { encoding: 'utf8', maxBuffer: Number.POSITIVE_INFINITY } as const;
  return execFileSync('ps', ['-e', '-ww', '-o', 'pid=,ppid=,args='], options)
    .split('\n')
    .flatMap(line => {
      const match = /^ *(\d+) +(\d+) (.*)$/.exec(line);
      return match === null
        ? []
        : [{ pid: Number(match[1]), parent: Number(match[2]), command: match[3] ?? '' }];
    });
}
