import { toPlainData, type YamlNode } from '../source/node.ts';
import { sha256 } from './sha256.ts';

/**
 * Maps each machine's address to a hash of what cluster.yaml declares for it. digests.txt stores a hash derived from
 * it, so that a node whose declaration is unchanged is not restarted after an update of this program.
 */
export type DeclaredConfigHashByHost = ReadonlyMap<string, string>;

/** The keys of cluster.yaml, at the top level and in a host, that affect no StarRocks container. */
const KEYS_WITHOUT_RESTART = {
  cluster: [
    'hosts',
    'master_host',
    'firewall',
    'kafka_host',
    'allow_outage',
    'max_unavailable',
    'interrupt_jobs',
    'restart_window',
    'notify',
    'skip_metadata_image',
    'accept_warnings',
    'timeouts',
    'monitoring',
    'clients',
    'backup',
    'variables',
    'accounts',
  ],
  host: ['ssh', 'maintenance', 'labels', 'disks_lost', 'root_disk'],
} as const;

/**
 * Hashes the normalized cluster.yaml for each machine, without this release's defaults, so that every release of this
 * program gets the same hashes. Comments, spaces and the order of keys do not count.
 */
export function hashDeclaredConfigPerHost(root: YamlNode): DeclaredConfigHashByHost {
  const { hosts, ...cluster } = toPlainData(root) as {
    readonly hosts?: readonly unknown[];
    readonly starrocks?: object;
  };
  // A canary concerns only its own BEs, whose hashes cover their image and release.
  const starrocks = cluster.starrocks && without(cluster.starrocks, ['canary']);
  const shared = canonicalJson(without({ ...cluster, starrocks }, KEYS_WITHOUT_RESTART.cluster));

  return new Map(
    (Array.isArray(hosts) ? hosts : []).map(entry => {
      const host = typeof entry === 'object' && entry !== null ? entry : { address: entry };
      const address = 'address' in host ? String(host.address) : '';
      return [
        address,
        sha256(`${shared}\n${canonicalJson(without(host, KEYS_WITHOUT_RESTART.host))}`),
      ];
    }),
  );
}

const without = (values: object, names: readonly string[]): object =>
  Object.fromEntries(Object.entries(values).filter(([name]) => !names.includes(name)));

/** JSON with sorted keys. */
export const canonicalJson = (value: unknown): string =>
  JSON.stringify(value, (_, nested: unknown) =>
    typeof nested === 'object' && nested !== null && !Array.isArray(nested)
      ? Object.fromEntries(Object.entries(nested).sort(([a], [b]) => (a < b ? -1 : 1)))
      : nested,
  );
