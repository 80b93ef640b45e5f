import { stringify } from 'yaml';
import type { Admissions } from '#compiler/firewall/admissions.ts';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';

type Yaml = Readonly<Record<string, unknown>>;

/** A machine of the sandbox or of a lab, as cluster.yaml names it. */
export interface Named {
  readonly address: string;
  /** What its entry must say so that a deploy reaches the machine. */
  readonly entry: Yaml;
}

/** Machines of the sandbox or of a lab. */
export interface Machines {
  readonly hosts: readonly Named[];
  readonly bastion?: { readonly address: string; readonly hostKey: string } | null;
}

export interface ClusterOptions {
  /** The recommended release by default. */
  readonly version?: string;
  readonly canary?: { readonly version: string; readonly hosts: readonly string[] };
  /** `default` writes no line. Absent means false, so that the clients of a story can log in without a password. */
  readonly password?: boolean | 'default';
  /** `default` writes no line. Absent means false, so that a story can watch the nodes' ports from outside. */
  readonly firewall?: boolean | 'default' | Partial<Admissions>;
  /** The hosts that form the cluster, the founding FE first; all hosts by default. */
  readonly hosts?: readonly Named[];
  /** Further keys of one host's entry. */
  readonly host?: (host: Named, index: number) => Yaml;
  readonly defaults?: Yaml;
  /** Further top-level keys; they replace those written here. */
  readonly more?: Yaml;
}

/** Machines of a lab share the memory of this one, and their engines may not raise limits above its own. */
export const LAB_DEFAULTS = {
  ulimits: { nofile: 4096, nproc: 4096 },
  resources: { memory: '2G', fe_heap: '512M' },
  be_conf: { min_file_descriptor_number: '1024' },
} as const;

/** Returns a cluster.yaml for machines of the sandbox or of a lab. Every host key is pinned. */
export function clusterYaml(machines: Machines, options: ClusterOptions = {}): string {
  const hosts = options.hosts ?? machines.hosts;
  const { bastion = null } = machines;
  const { version = RECOMMENDED_RELEASE, canary, password = false, firewall = false } = options;
  return stringify({
    cluster: 'lab',
    starrocks: { version, canary, ...(password !== 'default' && { password }) },
    master_host: hosts[0]?.address,
    ...(firewall !== 'default' && { firewall }),
    default_replication_num: Math.min(3, hosts.length),
    hosts: hosts.map((host, index) => merge(host.entry, options.host?.(host, index) ?? {})),
    defaults: merge(
      {
        ...LAB_DEFAULTS,
        ...(bastion === null
          ? {}
          : { ssh: { bastion: { host: bastion.address, host_key: bastion.hostKey } } }),
      },
      options.defaults ?? {},
    ),
    ...options.more,
  });
}

/** Replaces the line `starrocks` in a text of `Sandbox.clusterYaml`. */
export function withStarrocks(
  text: string,
  options: Pick<ClusterOptions, 'version' | 'password'>,
): string {
  const { version = RECOMMENDED_RELEASE, password = false } = options;
  return text.replace(
    /^starrocks: .*$/m,
    `starrocks: { version: ${version}${password === 'default' ? '' : `, password: ${password}`} }`,
  );
}

/** Returns the file without `firewall: false`, for the default, or for version 0.11.0 and earlier, which lack that key. */
export const withoutFirewallLine = (text: string): string =>
  text.replace(/^firewall: false\n/m, '');

/** A key of `more` replaces that of `base`, but `ssh` and `be_conf` keep the lines of both. */
function merge(base: Yaml, more: Yaml): Yaml {
  const joined = ['ssh', 'be_conf']
    .filter(key => key in base && key in more)
    .map(key => [key, { ...(base[key] as Yaml), ...(more[key] as Yaml) }]);
  return { ...base, ...more, ...Object.fromEntries(joined) };
}
