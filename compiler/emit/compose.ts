import { stringify } from 'yaml';
import { mebibyte } from '../base/byte-size.ts';
import type { AuxiliaryServiceKind, ServiceName } from '../contract/cluster-json.ts';
import type { Be, ContainerFile, Fe, Host } from '../model/cluster.ts';
import { auxiliaryServiceName } from '../monitoring/service-kinds.ts';
import { parseSize } from '../rules/size.ts';
import { BE_STOP_SECONDS, FE_STOP_SECONDS } from './conf.ts';
import { GENERATED_NOTICE } from './mounted-file.ts';
import {
  BE_SPILL_MOUNT,
  beEnvPrefix,
  beFolderName,
  beLogHostPath,
  beServiceName,
  beStateFolderName,
  feMountSources,
  STARROCKS_ROOT,
  STATE_MOUNT,
  storageContainerPath,
} from './service-folders.ts';

const FE_HEALTH_CHECK = { startSeconds: 30, intervalSeconds: 10, retries: 30 } as const;

/** Docker calls an FE unhealthy that has not come up after this time. */
export const LONGEST_FE_START_SECONDS: number =
  FE_HEALTH_CHECK.startSeconds + FE_HEALTH_CHECK.intervalSeconds * FE_HEALTH_CHECK.retries;

/** A service definition for docker-compose.yml. Compose fills in each `${NAME}` in it from .env. */
export type ComposeService = Readonly<Record<string, unknown>>;

type Services = readonly (readonly [ServiceName, ComposeService])[];

/**
 * Returns the Compose services of a host. Similar hosts get identical ones, because .env holds their differing values.
 */
export const composeServices = (host: Host): Services => [
  ...(host.fe === null ? [] : [['starrocks-fe', feService(host, host.fe)] as const]),
  ...host.be.map(be => [beServiceName(be.index), beService(host, be)] as const),
];

const HEADER = `# ${GENERATED_NOTICE}
# Values that differ between machines are in .env, so machines of the same shape have the same file.
`;

export const composeText = (services: Services): string =>
  `${HEADER}${stringify({ services: Object.fromEntries(services) }, { lineWidth: 0, aliasDuplicateObjects: false })}`;

/**
 * Returns a container's command: the entrypoint, after the wrapper scripts that it needs.
 * @param service name of the service's folder in state/, where the deploy writes its secrets
 */
function containerCommand(
  entrypoint: string,
  service: string,
  { extra_hosts, run_as }: Host,
  { secrets }: Fe | Be,
): readonly string[] {
  const bin = `${STARROCKS_ROOT}/run/bin`;
  const names = Object.entries(extra_hosts).map(([name, address]) => `${address} ${name}`);

  const wrappers: string[] = [];
  if (names.length > 0) wrappers.push('bash', `${bin}/with-names.sh`, ...names, '--');
  if (Object.keys(secrets).length > 0)
    wrappers.push('bash', `${bin}/with-secrets.sh`, `${STATE_MOUNT}/${service}/secrets`);
  if (run_as !== null)
    wrappers.push(
      'bash',
      `${bin}/as-user.sh`,
      run_as,
      service === 'cn' ? beStateFolderName(service) : service,
    );

  return [...wrappers, 'bash', `${bin}/${entrypoint}`];
}

/**
 * Returns the Compose volumes for extra files. Compose must refuse a file that is missing on the machine, because
 * Docker would create an empty folder in its place.
 */
export const composeVolumes = (files: readonly ContainerFile[]): readonly unknown[] =>
  files.map(({ source, target, text }) =>
    text === null
      ? { type: 'bind', source, target, bind: { create_host_path: false } }
      : `${source}:${target}:ro`,
  );

