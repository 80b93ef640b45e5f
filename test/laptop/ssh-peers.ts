/** An SSH server and an ssh-agent that need nothing but Node, so that they also run on macOS and Windows. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import ssh2, { type ParsedKey } from 'ssh2';
import { keyPair } from '../sandbox/key-pair.ts';

function parsed(text: string): ParsedKey {
  const key = ssh2.utils.parseKey(text);
  if (key instanceof Error) throw key;
  return key;
}

/** Starts a server at 127.0.0.1 that lets this key in. Every command there prints its input, as `cat` does. */
export async function startEchoServer(privateKey: string) {
  const [hostKey, allowed] = [keyPair(), parsed(privateKey)];
  const server = new ssh2.Server({ hostKeys: [hostKey.private] }, client => {
    client.on('error', () => undefined);
    client.on('authentication', login => {
      if (login.method !== 'publickey' || !login.key.data.equals(allowed.getPublicSSH()))
        return login.reject(['publickey']);
      const { blob, signature } = login;
      // The client first asks, without a signature, whether this key would do.
      if (blob === undefined || signature === undefined || allowed.verify(blob, signature) === true)
        login.accept();
      else login.reject(['publickey']);
    });
    client.on('session', openSession =>
      openSession().on('exec', start => {
        const channel = start();
        channel.pipe(channel, { end: false });
        channel.once('end', () => {
          channel.exit(0);
          channel.end();
        });
      }),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    hostKey: hostKey.public.trim(),
    stop: () => server.close(),
  };
}

/** Starts an agent with this key. @param path of a socket, or of a pipe on Windows @throws if another agent is there */
export async function startAgent(path: string, privateKey: string): Promise<{ stop(): void }> {
  const key = parsed(privateKey);
  const server = createServer(socket => {
    const agent = new ssh2.AgentProtocol(false);
    agent.on('identities', request => agent.getIdentitiesReply(request, [key]));
    agent.on('sign', (request, _key, data) => agent.signReply(request, key.sign(data)));
    socket.on('error', () => undefined);
    socket.pipe(agent).pipe(socket);
  });
  await once(server.listen(path), 'listening');
  return { stop: () => void server.close() };
}
