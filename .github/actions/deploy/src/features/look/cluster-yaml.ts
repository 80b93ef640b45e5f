import { capitalize } from '#compiler/base/message-text.ts';
import { isHostNameRatherThanIp, isIpv6 } from '#compiler/contract/address.ts';
import { lacksScheme, volumeEndpointOf } from '#compiler/contract/s3-endpoint.ts';
import {
  type ImportedCluster,
  type ImportSuccess,
  writeClusterYaml,
} from '#compiler/import/write.ts';
import { type FePortName, fePortNames } from '#compiler/ports/names.ts';
import { releaseWithoutBuild } from '#compiler/releases/release-table.ts';
import { addressKind, isMachineAddress } from '#compiler/rules/addresses.ts';
import { holdsSecret, suggestEnvName } from '#compiler/rules/secret-detection.ts';
import { hasOnlySafeCharacters } from '#compiler/rules/value-characters.ts';
import type { HostYamlInput, SharedDataYamlInput } from '#compiler/schema/cluster-yaml.ts';
import { DeployError } from '../../base/error.ts';
import { leaderRow, renameHostSql } from '../../planner/world/nodes/member-rows.ts';
import type { FrontendRow } from '../../planner/world/nodes/status-rows.ts';
import type {
  InventoryByAddress,
  MachineInventory,
} from '../../remote/machine/observation/inventory-types.ts';
import type { ClusterSurvey } from '../../remote/starrocks/survey-types.ts';
import { addressRangeText } from '../../report/addresses.ts';
import { importedHostEntry } from './host-entry.ts';
import { importedAccounts } from './imported-accounts.ts';
import { isPinnedImage } from './imported-zone.ts';
import { hostsByRelease, membersByMachine } from './members-by-machine.ts';

/** The SSH user and port of all machines. */
export interface SshUserAndPort {
  readonly user: string;
  readonly port: number;
}

/**
 * Returns a cluster.yaml that describes a cluster as it runs now. Values that could not be read are not guessed; the
 * result has a note about each of them.
 * @param ssh null for root on port 22
 * @param name the name of the cluster, which StarRocks does not know
 * @throws DeployError E_NOT_IMPORTED for a cluster that cluster.yaml cannot describe
 */
export function importRunningCluster(
  cluster: ClusterSurvey,
  machines: InventoryByAddress,
  ssh: SshUserAndPort | null,
  name?: string,
): ImportSuccess {
  refuseUnsupportedCluster(cluster);

  const notes = new Set<string>();
  const addNote = (text: string) => notes.add(`${capitalize(text).replace(/\.$/, '')}.`);
  const release = releaseOfLeader(cluster, addNote);

  const entries = membersByMachine(cluster).map(machine => {
    const inventory = machines[machine.address];
    return importedHostEntry({
      machine,
      cluster,
      inventory: inventory?.known === true ? inventory.value : null,
      release,
      addNote,
    });
  });
  noteUnseen(cluster, machines, addNote);

  const storage = sharedDataEntry(cluster, addNote);
  const otherKeys = {
    shared_data: storage ?? undefined,
    ...imagesOf(machines, release, addNote),
    ...variablesOf(cluster, addNote),
    accounts:
      cluster.accounts &&
      importedAccounts(cluster.accounts, { release, loginUser: cluster.user }, addNote),
  };

  const imported = writeClusterYaml({
    headerComment: `Imported from the cluster at ${cluster.answering_fe}.`,
    name,
    version: release,
    hasPassword: cluster.user === 'root' && !cluster.logs_in_without_password,
    master_host: founderAddress(cluster),
    replicas: storage === null ? replicasOf(cluster) : undefined,
    fe_ports: portsOfFes(cluster),
    otherKeys,
    hosts: entries.map(entry => ({
      entry: { ...(storage === null ? entry : asSharedDataHost(entry)), ssh },
      origins: { fe: 'SHOW FRONTENDS', be: 'SHOW BACKENDS', cn: 'SHOW COMPUTE NODES' },
    })),
    notes: [...notes],
  });
  if (imported.clusterYaml !== null) return imported;

  throw new DeployError({
    code: 'E_NOT_IMPORTED',
    message: 'This cluster runs in a way that cluster.yaml does not allow.',
    hint: 'Change the cluster and import again, or save the draft and finish it by hand.',
    detail: [...imported.problems, '', ...(imported.uncompilableText ?? '').trimEnd().split('\n')],
  });
}

type AddNote = (text: string) => void;

function refuseUnsupportedCluster({ frontends, backends, volume }: ClusterSurvey): void {
  const refuse: Refuse = (message, hint) => {
    throw new DeployError({ code: 'E_NOT_IMPORTED', message, hint });
  };

  if (volume?.known === false || volume?.value === null) {
    const why = volume.known
      ? 'it has no default storage volume'
      : `its storage volume cannot be read: ${volume.reason}`;
    refuse(
      `This cluster keeps its data on object storage, but ${why}.`,
      'Log in as root, or set a default volume first.',
    );
  }

  if (volume !== undefined && backends.length > 0)
    refuse(
      'This cluster keeps its data on object storage and has BEs, for which cluster.yaml has no place there.',
      'Replace its BEs by compute nodes first. `look` still works.',
    );

  refuseMixedAddresses({ frontends, backends }, refuse);
}

