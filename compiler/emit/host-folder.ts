import {
  haproxyFiles,
  haproxyServices,
  keepalivedFiles,
  keepalivedServices,
} from '../clients/proxy-services.ts';
import { isHostNameRatherThanIp, isIpv6 } from '../contract/address.ts';
import {
  APP_ENV_FILE_NAME,
  type AuxiliaryService,
  type AuxiliaryServiceKind,
  type BeService,
  type CompiledFile,
  type CompiledHost,
  type FeService,
  type ServiceName,
} from '../contract/cluster-json.ts';
import { httpLoginOf } from '../contract/http-login.ts';
import type { Be, Cluster, Fe, Host } from '../model/cluster.ts';
import { monitoringMounts, monitoringServices } from '../monitoring/containers.ts';
import { auxiliaryServiceName, auxiliaryServicesOnHost } from '../monitoring/service-kinds.ts';
import { parseSize } from '../rules/size.ts';
import asUser from '../scripts/as-user.sh';
import beEntrypoint from '../scripts/be-entrypoint.sh';
import beHealthCheck from '../scripts/be-health-check.sh';
import byName from '../scripts/by-name.sh';
import feEntrypoint from '../scripts/fe-entrypoint.sh';
import withNames from '../scripts/with-names.sh';
import withSecrets from '../scripts/with-secrets.sh';
import { composeServices, composeText } from './compose.ts';
import { renderBeConf, renderFeConf } from './conf.ts';
import {
  composeEnv,
  type DigestsByService,
  renderAppEnv,
  renderBeEnv,
  renderEnvFile,
  renderFeEnv,
} from './env-files.ts';
import {
  type DigestHistory,
  digestsOfService,
  type RecordedServiceDigest,
} from './kept-digests.ts';
import { embeddedFileMounts, type MountedFile, mountedFile } from './mounted-file.ts';
import { composeServiceJson } from './service-digest.ts';
import {
  beFolderName,
  beMountedFolders,
  beServiceName,
  feMountedFolders,
} from './service-folders.ts';
import { sha256 } from './sha256.ts';

/** A file of generated/, or of a host's folder there. */
export interface EmittedFile {
  readonly text: string;
  readonly mode: '0644' | '0755';
}

export interface EmittedHost {
  /** Paths are relative to the host's folder. */
  readonly files: readonly MountedFile[];
  /** The host's entry for cluster.json. */
  readonly compiled: CompiledHost;
  /** For each service, its current and earlier digests. They go into digests.txt for the next compile. */
  readonly recordedDigests: readonly (readonly [ServiceName, readonly RecordedServiceDigest[]])[];
}

/** Returns a function that renders the folder of a host. */
export function createHostFolderRenderer(
  cluster: Cluster,
  before: DigestHistory,
): (host: Host) => EmittedHost {
  // Most hosts have the same docker-compose.yml, and writing it as YAML for each of 1,000 hosts takes about two seconds.
  const composeTextsByServices = new Map<string, string>();

  return host => {
    const services = [
      ...composeServices(host),
      ...monitoringServices(host),
      ...haproxyServices(host),
      ...keepalivedServices(host),
    ];
    const key = JSON.stringify(services);
    const compose = composeTextsByServices.get(key) ?? composeText(services);
    composeTextsByServices.set(key, compose);

    const mounted = mountedFiles(cluster, host);
    const env = composeEnv(cluster, host, {});
    const recordedDigests = services.map(([name, service]) => {
      const inputs = {
        name,
        definitionJson: composeServiceJson(service),
        env,
        deploy_dir: host.deploy_dir,
        files: mounted,
      };
      return [name, digestsOfService(cluster, host, inputs, before)] as const;
    });
    const digests: DigestsByService = Object.fromEntries(
      recordedDigests.map(([name, [current]]) => [name, current?.digest]),
    );

    const unmounted = [
      mountedFile('.env', renderEnvFile(composeEnv(cluster, host, digests))),
      mountedFile(APP_ENV_FILE_NAME, renderAppEnv(cluster, host)),
      mountedFile('docker-compose.yml', compose),
    ];
    const files = [...mounted, ...unmounted].sort((a, b) => (a.path < b.path ? -1 : 1));
    return {
      files,
      compiled: compiledHost(cluster, host, listFiles(files), digests),
      recordedDigests,
    };
  };
}

/** Returns a one-element list with a script under run/bin for these services, or [] if no service needs the script. */
const script = (name: string, text: string, services: readonly ServiceName[]): MountedFile[] =>
  services.length === 0 ? [] : [{ path: `run/bin/${name}`, text, mode: '0755', services }];

