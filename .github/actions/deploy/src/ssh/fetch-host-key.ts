import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import ssh2, { type ConnectConfig } from 'ssh2';
import type { SshAccess } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../error.ts';
import { TEMPORARY_REFUSAL_HINT, watchForRefusalLine } from './early-words.ts';
import { type HostKey, keyTypeOf, sshHostName } from './known-hosts.ts';

/**
 * Asks a machine for its host key and disconnects before any login.
 * @param sock a stream to the machine through its bastion, or null
 * @throws DeployError E_UNREACHABLE
 */
export function fetchHostKey(
  { host, port }: Pick<SshAccess, 'host' | 'port'>,
  limitSeconds: number,
  sock: Duplex | null = null,
): Promise<HostKey> {
  const client = new ssh2.Client();
  const stream = sock ?? connect({ host, port });
  let words = () => '';
  let timer: NodeJS.Timeout | undefined;
  return new Promise<HostKey>((resolve, reject) => {
    const fail = (why: string) =>
      reject(
        new DeployError({
          code: 'E_UNREACHABLE',
          host,
          step: 'trust',
          message: `${sshHostName(host, port)} shows no host key: ${words() === '' ? why : `it says "${words()}"`}.`,
          hint:
            words() === ''
              ? 'Check that the machine is up, and that its SSH server can be reached from here.'
              : TEMPORARY_REFUSAL_HINT,
        }),
      );
    timer = setTimeout(() => fail(`it did not answer within ${limitSeconds} s`), limitSeconds * 1000);
    client.on('error', error => fail(error.message));
    // ssh2 reports no error if a server hangs up after its greeting.
    const hungUp = () => fail('it closed the connection');
    client.once('end', hungUp).once('close', hungUp);
    client.connect({
      host,
      port,
      username: 'nobody',
      readyTimeout: 0,
      algorithms: {
        serverHostKey: [
          'ssh-ed25519',
          'ecdsa-sha2-nistp256',
          'ecdsa-sha2-nistp384',
          'ecdsa-sha2-nistp521',
          'rsa-sha2-512',
        ],
      },
      hostVerifier: (blob: Buffer) => {
        resolve({ type: keyTypeOf(blob), blob });
        return false;
      },
      sock: stream as NonNullable<ConnectConfig['sock']>,
    });
    words = watchForRefusalLine(stream);
  }).finally(() => {
    clearTimeout(timer);
    client.destroy();
    stream.destroy();
  });
}
