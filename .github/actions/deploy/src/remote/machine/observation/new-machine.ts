import { shellQuote } from '#compiler/base/shell-words.ts';
import { LIST_DISKS_COMMAND, parseDataDisks } from '../../../planner/conditions/disks.ts';

/** Facts about a machine that the `init` command uses to propose defaults for a new cluster.yaml. */
export interface NewMachineFacts {
  readonly isRoot: boolean;
  /** May the user become root without a password? */
  readonly hasPasswordlessSudo: boolean;
  /** Free bytes by mount point. */
  readonly freeBytesByMount: ReadonlyMap<string, number>;
}

const SCRIPT = `echo "uid $(id -u)"
sudo -n true 2>/dev/null && echo sudo
echo "disks $(${LIST_DISKS_COMMAND})"`;

/** The read-only shell command that prints the facts of a new machine: user id, sudo rights and free disk space. */
export const inspectNewMachineCommand = `sh -c ${shellQuote(SCRIPT)}`;

/**
 * Parses the output of `inspectNewMachineCommand`.
 * @returns null if the command did not run, as when a login shell only prints which user to log in as
 */
export function parseNewMachineFacts(text: string): NewMachineFacts | null {
  const uid = /^uid (\d+)$/m.exec(text)?.[1];
  if (uid === undefined) return null;

  return {
    isRoot: uid === '0',
    hasPasswordlessSudo: /^sudo$/m.test(text),
    freeBytesByMount: parseDataDisks(/^disks (.*)$/m.exec(text)?.[1] ?? ''),
  };
}

/** Returns the user from the message with which cloud images refuse a login as root. */
export const suggestedLoginUser = (text: string): string | undefined =>
  /log ?in as the user "([\w.@-]+)"/i.exec(text)?.[1];
