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
  return spawn('/bin/sh', ['-c', `${SURVIVE_CTRL_C}; exec "$@"`, 'sh', ...words], outsideRepository());
}

/** Waits until a proxy is `ready`, and stops a proxy that never is. @throws ProxyFailure */
export async function waitForProxy(
  child: ChildProcessWithoutNullStreams,
  ready: Promise<void>,
  { limitSeconds, signal, show }: ProxyWait,
): Promise<void> {
  let said = '';
  const keep = (chunk: Buffer) => {
    said = `${said}${chunk}`.slice(-KEPT_CHARACTERS);
  };
  const pass = (chunk: Buffer) => show?.(String(chunk));
  child.stdout.on('data', keep);
  child.stderr.on('data', keep).on('data', pass);
  child.stdin.on('error', () => undefined);
  const ended = new Promise<never>((_, reject) => {
    child.on('error', ({ message }) => reject(new ProxyFailure(message)));
    child.once('close', (code, killedBy) =>
      reject(new ProxyFailure(lastWordsOf(said) || `it ended with ${killedBy ?? `exit code ${code}`}`)),
    );
  });
  try {
    await withDeadline(Promise.race([ready, ended]), {
      limitMs: limitSeconds * 1000,
      timeoutError: () => new ProxyFailure(lastWordsOf(`${said}\nno answer within ${limitSeconds} s`)),
      abortSignals: [[signal, () => new ProxyFailure('cancelled')]],
    });
  } catch (error) {
    stop(child);
    throw error;
  } finally {
    child.stdout.off('data', keep);
    child.stderr.off('data', keep).off('data', pass);
  }
}

function stop(child: ChildProcessWithoutNullStreams): void {
  for (const pipe of [child.stdin, child.stdout, child.stderr]) pipe.destroy();
  child.kill();
  child.unref();
}

/**
 * Returns a proxy's input and output as one stream, once an SSH server has greeted through it. The proxy ends with the
 * stream.
 * @throws ProxyFailure
 */
export async function streamOfProxy(child: ChildProcessWithoutNullStreams, wait: ProxyWait): Promise<Duplex> {
  const stream = new Duplex({
    allowHalfOpen: false,
    read: () => void child.stdout.resume(),
    write: (chunk, _encoding, done) => void child.stdin.write(chunk, () => done()),
    final: done => void child.stdin.end(() => done()),
    destroy: (error, done) => {
      stop(child);
      done(error);
    },
  });
  const pass = (chunk: Buffer) => void (stream.push(chunk) || child.stdout.pause());
  const greeted = new Promise<void>(resolve => {
    let start = '';
    // A proxy may print lines of its own before the server's greeting.
    const look = (chunk: Buffer) => {
      start = start.slice(-KEPT_CHARACTERS) + chunk.toString('latin1');
      const at = start.search(/^SSH-/m);
      if (at < 0) return;
      child.stdout
        .on('data', pass)
        .off('data', look)
        .once('close', () => stream.push(null));
      pass(Buffer.from(start.slice(at), 'latin1'));
      resolve();
    };
    child.stdout.on('data', look).on('error', () => undefined);
  });
  await waitForProxy(child, greeted, wait);
  return stream;
}
