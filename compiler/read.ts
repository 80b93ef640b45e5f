import type { SshAccess } from './contract/cluster-json.ts';
import {
  type ClusterYamlFinding,
  type Diagnostic,
  mapFindingSpans,
  severityOf,
  toDiagnostics,
} from './diagnostics/diagnostic.ts';
import {
  mergeValueAndCharacterFixes,
  normalizeYamlValueSpellings,
  type ValueSpellingFix,
} from './forms/clean-form.ts';
import type { Be, Cluster, Fe, Host } from './model/cluster.ts';
import { monitoringKinds } from './monitoring/service-kinds.ts';
import {
  type AllocatedPorts,
  allocatePorts,
  type PortRequest,
  readPreviousPorts,
} from './ports/allocate.ts';
import { declaredAccountsOf } from './rules/accounts.ts';
import { backupSettingsOf, declinesBackups, NO_BACKUP_CONSENT } from './rules/backup.ts';
import { canaryImageOf, canaryReleaseOn } from './rules/canary.ts';
import { checkRules } from './rules/check-rules.ts';
import { userConfLines } from './rules/conf.ts';
import { containerFiles } from './rules/container-files.ts';
import { firewallOf } from './rules/firewall.ts';
import { defaultStorageFolder, folderForBeInstance } from './rules/folders.ts';
import { registryLoginOf } from './rules/images-and-version.ts';
import { checkLimits, withinErrorLimit } from './rules/limits.ts';
import { type MemoryPlan, planMemory } from './rules/memory.ts';
import { monitoringOnHost, monitoringPorts } from './rules/monitoring.ts';
import { checkOtherClusters, type OtherCluster } from './rules/other-clusters.ts';
import { detectConfigOfAnotherTool } from './rules/other-tools.ts';
import { type ConfPorts, confPortsOfBe, confPortsOfFe } from './rules/ports.ts';
import { proxyOnHost, proxyPorts } from './rules/proxy.ts';
import { downgradeExistingSecretErrors } from './rules/secret-detection.ts';
import {
  declaredPasswordEnvName,
  deployUserOf,
  isPasswordByDefault,
  secretConfLines,
  secretEnvMapping,
} from './rules/secret-variables.ts';
import { sharedDataBucket, sharedDataConfLines, sharedDataPorts } from './rules/shared-data.ts';
import { parseSizeWithSourceSpan } from './rules/size.ts';
import { suppressFollowOnSizingFindings } from './rules/topology.ts';
import {
  readUnvalidatedCluster,
  type UnvalidatedBe,
  type UnvalidatedCluster,
  type UnvalidatedHost,
} from './rules/unvalidated-cluster.ts';
import {
  CLUSTER_SCHEMA,
  type ClusterValues,
  HOST_SCHEMA,
  type HostValues,
} from './schema/cluster-yaml.ts';
import { relocateMisplacedKeys } from './schema/misplaced-keys.ts';
import { repairMisparsedMappings } from './schema/repair-entries.ts';
import { applyDefaults } from './schema/settings.ts';
import { validateAgainstSchema } from './schema/validate.ts';
import { decodeClusterFile } from './source/decode.ts';
import type { YamlNode } from './source/node.ts';
import { normalizeSource } from './source/normalize.ts';
import { parseClusterYaml } from './source/parse.ts';
import { keptProxyImages } from './stored/earlier-proxies.ts';

export interface ClusterYamlReadResult {
  /** The validated cluster; null if any diagnostic is an error. */
  readonly cluster: Cluster | null;
  /** The parsed file with every value in its canonical spelling. Present only if `cluster` is not null. */
  readonly root?: YamlNode;
  /** All errors, warnings and notices, in the order of the file. */
  readonly diagnostics: Diagnostic[];
  /** Each value or character of cluster.yaml that the compiler read in another, canonical spelling. */
  readonly spellingFixes: readonly ValueSpellingFix[];
}

