import { PassThrough, Readable, Writable } from 'node:stream';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../../base/error.ts';
import { minifyScript } from '../../../base/shell-text.ts';
import type { StreamingConnection } from '../../ssh/connection.ts';
import { feFolderOnHost } from '../session/requests.ts';
import script from './metadata-image.sh';

/** A machine with an FE, and the connection to it. */
export interface FeHostWithConnection {
  readonly host: CompiledHost;
  readonly connection: Pick<StreamingConnection, 'attach'>;
}

/** The line that metadata-image.sh prints before its tar archive. Anything before it is output of the login shell. */
const FIRST_LINE = Buffer.from('\nstarrocks-ha image\n');

/**
 * Yields an image of the FE's metadata as a tar archive.
 * @param number the image's number, from an observation
 * @throws DeployError, at the latest after the last byte, if the archive is incomplete
 */
export async function* readMetadataImage(
  machine: FeHostWithConnection,
  number: number,
): AsyncGenerator<Buffer> {
  const output = new PassThrough();
  const { input, succeeded } = await startScript(
    machine,
    ['read', feFolderOnHost(machine.host, 'meta'), `${number}`],
    output,
  );
  const end = () => output.end();
  succeeded.then(end, end);

  // Null once FIRST_LINE has passed.
  let preamble: Buffer | null = Buffer.alloc(0);
  try {
    for await (const chunk of output) {
      if (preamble === null) {
        yield chunk;
        continue;
      }

      const received: Buffer = Buffer.concat([preamble, chunk]);
      const start = received.indexOf(FIRST_LINE);
      preamble = start < 0 ? received : null;
      if (start >= 0) yield received.subarray(start + FIRST_LINE.length);
    }
    await succeeded;
  } finally {
    input.destroy();
  }
}

/**
 * Returns the folder into which a backup's FE metadata is restored. It is next to the FE's own metadata folder, and no
 * container mounts it.
 */
export const restoredMetadataFolder = (host: CompiledHost, backup: string): string =>
  `${feFolderOnHost(host, 'meta')}.backup-${backup}`;

/**
 * Unpacks an archive from `readMetadataImage` into a new folder, which gets its final name only when it is complete.
 * @throws DeployError, or any error from reading the archive
 */
export async function writeMetadataImage(
  machine: FeHostWithConnection,
  folder: string,
  archive: AsyncIterable<Buffer>,
): Promise<void> {
  const { input, succeeded } = await startScript(
    machine,
    ['write', folder],
    new PassThrough().resume(),
  );
  const source = Readable.from(archive);

  try {
    source.pipe(input);
    await new Promise((resolve, reject) => {
      source.once('error', reject);
      succeeded.then(resolve, reject);
    });
  } finally {
    source.destroy();
    input.destroy();
  }
}

async function startScript(
  { host, connection }: FeHostWithConnection,
  words: readonly string[],
  stdout: Writable,
): Promise<{ readonly input: Writable; readonly succeeded: Promise<void> }> {
  let errorText = '';
  const stderr = new Writable({
    write: (chunk, _encoding, done) => {
      errorText = `${errorText}${chunk}`.slice(-2000);
      done();
    },
  });

  const command = [
    'sh',
    '-c',
    shellQuote(minifyScript(script)),
    'sh',
    ...words.map(shellQuote),
  ].join(' ');
  const { input, exitCode } = await connection.attach(
    `${host.ssh.sudo ? 'sudo -n ' : ''}${command}`,
    {
      stdout,
      stderr,
    },
  );

  const succeeded = exitCode.then(code => {
    if (code === 0) return;
    throw new DeployError({
      code: 'E_METADATA',
      host: host.address,
      message: `${host.address} cannot ${words[0]} the image of the metadata: ${errorText.trim().split('\n').at(-1) || 'the command was killed'}.`,
      hint: 'Fix that, and run this again.',
    });
  });
  return { input, succeeded };
}
