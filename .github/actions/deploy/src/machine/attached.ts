import type { Writable } from 'node:stream';
import type { Attached, LongConnection } from '../ssh/connect.ts';
import { quote } from '../ssh/quote.ts';
import { shortScript } from '../ssh/short-script.ts';
import attachedScript from './attached.sh';

interface Wanted {
  /** Text for the login shell of the SSH user, or for that of root. */
  readonly command: string;
  readonly sudo: boolean;
  /** `tied`: the command ends when the connection does. */
  readonly life: 'tied' | 'free';
}

/** Runs a command on a machine and streams its output. */
export const runAttached = (
  connection: LongConnection,
  { command, sudo, life }: Wanted,
  to: { readonly stdout: Writable; readonly stderr: Writable },
): Promise<Attached> =>
  connection.attach(
    `${sudo ? 'sudo -n ' : ''}sh -c ${quote(shortScript(attachedScript))} sh ${life} ${quote(command)}`,
    to,
  );

/** Ends the command, but not the connection. */
export const stopAttached = ({ input }: Attached): void => void input.write('stop\n');