/** Returns the files that containers mount. They are part of the services' digests. */
function mountedFiles(cluster: Cluster, host: Host): MountedFile[] {
  const backends = host.be.map(be => beServiceName(be.index));
  const nodes = servicesWith(host, () => true);
  const nodesWithExtraHosts = Object.keys(host.extra_hosts).length === 0 ? [] : nodes;
  const nodesWithUser = host.run_as === null ? [] : nodes;
  const nodesWithSecrets = servicesWith(host, ({ secrets }) => Object.keys(secrets).length > 0);

  return [
    ...(host.fe === null ? [] : feFiles(cluster, host, host.fe)),
    ...host.be.flatMap(be => beFiles(cluster, host, be)),
    ...script(
      'be-entrypoint.sh',
      rewriteIpv4TemplateForAddress(host.address, beEntrypoint),
      backends,
    ),
    ...script('be-health-check.sh', beHealthCheck, backends),
    ...embeddedFileMounts(host.fe?.files ?? [], 'starrocks-fe'),
    // All BEs of a machine have the same extra files, so take those of the first.
    ...embeddedFileMounts(host.be[0]?.files ?? [], ...backends),
    ...script('with-names.sh', withNames, nodesWithExtraHosts),
    ...script('with-secrets.sh', withSecrets, nodesWithSecrets),
    ...script('as-user.sh', asUser, nodesWithUser),
    ...monitoringMounts(cluster, host),
    ...haproxyFiles(cluster, host),
    ...keepalivedFiles(host),
  ];
}

const servicesWith = ({ fe, be }: Host, has: (service: Fe | Be) => boolean): ServiceName[] => [
  ...(fe !== null && has(fe) ? (['starrocks-fe'] as const) : []),
  ...be.filter(has).map(({ index }) => beServiceName(index)),
];

const feFiles = (cluster: Cluster, host: Host, fe: Fe): MountedFile[] => [
  mountedFile('starrocks-fe.env', renderFeEnv(cluster, host, fe), 'starrocks-fe'),
  mountedFile(
    'conf/fe/fe.conf',
    rewriteIpv4TemplateForAddress(
      host.address,
      renderFeConf(fe.conf, host.fe_java_options, cluster.version),
    ),
    'starrocks-fe',
  ),
  ...script('fe-entrypoint.sh', rewriteIpv4TemplateForAddress(host.address, feEntrypoint), [
    'starrocks-fe',
  ]),
];

function beFiles(cluster: Cluster, host: Host, be: Be): MountedFile[] {
  const name = beServiceName(be.index);
  const text = renderBeConf(be.conf, host.be_java_options, be.release, spillFolder(be));
  const conf = rewriteIpv4TemplateForAddress(host.address, text);

  return [
    mountedFile(`${name}.env`, renderBeEnv(cluster, host, be), name),
    mountedFile(
      `conf/${beFolderName(be.index)}/${be.index === 'cn' ? 'cn' : 'be'}.conf`,
      conf,
      name,
    ),
  ];
}

/** Returns the entries of cluster.json for the files of a host's folder. */
const listFiles = (files: readonly MountedFile[]): CompiledFile[] =>
  files.map(({ path, text, mode, services }) => ({
    path,
    sha256: sha256(text),
    mode,
    // Set `service` only if exactly one service mounts the file. The deploy installs a shared file together with the
    // first service that it deploys.
    service: services.length === 1 ? (services[0] ?? null) : null,
  }));

function compiledHost(
  cluster: Cluster,
  host: Host,
  files: readonly CompiledFile[],
  digests: DigestsByService,
): CompiledHost {
  return {
    address: host.address,
    ssh: host.ssh,
    maintenance: host.maintenance,
    ...(host.disks_lost && { disks_lost: true as const }),
    ...(host.root_disk && { root_disk: true as const }),
    deploy_dir: host.deploy_dir,
    location: host.labels.location,
    memory: parseSize(host.resources.memory ?? '') ?? null,
    ...(host.fe === null && host.folders.fe_meta !== null && { fe_meta: host.folders.fe_meta }),
    digest: sha256(JSON.stringify(files)),
    files,
    fe: host.fe === null ? null : compiledFe(cluster, host, host.fe, digests),
    be: host.be.map(be => compiledBe(host, be, digests)),
    ...(auxiliaryServicesOnHost(host).length > 0 && {
      tools: compiledTools(cluster, host, digests),
    }),
  };
}

/**
 * Returns a BE's spill folder. With `folders.be_spill` it is a subfolder of that, because a BE deletes everything in
 * its spill folder.
 */
const spillFolder = ({ folders }: Be) => (folders.spill === null ? 'storage/spill' : 'spill/data');

/**
 * Returns a service's optional keys for cluster.json. Empty ones are omitted, because an earlier release of this
 * program refuses keys that it does not know.
 */
