import { DeployError } from '../error.ts';
import { runProgram } from '../run-program.ts';

/** An image of the machine that runs the deploy, for one platform. */
export interface LocalImage {
  readonly image: string;
  /** The image's layer digests, as JSON. */
  readonly layers: string;
  /** The docker arguments that write the image to standard output. */
  readonly save: readonly string[];
}

/** The concurrent users of an image, who all need the same platform. */
interface Turn {
  readonly platform: string | null;
  readonly ready: Promise<LocalImage>;
  readonly over: Promise<void>;
  readonly end: () => void;
  users: number;
}

/**
 * The images on the machine that runs the deploy. The cluster's machines may have different processors, and Docker may
 * keep only one platform under an image name, so one platform is used at a time.
 */
export class LocalImages {
  readonly #turns = new Map<string, Turn>();

  /**
   * Pulls the image if it is missing, and keeps it for this platform until `work` has ended.
   * @param platform such as `linux/amd64`; null for that of this machine
   * @throws DeployError E_IMAGE_SENT
   */
  async use<T>(image: string, platform: string | null, work: (here: LocalImage) => Promise<T>): Promise<T> {
    let turn = this.#turns.get(image);
    while (turn !== undefined && turn.platform !== platform) {
      await turn.over;
      turn = this.#turns.get(image);
    }
    if (turn === undefined) {
      const { promise: over, resolve: end } = withResolvers();
      turn = { platform, ready: findOrPull(image, platform), over, end, users: 0 };
      this.#turns.set(image, turn);
    }
    turn.users += 1;
    try {
      return await work(await turn.ready);
    } finally {
      turn.users -= 1;
      if (turn.users === 0) {
        this.#turns.delete(image);
        turn.end();
      }
    }
  }
}

/** Promise.withResolvers needs Node 22. */
function withResolvers(): { readonly promise: Promise<void>; readonly resolve: () => void } {
  let resolve: () => void = () => undefined;
  const promise = new Promise<void>(done => {
    resolve = done;
  });
  return { promise, resolve };
}

async function docker(...args: string[]): Promise<{ readonly ok: boolean; readonly said: string }> {
  const { exitCode, stdout, stderr } = await runProgram('docker', args).catch((error: Error) => ({
    exitCode: 127,
    stdout: '',
    stderr: error.message,
  }));
  const ok = exitCode === 0;
  return { ok, said: ok ? stdout.trim() : (stderr.trim().split('\n').at(-1) ?? '') };
}

async function findOrPull(image: string, platform: string | null): Promise<LocalImage> {
  const before = await inspectLocalImage(image, platform);
  if ('layers' in before) return before;
  const choice = platform === null ? [] : ['--platform', platform];
  const pulled = await docker('pull', '--quiet', ...choice, image);
  const after = pulled.ok ? await inspectLocalImage(image, platform) : before;
  if ('layers' in after) return after;
  const wanted = platform === null ? '' : ` for ${platform}`;
  const has = after.has === null ? 'does not have it' : `has it for ${after.has} only`;
  throw new DeployError({
    code: 'E_IMAGE_SENT',
    message: `The image ${image} cannot be sent${wanted}: the machine that runs this deploy ${has}${pulled.ok ? '' : `, and cannot pull it: ${pulled.said.replace(/\.$/, '')}`}.`,
    hint: pulled.ok
      ? `If the image exists${wanted}, update Docker there to 28.1 or later. Otherwise write another one into \`images\`.`
      : `Start Docker there, and pull or load the image${wanted}.`,
  });
}

/** Prints the platform, then the layers. */
const FORMAT = '{{.Os}}/{{.Architecture}} {{json .RootFS.Layers}}';

/**
 * Looks for the image for this platform.
 * @returns the image; or in `has` the platform that Docker has instead, null if it has none
 */
async function inspectLocalImage(
  image: string,
  platform: string | null,
): Promise<LocalImage | { readonly has: string | null }> {
  const { ok, said } = await docker('image', 'inspect', '--format', FORMAT, image);
  if (!ok) return { has: null };
  const [has = '', layers = ''] = said.split(' ');
  if (platform === null) return { image, layers, save: ['save', image] };
  // Without `--platform`, a Docker that keeps several platforms shows this machine's and saves all of them.
  const chosen = await docker('image', 'inspect', '--platform', platform, '--format', FORMAT, image);
  if (chosen.ok && chosen.said.startsWith(`${platform} `)) {
    return { image, layers: chosen.said.split(' ')[1] ?? '', save: ['save', '--platform', platform, image] };
  }
  return has === platform ? { image, layers, save: ['save', image] } : { has };
}
