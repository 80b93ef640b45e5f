/** What the proxies of earlier versions did, and how to recognise them. */

/** The SHA-256 of haproxy.sh from 0.3.0 to 0.12.0. It reaches a machine together with haproxy.cfg. */
const SCRIPTS_OF_ONE_NETWORK: readonly (string | undefined)[] = [
  '9faf6a7c5af3e1a7e1d55bc15e08160e260829bf577e12d839e258666f94d8b4',
  '0f82fad5700a68fe6f873c3bb058e51d7a20a0bf2d0608dc42c4e7a3c535ab95',
];

/**
 * Whether the proxy with these files listens only on the address of its host, and on the virtual IP.
 * @param fileHashes by path in the machine's folder
 */
export const listensInOneNetwork = (fileHashes: Readonly<Record<string, string>>): boolean =>
  SCRIPTS_OF_ONE_NETWORK.includes(fileHashes['conf/haproxy/haproxy.sh']);
