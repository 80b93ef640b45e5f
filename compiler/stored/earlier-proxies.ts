/** Recognises the proxies of earlier versions, and says how they behaved. */
import { jsonField } from '../contract/read-cluster-json.ts';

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

/** Add the old default here whenever a proxy gets a new one. */
const EARLIER_DEFAULT_IMAGES = [
  ['haproxy', 'haproxy:3.4.8'],
  ['keepalived', 'osixia/keepalived:2.3.4'],
] as const;

/**
 * Returns the earlier default images that the proxies of a cluster still run, without a registry. They stay the defaults of that
 * cluster, because a new image would close the connections of its clients.
 * @param previous the last cluster.json of any version, which may be damaged
 */
export function keptProxyImages(previous: unknown): { haproxy?: string; keepalived?: string } {
  const tools = [jsonField(previous, 'hosts')].flat().flatMap(host => jsonField(host, 'tools'));
  return Object.fromEntries(
    EARLIER_DEFAULT_IMAGES.filter(([, name]) =>
      tools.some(tool => `/${jsonField(tool, 'image')}`.endsWith(`/${name}`)),
    ),
  );
}
