import type { Duplex, Readable } from 'node:stream';
import { DeployError, nullOnDeployError } from '../../../base/error.ts';
import type { LogMasker } from '../../../base/safe-text/mask-logs.ts';
import { connectionLostError } from '../../ssh/connection.ts';

/** The arguments of a request by name. At most one of them is a list, because a shell function has only one "$@". */
export type RequestArguments = Readonly<Record<string, string | number | readonly string[]>>;

/** A request to session.sh: an operation with its arguments and its standard input. */
export interface SessionRequest {
  readonly operationName: string;
  readonly args?: RequestArguments;
  readonly payload?: Buffer;
}

export interface SessionResponse {
  readonly exitCode: number;
  readonly output: Buffer;
}

const PING_MS = 10_000;
/** A longer time between two pings means that this process was paused, as on a laptop that sleeps. */
const PAUSE_MS = 15_000;
/** How long the shell gets to exit and release the lock. */
const RELEASE_MS = 5_000;
const STDERR_WAIT_MS = 500;
/**
 * The fixed size of a request's header. Arguments that fit are sent inside the header, which saves the shell on the
 * machine a second read.
 */
const HEADER_BYTES = 2048;
const ANSWER_HEADER_BYTES = 64;
const NEWLINE = 10;

function frame({ operationName, args = {}, payload = Buffer.alloc(0) }: SessionRequest): Buffer {
  const block = Object.entries(args)
    .map(([name, value]) => argumentLines(name, value))
    .join('');

  const firstLine = `${operationName} ${block.length} ${payload.length}\n`;
  const fits = firstLine.length + block.length < HEADER_BYTES;
  const header = `${firstLine}${fits ? block : ''}`.padEnd(HEADER_BYTES - 1);
  // End the header with a dot, because the shell's command substitution would otherwise drop its trailing newlines.
  return Buffer.concat([Buffer.from(`${header}.${fits ? '' : block}`), payload]);
}

function argumentLines(name: string, value: RequestArguments[string]): string {
  if (typeof value === 'object')
    return value.map(item => `${name}+=${escapeValue(item)}\n`).join('');
  return `${name}=${escapeValue(String(value))}\n`;
}

/**
 * Escapes a request's argument so that the shell on the machine can decode it with its built-in `printf %b`. Starting a
 * decoder program for each argument would be too slow.
 */
function escapeValue(value: string): string {
  if (value.includes('\0')) throw new Error('NUL cannot be part of a request');

  return value.replace(/[^\w./:@=+-]/gu, character =>
    [...Buffer.from(character)].map(byte => `\\0${byte.toString(8).padStart(3, '0')}`).join(''),
  );
}

interface PendingRequest {
  readonly resolve: (answer: SessionResponse) => void;
  readonly reject: (error: DeployError) => void;
  readonly description: string;
  readonly limitSeconds: number;
}

/**
 * Sends requests to the shell (session.sh) on a machine over one SSH stream, and matches its answers to them by order.
 */
export class ShellRequestChannel {
  readonly #stream: Duplex;
  readonly #address: string;
  readonly #mask: LogMasker;
  readonly #nonce: string;
  readonly #pendingRequests: PendingRequest[] = [];
  readonly #ended = Promise.withResolvers<void>();
  readonly #pingTimer: NodeJS.Timeout;
  #answerTimer: NodeJS.Timeout | undefined;
  #partialLine: Buffer[] = [];
  #stderrText = '';
  #isClosed = false;
  /** By the wall clock, because the monotonic clock stands still while a computer sleeps. */
  #lastPingAtMs = Date.now();
  #wasPaused = false;

