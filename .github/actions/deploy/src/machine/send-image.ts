import { spawn } from 'node:child_process';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { DeployError } from '../error.ts';
import { Semaphore } from '../semaphore.ts';
import type { SshConnection } from '../ssh/connect.ts';
import { shellQuote } from '../ssh/quote.ts';
import { type LocalImage, LocalImages } from './local-images.ts';

interface Target {
  readonly connection: SshConnection;
  readonly sudo: boolean;
  readonly limitSeconds: number;
}

const LAYERS = '{{json .RootFS.Layers}}';
const PLATFORM = '{{.Server.Os}}/{{.Server.Arch}}';
/** Each transfer reads gigabytes from the runner's disk. */
const AT_ONCE = 4;

/** Sends images of this runner to machines that reach no registry. */
export class ImageSender {
  readonly #here = new LocalImages();
  readonly #atOnce = new Semaphore(AT_ONCE);

  /**
   * Does nothing if the machine has the image already.
   * @throws DeployError E_IMAGE_SENT, or the error of the connection
   */
  async send(image: string, target: Target): Promise<void> {
    const platform = await askDocker(target, ['version', '--format', PLATFORM]);
    await this.#here.use(image, /^\w+\/\w+$/.test(platform) ? platform : null, async here => {
      if ((await remoteLayers(image, target)) === here.layers) return;
      await this.#atOnce.run(() => load(here, target));
      if ((await remoteLayers(image, target)) === here.layers) return;
      throw notSentError(
        image,
        target.connection.address,
        'other layers arrived',
        'Deploy again. If it fails again, update Docker on the machine that runs this deploy to 28 or later.',
      );
    });
  }
}

const dockerCommand = ({ sudo }: Target, words: readonly string[]): string =>
  [...(sudo ? ['sudo', '-n'] : []), 'docker', ...words.map(shellQuote)].join(' ');

/** Returns what the machine's docker prints, or '' if it fails. */
async function askDocker(target: Target, words: readonly string[]): Promise<string> {
  const limits = { timeoutMs: 60_000, maxBytes: 1024 * 1024 };
  const { code, stdout } = await target.connection.exec(dockerCommand(target, words), limits);
  return code === 0 ? stdout.trim() : '';
}

/** '' if the machine does not have the image. */
const remoteLayers = (image: string, target: Target): Promise<string> =>
  askDocker(target, ['image', 'inspect', '--format', LAYERS, image]);

async function load({ image, save }: LocalImage, target: Target): Promise<void> {
  const { connection, limitSeconds } = target;
  const { stream, stderr } = await connection.open(dockerCommand(target, ['load', '--quiet']));
  let said = '';
  stderr.on('data', (chunk: Buffer) => {
    said = `${said}${chunk}`.slice(-2000);
  });
  // The channel stays open until its output is read.
  stream.resume();
  const code = new Promise<number | null>(resolve => {
    stream.on('exit', resolve);
    stream.on('close', () => resolve(null));
  });
  const saving = spawn('docker', save, { stdio: ['ignore', 'pipe', 'ignore'] });
  const limit = AbortSignal.timeout(limitSeconds * 1000);
  try {
    await pipeline(saving.stdout, createGzip({ level: 1 }), stream, { signal: limit });
    const ended = await code;
    if (ended !== 0) throw new Error(said.trim().split('\n').at(-1) || `docker load ended with ${ended}`);
  } catch (error) {
    const late = limit.aborted ? `it took longer than ${limitSeconds} s` : (error as Error).message;
    throw notSentError(
      image,
      connection.address,
      late,
      limit.aborted ? '`timeouts.pull` sets the limit.' : 'Check the disk and Docker there, then deploy again.',
    );
  } finally {
    saving.kill();
    stream.destroy();
  }
}

const notSentError = (image: string, host: string, why: string, hint: string): DeployError =>
  new DeployError({
    code: 'E_IMAGE_SENT',
    host,
    message: `The image ${image} cannot be sent to ${host}: ${why.replace(/\.$/, '')}.`,
    hint,
  });
