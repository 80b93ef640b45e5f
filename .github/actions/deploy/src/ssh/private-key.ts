import ssh2, { type ParsedKey } from 'ssh2';
import { asAscii } from '#compiler/source/character-name.ts';
import { DeployError } from '../error.ts';
import { sshString } from './ssh-string.ts';

const wrong = (message: string, hint: string): DeployError => new DeployError({ code: 'E_KEY_FORMAT', message, hint });

const ADVICE =
  'Paste the whole file, from -----BEGIN to -----END, for example with `gh secret set SSH_PRIVATE_KEY < FILE`.';

interface Opened {
  readonly given: string;
  readonly passphrase: string | null;
  readonly key: ParsedKey;
}

let last: Opened | null = null;

/**
 * Reads a private key, and repairs the damage that pasting does to it.
 * @throws DeployError E_KEY_FORMAT, never with a part of the key
 */
export function readPrivateKey(given: string, passphrase: string | null): ParsedKey {
  // ssh2 needs most of a second to decrypt a key, so do it once for the run and not once for each machine.
  if (last?.given !== given || last.passphrase !== passphrase)
    // An empty secret means no passphrase. ssh-keygen reads only the first line of a passphrase.
    last = { given, passphrase, key: open(given, passphrase?.replace(/[\r\n]+$/, '') || null) };
  return last.key;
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
export function publicHalf(given: string): Buffer | null {
  const [, , body = ''] = WHOLE_KEY.exec(unpasted(given)) ?? [];
  const bytes = Buffer.from(body, 'base64');
  if (!bytes.toString('latin1').startsWith(MAGIC)) return null;
  // Before it are the names of the cipher and of the key derivation, the options of the latter, and the number of keys.
  let at = MAGIC.length;
  for (let skipped = 0; skipped < 3; skipped += 1) at += 4 + (sshString(bytes, at)?.length ?? 0);
  return sshString(bytes, at + 4);
}

function open(given: string, passphrase: string | null): ParsedKey {
  const text = unpasted(given);
  if (text === '')
    throw wrong(
      'The SSH key is empty.',
      'Check that the secret is set, and that this job names the environment that has it.',
    );
  if (/^(ssh-|ecdsa-)/.test(text) || text.includes('BEGIN PUBLIC KEY') || text.includes('BEGIN SSH2 PUBLIC KEY')) {
    throw wrong('The SSH key is a public key.', `Give the private one, the file without .pub. ${ADVICE}`);
  }
  if (text.includes('BEGIN PRIVATE KEY') || text.includes('BEGIN ENCRYPTED PRIVATE KEY')) {
    throw wrong(
      'The SSH key is in PKCS#8 format.',
      'Convert a copy to OpenSSH format: `ssh-keygen -p -N "" -f COPY`, and give that.',
    );
  }
  if (text.includes('PuTTY-User-Key-File')) {
    throw wrong('The SSH key is in PuTTY format.', 'Convert it: `puttygen KEY.ppk -O private-openssh -o KEY`.');
  }
  if (!text.includes('-----BEGIN')) throw wrong('The SSH key is not a private key: it has no BEGIN line.', ADVICE);
  if (!text.includes('-----END')) throw wrong('The SSH key is cut off: it has no END line.', ADVICE);
  const key = ssh2.utils.parseKey(text, passphrase ?? undefined);
  if (!(key instanceof Error) && key.isPrivateKey()) return key;
  const why = key instanceof Error ? key.message : '';
  if (/no passphrase given/i.test(why)) {
    throw wrong(
      'The SSH key is protected by a passphrase, and none was given.',
      'Give the input ssh-passphrase (in a terminal SSH_PASSPHRASE), or a key without one.',
    );
  }
  if (/bad passphrase|integrity check|bad decrypt/i.test(why))
    throw wrong('The passphrase of the SSH key is wrong.', 'Correct ssh-passphrase.');
  throw wrong(
    'The SSH key cannot be read: it is damaged, or of a kind that is not supported.',
    `Use an Ed25519 or RSA key in OpenSSH format. ${ADVICE}`,
  );
}

const WHOLE_KEY = /(-----BEGIN [A-Z ]+-----)(.*?)(-----END [A-Z ]+-----)/s;

/**
 * Repairs what pasting and saving do to a key: other line ends, `\n` written out, quotes or a variable's name around it,
 * indentation, base64 or UTF-16 around the file, blanks for newlines, dashes that a word processor joined.
 */
function unpasted(given: string): string {
  const text = unwrapped(plainText(given));
  const [, begin, body = '', end] = WHOLE_KEY.exec(text) ?? [];
  if (begin === undefined) return text;
  const lines = body.trim().split(body.trim().includes('\n') ? '\n' : /\s+/);
  return `${[begin, ...lines.map(line => line.trim()), end].join('\n')}\n`;
}

/** UTF-16 read as UTF-8 has a NUL beside each character; no key has a backslash, so one is an escape. */
const plainText = (given: string): string =>
  asAscii(given)
    .replaceAll('\0', '')
    .replaceAll(/\\r|\r(?=\n)/g, '')
    .replaceAll(/\\n|\r/g, '\n')
    .replaceAll('\\/', '/')
    .replaceAll(/[-\u2010-\u2015]+(BEGIN|END) ([A-Z ]+)[-\u2010-\u2015]+/g, '-----$1 $2-----')
    .replaceAll(/^[\s"']+|[\s"',;]+$/g, '');

function unwrapped(text: string): string {
  if (text.includes('-----BEGIN') || !/^[A-Za-z0-9+/=\s]+$/.test(text)) return text;
  const decoded = Buffer.from(text, 'base64').toString('utf8');
  return decoded.includes('-----BEGIN') ? plainText(decoded) : text;
}
