import type { Duplex } from 'node:stream';

/** Longer than any line that a server sends before it hangs up. */
const MAX_REFUSAL_BYTES = 200;

/** Advice for a server that hangs up before the login, with or without a reason. */
export const TEMPORARY_REFUSAL_HINT =
  'sshd refuses an address for a while after wrong logins (PerSourcePenalties in sshd_config), and whenever too many logins begin at once (MaxStartups). Try again in a minute. If that does not help, check for a firewall in between.';

/**
 * Listens for a line that a server sends instead of SSH's greeting. OpenSSH refuses logins with `Exceeded MaxStartups`
 * or `Not allowed at this time`, which ssh2 does not pass on.
 * @returns a function that returns that line; '' if the server has greeted or sent nothing
 */
export function watchForRefusalLine(stream: Duplex): () => string {
  let words = '';
  stream.once('data', (chunk: Buffer) => {
    const [line = ''] = chunk
      .subarray(0, MAX_REFUSAL_BYTES)
      .toString('latin1')
      .split(/[\r\n]/);
    if (!line.startsWith('SSH-')) words = line;
  });
  return () => words;
}
