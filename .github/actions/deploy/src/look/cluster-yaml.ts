import { stringify } from 'yaml';
import { isIpv6, isName } from '#compiler/contract/address.ts';
import { capital } from '#compiler/diagnostics/capital.ts';
import { defaultPort, type FePortName, fePortNames } from '#compiler/ports/names.ts';
import { releaseOf } from '#compiler/releases/order.ts';
import { isAddress, kindOf } from '#compiler/rules/addresses.ts';
import type { Defaults, Host } from '#compiler/schema/written.ts';
import { DeployError } from '../error.ts';
import type { MachineSeen, MachinesSeen } from '../machine/machine-seen.ts';
import { addressRange } from '../report/address-range.ts';
import type { ClusterSeen } from '../starrocks/cluster-seen.ts';
import { leaderRow, renameText } from '../world/row.ts';
import type { FrontendRow } from '../world/world.ts';
import type { HostEntry } from './entry-source.ts';
import { releasesOf } from './findings.ts';
import { hostEntry } from './host-entry.ts';
import { machinesOf } from './machine.ts';
import { sharedData, withoutBes } from './shared-data.ts';

/** How the machines were reached. */
export interface SshUsed {
  readonly user: string;
  readonly port: number;
}

export interface Described {
  /** A whole cluster.yaml. */
  readonly text: string;
  /** Sentences about what a person must check or add; they stand at the top of the text too. */
  readonly notes: readonly string[];
}

/**
 * Writes the cluster.yaml that describes a cluster as it runs now. Nothing in it is a guess: what nobody could see is a
 * note.
 * @param ssh null if only StarRocks was asked
 * @throws DeployError E_NOT_IMPORTED for a cluster that cluster.yaml cannot describe
 */
export function clusterYaml(cluster: ClusterSeen, machines: MachinesSeen, ssh: SshUsed | null): Described {
  refuseOthers(cluster);
  const notes = new Set<string>();
  const note = (text: string) => notes.add(`${capital(text)}.`);
  const release = releaseOfLeader(cluster, note);
  const entries = machinesOf(cluster).map(machine => {
    const seen = machines[machine.address];
    return hostEntry({ machine, cluster, seen: seen?.known === true ? seen.value : null, release, note });
  });
  noteUnseen(cluster, machines, note);
  const storage = sharedData(cluster, note);
  const { defaults, hosts } = shared(storage === null ? entries : entries.map(withoutBes));
  const access = ssh === null ? {} : sshDefaults(ssh);
  const ports = { ...defaults.ports, ...portsOfFes(cluster) };
  const all: Defaults = { ...defaults, ...(Object.keys(ports).length > 0 && { ports }), ...access };
  const file = {
    cluster: 'starrocks',
    starrocks: { version: release, ...(cluster.user === 'root' && !cluster.open ? { password: true } : {}) },
    master_host: founder(cluster),
    ...(storage === null ? replication(cluster, note) : { shared_data: storage }),
    ...imagesOf(machines, release, note),
    ...(Object.keys(all).length === 0 ? {} : { defaults: all }),
    hosts,
  };
  const body = stringify(file, { aliasDuplicateObjects: false, lineWidth: 0 });
  return { text: `${header(cluster, [...notes])}${body}`, notes: [...notes] };
}

type Note = (text: string) => void;

function refuseOthers({ frontends, backends, volume }: ClusterSeen): void {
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
      'Replace its BEs by compute nodes first. `look` works all the same.',
    );
  refuseMixed({ frontends, backends }, refuse);
}

type Refuse = (message: string, hint: string) => never;

/** FEs can only be registered anew, so their form counts. A BE takes the other one while it runs. */
function refuseMixed({ frontends, backends }: Pick<ClusterSeen, 'frontends' | 'backends'>, refuse: Refuse): void {
  const hosts = [...new Set([...frontends, ...backends].map(({ host }) => host))];
  const strange = hosts.filter(host => !isAddress(host));
  if (strange.length > 0)
    refuse(
      `Nodes are registered as ${strange.slice(0, 3).join(', ')}, and cluster.yaml takes only addresses and names at which other machines reach a node.`,
      'Keep deploying it as before. `look` works all the same.',
    );
  if (hosts.some(isIpv6) && hosts.some(host => kindOf(host) === 'ipv4'))
    refuse(
      'Some nodes are registered under IPv4 addresses and some under IPv6 addresses, and cluster.yaml takes one of the two.',
      'Keep deploying it as before. `look` works all the same.',
    );
  const byName = isName(frontends[0]?.host ?? '');
  const others = hosts.filter(host => isName(host) !== byName);
  const [first] = others;
  if (first === undefined) return;
  const [is, wanted] = byName ? ['addresses', 'NAME'] : ['host names', 'ADDRESS'];
  const isOfFe = frontends.some(({ host }) => others.includes(host));
  refuse(
    `Some nodes are registered under ${is} (${others.slice(0, 3).join(', ')}), and the others are not. Which of the two a new node gets depends on the FE that leads.`,
    isOfFe
      ? 'Register these FEs as the others, one after the other: stop it, drop it, add it, and start it with an empty metadata folder. `look` works all the same.'
      : `Register them as the others: \`${renameText('BACKEND', first, wanted)}\`. A BE keeps its data and does not restart. \`look\` works all the same.`,
  );
}

