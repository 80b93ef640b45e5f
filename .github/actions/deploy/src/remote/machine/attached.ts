import type { Writable } from 'node:stream';
import { minifyScript, shellQuote } from '../../base/shell-text.ts';
import type { StreamedCommand, StreamingConnection } from '../ssh/connection.ts';
import attachedScript from './attached.sh';

interface AttachedCommand {
  /** Text for the login shell of the SSH user, or for that of root. */
  readonly command: string;
  readonly sudo: boolean;
  /** `tied`: the command ends when the connection does. */
  readonly life: 'tied' | 'free';
}

/** Runs a command on a machine and streams its output. */
export const runStreamedCommand = (
  connection: StreamingConnection,
  { command, sudo, life }: AttachedCommand,
  to: { readonly stdout: Writable; readonly stderr: Writable },
): Promise<StreamedCommand> =>
  connection.attach(
    `${sudo ? 'sudo -n ' : ''}sh -c ${shellQuote(minifyScript(attachedScript))} sh ${life} ${shellQuote(command)}`,
    to,
  );

/** Ends the command, but not the connection. */
export const stopStreamedCommand = ({ input }: StreamedCommand): void => void input.write('stop\n');