/**
 * Reads cluster.yaml, fills in every default and checks every rule.
 * @param input.file name of the file, for the diagnostics
 * @param input.text the file; pass bytes if it comes from a disk, because only they show a wrong encoding
 * @param input.previous parsed JSON of the previous cluster.json, or undefined; only its ports, host names, bucket and proxy images are read
 * @param input.wasNeverDeployed true if the ports of `previous` were never deployed, so they may still change
 * @param input.readPreviousConf returns the text of all previous conf and Compose files; a secret that is already in them is
 *   a warning instead of an error
 * @param input.others the other clusters of the repository, which must not claim the same machines
 */
export function readCluster(input: {
  file: string;
  text: string | Uint8Array;
  previous: unknown;
  wasNeverDeployed?: boolean;
  others?: readonly OtherCluster[];
  readPreviousConf?: () => string;
}): ClusterYamlReadResult {
  const { text: written, findings: encodingFindings } = decodeClusterFile(input.text);
  const { text, replacements, toOriginalSpan } = normalizeSource(written);
  const diagnosticsOf = (findings: readonly ClusterYamlFinding[]): Diagnostic[] => {
    const inFile = withinErrorLimit(findings).map(finding =>
      mapFindingSpans(finding, toOriginalSpan),
    );
    return toDiagnostics([...encodingFindings, ...inFile], input.file, written);
  };

  const isUndecodable = encodingFindings.some(({ code }) => severityOf(code) === 'error');
  if (isUndecodable) return { cluster: null, diagnostics: diagnosticsOf([]), spellingFixes: [] };

  const { root, findings: syntaxFindings } = parseClusterYaml(text);
  if (root === null)
    return {
      cluster: null,
      diagnostics: diagnosticsOf(syntaxFindings),
      spellingFixes: mergeValueAndCharacterFixes([], replacements),
    };

  const otherTool = detectConfigOfAnotherTool(root, input.file);
  if (otherTool !== undefined)
    return { cluster: null, diagnostics: diagnosticsOf([otherTool]), spellingFixes: [] };

  const excess = checkLimits(root);
  if (excess.length > 0)
    return { cluster: null, diagnostics: diagnosticsOf(excess), spellingFixes: [] };

  const canonical = canonicalize(root);
  const valueFixes = canonical.valueFixes.map(fix => ({ ...fix, at: toOriginalSpan(fix.at) }));
  const spellingFixes = mergeValueAndCharacterFixes(valueFixes, replacements);

  // The canonical form can have more machines, because a line of addresses becomes a list.
  const canonicalExcess = checkLimits(canonical.root);
  if (canonicalExcess.length > 0)
    return { cluster: null, diagnostics: diagnosticsOf(canonicalExcess), spellingFixes };

  const draft = readUnvalidatedCluster(canonical.root);
  const ports = allocatePorts(portRequest(draft), readPreviousPorts(input.previous, input));
  const ruleFindings = [
    ...checkRules(draft, validateAgainstSchema(canonical.root), input.previous),
    ...ports.findings,
  ];
  const before = {
    clusterJson: input.previous,
    readConfText: input.readPreviousConf ?? (() => ''),
  };
  const findings = suppressFollowOnSizingFindings([
    ...canonical.findings,
    ...downgradeExistingSecretErrors(ruleFindings, text, before),
  ]);
  const diagnostics = diagnosticsOf(findings);
  if (diagnostics.some(({ severity }) => severity === 'error'))
    return { cluster: null, diagnostics, spellingFixes };

  const cluster = clusterOf(draft, ports, input.previous);
  const hostSpans = draft.hosts.map(host => host.at);
  const conflicts = checkOtherClusters(
    { file: input.file, cluster },
    hostSpans,
    input.others ?? [],
  );
  if (conflicts.length > 0)
    return {
      cluster: null,
      diagnostics: diagnosticsOf([...findings, ...conflicts]),
      spellingFixes,
    };

  return { cluster, root: canonical.root, diagnostics, spellingFixes };
}

