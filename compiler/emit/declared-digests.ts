import { toPlainData, type YamlNode } from '../source/node.ts';
import { sha256 } from './sha256.ts';

/**
 * For each address, a hash of what cluster.yaml declares for that machine. It feeds the "wish" column of digests.txt.
 */
export type DeclaredDigests = ReadonlyMap<string, string>;

/** Settings of the cluster, and of a machine, that no container of StarRocks reads. */
const KEYS_WITHOUT_RESTART = {
  cluster: [
    'hosts',
    'master_host',
    'kafka_host',
    'allow_outage',
    'interrupt_jobs',
    'timeouts',
    'monitoring',
    'clients',
    'backup',
    'variables',
  ],
  host: ['ssh', 'maintenance', 'labels', 'disks_lost', 'root_disk'],
} as const;

/**
 * Hashes the normalized cluster.yaml for each machine, without this release's defaults, so that every release of this
 * program gets the same hashes. Comments, blanks and the order of keys do not count.
 */
export function declaredDigestsOf(root: YamlNode): DeclaredDigests {
  const { hosts, ...cluster } = toPlainData(root) as { readonly hosts?: readonly unknown[] };
  const shared = canonicalJson(without(cluster, KEYS_WITHOUT_RESTART.cluster));
  return new Map(
    (Array.isArray(hosts) ? hosts : []).map(entry => {
      const host = typeof entry === 'object' && entry !== null ? entry : { address: entry };
      const address = 'address' in host ? String(host.address) : '';
      return [address, sha256(`${shared}\n${canonicalJson(without(host, KEYS_WITHOUT_RESTART.host))}`)];
    }),
  );
}

const without = (values: object, names: readonly string[]): object =>
  Object.fromEntries(Object.entries(values).filter(([name]) => !names.includes(name)));

/** JSON with sorted keys. */
export const canonicalJson = (value: unknown): string =>
  JSON.stringify(value, (_, one: unknown) =>
    typeof one === 'object' && one !== null && !Array.isArray(one)
      ? Object.fromEntries(Object.entries(one).sort(([a], [b]) => (a < b ? -1 : 1)))
      : one,
  );
