import type { Writable } from 'node:stream';
import { minifyScript, shellQuote } from '../../base/shell-text.ts';
import type { StreamedCommand, StreamingConnection } from '../ssh/connection.ts';
import attachedScript from './attached.sh';

interface AttachedCommand {
  /** The command line, which the login shell of the SSH user runs (that of root with `sudo`). */
  readonly command: string;
  readonly sudo: boolean;
  /** If the SSH connection is lost, a `tied` command ends, and a `free` one keeps running. */
  readonly lifetime: 'tied' | 'free';
}

/** Runs a command on a machine and streams its output. */
export const runStreamedCommand = (
  connection: StreamingConnection,
  { command, sudo, lifetime }: AttachedCommand,
  to: { readonly stdout: Writable; readonly stderr: Writable },
): Promise<StreamedCommand> =>
  connection.attach(
    `${sudo ? 'sudo -n ' : ''}sh -c ${shellQuote(minifyScript(attachedScript))} sh ${lifetime} ${shellQuote(command)}`,
    to,
  );

/** Stops a command that `runStreamedCommand` started. The SSH connection stays open. */
export const stopStreamedCommand = ({ input }: StreamedCommand): void => void input.write('stop\n');
