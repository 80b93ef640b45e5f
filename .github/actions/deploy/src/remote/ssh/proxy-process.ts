import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { Duplex } from 'node:stream';
import { withDeadline } from '../../base/async-limits.ts';
import { lastWordsOf } from './last-words.ts';
import { outsideRepository } from './ssh-config.ts';

/** A proxy gave no stream to an SSH server. The message says why, in the proxy's own words if it had any. */
export class ProxyFailure extends Error {}

export interface ProxyWait {
  readonly limitSeconds: number;
  readonly signal: AbortSignal;
  /** Gets the proxy's standard error during the wait, such as the address of a login page. */
  readonly show?: (text: string) => void;
}

const KEPT_CHARACTERS = 4096;

/**
 * Shell text for the start of a proxy. A proxy keeps the terminal for its questions, so Ctrl-C reaches it too. But a
 * cancelled run needs its connections to end cleanly.
 */
export const SURVIVE_CTRL_C = "trap '' INT";

/** Starts a ProxyCommand in the person's shell, as `ssh` does. */
export function startProxyCommand(command: string): ChildProcessWithoutNullStreams {
  if (process.platform === 'win32') return spawn(command, { ...outsideRepository(), shell: true });

  const words = [process.env['SHELL'] || '/bin/sh', '-c', `exec ${command}`];
  return spawn(
    '/bin/sh',
    ['-c', `${SURVIVE_CTRL_C}; exec "$@"`, 'sh', ...words],
    outsideRepository(),
  );
}

/** Waits until a proxy is `ready`, and stops a proxy that never is. @throws ProxyFailure */
export async function waitForProxy(
  child: ChildProcessWithoutNullStreams,
  ready: Promise<void>,
  { limitSeconds, signal, show }: ProxyWait,
): Promise<void> {
  let output = '';
  const keepOutput = (chunk: Buffer) => {
    output = `${output}${chunk}`.slice(-KEPT_CHARACTERS);
  };
  const showOutput = (chunk: Buffer) => show?.(String(chunk));
  child.stdout.on('data', keepOutput);
  child.stderr.on('data', keepOutput).on('data', showOutput);
  child.stdin.on('error', () => undefined);

  const ended = new Promise<never>((_, reject) => {
    child.on('error', ({ message }) => reject(new ProxyFailure(message)));
    child.once('close', (code, killedBy) =>
      reject(
        new ProxyFailure(lastWordsOf(output) || `it ended with ${killedBy ?? `exit code ${code}`}`),
      ),
    );
  });

  try {
    await withDeadline(Promise.race([ready, ended]), {
      limitMs: limitSeconds * 1000,
      timeoutError: () =>
        new ProxyFailure(lastWordsOf(`${output}\nno answer within ${limitSeconds} s`)),
      abortSignals: [[signal, () => new ProxyFailure('cancelled')]],
    });
  } catch (error) {
    stopProxy(child);
    throw error;
  } finally {
    child.stdout.off('data', keepOutput);
    child.stderr.off('data', keepOutput).off('data', showOutput);
  }
}

function stopProxy(child: ChildProcessWithoutNullStreams): void {
  for (const pipe of [child.stdin, child.stdout, child.stderr]) pipe.destroy();
  child.kill();
  child.unref();
}

/**
 * Returns a proxy's input and output as one stream, once an SSH server has greeted through it. The proxy ends with the
 * stream.
 * @throws ProxyFailure
 */
export async function streamOfProxy(
  child: ChildProcessWithoutNullStreams,
  wait: ProxyWait,
): Promise<Duplex> {
  const stream = new Duplex({
    allowHalfOpen: false,
    read: () => void child.stdout.resume(),
    write: (chunk, _encoding, done) => void child.stdin.write(chunk, () => done()),
    final: done => void child.stdin.end(() => done()),
    destroy: (error, done) => {
      stopProxy(child);
      done(error);
    },
  });

  const forwardChunk = (chunk: Buffer) => void (stream.push(chunk) || child.stdout.pause());
  const greeted = new Promise<void>(resolve => {
    let received = '';
    // A proxy may print lines of its own before the server's greeting.
    const findGreeting = (chunk: Buffer) => {
      received = received.slice(-KEPT_CHARACTERS) + chunk.toString('latin1');
      const greetingAt = received.search(/^SSH-/m);
      if (greetingAt < 0) return;

      child.stdout
        .on('data', forwardChunk)
        .off('data', findGreeting)
        .once('close', () => stream.push(null));
      forwardChunk(Buffer.from(received.slice(greetingAt), 'latin1'));
      resolve();
    };
    child.stdout.on('data', findGreeting).on('error', () => undefined);
  });

  await waitForProxy(child, greeted, wait);
  return stream;
}
