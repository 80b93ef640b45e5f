import { connect } from 'node:net';
import { readSshString, readSshStrings } from './ssh-string.ts';

/** A forwarded agent whose connection has died may accept a request and never answer it. */
const AGENT_TIMEOUT_MS = 3000;

/** SSH_AGENTC_REQUEST_IDENTITIES and SSH_AGENT_IDENTITIES_ANSWER of draft-ietf-sshm-ssh-agent. */
const [ASK, ANSWER] = [11, 12];

/**
 * Lists the public keys of an ssh-agent, in the binary format of the SSH protocol. ssh2's own function would silently
 * leave out certificates and security keys.
 * @returns [] if no agent answers at that socket
 */
export function listAgentKeys(socketPath: string): Promise<readonly Buffer[]> {
  const socket = connect(socketPath);
  let answer = Buffer.alloc(0);
  return new Promise<readonly Buffer[]>(resolve => {
    const none = () => resolve([]);
    socket.setTimeout(AGENT_TIMEOUT_MS, none).on('error', none).on('close', none);
    socket.on('data', chunk => {
      answer = Buffer.concat([answer, chunk]);
      const whole = readSshString(answer);
      if (whole !== null) resolve(parseIdentities(whole));
    });
    socket.write(Buffer.from([0, 0, 0, 1, ASK]));
  }).finally(() => socket.destroy());
}

/** The answer holds its type, the number of keys, and then a key and a comment for each of them. */
function parseIdentities(answer: Buffer): readonly Buffer[] {
  const strings = answer[0] === ANSWER ? readSshStrings(answer, 5) : null;
  return (strings ?? []).filter((_, index) => index % 2 === 0);
}
