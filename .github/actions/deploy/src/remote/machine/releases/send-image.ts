import { spawn } from 'node:child_process';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { Semaphore } from '../../../base/async-limits.ts';
import { DeployError } from '../../../base/error.ts';
import { runProgram } from '../../../base/run-program.ts';
import type { SshConnection } from '../../ssh/connection.ts';

interface Target {
  readonly connection: SshConnection;
  readonly useSudo: boolean;
  readonly limitSeconds: number;
}

const LAYERS = '{{json .RootFS.Layers}}';
const PLATFORM = '{{.Server.Os}}/{{.Server.Arch}}';
/** The number of images that are sent at the same time. It is low, because each reads gigabytes from the local disk. */
const AT_ONCE = 4;

/** Copies Docker images over SSH, from the machine that runs the deploy to machines that cannot reach a registry. */
export class ImageSender {
  readonly #localImages = new LocalImages();
  readonly #parallelismLimit = new Semaphore(AT_ONCE);

  /**
   * Does nothing if the machine has the image already.
   * @throws DeployError E_IMAGE_SENT, or the error of the connection
   */
  async send(image: string, target: Target): Promise<void> {
    const platform = await askDocker(target, ['version', '--format', PLATFORM]);

    await this.#localImages.use(
      image,
      /^\w+\/\w+$/.test(platform) ? platform : null,
      async localImage => {
        if ((await remoteLayers(image, target)) === localImage.layerDigestsJson) return;

        await this.#parallelismLimit.run(() => transferImage(localImage, target));
        if ((await remoteLayers(image, target)) === localImage.layerDigestsJson) return;

        throw notSentError(
          image,
          target.connection.address,
          'other layers arrived',
          'Deploy again. If it fails again, update Docker on the machine that runs this deploy to 28 or later.',
        );
      },
    );
  }
}

const dockerCommand = ({ useSudo }: Target, words: readonly string[]): string =>
  [...(useSudo ? ['sudo', '-n'] : []), 'docker', ...words.map(shellQuote)].join(' ');

/** Returns what the machine's docker prints, or '' if it fails. */
async function askDocker(target: Target, words: readonly string[]): Promise<string> {
  const limits = { timeoutMs: 60_000, maxBytes: 1024 * 1024 };
  const { exitCode, stdout } = await target.connection.exec(dockerCommand(target, words), limits);
  return exitCode === 0 ? stdout.trim() : '';
}

/** Returns the layer digests of an image on the target machine, as JSON; '' if the machine does not have the image. */
const remoteLayers = (image: string, target: Target): Promise<string> =>
  askDocker(target, ['image', 'inspect', '--format', LAYERS, image]);

async function transferImage({ image, dockerSaveArgs }: LocalImage, target: Target): Promise<void> {
  const { connection, limitSeconds } = target;

  const { stream, stderr } = await connection.open(dockerCommand(target, ['load', '--quiet']));
  const loadErrors = keepEndOf(stderr);
  const loadOutput = keepEndOf(stream);
  const loadCode = new Promise<number | null>(resolve => {
    stream.on('exit', resolve);
    stream.on('close', () => resolve(null));
  });

  const saving = spawn('docker', dockerSaveArgs, { stdio: ['ignore', 'pipe', 'pipe'] });
  const saveErrors = keepEndOf(saving.stderr);
  const saveCode = new Promise<number | null>(resolve => saving.on('close', resolve));
  const closed = new Promise(resolve => stream.once('end', resolve).once('close', resolve));
  const limit = AbortSignal.timeout(limitSeconds * 1000);

  try {
    await pipeline(saving.stdout, createGzip({ level: 1 }), stream, { signal: limit });
    const exitCode = await loadCode;
    await closed;
    if (exitCode !== 0)
      throw new Error(lastLineOf(loadErrors()) || `docker load exited with ${exitCode}`);
    if ((await saveCode) !== 0) throw new Error('docker save failed');

    // The containerd image store reports this on standard output, succeeds, and keeps an image that cannot start.
    const [unpackError] = /Error unpacking.*/.exec(loadOutput()) ?? [];
    if (unpackError !== undefined) {
      await askDocker(target, ['image', 'rm', image]);
      throw new Error(unpackError);
    }
  } catch (error) {
    // If the machine has ended the transfer, `docker save` fails only for its broken pipe.
    if (saving.stdout.readableEnded && (await saveCode) !== 0) {
      throw notSentError(
        image,
        connection.address,
        `\`docker save\` failed on the computer that runs this deploy: ${lastLineOf(saveErrors())}`,
        'Remove the image on that computer, pull it again, and deploy.',
      );
    }

    const reason = limit.aborted
      ? `it took longer than ${limitSeconds} s`
      : (error as Error).message;
    const hint = limit.aborted
      ? '`timeouts.pull` sets the limit.'
      : 'Check the disk and Docker there, then deploy again.';
    throw notSentError(image, connection.address, reason, hint);
  } finally {
    saving.kill();
    stream.destroy();
  }
}

/** Reads a stream, and returns a function that gives the end of its text so far. */
function keepEndOf(stream: NodeJS.ReadableStream): () => string {
  let text = '';
  stream.on('data', (chunk: Buffer) => {
    text = `${text}${chunk}`.slice(-2000);
  });
  return () => text;
}

const lastLineOf = (text: string): string => text.trim().split('\n').at(-1) ?? '';