function processSettings(host: Host, kind: 'fe' | 'be'): ComposeService {
  const environment = Object.entries(host[`${kind}_env`]).map(([name, value]) =>
    escapedVariable(name, value),
  );
  const cpus = host.resources[`${kind}_cpus`];

  return {
    // Start as root if `run_as` is set: as-user.sh needs root to switch users, and an image may have another default
    // user.
    ...(host.run_as !== null && { user: '0:0' }),
    ...(environment.length > 0 && { environment }),
    // Use `cpu_quota`, not `cpus`: with `cpus`, Docker refuses the container on a machine that has fewer CPUs.
    ...(cpus !== null && { cpu_quota: Math.round(cpus * 100_000) }),
  };
}

/** Returns `NAME=value` with each `$` doubled, because Compose would read a single `$` as the start of a variable. */
const escapedVariable = (name: string, value: string): string =>
  `${name}=${value.replaceAll('$', '$$$$')}`;

/**
 * Returns the Compose keys that all containers share.
 * @param prefix begins the names of the service's variables in .env, such as `FE` in `FE_IMAGE`
 */
function commonSettings(name: string, prefix: string): ComposeService {
  return {
    image: `\${${prefix}_IMAGE}`,
    container_name: name,
    network_mode: 'host',
  };
}

/** A program with the setuid bit does not make a user of the container root. */
const NO_NEW_PRIVILEGES: ComposeService = { security_opt: ['no-new-privileges:true'] };

/** A node has the machine's network, so a raw socket would show a function or script in it the traffic of all programs. */
const NODE_CONFINEMENT: ComposeService = { ...NO_NEW_PRIVILEGES, cap_drop: ['NET_RAW'] };

/**
 * Returns the common settings of a tool's container. It runs as root, because Docker creates its data folder for root,
 * but keeps only the capability to read and write files, and those in `capabilities`.
 */
export const leastPrivilegeComposeSettings = (
  kind: AuxiliaryServiceKind,
  ...capabilities: string[]
): ComposeService => ({
  ...commonSettings(auxiliaryServiceName(kind), kind.toUpperCase()),
  user: 'root',
  cap_drop: ['ALL'],
  cap_add: ['DAC_OVERRIDE', ...capabilities],
  ...NO_NEW_PRIVILEGES,
});

/**
 * Returns an `x-memory-nodes` key with the container's NUMA nodes. Compose has no setting for them and ignores the key;
 * the deploy applies them itself. The key is there for people to read, and so that the service's digest covers it.
 */
const memoryNodesExtension = (memory_nodes: string | null): ComposeService =>
  memory_nodes === null ? {} : { 'x-memory-nodes': memory_nodes };

function nodeLimits(
  name: string,
  prefix: string,
  grace: string,
  { ulimits, resources }: Host,
): ComposeService {
  const { nofile: _nofile, nproc: _nproc, ...optionalLimits } = ulimits;
  const declaredLimits = Object.entries(optionalLimits).flatMap(([limit, value]) =>
    value === null ? [] : [[limit, { soft: value, hard: value }]],
  );

  return {
    // An FE exits when it loses its leadership, so Docker must restart it.
    restart: 'unless-stopped',
    stop_grace_period: grace,
    mem_limit: `\${${prefix}_CONTAINER_MEMORY}`,
    ulimits: {
      nofile: { soft: '${NOFILE}', hard: '${NOFILE}' },
      nproc: { soft: '${NPROC}', hard: '${NPROC}' },
      ...Object.fromEntries(declaredLimits),
    },
    ...loggingAndLabels(name, prefix, resources.log_size),
  };
}

const LOG_FILES = 5;

export const loggingAndLabels = (
  name: string,
  prefix: string,
  logSize = '500M',
): ComposeService => ({
  logging: {
    driver: 'json-file',
    options: {
      'max-size': `${Math.ceil((parseSize(logSize) ?? 0) / mebibyte / LOG_FILES)}m`,
      'max-file': `${LOG_FILES}`,
    },
  },
  labels: {
    'starrocks-ha.cluster': '${CLUSTER}',
    'starrocks-ha.service': name,
    'starrocks-ha.digest': `\${${prefix}_DIGEST}`,
  },
});

