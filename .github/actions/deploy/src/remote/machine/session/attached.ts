import { randomUUID } from 'node:crypto';
import { Transform, type Writable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { minifyScript } from '../../../base/shell-text.ts';
import type { StreamedCommand, StreamingConnection } from '../../ssh/connection.ts';
import attachedScript from './attached.sh';

interface AttachedCommand {
  /** The command line, which the login shell of the SSH user runs (that of root with `sudo`). */
  readonly command: string;
  readonly sudo: boolean;
  /**
   * If the SSH connection is lost, a `tied` command ends, and a `free` one keeps running. Only a free command reads
   * `input`.
   */
  readonly lifetime: 'tied' | 'free';
}

export interface StoppableCommand extends StreamedCommand {
  /** Ends the command with its child processes. The SSH connection stays open. @throws DeployError */
  stop(): Promise<void>;
}

const STOP_LIMITS = { timeoutMs: 30_000, maxBytes: 64_000 };

/** Runs a command on a machine and streams its output. */
export async function runStreamedCommand(
  connection: Pick<StreamingConnection, 'attach' | 'exec'>,
  { command, sudo, lifetime }: AttachedCommand,
  to: { readonly stdout: Writable; readonly stderr: Writable },
): Promise<StoppableCommand> {
  const shell = (script: string): string => `${sudo ? 'sudo -n ' : ''}sh -c ${shellQuote(script)}`;
  const commandLine = `${shell(minifyScript(attachedScript))} sh ${lifetime} ${shellQuote(command)}`;

  if (lifetime === 'tied') {
    const running = await connection.attach(commandLine, to);
    return { ...running, stop: async () => void running.input.end() };
  }

  const mark = `${randomUUID()}:`;
  const { output, group } = withoutMarkedLine(mark);
  output.pipe(to.stdout, { end: false });
  const { input, exitCode } = await connection.attach(`${commandLine} ${mark}`, {
    ...to,
    stdout: output,
  });

  // The request takes a channel of its own. In the command's channel, it would wait behind input that nobody reads.
  const requestStop = async (): Promise<void> => {
    const id = await group;
    if (id !== null) await connection.exec(shell(`kill -- -${id} || kill ${id}`), STOP_LIMITS);
  };
  let stopRequest: Promise<void> | undefined;

  return {
    input,
    // The command may end before the request is answered. Closing the connection then would make the request fail.
    exitCode: exitCode
      .finally(() => finished(output.end()))
      .finally(() => Promise.allSettled([stopRequest])),
    stop: () => {
      stopRequest ??= requestStop();
      return stopRequest;
    },
  };
}

/**
 * Returns a stream that takes the line with the command's process group out of the output. A login script may print
 * something before that line. `group` is null if the command never started.
 */
function withoutMarkedLine(mark: string): {
  readonly output: Transform;
  readonly group: Promise<number | null>;
} {
  const { promise: group, resolve: resolveGroup } = Promise.withResolvers<number | null>();
  // Latin-1 keeps every byte. Null once the line has passed.
  let heldOutput: string | null = '';
  const output = new Transform({
    transform(chunk: Buffer, _encoding, done) {
      if (heldOutput === null) return done(null, chunk);

      heldOutput += chunk.toString('latin1');
      const [line, id] = new RegExp(`${mark}(\\d+)\n`).exec(heldOutput) ?? [];
      if (line === undefined) return done();

      const rest = heldOutput.replace(line, '');
      heldOutput = null;
      resolveGroup(Number(id));
      done(null, Buffer.from(rest, 'latin1'));
    },
    flush(done) {
      resolveGroup(null);
      done(null, Buffer.from(heldOutput ?? '', 'latin1'));
    },
  });

  return { output, group };
}
