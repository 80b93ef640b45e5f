import type { World } from '../world.ts';

/** A refused connection looks the same whether the port is closed or a firewall rejects the client. */
export const REFUSED_SSH_PORT = {
  sign: /ECONNREFUSED|connection refused/i,
  cause:
    'Nothing listens on the SSH port, or a firewall rejects this computer, as fail2ban and `ufw limit` do for a while.',
  todo: 'Try later or from another address, start the SSH server,',
} as const;

/** Whether a machine was asked, and nothing came back. Only such a machine may be called down, or gone. */
export function isMachineSilent(answer: World['hosts'][string] | undefined): boolean {
  if (answer === undefined) return true;
  if (answer.known || REFUSED_SSH_PORT.sign.test(answer.reason)) return false;
  return (
    answer.cause === undefined ||
    answer.cause === 'E_UNREACHABLE' ||
    answer.cause === 'E_SSH_TIMEOUT'
  );
}
