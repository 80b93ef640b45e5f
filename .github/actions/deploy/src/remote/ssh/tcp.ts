import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { hostPort } from '#compiler/contract/address.ts';
import { DeployError } from '../../base/error.ts';

/**
 * Opens a TCP connection from this machine, without SSH.
 * @throws DeployError E_PORT_CLOSED if nothing listens there, E_UNREACHABLE for anything else
 */
export function dialTcp(host: string, port: number, limitMs: number): Promise<Duplex> {
  const socket = connect({ host, port });

  return new Promise<Duplex>((resolve, reject) => {
    const fail = (reason: string) => {
      socket.destroy();
      reject(
        new DeployError({
          code: 'E_UNREACHABLE',
          message: `${hostPort(host, port)} cannot be reached: ${reason}.`,
          hint: DIAL_HINT,
        }),
      );
    };

    socket.setTimeout(limitMs, () => fail(`no answer within ${limitMs / 1000} s`));
    socket.once('error', error => {
      if (!isPortClosed(error)) return fail('code' in error ? String(error.code) : error.message);
      reject(
        new DeployError({
          code: 'E_PORT_CLOSED',
          message: `Nothing listens on ${hostPort(host, port)}.`,
          hint: DIAL_HINT,
        }),
      );
    });
    socket.once('connect', () => {
      socket.setTimeout(0);
      resolve(socket);
    });
  });
}

const DIAL_HINT =
  'Name an FE that runs, as ADDRESS or ADDRESS:QUERY_PORT, and check that a firewall lets this machine reach it.';

/** Returns true if a stream failed because nothing listens on the port, and not because the machine is unreachable. */
export function isPortClosed(error: unknown): boolean {
  if (typeof error !== 'object' || error === null) return false;

  const { reason, code } = error as { readonly reason?: unknown; readonly code?: unknown };
  // sshd gives reason 2 if nothing accepted the connection, and reason 1 if it refuses to forward.
  return reason === 2 || code === 'ECONNREFUSED' || /connection refused/i.test(String(error));
}
