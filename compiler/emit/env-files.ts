import type { ServiceName } from '../contract/cluster-json.ts';
import type { Be, Cluster, Fe, Host } from '../model/cluster.ts';
import { auxiliaryServiceName, auxiliaryServicesOnHost } from '../monitoring/service-kinds.ts';
import { type BePortName, bePortNames } from '../ports/names.ts';
import {
  beEnvPrefix,
  beServiceName,
  beStateBackupHostPath,
  storageContainerPath,
  storageHostPath,
} from './service-folders.ts';

/** Keys and values of an env file. The entrypoints and Compose read no quotes there, so no value may need any. */
export type EnvValues = Readonly<Record<string, string | number>>;

const SAFE_ENV_VALUE = /^[A-Za-z0-9_.,:;/%@+[\]-]*$/;

/**
 * Renders KEY=value lines.
 * @throws if a value could be read as syntax, which means that a rule is missing
 */
export function renderEnvFile(env: EnvValues): string {
  let text = '';

  for (const key in env) {
    const value = env[key];
    if (!SAFE_ENV_VALUE.test(String(value)))
      throw new Error(`${key} would need quotes: ${JSON.stringify(value)}`);
    text += `${key}=${value}\n`;
  }

  return text;
}

/** Returns an env text without the lines of these keys. */
export const withoutEnvKeys = (text: string, keys: ReadonlySet<string>): string =>
  text
    .split('\n')
    .filter(line => !keys.has(line.slice(0, line.indexOf('='))))
    .join('\n');

/**
 * Env variables that a node needs only to join the cluster. The digests leave them out, so that a new master_host
 * restarts no node. FE_QUERY_PORT is among them only for a BE, which uses it once; an FE listens on that port.
 */
const FE_JOIN_KEYS = [
  'FE_INDEX',
  'MASTER_HOST',
  'MASTER_FE_HOST',
  'MASTER_FE_EDIT_LOG_PORT',
  'MASTER_FE_QUERY_PORT',
];
const BE_JOIN_KEYS = ['FE_HOST', 'FE_QUERY_PORT'];

/**
 * These variables tell the start script what cluster.yaml declares elsewhere, so a change of their source restarts the
 * node anyway. The digests leave them out, so that their first appearance restarts no node.
 */
const DERIVED_KEYS = ['KEEPS_CORE_LIMIT'];

export const envKeysOutsideDigest = (path: string): ReadonlySet<string> =>
  new Set([...(path === 'starrocks-fe.env' ? FE_JOIN_KEYS : BE_JOIN_KEYS), ...DERIVED_KEYS]);

/** Without this variable, the start script switches core files off. */
const coreLimitEnv = ({ ulimits }: Host): EnvValues =>
  ulimits.core === null ? {} : { KEEPS_CORE_LIMIT: 1 };

export const renderAppEnv = (cluster: Cluster, host: Host): string =>
  renderEnvFile({
    KAFKA_HOST: cluster.kafka_host,
    DEFAULT_REPLICATION_NUM: cluster.default_replication_num,
    MASTER_HOST: cluster.master_host,
    LOCAL_HOST: host.address,
  });

/** Returns FE_INDEX: 0 for the FE on `master_host`, which creates the cluster, and 1 for the FEs that join it. */
const feIndex = (masterHost: string, localHost: string): 0 | 1 =>
  masterHost === localHost ? 0 : 1;

export const renderFeEnv = (cluster: Cluster, host: Host, fe: Fe): string =>
  renderEnvFile({
    HOST_IP: host.address,
    FE_INDEX: feIndex(cluster.master_host, host.address),
    HTTP_PORT: cluster.fe_ports.http_port,
    RPC_PORT: cluster.fe_ports.rpc_port,
    FE_QUERY_PORT: cluster.fe_ports.query_port,
    EDIT_LOG_PORT: cluster.fe_ports.edit_log_port,
    MASTER_FE_HOST: cluster.master_host,
    MASTER_FE_EDIT_LOG_PORT: cluster.fe_ports.edit_log_port,
    MASTER_FE_QUERY_PORT: cluster.fe_ports.query_port,
    DEFAULT_REPLICATION_NUM: cluster.default_replication_num,
    CLUSTER: cluster.name,
    FE_ROLE: fe.role,
    FE_HEAP_MIB: fe.heap_mib,
    ...coreLimitEnv(host),
  });