const notSentError = (image: string, host: string, reason: string, hint: string): DeployError =>
  new DeployError({
    code: 'E_IMAGE_SENT',
    host,
    message: `The image ${image} cannot be sent to ${host}: ${reason.replace(/\.$/, '')}.`,
    hint,
  });

/** An image of the machine that runs the deploy, for one platform. */
interface LocalImage {
  readonly image: string;
  /** The image's layer digests, as JSON. */
  readonly layerDigestsJson: string;
  /** The docker arguments that write the image to standard output. */
  readonly dockerSaveArgs: readonly string[];
}

/** A period in which a local image is reserved for one platform. All transfers that need that platform share it. */
interface ImageLease {
  readonly platform: string | null;
  readonly localImage: Promise<LocalImage>;
  readonly released: Promise<void>;
  readonly release: () => void;
  userCount: number;
}

/**
 * The images on the machine that runs the deploy. The cluster's machines may have different processors, and Docker may
 * keep only one platform under an image name, so one platform is used at a time.
 */
class LocalImages {
  readonly #leases = new Map<string, ImageLease>();

  /**
   * Pulls the image if it is missing, and keeps it for this platform until `work` has ended.
   * @param platform such as `linux/amd64`; null for that of this machine
   * @throws DeployError E_IMAGE_SENT
   */
  async use<T>(
    image: string,
    platform: string | null,
    work: (localImage: LocalImage) => Promise<T>,
  ): Promise<T> {
    let lease = this.#leases.get(image);
    while (lease !== undefined && lease.platform !== platform) {
      await lease.released;
      lease = this.#leases.get(image);
    }

    if (lease === undefined) {
      const { promise: released, resolve: release } = Promise.withResolvers<void>();
      lease = {
        platform,
        localImage: findOrPull(image, platform),
        released,
        release,
        userCount: 0,
      };
      this.#leases.set(image, lease);
    }

    lease.userCount += 1;
    try {
      return await work(await lease.localImage);
    } finally {
      lease.userCount -= 1;
      if (lease.userCount === 0) {
        this.#leases.delete(image);
        lease.release();
      }
    }
  }
}

async function docker(
  ...args: string[]
): Promise<{ readonly ok: boolean; readonly outputOrError: string }> {
  const { exitCode, stdout, stderr } = await runProgram('docker', args).catch((error: Error) => ({
    exitCode: 127,
    stdout: '',
    stderr: error.message,
  }));
  const ok = exitCode === 0;
  return { ok, outputOrError: ok ? stdout.trim() : (stderr.trim().split('\n').at(-1) ?? '') };
}

async function findOrPull(image: string, platform: string | null): Promise<LocalImage> {
  const before = await inspectLocalImage(image, platform);
  if ('layerDigestsJson' in before) return before;

  const platformOption = platform === null ? [] : ['--platform', platform];
  const pulled = await docker('pull', '--quiet', ...platformOption, image);
  const after = pulled.ok ? await inspectLocalImage(image, platform) : before;
  if ('layerDigestsJson' in after) return after;

  const forPlatform = platform === null ? '' : ` for ${platform}`;
  const availability =
    after.availablePlatform === null
      ? 'does not have it'
      : `has it for ${after.availablePlatform} only`;
  const pullFailure = pulled.ok
    ? ''
    : `, and cannot pull it: ${pulled.outputOrError.replace(/\.$/, '')}`;
  throw new DeployError({
    code: 'E_IMAGE_SENT',
    message: `The image ${image} cannot be sent${forPlatform}: the machine that runs this deploy ${availability}${pullFailure}.`,
    hint: pulled.ok
      ? `If the image exists${forPlatform}, update Docker there to 28.1 or later. Otherwise write another one into \`images\`.`
      : `Start Docker there, and pull or load the image${forPlatform}. A runner in a container has no Docker: deploy from a terminal, or use a registry mirror in place of \`images.over_ssh\`.`,
  });
}

/** The format for `docker image inspect` that prints an image's platform, then its layer digests. */
const FORMAT = '{{.Os}}/{{.Architecture}} {{json .RootFS.Layers}}';

/**
 * Looks for the image for this platform.
 * @returns the image; or in `availablePlatform` the platform that Docker has instead, null if it has none
 */
async function inspectLocalImage(
  image: string,
  platform: string | null,
): Promise<LocalImage | { readonly availablePlatform: string | null }> {
  const { ok, outputOrError } = await docker('image', 'inspect', '--format', FORMAT, image);
  if (!ok) return { availablePlatform: null };

  const [defaultPlatform = '', layers = ''] = outputOrError.split(' ');
  if (platform === null)
    return { image, layerDigestsJson: layers, dockerSaveArgs: ['save', image] };

  // Without `--platform`, a Docker that keeps several platforms shows this machine's and saves all of them.
  const chosen = await docker(
    'image',
    'inspect',
    '--platform',
    platform,
    '--format',
    FORMAT,
    image,
  );
  if (chosen.ok && chosen.outputOrError.startsWith(`${platform} `)) {
    return {
      image,
      layerDigestsJson: chosen.outputOrError.split(' ')[1] ?? '',
      dockerSaveArgs: ['save', '--platform', platform, image],
    };
  }

  return defaultPlatform === platform
    ? { image, layerDigestsJson: layers, dockerSaveArgs: ['save', image] }
    : { availablePlatform: defaultPlatform };
}