type Refuse = (message: string, hint: string) => never;

/**
 * Refuses node addresses that cluster.yaml cannot describe, such as a mix of host names and IP addresses. The hint
 * advises the form that the FEs use, because a BE can switch form while it runs, but an FE must be registered anew.
 */
function refuseMixedAddresses(
  { frontends, backends }: Pick<ClusterSurvey, 'frontends' | 'backends'>,
  refuse: Refuse,
): void {
  const hosts = [...new Set([...frontends, ...backends].map(({ host }) => host))];
  const unreachable = hosts.filter(host => !isMachineAddress(host));
  if (unreachable.length > 0)
    refuse(
      `Nodes are registered as ${unreachable.slice(0, 3).join(', ')}, and cluster.yaml takes only addresses and names at which other machines reach a node.`,
      'Keep deploying it as before. `look` still works.',
    );

  if (hosts.some(isIpv6) && hosts.some(host => addressKind(host) === 'ipv4'))
    refuse(
      'Some nodes are registered under IPv4 addresses and some under IPv6 addresses, and cluster.yaml takes one of the two.',
      'Keep deploying it as before. `look` still works.',
    );

  const areFesNamed = isHostNameRatherThanIp(frontends[0]?.host ?? '');
  const outliers = hosts.filter(host => isHostNameRatherThanIp(host) !== areFesNamed);
  const [first] = outliers;
  if (first === undefined) return;

  const outlierForm = areFesNamed ? 'addresses' : 'host names';
  const placeholder = areFesNamed ? 'NAME' : 'ADDRESS';
  const isOfFe = frontends.some(({ host }) => outliers.includes(host));
  refuse(
    `Some nodes are registered under ${outlierForm} (${outliers.slice(0, 3).join(', ')}), and the others are not. Which of the two a new node gets depends on the FE that leads.`,
    isOfFe
      ? 'Register these FEs as the others, one after the other: stop it, drop it, add it, and start it with an empty metadata folder. `look` still works.'
      : `Register them as the others: \`${renameHostSql('BACKEND', first, placeholder)}\`. A BE keeps its data and does not restart. \`look\` still works.`,
  );
}

function releaseOfLeader(cluster: ClusterSurvey, note: AddNote): string {
  const { frontends } = cluster;
  const leader = leaderRow(frontends) ?? frontends[0];
  const release = releaseWithoutBuild(leader?.version ?? '');

  for (const [otherRelease, hosts] of hostsByRelease(cluster)) {
    if (otherRelease === release) continue;
    note(`the nodes on ${addressRangeText(hosts)} run ${otherRelease}: finish the upgrade first`);
  }

  return release;
}

/**
 * Returns the address for `master_host`, the FE that started the cluster. That FE may be gone, so this takes the oldest
 * voting FE. An FE's name ends with the time when it was added.
 */
function founderAddress({ frontends }: ClusterSurvey): string {
  const addedAt = ({ name }: FrontendRow): number =>
    Number(/_(\d+)$/.exec(name)?.[1] ?? Number.POSITIVE_INFINITY);
  const voters = frontends.filter(({ role }) => role !== 'OBSERVER');
  return voters.toSorted((a, b) => addedAt(a) - addedAt(b))[0]?.host ?? '';
}

function replicasOf({ fe_settings }: ClusterSurvey): number | undefined {
  const [settings] = Object.values(fe_settings).flatMap(answer =>
    answer.known ? [answer.value] : [],
  );
  const replicas = settings?.['default_replication_num'];
  return replicas === undefined ? undefined : Number(replicas);
}

/** Returns the FE ports. cluster.yaml has one set of them for all FEs. */
function portsOfFes({ frontends }: ClusterSurvey): ImportedCluster['fe_ports'] {
  const row = leaderRow(frontends) ?? frontends[0];
  const ports: Readonly<Record<FePortName, number>> = {
    http_port: Number(row?.raw_columns['HttpPort']),
    rpc_port: Number(row?.raw_columns['RpcPort']),
    query_port: row?.query_port ?? 0,
    edit_log_port: row?.edit_log_port ?? 0,
  };

  const knownNames = fePortNames.filter(name => ports[name] > 0);
  return Object.fromEntries(knownNames.map(name => [name, ports[name]]));
}

const reachedMachines = (machines: InventoryByAddress): MachineInventory[] =>
  Object.values(machines).flatMap(machine => (machine.known ? [machine.value] : []));