/**
 * Returns a BE's `storage_root_path`, such as `/opt/starrocks/be/storage,medium:SSD,capacity:536870912000`. StarRocks
 * reads only the path and the medium, and ignores the capacity.
 */
function storageRootPath(be: Be): string {
  const folders = be.storage.map(({ medium, capacity }, position) => {
    const parts = [storageContainerPath(position)];
    if (medium !== null) parts.push(`medium:${medium}`);
    if (capacity !== null) parts.push(`capacity:${capacity}`);
    return parts.join(',');
  });
  return folders.join(';');
}

/** The variables that hold the ports of a BE. */
export const BE_PORT_VARIABLES: Readonly<Record<BePortName, string>> = {
  be_port: 'BE_PORT',
  be_http_port: 'BE_HTTP_PORT',
  heartbeat_service_port: 'HEARTBEAT_PORT',
  brpc_port: 'BRPC_PORT',
  starlet_port: 'STARLET_PORT',
};

export const renderBeEnv = (cluster: Cluster, host: Host, be: Be): string =>
  renderEnvFile({
    HOST_IP: host.address,
    BE_INDEX: be.index,
    ...Object.fromEntries(bePortNames.map(name => [BE_PORT_VARIABLES[name], be.ports[name]])),
    FE_HOST: cluster.master_host,
    FE_QUERY_PORT: cluster.fe_ports.query_port,
    CLUSTER: cluster.name,
    BE_MEM_LIMIT: be.mem_limit,
    BE_STORAGE_ROOT_PATH: storageRootPath(be),
    BE_STORAGE_PATHS: be.storage.map((_, position) => storageContainerPath(position)).join(':'),
    ...coreLimitEnv(host),
  });

export type DigestsByService = Readonly<Partial<Record<ServiceName, string>>>;

/** Returns the variables of .env: the values that differ between hosts with the same docker-compose.yml. */
export function composeEnv(cluster: Cluster, host: Host, digests: DigestsByService): EnvValues {
  const env: Record<string, string | number> = {
    COMPOSE_PROJECT_NAME: `starrocks-${cluster.name}`,
    CLUSTER: cluster.name,
    NOFILE: host.ulimits.nofile,
    NPROC: host.ulimits.nproc,
  };

  if (host.fe !== null) {
    env['FE_IMAGE'] = cluster.images.fe;
    env['FE_CONTAINER_MEMORY'] = host.fe.container_memory;
    env['HTTP_PORT'] = cluster.fe_ports.http_port;
    env['FE_DIGEST'] = digests['starrocks-fe'] ?? '';
  }

  for (const be of host.be) {
    const prefix = beEnvPrefix(be.index);
    env[`${prefix}_IMAGE`] = be.image;
    env[`${prefix}_CONTAINER_MEMORY`] = be.container_memory;
    for (const position of be.storage.keys())
      env[`${prefix}_STORAGE_${position}`] = storageHostPath(be, position);
    env[`${prefix}_STATE`] = beStateBackupHostPath(be);
    env[`${prefix}_DIGEST`] = digests[beServiceName(be.index)] ?? '';
  }

  for (const name of auxiliaryServicesOnHost(host)) {
    env[`${name.toUpperCase()}_IMAGE`] = cluster.images[name];
    env[`${name.toUpperCase()}_DIGEST`] = digests[auxiliaryServiceName(name)] ?? '';
  }

  return env;
}
