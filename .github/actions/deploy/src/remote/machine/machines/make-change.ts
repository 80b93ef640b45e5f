import { shellQuote } from '#compiler/base/shell-words.ts';
import { minifyScript } from '../../../base/shell-text.ts';
import { type MachineChange, SYSCTL_FILE } from '../../../planner/conditions/condition.ts';
import makeChangeScript from './make-change.sh';

/** The process name of the script that applies a fix to a machine, so that people can recognise it in `ps`. */
export const MACHINE_FIX_PROCESS_NAME = 'starrocks-ha-change';

function argumentsOf(change: MachineChange): readonly string[] {
  switch (change.kind) {
    case 'setting':
      return ['setting', SYSCTL_FILE, change.name, change.value];
    case 'write':
    case 'add':
      return [change.kind, change.path, ...change.lines];
    case 'run':
    case 'try':
      return ['run', ...change.commandWords];
  }
}

/** Returns the command that applies one fix to a machine. The script is constant; values are passed as arguments. */
export const machineFixCommand = (change: MachineChange): string =>
  [
    'sh',
    '-c',
    shellQuote(minifyScript(makeChangeScript)),
    MACHINE_FIX_PROCESS_NAME,
    ...argumentsOf(change).map(shellQuote),
  ].join(' ');