const optionalServiceKeys = (
  { conf_ports, secrets, files }: Fe | Be,
  memory_nodes: string | null,
): Pick<FeService, 'conf_ports' | 'secrets' | 'memory_nodes' | 'machine_files'> => ({
  ...(files.some(({ text }) => text === null) && {
    machine_files: files.flatMap(({ source, target, text }) =>
      text === null ? { host: source, container: target } : [],
    ),
  }),
  ...(Object.keys(conf_ports).length > 0 && { conf_ports }),
  ...(Object.keys(secrets).length > 0 && { secrets }),
  ...(memory_nodes !== null && { memory_nodes }),
});

const compiledFe = (
  cluster: Cluster,
  host: Host,
  fe: Fe,
  digests: DigestsByService,
): FeService => ({
  kind: 'fe',
  name: 'starrocks-fe',
  role: fe.role,
  image: cluster.images.fe,
  digest: digests['starrocks-fe'] ?? '',
  ports: cluster.fe_ports,
  heap_mib: fe.heap_mib,
  folders: feMountedFolders(host),
  ...optionalServiceKeys(fe, host.resources.memory_nodes),
});

function httpLoginKey(be: Be): Pick<BeService, 'http_login'> {
  const http_login = httpLoginOf(be);
  return http_login === undefined ? {} : { http_login };
}

const compiledBe = (host: Host, be: Be, digests: DigestsByService): BeService => ({
  kind: 'be',
  name: beServiceName(be.index),
  index: be.index,
  image: be.image,
  digest: digests[beServiceName(be.index)] ?? '',
  ports: be.ports,
  mem_limit: be.mem_limit,
  ...httpLoginKey(be),
  folders: beMountedFolders(host, be),
  ...optionalServiceKeys(be, be.memory_nodes),
});

const compiledTools = (
  { images }: Cluster,
  host: Host,
  digests: DigestsByService,
): AuxiliaryService[] =>
  auxiliaryServicesOnHost(host).map(kind => ({
    kind,
    name: auxiliaryServiceName(kind),
    image: images[kind],
    digest: digests[auxiliaryServiceName(kind)] ?? '',
    ...portsOf(host, kind),
    data: `${host.deploy_dir}/data/${kind}`,
  }));

function portsOf(
  { address, monitoring, proxy }: Host,
  kind: AuxiliaryServiceKind,
): Pick<AuxiliaryService, 'moving_address' | 'local_address' | 'port' | 'http_port'> {
  if (kind === 'keepalived')
    return { moving_address: proxy?.address ?? '', port: proxy?.port ?? 0 };
  if (kind === 'haproxy') return { port: proxy?.port ?? 0, http_port: proxy?.http_port ?? 0 };

  const local_address = monitoring?.addresses[kind] ?? address;
  return {
    ...(local_address !== address && { local_address }),
    port: monitoring?.ports[kind] ?? 0,
  };
}

type Replacements = readonly (readonly [from: string | RegExp, to: (match: string) => string])[];

const BY_NAME: Replacements = [
  ['--host_type IP', () => '--host_type FQDN'],
  ['priority_networks = ${HOST_IP}/32', () => 'priority_networks = ${HOST_ADDRESS}/32'],
  ['\nmain "$@"\n', () => `\n${byName}\nmain "$@"\n`],
];

const BY_IPV6: Replacements = [
  ['priority_networks = ${HOST_IP}/32', () => 'priority_networks = ${HOST_IP}/128'],
  [/^address=.*$/m, () => "address='^[0-9a-f]{1,4}(:[0-9a-f]{0,4}){2,7}$'"],
  ['an IPv4 address', () => 'an IPv6 address'],
  // Put brackets around an IPv6 address that a port follows, in shell code and in awk code.
  [/\$(?:1|HOST_IP|FE_HOST)(?=:\$[A-Z_]+PORT)/g, address => `[${address}]`],
  ['print $1 ":" $2', () => 'print "[" $1 "]:" $2'],
  ['${HOST_IP//./-}', () => '${HOST_IP//:/-}'],
];

/**
 * Rewrites a start script or conf file for a machine whose address is a host name or IPv6. The templates are written
 * for IPv4, and an IPv4 machine must get them unchanged, byte for byte.
 */
export function rewriteIpv4TemplateForAddress(address: string, text: string): string {
  return replacementsFor(address).reduce(
    (rewritten, [from, to]) => rewritten.replace(from, to),
    text,
  );
}

function replacementsFor(address: string): Replacements {
  if (isHostNameRatherThanIp(address)) return BY_NAME;
  return isIpv6(address) ? BY_IPV6 : [];
}
