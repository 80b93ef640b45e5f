import ssh2, { type ParsedKey } from 'ssh2';
import { normalizeToAscii } from '#compiler/source/character-name.ts';
import { DeployError } from '../../base/error.ts';
import { readSshString } from './ssh-string.ts';

const keyFormatError = (message: string, hint: string): DeployError =>
  new DeployError({ code: 'E_KEY_FORMAT', message, hint });

const PASTE_HINT =
  'Paste the whole file, from -----BEGIN to -----END, for example with `gh secret set SSH_PRIVATE_KEY < FILE`.';

interface CachedKey {
  readonly given: string;
  readonly passphrase: string | null;
  readonly key: ParsedKey;
}

let lastKey: CachedKey | null = null;

/**
 * Reads a private key, and repairs the damage that pasting does to it.
 * @throws DeployError E_KEY_FORMAT, never with a part of the key
 */
export function readPrivateKey(given: string, passphrase: string | null): ParsedKey {
  // ssh2 needs most of a second to decrypt a key, so do it once for the run and not once for each machine.
  if (lastKey?.given !== given || lastKey.passphrase !== passphrase)
    // An empty secret means no passphrase. ssh-keygen reads only the first line of a passphrase.
    lastKey = { given, passphrase, key: parsePrivateKey(given, passphrase?.replace(/[\r\n]+$/, '') || null) };
  return lastKey.key;
}

/** Returns true if the key is encrypted, and this passphrase is missing or wrong. */
export function needsPassphrase(given: string, passphrase: string | null): boolean {
  try {
    readPrivateKey(given, passphrase);
    return false;
  } catch (error) {
    return error instanceof DeployError && error.problem.message.includes('passphrase');
  }
}

const MAGIC = 'openssh-key-v1\0';

/**
 * The public half of a private key, in the binary format of the SSH protocol. OpenSSH's own format shows it without the
 * passphrase.
 * @returns null for older formats
 */
export function publicKeyOf(given: string): Buffer | null {
  const [, , body = ''] = WHOLE_KEY.exec(repairPastedKey(given)) ?? [];
  const bytes = Buffer.from(body, 'base64');
  if (!bytes.toString('latin1').startsWith(MAGIC)) return null;
  // Skip the four fields before the public key: cipher, key derivation, its options, and the number of keys.
  let at = MAGIC.length;
  for (let skipped = 0; skipped < 3; skipped += 1) at += 4 + (readSshString(bytes, at)?.length ?? 0);
  return readSshString(bytes, at + 4);
}

function parsePrivateKey(given: string, passphrase: string | null): ParsedKey {
  const text = repairPastedKey(given);
  if (text === '')
    throw keyFormatError(
      'The SSH key is empty.',
      'Check that the secret is set, and that this job names the environment that has it.',
    );
  if (/^(ssh-|ecdsa-)/.test(text) || text.includes('BEGIN PUBLIC KEY') || text.includes('BEGIN SSH2 PUBLIC KEY')) {
    throw keyFormatError('The SSH key is a public key.', `Give the private one, the file without .pub. ${PASTE_HINT}`);
  }
  if (text.includes('BEGIN PRIVATE KEY') || text.includes('BEGIN ENCRYPTED PRIVATE KEY')) {
    throw keyFormatError(
      'The SSH key is in PKCS#8 format.',
      'Convert a copy to OpenSSH format: `ssh-keygen -p -N "" -f COPY`, and give that.',
    );
  }
  if (text.includes('PuTTY-User-Key-File')) {
    throw keyFormatError(
      'The SSH key is in PuTTY format.',
      'Convert it: `puttygen KEY.ppk -O private-openssh -o KEY`.',
    );
  }
  if (!text.includes('-----BEGIN'))
    throw keyFormatError('The SSH key is not a private key: it has no BEGIN line.', PASTE_HINT);
  if (!text.includes('-----END')) throw keyFormatError('The SSH key is cut off: it has no END line.', PASTE_HINT);
  const key = ssh2.utils.parseKey(text, passphrase ?? undefined);
  if (!(key instanceof Error) && key.isPrivateKey()) return key;
  const why = key instanceof Error ? key.message : '';
  if (/no passphrase given/i.test(why)) {
    throw keyFormatError(
      'The SSH key is protected by a passphrase, and none was given.',
      'Give the input ssh-passphrase (in a terminal SSH_PASSPHRASE), or a key without one.',
    );
  }
  if (/bad passphrase|integrity check|bad decrypt/i.test(why))
    throw keyFormatError('The passphrase of the SSH key is wrong.', 'Correct ssh-passphrase.');
  throw keyFormatError(
    'The SSH key cannot be read: it is damaged, or of a kind that is not supported.',
    `Use an Ed25519 or RSA key in OpenSSH format. ${PASTE_HINT}`,
  );
}

const WHOLE_KEY = /(-----BEGIN [A-Z ]+-----)(.*?)(-----END [A-Z ]+-----)/s;

/**
 * Repairs the text of a private key that was damaged by pasting or saving. It handles other line ends, a literal `\n`,
 * surrounding quotes or a variable name, indentation, base64 or UTF-16 encoding, spaces in place of line breaks, and
 * dashes that a word processor has joined.
 */
function repairPastedKey(given: string): string {
  const text = decodeIfBase64(plainText(given));
  const [, begin, body = '', end] = WHOLE_KEY.exec(text) ?? [];
  if (begin === undefined) return text;
  const lines = body.trim().split(body.trim().includes('\n') ? '\n' : /\s+/);
  return `${[begin, ...lines.map(line => line.trim()), end].join('\n')}\n`;
}

/**
 * Cleans up the text of a pasted key: removes the NULs of UTF-16 that was read as UTF-8, and resolves escapes such as
 * `\n`. That is safe because a real key contains no backslash.
 */
const plainText = (given: string): string =>
  normalizeToAscii(given)
    .replaceAll('\0', '')
    .replaceAll(/\\r|\r(?=\n)/g, '')
    .replaceAll(/\\n|\r/g, '\n')
    .replaceAll('\\/', '/')
    .replaceAll(/[-\u2010-\u2015]+(BEGIN|END) ([A-Z ]+)[-\u2010-\u2015]+/g, '-----$1 $2-----')
    .replaceAll(/^[\s"']+|[\s"',;]+$/g, '');

function decodeIfBase64(text: string): string {
  if (text.includes('-----BEGIN') || !/^[A-Za-z0-9+/=\s]+$/.test(text)) return text;
  const decoded = Buffer.from(text, 'base64').toString('utf8');
  return decoded.includes('-----BEGIN') ? plainText(decoded) : text;
}
