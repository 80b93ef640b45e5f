import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LabHost } from '../../lab/lab.ts';
import { shell } from '../../lab/shell.ts';

const ROOT_GROUP = existsSync('/sys/fs/cgroup/cgroup.controllers')
  ? '/sys/fs/cgroup'
  : '/sys/fs/cgroup/cpu';

export interface IdlePriority {
  /** Put before a command, these words give it that priority too. */
  readonly commandPrefix: readonly string[];
  end(): void;
}

/**
 * Leaves these hosts only the processor time that nothing else wants. All hosts of a lab share their processors, but real
 * machines cannot take each other's. Needs Linux 5.15.
 */
export async function giveIdlePriority(
  hosts: readonly [LabHost, ...LabHost[]],
): Promise<IdlePriority> {
  // Docker keeps the containers of a host in the group that is named after it. The lab removes all such groups.
  const containerGroups = hosts.map(({ namespace }) => join(ROOT_GROUP, namespace));
  const otherProcesses = join(ROOT_GROUP, `${hosts[0].namespace}-idle`);
  mkdirSync(otherProcesses, { recursive: true });
  const setIdle = (value: '0' | '1'): void => {
    for (const group of [...containerGroups, otherProcesses])
      writeFileSync(join(group, 'cpu.idle'), value);
  };
  for (const { namespace } of hosts)
    forEachProcess(await shell`ip netns pids ${namespace}`.text(), pid => {
      if (!readFileSync(`/proc/${pid}/cgroup`, 'utf8').includes(namespace))
        writeFileSync(membersOf(otherProcesses), pid);
    });
  setIdle('1');
  return {
    commandPrefix: ['sh', '-c', 'echo $$ >"$0" && exec "$@"', membersOf(otherProcesses)],
    end() {
      setIdle('0');
      forEachProcess(readFileSync(membersOf(otherProcesses), 'utf8'), pid =>
        writeFileSync(membersOf(ROOT_GROUP), pid),
      );
    },
  };
}

const membersOf = (group: string): string => join(group, 'cgroup.procs');

/** Skips the processes of the list that have exited since. */
function forEachProcess(list: string, act: (pid: string) => void): void {
  for (const pid of list.match(/\d+/g) ?? []) {
    try {
      act(pid);
    } catch (error) {
      if (existsSync(`/proc/${pid}`)) throw error;
    }
  }
}