/** Gives each key its right name and place, and each value its canonical spelling, so that the rules see one form. */
function canonicalize(root: YamlNode): {
  root: YamlNode;
  findings: readonly ClusterYamlFinding[];
  valueFixes: readonly ValueSpellingFix[];
} {
  const repaired = repairMisparsedMappings(root);
  const relocated = relocateMisplacedKeys(repaired.root);
  const normalized = normalizeYamlValueSpellings(relocated.root);

  return {
    root: normalized.root,
    findings: [...repaired.findings, ...relocated.findings],
    valueFixes: normalized.spellingFixes,
  };
}

function portRequest(draft: UnvalidatedCluster): PortRequest {
  const { fe_ports, hosts } = draft;
  const sharedPorts = sharedDataPorts(draft);
  return {
    fe: fe_ports,
    hosts: hosts.map(({ address, at, fe, fe_conf, be }) => ({
      address: address?.value ?? '',
      at,
      monitoring_ports: monitoringPorts(address?.value ?? '', draft),
      proxy_ports: proxyPorts(address?.value ?? '', draft),
      carriesFe: fe !== null,
      fe_conf_ports: { ...sharedPorts, ...confPortsOfFe(fe_conf) },
      be: be.map(instance => ({ ...instance, conf_ports: confPortsOfBe(instance.conf) })),
    })),
  };
}

function clusterOf(draft: UnvalidatedCluster, ports: AllocatedPorts, previous: unknown): Cluster {
  const { cluster, starrocks, images, master_host, ...settings } = applyDefaults(
    CLUSTER_SCHEMA,
    draft,
  );
  const version = starrocks.version ?? '';
  const kept = keptProxyImages(previous);
  const proxyImages = {
    haproxy: draft.images.haproxy?.value ?? kept.haproxy ?? images.haproxy,
    keepalived: draft.images.keepalived?.value ?? kept.keepalived ?? images.keepalived,
  };
  const allImages = imagesOf({ ...images, ...proxyImages }, version, draft);

  const programOn = (host: UnvalidatedHost): BeProgram => {
    const release = canaryReleaseOn(host, draft);
    return release === undefined
      ? { release: version, image: allImages.be }
      : { release, image: canaryImageOf(allImages.be, draft) ?? '' };
  };
  const hosts = draft.hosts.map((host, position) =>
    hostOf(host, ports.be[position] ?? [], programOn(host), draft),
  );
  const canaryHosts = hosts
    .filter(({ be }) => be.some(({ release }) => release !== version))
    .map(({ address }) => address);

  return {
    ...settings,
    name: cluster ?? '',
    version,
    ...(canaryHosts.length > 0 && {
      canary: { version: starrocks.canary.version ?? '', hosts: canaryHosts },
    }),
    master_host: master_host ?? '',
    fe_ports: ports.fe,
    shared_data: sharedDataBucket(draft),
    backup: backupSettingsOf(draft),
    firewall: firewallOf(draft),
    accounts: declaredAccountsOf(draft),
    accept_warnings: [
      ...new Set(settings.accept_warnings.filter(name => name !== null)),
      ...(declinesBackups(draft) ? [NO_BACKUP_CONSENT] : []),
    ],
    user: deployUserOf(draft),
    password_env: declaredPasswordEnvName(draft),
    password_by_default: isPasswordByDefault(draft),
    images: allImages,
    registry_login: registryLoginOf(images.registry, images.login),
    hosts,
  };
}

/** The image and release of a machine's BEs and of its compute node. */
type BeProgram = Pick<Be, 'release' | 'image'>;

/** Returns the image of each service. Default images come from `images.registry`, if that is set. */
function imagesOf(
  images: ClusterValues['images'],
  version: string,
  draft: UnvalidatedCluster,
): Cluster['images'] {
  const { registry, login: _login, ...named } = images;
  const inRegistry = (name: string): string => (registry === null ? name : `${registry}/${name}`);
  const defaultToolImages = [...monitoringKinds, 'keepalived' as const]
    .filter(kind => draft.images[kind] === undefined)
    .map(kind => [kind, inRegistry(named[kind])] as const);
  const isHaproxyMirrored = draft.images.haproxy === undefined && registry !== null;

  return {
    ...named,
    fe: named.fe ?? inRegistry(`starrocks/fe-ubuntu:${version}`),
    be: named.be ?? inRegistry(`starrocks/be-ubuntu:${version}`),
    ...Object.fromEntries(defaultToolImages),
    // A mirror keeps Docker Hub's official images under `library/`.
    haproxy: isHaproxyMirrored ? inRegistry(`library/${named.haproxy}`) : named.haproxy,
  };
}