function releaseOfLeader(cluster: ClusterSeen, note: Note): string {
  const { frontends } = cluster;
  const leader = leaderRow(frontends) ?? frontends[0];
  const release = releaseOf(leader?.version ?? '');
  const others = [...releasesOf(cluster)].filter(([one]) => one !== release);
  for (const [one, hosts] of others) note(`the nodes on ${addressRange(hosts)} run ${one}: finish the upgrade first`);
  return release;
}

/** The FE with the oldest name is the one that founded the cluster, or the oldest that is left. */
function founder({ frontends }: ClusterSeen): string {
  const founded = ({ name }: FrontendRow): number => Number(/_(\d+)$/.exec(name)?.[1] ?? Number.POSITIVE_INFINITY);
  const voters = frontends.filter(({ role }) => role !== 'OBSERVER');
  return voters.toSorted((a, b) => founded(a) - founded(b))[0]?.host ?? '';
}

const DEFAULT_REPLICAS = 3;

function replication({ fe_settings, backends }: ClusterSeen, note: Note): { default_replication_num?: number } {
  const known = Object.values(fe_settings).flatMap(one => (one.known ? [one.value['default_replication_num']] : []));
  const wanted = Number(known[0] ?? DEFAULT_REPLICAS);
  const most = Math.max(1, backends.length);
  if (wanted > most)
    note(
      `the setting default_replication_num is ${wanted}, more than there are BEs: ${most} is written, with which CREATE TABLE works`,
    );
  const written = Math.min(wanted, most);
  return written === DEFAULT_REPLICAS ? {} : { default_replication_num: written };
}

/** All FEs share their ports. */
function portsOfFes({ frontends }: ClusterSeen): NonNullable<Defaults['ports']> {
  const row = leaderRow(frontends) ?? frontends[0];
  const is: Readonly<Record<FePortName, number>> = {
    http_port: Number(row?.raw['HttpPort']),
    rpc_port: Number(row?.raw['RpcPort']),
    query_port: row?.query_port ?? 0,
    edit_log_port: row?.edit_log_port ?? 0,
  };
  const other = fePortNames.filter(name => is[name] > 0 && is[name] !== defaultPort(name));
  return Object.fromEntries(other.map(name => [name, is[name]]));
}

const sshDefaults = ({ user, port }: SshUsed): Pick<Defaults, 'ssh'> => {
  const ssh = { ...(user === 'root' ? {} : { user, sudo: true }), ...(port === 22 ? {} : { port }) };
  return Object.keys(ssh).length === 0 ? {} : { ssh };
};

const reached = (machines: MachinesSeen): MachineSeen[] =>
  Object.values(machines).flatMap(one => (one.known ? [one.value] : []));

/** Names images that are not StarRocks' own. */
function imagesOf(machines: MachinesSeen, release: string, note: Note): { images?: Record<string, string> } {
  const found = (['fe', 'be'] as const).flatMap(kind => {
    const nodes = reached(machines).flatMap(({ nodes: all }) => all.filter(node => node.kind === kind));
    const [image, ...others] = new Set(nodes.flatMap(({ container }) => container?.image ?? []));
    if (others.length > 0) note(`the ${kind.toUpperCase()}s run several images: ${[image, ...others].join(', ')}`);
    if (image === undefined || image === `starrocks/${kind}-ubuntu:${release}`) return [];
    if (!/:\d+\.\d+\.\d+|@sha256:/.test(image)) {
      note(`the image ${image} names no exact release, and was left out`);
      return [];
    }
    return [[kind, image] as const];
  });
  return found.length === 0 ? {} : { images: Object.fromEntries(found) };
}