const stateVolume = (folder: string): string => `./state/${folder}:${STATE_MOUNT}/${folder}`;

function feService(host: Host, fe: Fe): ComposeService {
  const sources = feMountSources(host);
  return {
    ...commonSettings('starrocks-fe', 'FE'),
    command: containerCommand('fe-entrypoint.sh', 'fe', host, fe),
    ...NODE_CONFINEMENT,
    ...processSettings(host, 'fe'),
    ...memoryNodesExtension(host.resources.memory_nodes),
    ...nodeLimits('starrocks-fe', 'FE', `${FE_STOP_SECONDS}s`, host),
    volumes: [
      `${sources.meta}:${STARROCKS_ROOT}/fe/meta`,
      // `INSTALL PLUGIN` unpacks into this folder, and every FE reads it when it starts.
      `./data/fe/plugins:${STARROCKS_ROOT}/fe/plugins`,
      `${sources.log}:${STARROCKS_ROOT}/fe/log`,
      // Mount fe.conf's folder outside fe/conf. A mount there would hide StarRocks' other files in that folder, without
      // which the FE fails or works only in part.
      `./conf/fe:${STARROCKS_ROOT}/run/conf/fe:ro`,
      `./run/bin:${STARROCKS_ROOT}/run/bin:ro`,
      `./starrocks-fe.env:${STARROCKS_ROOT}/run/starrocks-fe.env:ro`,
      stateVolume('fe'),
      `${sources.state}:${STARROCKS_ROOT}/run/state-copy`,
      ...composeVolumes(fe.files),
    ],
    healthcheck: {
      // Pass `--noproxy`, because Docker copies its client's HTTP proxy settings into every container, and curl would
      // send the request for localhost to that proxy.
      test: ['CMD', 'curl', '--noproxy', '*', '-f', 'http://localhost:${HTTP_PORT}/api/bootstrap'],
      interval: `${FE_HEALTH_CHECK.intervalSeconds}s`,
      timeout: '5s',
      retries: FE_HEALTH_CHECK.retries,
      start_period: `${FE_HEALTH_CHECK.startSeconds}s`,
    },
  };
}

function beService(host: Host, be: Be): ComposeService {
  const { index, cpuset, memory_nodes } = be;
  const name = beServiceName(index);
  const prefix = beEnvPrefix(index);
  const storage = be.storage.map(
    (_, position) => `\${${prefix}_STORAGE_${position}}:${storageContainerPath(position)}`,
  );

  return {
    ...commonSettings(name, prefix),
    command: containerCommand('be-entrypoint.sh', beFolderName(index), host, be),
    ...NODE_CONFINEMENT,
    ...processSettings(host, 'be'),
    ...(cpuset !== null && { cpuset }),
    ...memoryNodesExtension(memory_nodes),
    ...nodeLimits(name, prefix, `${BE_STOP_SECONDS}s`, host),
    volumes: [
      ...storage,
      `${beLogHostPath(be)}:${STARROCKS_ROOT}/be/log`,
      ...(be.folders.spill === null ? [] : [`${be.folders.spill}:${BE_SPILL_MOUNT}`]),
      `./conf/${beFolderName(index)}:${STARROCKS_ROOT}/run/conf/be:ro`,
      `./run/bin:${STARROCKS_ROOT}/run/bin:ro`,
      `./${name}.env:${STARROCKS_ROOT}/run/starrocks-be.env:ro`,
      stateVolume(beStateFolderName(index)),
      // A deploy writes the secrets of a compute node into another folder than its start script uses.
      ...(index === 'cn' ? [`${stateVolume('cn')}:ro`] : []),
      `\${${prefix}_STATE}:${STARROCKS_ROOT}/run/state-copy`,
      ...composeVolumes(be.files),
    ],
    healthcheck: {
      test: ['CMD', 'bash', `${STARROCKS_ROOT}/run/bin/be-health-check.sh`],
      interval: '30s',
      timeout: '10s',
      retries: 3,
      start_period: '40s',
    },
  };
}