function hostOf(
  host: UnvalidatedHost,
  ports: AllocatedPorts['be'][number],
  program: BeProgram,
  draft: UnvalidatedCluster,
): Host {
  const address = host.address?.value ?? '';
  const memory = planMemory(host);
  const settings = applyDefaults(HOST_SCHEMA, host);

  return {
    ...settings,
    address,
    ssh: sshOf(settings.ssh, address),
    fe: feOf(host, memory, draft),
    be: ports.flatMap((bePorts, position) => {
      const be = host.be[position];
      return be === undefined
        ? []
        : { ...program, ...beOf(host, be, bePorts, memory.be[position]) };
    }),
    monitoring: monitoringOnHost(address, draft),
    proxy: proxyOnHost(address, draft),
  };
}

function feOf(host: UnvalidatedHost, memory: MemoryPlan, draft: UnvalidatedCluster): Fe | null {
  if (host.fe === null) return null;

  return {
    role: host.fe,
    heap_mib: memory.heap_mib,
    container_memory: memory.fe_container_bytes,
    conf: {
      ...sharedDataConfLines(draft),
      ...userConfLines(host.fe_conf),
      ...secretConfLines(host.fe_secrets),
    },
    conf_ports: portNumbers({ ...sharedDataPorts(draft), ...confPortsOfFe(host.fe_conf) }),
    files: containerFiles(host.fe_files, 'fe'),
    secrets: secretEnvMapping(host.fe_secrets),
  };
}

function beOf(
  host: UnvalidatedHost,
  be: UnvalidatedBe,
  ports: Be['ports'],
  share: MemoryPlan['be'][number] | undefined,
): Omit<Be, keyof BeProgram> {
  const { index, conf, cpuset, memory_nodes } = be;
  const { be_log, be_spill } = host.folders;

  return {
    index,
    ports,
    mem_limit: share?.mem_limit ?? '',
    container_memory: share?.container_bytes ?? 0,
    cpuset: cpuset?.value ?? null,
    memory_nodes: (memory_nodes ?? host.resources.memory_nodes)?.value ?? null,
    storage: storageOf(host, be),
    conf: { ...userConfLines(conf), ...secretConfLines(host.be_secrets) },
    conf_ports: portNumbers(confPortsOfBe(conf)),
    folders: {
      log: folderForBeInstance(be_log?.value, index),
      spill: folderForBeInstance(be_spill?.value, index),
    },
    files: containerFiles(host.be_files, 'be'),
    secrets: secretEnvMapping(host.be_secrets),
  };
}

function storageOf(host: UnvalidatedHost, { index, storage }: UnvalidatedBe): Be['storage'] {
  const folders = storage.length > 0 ? storage : [undefined];

  return folders.map((folder, position) => {
    const path = folder?.path.value ?? null;
    // Treat an explicitly written default folder as not written. Otherwise the BE's state folder, whose place depends
    // on this path, would move.
    const isDefault = position === 0 && path === defaultStorageFolder(host.deploy_dir.value, index);
    return {
      path: isDefault ? null : path,
      medium: folder?.medium?.value ?? null,
      capacity: parseSizeWithSourceSpan(folder?.capacity)?.value ?? null,
    };
  });
}

const portNumbers = (ports: ConfPorts): Record<string, number> =>
  Object.fromEntries(Object.entries(ports).map(([name, { value }]) => [name, value]));

function sshOf(
  { ssh_host, port, user, sudo, host_key, bastion }: HostValues['ssh'],
  address: string,
): SshAccess {
  const { host, ...login } = bastion;
  return {
    host: ssh_host ?? address,
    port,
    user,
    sudo,
    host_key,
    bastion:
      host === null ? null : { host, user: login.user, port: login.port, host_key: login.host_key },
  };
}