/** Moves values that all machines share into `defaults`, so that thirty machines do not repeat it. */
function shared(entries: readonly HostEntry[]): { readonly defaults: Defaults; readonly hosts: Host[] } {
  const hosts: HostEntry[] = entries.map(entry => ({ ...entry }));
  const defaults: Record<string, unknown> = {};
  for (const key of SHARED) {
    const concerned = hosts.filter(entry => isFor(key, entry));
    const [first, ...others] = concerned;
    const value = first?.[key];
    if (value === undefined || others.length === 0) continue;
    const common = LINES.has(key) ? commonLines(concerned.map(entry => entry[key])) : value;
    const isCommon = LINES.has(key)
      ? Object.keys(common).length > 0
      : others.every(entry => JSON.stringify(entry[key]) === JSON.stringify(value));
    if (!isCommon) continue;
    defaults[key] = common;
    for (const entry of concerned) {
      const rest = LINES.has(key) ? without(entry[key], common) : {};
      delete entry[key];
      if (Object.keys(rest).length > 0) Object.assign(entry, { [key]: rest });
    }
  }
  return { defaults: { ...fewFrontends(hosts), ...defaults }, hosts: hosts.map(short) };
}

const SHARED = [
  ...(['deploy_dir', 'be', 'ports', 'labels', 'resources', 'ulimits', 'fe_conf', 'be_conf'] as const),
  ...([
    'fe_java_options',
    'be_java_options',
    'fe_env',
    'be_env',
    'fe_secrets',
    'be_secrets',
    'fe_files',
    'be_files',
    'extra_hosts',
    'run_as',
    'folders',
  ] as const),
];

/** A host adds its own lines to those of `defaults`. */
const LINES: ReadonlySet<string> = new Set([
  ...['ports', 'fe_conf', 'be_conf', 'fe_env', 'be_env', 'fe_secrets', 'be_secrets', 'fe_files', 'be_files'],
]);

/** Settings of FEs mean nothing on a machine without one, and so for BEs. */
function isFor(key: (typeof SHARED)[number], { fe, be }: HostEntry): boolean {
  if (key.startsWith('fe_') || key === 'resources') return fe !== 'none';
  return !(key.startsWith('be') || key === 'ports') || be !== 'none';
}

const linesOf = (value: unknown): [string, unknown][] => Object.entries((value ?? {}) as Record<string, unknown>);

function commonLines(all: readonly unknown[]): Record<string, unknown> {
  const others = all.map(value => new Map(linesOf(value)));
  return Object.fromEntries(linesOf(all[0]).filter(([name, value]) => others.every(one => one.get(name) === value)));
}

const without = (value: unknown, common: unknown): Record<string, unknown> => {
  const names = new Set(linesOf(common).map(([name]) => name));
  return Object.fromEntries(linesOf(value).filter(([name]) => !names.has(name)));
};

/** Of thirty machines with three FEs, the three are named. */
function fewFrontends(hosts: HostEntry[]): Defaults {
  if (hosts.filter(entry => entry.fe === 'none').length <= hosts.length / 2) return {};
  for (const entry of hosts) {
    if (entry.fe === 'none') delete entry.fe;
    else entry.fe ??= 'follower';
  }
  return { fe: 'none' };
}

const short = (entry: HostEntry): Host => (Object.keys(entry).length === 1 ? entry.address : ordered(entry));

/** `fe` and `be` come first, as people write them. */
const ordered = ({ address, fe, be, cn, ...others }: HostEntry): HostEntry => ({
  address,
  ...(fe === undefined ? {} : { fe }),
  ...(be === undefined ? {} : { be }),
  ...(cn === undefined ? {} : { cn }),
  ...others,
});

function noteUnseen({ fe_settings, be_settings }: ClusterSeen, machines: MachinesSeen, note: Note): void {
  const blind = Object.entries(fe_settings).flatMap(([host, one]) => (one.known ? [] : [host]));
  if (blind.length > 0) note(`the settings of the FEs on ${addressRange(blind)} are not known: check fe_conf`);
  if (!be_settings.known)
    note('the BEs did not tell their settings: be_conf has what their conf files say, if they were seen');
  if (reached(machines).length === 0) {
    const why = Object.values(machines).find(one => !one.known);
    note(
      `nobody looked at the machines over SSH${why?.known === false ? ` (${why.reason})` : ''}: heaps, JVM options, data folders and environment variables are missing`,
    );
  } else {
    const silent = Object.entries(machines).flatMap(([host, one]) =>
      one.known && one.value.nodes.length > 0 ? [] : [host],
    );
    if (silent.length > 0)
      note(
        `nobody could see StarRocks on ${addressRange(silent)}: heap, JVM options, data folders and environment are missing there`,
      );
  }
}

function header({ asked }: ClusterSeen, notes: readonly string[]): string {
  const lines = [
    `Imported from the cluster at ${asked}. Choose its name now: it never changes later.`,
    ...(notes.length === 0 ? [] : ['', 'To check:', ...notes.map(text => `- ${text}`)]),
  ];
  return `# yaml-language-server: $schema=./compiler/cluster.schema.json
# $schema: ./compiler/cluster.schema.json
${lines.map(line => `# ${line}`.trimEnd()).join('\n')}

`;
}