  constructor(
    stream: Duplex,
    stderr: Readable,
    nonce: string,
    { address, mask }: { readonly address: string; readonly mask: LogMasker },
  ) {
    this.#stream = stream;
    this.#nonce = nonce;
    this.#address = address;
    this.#mask = mask;
    this.#pingTimer = setInterval(() => this.#ping(), PING_MS);

    stderr.on('data', (chunk: Buffer) => {
      this.#stderrText = `${this.#stderrText}${chunk.toString('utf8')}`.slice(-2000);
    });
    stream.on('data', (chunk: Buffer) => this.#receive(chunk));

    const handleEnd = () => {
      if (stderr.readableEnded || stderr.destroyed) return this.#end();
      // The shell's last error message may still be on its way: wait for it, but not for long.
      for (const event of ['end', 'close']) stderr.once(event, () => this.#end());
      setTimeout(() => this.#end(), STDERR_WAIT_MS);
    };
    // Without this handler, a connection that is cut during a write would end the process.
    stream.on('error', handleEnd);
    stream.once('end', handleEnd).once('close', handleEnd);
  }

  /** Sends a request that gets no answer. */
  send(request: SessionRequest): void {
    if (!this.#isClosed) this.#stream.write(frame(request));
  }

  ask(
    request: SessionRequest,
    description: string,
    limitSeconds: number,
  ): Promise<SessionResponse> {
    if (this.#isClosed) return Promise.reject(this.#lostError(description));
    this.#stream.write(frame(request));
    return this.answer(description, limitSeconds);
  }

  answer(description: string, limitSeconds: number): Promise<SessionResponse> {
    if (this.#isClosed) return Promise.reject(this.#lostError(description));

    return new Promise((resolve, reject) => {
      this.#pendingRequests.push({ resolve, reject, description, limitSeconds });
      if (this.#pendingRequests.length === 1) this.#restartAnswerTimer();
    });
  }

  /**
   * Whether the shell still runs. A shell that ends closes the stream. But after a pause of this process, that news may
   * not have been read yet, or the connection may be dead. Only then does this cost an exchange.
   */
  async isAlive(limitSeconds: number): Promise<boolean> {
    if (Date.now() - this.#lastPingAtMs > PAUSE_MS) this.#ping();
    if (this.#wasPaused) {
      await nullOnDeployError(
        this.ask({ operationName: 'observe' }, 'its lock was checked', limitSeconds),
      );
      this.#wasPaused = false;
    }

    return !this.#isClosed && !this.#stream.readableEnded;
  }

  #ping(): void {
    this.#wasPaused ||= Date.now() - this.#lastPingAtMs > PAUSE_MS;
    this.#lastPingAtMs = Date.now();
    this.send({ operationName: 'ping' });
  }

  /** Tells the shell to end after the requests that it already has. */
  release(): void {
    clearInterval(this.#pingTimer);
    if (!this.#isClosed && !this.#stream.writableEnded)
      this.#stream.end(frame({ operationName: 'release' }));
  }

  async close(): Promise<void> {
    this.release();
    const timer = setTimeout(() => this.#end(), RELEASE_MS);
    await this.#ended.promise;
    clearTimeout(timer);
    this.#stream.destroy();
  }

  /** Starts the timeout of the oldest pending request only, because the machine answers requests one by one. */
  #restartAnswerTimer(): void {
    clearTimeout(this.#answerTimer);
    const [oldest] = this.#pendingRequests;
    if (oldest !== undefined)
      this.#answerTimer = setTimeout(() => this.#failOnTimeout(oldest), oldest.limitSeconds * 1000);
  }

  /** Ends the session after a timeout: a late answer would be taken for the answer to the next request. */
  #failOnTimeout({ description, limitSeconds }: PendingRequest): void {
    const error = new DeployError({
      code: 'E_SSH_TIMEOUT',
      host: this.#address,
      message: `${this.#address} did not answer within ${limitSeconds} s while ${description}.`,
      hint: 'Check whether the machine is overloaded or its Docker hangs, then deploy again: the next run checks the machine and continues. `timeouts.query` sets the limit of a check, and `timeouts.pull` that of a pull.',
    });
    this.#pendingRequests.shift()?.reject(error);
    this.#end();
    this.#stream.destroy();
  }

  #end(): void {
    this.#isClosed = true;
    clearInterval(this.#pingTimer);
    clearTimeout(this.#answerTimer);
    for (const { reject, description } of this.#pendingRequests.splice(0))
      reject(this.#lostError(description));
    this.#ended.resolve();
  }

  #receive(chunk: Buffer): void {
    let rest = chunk;
    for (let lineEnd = rest.indexOf(NEWLINE); lineEnd >= 0; lineEnd = rest.indexOf(NEWLINE)) {
      this.#handleAnswerLine(
        Buffer.concat([...this.#partialLine, rest.subarray(0, lineEnd)]).toString('latin1'),
      );
      this.#partialLine = [];
      rest = rest.subarray(lineEnd + 1);
    }
    if (rest.length > 0) this.#partialLine.push(rest);
  }

  #handleAnswerLine(line: string): void {
    const isPlain = line.startsWith('= ');
    const bytes = isPlain ? Buffer.from(line.slice(2)) : Buffer.from(line, 'base64');
    const [nonce, , code] = bytes.toString('latin1', 0, ANSWER_HEADER_BYTES).trimEnd().split(' ');
    // Skip lines that lack this session's random id (the nonce), such as output of the login shell.
    if (nonce !== this.#nonce) return;

    this.#pendingRequests
      .shift()
      ?.resolve({ exitCode: Number(code), output: bytes.subarray(ANSWER_HEADER_BYTES) });
    this.#restartAnswerTimer();
  }

  #lostError(description: string): DeployError {
    const stderr = this.#mask(this.#stderrText).trim();
    const error = connectionLostError(this.#address, description);
    return stderr === ''
      ? error
      : new DeployError({ ...error.problem, detail: stderr.split('\n') });
  }
}