/** Returns the `images` key of cluster.yaml if the nodes run other Docker images than StarRocks' official ones. */
function imagesOf(
  machines: InventoryByAddress,
  release: string,
  note: AddNote,
): { images?: Record<string, string> } {
  const allNodes = reachedMachines(machines).flatMap(machine => machine.nodes);
  const images = (['fe', 'be'] as const).flatMap(kind => {
    const nodes = allNodes.filter(node => node.kind === kind);
    const [image, ...others] = new Set(nodes.flatMap(({ container }) => container?.image ?? []));
    if (others.length > 0)
      note(`the ${kind.toUpperCase()}s run several images: ${[image, ...others].join(', ')}`);
    if (image === undefined || image === `starrocks/${kind}-ubuntu:${release}`) return [];

    if (!isPinnedImage(image)) {
      note(`the image ${image} names no exact release, and was left out`);
      return [];
    }
    return [[kind, image] as const];
  });

  return images.length === 0 ? {} : { images: Object.fromEntries(images) };
}

function variablesOf(
  { variables }: ClusterSurvey,
  note: AddNote,
): { variables?: Record<string, string | number | boolean> } {
  if (variables?.known === false)
    note(`the global variables are not known (${variables.reason}), and stay as they are`);

  const values = variables?.known === true ? variables.value : {};
  const lines = Object.entries(values).flatMap(([name, value]) => {
    if (!hasOnlySafeCharacters(value)) {
      note(
        `the global variable ${name} has characters that cluster.yaml does not take, and stays as it is`,
      );
      return [];
    }

    const isBooleanOrInteger = /^(true|false|0|-?[1-9]\d{0,14})$/.test(value);
    return [[name, isBooleanOrInteger ? JSON.parse(value) : value]];
  });

  return lines.length === 0 ? {} : { variables: Object.fromEntries(lines) };
}

function noteUnseen(
  { fe_settings, be_settings }: ClusterSurvey,
  machines: InventoryByAddress,
  note: AddNote,
): void {
  const unreadFes = Object.entries(fe_settings).flatMap(([host, answer]) =>
    answer.known ? [] : [host],
  );
  if (unreadFes.length > 0)
    note(`the settings of the FEs on ${addressRangeText(unreadFes)} are not known: check fe_conf`);
  if (!be_settings.known)
    note(
      'the BEs did not report their settings: be_conf has what their conf files say, if they were seen',
    );

  if (reachedMachines(machines).length === 0) {
    const unreached = Object.values(machines).find(machine => !machine.known);
    const why = unreached?.known === false ? ` (${unreached.reason})` : '';
    note(
      `nobody looked at the machines over SSH${why}: heaps, JVM options, data folders and environment variables are missing`,
    );
    return;
  }

  const withoutNodes = Object.entries(machines).flatMap(([host, machine]) =>
    machine.known && machine.value.nodes.length > 0 ? [] : [host],
  );
  if (withoutNodes.length > 0)
    note(
      `nobody could see StarRocks on ${addressRangeText(withoutNodes)}: heap, JVM options, data folders and environment are missing there`,
    );
}

/** Whether a storage volume property is a secret: either StarRocks masks it with asterisks, or it looks like one. */
const isSecret = ([name, value]: readonly [string, string]): boolean =>
  /^\*+$/.test(value) || holdsSecret(name, value);

/** Returns the `shared_data` section of cluster.yaml, made from the storage volume; null if BEs hold the data. */
function sharedDataEntry({ volume }: ClusterSurvey, note: AddNote): SharedDataYamlInput | null {
  if (volume?.known !== true || volume.value === null) return null;

  const { location, properties: shown } = volume.value;
  const endpoint = volumeEndpointOf(volume.value);
  // cluster.yaml must name the scheme that the nodes use.
  const properties = shown['aws.s3.endpoint'] ? { ...shown, 'aws.s3.endpoint': endpoint } : shown;
  if (lacksScheme(shown))
    note(
      'the endpoint of the storage volume has no scheme, so it gets http://: write https:// if the server has TLS',
    );

  // Drop unset and disabled properties, which StarRocks lists too.
  const enabled = Object.entries(properties).filter(
    ([, value]) => value !== '' && value !== 'false',
  );
  const secrets = enabled.filter(isSecret).map(([name]) => [name, suggestEnvName(name)] as const);
  const plain = enabled.filter(property => !isSecret(property));
  if (secrets.length > 0)
    note(
      `give the run the secrets of the storage volume as ${secrets.map(([, name]) => name).join(' and ')}`,
    );

  return {
    location,
    ...(plain.length === 0 ? {} : { properties: Object.fromEntries(plain) }),
    ...(secrets.length === 0 ? {} : { secrets: Object.fromEntries(secrets) }),
  };
}

/** Adapts a `hosts` entry to a shared-data cluster, by omitting what is the default there: one CN and no BE. */
function asSharedDataHost({ be: _, cn = 'none', ...entry }: HostYamlInput): HostYamlInput {
  return cn === true ? entry : { ...entry, cn };
}
